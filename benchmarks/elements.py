"""Measure the memory for each element of each type, in large and small collections, beside Valkey.

Separate commands write the elements, as in normal use, to servers without other data.
"""

from collections.abc import Iterator

from attrs import frozen

from benchmarks import proc, servers
from benchmarks.fill import ELEMENT, KEY, VALUE_BYTES, Fill, value_of
from benchmarks.measure import Plan
from benchmarks.servers import ONE_NODE, Server
from benchmarks.tables import Figures, markdown_table

ELEMENTS = 250_000
SMALL = 10
"""Elements in a small collection."""
_MEMBER = f"member:{ELEMENT}"
_VALUE = value_of(VALUE_BYTES)
_COLLECTIONS = (
    ("hash field", "hash", "hashes", ("HSET", f"hash:{KEY}", f"field:{ELEMENT}", _VALUE)),
    ("set member", "set", "sets", ("SADD", f"set:{KEY}", _MEMBER)),
    ("sorted-set member", "sorted set", "sorted sets", ("ZADD", f"sorted:{KEY}", ELEMENT, _MEMBER)),
    ("list element", "list", "lists", ("RPUSH", f"list:{KEY}", _VALUE)),
    ("stream entry", "stream", "", ("XADD", f"stream:{KEY}", "*", "field", _VALUE)),
)


@frozen
class Layout:
    """A row of the table: a kind of element, what holds it, and the commands that write it."""

    element: str
    held: str
    fill: Fill

    @property
    def payload(self) -> int:
        """The bytes of an element that the application has chosen: its name and its value."""
        words = self.fill.words
        own = {"SET": words[1:], "ZADD": words[3:], "XADD": words[3:]}.get(words[0], words[2:])
        return sum(len(word % {"key": 0, "element": 0, "number": 0}) for word in own)


def layouts(count: int) -> Iterator[Layout]:
    """The rows, with about `count` elements each."""
    for size, keys in ((VALUE_BYTES, count), (1000, count // 5)):
        fill = Fill(words=("SET", f"key:{ELEMENT}", value_of(size)), elements=keys)
        yield Layout("string", f"{keys:,} keys", fill)
    for element, one, many, words in _COLLECTIONS:
        yield Layout(element, f"one {one} of {count:,}", Fill(words=words, elements=count))
        if many:
            keys = count // SMALL
            yield Layout(element, f"{keys:,} {many} of {SMALL}", Fill(words=words, elements=SMALL, keys=keys))


def measure(plan: Plan) -> Figures:
    """The table, and the memory of an empty node."""
    rows = [["Each", "In", "Bytes of name and value", "Bytes in a node", "Bytes in Valkey"]]
    for layout in layouts(plan.scaled(ELEMENTS)):
        with servers.cluster(ONE_NODE) as cluster, servers.valkey() as (valkey,):
            (node,) = servers.processes(cluster)
            empty_mb = proc.resident_bytes(node.pid) / 1e6
            added = [f"{_added_bytes(server, layout.fill):,.0f}" for server in (node, valkey)]
        rows.append([layout.element, layout.held, f"{layout.payload:,}", *added])
    return {"memory": f"An empty node takes {empty_mb:.0f} MB.\n\n{markdown_table(rows)}"}


def _added_bytes(server: Server, fill: Fill) -> float:
    before = proc.resident_bytes(server.pid)
    fill.write(server.port)
    return (proc.resident_bytes(server.pid) - before) / fill.total
