"""Requests that the native core has collected in a turn from all its clients, for one replica set each.

If another node serves them, they go there as one group. Reads at a quorum level compare one digest for each
client. The core gives each client its replies. If a bundle comes back undone, or its connection ends, each
client's requests go on like any others (`apart.py`). If a client has only reads, and their replies are too
large, Python takes them anew. The core also runs the groups that peers send. See `native/core.pyx`.

A client's next write waits for its quorum reads, since they may run again. The primary of a cluster with one
datacenter avoids this wait while all replicas are up and in sync: such a read is confirmed with the writes
behind it, as in a transaction.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define
from msgspec import Struct

from trio_dynomite.cluster.links.link import AHEAD, NO_LANE, RequestOptions
from trio_dynomite.coordinator.forwarding.apart import Apart, Divided
from trio_dynomite.coordinator.forwarding.compared import Compared
from trio_dynomite.coordinator.forwarding.group import REFUSED, Failure, Group, Returned
from trio_dynomite.coordinator.forwarding.joint_reads import JointReads
from trio_dynomite.coordinator.forwarding.parts import Replies, Whole, spec_of
from trio_dynomite.coordinator.requests.internal_commands import PROBE
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.coordinator.requests.request_id import RequestId
from trio_dynomite.errors import TooLargeError
from trio_dynomite.model import Level

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.coordinator.replication.quorum import Quorums
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.native.clients import Bundle, Client
    from trio_dynomite.native.core import Core
    from trio_dynomite.native.packed import PackedList

_ONLY_READS = -1
_QUORUM = Level.DC_QUORUM


@define(eq=False)
class Bundles:
    """Connects the core of one node with the other nodes."""

    core: Core
    forwarder: Forwarder
    quorums: Quorums

    def send(self) -> None:
        """Send the requests that were collected. Called before the turn's effects leave."""
        core, forwarder = self.core, self.forwarder
        independent, joint = core.take_bundles()
        for bundle in independent:
            if not (bundle.is_asked or bundle.is_away or bundle.is_fetched):
                if (keys := bundle.withdraw()) is not None:
                    self.confirm(bundle.replica_set, bundle.options, keys, bundle)
            elif not forwarder.load.has_room:
                self._refuse(bundle)
            elif bundle.is_asked:
                reads = Compared(forwarder, core, bundle.replica_set, bundle.options, bundle.requests, bundle)
                if not reads.ask():
                    reads.repeat_all()
            else:
                self._send_away(bundle)
        if joint and forwarder.load.has_room:
            JointReads(core, forwarder, self.quorums.leased, self._send_group, joint).start()
        else:
            for bundle in joint:
                self._refuse(bundle)

    def _refuse(self, bundle: Bundle) -> None:
        self.forwarder.counters.refused += len(bundle.requests)
        self.core.answer(bundle, self.forwarder.load.refusal())

    def _send_away(self, bundle: Bundle) -> None:
        def failed(failure: Failure) -> None:
            self._take_apart(bundle, failure, deadline_s)

        deadline_s = 0.0
        deadline_s = self._send_group(bundle, partial(self.core.answer, bundle), failed)

    def _send_group(
        self, bundle: Bundle, replied: Callable[[Any], None], failed: Callable[[Failure], None]
    ) -> float:
        """Send requests to their primary, or reads to the nearest replica. Return their deadline, or 0.

        They need no lane: none of these clients sends more before it has its replies."""
        groups = self.forwarder.groups
        replica_set, requests, writes = bundle.replica_set, bundle.requests, bundle.is_away
        peer = replica_set.primary if writes else replica_set.nearest_reader(self.forwarder.rack)
        if (
            replica_set.is_retired
            or peer is None
            or not (peer.is_open and (writes or peer.reported.takes_any_groups))
        ):
            failed(REFUSED)  # it has just gone, takes single reads only, or is this node
            return 0.0
        group = Group(groups, replica_set, peer, replied, failed, requests.size)
        until_ms = bundle.until_ms if writes else inf
        place = NO_LANE if writes or len(requests) == 1 else AHEAD
        return groups.send_many(group, bundle.options, requests, until_ms, place, writes=writes)

    def _take_apart(self, bundle: Bundle, failure: Failure, deadline_s: float) -> None:
        first = 0
        for client, part, requests in bundle.each():
            its_own, first = failure.part(first, len(requests)), first + len(requests)
            if isinstance(failure, Returned):
                self.core.leave_to_python(client)
            if (apart := self.core.hand_on(client, self._apart)) is not None:
                caller = client.session.connection
                lanes = caller.lanes
                lane, order = lanes.of(bundle.replica_set), lanes.count + 1
                lanes.count += len(requests)
                self.forwarder.take_apart(
                    caller, lane, requests, its_own, apart.take(part), order=order, deadline_s=deadline_s
                )
                lane.go_on()
            self.core.have(client, part, [])

    def _apart(self, client: Client, requests: list[Divided], kinds: int, asked_s: float) -> Apart:
        """Give each request that a client waits for a place in its queue."""
        apart, writes = Apart(), [writes for writes, _, _ in requests]
        places = client.session.connection.take_from_core(writes, kinds, asked_s)
        for place, (_, parts, split) in zip(places, requests, strict=True):
            if split:
                apart.add_split(place, parts, partial(self.core.join, split))
            else:
                apart.add(place, parts[0])
        return apart

    def confirm(
        self,
        replica_set: ReplicaSet,
        options: RequestOptions,
        keys: list[bytes],
        waiter: Waiter,
        request_id: RequestId | None = None,
    ) -> None:
        """Compare replicas for requests that have run here and changed nothing. `waiter` gets an error, or an
        empty reply if their replies are valid."""
        keys = keys + self.quorums.on_replica_set(replica_set, self.quorums.executor.found_in_turn)
        request = Request(
            PROBE, [PROBE.name.encode(), *dict.fromkeys(keys)], *options, None, waiter, request_id=request_id
        )
        if (reply := self.quorums.confirm(replica_set, PROBE, request.args, request, b"")) is not None:
            waiter.done(reply)

    def promise(
        self, replica_set: ReplicaSet, options: RequestOptions, ran: Ran, request_id: RequestId | None
    ) -> None:
        """Deliver the replies to requests that the core has run, when their level is reached."""
        if not (need := replica_set.acks[options[1]]):
            ran.deliver(ran.replies)
        elif replica_set.batch.effects:
            replica_set.batch.waiting.append((need, ran, b""))
        else:
            keys = [key for args in ran.requests[: len(ran.replies)] for key in spec_of(args).keys(args)]
            self.confirm(replica_set, options, keys, ran, request_id)

    def _is_leased(self, replica_set: ReplicaSet, requests: PackedList, *, follows: bool) -> bool:
        if follows:
            return self.quorums.leased.may_answer(replica_set)
        until_s, written = self.quorums.leased.lease_of(replica_set)
        return until_s > -inf and not self.core.reads_any(requests, written)

    def serve_reads(
        self,
        replica_set: ReplicaSet,
        options: RequestOptions,
        requests: PackedList,
        group: Whole,
        *,
        follows: bool,
    ) -> bool:
        """Answer a peer's group of reads. False: they must come one by one.

        Raises TooLargeError if their replies are the reason. `follows`: they are in a lane, behind writes."""
        assert replica_set.native is not None
        level = options[0]
        is_leased = level is _QUORUM and self._is_leased(replica_set, requests, follows=follows)
        is_too_large = False
        if level and not is_leased and replica_set.compared_again(level):
            reads = Compared(self.forwarder, self.core, replica_set, options, requests, group=group)
            if self.forwarder.load.has_room and reads.ask():
                return True
            is_too_large = reads.is_too_large
        elif replica_set.read_shortfall[level] is None:
            replies = type(requests)()
            is_too_large = self.core.run_group(replica_set.native, requests, replies, options[2], _ONLY_READS)
            if len(replies) == len(requests):
                group.have(0, replies)
                return True
        if is_too_large:
            raise TooLargeError
        return False


class Ran(Struct, eq=False):
    """The first requests of a peer's group, which the core has run."""

    requests: PackedList
    replies: Replies
    deliver: Callable[[Replies], None]

    def done(self, reply: bytes) -> None:
        """Deliver the replies: the level is reached, or `reply` is the error."""
        replies = self.replies
        if reply:
            both = zip(self.requests, replies, strict=False)
            replies = [reply if spec_of(args).write else earlier for args, earlier in both]
        self.deliver(replies)
