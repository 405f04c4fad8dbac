"""Runs: when a node's data has been in use, and what peers conclude from that.

Nodes tell each other when their runs began, and store that. A node whose data does not know a run that a peer
has met has gone back in time: it is RECOVERING (`replica_state.py`). If an operator has given such data up,
it cannot return: the cluster would take its keys for deleted, and they would be lost a second time.
"""

from collections.abc import Collection, Mapping
from typing import Any

from attrs import define, field

from trio_dynomite.model import Node
from trio_dynomite.protocol.messages import History

_RUNS_MAX = 100
"""How many of its starts a node remembers."""


def was_wiped_without(own: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Whether, by two stored identities, the other node knows only a run from before this data began."""
    runs_ms, met_ms = own.get("runs_ms", []), other.get("peers_started_ms", {}).get(own.get("node"), 0)
    is_new = len(runs_ms) > 1 and not runs_ms[0] and 0 < met_ms < runs_ms[1]
    return is_new and other.get("node") not in own.get("peers_started_ms", {})


@define(eq=False)
class Runs:
    """The runs of one node, and the last one of each peer."""

    were_recovering: set[str] = field(factory=set)
    """Peers that, at some time in this run, may have lacked writes that they had acknowledged."""
    saw_later_run: set[str] = field(factory=set)
    """Peers that have met a run of this node which its data does not know."""
    gave_up_ms: int = 0
    """As in `History`."""
    began_ms: int = 0
    """When this run began."""
    _runs_ms: tuple[int, ...] = ()
    """As in `History`; empty until the store is open. New data begins with 0."""
    _met_ms: dict[str, int] = field(factory=dict)
    """When the last run of each peer began that this node has met, also in earlier runs."""
    _lost_ms: dict[str, int] = field(factory=dict)
    """For peers that have gone back in time: when a run began that this node has met, and their data does not
    know. It is stored, because a peer may crash before it has noted that."""
    _given_up_ms: dict[str, int] = field(factory=dict)
    """The `gave_up_ms` of peers, and when former members were removed by force."""

    def begin(self, stored: Mapping[str, Any], now_ms: int, *, is_own: bool) -> None:
        """Add this run. It begins after the earlier ones, whatever the clock says."""
        earlier_ms = stored.get("runs_ms", [0]) if is_own else [0]
        self._runs_ms = (*earlier_ms, max(now_ms, earlier_ms[-1] + 1))[-_RUNS_MAX:]
        self.began_ms = now_ms
        self.gave_up_ms = stored.get("gave_up_ms", 0) if is_own else 0
        self._given_up_ms = dict(stored.get("peers_gave_up_ms", {}))
        self._met_ms = dict(stored.get("peers_started_ms", {}))
        self._lost_ms = dict(stored.get("peers_lost_ms", {}))

    def stored(self, peers: Collection[str]) -> dict[str, Any]:
        """The runs of this node and these peers, in the form that `begin` reads."""
        of_peers = {"peers_started_ms": self._met_ms, "peers_lost_ms": self._lost_ms}
        stored = {key: {name: ms[name] for name in peers if name in ms} for key, ms in of_peers.items()}
        own = {"runs_ms": self._runs_ms, "gave_up_ms": self.gave_up_ms}
        return stored | own | {"peers_gave_up_ms": dict(self._given_up_ms)}

    def forget(self, name: str) -> None:
        """Forget the runs under a name, which a new member has now."""
        for times_ms in (self._met_ms, self._lost_ms):
            times_ms.pop(name, None)
        self.were_recovering.discard(name)
        self.saw_later_run.discard(name)

    def recovered(self, *, gives_disk_up: bool) -> None:
        """Note that the data has the writes of all earlier runs, or all that an operator has not given up."""
        self._runs_ms = self._runs_ms[-1:]
        if gives_disk_up:
            self.gave_up_ms = self._runs_ms[-1]

    def give_up(self, name: str, ms: int) -> None:
        """Note that a member's data from before this time cannot return."""
        if ms > self._given_up_ms.get(name, 0):
            self._given_up_ms[name] = ms

    def was_given_up(self, name: str, history: History | None) -> bool:
        """Whether a peer runs with data from before an operator gave its disk up."""
        given_up_ms = self._given_up_ms.get(name, 0)
        return history is not None and any([0 < ms < given_up_ms for ms in history.runs_ms])

    def history(self, caller: Node | None) -> History:
        """This node's history; for a caller, also what this node knows of that one."""
        history = History(self._runs_ms, gave_up_ms=self.gave_up_ms)
        if caller is not None:
            history.saw_later_run = caller.name in self._lost_ms
        return history

    def hear(self, name: str, history: History) -> None:
        """Note a peer's last run, and which of the two has gone back in time."""
        if self._runs_ms and (runs_ms := history.runs_ms):
            met = self._met_ms.get(name, 0), self._lost_ms.pop(name, 0)
            if lost := [ms for ms in met if ms not in runs_ms and ms > min(runs_ms)]:
                self._lost_ms[name] = max(lost)
            if not history.is_other_disk:  # or the member's own disk would seem old when it is mounted again
                self._met_ms[name] = runs_ms[-1]
        self.give_up(name, history.gave_up_ms)
        if history.is_behind or name in self._lost_ms:
            self.were_recovering.add(name)
        elif len(history.runs_ms) > 1:  # it has not recovered, but is back with a disk that lacks nothing
            self.were_recovering.discard(name)
        if history.saw_later_run:
            self.saw_later_run.add(name)
