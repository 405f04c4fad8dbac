"""Drivers: the requests that read and write records on one kind of server, and the meaning of its replies."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, Protocol

from attrs import frozen

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.record import COUNTS, EXPIRES, STAMP, VALUE, Record, author, digest, kind, newest
from trio_dynomite.errors import ProtocolError
from trio_dynomite.storage.remote.cache import Entry

Was = tuple[bytes, int, int, bool, int]
"""An existing key, the newest timestamp in its record, the record's digest, whether it has no value, and its
expiry time."""
Change = tuple[bytes, int, Record | None, bool, bool]
"""A changed key that has no entry, its slot, its record, whether that overwrites one that was not read, and
whether the server has cells. Each version is a string, a tombstone, nothing, or the core's cells."""
Reply = Any
"""A server's reply as the connection returns it, or LOST."""


@frozen
class Head:
    """A key's record without its value: enough to compare replicas, to list keys, and to start a session."""

    digest: int
    """The digest of the record."""
    newest: int
    """The newest timestamp in the record."""
    kind: str | None
    """The type of the value; None if there is none."""
    expires_ms: int = 0
    due_ms: int = 0
    """When the first field expires."""
    has_dead: bool = False
    """Whether there are tombstones among the elements."""
    reset: int = 0
    """Everything as old as this is deleted."""
    author: int = 0

    @classmethod
    def of(cls, record: Record, cells: Any) -> Head:
        """Return the head of a record. `cells`: its elements, or the sums of these; None if it has none."""
        return cls(
            digest(record),
            newest(record),
            None if record[VALUE] is None else kind(record),
            record[EXPIRES],
            0 if cells is None else cells.due_ms,
            cells is not None and cells.dead > 0,
            record[STAMP],
            author(record),
        )


def head_of(record: Record) -> Head:
    """Return the head of a whole record."""
    return Head.of(record, record[COUNTS] if isinstance(record[COUNTS], Cells) else None)


class FullError(ProtocolError):
    """The server refuses writes now, and answers other requests."""

    was: Sequence[Was] = ()
    """The records of keys that were overwritten without reading."""


class Connection(Protocol):
    """A connection that answers requests in order."""

    def send(self, data: bytes, on_reply: Callable[[Reply], None]) -> None:
        """Send a request at the end of the turn. `on_reply` is called with the reply."""

    def send_all(self, data: bytes, count: int, on_replies: Callable[[Any], None]) -> None:
        """Send a request that has `count` replies. They are returned together."""

    def close(self, reason: str = "") -> None:
        """Close it; all waiting requests are answered with LOST."""


class Driver(Protocol):
    """The functions that a remote store needs for every kind of server."""

    def refusal(self, key: bytes) -> str | None:
        """Return why the server cannot have such a key, or None."""

    def check(self, key: bytes, record: Record) -> None:
        """Raise CommandError if the server cannot keep this record."""

    def read(self, key: bytes) -> bytes:
        """Return the request for a key's record."""

    def found(self, key: bytes, reply: Reply) -> Entry:
        """Return the record in a reply. Raises ProtocolError if there is none."""

    def flush(self) -> bytes:
        """Return the request that deletes everything, with the notes."""

    def done(self, reply: Reply) -> None:
        """Raise ProtocolError if a request that is about no key has failed."""


@frozen
class Outcome:
    """The result of a bundle."""

    was: list[Was]
    """The records of keys that were overwritten without reading."""
    refused: list[bytes]
    """Keys of which the server has another version: they must be read and merged."""
    leftovers: bytes | None = None
    """A request that cleans up after it."""


WRITE_COUNTER = b"W"
"""The name of a note with a number that rises with the writes. A flushed server lacks it, and an older copy
of the data has a lower one."""


BUNDLE_KEYS = 1000
"""The most keys in a bundle for a server that lacks memory."""


class Bundle(Protocol):
    """Entries that are written with one request."""

    @property
    def room(self) -> int:
        """How many more keys it takes."""

    def add(self, key: bytes, entry: Entry) -> None:
        """Add an entry."""

    def add_changes(self, changes: list[Change]) -> int:
        """Add the first of some keys whose earlier changes may be unanswered, and return how many: at least
        one. Only cells can be refused."""

    def add_note(self, request: bytes) -> None:
        """Add a request that `ListingDriver.note` has made."""

    def request(self) -> tuple[bytes, int]:
        """Return the request that writes the entries, and its number of replies."""

    def done(self, replies: Any) -> Outcome:
        """Take the reply. Raises ProtocolError if it failed, FullError if it may succeed later."""


class ListingDriver(Driver, Protocol):
    """For a server that can list its keys, and keep some in the order of their times (`calendar.py`)."""

    def clear_calendar(self) -> bytes:
        """Return the request that removes all keys from the calendar."""

    def plan(self, times: dict[bytes, int]) -> bytes:
        """Return the request that adds keys. One that is listed earlier keeps its time."""

    def unplan(self, keys: list[bytes]) -> bytes:
        """Return the request that removes keys."""

    def changed(self, reply: Reply) -> int:
        """Return how many keys were added or removed. Raises ProtocolError, or FullError."""

    def earliest(self, most: int, until_ms: int | None) -> bytes:
        """Return the request for the first keys, up to a time if one is given."""

    def times_in(self, reply: Reply) -> dict[bytes, int]:
        """Return the keys in a reply with their times, in order. Raises ProtocolError."""

    def configuring(self, parameters: Mapping[str, object]) -> bytes:
        """Return the request that sets parameters of a managed server, by Redis's names."""

    def check_configuring(self, reply: Reply) -> None:
        """Raise ProtocolError unless the server has agreed."""

    def read_strings(self, keys: list[bytes]) -> tuple[bytes, int]:
        """Return a request for some keys that is cheaper than `read`, and its number of replies."""

    def read(self, key: bytes, most: int = 0) -> bytes:
        """As in `Driver`. For a collection with more than `most` elements, the reply is only their number."""

    def size_in(self, reply: Reply) -> int:
        """Return that number; 0 if the reply is one for `found`."""

    def strings_in(self, keys: list[bytes], replies: Any) -> dict[bytes, Record | None]:
        """Return the records of those keys that are a string, a tombstone or unknown, as this node has left
        them. Raises ProtocolError."""

    def entry_of(self, record: Record | None) -> Entry:
        """Return the entry for a record that the server has."""

    def heads(self, slot: int) -> bytes:
        """Return the request for the heads of all keys in a slot."""

    def listed(self, reply: Reply) -> dict[bytes, Head]:
        """Return the heads in a reply. Raises ProtocolError."""

    def bundle(self, refusal: str = "") -> Bundle:
        """Make a bundle for all keys of a commit, or a small one if the server's `refusal` requires that."""

    def command(self, args: list[bytes]) -> bytes:
        """Return a client's command as it is."""

    def wipe(self, slot: int) -> bytes:
        """Return the request that deletes all keys of a slot."""

    def note(self, name: bytes, value: bytes) -> bytes:
        """Return the request that stores a named value beside the keys, such as a GC horizon."""

    def notes(self) -> bytes:
        """Return the request for all such values."""

    def noted(self, reply: Reply) -> dict[bytes, bytes]:
        """Return the values in a reply. Raises ProtocolError."""
