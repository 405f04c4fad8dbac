"""The items that are copied: keys and function libraries."""

from typing import TypeAlias

from attrs import field, frozen


@frozen
class Entry:
    """A key with its value."""

    database: int
    key: bytes
    payload: bytes = field(repr=False)
    """The value in the format of DUMP."""
    expires_ms: int = 0
    """The expiry time in Unix milliseconds; 0 for none."""


@frozen
class Library:
    """The source code of a function library, for FUNCTION LOAD."""

    code: bytes


Item: TypeAlias = Entry | Library
