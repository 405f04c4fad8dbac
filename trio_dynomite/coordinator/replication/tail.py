"""A uncommitted tail: writes that no majority is known to have. `tails.py` ends it."""

from collections.abc import Iterable
from operator import itemgetter
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.effect import Flat
from trio_dynomite.topology.spans import Spans, union

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

RACKS = 3
"""Up to this many, a primary and one other replica are a majority. With more, transactions use key locks."""
KEYS_AND_SINCE = itemgetter(0, 3)
"""Of a packed tail."""


@define(eq=False)
class UncommittedTail:
    """Unresolved writes that are kept or rolled back together."""

    keys: dict[bytes, None]
    spans: Spans
    """Those of the replica set on which they were made."""
    replicas: frozenset[str]
    """The names of that replica set's nodes in this datacenter."""
    since: int
    """A clock at which this node was certainly the primary, before the writes."""
    until: int
    """The clock of the last write."""
    is_superseded: bool = False
    """Whether a part was rolled back already, so that the rest cannot be kept."""
    author: int = 0
    """The id of the primary that made the writes, if this node has them as a replica."""
    is_one_queue: bool = False
    """Whether a replica that has acknowledged the frame with `until` must have all of the writes."""
    effects: list[Flat] | None = None
    """The writes, in order; None after a restart, or if a replica has a gap."""
    replies: list[dict[int, bytes]] | None = None
    """The parts of all its `ReplyRecords`, if they were stored with it. A restart has emptied the log."""
    replica_sets: list[ReplicaSet] = field(factory=list)
    """The replica sets that the keys have now."""
    waits_for: list[str] = field(factory=list)
    """The replicas without which it cannot end, after some attempts."""
    attempts: int = 0
    """Those in which a majority has answered."""
    delays: int = 0
    """All attempts, for the report."""
    harmless_attempts: int = 0
    """The attempts after which a copy could have been kept."""
    rivals: list[int] = field(factory=list)
    """The ids of the replicas that it is fetching records from, and that have unresolved writes, too."""
    is_asking: bool = False
    is_in_minority: bool = False
    """Whether this node reached no majority at the last tick."""
    next_s: float = 0.0

    @classmethod
    def on(
        cls, replica_set: ReplicaSet, keys: Iterable[bytes], since: int, until: int, author: int = 0
    ) -> UncommittedTail:
        """Make the tail of writes on this replica set."""
        return cls(
            dict.fromkeys(keys),
            replica_set.spans,
            frozenset(replica_set.local_names),
            since,
            until,
            author=author,
        )

    @staticmethod
    def packed_on(
        replica_set: ReplicaSet, keys: list[bytes], since: int, until: int, *, is_one_queue: bool
    ) -> list[Any]:
        """Like `on` and `packed`, without making the tail. Each commit encodes that of its writes."""
        return [
            keys,
            replica_set.spans,
            sorted(replica_set.local_names),
            since,
            until,
            False,
            0,
            is_one_queue,
        ]

    @classmethod
    def read(cls, packed: list[Any], replies: list[dict[int, bytes]] | None) -> UncommittedTail:
        """Decode what `packed` has returned."""
        keys, spans, replicas, *rest = packed
        tail = cls(dict.fromkeys(keys), union(map(tuple, spans)), frozenset(replicas), *rest)
        tail.replies = replies
        return tail

    def packed(self) -> list[Any]:
        """Encode what must survive a restart."""
        return [
            list(self.keys),
            self.spans,
            sorted(self.replicas),
            self.since,
            self.until,
            self.is_superseded,
            self.author,
            self.is_one_queue,
        ]

    def followed_by(self, later: UncommittedTail) -> UncommittedTail:
        """Return one tail for both, which have one author."""
        return UncommittedTail(
            self.keys | later.keys,
            union(self.spans + later.spans),
            self.replicas | later.replicas,
            min(self.since, later.since),
            max(self.until, later.until),
            self.is_superseded or later.is_superseded,
            self.author,
            effects=None if self.effects is None or later.effects is None else self.effects + later.effects,
        )

    @property
    def is_copy(self) -> bool:
        """Whether the writes are those of another primary, or of this node before it lost its data."""
        return bool(self.author)

    @property
    def groups(self) -> set[frozenset[str]]:
        """The former and the present sets of replicas. To keep the writes, each needs a majority."""
        return {self.replicas, *[frozenset(replica_set.local_names) for replica_set in self.replica_sets]}

    @property
    def is_moved(self) -> bool:
        """Whether a change of the ring has given the keys several replica sets, or other replicas."""
        return len(self.replica_sets) > 1 or len(self.groups) > 1

    @property
    def takes_acknowledgements(self) -> bool:
        """Whether the acknowledgements of the last frame can still commit the writes."""
        return self.is_one_queue and not (self.is_moved or self.is_superseded)
