"""What the parts of the map use of the roster. They cannot import it while it imports them."""

# FORWARDER: map.registry.{Roster,Peer} -> roster.Roster, liveness.peer.Peer, once these lie below the map

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Protocol

from trio_dynomite.cluster.liveness.neighbours import Neighbours
from trio_dynomite.cluster.liveness.own_state import OwnState
from trio_dynomite.cluster.liveness.settings import RosterSettings
from trio_dynomite.model import Node, NodeState
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.store import Store
from trio_dynomite.turn import Turn


class Peer(Protocol):
    """Another member."""

    node: Node
    state: NodeState
    refusal: str
    has_same_ring: bool
    was_learned: bool

    @property
    def name(self) -> str:
        """That of its node."""

    @property
    def is_up(self) -> bool:
        """Whether it is taken to run."""

    @property
    def is_open(self) -> bool:
        """Whether its link is open."""

    @property
    def is_serving(self) -> bool:
        """Whether it is connected, and serves."""

    def use(self) -> object:
        """Connect to it if it sleeps."""


class Roster(Protocol):
    """A node and its peers."""

    node: Node
    own: OwnState
    turn: Turn
    keyspace: StoreKeyspace
    settings: RosterSettings
    neighbours: Neighbours[Any]
    broadcasts: Any
    log: Callable[..., None]
    has_served: bool

    @property
    def store(self) -> Store:
        """The node's store."""

    @property
    def peers(self) -> Mapping[str, Peer]:
        """All peers, by name."""

    @property
    def awake(self) -> Iterable[Peer]:
        """Those that do not sleep."""
