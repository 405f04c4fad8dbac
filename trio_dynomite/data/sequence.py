"""The body of a list's record, and the operations that change it.

A list is one cell that holds a sequence. Replicas repeat the primary's operations in order, each on the same
state (`effect.PATCH`). Operations are explicit: they have ends, counts and indexes, and no replica searches
for anything.
"""

from collections.abc import Callable, Sequence
from itertools import chain
from operator import setitem
from sys import getsizeof
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.footprints import BODY, BYTES, LOOKED_AT, POINTER, extrapolated
from trio_dynomite.data.sized import SizedSequence
from trio_dynomite.errors import ProtocolError

LIST = "list"
REMOVED_MAX = 100
"""To read more elements of a list or stream for the rollback log would slow down each such write."""
_SINGLY_MAX = 16
_IN_CORE = 48 + 48
"""The bytes of a `ListBody`, and of the timestamp of its record."""


@define(eq=False, weakref_slot=False)
class ListBody:
    """Implements `types.PatchedBody`. The elements are in a `deque`, or an object that behaves like one."""

    shape: ClassVar[str] = LIST
    kind: ClassVar[str] = LIST
    made: ClassVar[int] = 0
    digest: ClassVar[int] = 0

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

    def inverse(self, operation: Sequence[Any], *, is_stored: bool = False) -> list[list[Any]] | None:
        """As in `PatchedBody`."""
        if operation[0] == b"push":  # hot: LPUSH
            return [[b"pop", operation[1], len(operation[2])]]
        size = len(self)
        match operation:
            case [b"pop", left, count]:
                taken = self.slice(0, count)[::-1] if left else self.slice(size - count, size)
                return [[b"push", left, taken]]
            case [b"keep", start, stop]:
                is_too_long = is_stored and start + size - stop > REMOVED_MAX
                return None if is_too_long else self._put_back(start, stop)
            case [b"set", index, _]:
                return [[b"set", index, self.items[index]]]
            case [b"insert", index, _]:
                return [[b"remove", [index]]]
            case [b"remove", indexes] if are_removed_singly(indexes, size):
                return [[b"insert", index, self.items[index]] for index in indexes]
            case [b"remove", [first, *_] as indexes]:  # it reads the whole list, too
                rest = size - first - len(indexes)
                return None if is_stored else [[b"pop", 0, rest], *self._put_back(0, first)]
        raise AssertionError(f"the operation {operation[0]!r} on lists has no inverse")

    def _put_back(self, start: int, stop: int) -> list[list[Any]]:
        """Return the operations that add the elements before `start`, and from `stop` on."""
        ends = [(1, self.slice(0, start)[::-1]), (0, self.slice(stop, len(self)))]
        return [[b"push", left, values] for left, values in ends if values]

    def take_back(self, inverse: list[list[Any]]) -> None:
        """As in `PatchedBody`."""
        for operation in inverse:
            self.apply(operation)

    def slice(self, start: int, stop: int) -> list[bytes]:
        """Return the elements start..stop-1, as far as they exist."""
        stop = min(stop, len(self.items))
        return self.containers.slice(self.items, start, stop) if start < stop else []

    def on(self, containers: Containers) -> ListBody:
        """Copy the elements to other containers."""
        body = ListBody(containers)
        body.items.extend(self.items)
        return body

    def pack(self) -> list[Any]:
        """Encode the body as values for a frame."""
        return [LIST, list(self.items)]

    @classmethod
    def unpack(cls, packed: Any) -> ListBody:
        """Decode the result of `pack`."""
        body = cls()
        body.items.extend(packed[1])
        return body

    @property
    def element_count(self) -> int:
        """As in `Body`."""
        return len(self.items)

    @property
    def core_size(self) -> int:
        """As in `Body`."""
        return _IN_CORE + self.items.size if self.containers.is_in_core else 0

    def content_size(self) -> int:
        """As in `Body`."""
        if isinstance(self.items, SizedSequence):
            return self.items.live_size
        last = [self.items[-1]] if len(self) > LOOKED_AT else []  # a queue's new elements may be far longer
        return extrapolated(map(len, chain(last, self.items)), LOOKED_AT, len(self))

    def overhead(self) -> int:
        """As in `Body`."""
        return BODY + (BYTES + POINTER) * len(self)

    def measured_size(self, samples: int) -> int:
        """As in `Body`."""
        return BODY + extrapolated(map(getsizeof, self.items), samples, len(self)) + POINTER * len(self)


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
    b"set": setitem,
    b"insert": _insert,
    b"remove": _remove,
    b"keep": _keep,
}
