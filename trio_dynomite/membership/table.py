"""The table of all members that this node knows, with a digest.

The table stores members without judging them; `updates.py` decides what is stored. Every change creates an
event and, if others may not know it, a rumour. The digest is the XOR of a hash for each member, so that two
nodes can compare their tables with eight bytes. Suspicions are temporary, and not part of the digest.
"""

from functools import lru_cache
from typing import TYPE_CHECKING

import xxhash
from attrs import define, evolve, field, frozen

from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.membership.member import Member, Status, after, encode_member
from trio_dynomite.membership.messages import Address, encode_status, place
from trio_dynomite.membership.rumours import Rumour, Rumours
from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.membership.suspicion import Health, Suspicion

if TYPE_CHECKING:
    import random

MEMBERS_MAX = 10_000
"""The most members that are stored. More are refused and counted."""
HEAD_BYTES = 300
"""Bytes reserved in a datagram for everything except rumours."""
NEVER_S = float("-inf")


@frozen(eq=False)
class EncodedMember:
    """A member with its encoding and hashes, computed once."""

    member: Member
    data: bytes
    """The encoded member."""
    place: int
    """The hash of the name."""
    digest: int


@lru_cache(maxsize=16_384)
def encoded_member(member: Member) -> EncodedMember:
    """Encode and hash `member`."""
    status = Status.ALIVE if member.status is Status.SUSPECT else member.status
    digest = xxhash.xxh64_intdigest(f"{member.name}\0{member.incarnation}\0{int(status)}".encode())
    return EncodedMember(member, encode_member(member), place(member.name), int(digest))


@define(eq=False)
class Record:
    """A member in the table."""

    encoded: EncodedMember
    since_s: float
    """The time of the last change of its status."""

    @property
    def member(self) -> Member:
        """The member's current version."""
        return self.encoded.member


def address_of(member: Member) -> Address:
    """The address at which a member receives gossip."""
    return member.host, member.peer_port


