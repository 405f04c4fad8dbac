"""A rollback: what a node asks other replicas for, until it can replace its unresolved records."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.delta_rollback import (
    CellsRollback,
    DeltaRollback,
    SequenceRollback,
    delta_rollback_of,
)
from trio_dynomite.coordinator.replication.tail import UncommittedTail
from trio_dynomite.data.effect import Flat, selected, unpack_record
from trio_dynomite.data.record import STAMP, VALUE, tombstone
from trio_dynomite.data.stamp import is_horizon
from trio_dynomite.protocol.messages import Lack, Records

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.storage.keyspace import StoreKeyspace


@define(eq=False)
class Rollback:
    """One attempt to roll back the writes of a tail. Their records must be in memory at each step."""

    tail: UncommittedTail
    delta_rollbacks: dict[bytes, DeltaRollback] = field(factory=dict)
    """By key, those of large values. Other keys get whole records."""
    _is_last: bool = False

    def roll_back_large(self, keyspace: StoreKeyspace) -> None:
        """Ask only for parts of large values. All answers must then come from one replica."""
        each = [delta_rollback_of(keyspace, key, self.tail.until) for key in self.tail.keys]
        self.delta_rollbacks = {one.key: one for one in each if one is not None}

    @property
    def wholes(self) -> list[bytes]:
        """The keys that get whole records."""
        return [key for key in self.tail.keys if key not in self.delta_rollbacks]

    def question(self) -> tuple[list[bytes], tuple[Lack, ...]]:
        """Return what to fetch next. The searches come first, so that the other records are recent."""
        delta_rollbacks = self.delta_rollbacks.values()
        searches = [
            one.lack() for one in delta_rollbacks if isinstance(one, CellsRollback) and one.is_searching
        ]
        self._is_last = not searches
        if searches:
            return [], tuple(searches)
        return self.wholes, tuple(
            [one.lack() for one in delta_rollbacks if isinstance(one, SequenceRollback)]
        )

    def ends_with(self, answers: Iterable[Records]) -> bool:
        """Note the answers to the last question. Return whether the records can be replaced now."""
        # Meanwhile, a write at DC_ONE may have spared a key.
        self.delta_rollbacks = delta_rollbacks = {
            key: one for key, one in self.delta_rollbacks.items() if key in self.tail.keys
        }
        for delta in [delta for answer in answers for delta in answer.deltas if delta.key in delta_rollbacks]:
            delta_rollbacks[delta.key].note(delta)
        if self._is_last:
            self.delta_rollbacks = {key: one for key, one in delta_rollbacks.items() if one.fits}
        return self._is_last and len(self.delta_rollbacks) == len(delta_rollbacks)


def replace_records(roster: Roster, keys: Iterable[bytes], copies: list[Flat]) -> None:
    """Replace the records of these keys by the merge of other replicas' records."""
    store, keyspace = roster.store, roster.keyspace
    slots = {key: store.slot_of(key) for key in keys}
    for key, slot in slots.items():
        if key in store.records[slot]:
            store.forget(slot, key)
    if store.written is not None:
        store.written += slots
    for effects in copies:
        known = selected(effects, lambda one: one[2] in slots and _is_known(one))
        # With a lower horizon, old records would count as deleted, since they are unknown here now.
        roster.replica.merge_records(known, {slot: store.horizons[slot] for slot in slots.values()})
    # A rolled-back count may exist elsewhere. Its sequence must not be given to another total.
    keyspace.origin = keyspace.clock.next()
    store.count_as(keyspace.origin)


def _is_known(effect: Flat) -> bool:
    """Whether a fetched record is more than that of an unknown key."""
    if effect[4][VALUE] is not None:  # without decoding a body
        return True
    record = unpack_record(effect[4])
    return record != tombstone(record[STAMP]) or not is_horizon(record[STAMP])
