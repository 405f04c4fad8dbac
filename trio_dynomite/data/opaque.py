"""The body of a type that Redis has as a module, such as JSON: the bytes of the whole value from DUMP.

Only the type's commands read these bytes (`commands/data_types.py`), or a module of a storage server does. So
every node can store, replicate and repair such a value, also if it does not know the type. The body is one
cell that is replaced, like a list's, so the later version wins. Its one operation is `splice`.
"""

from collections.abc import Sequence
from sys import intern
from typing import Any, ClassVar

from attrs import define

from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.splices import Splices, reversal, spliced, splices_size
from trio_dynomite.errors import ProtocolError

OPAQUE = "opaque"
"""The first value of an encoded body."""
SPLICE = b"splice"
_STORED_MAX = 16 << 10
"""The most bytes of an inverse in the rollback log."""
_OBJECT = 56
_CHECKSUM = 8
"""The last bytes of a payload."""


@define(eq=False, weakref_slot=False)
class OpaqueBody:
    """Implements `types.PatchedBody`."""

    shape: ClassVar[str] = OPAQUE
    made: ClassVar[int] = 0
    digest: ClassVar[int] = 0
    element_count: ClassVar[int] = 0
    core_size: ClassVar[int] = 0

    kind: str
    payload: bytes
    containers: Containers = MEMORY

    def __len__(self) -> int:
        return len(self.payload)

    def splice(self, splices: Splices) -> list[Any]:
        """Return the operation that applies splices (`splices.py`) to these bytes."""
        return [SPLICE, splices, self.payload[-_CHECKSUM:]]

    def fits(self, operation: Sequence[Any]) -> bool:
        """Whether an operation on this version was made for these bytes.

        A module encodes a value anew, so a copy that has passed through a storage server may have others."""
        return len(operation) < 3 or operation[2] == self.payload[-_CHECKSUM:]

    def apply(self, operation: Sequence[Any]) -> None:
        """Apply a `splice`. That of an inverse has no checksum."""
        if len(operation) not in (2, 3) or operation[0] != SPLICE:
            raise ProtocolError(f"patch of unknown operation {operation[:1]}; is the peer newer?")
        self.payload = spliced(self.payload, operation[1])

    def inverse(self, operation: Sequence[Any], *, is_stored: bool = False) -> list[list[Any]] | None:
        """As in `PatchedBody`."""
        splices = reversal(self.payload, operation[1])
        return None if is_stored and splices_size(splices) > _STORED_MAX else [[SPLICE, splices]]

    def take_back(self, inverse: list[list[Any]]) -> None:
        """As in `PatchedBody`."""
        self.apply(*inverse)

    def on(self, containers: Containers) -> OpaqueBody:
        """As in `Body`. The bytes need no containers."""
        return OpaqueBody(self.kind, self.payload)

    def pack(self) -> list[Any]:
        """As in `Body`."""
        return [OPAQUE, self.kind, self.payload]

    @classmethod
    def unpack(cls, packed: Any) -> OpaqueBody:
        """Decode the result of `pack`."""
        return cls(intern(packed[1]), packed[2])

    def content_size(self) -> int:
        """As in `Body`."""
        return len(self.payload)

    def overhead(self) -> int:
        """As in `Body`."""
        return _OBJECT

    def measured_size(self, samples: int) -> int:
        """As in `Body`."""
        return _OBJECT + len(self.payload)
