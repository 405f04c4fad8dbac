"""Measure the memory per element of each type, in large and small collections, beside redis-server.

Separate commands write the elements, as in normal use, to servers without other data. Values have 32 bytes.
"""

from attrs import evolve, frozen

from benchmarks.fill import ELEMENT, KEY, Fill, value_of
from benchmarks.heap import VALUE_BYTES, added_bytes
from benchmarks.load import Words
from benchmarks.servers import Server

LARGE = 1_000_000
"""Elements in a large collection."""
SMALL = 10
"""Elements in a small collection."""
SMALL_KEYS = 100_000
_MEMBER = f"member:{ELEMENT}"
_VALUE = value_of(VALUE_BYTES)


@frozen(kw_only=True)
class Layout:
    """A row of the table: a kind of element, its collection, and the command that writes it."""

    element: str
    held: str
    fill: Fill
    limit: float | None = None
    """The highest acceptable ratio of bytes."""


@frozen(kw_only=True)
class Element:
    """The memory of one element."""

    element: str
    held: str
    redis_bytes: float
    our_bytes: float
    limit: float | None = None

    @property
    def ratio(self) -> float:
        """The node's memory divided by redis-server's."""
        return self.our_bytes / self.redis_bytes


def _large(element: str, collection: str, *words: str) -> Layout:
    held = f"one {collection} of {LARGE:,}"
    return Layout(element=element, held=held, fill=Fill(words=words, elements=LARGE))


def _small(element: str, collection: str, *words: str) -> Layout:
    fill = Fill(words=words, elements=SMALL, keys=SMALL_KEYS)
    return Layout(element=element, held=f"{SMALL_KEYS:,} {collection} of {SMALL}", fill=fill)


def _words(command: str, name: str, *rest: str) -> Words:
    return (command, f"{name}:{KEY}", *rest)


_HSET = _words("HSET", "hash", f"field:{ELEMENT}", _VALUE)
_SADD = _words("SADD", "set", _MEMBER)
_ZADD = _words("ZADD", "sorted", ELEMENT, _MEMBER)
_RPUSH = _words("RPUSH", "list", _VALUE)
STRING = Layout(
    element="string",
    held=f"{LARGE:,} keys",
    fill=Fill(words=("SET", f"key:{ELEMENT}", _VALUE), elements=LARGE),
    limit=1.3,
)
LAYOUTS = (
    STRING,
    _large("hash field", "hash", *_HSET),
    _small("hash field", "hashes", *_HSET),
    _large("set member", "set", *_SADD),
    _small("set member", "sets", *_SADD),
    _large("sorted-set member", "sorted set", *_ZADD),
    _small("sorted-set member", "sorted sets", *_ZADD),
    _large("list element", "list", *_RPUSH),
    _small("list element", "lists", *_RPUSH),
    _large("stream entry", "stream", *_words("XADD", "stream", "*", "field", _VALUE)),
)


def scaled(layout: Layout, scale: float) -> Layout:
    """Return a layout with `scale` times as many small collections, or as many elements."""
    is_small = layout.fill.elements == SMALL
    usual = SMALL_KEYS if is_small else LARGE
    count = int(usual * scale)
    fill = evolve(layout.fill, keys=count) if is_small else evolve(layout.fill, elements=count)
    held = layout.held.replace(f"{usual:,}", f"{count:,}")
    return evolve(layout, held=held, fill=fill)


def measure(layout: Layout, redis: Server, node: Server) -> Element:
    """Write the layout to both servers, which must be empty."""
    return Element(
        element=layout.element,
        held=layout.held,
        redis_bytes=added_bytes(redis, layout.fill),
        our_bytes=added_bytes(node, layout.fill),
        limit=layout.limit,
    )
