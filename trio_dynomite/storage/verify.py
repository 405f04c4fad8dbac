"""Check that the digests, which are updated at every write, still match the records.

One slot at a time is recomputed, and corrected if it differs. Otherwise replicas would compare that slot key
by key forever. A difference means a bug or faulty memory.
"""

from collections.abc import Iterable, Iterator, Sequence
from itertools import islice

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.record import COUNTS, VALUE, Record, digest
from trio_dynomite.storage.contract import KEYS_A_STEP, hash_of
from trio_dynomite.storage.store import Store

_ELEMENTS_MAX = 1000
"""Larger collections are not checked, because that would pause the node."""
_RECORDS_A_SECOND = 1000
"""The records and elements that are read from a disk, on average."""
_WRITES_A_SECOND = 5000
"""The writes that recounts follow, on average. Each costs several times as much as otherwise."""
_GROUPS, _SHARE_BYTES = 1 << 15, 25
_FOLLOWED_MAX = 500_000
"""On disk, a recount follows the writes of a slot with at most so many records, since each takes memory."""


@define(eq=False)
class Recount:
    """The sums of a huge slot, computed in steps. It counts a key again when that is written, so it ends
    however busy the slot is."""

    store: Store
    slot: int
    gives_up: bool = False
    """Whether it keeps nothing for each key. Then it is void after a write."""
    total: int = 0
    dead: int = 0
    followed: int = 0
    """The number of writes that it was told of."""
    _shares: dict[int, bytearray] = field(factory=dict)
    """For each counted key: its hash, its part of the sum, and whether it is dead. Packed, to save memory."""

    def count(self, key: bytes, record: Record | None) -> None:
        """Replace what a key adds to the sums."""
        hashed = hash_of(key)
        shares = bytearray() if self.gives_up else self._shares.setdefault(hashed % _GROUPS, bytearray())
        name = hashed.to_bytes(8)
        if (at := shares.find(name)) >= 0:
            former = int.from_bytes(shares[at + 8 : at + 8 + _SHARE_BYTES])
            self.total, self.dead = self.total - (former >> 1), self.dead - (former & 1)
            del shares[at : at + 8 + _SHARE_BYTES]
        if record is not None:
            term, is_dead = hashed * digest(record) & SUM_MASK, record[VALUE] is None
            self.total, self.dead = self.total + term, self.dead + is_dead
            shares += name + (term << 1 | is_dead).to_bytes(_SHARE_BYTES)

    def written(self, keys: Sequence[bytes]) -> None:
        """Count those of some keys again that are in the slot."""
        store, slot = self.store, self.slot
        self.followed += len(keys)
        with store.beside_damage():
            for key in set(keys):
                if store.slot_of(key) == slot:
                    self.count(key, store.records[slot].get(key))


