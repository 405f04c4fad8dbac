"""Replies with so many elements that other clients should be served while they are encoded.

The command takes the elements as they are now, and encodes them page by page. Later writes do not show.

For that, the native core notes the addresses of the cells, and frees none of them meanwhile. Lists and
streams share their chunks until a write changes one. RocksDB keeps the moment for its iterator.
"""

from collections.abc import Callable, Iterator
from itertools import chain
from typing import Any

from trio_dynomite.commands.keyspace import Keyspace, Pages
from trio_dynomite.commands.repeats import gathered

LONG = 10_000
"""A reply with more elements is long."""
Pieces = tuple[int, Iterator[bytes]]
"""The number of a reply's elements, and what encodes it."""


class LongReply(Exception):  # noqa: N818 - no error
    """Raised instead of a long reply, if the keyspace `may_slice`. Nothing is read yet.

    Whoever catches it calls `take` before any other command runs, or drops it."""

    def __init__(self, take: Callable[[], Pieces]) -> None:
        self.take = take


def long_reply(ks: Keyspace, take: Callable[[], Pieces]) -> bytes:
    """Return the reply that these pieces make. Raises LongReply."""
    if ks.may_slice:
        raise LongReply(take)
    return b"".join(gathered(take()[1], ks.reply_max))


def long_array(
    ks: Keyspace,
    take: Callable[[], Pages],
    encode: Callable[[list[Any]], bytes],
    *,
    mark: bytes = b"*",
    width: int = 1,
) -> bytes:
    """Return an array, or the map or set with this `mark`, with `width` items for each element. Raises
    LongReply."""

    def pieces() -> Pieces:
        count, pages = take()
        return count, chain([b"%b%d\r\n" % (mark, count * width)], map(encode, pages))

    return long_reply(ks, pieces)
