"""Put keys aside in an RDB file, which `import`, Valkey and Redis 7 load. It is complete after each write."""

from __future__ import annotations

import os
import struct
import tempfile
import time
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.replay import Replay
from trio_dynomite.commands.dump.dump import decode, unsealed
from trio_dynomite.commands.dump.export import FIELD_EXPIRY
from trio_dynomite.commands.dump.rdb import Code, length_bytes, string_bytes
from trio_dynomite.commands.dump.values import HASH, HASH_2, field_bytes
from trio_dynomite.errors import CommandError, MigrationError

RESCUED, CONFLICTS = "rescued", "conflicts"
_END = bytes([Code.END]) + bytes(8)
"""A checksum of 0 is not checked."""


@define(eq=False)
class SavedKeys:
    """A new file that only its owner can read. It is created with its first key."""

    kind: str
    """`RESCUED` or `CONFLICTS`."""
    folder: Path | None
    """None for that of temporary files."""
    path: str = ""
    names: set[bytes] = field(factory=set)

    def add(self, entries: Iterable[Entry]) -> None:
        """Write keys to the disk, except those that it has: servers refuse a key twice.

        Raises MigrationError."""
        try:
            for entry in entries:
                if entry.name not in self.names:
                    self._append(_record_of(entry))
                    self.names.add(entry.name)
            if self.path:
                with open(self.path, "rb") as file:
                    os.fsync(file.fileno())
        except OSError as error:
            raise MigrationError(
                f"keys cannot be saved: {error}; XDG_STATE_HOME chooses the folder"
            ) from None

    def create(self) -> None:
        """Create the file, even without keys. Raises OSError."""
        if not self.path:
            prefix = f"{self.kind}-{time.strftime('%Y%m%d-%H%M%S')}-"
            handle, self.path = tempfile.mkstemp(".rdb", prefix, self.folder)
            with open(handle, "wb") as file:
                file.write(_head(self.kind) + _END)

    def _append(self, data: bytes) -> None:
        self.create()
        with open(self.path, "r+b") as file:
            file.seek(-len(_END), os.SEEK_END)
            file.write(data + _END)


def has_rescued_keys(path: Path) -> bool:
    """Whether a file was written here as `RESCUED`, whatever its name is now. Raises OSError."""
    if not path.is_file():
        return False
    with path.open("rb") as file:
        return file.read(len(_head(RESCUED))) == _head(RESCUED)


def _head(kind: str) -> bytes:
    return (
        b"REDIS0010" + bytes([Code.AUX]) + string_bytes(b"trio-dynomite-keys") + string_bytes(kind.encode())
    )


def _record_of(entry: Entry) -> bytes:
    """A key as the file has it: in the encoding of a node, since that of a source may be newer."""
    payload, replay = entry.payload, Replay(0)
    with suppress(CommandError):  # the value of a module has only one encoding
        replay.put(entry)
        payload = (replay.entry(entry.name) or entry).payload
    code, value = payload[0], unsealed(payload)[0][1:]
    pieces = [bytes([Code.DATABASE]), length_bytes(entry.database)]
    if code == HASH_2:
        fields = decode(payload)[1]
        times = struct.pack(f"<{len(fields)}q", *[expires_ms for _, _, expires_ms in fields])
        pieces += [bytes([Code.AUX]), string_bytes(FIELD_EXPIRY), string_bytes(times)]
        code, value = HASH, b"".join([length_bytes(len(fields)), *map(field_bytes, fields)])
    if entry.expires_ms:
        pieces += [bytes([Code.EXPIRES_MS]), entry.expires_ms.to_bytes(8, "little")]
    return b"".join([*pieces, bytes([code]), string_bytes(entry.key), value])
