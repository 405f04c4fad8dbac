"""A remote store that reads many keys with one request."""

from collections.abc import Callable
from functools import partial

from attrs import define, field

from trio_dynomite.data.record import Record, newest
from trio_dynomite.storage.remote.cache import Entry
from trio_dynomite.storage.remote.driver import ListingDriver, Reply
from trio_dynomite.storage.remote.store import RemoteStore, cut
from trio_dynomite.storage.servers.pipe import LOST

LONG = 20_000
"""A request for more elements or keys may keep the server silent."""
_ELEMENT_S = 1e-5
"""The time that a server gets for each of them: about ten times what it needs."""


@define(repr=False)
class BatchedReader(RemoteStore):
    """The reading half of `batched.BatchedStore`."""

    driver: ListingDriver = field(kw_only=True)
    has_peers: bool = False
    _long_work: int = 0
    """The elements of the long requests that are on their way."""

    def work_s(self) -> float:
        """Return how long the server may be silent because of this store's requests."""
        return self._long_work * _ELEMENT_S

    def _taking[Read](self, elements: int, then: Callable[[Read], None]) -> Callable[[Read], None]:
        """Count a request's elements until the function that is returned passes its result to `then`."""
        if elements <= LONG:
            return then
        self._long_work += elements

        def ended(result: Read) -> None:
            self._long_work -= elements
            then(result)

        return ended

    def _read_all(self, keys: list[bytes]) -> None:
        """Ask for the keys as strings first, which costs both sides a fraction of a full read."""
        if not keys:
            return
        request, count = self.driver.read_strings(keys)
        checks: list[Callable[[Reply], None]] = []
        if (room := self.room) is not None:
            # A primary that took flushed keys for absent would overwrite them on all replicas.
            write_counter = room.write_counter.request(), room.write_counter.check
            for asking, check in (write_counter, (self._evictions_request(), room.note_evictions)):
                if asking is not None:
                    request += asking
                    checks.append(check)

        def read(replies: list[Reply]) -> dict[bytes, Record | None]:
            for check, reply in zip(checks, replies[count:], strict=True):
                check(reply)
            return self.driver.strings_in(keys, replies[:count])

        replied = self._reader(read, partial(self._found_strings, keys))
        self.connection.send_all(request, count + len(checks), replied)

    def _evictions_request(self) -> bytes | None:
        """Return what must follow a read, so that an evicted key is not taken for one that nobody has."""
        return self.room.evictions_request() if self.has_peers and self.room is not None else None

    def _read(self, key: bytes) -> None:
        """Learn the size of a large collection first. Otherwise, the server would seem to hang."""
        found = self._reader(partial(self.driver.found, key), partial(self._found, key))

        def replied(reply: Reply) -> None:
            if reply is not LOST and (size := self.driver.size_in(reply)):
                self.connection.send(self.driver.read(key), self._taking(size, found))
            else:
                found(reply)

        self.connection.send(self.driver.read(key, LONG), replied)

    def _found(self, key: bytes, found: Entry) -> None:
        """As in `RemoteStore`. The server may have evicted a part since the key was read as a string."""
        is_early = found.vanished is not None and found.vanished.expires_ms > self.now_ms()
        check = self._evictions_request() if found.is_partial or is_early else None
        if check is None or self.room is None or self.cache.has(key):
            super()._found(key, found)
        else:
            self.ask(check, self.room.note_evictions, lambda _: RemoteStore._found(self, key, found))

    def _found_strings(self, keys: list[bytes], strings: dict[bytes, Record | None]) -> None:
        flush_stamps = self.flush_stamps
        self.observe(max([newest(record) for record in strings.values() if record is not None], default=0))
        for key in keys:
            if not self.cache.has(key):  # a flush may have added it
                record = strings.get(key)
                if key not in strings or cut(record, flush_stamps[self.slot_of(key)]) is not record:
                    self._read(key)
                    continue
                self._keep_string(key, record)
            if key not in self.cache.locked:
                self._serve(key)

    def _keep_string(self, key: bytes, record: Record | None) -> None:
        self.cache.keep(key, self.driver.entry_of(record))
