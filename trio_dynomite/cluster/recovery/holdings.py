"""Holdings: the ranges that a node's data has completely, and which nodes have the others.

They are stored with the data, as the last ring in which an initial sync was complete. So a node notices
ranges that it lacks after the ring has changed, after it got another node's backup, or after it was stopped
while it copied. It does not serve them before it has read a node that has them.

A node that starts empty and alone cannot tell that from a cold start. If it then meets an older node that has
more keys, or has lost its data, it takes its ring back, and copies as if it had started last.

Data can also have all ranges and be **behind**: a snapshot of a killed node, a backup, an old copy of a disk.
The store knows some of these cases (`storage/start.py`). Peers see the others, and a node that has lost
all its data, because they remember when its last run began (`runs.py`).

A node that is behind counts for no quorum until the replicas that it has not read are too few to have made a
majority with it.

Only the methods of `Holdings` change it. Other modules read it, and tell it what has happened.
"""

from __future__ import annotations

import enum
from bisect import bisect_left
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Any

from attrs import define, field, frozen

from trio_dynomite.membership.member import Member, decode_member, encode_member
from trio_dynomite.membership.ring import is_on_ring, nodes_of
from trio_dynomite.membership.stored import decode_members, saved_syncs_of
from trio_dynomite.model import FormerRange, Node
from trio_dynomite.topology.spans import Spans, are_covered, common, union, without
from trio_dynomite.topology.view import Placement, View

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store


def ranges_of(view: View) -> tuple[FormerRange, ...]:
    """The ranges of a ring."""
    slot_of = view.partitioner.slot_of_position
    return tuple([(slot_of(one.first), slot_of(one.last), one.placement.replicas) for one in view.ranges])


def has_other_slots(stored: Mapping[str, Any], name: str, view: View) -> bool:
    """Whether a ring gives a node other slots than those of some stored holdings."""
    return "ring" in stored and _slots_of(stored["owner"], _ring_of(stored, view)) != _slots_of(name, view)


def _slots_of(name: str, view: View) -> Spans:
    return union([(slots[0], slots[-1]) for slots, names in _holders(ranges_of(view)) if name in names])


def members_of(stored: Mapping[str, Any]) -> list[Member]:
    """The members of the ring of some stored holdings; none if they have no ring."""
    return list(map(decode_member, stored.get("ring", ())))


def _ring_of(stored: Mapping[str, Any], view: View) -> View:
    return View.of([member.node for member in members_of(stored)], view.partitioner)


def _common(one: range, other: range) -> range:
    return range(max(one.start, other.start), min(one.stop, other.stop))


def _holders(ranges: Iterable[FormerRange]) -> Iterator[tuple[range, frozenset[str]]]:
    """Iterate over the slots of each range, with its replicas in all datacenters."""
    for first, last, replicas in sorted(ranges):
        yield range(first, last + 1), frozenset(Placement(replicas).all)


class Recovery(enum.Enum):
    """Whether a node has the writes that it has acknowledged. In one run, it only moves down this list."""

    INTACT = enum.auto()
    """Nothing shows that it has lost any."""
    BEHIND = enum.auto()
    """It may lack some of an earlier run."""
    CAUGHT_UP = enum.auto()
    """It was behind, and has read enough replicas since."""
    CAUGHT_UP_WITH_LOSS = enum.auto()
    """The same, but most replicas of one of its ranges were behind, too. Quorum writes may be lost."""


@frozen
class Missing:
    """A part of this node's ranges that its data lacks."""

    slots: range
    replicas: frozenset[str]
    """Its other replicas."""
    formers: frozenset[str] | None
    """The other nodes that had it before; None if the data knows no former ring."""
    guessed: str | None = None
    """The one of `formers` that has it only if the two nodes' data was swapped."""


