"""A store that is obviously right: of every key all that was ever told of it, and its record is their join.

It keeps nothing by difference. What a store may forget, after a flush, an expiry or a collection, is
forgotten here: what is left of the record is the only fact then.
"""

from collections.abc import Callable, Iterator
from functools import reduce
from typing import Any

import xxhash
from attrs import define, evolve, field

from trio_dynomite.data import effect
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.digests import SUM_MASK, mixed
from trio_dynomite.data.effect import (
    COUNT,
    FIELDS,
    FLUSH,
    PATCH,
    RECORD,
    TALLY,
    Flat,
    pack_record,
    unpack_record,
)
from trio_dynomite.data.merge import drop_collected, merge, refresh_value
from trio_dynomite.data.record import (
    ABSENT,
    COUNTS,
    EXPIRES,
    VALUE,
    Record,
    digest,
    newest,
    shell,
)
from trio_dynomite.data.stamp import NODE_BITS, milliseconds
from trio_dynomite.storage.contract import SLOTS

BUILDS_ON_A_CELL = (COUNT, PATCH, TALLY)
"""Effects that do not commute."""


@define
class Model:
    """What a store promises, worked out anew whenever somebody asks."""

    slot_of: Callable[[bytes], int]
    facts: dict[bytes, list[Any]] = field(factory=dict)
    """Key → packed records."""
    flush_stamps: dict[int, int] = field(factory=dict)
    horizons: dict[int, int] = field(factory=dict)
    now_ms: int = 0
    """When it was last looked for what has expired."""

    def copy(self) -> Model:
        """The same, from where both go on by themselves."""
        facts = {key: list(facts) for key, facts in self.facts.items()}
        return evolve(self, facts=facts, flush_stamps=dict(self.flush_stamps), horizons=dict(self.horizons))

    # What is known

    def flush_stamp(self, slot: int) -> int:
        """The newest flush."""
        return self.flush_stamps.get(slot, 0)

    def horizon(self, slot: int) -> int:
        """Up to where what was dead has been forgotten."""
        return self.horizons.get(slot, 0)

    def absent_at(self, slot: int) -> int:
        """The higher of both."""
        return max(self.flush_stamp(slot), self.horizon(slot))

    def get(self, key: bytes) -> Record:
        """The join of all facts; of an unknown key, that it was absent."""
        if key not in self.facts:
            return _absent(self.absent_at(self.slot_of(key)))
        return reduce(merge, map(unpack_record, self.facts[key]))

    def keys(self, slot: int) -> list[bytes]:
        """All that is known of a slot, tombstones included."""
        return [key for key in self.facts if self.slot_of(key) == slot]

    def records(self, slot: int) -> Iterator[tuple[bytes, Record]]:
        """The same, with the records."""
        return ((key, self.get(key)) for key in self.keys(slot))

    def sum(self, slot: int) -> int:
        """Of hash(key) * digest(record)."""
        weighed = [xxhash.xxh3_64_intdigest(key) * digest(record) for key, record in self.records(slot)]
        return sum(weighed) & SUM_MASK

    def slot_digest(self, slot: int) -> int:
        """What two replicas have in common that know the same."""
        return mixed(self.sum(slot) + self.flush_stamp(slot) * SLOTS)

    def dead(self, slot: int) -> int:
        """Records without a value."""
        return sum(record[VALUE] is None for _, record in self.records(slot))

    # What is told

    def tell(self, origin: int, effects: Flat) -> list[bytes]:
        """The effects of a frame; the keys at which there is a gap."""
        rows = [effects[at : at + FIELDS] for at in range(0, len(effects), FIELDS)]
        return [row[2] for row in rows if not self._tell(origin, *row)]

    def _tell(
        self, origin: int, kind: int, slot: int, key: bytes, clock: int, payload: Any, expires_ms: int
    ) -> bool:
        stamp = clock << NODE_BITS | origin
        if kind == FLUSH:
            self.flush(payload[0], payload[1], stamp)
        elif kind == RECORD:
            self.join(key, unpack_record(payload))
        elif stamp > self.horizon(slot):
            new = effect.apply(self.get(key), kind, stamp, payload, expires_ms, self.horizon(slot))
            if new is None:
                return False
            fact = effect.apply(ABSENT, kind, stamp, payload, expires_ms)
            if kind in BUILDS_ON_A_CELL or fact is None:
                fact = new
            else:
                joined = merge(self.get(key), unpack_record(pack_record(fact)))
                # Told again of a value that has expired, only a record has it back, until the next look.
                seen, wanted = [pack_record(_expired(one, self.now_ms) or one) for one in (new, joined)]
                assert seen == wanted, "an effect does what its record does"
            self._add(key, fact, _absent(self.absent_at(slot)))
        return True

    def join(self, key: bytes, record: Record, horizon_there: int = 0) -> None:
        """What another replica knows of a key."""
        slot = self.slot_of(key)
        base = _absent(self.flush_stamp(slot))
        if horizon_there < self.horizon(slot):
            drop_collected(record, self.get(key), self.horizon(slot))
            base = _absent(self.absent_at(slot))
        self._add(key, record, base)

    def _add(self, key: bytes, fact: Record, base: Record) -> None:
        """One more fact, beside `base` where nothing is known, unless all of it is dead."""
        facts = self.facts.get(key) or [pack_record(base)]
        told = pack_record(fact)
        record = reduce(merge, map(unpack_record, [*facts, told]))
        is_new = key in self.facts or record != base
        if is_new and newest(record) >= self.flush_stamp(self.slot_of(key)):
            self.facts[key] = [*facts, told]

    # What is forgotten

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Everything older in these slots is dead."""
        for slot in range(first, last + 1):
            if stamp <= self.flush_stamp(slot):
                continue
            self.flush_stamps[slot] = stamp
            for key, record in [*self.records(slot)]:
                left = merge(record, _absent(stamp))
                self._leave(key, None if left == _absent(stamp) else left)

    def collect(self, slot: int, horizon: int) -> None:
        """Everybody has heard of all that is as old: what is dead of it is forgotten."""
        if horizon <= self.horizon(slot):
            return
        self.horizons[slot] = horizon
        for key, record in [*self.records(slot)]:
            body = record[COUNTS]
            if isinstance(body, Cells):
                for element, cell in [*body.cells.items()]:
                    if _is_past(cell, horizon):
                        body.forget(element, cell)
                record = refresh_value(record)
            has_dead_cells = isinstance(body, Cells) and body.dead
            self._leave(key, record if has_dead_cells or not _is_past(record, horizon) else None)

    def expire(self, now_ms: int) -> None:
        """Whatever is due has no value any more."""
        self.now_ms = now_ms
        for key in self.facts:
            left = _expired(self.get(key), now_ms)
            if left is not None:
                self._leave(key, left)

    def forget(self, key: bytes) -> None:
        """Nothing is known of a key any more."""
        del self.facts[key]

    def _leave(self, key: bytes, record: Record | None) -> None:
        """This is all that is left of the facts."""
        if record is None:
            del self.facts[key]
        else:
            self.facts[key] = [pack_record(record)]


def _absent(stamp: int) -> Record:
    return (stamp, None, 0, 0, None)


def _expired(record: Record, now_ms: int) -> Record | None:
    """What is left of a record at that time; None: nothing of it has expired."""
    if record[VALUE] is None:
        return None
    if 0 < record[EXPIRES] <= now_ms:
        return shell(record)
    body = record[COUNTS]
    return refresh_value(record) if isinstance(body, Cells) and body.sweep(now_ms) else None


def _is_past(record: Record, horizon: int) -> bool:
    """Is it dead, and all of it as old?"""
    is_dead = record[VALUE] is None and newest(record) <= horizon
    return is_dead and record[EXPIRES] <= milliseconds(horizon)
