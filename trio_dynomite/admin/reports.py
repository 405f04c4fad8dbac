"""Collect the reports of other nodes.

They are requested over the peer links, on demand: at most every two seconds, unless this node has seen the
cluster change. A node that does not answer delays only the first request, and its last report is kept.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

import trio
from attrs import define, field, frozen

from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.protocol.calls import AskReport
from trio_dynomite.server.report.report import Report, read_report, report_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.server.server import Server

EVERY_S = 2.0
WAIT_S = 0.4
"""How long a document waits for reports."""
FIRST_WAIT_S = 2.5
"""The same if a node has no current one. A call to a sleeping peer takes about six round trips."""
FRESH_S = 10.0
"""An older report does not count as current."""
_SLACK_S = 0.1
"""A page that asks every two seconds does not do so to the millisecond."""


@frozen
class Received:
    """The last report of a node."""

    report: Report
    when_s: float
    """Monotonic time at which it came."""


@define(eq=False)
class Reports:
    """The reports that one node has received."""

    server: Server
    turn: Callable[..., object]
    """See `Observer.turn`."""
    heard: dict[str, Received] = field(factory=dict)
    """By name, this node's own report, too."""
    with_other_users: list[str] = field(factory=list)
    """The last result of `compare_users`."""
    _compares_s: float = 0.0
    _next_s: float = 0.0
    _view: object = None
    """What this node knew of the cluster when it last asked."""
    _waiting: set[str] = field(factory=set)
    """Peers that have not answered yet."""
    _awaited: set[str] = field(factory=set)
    """Those of them that answered last time; only they are waited for."""
    _have: trio.Event = field(factory=trio.Event)
    """All of those have answered."""

    async def ask(self) -> None:
        """Request new reports if they are due, and wait a while for them."""
        self.turn(self._send)
        if self._awaited:
            awaited, have = self._awaited, self._have
            try:
                with trio.move_on_after(FIRST_WAIT_S if awaited.intersection(self.missing) else WAIT_S):
                    await have.wait()
            finally:
                awaited.clear()
                have.set()
            self.turn(self.look)

    def look(self) -> None:
        """Update this node's own report."""
        coordinator = self.server.coordinator
        self.heard[coordinator.node.name] = Received(report_of(self.server), coordinator.turn.mono_s)

    def compare_users(self) -> None:
        """Ask the next node by name for its users. If all nodes do so, one finds any difference.

        A digest of the users among the metrics would need no call, but would help to guess passwords."""
        coordinator, own = self.server.coordinator, self.server.coordinator.node.name
        peers = [peer for peer in coordinator.roster.peers.values() if peer.is_up]
        peer = min(peers, key=lambda one: (one.name < own, one.name), default=None)
        if peer is None:
            self.with_other_users = []
        elif coordinator.turn.mono_s >= self._compares_s:
            self._compares_s = coordinator.turn.mono_s + EVERY_S
            coordinator.broadcasts.send(peer, AskReport(False), partial(self._compared, peer.name))

    def _compared(self, name: str, answer: Any) -> None:
        own, report = self.server.coordinator.node.name, _report_in(answer)
        if own not in self.heard:  # this node is no member any more
            return
        both = {own: self.heard[own].report} | ({name: report} if report else {})
        self.with_other_users = with_other_users(own, both)

    @property
    def fresh(self) -> Mapping[str, Report]:
        """The reports that tell how things are now. That of a node which is down does not."""
        coordinator = self.server.coordinator
        since_s, peers = coordinator.turn.mono_s - FRESH_S, coordinator.roster.peers
        return {
            name: heard.report
            for name, heard in self.heard.items()
            if heard.when_s >= since_s and not (name in peers and peers[name].is_down)
        }

    @property
    def missing(self) -> list[str]:
        """The peers that are up and were asked, but of whose problems nothing current is known."""
        peers, lacking = self.server.coordinator.roster.peers, self._waiting - self.fresh.keys()
        return sorted([name for name in lacking if name in peers and peers[name].is_up])

    def _send(self) -> None:
        """Send the requests that are due. Runs in a turn."""
        self.look()
        coordinator = self.server.coordinator
        view = (
            coordinator.cluster.members.table.digest,
            [peer.presence.changed_ms for peer in coordinator.roster.peers.values()],
            [trouble.kind for trouble in self.heard[coordinator.node.name].report.troubles],
        )
        if self._awaited or (coordinator.turn.mono_s < self._next_s and view == self._view):
            return
        members = coordinator.table.ring.nodes
        self.heard = {name: heard for name, heard in self.heard.items() if name in members}
        peers = [peer for peer in coordinator.roster.peers.values() if peer.is_up]
        silent, self._waiting = self._waiting, {peer.name for peer in peers}
        self._awaited, self._have = self._waiting - silent, trio.Event()
        self._next_s, self._view = coordinator.turn.mono_s + EVERY_S - _SLACK_S, view
        speakers = self._speakers(peers, silent)
        for peer in peers:
            peer.use()
            coordinator.broadcasts.send(peer, AskReport(peer in speakers), partial(self._answered, peer.name))

    def _speakers(self, peers: list[Peer], silent: set[str]) -> list[Peer]:
        """Choose a node in each other datacenter to report on its replicas; the same one if possible."""

        def rank(peer: Peer) -> tuple[bool, bool, str]:
            before = self.heard.get(peer.name)
            return peer.name in silent, before is None or not before.report.standings, peer.name

        own = self.server.coordinator.node.datacenter
        chosen: dict[str, Peer] = {}
        for peer in sorted([peer for peer in peers if peer.may_be_primary], key=rank):
            chosen.setdefault(peer.node.datacenter, peer)
        return [peer for datacenter, peer in chosen.items() if datacenter != own]

    def _answered(self, name: str, answer: Any) -> None:
        report = _report_in(answer)
        if report is not None:
            self.heard[name] = Received(report, self.server.coordinator.turn.mono_s)
        self._waiting.discard(name)
        if name in self._awaited:
            self._awaited.remove(name)
            if not self._awaited:
                self._have.set()


def _report_in(answer: Any) -> Report | None:
    return None if answer is LOST or answer is None else read_report(answer)


def with_other_homes(own: str, reports: Mapping[str, Report]) -> list[str]:
    """Return the nodes that follow other `[homes]` of their files than this one."""
    found = {name: one.homes_of_file for name, one in reports.items() if one.homes_of_file is not None}
    return sorted([name for name, homes in found.items() if homes != found.get(own, homes)])


def with_other_users(own: str, reports: Mapping[str, Report]) -> list[str]:
    """The nodes that know the same changes of users as the node `own`, and still have other users."""
    mine = reports[own].users
    known = {name: report.users for name, report in reports.items() if report.users is not None}
    return [name for name, users in sorted(known.items()) if mine and users[0] == mine[0] and users != mine]
