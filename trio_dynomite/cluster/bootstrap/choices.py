"""What a cluster chooses when it begins, where the files leave it open: its primaries and its default home.

A running cluster keeps both, so a node takes them from its stored state, or else from its peers.

1. Nodes with other primaries refuse each other. So a node that has never served takes those of the first
   node that differs from it. Without one, they are "auto".
2. The default home is chosen when a node first serves and has heard of none. It is the one that its file
   states, or else the datacenter of its first node. If nodes have chosen apart, the earliest choice wins.
3. A cluster of a version that chose no home has none. But a single datacenter is always the home, so that
   its keys stay there when a second one joins.
"""

from collections.abc import Callable, Mapping
from typing import Any

from attrs import define

from trio_dynomite.cluster.map.table import MemberTable
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.messages import NO_CHOICE, ChosenHome
from trio_dynomite.topology.homes import NO_HOME

_UNSTORED_PRIMARIES = "spread"
"""Those of a cluster whose stored state names none."""


@define(eq=False)
class Choices:
    """Those choices, as one node knows them."""

    roster: Roster
    table: MemberTable
    keep: Callable[[], None]
    """Stores them."""
    home: ChosenHome | None = None
    """None until this node serves, or has heard from one that did."""
    _are_primaries_open: bool = False

    def recall(self, kept: Mapping[str, Any]) -> None:
        """Read the stored state; it is empty if the node has none of this cluster."""
        home = kept.get("home", NO_CHOICE) if kept else None
        primaries = kept.get("primaries", _UNSTORED_PRIMARIES) if kept else None
        if home is not None:
            self._use_home((home[0], home[1]))
        if not self.roster.settings.states_primaries:
            self._are_primaries_open = primaries is None
            self.table.use_primaries(primaries or self.roster.settings.primaries)

    def stored(self) -> dict[str, Any]:
        """Return the fields for `recall`."""
        primaries = None if self._are_primaries_open else self.roster.settings.primaries
        return {"home": self.home, "primaries": primaries}

    def choose(self) -> None:
        """Decide what is still open, since the node begins to serve."""
        self._are_primaries_open = False
        roster = self.roster
        is_single = len(self._datacenters) == 1 and not roster.settings.stated_home
        if self.home is None or (is_single and self.home[1] not in (roster.node.datacenter, NO_HOME)):
            self._use_home((roster.turn.now_ms, self._own_choice))
        self.keep()

    # Primaries

    def meet(self, text: str) -> None:
        """Take the primaries of another node, if `text` has its fingerprint, and this node's are open."""
        settings = self.roster.settings
        named = [primaries for primaries, one in settings.fingerprints.items() if one in text]
        others = [primaries for primaries in named if primaries != settings.primaries]
        if self._are_primaries_open and others:
            self._are_primaries_open = False
            self.table.use_primaries(others[0])
            self.keep()

    # The default home

    def hear(self, home: ChosenHome | None) -> None:
        """Merge the choice of a peer."""
        if home is None or home == self.home:
            return
        if self.home in (None, NO_CHOICE) or (home != NO_CHOICE and self.home and home < self.home):
            self._use_home(home)
            self.keep()

    def _use_home(self, home: ChosenHome) -> None:
        self.home = home
        self.table.on_map()

    @property
    def default_home(self) -> str:
        """The home of the keys for which no rule names one; "" if they have none, or need none."""
        settings = self.roster.settings
        if len(self._datacenters) == 1:
            return ""
        if settings.is_proxy:  # its settings have the choice of the nodes
            return settings.stated_home
        return self._own_choice if self.home is None else self.home[1]

    @property
    def _datacenters(self) -> set[str]:
        return {node.datacenter for node in self.roster.own.ring.nodes.values()}

    @property
    def _own_choice(self) -> str:
        """If a file lacks some datacenters, those of other nodes may begin with others. Then names decide."""
        listed = [node.datacenter for node in self.table.listed.values()]
        first = listed[0] if set(listed) == self._datacenters else min(self._datacenters)
        return self.roster.settings.stated_home or first
