"""Datacenters that `[[nodes]]` lacks, and for which a node keeps its tombstones.

Such a datacenter has quorums of its own. If it is listed again, a cutoff from here would drop the writes that
only it has. No node can know whether one that is silent has any, or takes more behind a cut.
"""

from collections.abc import Collection, Mapping
from typing import Any

from attrs import define, field

from trio_dynomite.model import Node

_SILENT_S = 60.0
"""A refused node that has not called for this time is taken to have stopped."""


@define(eq=False)
class Unlisted:
    """The nodes of those datacenters, as one node without seeds knows them."""

    awaited: list[str] = field(factory=list)
    """Deleted ones for which a database waits, until they are listed again or the loss is accepted."""
    _deleted: set[str] = field(factory=set)
    """Those, and the ones that are listed again, until the stored ring has them."""
    _calls_s: dict[str, float] = field(factory=dict)
    """When the others last called. The names are stored, because a round begins at the start."""

    def recall(self, stored: Mapping[str, Any], listed: Mapping[str, Node], now_s: float) -> None:
        """Read the callers of the last run."""
        self._calls_s = {name: now_s for name in stored.get("unlisted_far", ()) if name not in listed}

    def await_deleted(
        self, stored: Mapping[str, Any], listed: Mapping[str, Node], former: Mapping[str, Node]
    ) -> None:
        """Wait for the datacenters that were deleted from the stored ring, or from an earlier one."""
        self._deleted = set(stored.get("deleted_far", ())) - former.keys()
        self._deleted |= {name for name, node in former.items() if not _is_listed(node.datacenter, listed)}
        self.awaited = sorted(self._deleted - listed.keys())

    def inherit(self, told: Collection[str], listed: Mapping[str, Node]) -> bool:
        """Wait for the nodes for which a peer waits. Return whether that must be stored."""
        news = set(told).difference(listed, self.awaited)
        self._deleted |= news
        self.awaited = sorted(news.union(self.awaited))
        return bool(news)

    def stored(self, now_s: float) -> dict[str, list[str]]:
        """Both kinds of nodes, in the form that is read at a start."""
        both = {"unlisted_far": self.callers(now_s), "deleted_far": sorted(self._deleted)}
        return {kind: names for kind, names in both.items() if names}

    def note_call(self, name: str, datacenter: str, listed: Mapping[str, Node], now_s: float) -> bool:
        """Note a caller that was refused. Return whether that must be stored."""
        if name in listed or _is_listed(datacenter, listed):
            return False
        is_new, self._calls_s[name] = name not in self._calls_s, now_s
        return is_new

    def callers(self, now_s: float) -> list[str]:
        """The nodes that still call."""
        self._calls_s = {name: at_s for name, at_s in self._calls_s.items() if now_s - at_s < _SILENT_S}
        return sorted(self._calls_s)


def _is_listed(datacenter: str, listed: Mapping[str, Node]) -> bool:
    return any([node.datacenter == datacenter for node in listed.values()])
