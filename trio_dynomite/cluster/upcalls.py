"""What the connections to other nodes need from the coordinator above them, one protocol for each job."""

from typing import TYPE_CHECKING, Protocol

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from trio_dynomite.cluster.links.acceptor import Acceptor
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.data.uses import Uses
    from trio_dynomite.model import NodeState
    from trio_dynomite.protocol.messages import Accepts, Effects, Gap, GroupEntry, Groups, RunEntry, Slots


class Ring(Protocol):
    """Who has which slots, and who had them (`coordinator/routing/table.py`)."""

    @property
    def is_changing(self) -> bool:
        """Whether any part of the ring is still changing."""

    @property
    def is_changing_anywhere(self) -> bool:
        """The same, also in the tables for other datacenters."""

    def slots_held_by(self, name: str) -> set[int]:
        """Return this node's slots of which a peer is a present or a previous replica."""

    def needed_among(self, unread: list[Peer], read: set[str]) -> list[Peer]:
        """Return those of these peers that this node must read after a change of the ring."""


class Primaries(Protocol):
    """Chooses the primaries, and decides when they are ready (`coordinator/failover.py`)."""

    def replica_sets_changed(self, peer: Peer | None = None) -> None:
        """Update all replica sets; or those of a peer that connected, disconnected or changed its state."""

    def set_state(self, state: NodeState) -> None:
        """Change this node's state."""

    def needs_agreement_of(self, peer: Peer) -> bool:
        """Whether this node must read a peer that does not serve, to act as a primary or to have quorums."""

    def accepts(self, peer: Peer) -> Accepts:
        """Return where this node serves as a replica of `peer`, and since when."""

    def synced(self) -> None:
        """Check which replica sets are ready, after this node has learned all that a peer knows."""


class LinkListener(Protocol):
    """Hears of connections that open and end (`coordinator/link_events.py`)."""

    def peer_back(self, peer: Peer) -> None:
        """A link has opened."""

    def peer_gone(self, peer: Peer) -> None:
        """A link has ended."""

    def caller_gone(self, acceptor: Acceptor) -> None:
        """A peer's connection to this node has ended."""


class GroupServer(Protocol):
    """Serves the requests of a peer's clients (`coordinator/forwarding/serving.py`)."""

    def keys_to_fetch(self, groups: list[GroupEntry]) -> list[bytes]:
        """Return the keys whose records should be in memory before these requests are served."""

    def uses_to_fetch(self, groups: list[GroupEntry]) -> Uses:
        """The same for their elements."""

    def serve_groups(self, acceptor: Acceptor, groups: Groups) -> None:
        """Serve groups of requests that a peer forwards for its clients."""


class CallServer(Protocol):
    """Answers a peer's own questions (`coordinator/peer_calls.py`)."""

    def serve(self, acceptor: Acceptor, asked: list[RunEntry]) -> None:
        """Serve the requests of a peer."""

    def locked_among(self, peer: Peer, questions: Sequence[bytes | list[bytes]], /) -> list[int]:
        """Return the places of a peer's questions for digests that are about locked keys."""


class EffectSender(Protocol):
    """Sends a primary's effects (`coordinator/replication/sending.py`)."""

    def send_all(self) -> None:
        """Send all effects now, including those that are held back."""


class EffectReceiver(Protocol):
    """Judges and notes the effects that a replica gets (`coordinator/replication/receiving.py`)."""

    def takes(self, size: int, /) -> bool:
        """Whether to accept this many more bytes although storage cannot write them."""

    def counts(self, view_number: int, effects: Flat) -> bool:
        """Whether the acknowledgement of a frame counts: its sender was a valid primary."""

    def merged(self, origin: int, effects: Flat, view_number: int, *, relay: bool) -> None:
        """The effects of a frame are merged. `relay`: other racks of this datacenter need them, too."""

    def accepted(self, peer: Peer, view_number: int, sent: Effects, *, has_gaps: bool) -> None:
        """A quorum frame of this primary is merged. `has_gaps`: it or an earlier one is not complete yet."""

    def accepted_non_quorum(self, effects: Flat) -> None:
        """Another frame of a primary is merged."""


class RecordGate(Protocol):
    """Lets records leave only when their writes are committed (`coordinator/replication/uncommitted.py`)."""

    def hold_keys(self, keys: Sequence[bytes], send: Callable[[], None], again: Callable[[], None]) -> None:
        """Call `send` when the records just read of these keys may leave, or `again` to read them anew."""

    def hold_page(self, peer: Peer, page: Slots, send: Callable[[], None], again: Callable[[], None]) -> None:
        """Like `hold_keys`, for a page of a sync. It may remove records."""

    def fill_gaps(self, peer: Peer, link: Link, gap: Gap) -> None:
        """Send a peer the records that it asks for."""

    def dropped(self, peer: Peer, effects: Flat) -> None:
        """A peer has rejected a quorum frame, and has not merged it."""

    def spare(self, effects: Flat, acks: int) -> None:
        """A link has ended when only so many replicas had acknowledged these writes at `DC_ONE`."""


class Upcalls(Protocol):
    """Has a part for each of these jobs."""

    @property
    def table(self) -> Ring:
        """Who has which slots, and who had them."""

    @property
    def failover(self) -> Primaries:
        """Chooses the primaries, and decides when they are ready."""

    @property
    def link_events(self) -> LinkListener:
        """Hears of connections that open and end."""

    @property
    def serving(self) -> GroupServer:
        """Serves the requests of a peer's clients."""

    @property
    def calls(self) -> CallServer:
        """Answers a peer's own questions."""

    @property
    def sender(self) -> EffectSender:
        """Sends a primary's effects."""

    @property
    def receiver(self) -> EffectReceiver:
        """Judges and notes the effects that a replica gets."""

    @property
    def uncommitted(self) -> RecordGate:
        """Lets records leave only when their writes are committed."""
