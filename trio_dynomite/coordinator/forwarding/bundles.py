"""Requests that the native core has collected in a turn from all its clients, for one route each.

If another node is primary, they go there as one group. Reads at a quorum level compare one digest for each
client. The core gives each client its replies. If a bundle comes back undone, or its connection ends, each
client's requests go on like any others. See `native/core.pyx`.
"""

from __future__ import annotations

from collections.abc import Container
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.peers.link import LATE
from trio_dynomite.cluster.peers.packed import raw
from trio_dynomite.coordinator.forwarding.group import REFUSED, Failure, Group
from trio_dynomite.coordinator.forwarding.parts import Replies, run_each
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.forwarding.forward import Forwarder
    from trio_dynomite.native.clients import Bundle
    from trio_dynomite.native.clients import Client as NativeClient
    from trio_dynomite.native.core import Core
    from trio_dynomite.native.packed import PackedList


def send(forwarder: Forwarder, core: Core) -> None:
    """Send the requests that were collected. Called before the turn's effects leave."""
    for bundle in core.take_bundles():
        if not forwarder.load.has_room:
            forwarder.counters.refused += len(bundle.requests)
            core.answer(bundle, forwarder.load.refusal())
        elif bundle.is_away:
            Sent(forwarder, core, bundle).send()
        else:
            Compared(forwarder, core, bundle).begin()


def _terms(bundle: Bundle) -> tuple[Level, Level, int]:
    """Return the read level, write level and protocol of the bundle's clients."""
    read_level, write_level, resp = bundle.terms
    return Level(read_level), Level(write_level), resp


@define(eq=False)
class Sent:
    """Requests that another node runs."""

    forwarder: Forwarder
    core: Core
    bundle: Bundle
    deadline_s: float = 0.0

    def send(self) -> None:
        """Send the requests to the route's primary.

        They need no lane: none of these clients sends more before it has its replies."""
        groups, route, requests = self.forwarder.groups, self.bundle.route, self.bundle.requests
        peer = route.primary
        if peer is None or not peer.is_open:
            self._failed(REFUSED)  # it went away in this very turn
            return
        replied = partial(self.core.answer, self.bundle)
        group = Group(groups, route, peer, replied, self._failed, requests.size, len(requests))
        self.deadline_s = groups.send_many(group, _terms(self.bundle), requests, self.bundle.until_ms)

    def _failed(self, failure: Failure) -> None:
        for client, part, requests in self.bundle.each():
            lanes = client.session.lanes
            lane, order = lanes.of(self.bundle.route), lanes.count + 1
            lanes.count += len(requests)
            apart = self.forwarder.take_apart(
                client.session,
                lane,
                requests,
                failure,
                order=order,
                deadline_s=self.deadline_s,
                whole=Portion(self.core, client),
                at=part,
            )
            lane.go_on()
            apart.ready()


@define(eq=False)
class Compared:
    """Reads that ran here, whose replies wait until a quorum has equal records."""

    forwarder: Forwarder
    core: Core
    bundle: Bundle
    replies: PackedList = field(init=False)
    missing: int = 0
    """Digests that have not arrived."""
    unconfirmed: set[int] = field(factory=set)
    """The places of clients whose keys differ on another replica, or whose comparison failed."""

    def begin(self) -> None:
        """Run the reads, and ask the other replicas for digests."""
        forwarder, bundle = self.forwarder, self.bundle
        route, (level, _, _) = bundle.route, _terms(bundle)
        compared = route.compared(level)
        read = self.core.read(bundle)
        if read is None or route.read_shortfall[level] is not None:
            self._answer_each(range(len(bundle.requests)))
            return
        self.replies, keys, digests = read
        if route.batch.effects:
            route.batch.is_urgent = True  # else what was just written would seem to differ
        self.missing = len(keys) * len(compared)
        forwarder.load.begin(bundle.requests.size, len(bundle.requests))
        forwarder.deadlines.watch(self, forwarder.turn.mono_s)
        for at, (asked, digest) in enumerate(zip(keys, digests, strict=True)):
            asked, answered = raw(asked), partial(self._compared, at)
            for peer in compared:
                assert peer.link is not None
                peer.link.ask_digest(asked, answered, digest)

    def _compared(self, at: int, theirs: int | None, ours: int) -> None:
        if self.missing <= 0:
            return  # it did not wait for this one
        if theirs == LATE:
            self._hurry()
            return
        if theirs != ours:
            self.unconfirmed.add(at)
        self.missing -= 1
        if not self.missing:
            if self.unconfirmed:
                self._answer_each(self.unconfirmed)
            else:
                self.core.answer(self.bundle, self.replies)
            self._end()

    def _end(self) -> None:
        self.forwarder.load.end(self.bundle.requests.size, len(self.bundle.requests))
        del self.bundle, self.replies  # its deadline keeps this object for a while

    def _hurry(self) -> None:
        """A replica is late: compare again with others, if there are any."""
        level, _, _ = _terms(self.bundle)
        compared = self.bundle.route.compared(level)
        if not any([peer.link is None or peer.link.is_late for peer in compared]):
            self.missing = 0
            self._answer_each(range(len(self.bundle.requests)))
            self._end()

    def _answer_each(self, unconfirmed: Container[int]) -> None:
        """Answer the clients one by one; repeat unconfirmed reads, each with its own comparison and
        repair."""
        forwarder, bundle, start = self.forwarder, self.bundle, 0
        terms = _terms(bundle)
        for at, (client, part, requests) in enumerate(bundle.each()):
            if at in unconfirmed:
                portion = Portion(self.core, client)
                run_each(forwarder.router, portion, part, terms, requests).ready()
            else:
                self.core.have(client, part, self.replies[start : start + len(requests)])
            start += len(requests)

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        if self.missing > 0:
            self.missing = 0
            level, _, _ = _terms(self.bundle)
            reason = f"{level.name}: not enough replicas answered in time"
            self.core.answer(self.bundle, error(f"TIMEOUT {reason}"))
            self._end()


@define(eq=False)
class Portion:
    """One client's requests from a bundle that was split."""

    core: Core
    native: NativeClient

    def have(self, at: int, replies: Replies) -> None:
        """Give the client its replies."""
        self.core.have(self.native, at, list(replies))
