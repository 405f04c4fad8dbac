"""The body of a list's record, and the operations that change it.

A list is one cell that holds a sequence. Replicas repeat the primary's operations in order, each on the same
state (`effect.PATCH`). Operations are explicit: they have ends, counts and indexes, and no replica searches
for anything.
"""

from collections.abc import Callable, Sequence
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.errors import ProtocolError

LIST = "list"
_SINGLY_MAX = 16


@define(eq=False, weakref_slot=False)
class ListBody:
    """The elements of one list, in a `deque` or an object that behaves like one."""

    kind: ClassVar[str] = LIST
    made: ClassVar[int] = 0
    digest: ClassVar[int] = 0
    """Always 0: the record's timestamp identifies the list."""

    containers: Containers = MEMORY
    items: Any = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.items = self.containers.sequence()

    def __len__(self) -> int:
        return len(self.items)

    def apply(self, operation: Sequence[Any]) -> Any:
        """Apply one operation and return the popped elements.

        `push left values`, `pop left count`, `set index value`, `insert index value`, `remove indexes`
        (ascending), `keep start stop`.
        """
        act = _ACTS.get(operation[0])
        if act is None:
            raise ProtocolError(f"patch of unknown operation {operation[0]!r}; is the peer newer?")
        return act(self.items, *operation[1:])

    def slice(self, start: int, stop: int) -> list[bytes]:
        """Return the elements start..stop-1, as far as they exist."""
        stop = min(stop, len(self.items))
        return self.containers.slice(self.items, start, stop) if start < stop else []

    def on(self, containers: Containers) -> "ListBody":
        """Copy the elements to other containers."""
        body = ListBody(containers)
        body.items.extend(self.items)
        return body

    def pack(self) -> list[Any]:
        """Encode the body as values for a frame."""
        return [LIST, list(self.items)]


def unpack_list(packed: Any) -> ListBody:
    """Decode a body from a frame's values."""
    body = ListBody()
    body.items.extend(packed[1])
    return body


def _push(items: Any, left: int, values: list[bytes]) -> None:
    if left:
        items.extendleft(values)
    else:
        items.extend(values)


def _pop(items: Any, left: int, count: int) -> list[bytes]:
    if count > _SINGLY_MAX and hasattr(items, "trim"):  # on disk, a range is read faster than its elements
        size, count = len(items), min(count, len(items))
        taken: list[bytes] = items.slice(0, count) if left else items.slice(size - count, size)[::-1]
        items.trim(*((count, size) if left else (0, size - count)))
        return taken
    take = items.popleft if left else items.pop
    return [take() for _ in range(min(count, len(items)))]


def _set(items: Any, index: int, value: bytes) -> None:
    items[index] = value


def _insert(items: Any, index: int, value: bytes) -> None:
    items.insert(index, value)


def are_removed_singly(indexes: list[int], size: int) -> bool:
    """Whether that costs less than writing the list again. Each removal may move the elements on its
    shorter side."""
    return len(indexes) <= _SINGLY_MAX and sum([min(at, size - at) for at in indexes]) <= size


def _remove(items: Any, indexes: list[int]) -> None:
    if are_removed_singly(indexes, len(items)):
        for at in reversed(indexes):
            del items[at]
        return
    gone = set(indexes)
    kept = [item for at, item in enumerate(items) if at not in gone]
    items.clear()
    items.extend(kept)


def _keep(items: Any, start: int, stop: int) -> None:
    if hasattr(items, "trim"):  # on disk, popping would read the elements
        items.trim(start, stop)
        return
    _pop(items, 0, len(items) - stop)
    _pop(items, 1, start)


_ACTS: dict[bytes, Callable[..., Any]] = {
    b"push": _push,
    b"pop": _pop,
    b"set": _set,
    b"insert": _insert,
    b"remove": _remove,
    b"keep": _keep,
}
