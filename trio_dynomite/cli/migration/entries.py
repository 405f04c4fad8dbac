"""The items that are copied: keys, function libraries and the definitions of search indexes."""

from contextlib import suppress
from functools import lru_cache
from typing import NamedTuple

from attrs import field, frozen

from trio_dynomite.commands.data_types import DATA_TYPES
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.dump.modules import MODULE, module_type
from trio_dynomite.commands.dump.payloads import unsealed
from trio_dynomite.commands.dump.rdb import BAD_FORMAT
from trio_dynomite.commands.dump.values import WITH_FIELD_EXPIRY
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError

NEWEST = "Redis 8.8 and Valkey 9.1"
"""The newest servers whose formats are known."""


@frozen
class Entry:
    """A key with its value."""

    database: int
    key: bytes
    payload: bytes = field(repr=False)
    """The value in the format of DUMP."""
    expires_ms: int = 0
    """The expiry time in Unix milliseconds; 0 for none."""

    @property
    def name(self) -> bytes:
        """The key with its database."""
        return name_of(self.database, self.key)


@frozen
class Library:
    """The source code of a function library, for FUNCTION LOAD."""

    code: bytes

    @property
    def title(self) -> bytes:
        """Its first line, which names it in reports."""
        return self.code.partition(b"\n")[0]


@frozen
class Index:
    """The definition of a search index."""

    name: bytes | None
    """None stands for indexes whose names are unknown."""
    request: list[bytes] = field(factory=list)
    """Its FT.CREATE."""
    obstacle: str = ""
    """Why there is no request that makes the same index."""
    caveat: str = ""
    """What the source's index may have besides."""
    database: int = 0

    @property
    def place(self) -> tuple[int, bytes]:
        """Its database, and what stands for it among the keys of a report."""
        return self.database, b"(indexes)" if self.name is None else b"(index %s)" % self.name


@frozen
class Unreadable:
    """Something that the source has, but that cannot be copied."""

    database: int
    key: bytes
    reason: str


type Item = Entry | Library | Index | Unreadable


def field_expiries(entry: Entry) -> list[int]:
    """The expiry time of each field, or 0, if fields of the value may expire."""
    if entry.payload[0] in WITH_FIELD_EXPIRY:
        with suppress(CommandError):  # the cluster refuses it, too
            return [expires_ms for _, _, expires_ms in decode(entry.payload)[1]]
    return []


def is_fading(entry: Entry) -> bool:
    """Whether it is a hash whose fields all expire, so that it disappears with the last."""
    return all(field_expiries(entry) or [0])


class Forms(NamedTuple):
    """A value of a data type, such as a document."""

    stored: tuple[str, object]
    """The type's name, and the value as a node stores it."""
    comparable: tuple[str, object]
    """The same, without what servers do differently."""
    is_rounded: bool
    """Whether it differs from the source's value in more than that."""


def forms_of(entry: Entry) -> Forms | None:
    """The forms of a value; None unless it is of a data type. Raises CommandError."""
    name = module_type(entry.payload) if entry.payload[0] == MODULE else None
    return _forms(name, entry.payload) if name in DATA_TYPES else None


@lru_cache(maxsize=4)  # one change of a followed document needs the same few values up to a dozen times
def _forms(name: str, payload: bytes) -> Forms:
    data_type = DATA_TYPES[name]
    unsealed(payload)
    given = data_type.loaded(payload)
    try:
        stored = data_type.check(given)
        comparable = data_type.comparable(stored)
        differs = given != stored and data_type.comparable(given) != comparable
    except TypeError, ValueError, LookupError, OverflowError:
        raise CommandError(BAD_FORMAT) from None
    return Forms((name, stored), (name, comparable), differs)


def is_rounded(entry: Entry) -> bool:
    """Whether it is a document that loses digits in a node, since it has integers beyond 64 bits."""
    try:
        forms = forms_of(entry)
    except CommandError:
        return False
    return forms is not None and forms.is_rounded
