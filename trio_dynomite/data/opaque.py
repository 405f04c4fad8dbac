"""The body of a record whose type only a module of a storage server understands.

It has the bytes of the whole key from DUMP, for RESTORE, and the name of its type from TYPE. It is one cell
that is replaced, like a list's, so the later version wins.
"""

from typing import Any

from attrs import define

from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.errors import ProtocolError

OPAQUE = "opaque"
"""The first value of an encoded body."""


@define(eq=False)
class OpaqueBody:
    """The value of one key of a module's type."""

    kind: str
    payload: bytes
    containers: Containers = MEMORY
    made: int = 0
    digest: int = 0
    """Always 0: the record's timestamp identifies the value."""

    def __len__(self) -> int:
        return len(self.payload)

    def apply(self, operation: Any) -> None:
        """Raise ProtocolError: the value is never changed in place."""
        raise ProtocolError(f"a patch of a value of type {self.kind}, which is always replaced")

    def on(self, containers: Containers) -> "OpaqueBody":
        """Copy the value to other containers."""
        return OpaqueBody(self.kind, self.payload, containers)

    def pack(self) -> list[Any]:
        """Encode the body as values for a frame."""
        return [OPAQUE, self.kind, self.payload]


def unpack_opaque(packed: Any) -> OpaqueBody:
    """Decode a body from a frame's values."""
    return OpaqueBody(packed[1], packed[2])