@define(eq=False)
class Table:
    """All members that one node knows, including itself."""

    me: str
    settings: GossipSettings
    members_max: int = MEMBERS_MAX
    health: Health = field(factory=Health)
    rumours: Rumours = field(init=False)
    records: dict[str, Record] = field(factory=dict)
    suspicions: dict[str, Suspicion] = field(factory=dict)
    events: list[Event] = field(factory=list)
    epoch: int = 0
    """Grows with every change that this node sees. Other nodes have different numbers."""
    digest: int = 0
    active_count: int = 0
    """The number of active members, including this node."""
    too_many: int = 0
    """The number of members refused because the table was full."""
    refutations: int = 0
    """How often this node refuted a report about itself."""
    dead: set[str] = field(factory=set)
    """The names of dead members."""
    unprobed: list[str] = field(factory=list)
    """The names of new active members, which are not in a round of probes yet."""
    _living: list[str] = field(factory=list)
    """The names of the other active members, unordered, for random choice."""
    _positions: dict[str, int] = field(factory=dict)
    """The index of each name in `_living`."""

    def __attrs_post_init__(self) -> None:
        self.rumours = Rumours(self.settings.datagram_bytes - HEAD_BYTES)

    def get(self, name: str) -> Member | None:
        """The member with this name."""
        record = self.records.get(name)
        return None if record is None else record.member

    @property
    def my(self) -> Member:
        """This node as a member."""
        return self.records[self.me].member

    # Changes

    def put(self, member: Member, now_s: float, *, spread: bool = True, age_s: float = 0.0) -> bool:
        """Store a version of a member, and spread it if `spread`. Returns False if the table is full."""
        record = self.records.get(member.name)
        if record is None and len(self.records) >= self.members_max:
            self.too_many += 1
            return False
        old = None if record is None else record.encoded
        self._store(record, encoded_member(member), now_s - age_s)
        if member.status is not Status.SUSPECT:
            self.suspicions.pop(member.name, None)
        if spread:
            self.queue_rumour(member)
        else:
            self.rumours.drop(member.name)
        self._report(None if old is None else old.member, member)
        return True

    def _store(self, record: Record | None, known: EncodedMember, since_s: float) -> None:
        self.epoch += 1
        self.digest ^= known.digest
        self.active_count += known.member.is_active
        self._index(known.member)
        if record is None:
            self.records[known.member.name] = Record(known, since_s)
            return
        self.digest ^= record.encoded.digest
        self.active_count -= record.member.is_active
        if record.member.status is not known.member.status:
            record.since_s = since_s
        record.encoded = known

    def _index(self, member: Member) -> None:
        """Update the lists of active and dead members."""
        name = member.name
        if member.status is Status.DEAD:
            self.dead.add(name)
        else:
            self.dead.discard(name)
        if member.is_active and name not in self._positions and name != self.me:
            self._positions[name] = len(self._living)
            self._living.append(name)
            self.unprobed.append(name)
        elif not member.is_active and name in self._positions:
            position, last = self._positions.pop(name), self._living.pop()
            if last != name:
                self._living[position], self._positions[last] = last, position

    def queue_rumour(self, member: Member) -> None:
        """Queue a rumour: all fields of a living member, or only the status of another one."""
        if member.status is Status.ALIVE:
            rumour = Rumour(encoded_member(member).data, is_member=True)
        else:
            rumour = Rumour(self.status_of(member), is_member=False)
        self.rumours.put(member.name, rumour)

    def status_of(self, member: Member) -> bytes:
        """The encoded status of a member."""
        suspicion = self.suspicions.get(member.name)
        return encode_status(member, () if suspicion is None else tuple(suspicion.accusers))

    def suspect(self, name: str, incarnation: int, accuser: str, now_s: float) -> None:
        """Note that `accuser` could not reach this member, and suspect it."""
        member = self.records[name].member
        suspicion = self.suspicions.get(name)
        if suspicion is None or member.incarnation != incarnation:
            wait_s = self.settings.suspicion_min_s(self.active_count) * self.health.patience
            expected = self.settings.accusers_expected(self.active_count)
            suspicion = self.suspicions[name] = Suspicion(now_s, wait_s, expected)
        is_news = suspicion.accuse(accuser)
        if member.status is not Status.SUSPECT or member.incarnation != incarnation:
            self.put(evolve(member, status=Status.SUSPECT, incarnation=incarnation), now_s)
        elif is_news:
            self.queue_rumour(member)

    def refute(self, incarnation: int, status: Status) -> None:
        """Refute a report about this node with a higher incarnation."""
        record = self.records[self.me]
        if record.member.status is Status.ALIVE and (incarnation, status) > record.member.precedence:
            self.refutations += 1
            self.put(evolve(record.member, incarnation=after(incarnation)), record.since_s)

    def drop_old(self, now_s: float) -> None:
        """Remove members that were dead or had left for longer than `remember_s`."""
        oldest = now_s - self.settings.remember_s
        for name, record in list(self.records.items()):
            if not record.member.is_active and record.since_s < oldest and name != self.me:
                del self.records[name]
                self.rumours.drop(name)
                self.dead.discard(name)
                self.digest ^= record.encoded.digest
                self.epoch += 1

    def _report(self, old: Member | None, new: Member) -> None:
        kind = _event_kind(old, new)
        if kind is not None and new.name != self.me:
            self.events.append(Event(kind, new))

    # Comparison

    def digests(self, parts: int) -> list[int]:
        """The digests of `parts` equal parts of the names' hashes; `parts` is a power of two."""
        if parts == 1:
            return [self.digest]
        sums = [0] * parts
        shift = 64 - (parts.bit_length() - 1)
        for record in self.records.values():
            sums[record.encoded.place >> shift] ^= record.encoded.digest
        return sums

    def between(self, first: int, last: int) -> list[Record]:
        """The members whose names have hashes from `first` to `last`, ordered by hash."""
        found = [record for record in self.records.values() if first <= record.encoded.place <= last]
        return sorted(found, key=lambda record: record.encoded.place)

    # Random choice

    @property
    def has_others(self) -> bool:
        """Whether there are other active members."""
        return bool(self._living)

    def names(self) -> list[str]:
        """The names of the other active members."""
        return list(self._living)

    def sample(self, rng: random.Random, count: int, but: str = "") -> list[Member]:
        """Up to `count` random living members other than this node and `but`."""
        drawn: list[Member] = []
        for name in rng.sample(self._living, min(count + len(self.suspicions) + 1, len(self._living))):
            member = self.records[name].encoded.member
            if member.status is Status.ALIVE and name != but and len(drawn) < count:
                drawn.append(member)
        return drawn


def _event_kind(old: Member | None, new: Member) -> EventKind | None:
    """The event for a change, if any."""
    if new.status is not Status.ALIVE:
        named = {
            Status.SUSPECT: EventKind.SUSPECTED,
            Status.DEAD: EventKind.DIED,
            Status.LEFT: EventKind.LEFT,
        }
        unchanged = old is None or old.status is new.status
        return None if unchanged else named[new.status]
    if old is None:
        return EventKind.JOINED
    if not old.is_active:
        return EventKind.RETURNED
    if evolve(old, incarnation=0, status=Status.ALIVE) != evolve(new, incarnation=0):
        return EventKind.CHANGED
    return EventKind.CLEARED if old.status is Status.SUSPECT else None
