"""Pipelines: split what one read from a client's socket has by replica set, and answer in order.

The requests of a replica set run together here, or go to its primary as one group, with one entry in a frame
and one answer. If a group comes back undone, or its connection ends, each of its requests goes on by itself.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Protocol

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Waiter
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import QUICK
from trio_dynomite.coordinator.forwarding.apart import Apart
from trio_dynomite.coordinator.forwarding.group import Failure, Group, NotRun
from trio_dynomite.coordinator.forwarding.parts import Here, Replies
from trio_dynomite.coordinator.requests.request import Caller, options_of

if TYPE_CHECKING:
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.coordinator.requests.announcements import Unanswered
    from trio_dynomite.coordinator.requests.lanes import Lane, Lanes
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

PARTS_MAX = 255


class Client(Caller, Protocol):
    """The client whose requests these are."""

    @property
    def lanes(self) -> Lanes:
        """Its requests on other nodes."""

    @property
    def unanswered(self) -> Unanswered:
        """Its writes without a reply."""

    def with_name(self, spec: CommandSpec, args: list[bytes]) -> list[bytes]:
        """Return the arguments with the key's name in the client's database."""

    def divide(self, place: Any, writes: Sequence[bool]) -> Sequence[Waiter]:
        """Replace the place of several replies by one for each. `writes` says which requests write."""


def merged(order: bytes | bytearray, parts: list[Replies]) -> bytes:
    """Return the replies in order. Each byte of `order` is the part that has the next one."""
    each = [iter(replies) for replies in parts]
    return b"".join([next(each[at]) for at in order])


@define(eq=False)
class Pipeline:
    """Collects the replies to one read from a client's socket."""

    forwarder: Forwarder
    client: Client
    waiter: Waiter
    specs: list[CommandSpec]
    order: bytearray = field(factory=bytearray)
    """The part of each reply."""
    replies: list[Replies] = field(factory=list)
    missing: int = 1
    """Parts without replies, plus one until all requests were looked at."""
    _apart: Apart | None = None

    def part(self) -> int:
        """Add a part and return its number."""
        self.replies.append(())
        self.missing += 1
        return len(self.replies) - 1

    def have(self, at: int, replies: Replies) -> None:
        """Take the replies of a part."""
        if self._apart is None:
            self.replies[at] = replies
            self.ready()
        else:
            self._apart.have(at, replies)

    def waiters_of(self, at: int) -> list[Waiter]:
        """Return who gets each reply of a part that has failed."""
        if self._apart is None:
            self._apart = Apart()
            places = self.client.divide(self.waiter, [spec.write for spec in self.specs])
            for place, part in zip(places, self.order, strict=True):
                self._apart.add(place, part)
            ended, self.replies = self.replies, []
            for part, replies in enumerate(ended):
                if replies:
                    self._apart.have(part, replies)
        return self._apart.take(at)

    def ready(self) -> None:
        """Count down; answer the client if nothing is missing."""
        self.missing -= 1
        if not self.missing:
            self.waiter.done(merged(self.order, self.replies))


@define(eq=False)
class Away:
    """A part that another node serves."""

    pipeline: Pipeline
    at: int
    replica_set: ReplicaSet
    lane: Lane
    order: int
    """The place of its first request in the order of the client's requests."""
    requests: list[list[bytes]] = field(factory=list)
    deadline_s: float = 0.0
    is_ordered: bool = True

    def send(self) -> None:
        """Send the part to the replica set's primary. Since it has a write, later requests must follow it."""
        forwarder, client, peer = self.pipeline.forwarder, self.pipeline.client, self.replica_set.primary
        assert peer is not None
        size = sum([len(argument) for args in self.requests for argument in args])
        group = Group(forwarder.groups, self.replica_set, peer, self._replied, self._failed, size, 1)
        options, place = options_of(client), forwarder.enter(self.lane, peer)
        self.deadline_s = forwarder.groups.send_many(
            group, options, self.requests, client.lanes.until_ms, place
        )

    def _replied(self, replies: Replies) -> None:
        self.lane.note_run(self.order)
        self.lane.left(self)
        self.pipeline.have(self.at, replies)

    def _failed(self, failure: Failure) -> None:
        pipeline = self.pipeline
        pipeline.forwarder.take_apart(
            pipeline.client,
            self.lane,
            self.requests,
            failure,
            pipeline.waiters_of(self.at),
            order=self.order,
            deadline_s=self.deadline_s,
        )
        self.lane.left(self, is_undone=isinstance(failure, NotRun))


