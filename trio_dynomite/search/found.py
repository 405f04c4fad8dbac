"""What goes into an index, and what a search gets out of it."""

from collections.abc import Callable, Generator

from attrs import define, frozen

from trio_dynomite.protocol.calls import Statistics

type Sliced[Result] = Generator[None, None, Result]
"""Work that yields after about a millisecond at most, and returns its result."""
type Content = dict[bytes, bytes] | bytes
"""The fields of a hash, or the text of a JSON document."""


@define
class Document:
    """The value of a key, as an index gets it."""

    key: bytes
    slot: int
    position: int
    """On the ring."""
    stamp: int
    """That of its last write. Matches that are otherwise equal come in this order, as in RediSearch."""
    due_ms: int
    """When the key or one of its fields expires next; 0: never."""
    content: Content


@frozen
class Scope:
    """The keys among which a replica searches."""

    positions: range | None = None
    """None: the whole ring."""
    may_read: Callable[[bytes], bool] | None = None
    keys: list[tuple[int, bytes]] | None = None
    """Only these, each with its slot."""
    statistics: Statistics | None = None
    """Those of the whole ring, so that no score depends on where its document is."""
