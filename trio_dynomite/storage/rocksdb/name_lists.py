"""Lists of names that may be too long for memory. They overflow into a file without a name.

Each overflow appends one piece for each list. A piece begins with the place and size of the one before it, so
memory has only those of the last. The file ends with its object, or with the process.
"""

import os
import tempfile
import weakref
from contextlib import suppress
from struct import Struct

import msgspec

from trio_dynomite.errors import UnreadableError
from trio_dynomite.storage.contract import NameLists

_LINK = Struct("<QQ")
_NO_LINK = bytes(_LINK.size)
_MEMORY_BYTES, _NAME_BYTES = 8 << 20, 50
"""The most memory for names, and what each takes besides its own bytes."""
_pack = msgspec.msgpack.Encoder().encode
_unpack = msgspec.msgpack.Decoder(list[bytes]).decode


class DiskNameLists(NameLists):
    """Only the latest names are in memory, and the others in a file in a directory."""

    def __init__(self, folder: str) -> None:
        super().__init__()
        self._folder = folder
        self._links: dict[int, bytes] = {}
        """Where the last piece of each list is."""
        self._fd = -1
        self._end = self._bytes = 0

    def add(self, number: int, name: bytes) -> None:
        """As in `NameLists`."""
        super().add(number, name)
        self._bytes += _NAME_BYTES + len(name)
        if self._bytes > _MEMORY_BYTES:
            self._bytes = 0
            with suppress(OSError):  # on a full disk, the names stay in memory until the next attempt
                self._overflow()

    def _overflow(self) -> None:
        if self._fd < 0:
            with tempfile.TemporaryFile(dir=self._folder) as file:
                self._fd = os.dup(file.fileno())
            weakref.finalize(self, os.close, self._fd)
        pieces, links = bytearray(), {}
        for number, names in self._lists.items():
            piece = self._links.get(number, _NO_LINK) + _pack(names)
            links[number] = _LINK.pack(self._end + len(pieces), len(piece))
            pieces += piece
        if os.pwrite(self._fd, pieces, self._end) == len(pieces):
            self._end += len(pieces)
            self._links |= links
            self._lists = {}

    def names(self, number: int) -> list[bytes]:
        """As in `NameLists`."""
        pieces, link = [super().names(number)], self._links.get(number, _NO_LINK)
        while link != _NO_LINK:
            at, size = _LINK.unpack(link)
            try:
                piece = os.pread(self._fd, size, at)
                pieces.append(_unpack(piece[_LINK.size :]))
            except (OSError, msgspec.DecodeError) as why:
                raise UnreadableError(f"a temporary file in {self._folder}: {why}") from None
            link = piece[: _LINK.size]
        return [name for names in reversed(pieces) for name in names]
