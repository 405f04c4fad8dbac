"""Bound what one request repeats.

A request that reads each value once is limited only by the memory of its node (`reply_max`). But a short
request can name one large value a million times, or draw it that often. So whatever can use a value again
counts that here, before it builds a reply or writes. The count depends only on the request and the data, so a
request fails on every node or on none.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from typing import Any, Protocol

from attrs import define, field

from trio_dynomite.errors import CommandError

REPEATED_MAX = 128 << 20
"""The bytes that one command or transaction may repeat. A reply is copied several times on its way."""
ELEMENT_BYTES = 64
"""What an element costs beside its own bytes, where the number of arguments does not bound their number."""
SHORT = 128
"""A value up to this size costs about as much as the argument that names it, and is not counted."""
UNCOUNTED = 16 << 20
"""The native core counts nothing, so it leaves a request to Python when the reply has so many bytes."""
LIGHT_BYTES = 64 << 10
"""Replies up to this size do not take turns."""
TOO_OFTEN = f"ERR a request can repeat {REPEATED_MAX >> 20} MB of values, and this one needs more"
TOO_LONG = "ERR the reply is too long for the memory of the node: read less at a time"
TOO_LARGE = "ERR the transaction is too large for the memory of the node, and has written nothing: divide it"


def gathered[Value](values: Iterable[Value], most: int, size: Callable[[Any], int] = len) -> list[Value]:
    """Return the values for a reply. Raises CommandError as soon as they exceed `most` bytes."""
    kept, total = [], 0
    for value in values:
        total += size(value)
        if total > most:
            raise CommandError(TOO_LONG)
        kept.append(value)
    return kept


class Drawable[Element](Protocol):
    """A hash, set or sorted set."""

    def __len__(self) -> int: ...

    def random(self, count: int, *, distinct: bool) -> list[Element]:
        """As in `keyspace.Hash`."""


@define(eq=False)
class Repeats:
    """What one request has repeated. Its methods raise CommandError above the limit."""

    reply_max: int = 1 << 62
    spent: int = 0
    _seen: set[Hashable] = field(factory=set)

    def spend(self, size: int) -> None:
        """Count bytes that are about to be repeated."""
        if self.spent + size > REPEATED_MAX:
            raise CommandError(TOO_OFTEN)
        self.spent += size

    def note(self, name: Hashable, size: int) -> None:
        """Count the use of a value, unless it is the first one under this name."""
        if size > SHORT:
            if name in self._seen:
                self.spend(size)
            self._seen.add(name)

    def values[Name: Hashable, Value: bytes | None](
        self, names: Sequence[Name], read: Callable[[Name], Value], within: bytes | None = None
    ) -> list[Value]:
        """Return the value of each name. `within` is the key whose fields they are."""
        values, size = [], 0
        for name in names:
            values.append(value := read(name))
            if value is not None and len(value) > SHORT:
                self.note((within, name), len(value))
                if (size := size + len(value)) > self.reply_max:
                    raise CommandError(TOO_LONG)
        return values

    def drawn[Element](
        self, collection: Drawable[Element], count: int, size: Callable[[Element], int]
    ) -> list[Element]:
        """Draw `count` elements, each independently. `size` gives the bytes that the reply has of one."""
        if not len(collection):
            return []
        self.spend(count * ELEMENT_BYTES)
        elements = collection.random(count, distinct=False)
        self.spend(sum(map(size, elements)) - sum(map(size, set(elements))))
        return elements
