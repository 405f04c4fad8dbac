"""The manifest of a backup: JSON that lists all its chunks, with a checksum of its own."""

from collections.abc import Iterator
from hashlib import sha256
from typing import Annotated, NamedTuple

import msgspec

from trio_dynomite.errors import BackupError

FORMAT = 1
SUFFIX, PARTS = ".json", "parts"
_Name = Annotated[str, msgspec.Meta(pattern=r"^(?!\.\.?$)[^/\x00]+$")]
"""It becomes a part of a path."""


class Chunk(NamedTuple):
    """A piece of a file."""

    sha256: _Name
    size: int

    @classmethod
    def of(cls, data: bytes) -> Chunk:
        """Return the chunk with these bytes."""
        return cls(sha256(data).hexdigest(), len(data))

    def name_at(self, node: str) -> str:
        """Return its name in the destination."""
        return f"{PARTS}/{node}/{self.sha256}"


class Part(msgspec.Struct, frozen=True, kw_only=True):
    """What one node has sent."""

    node: _Name
    spans: list[tuple[int, int]]
    """The first and last position of its ranges on the ring. Its files may have other keys, too."""
    keys: int
    """About as many were there."""
    files: dict[_Name, list[Chunk]]

    def chunks(self) -> Iterator[tuple[str, Chunk]]:
        """Iterate over its chunks, with their names."""
        return ((one.name_at(self.node), one) for chunks in self.files.values() for one in chunks)


class Manifest(msgspec.Struct, frozen=True, kw_only=True):
    """One backup of a cluster."""

    name: str
    """The time at which it began."""
    cluster: str
    cluster_id: str
    """One of `leading.ids_of`."""
    version: str
    parts: list[Part]
    commit_logs: list[bytes]
    """Their elements."""
    unread: list[str]
    """The datacenters that did not answer. Their latest writes may be missing."""

    @property
    def keys(self) -> int:
        """About the number of keys."""
        return sum([part.keys for part in self.parts])

    @property
    def chunks(self) -> dict[str, Chunk]:
        """All chunks by name."""
        return {name: chunk for part in self.parts for name, chunk in part.chunks()}

    @property
    def size(self) -> int:
        """The bytes of its chunks."""
        return sum([chunk.size for chunk in self.chunks.values()])


class _Sealed(msgspec.Struct):
    format: int
    sha256: str
    backup: msgspec.Raw


def encode(manifest: Manifest) -> bytes:
    """Encode a manifest."""
    data = msgspec.json.encode(manifest)
    return msgspec.json.encode(_Sealed(FORMAT, sha256(data).hexdigest(), msgspec.Raw(data)))


def decode(data: bytes, where: str) -> Manifest:
    """Decode the manifest that is stored at `where`. Raises BackupError."""
    try:
        sealed = msgspec.json.decode(data, type=_Sealed)
        if sealed.format != FORMAT:
            raise BackupError(f"{where} has format {sealed.format}, and this version reads {FORMAT}")
        if sha256(sealed.backup).hexdigest() != sealed.sha256:
            raise BackupError(f"{where} is damaged: its checksum is wrong")
        return msgspec.json.decode(sealed.backup, type=Manifest)
    except (ValueError, RecursionError) as why:
        raise BackupError(f"{where} is damaged: {why}") from None