def divide(
    forwarder: Forwarder, client: Client, commands: Sequence[list[bytes]], made_max: int
) -> Sequence[CommandSpec]:
    """Run or forward a client's next requests together, until `Executor.made` exceeds `made_max`.

    Return their specs; none if the first request must go by itself."""
    lanes, unanswered, locate = client.lanes, client.unanswered, forwarder.router.table.locate
    if lanes.former or not forwarder.load.has_room:
        return ()
    pipeline: Pipeline | None = None
    parts: dict[ReplicaSet, Here | Away] = {}
    done: list[CommandSpec] = []
    locked = forwarder.router.keyspace.store.watched.locked
    for args in commands:
        spec = QUICK.get(args[0])
        if spec is None or not spec.takes(len(args)):
            break
        named = client.with_name(spec, args)
        replica_set = locate(named[spec.first])
        if spec.announces and unanswered.hold(spec.announces, replica_set):
            break
        if named[spec.first] in locked or (spec.waits_if is not None and spec.waits_if(args)):
            break  # it waits in its lane
        part = parts.get(replica_set)
        if part is None:
            goes_away = spec.write and replica_set.is_away
            if not (
                _may_go(replica_set, lanes)
                if goes_away
                else _may_run(forwarder.router, replica_set, lanes, spec, client)
            ):
                break
            if len(parts) == PARTS_MAX:
                break
            if pipeline is None:
                pipeline = Pipeline(forwarder, client, client.wait(), done)
            at = pipeline.part()
            if goes_away:
                part = Away(pipeline, at, replica_set, lanes.of(replica_set), lanes.count + len(done) + 1)
            else:
                part = Here(pipeline, at, *options_of(client))
            parts[replica_set] = part
        elif type(part) is Here and not _may_run(forwarder.router, replica_set, lanes, spec, client):
            break
        elif type(part) is Away and not spec.write and client.read_level:
            break  # it takes its time, and what is written after it must not be seen by it
        assert pipeline is not None
        if type(part) is Away:
            part.requests.append(named)
        else:
            part.run(forwarder.router, replica_set, spec, named)  # type: ignore[union-attr]
        if spec.write:
            unanswered.add(spec.write_kind, replica_set)
        pipeline.order.append(part.at)
        done.append(spec)
        if forwarder.router.executor.made > made_max:
            break
    for part in parts.values():
        if type(part) is Away:
            part.send()
        else:
            part.ran()  # type: ignore[union-attr]
    if pipeline is not None:
        lanes.count += len(done)
        pipeline.ready()
    return done


def _may_go(replica_set: ReplicaSet, lanes: Lanes) -> bool:
    """Whether a group to the primary stays in order."""
    lane = lanes.get(replica_set)
    return lane is None or not lane.is_busy or (not lane.waiting and lane.follows(replica_set.primary))


def _may_run(
    router: Router, replica_set: ReplicaSet, lanes: Lanes, spec: CommandSpec, client: Client
) -> bool:
    """Whether a request may run here and be answered from this copy."""
    if router.keyspace.store.capabilities.is_remote:
        return False  # the records have to be fetched first
    if lanes.is_watching or (replica_set in lanes and lanes.hold(replica_set)):
        return False
    if spec.write:
        return replica_set.is_ready and replica_set.acks[client.write_level] >= 0
    return replica_set.serves and not client.read_level
