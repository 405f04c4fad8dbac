"""Assembles the parts of the map. Each uses only those above it in `Members`."""

from collections.abc import Callable
from typing import TYPE_CHECKING

from trio_dynomite.cluster.identity import Identity
from trio_dynomite.cluster.map.admission import Admission
from trio_dynomite.cluster.map.discovery import Discovery
from trio_dynomite.cluster.map.epochs import Epochs
from trio_dynomite.cluster.map.exchanges import Exchanges
from trio_dynomite.cluster.map.founding import Founding
from trio_dynomite.cluster.map.stored import StoredMembers
from trio_dynomite.cluster.map.table import MemberTable
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.membership.member import Member
from trio_dynomite.topology.cluster_map import ClusterMap

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster


class Members:
    """The parts that know one node's members."""

    def __init__(
        self,
        roster: Roster,
        known: dict[str, Member],
        identity: Identity,
        sources: Sources,
        horizons: Horizons,
        keep: Callable[[], None],
    ) -> None:
        data_ring = sources.data_ring
        self.table = table = MemberTable(roster, data_ring, known)
        self.founding = founding = Founding(roster, table, data_ring, identity)
        self.stored = stored = StoredMembers(roster, table, founding, horizons, identity, data_ring)
        self.exchanges = exchanges = Exchanges(roster, table, founding, stored, horizons, data_ring)
        self.admission = Admission(roster, table, founding, stored, exchanges, sources)
        self.discovery = Discovery(roster, table, founding, stored, exchanges, data_ring, keep)
        self.epochs = Epochs(roster, table, self.discovery, identity)
        self.on_joined: Callable[[Peer], None] = lambda peer: None
        """Called with a new peer, to connect to it."""
        self.on_left: Callable[[Peer], None] = lambda peer: None
        """Called with a peer that has left the cluster."""

    @property
    def cluster_map(self) -> ClusterMap:
        """The newest one that this node knows."""
        return self.table.known_map.cluster_map

    def tick(self) -> None:
        """Let the parts do what is due."""
        self.discovery.tick()
        self.exchanges.tick()
