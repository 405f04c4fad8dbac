"""The store: a node's records by slot. Engines differ only in `records`.

What is stored beside the records is in `metadata.py`, and how well storage works in `health.py`.

Everything happens inside a turn. For each slot the store keeps:

* the sum of hash(key) * digest(record), updated at every write, so that comparing a slot means comparing one
  number (`data/digests.py`);
* how many records are without a value;
* the `flush_stamp`: the timestamp of the last flush, below which everything is deleted;
* the `horizon`: the timestamp up to which tombstones were collected (`tombstones.py`). All replicas have
  every write that is as old.

`absent_at` has the higher of flush timestamp and GC horizon.

These hold after every call, and `tests/conformance/test_contract.py` checks them for each engine:

* A record is the merge of everything written to its key, by commands (`put`), effects (`apply`) and replicas
  (`merge`). `apply` returns the keys with a gap, and leaves these unchanged.
* Equal data gives equal digests, so racks can have different engines.
* Iterating a slot returns each key once, as it was at the start, even during writes.
* Deleted data stays deleted: late arrivals below the flush timestamp or the GC horizon are dropped.
* A turn is written as a whole by `commit`. After a crash, at most the last turn is missing. If writes are
  confirmed later, the store has a `gate` that holds replies back.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from math import inf
from typing import Any, ClassVar

from attrs import Factory, define, field

from trio_dynomite.commands.module_specs import Module
from trio_dynomite.data import effect, elements
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.databases import MARK
from trio_dynomite.data.digests import digests_of, joint, mixed
from trio_dynomite.data.effect import (
    COUNT,
    EXPIRE,
    FIELDS,
    FLUSH,
    OFFER,
    PATCH,
    PUT,
    RECORD,
    Flat,
    keys_in,
    unpack_record,
)
from trio_dynomite.data.long_string import LongString, divided
from trio_dynomite.data.merge import drop_collected, fingerprint_of, merge, sparing, tears, without_old_counts
from trio_dynomite.data.record import (
    ABSENT,
    COUNTS,
    EXPIRES,
    EXPIRY,
    STAMP,
    VALUE,
    Record,
    digest,
    is_long_string,
    newest,
    tombstone,
)
from trio_dynomite.data.stamp import NODE_BITS, is_partial, milliseconds
from trio_dynomite.data.uses import Uses, uses_of_effects
from trio_dynomite.errors import UnreadableError
from trio_dynomite.model import Capabilities
from trio_dynomite.native.usage import Usage
from trio_dynomite.protocol.frames import Ability, decode_effects
from trio_dynomite.storage.contract import KEYS_A_STEP, SLOTS, NameLists, hash_of
from trio_dynomite.storage.expiry_index import Calendar, ExpiryIndex
from trio_dynomite.storage.gate import Gate
from trio_dynomite.storage.health import Health
from trio_dynomite.storage.listing import Listing
from trio_dynomite.storage.metadata import Metadata
from trio_dynomite.storage.patches import Patches
from trio_dynomite.storage.rollback_log import RollbackLog
from trio_dynomite.storage.start import Start
from trio_dynomite.storage.watched import Recounting, Watched

Question = bytes | list[bytes]
"""A key, or several keys with a joint digest."""
OUTDATED = -1
"""Stands for the lower horizon of a replica that went back in time, and may lack deletions before ours."""
_UNLISTED = "this cluster's storage cannot list its keys (memcached, or a plain cache)"


@define(repr=False)
class Store(Listing):
    """The records of one node. Not safe across threads."""

    capabilities: ClassVar[Capabilities] = Capabilities()
    fetches: ClassVar[bool] = False
    """Whether records may have to be fetched before they are used, and are stored only by `commit`."""
    walks_on_disk: ClassVar[bool] = False
    """Whether a walk through records reads the node's disk."""
    divides: ClassVar[bool] = True
    """Whether it can read and write parts of a huge slot, and segments of a long string."""
    evicts: ClassVar[bool] = False
    """Whether its records count against `limits.max_memory`. Other stores keep `storage.reserve` free."""
    can_lose_keys: ClassVar[bool] = False
    """Whether keys can vanish or go back in time without a write."""
    counted_policies: ClassVar[tuple[str, ...]] = ("lru", "lfu")
    """The policies for which the node counts the uses of keys."""
    copy_max: ClassVar[int] = 5_000_000
    """The elements that a slow machine copies while its peers wait for it (`liveness/busy.py`)."""
    medium: ClassVar[str] = " to its disk"
    """Where it cannot write, for an error."""
    why_starting: ClassVar[str] = ""
    """The problem of a node that has not begun to join."""
    slot_of: Callable[[bytes], int]
    sums: list[int] = field(init=False)
    """For each slot, the digest sum. Compare modulo 2**192."""
    flush_stamps: list[int] = field(init=False)
    """For each slot, the timestamp of the last flush."""
    horizons: list[int] = field(init=False)
    """For each slot, the timestamp up to which tombstones were collected."""
    absent_at: list[int] = field(init=False)
    """For each slot, the higher of flush timestamp and GC horizon: unknown keys were absent at that time."""
    modules: Sequence[Module] = ()
    """Those of its server."""
    encodes_anew: bool = False
    """Whether one of them has the commands of a data type. Then storing a value changes its bytes."""
    disputed_until: int = 0
    """GC horizons up to this timestamp may have been decided without some member (`recovery/horizon.py`)."""
    early_horizons: dict[object, Callable[[int, bytes], int]] = field(factory=dict)
    """For each job that takes a huge slot's GC horizon in steps: returns the GC horizon that a key of a slot
    has got already, or 0. Otherwise an outdated replica could bring back what an earlier step has removed."""
    with_dead_cells: set[int] = field(factory=set)
    """Slots with collections that may have tombstones for elements."""
    patches: Patches = field(factory=Patches)
    rollback_log: RollbackLog = field(
        init=False, default=Factory(lambda self: RollbackLog(self.patches), takes_self=True)
    )
    expiry_index: Calendar = field(factory=ExpiryIndex)
    revived: dict[bytes, int] = field(factory=dict)
    """Collections that have expired here, and got their elements back from a replica where they had not yet;
    each with the timestamp of its expiry time. They are removed again without an event."""
    expires_actively: bool = True
    """Whether expired keys are removed in the background. Tests may turn it off."""
    dated_fields: int = 0
    """At least the number of fields that have got an expiry time so far. Their removal keeps up with it."""
    written: list[bytes] | None = None
    """The keys written since the list was cleared; None while nobody needs them."""
    name_lists: Callable[[], NameLists] = NameLists
    """Makes empty lists for the keys of a huge slot."""
    writes: int = 0
    """How many records were written to a disk in this run."""
    watched: Watched = field(factory=Watched)
    """The keys that are needed there."""
    newest: int = 0
    """The newest timestamp in the store when it was opened."""
    on_expired: Callable[[str, bytes, int], None] = lambda event, key, at_ms: None
    """Called with `expired` (a key), `hexpired` (a field), or `del` or `expiry.DEL_FOR_ALL` (its last field
    expired), and the key."""
    written_ms: Callable[[int], int | None] = milliseconds
    """Returns this node's time at a recent timestamp; None if another datacenter has made that."""
    on_new: Callable[[bytes], None] | None = None
    """Called with each key that did not exist before a command wrote it. Merges do not call it."""
    on_effect: Callable[[bytes, Record, int, int, Any], None] = lambda key, record, kind, stamp, payload: None
    """Called with a key, its record, and an effect that no shortcut has taken, before their merge."""
    on_record: Callable[[bytes, Record, Record], None] = lambda key, record, other: None
    """Called with a key, its record, and that of another replica, before their merge."""
    is_restored: bool = False
    """Whether it was opened with records of an earlier run."""
    start: Start = field(factory=Start)
    """Whether it lacks data of earlier runs."""
    metadata: Metadata = field(factory=Metadata)
    health: Health = field(factory=Health)
    may_forget: bool = False
    """Whether the server has evicted keys that other replicas may still have; see `is_lost`."""
    may_lack_horizons: bool = False
    """Whether a replica may have a partial horizon that is unknown here. It would delete the counts on an
    absent key or element, so the first increment writes a value instead."""
    has_other_datacenter: bool = False
    """Whether a second primary may begin the same counter. It is set only for a storage server."""
    was_flushed: bool = False
    """Whether slots were flushed since this was reset."""
    is_congested: bool = False
    """Whether writes should wait now (`when_writable`), since storage does not keep up."""
    _writers: list[Callable[[], None]] = field(factory=list, init=False)
    """What waits for the end of a congestion."""
    keeps_every_write: bool = False
    """Whether its own files have every confirmed write, also after a power failure."""
    gate: Gate | None = None
    """Holds replies until storage confirms the writes; None if that happens within the turn."""
    sync: Callable[[Callable[[str | None], None]], None] | None = None
    """Requests a sync of all earlier turns, and calls back with the error or None. None without own files."""
    usage: Usage | None = None
    """The memory that keys take, if `maxmemory` is set."""

    def __attrs_post_init__(self) -> None:
        self.sums, self.dead = [0] * SLOTS, [0] * SLOTS
        self.flush_stamps, self.horizons, self.absent_at = [0] * SLOTS, [0] * SLOTS, [0] * SLOTS

    @property
    def abilities(self) -> int:
        """The bits of `Ability` that depend on storage."""
        able, abilities = self.capabilities, 0
        if not able.is_remote:  # a storage server lists only whole slots, and can change records by itself
            abilities |= Ability.PARTS | Ability.SEARCH
        if able.is_scannable:  # caches cannot copy a primary's records
            abilities |= Ability.QUORUM_FRAMES | Ability.REQUEST_IDS | Ability.MESSAGE_RECORDS
            abilities |= Ability.KEY_LOCKS | Ability.EXCERPTS
        return abilities

    @property
    def why_unlisted(self) -> str:
        """Why it cannot list its keys; "" if it can."""
        return "" if self.capabilities.is_scannable else _UNLISTED

    @property
    def is_empty(self) -> bool:
        """Whether it is known to have no records."""
        return self.capabilities.is_scannable and not any(map(len, self.records))

    @property
    def peer_gate(self) -> Gate | None:
        """The gate for messages to peers."""
        return self.gate

    @property
    def containers(self) -> Containers:
        """Where a list or a stream is best made before it is at a key."""
        return MEMORY

    def sync_each_write(self, *, is_on: bool) -> None:
        """Confirm only writes that are synced to disk, or return to the setting of the start.

        It is only for a store with files of its own, which has started without that."""
        raise NotImplementedError

    def limit_server(self, limit: int, policy: str, parameters: Mapping[str, object]) -> None:
        """Keep a managed Redis below `limit` by this policy, and give it these parameters."""
        raise NotImplementedError

    def freeze(self) -> None:
        """Prepare the garbage collector: the node is complete."""

    def commit(self) -> None:
        """Write the changes of the turn, if this engine writes."""

    def keep_partitioner(self) -> None:
        """Note that the owner serves the data with its partitioner, if the store does not know its own."""

    @property
    def last_members(self) -> bytes:
        """The stored members, unless a storage server has lost them or gone back to older ones."""
        return self.start.newer_members(self.metadata.members)

    def list_unsaved(self) -> None:
        """Collect the written keys in `watched.unsaved`, until that is set to None. Call it in a turn."""
        self.watched.unsaved = set()
        if self.written is None:
            self.written = []

    def count_as(self, origin: int) -> None:
        """Tell the native core, if there is one, the origin of this node's counts."""

    @property
    def due_s(self) -> float:
        """When `recover` must be called, even if the node rests."""
        return inf

    def recover(self, now_s: float) -> None:
        """Check whether storage accepts writes again. Called a few times a second."""

    @contextmanager
    def beside_damage(self, give_up: Callable[[], None] = lambda: None) -> Iterator[None]:
        """Leave a step of background work that needs a damaged record. Report that, and call `give_up`."""
        try:
            yield
        except UnreadableError as error:
            self.met_damage(error)
            give_up()

    def met_damage(self, error: UnreadableError) -> None:
        """Report damage that has interrupted background work."""
        self.health.on_unreadable(error)
        if error.is_body_changed:
            self.abandon_turn(error)

    def abandon_turn(self, error: UnreadableError) -> None:
        """Let `commit` raise `error`, which ends the node: a change is half done, and must be neither stored
        nor sent."""
        raise error

    @property
    def cached_bytes(self) -> int:
        """The memory of the records that a store on a disk has at hand."""
        return 0

    @property
    def loaded_bytes(self) -> int:
        """The bytes of all records that turns have read from a disk so far."""
        return 0

    def figures(self) -> dict[str, object]:
        """Return the engine's fields for INFO."""
        return {}

    def close(self) -> None:
        """Write the remaining changes and close the storage."""

    # Other engines fetch records before a turn uses them; here, all are available

    def missing_in(self, effects: Flat) -> list[bytes]:
        """Return the keys of effects, or at least those that are not wholly in memory. A flush has none."""
        return keys_in(effects)

    def uses_in(self, effects: Flat) -> Uses:
        """Iterate over what merging these effects reads, at least of the values with parts on disk."""
        return uses_of_effects(effects)

    def missing_among(self, questions: list[Question]) -> list[bytes]:
        """Return the keys of some questions, or at least those whose records are not in memory."""
        return [key for one in questions for key in _keys_of(one)]

    def may_have_gaps(self, origin: int, effects: Flat) -> bool:
        """False if a quick look shows that this store has all that the effects build on."""
        return True

    def when_writable(self, then: Callable[[], None]) -> bool:
        """Whether storage keeps up with writes. If not, `then` is called in a later turn, when it does."""
        if self.is_congested:
            self._writers.append(then)
        return not self.is_congested

    def _end_congestion(self) -> list[Callable[[], None]]:
        """Note that storage has caught up. Return what has waited for that."""
        writers, self._writers, self.is_congested = self._writers, [], False
        return writers

    def is_unstored(self, keys: Sequence[bytes]) -> bool:
        """Whether a crash would change one of these records, because storage has refused writes."""
        return False

    def missing(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the keys that must be fetched from a storage server."""
        return []

    def when_here(self, keys: Sequence[bytes], then: Callable[[], None], uses: Uses = ()) -> bool:
        """Whether these records are in memory, with the elements that `uses` names. If not, they are fetched,
        and `then` is called in a later turn. `uses` is only read if a record has its elements on disk."""
        return True

    def when_readable(self, keys: Iterable[bytes], then: Callable[[], None]) -> bool:
        """Like `when_here`, but a disk is read within the turn. Only a storage server must be waited for."""
        return True

    def why_unreadable(self, keys: Iterable[bytes]) -> str | None:
        """Return the error for the first of these keys that this turn cannot read, if any."""
        return None

    def is_lost(self, key: bytes) -> bool:
        """Whether the server may have evicted a fetched key or a part of it, and no write has followed."""
        return False

    def is_wary(self) -> bool:
        """Whether `when_here` may have anything to prepare for a walk through elements."""
        return False

    @property
    def is_slow(self) -> bool:
        """Whether `when_here` or `when_writable` may take longer than a peer waits for a heartbeat."""
        return self.is_congested

    def refusal(self, keys: Iterable[bytes]) -> str | None:
        """Return why such keys cannot exist, or None."""
        return None

    def is_open(self, slots: Iterable[int], *, is_full: bool = True) -> bool:
        """Whether these slots can be read now. `is_full`: with the records of all keys."""
        return True

    def when_open(self, slots: Sequence[int], then: Callable[[], None], *, is_full: bool = True) -> bool:
        """Like `is_open`, but reads a disk ahead. If not yet, `then` is called when they can be read."""
        return True

    def when_collectable(self, slots: Sequence[int], horizon: int, then: Callable[[], None]) -> bool:
        """Like `when_open`, for `walk_garbage` up to this horizon."""
        return self.when_open(slots, then)

    def slots_to_collect(self, most: int) -> int:
        """Like `slots_at_once`, for `when_collectable`."""
        return self.slots_at_once(most)

    def walk_garbage(self, slot: int, horizon: int) -> Iterable[tuple[bytes, Record]]:
        """Like `walk`. Records without tombstones may be left out, unless they expire by the GC horizon."""
        return self.walk(slot)

    def listed_authors(self) -> Iterable[int]:
        """Return the ids in some timestamps that a server has listed at the start."""
        return ()

    def slots_at_once(self, most: int) -> int:
        """How many of `most` slots to read together."""
        return most

    def keys_at_once(self, most: int) -> int:
        """How many keys of an open slot to use in one turn, if `most` would be enough work."""
        return most

    def is_huge(self, slot: int) -> bool:
        """Whether a slot should be read in steps (`keys`)."""
        return len(self.records[slot]) > KEYS_A_STEP and self.divides

    def keys(self, slot: int) -> Iterator[bytes]:
        """Iterate over a slot's keys, in any number of turns. New and removed ones may be included or not."""
        return iter(self.records[slot] if self.walks_on_disk else [*self.records[slot]])

    def follow(self, recount: Recounting | None) -> None:
        """Tell a recount from now on which keys of its slot are written, and maybe others. None: stop."""
        self.watched.recount = recount
        if recount is not None and self.written is None:
            self.written = []

    def catch_up(self, recount: Recounting) -> bool:
        """Tell a recount of this turn's writes so far. Return False if another one has replaced it."""
        recount.written(self.written or ())
        return self.watched.recount is recount

    def pin(self, keys: Iterable[bytes]) -> None:
        """Keep these records in memory until `unpin`."""

    def unpin(self, keys: Iterable[bytes]) -> None:
        """Release these records."""

    def put(
        self, slot: int, key: bytes, stamp: int, value: bytes | LongString | None, expires_ms: int
    ) -> None:
        """Write a record that is newer than the one at `key`."""
        records = self.records[slot]
        old = records.get(key)
        if expires_ms:
            records[key] = new = (stamp, value, stamp, expires_ms, None)
            self.expiry_index.plan(key, expires_ms)
            change = digest(new)
            self._date(slot, new, 1)
        else:
            records[key] = (stamp, value, 0, 0, None)
            change = stamp
        if old is not None:
            change -= old[0] if old[2] == 0 and old[4] is None else digest(old)
            if old[3]:
                self._date(slot, old, -1)
            if old[1] is None:
                self.dead[slot] -= 1
        if value is None:
            self.dead[slot] += 1
        self.sums[slot] += hash_of(key) * change
        if self.usage is not None:
            self.usage.weigh(slot, key, records[key])
        if self.written is not None:
            self.written.append(key)
        if self.on_new is not None and value is not None and (old is None or old[1] is None):
            self.on_new(key)
        if key >= MARK:
            self.note_marked(slot, key, stamp, has_value=value is not None)

    def set(self, slot: int, key: bytes, new: Record, before: int | None = None) -> None:
        """Replace the record at `key`.

        `before` is the digest of the old record, needed if its body was changed in place."""
        records = self.records[slot]
        old = records.get(key, ABSENT)
        if before is None:
            before = digest(old)
        if key in records and old[VALUE] is None:
            self.dead[slot] -= 1
        self._date(slot, old, -1)
        self._date(slot, new, 1)
        if new[VALUE] is None:
            self.dead[slot] += 1
        records[key] = new
        self._plan(slot, key, new)
        self.sums[slot] += hash_of(key) * (digest(new) - before)
        if self.usage is not None:
            self.usage.weigh(slot, key, new)
        if self.written is not None:
            self.written.append(key)
        if self.on_new is not None and new[VALUE] is not None and old[VALUE] is None:
            self.on_new(key)
        if key >= MARK:
            self.note_marked(slot, key, new[STAMP], has_value=new[VALUE] is not None)

    def _plan(self, slot: int, key: bytes, record: Record) -> None:
        """Note what will expire or can be collected of a stored record."""
        has_cells = isinstance(record[COUNTS], Cells)
        if record[EXPIRES] and (has_cells or record[VALUE] is not None):
            self.expiry_index.plan(key, record[EXPIRES])
        if has_cells and record[VALUE] is not None:
            if record[COUNTS].due_ms:
                self.expiry_index.plan(key, record[COUNTS].due_ms)
            if record[COUNTS].dead:
                self.with_dead_cells.add(slot)

    def grown(self, slot: int, key: bytes, record: Record, before: int) -> None:
        """Update the sums after elements were added to the body of `record`. `before` was the body's
        digest."""
        self.records[slot][key] = record
        body: Cells = record[COUNTS]
        self.sums[slot] += hash_of(key) * (body.digest - before)
        if body.due_ms:
            self.expiry_index.plan(key, body.due_ms)
        if self.usage is not None:
            self.usage.weigh(slot, key, record)
        if self.written is not None:
            self.written.append(key)

    def get(self, slot: int, key: bytes) -> Record:
        """Return the record at `key`. For an unknown key, see `absent_at`."""
        record = self.records[slot].get(key)
        return self.absent(slot) if record is None else record

    def absent(self, slot: int) -> Record:
        """Return the record of an unknown key."""
        absent_at = self.absent_at[slot]
        return (absent_at, None, 0, 0, None) if absent_at else ABSENT

    @property
    def write_counter(self) -> int:
        """A number that is stored with the records, and rises with the writes; 0 if there is none."""
        return 0

    def may_count_on(self, slot: int, dead: Record) -> bool:
        """Whether counts may begin on this tombstone of a key or element. If not, a value must be written.

        Counts have no timestamp of their own. A replica with a partial horizon after their base drops
        them."""
        horizon = self.horizons[slot]
        return not (self.may_lack_horizons or (dead[STAMP] < horizon and is_partial(horizon)))

    def horizon_of(self, slot: int, key: bytes) -> int:
        """Return the GC horizon that a key has got: that of its slot, or an early one."""
        return max([self.horizons[slot], *[of(slot, key) for of in self.early_horizons.values()]])

    def merge(self, slot: int, key: bytes, record: Record, horizon_there: int = 0) -> bool:
        """Merge another replica's record of `key`. Return whether it had anything new.

        If its GC horizon is lower than ours, whatever is older than ours and unknown here belongs to a
        deleted key."""
        if self.on_new is not None:
            return self._quietly(self.merge, slot, key, record, horizon_there)
        stamp, value, expiry, _, extra = record
        horizon, absent_at = self.horizons[slot], self.absent_at[slot]
        if self.early_horizons:
            horizon = self.horizon_of(slot, key)
            absent_at = max(absent_at, horizon)
        old = self.records[slot].get(key)
        if old is not None:
            self.on_record(key, old, record)
        is_over_plain = old is None or (old[STAMP] < stamp and not old[EXPIRY] and old[COUNTS] is None)
        if is_over_plain and extra is None and not expiry and stamp > absent_at:
            self.put(slot, key, stamp, value, 0)  # locks, and most of what an empty node learns
            return True
        if old is None:
            old = tombstone(self.flush_stamps[slot] if horizon_there >= horizon else absent_at)
        if tears(old, record) or tears(record, old):
            record = tombstone(max(newest(old), newest(record)) + 1)  # it is evicted whole
        if horizon_there == OUTDATED:
            record = without_old_counts(record, horizon)
        if horizon_there < horizon:
            drop_collected(record, old, horizon)
        before, fingerprint = self.digest_here(slot, key), fingerprint_of(old)
        disputed = self.disputed_until, self.flush_stamps[slot]
        new = merge(sparing(old, record, *disputed), sparing(record, old, *disputed))
        if (new == old and fingerprint_of(new) == fingerprint) or newest(new) < self.flush_stamps[slot]:
            return False
        was_stripped = type(old[COUNTS]) is int and old[EXPIRES] and new[EXPIRY] == old[EXPIRY]
        if was_stripped and new[VALUE] is not None:
            self.revived[key] = new[EXPIRY]
        self.set(slot, key, new, before)
        return True

    def _quietly[T](self, merge: Callable[..., T], *arguments: object) -> T:
        """Merge without `on_new`: the node that has run the command reports a new key."""
        on_new, self.on_new = self.on_new, None
        try:
            return merge(*arguments)
        finally:
            self.on_new = on_new

    def keep_bodies(self) -> None:
        """Until `release_bodies`, let the bodies of replaced records stay usable, for `restore`."""

    def release_bodies(self) -> None:
        """Delete the bodies that were replaced since `keep_bodies`, and not restored."""

    def restore(self, slot: int, key: bytes, record: Record, before: int) -> None:
        """Like `set`, with a record that was at `key` earlier in this turn, or whose body was rolled back."""
        self.patches.undo(key, record[STAMP])
        self.set(slot, key, record, before)

    def lock_keys(self, slot: int, key: bytes, record: Record) -> Record | None:
        """Put another node's record at `key` for one command that reads it. Return the own record."""
        own = self.records[slot].get(key)
        self.records[slot][key] = record
        return own

    def take_back(self, slot: int, key: bytes, own: Record | None) -> None:
        """Restore the own record after `lock_keys`."""
        if own is None:
            del self.records[slot][key]
        else:
            self.records[slot][key] = own
            self._plan(slot, key, own)
            if self.usage is not None:
                self.usage.count(slot, key, own)

    def digest_here(self, slot: int, key: bytes) -> int:
        """Return the digest of the record at `key`; 0 if there is none."""
        return digest(self.records[slot].get(key, ABSENT))

    def digests_of(self, questions: list[Question]) -> list[int]:
        """Return the digest that answers each question."""
        return [
            joint([digest(self.get(self.slot_of(key), key)) for key in _keys_of(one)]) for one in questions
        ]

    def read_effects(self, body: memoryview) -> tuple[int, Flat]:
        """Decode effects from a frame. Return their origin, and the effects in the best form for `apply`."""
        return decode_effects(body)

    def apply(self, origin: int, effects: list[Any]) -> list[bytes]:
        """Merge effects that `origin` has made. Return the keys whose earlier version is missing here."""
        if self.on_new is not None:
            return self._quietly(self.apply, origin, effects)
        gaps: list[bytes] = []
        for kind, slot, key, clock, payload, expires_ms in zip(*[iter(effects)] * FIELDS, strict=True):
            if not self._apply(slot, kind, key, clock << NODE_BITS | origin, payload, expires_ms):
                gaps.append(key)
        return gaps

    def _apply(self, slot: int, kind: int, key: bytes, stamp: int, payload: Any, expires_ms: int) -> bool:
        """Merge one effect. False: the earlier version is missing here."""
        if kind == FLUSH:
            self.flush(payload[0], payload[1], stamp)
            return True
        if kind == RECORD:
            self.merge(slot, key, unpack_record(payload))
            return True
        if kind == OFFER:
            return bool(payload == mixed(self.digest_here(slot, key)))
        old, horizon = self.get(slot, key), self.horizons[slot]
        if stamp <= horizon or (stamp <= self.flush_stamps[slot] and kind in (PUT, EXPIRE, COUNT)):
            return True
        self.on_effect(key, old, kind, stamp, payload)
        if kind == PUT and type(payload) is bytes and old[COUNTS] is None and stamp > newest(old):
            self.put(slot, key, stamp, payload, expires_ms)  # nothing of the old record is left to merge
            return True
        if expires_ms and kind in elements.ACTS:
            self.dated_fields += len(payload)
        before = self.digest_here(slot, key)
        new = effect.apply(
            old, kind, stamp, payload, expires_ms, horizon, self.containers, may_divide=self.divides
        )
        if kind == PATCH and self.divides and (new is None or stamp < old[STAMP]):
            self._divide(slot, key, old)
        if new is None:
            return False
        if (new is not old or isinstance(old[COUNTS], Cells)) and newest(new) >= self.flush_stamps[slot]:
            self.set(slot, key, new, before)
            if kind == PATCH and new is not old:
                self.patches.add(key, old[STAMP], new, payload[1:])
        return True

    def _divide(self, slot: int, key: bytes, record: Record) -> None:
        """Put a long string into segments, although a patch does not fit it. Many such may follow, and the
        native core copies a string that is in one piece whenever Python looks at its record."""
        if type(record[VALUE]) is bytes and is_long_string(record):
            self.set(slot, key, (record[STAMP], divided(record[VALUE]), *record[EXPIRY:]))

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Delete everything older than `stamp` in the slots `first` to `last`, without tombstones."""
        self.was_flushed = True
        self.hidden.flushed(first, last, stamp)
        flush_stamps, absent_at, horizons = self.flush_stamps, self.absent_at, self.horizons
        for slot, records in enumerate(self.records[first : last + 1], first):
            if stamp > flush_stamps[slot]:
                flush_stamps[slot] = stamp
                absent_at[slot] = max(stamp, horizons[slot])
                if records or self.sums[slot] or self.dead[slot]:  # there are thousands, and few have
                    self._rebuild(slot, stamp)
        if self.written is not None:
            self.written.append(b"")  # a range has no key of its own
        if self.watched.indexes is not None:
            self.watched.indexes.flushed(range(first, last + 1))

    def set_horizon(self, slot: int, horizon: int) -> None:
        """Set the GC horizon of `slot`."""
        self.horizons[slot] = horizon
        self.absent_at[slot] = max(horizon, self.flush_stamps[slot])

    def collect_plain(self, slots: list[int], horizon: int) -> tuple[int, list[int]]:
        """Raise the GC horizon of those slots whose tombstones the native core can collect. Return how many
        it has removed, and the other slots."""
        return 0, slots

    def strip_expired(self, now_ms: int, strings_max: int, others_max: int) -> tuple[int, list[bytes]]:
        """Take keys that are due from the calendar. Return how many strings the native core has removed
        among them, and the keys that are left to `expiry.expire_key`."""
        return 0, list(self.expiry_index.take(now_ms, others_max))

    def check_again(self, key: bytes, at_ms: int) -> None:
        """Plan another check of a key that is due, and cannot be removed now."""
        self.expiry_index.plan(key, at_ms)

    def checked_expiry(self) -> None:
        """Note that the keys that were last taken from the calendar have been checked."""

    def forget(self, slot: int, key: bytes) -> None:
        """Remove the record at `key` without a tombstone."""
        record = self.records[slot][key]
        self.sums[slot] -= hash_of(key) * digest(record)
        self.dead[slot] -= record[VALUE] is None
        self._date(slot, record, -1)
        self._unlist(key)
        if self.watched.unsaved is not None and record[VALUE] is not None:
            self.watched.unsaved.add(key)
        del self.records[slot][key]
        self.hidden.note(slot, key, 0, has_value=False)
        if self.watched.recount is not None:
            self.watched.recount.written([key])
        if self.watched.indexes is not None and record[VALUE] is not None:
            self.watched.indexes.forgotten([key])

    def _unlist(self, key: bytes) -> None:
        """Note that `key` has no record any more. It must not stay in the calendar until its time."""
        self.expiry_index.discard(key)
        if self.usage is not None:
            self.usage.forget(key)

    def _rebuild(self, slot: int, flush_stamp: int) -> None:
        flushed = tombstone(flush_stamp)
        records = self.records[slot]
        gone = [key for key, record in records.items() if newest(record) < flush_stamp or record == flushed]
        for key in gone:
            self._unlist(key)
        if len(gone) == len(records):
            records.clear()
        for key in gone if len(records) else ():
            del records[key]
        for key, record in list(records.items()):
            records[key] = new = merge(record, flushed)
            if self.usage is not None:
                self.usage.weigh(slot, key, new)
        self.set_counted(slot, self.counted(slot))
        self._date_again(slot, list(records.values()) if len(records) else [])

    def counted(self, slot: int) -> tuple[int, int]:
        """Compute a slot's digest sum and number of records without a value."""
        total = dead = 0
        for key, record in self.records[slot].items():
            total += hash_of(key) * digest(record)
            dead += record[VALUE] is None
        return total, dead

    def set_counted(self, slot: int, counted: tuple[int, int]) -> None:
        """Set the result of `counted`."""
        self.sums[slot], self.dead[slot] = counted

    def mark(self) -> object:
        """Return a value that changes when any slot's digest does."""
        return list(self.sums), list(self.flush_stamps), list(self.horizons)

    def slot_digests(self, slots: list[int]) -> list[int]:
        """Return one number for each slot, equal on replicas with equal records and partial horizons."""
        sums, flush_stamps, absent_at = self.sums, self.flush_stamps, self.absent_at
        totals = [
            sums[slot]
            + flush_stamps[slot] * SLOTS
            + (at if (at := absent_at[slot]) and is_partial(at) else 0)
            for slot in slots
        ]
        return digests_of(totals)

    def digests(self, slot: int) -> Iterator[tuple[bytes, int]]:
        """Iterate over a slot's keys and the digests of their records."""
        return iter([(key, digest(record)) for key, record in self.walk(slot)])


def _keys_of(question: Question) -> list[bytes]:
    return [question] if isinstance(question, bytes) else question
