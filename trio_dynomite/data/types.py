"""What all code may ask of a record's body, whatever its type.

A body has one of four **shapes**. Each engine stores each shape, and replicas merge each by its own rule:

| Shape  | Class        | Types                                     | Of two concurrent writes  |
| ------ | ------------ | ----------------------------------------- | ------------------------- |
| cells  | `Cells`      | hash, set, sorted set                     | the later of each element |
| list   | `ListBody`   | list                                      | the later value stays     |
| stream | `StreamBody` | stream                                    | the later value stays     |
| opaque | `OpaqueBody` | all others (`commands/data_types.py`)     | the later value stays     |

So a new type needs no new shape. Where an engine differs by shape, it has a table with all four.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any, ClassVar, Protocol

from trio_dynomite.data.built import Built
from trio_dynomite.data.cells import HASH, SET, SORTED_SET, unpack_cells
from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.opaque import OPAQUE, OpaqueBody
from trio_dynomite.data.sequence import LIST, ListBody
from trio_dynomite.data.stream import STREAM, StreamBody
from trio_dynomite.errors import ProtocolError

COLLECTIONS = frozenset([HASH, SET, SORTED_SET, LIST, STREAM])
BUILT_IN = COLLECTIONS | {"string"}
"""The types whose values are not opaque."""


class Body(Protocol):
    """The value of a key that is no string."""

    shape: ClassVar[str]
    containers: Containers

    @property
    def kind(self) -> str:
        """The type, as in TYPE."""

    @property
    def made(self) -> int:
        """The newest timestamp of an element; 0 if the record's timestamp identifies the value."""

    @property
    def digest(self) -> int:
        """What it adds to the record's digest; 0 likewise."""

    @property
    def element_count(self) -> int:
        """The elements that encoding it must visit, with tombstones."""

    @property
    def core_size(self) -> int:
        """Its bytes in the native core, without tombstones; 0 if it is not there."""

    def __len__(self) -> int: ...

    def pack(self) -> list[Any]:
        """Encode it as values for a frame, for `unpack_body`."""

    def on(self, containers: Containers) -> Body:
        """Copy it to other containers."""

    def content_size(self) -> int:
        """Estimate the bytes of its elements outside the core, in constant time."""

    def overhead(self) -> int:
        """Estimate what Python's objects add to these."""

    def measured_size(self, samples: int) -> int:
        """Estimate the sum of both from so many elements, for MEMORY USAGE; 0: from all."""


class PatchedBody(Body, Protocol):
    """A body that changes by operations, which each replica repeats on the same version: all but cells."""

    def apply(self, operation: Sequence[Any]) -> Any:
        """Apply an operation, `[name, argument…]`. Raises ProtocolError if it is unknown."""

    def inverse(self, operation: Sequence[Any], *, is_stored: bool = False) -> list[list[Any]] | None:
        """Return what takes back an operation that is applied next.

        `is_stored`: it must be small, and consist of values for a frame. Only then can it be None."""

    def take_back(self, inverse: list[list[Any]]) -> None:
        """Apply an `inverse`. The body must be as the operation has left it."""


_UNPACK: Mapping[str, Callable[[Any, Containers], Body]] = {
    **dict.fromkeys((HASH, SET, SORTED_SET), lambda packed, _: unpack_cells(packed)),
    LIST: lambda packed, _: ListBody.unpack(packed),
    STREAM: StreamBody.unpack,
    OPAQUE: lambda packed, _: OpaqueBody.unpack(packed),
}


def unpack_body(packed: Any, containers: Containers = MEMORY) -> Body:
    """Decode a body from a frame's values, in memory; a stream onto `containers`."""
    if type(packed) is Built and (body := packed.take()) is not None:
        return body  # type: ignore[no-any-return]
    if (unpack := _UNPACK.get(packed[0])) is None:
        raise ProtocolError(f"a value of unknown type {packed[0]!r}; is the peer newer?")
    return unpack(packed, containers)
