"""A remote store whose server cannot list its keys, so nothing is known of whole slots.

So the records of slots that go to another node stay on the server. They are **outdated**, and count as
evicted if the slot comes back: by a move, or because a restart of all nodes has ended the cluster map.
"""

from collections.abc import Callable, Iterator
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING, ClassVar

from attrs import define, field

from trio_dynomite.data.digests import digests_of
from trio_dynomite.data.record import EXPIRY, STAMP, VALUE, Record, newest
from trio_dynomite.data.stamp import STAMP_BYTES, TICK, pack, unpack
from trio_dynomite.model import ENGINES, Capabilities
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.expiry_index import ExpiryIndex, NoExpiryIndex
from trio_dynomite.storage.metadata import Item
from trio_dynomite.storage.remote.cache import Commit, Entry
from trio_dynomite.storage.remote.driver import Reply
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.storage.memcached.driver import MemcachedDriver

_RUN_BYTES = 2 + STAMP_BYTES
"""Of a stored run of outdated slots: two for their number, and the timestamp."""


@define(repr=False)
class UnlistedStore(RemoteStore):
    """The records of one node, on a server that removes expired keys itself."""

    capabilities: ClassVar[Capabilities] = ENGINES["memcached"]
    driver: MemcachedDriver = field(kw_only=True)
    expiry_index: ExpiryIndex = field(factory=NoExpiryIndex)
    is_cold: bool = False
    """Whether other replicas may have what the server lacks."""
    learned: int = 0
    """Records that came from other replicas since the start."""
    _forgotten: int = 0
    """Everything as old as this was deleted by the server."""
    _held: set[int] = field(factory=set)
    """The slots of which the server may have records."""
    _outdated: list[int] = field(factory=lambda: [0] * SLOTS)
    """For each slot, when it last went or came back. Unlike a flush, this holds only for this server."""

    def __attrs_post_init__(self) -> None:
        super().__attrs_post_init__()
        self.metadata.write = self._write_metadata

    def begin(self, then: Callable[[], None]) -> None:
        """Read whose data the server has, the libraries and what is outdated, and call `then`."""

        def found_identity(identity: bytes) -> None:
            self.metadata.identity = identity
            self._held.update(range(SLOTS) if identity else ())
            self._read_own(self.driver.libraries_key, found_libraries)

        def found_libraries(libraries: bytes) -> None:
            self.metadata.libraries = libraries
            self._read_own(self.driver.outdated_key, found_outdated)

        def found_outdated(runs: bytes) -> None:
            first = 0
            for at in range(0, len(runs), _RUN_BYTES):
                end = min(first + int.from_bytes(runs[at : at + 2]), SLOTS)
                self._outdated[first:end] = [unpack(runs[at + 2 : at + _RUN_BYTES])] * (end - first)
                first = end
            then()

        self._read_own(self.driver.identity_key, found_identity)

    def _read_own(self, key: bytes, then: Callable[[bytes], None]) -> None:
        def found(own: Entry) -> None:
            then(own.record[VALUE] or b"" if own.record else b"")

        self.ask(self.driver.read(key), partial(self.driver.found, key), found)

    def _write_metadata(self, item: Item) -> None:
        """The server keeps the identity and the libraries, until it evicts them."""
        if item is Item.IDENTITY:
            self._write_own(self.driver.identity_key, self.metadata.identity)
        elif item is Item.LIBRARIES:
            self._write_own(self.driver.libraries_key, self.metadata.libraries)

    def change_slots(self, before: set[int], own: set[int], stamp: int) -> None:
        """Follow a change of the node's slots, which happens at `stamp`."""
        self._held |= before
        if not (moved := (own ^ before) & self._held):
            return
        for slot in moved:
            self._outdated[slot] = stamp
        for key, entry in self.cache.items():
            if self._is_outdated(key, entry):
                entry.record = None
                if key in self.cache.busy:
                    self.cache.changed(key, entry)
        runs = [len(list(run)).to_bytes(2) + pack(since) for since, run in groupby(self._outdated)]
        self._write_own(self.driver.outdated_key, b"".join(runs))

    def _is_outdated(self, key: bytes, entry: Entry) -> bool:
        return entry.record is not None and newest(entry.record) < self._outdated[self.slot_of(key)]

    def may_count_on(self, slot: int, dead: Record) -> bool:
        """As in `Store`. Counts on an older base than `_outdated` would count as evicted.

        Of an unknown key, other servers may still have a tombstone or counts, and only a value replaces
        these. But a value would also replace the counts that another datacenter has just begun."""
        is_known = dead[STAMP] > self.absent_at[slot]
        may_count = dead[STAMP] >= self._outdated[slot] and (is_known or self.has_other_datacenter)
        return may_count and super().may_count_on(slot, dead)

    def _write_own(self, key: bytes, value: bytes) -> None:
        """Delete an item and add it again: that works whichever version the server has, if any."""
        for entry in (Entry(None), Entry((TICK | 1, value, 0, 0, None))):
            request = self.driver.write(key, entry, self.now_ms())
            self.ask(request, partial(self.driver.wrote, entry), lambda is_written: None, lambda why: None)

    def is_unknown(self, key: bytes) -> bool:
        """Whether the server did not have this cached key's value, and other replicas were not asked."""
        entry = self.cache.find(key)
        if entry is None or entry.was_asked_for:
            return False
        if entry.record is None:
            return not entry.is_sent
        # The effect of EXPIRE or PERSIST has no value.
        return entry.record[VALUE] is None and entry.record[EXPIRY] != 0

    def was_asked_for(self, key: bytes) -> None:
        """Note that the other replicas have sent what they have of a key."""
        if (entry := self.cache.find(key)) is not None:
            entry.was_asked_for = True

    def _found(self, key: bytes, found: Entry) -> None:
        if self._is_outdated(key, found):
            found.record = None
        super()._found(key, found)

    def figures(self) -> dict[str, object]:
        """Return the engine's fields for INFO."""
        return {
            "memcached_is_cold": int(self.is_cold),
            "memcached_learned": self.learned,
            "memcached_not_kept": self.health.server_refusals,
        }

    def _send_all(self, changed: list[tuple[bytes, Entry]]) -> None:
        for key, entry in changed:
            self._send(key, entry)

    def _send(self, key: bytes, entry: Entry) -> None:
        entry.is_dirty, entry.is_sent = False, True
        self.sent += 1
        commits, entry.commits = entry.commits, []
        request = self.driver.write(key, entry, self.now_ms())
        self.ask(
            request,
            partial(self.driver.wrote, entry),
            partial(self._wrote, key, entry, commits, entry.record is not None),
        )

    def _wrote(
        self, key: bytes, entry: Entry, commits: list[Commit], has_value: bool, is_written: bool
    ) -> None:
        if not is_written:
            entry.commits = commits + entry.commits
            self._read_again(key)
            return
        self.health.server_refusals += has_value and not entry.version
        self._arrived([(key, entry)], commits)

    def flush(self, first: int, last: int, stamp: int) -> None:
        """Delete everything older than `stamp`. The server deletes its keys when all slots were flushed."""
        super().flush(first, last, stamp)
        self._forget_all()

    def _forget_all(self) -> None:
        everything = min(self.flush_stamps)
        if everything > self._forgotten:
            self._forgotten = everything
            self.connection.send(self.driver.flush(), self._flushed)
            for key, entry in self.cache.items():
                if entry.record is not None:  # it is newer, and the server deletes it with all others
                    self.cache.changed(key, entry)

    def _flushed(self, reply: Reply) -> None:
        """Ignore errors, as flush timestamps have the same effect, and store the node's own items again."""
        if reply is not LOST and self.metadata.identity:
            self._write_metadata(Item.IDENTITY)
        if reply is not LOST and self.metadata.libraries:
            self._write_metadata(Item.LIBRARIES)

    def slot_digests(self, slots: list[int]) -> list[int]:
        """Return digests of the last flush: nothing else is known of whole slots."""
        return digests_of([self.flush_stamps[slot] * SLOTS for slot in slots])

    def key_count(self, first: int, last: int) -> int:
        """Return 0: the number is unknown."""
        return 0

    def walk(self, slot: int) -> Iterator[tuple[bytes, Record]]:
        """Return nothing."""
        return iter(())
