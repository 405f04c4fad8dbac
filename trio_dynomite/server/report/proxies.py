"""The problems of proxies. Each tells all nodes its own, and the nodes' reports have them.

Nobody asks the proxies: there may be hundreds, and one that cannot reach a node must be seen there, too.
"""

from typing import TYPE_CHECKING

import msgspec
from attrs import define, field

from trio_dynomite.cluster.links.broadcast import Entries, Reply, StoredTopic
from trio_dynomite.protocol.calls import Share
from trio_dynomite.server.report.troubles import Trouble, Troubles, unreached

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.coordinator.coordinator import Coordinator

TROUBLES = b"troubles of proxy"


@define(eq=False)
class ProxyTroubles:
    """The part of one node or proxy in that."""

    coordinator: Coordinator
    own: Troubles
    _heard: dict[Peer, list[Trouble]] = field(factory=dict)
    _state: object = None
    """What a proxy has seen at its last look, of the things whose changes the nodes must hear at once."""
    _has_told_any: bool = False

    def __attrs_post_init__(self) -> None:
        self.coordinator.common.topics[TROUBLES] = StoredTopic(self._entries, self._hear)

    def tick(self, *, is_due: bool) -> None:
        """On a proxy, tell the nodes of its problems, and of their end."""
        roster = self.coordinator.roster
        if not (roster.settings.is_proxy and roster.has_served):
            return
        state = self.coordinator.cluster.clocks.is_off, unreached(roster)
        if is_due or state != self._state:
            if (entries := self._entries()) or self._has_told_any:
                roster.broadcasts.send_each(roster.peers.values(), Share(TROUBLES, entries or []))
            self._state, self._has_told_any = state, bool(entries)

    def of_connected(self) -> dict[str, list[Trouble]]:
        """Return the problems by the names of the proxies. One that has gone is no problem."""
        return {peer.name: troubles for peer, troubles in self._heard.items() if troubles and peer.is_open}

    def _entries(self) -> Entries | None:
        roster = self.coordinator.roster
        if not (roster.settings.is_proxy and roster.has_served):
            return None
        entries: Entries = msgspec.to_builtins(self.own.look())
        self._has_told_any |= bool(entries)
        return entries

    def _hear(self, peer: Peer, entries: Entries, answer: Reply) -> None:
        self._heard = {one: troubles for one, troubles in self._heard.items() if troubles and one.is_open}
        self._heard[peer] = msgspec.convert(entries, list[Trouble])
        answer(1)