@define(eq=False)
class Check:
    """The check of one slot. That of a huge slot takes steps."""

    store: Store
    slot: int
    is_right: bool = True
    read: int = 0
    """The number of records and elements that the last step has read."""
    _keys: Iterator[bytes] | None = None
    _sums: Recount | None = None
    _flush_stamp: int = 0
    _drift: tuple[int, int] | None = None
    """What a first recount has found. A second one must confirm it, or a missed write would cause a drift."""

    @property
    def followed(self) -> int:
        """The number of writes that its recount was told of."""
        return 0 if self._sums is None else self._sums.followed

    def step(self) -> bool:
        """Check some records, and correct what is wrong. Return whether the check is over."""
        store, slot, self.read = self.store, self.slot, 0
        if self._keys is None and not store.is_huge(slot):
            total = dead = 0
            for key, record in self._verified(store.walk(slot)):
                total += hash_of(key) * digest(record)
                dead += record[VALUE] is None
            self._correct(self._drift_from(total, dead))
            return True
        is_over = True
        try:
            is_over = self._recount()
        finally:
            if is_over:
                store.follow(None)
        return is_over

    def _recount(self) -> bool:
        store, slot, recount = self.store, self.slot, self._sums
        if self._keys is None or recount is None or not store.catch_up(recount):
            self._keys, self._flush_stamp = store.keys(slot), store.flush_stamps[slot]
            is_too_large = store.walks_on_disk and len(store.records[slot]) > _FOLLOWED_MAX
            self._sums = recount = Recount(store, slot, is_too_large)
            store.follow(recount)
        if store.flush_stamps[slot] != self._flush_stamp:
            return True  # the flush has counted the slot
        if recount.gives_up and recount.followed:
            return True
        if keys := list(islice(self._keys, KEYS_A_STEP // 4)):
            for key, record in self._verified(store.found(slot, keys)):
                recount.count(key, record)
            return False
        drift = self._drift_from(recount.total, recount.dead)
        if any(drift) and self._drift is None:
            self._keys, self._drift = None, drift
            return False
        if drift == self._drift:
            self._correct(drift)
        return True

    def _drift_from(self, total: int, dead: int) -> tuple[int, int]:
        return (total - self.store.sums[self.slot]) & SUM_MASK, dead - self.store.dead[self.slot]

    def _correct(self, drift: tuple[int, int]) -> None:
        store, slot = self.store, self.slot
        if any(drift):
            store.set_counted(slot, ((store.sums[slot] + drift[0]) & SUM_MASK, store.dead[slot] + drift[1]))
            self.is_right = False

    def _verified(self, records: Iterable[tuple[bytes, Record]]) -> Iterator[tuple[bytes, Record]]:
        """Iterate over records, and correct the sums of their bodies."""
        wrong = []
        for key, record in records:
            body = record[COUNTS]
            if isinstance(body, Cells) and len(body.cells) <= _ELEMENTS_MAX:
                self.read += len(body.cells)
                if not body.verify():
                    wrong.append((key, record))
            self.read += 1
            yield key, record
        for key, record in wrong:
            self.store.records[self.slot][key] = record  # with the sum that is right now
            self.is_right = False


@define(eq=False)
class Verifier:
    """Checks the slots of one store in turn, and suspects first.

    On disk, only slots that have changed since their last check: RocksDB has checksums for the others. It
    reads one record there for each that is written, so an idle node reads only for suspects."""

    store: Store
    slot: int = 0
    """The next slot."""
    suspects: set[int] = field(factory=set)
    """Slots whose digests differ from a replica's, although their records are equal."""
    _check: Check | None = None
    _next_s: float = 0.0
    _next_writes: int = 1
    """On disk, the `Store.writes` from which the next step is due."""
    _checked: dict[int, int] = field(factory=dict)
    """For slots on disk, the sum at their last check."""

    def step(self, now_s: float) -> int | None:
        """Take the next step, if that is due. Return the number of a slot that had to be corrected."""
        store = self.store
        if store.capabilities.is_remote or now_s < self._next_s:
            return None  # a remote store would have to load everything again and again
        if store.walks_on_disk and store.writes < self._next_writes and not self.suspects:
            return None
        check, self._check = self._check or self._next_check(), None
        if check is None:
            return None
        with store.beside_damage():
            self._check = None if check.step() else check
        if self._check is None:
            self.suspects.discard(check.slot)
        if store.walks_on_disk:
            self._next_writes = store.writes + check.read
            self._checked[check.slot] = store.sums[check.slot]
            self._next_s = now_s + check.read / _RECORDS_A_SECOND
        if self._check is None and check.followed:
            self._next_s = max(now_s, self._next_s) + check.followed / _WRITES_A_SECOND
        return None if self._check or check.is_right else check.slot

    def _next_check(self) -> Check | None:
        store, slot = self.store, self.slot
        if self.suspects:
            return Check(store, min(self.suspects))
        self.slot = (slot + 1) % len(store.sums)
        is_due = len(store.records[slot]) and self._checked.get(slot) != store.sums[slot]
        return Check(store, slot) if is_due else None
