"""The items that are copied: keys and function libraries."""

from contextlib import suppress
from typing import TypeAlias

from attrs import field, frozen

from trio_dynomite.commands.dump.dump import decode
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
class Unreadable:
    """Something that the source has, but that cannot be copied."""

    database: int
    key: bytes
    reason: str


Item: TypeAlias = Entry | Library | Unreadable


def field_expiries(entry: Entry) -> list[int]:
    """The expiry time of each field, or 0, if fields of the value may expire."""
    if entry.payload[0] in WITH_FIELD_EXPIRY:
        with suppress(CommandError):  # the cluster refuses it, too
            return [expires_ms for _, _, expires_ms in decode(entry.payload)[1]]
    return []


def is_fading(entry: Entry) -> bool:
    """Whether it is a hash whose fields all expire, so that it disappears with the last."""
    return all(field_expiries(entry) or [0])
