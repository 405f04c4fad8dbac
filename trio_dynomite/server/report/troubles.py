"""Find what is wrong on one node, and since when.

`admin/problems.py` explains what it means for the cluster and what to do.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec
from attrs import define, field

from trio_dynomite.config.security import CERTIFICATE_DAYS
from trio_dynomite.coordinator.limits.eviction import NO_EVICTION

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

FAILING_RATIO = 0.001
"""A larger fraction of failed requests is reported."""
FULL_RATIO = 0.9
"""A larger fraction of the memory limit is reported."""
_NO_ROOM = ("No space left", "storage.reserve")
"""Parts of the errors of a full disk, and of a node that keeps some space free."""


class Trouble(msgspec.Struct, array_like=True, frozen=True):
    """One problem."""

    kind: str
    since: float
    """Unix time."""
    nodes: list[str] = []
    """Other nodes that it is about."""
    reason: str = ""
    figure: float = 0.0
    """The amount; its meaning depends on the kind."""


@define(eq=False)
class Troubles:
    """Tracks the problems of one node."""

    server: Server
    _since: dict[str, float] = field(factory=dict)

    def look(self) -> list[Trouble]:
        """Return the current problems. Called every few seconds, to know when each began."""
        now = self.server.engine.turn.now_ms / 1000
        found = _find(self.server)
        self._since = {trouble.kind: self._since.get(trouble.kind, now) for trouble in found}
        return [msgspec.structs.replace(trouble, since=self._since[trouble.kind]) for trouble in found]


def _find(server: Server) -> list[Trouble]:
    engine = server.engine
    roster, store, eviction = engine.roster, engine.store, engine.eviction
    found: list[Trouble] = []

    def add(kind: str, nodes: list[str] | None = None, reason: str = "", figure: float = 0.0) -> None:
        found.append(Trouble(kind, 0.0, nodes or [], reason, figure))

    if roster.clocks.is_off:
        add("clock_off", figure=roster.clocks.beyond_ms / 1000)
    if (failure := store.failure or store.shortage) is not None:
        is_full = any([words in failure for words in _NO_ROOM])
        add("disk_full" if is_full else "storage_fails", reason=failure)
    if lost := [name for name, peer in roster.peers.items() if peer.hints.is_incomplete]:
        add("hints_lost", lost)
    if strangers := [name for name, peer in roster.peers.items() if peer.is_open and not peer.has_same_ring]:
        add("rings_differ", strangers)
    if engine.repair.tombstones.held_by:
        add("tombstones_held", engine.repair.tombstones.held_by)
    # A cache that evicts is always full.
    is_cache = eviction.policy != NO_EVICTION and not eviction.is_full
    if eviction.limit and not is_cache and eviction.used >= FULL_RATIO * eviction.limit:
        add("memory_nearly_full", figure=eviction.used / eviction.limit)
    if (ratio := server.statistics.history.failed_ratio) > FAILING_RATIO:
        add("requests_fail", figure=ratio)
    if (days := server.certificate_days(engine.turn.now_ms / 1000)) < CERTIFICATE_DAYS:
        add("certificate_expires", figure=days)
    return found