@define(eq=False)
class Holdings:
    """The holdings of one node."""

    me: str
    owner: str = ""
    """The node whose ranges in `ring` the data has."""
    ring: View | None = None
    """None: the data has no range completely."""
    held: Spans = ()
    """The slots that the data has completely: those of `ring`, and former ones until they are handed over."""
    read: set[str] = field(factory=set)
    """Peers that this node has copied from since its ring last changed."""
    withheld: dict[str, set[int]] = field(factory=dict)
    """For some of them, the slots that they have not sent completely, because of writes in doubt."""
    former_ring: View | None = None
    """`ring` at the start."""
    held_ms: int = 0
    """Since when the data has had `ring`; 0 without one."""
    elders: set[str] = field(factory=set)
    """Nodes that run with an older `[[nodes]]`, so that they may have its ranges. Used without a `ring`."""
    seen_with_keys: set[str] = field(factory=set)
    """Peers that had keys when this node met them without a `ring`. Their ranges have no cold start."""
    is_wiped: bool = False
    """One of them has met a run of this node that its data does not know. So no range has a cold start."""
    is_emptied: bool = False
    """There is no `ring`, and this node or a peer has lost data. So this is no cold start."""
    began_ms: int = 0
    """`Runs.since_ms` when the node began to serve without a ring, until it has met all others."""
    first_ring: int = 0
    """The number of `ring`, if the data began empty with it, and has nothing of the rings before."""
    no_sources: set[str] = field(factory=set)
    """The peers that lacked their former ranges when they were last read."""
    is_guess: bool = False
    """The node may be wiped or restored: it has begun `ring` without seeds that it still lacks."""
    may_predate_moves: bool = False
    """The data may be a backup from before a change of the ring, and not all peers have confirmed `ring`."""
    syncs: int = 0
    """The number of the last initial sync that the data has."""
    saved_syncs: int = 0
    """That of the last one whose new slots have reached the disk. It is stored beside the data."""
    found: Spans = ()
    """The slots that were read from peers which held them, since the last initial sync."""
    given_up: Spans = ()
    """Those whose loss CLUSTER FORGET has accepted since then."""
    recovery: Recovery = Recovery.INTACT
    waits_for: str = ""
    """Why the initial sync cannot end, if only an operator or a returning node can change that."""
    _missing: tuple[View, list[Missing]] | None = None

    @property
    def is_behind(self) -> bool:
        """Whether the node may lack writes that it has acknowledged."""
        return self.recovery is Recovery.BEHIND

    @property
    def has_caught_up(self) -> bool:
        """Whether it was behind in this run, and is no more."""
        return self.recovery in (Recovery.CAUGHT_UP, Recovery.CAUGHT_UP_WITH_LOSS)

    @property
    def were_most_behind(self) -> bool:
        """Whether it has caught up with replicas that may all lack a quorum write."""
        return self.recovery is Recovery.CAUGHT_UP_WITH_LOSS

    @property
    def former_nodes(self) -> Mapping[str, Node]:
        """The nodes of `former_ring`."""
        return {} if self.former_ring is None else self.former_ring.nodes

    # The start

    def recall(
        self, stored: Mapping[str, Any] | None, store: Store, view: View, *, expects_data: bool
    ) -> None:
        """Read the stored holdings. Data without any is of an older version.

        That is taken to be complete, unless records of other nodes show that `[[nodes]]` was edited.
        `expects_data` is false if the whole cluster starts empty anyhow: then an empty store is no loss."""
        if store.start.may_lack_writes or (stored and stored.get("is_behind")):
            self._fall_behind()
        self.elders.update(stored.get("elders", ()) if stored else ())
        self.is_emptied = store.start.has_lost_data or bool(stored and stored.get("has_lost_data"))
        self.is_emptied &= expects_data
        self.saved_syncs = saved_syncs_of(store.last_members)
        if stored:
            self.syncs = stored.get("syncs", 0)
            self.seen_with_keys.update(stored.get("seen_with_keys", ()))
            self.is_wiped = stored.get("is_wiped", False)
        if store.is_superseded:
            return
        if stored and "ring" in stored:
            self.owner, self.ring = stored["owner"], _ring_of(stored, view)
            self.former_ring, self.is_guess, self.is_emptied = self.ring, stored.get("is_guess", False), False
            self.began_ms, self.held_ms = stored.get("began_ms", 0), stored.get("held_ms", 0)
            self.first_ring = stored.get("first_ring", 0)
            self.may_predate_moves = store.start.may_lack_writes or stored.get("may_predate_moves", False)
            self.may_predate_moves |= self.owner == self.me and self.syncs < self.saved_syncs
            self.held = union(stored.get("held", _slots_of(self.owner, self.ring)))
        elif stored is None and store.is_restored:
            own = {slot for part in self.missing(view) for slot in part.slots}
            used = {slot for slot, records in enumerate(store.records) if len(records)}
            if used <= own:
                self._hold(view)
                self.first_ring = view.ring  # it cannot tell which empty ranges it had before
            else:
                me = view.nodes[self.me]
                mates = [n for n in view.nodes.values() if (n.datacenter, n.rack) == (me.datacenter, me.rack)]
                self.elders.update([node.name for node in mates if node is not me])

    def remember(self, last_members: bytes, cluster: str, view: View) -> None:
        """Note the ring of data that was lost, unless it had a plan."""
        owner, members, plan = decode_members(last_members, cluster)
        if plan or owner != self.me or not all([is_on_ring(m, view.partitioner.ring_size) for m in members]):
            return
        nodes = nodes_of(members)
        if any([node.tokens for node in nodes]):
            self.former_ring = View.of(nodes, view.partitioner)

    def stored(self) -> dict[str, Any]:
        """The holdings in the form that `recall` reads."""
        both = {"is_behind": self.is_behind, "held_ms": self.held_ms}
        if self.ring is None:
            peers = {"elders": sorted(self.elders), "seen_with_keys": sorted(self.seen_with_keys)}
            return both | peers | {"has_lost_data": self.is_emptied, "is_wiped": self.is_wiped}
        ring = [encode_member(Member.of(node, 0)) for node in self.ring.nodes.values()]
        doubts = {"is_guess": self.is_guess, "may_predate_moves": self.may_predate_moves}
        origin = {"began_ms": self.began_ms, "first_ring": self.first_ring, "syncs": self.syncs}
        return both | doubts | origin | {"owner": self.owner, "ring": ring, "held": self.held}

    # What peers show

    def note_history(self, *, saw_later_run: bool, is_emptied: bool) -> None:
        """Note that a peer has met a run that this data does not know, or has lost its own data."""
        if saw_later_run:
            self._fall_behind()
        self.is_emptied |= is_emptied and self.ring is None  # or that peer would trust an empty start here

    def _fall_behind(self) -> None:
        if self.recovery is Recovery.INTACT:
            self.recovery = Recovery.BEHIND

    def suspect_backup(self) -> None:
        """Note that the stored data is older than a run which a peer has met."""
        self.may_predate_moves |= self.is_behind

    def note_elder(self, name: str) -> None:
        """Note that a peer runs with a `[[nodes]]` that lacks this node."""
        self.elders.add(name)

    def note_connected(self, name: str) -> None:
        """Let the initial sync decide again what it waits for, if it has yet to read this peer."""
        if name not in self.read:
            self.waits_for = ""

    def note_all_met(self) -> None:
        """Note that no peer is left that could know an older cluster."""
        self.began_ms = 0

    def note_ring_confirmed(self) -> None:
        """Note that the ring is no guess."""
        self.is_guess = False

    def note_all_agree(self) -> None:
        """Note that the data is not from before a change of the ring."""
        self.may_predate_moves = False

    def is_no_source(self, ring: int) -> bool:
        """Whether a node with this ring must not rely on this one for the ranges of a former ring."""
        return self.ring is None or ring == self.first_ring != 0

    def note_source(self, name: str, held_ms: int, *, is_no_source: bool) -> None:
        """Note whether a peer should have its former ranges.

        After an undone edit, a backup has the same first ring as data that has just begun. But it is older
        than the edit."""
        predates_edit = not self.first_ring and 0 < held_ms < self.held_ms
        (self.no_sources.add if is_no_source and not predates_edit else self.no_sources.discard)(name)

    def note_keys(self, name: str, *, has_keys: bool, knows_lost_run: bool) -> bool:
        """Note what a peer shows of an earlier life of the cluster. Return whether that must be stored."""
        before = len(self.seen_with_keys), self.is_wiped
        if has_keys and self.ring is None:
            self.seen_with_keys.add(name)
        self.is_wiped |= knows_lost_run and name in self.seen_with_keys
        return before != (len(self.seen_with_keys), self.is_wiped)

    # Copying

    def note_read(self, name: str, withheld: set[int], held: Spans) -> None:
        """Note a complete sync with a peer, which held these of its slots."""
        self.found = union(self.found + held)
        self.read.add(name)
        self.withheld.pop(name, None)
        if withheld:
            self.withheld[name] = withheld

    def read_again(self, names: Iterable[str]) -> None:
        """Let these peers count as unread."""
        self.read -= set(names)

    def wait_for(self, reason: str) -> None:
        """Note why the initial sync cannot end."""
        self.waits_for = reason

    def catch_up(self, *, were_most_behind: bool) -> None:
        """Note that enough replicas were read to have all writes that this node has lost."""
        self.recovery = Recovery.CAUGHT_UP_WITH_LOSS if were_most_behind else Recovery.CAUGHT_UP

    def give_up(self, name: str, running: Collection[str], view: View) -> None:
        """Accept the loss of the slots that a member had without any running node."""
        holders = _holders(ranges_of(view) + ranges_of(self.ring or view))
        lost = [
            (slots[0], slots[-1]) for slots, names in holders if name in names and names.isdisjoint(running)
        ]
        self.given_up = union([*self.given_up, *lost])

    def lacking(self, spans: Spans, view: View) -> Spans:
        """The missing slots that have any of these positions."""
        slot_of = view.partitioner.slot_of_position
        missing = union([(part.slots[0], part.slots[-1]) for part in self.missing(view)])
        return common(missing, union([(slot_of(first), slot_of(last)) for first, last in spans]))

    def has_found(self, part: Missing) -> bool:
        """Whether a missing part was complete here or at a peer that was read, or its loss was accepted."""
        return are_covered(((part.slots[0], part.slots[-1]),), [self.held, self.found, self.given_up])

    def withholding(self, part: Missing) -> set[str]:
        """The peers that have withheld keys of a missing part."""
        return {name for name, slots in self.withheld.items() if any(slot in part.slots for slot in slots)}

    def complete(self, view: View, now_ms: int, *, is_guess: bool = False, began_ms: int = 0) -> None:
        """Note that the data has all of this node's ranges in `view`. The keywords are as the fields."""
        self.waits_for, self.is_guess, self.began_ms = (
            "",
            self.is_guess or is_guess,
            began_ms or self.began_ms,
        )
        self.syncs = max(self.syncs, self.saved_syncs) + 1
        if self.ring is None or self.ring.ring != view.ring:
            self.held_ms = now_ms
        if self.ring is None:
            self.first_ring, self.held = view.ring, ()
        elif view.ring != self.first_ring:
            self.first_ring = 0
        self._hold(view)

    def _hold(self, view: View) -> None:
        self.owner, self.ring, self._missing, self.is_emptied = self.me, view, None, False
        self.held, self.found, self.given_up = union(self.held + _slots_of(self.me, view)), (), ()

    def note_saved(self, syncs: int) -> None:
        """Note that the slots of this initial sync have reached the disk."""
        self.saved_syncs = syncs

    def release(self, slots: range) -> None:
        """Note that these slots were handed over."""
        self.held = without(self.held, slots[0], slots[-1])

    def take_back(self) -> None:
        """Note that the data has no range completely after all."""
        self.ring = self.former_ring = self._missing = None
        self.began_ms = self.first_ring = self.held_ms = 0
        self.held = ()

    # What is missing

    def missing(self, view: View) -> list[Missing]:
        """The parts of this node's ranges in `view` that the data lacks."""
        if self._missing is None or self._missing[0] is not view:
            self._missing = view, list(self._find_missing(view))
        return self._missing[1]

    def _find_missing(self, view: View) -> Iterator[Missing]:
        slot_of, former = view.partitioner.slot_of_position, self.ring
        for part in view.ranges:
            if self.me not in part.placement.all:
                continue
            replicas = frozenset(part.placement.all) - {self.me}
            slots = range(slot_of(part.first), slot_of(part.last) + 1)
            if former is None:
                yield Missing(slots, replicas, None)
                continue
            first, last = bisect_left(former.bounds, part.first), bisect_left(former.bounds, part.last)
            for before in former.ranges[first : last + 1]:
                if self.owner not in before.placement.all:
                    # If this node had it, and now has the data of another, that one may have this node's.
                    formers = {self.owner if name == self.me else name for name in before.placement.all}
                    ends = max(part.first, before.first), min(part.last, before.last)
                    lacking = range(slot_of(ends[0]), slot_of(ends[1]) + 1)
                    guessed = self.owner if self.me in before.placement.all else None
                    yield Missing(lacking, replicas, frozenset(formers), guessed)

    def may_get_from(self, name: str, view: View) -> bool:
        """Whether the peer `name` may have missing data, and was not read yet."""
        return name not in self.read and any(
            part.formers is None or name in part.replicas | part.formers for part in self.missing(view)
        )
