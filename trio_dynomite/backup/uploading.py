"""Send files in chunks, at a limited rate. Threads read and send; one chunk is in memory at a time."""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import trio
from attrs import define, field

from trio_dynomite.backup import catalog
from trio_dynomite.backup.addresses import opened
from trio_dynomite.backup.destination import Destination
from trio_dynomite.backup.manifest import PARTS, Chunk
from trio_dynomite.backup.patience import Say

CHUNK_BYTES = 8 << 20
Hashed = dict[tuple[str, int, int, int], list[Chunk]]
"""The chunks of files, by their name, inode, size and time. RocksDB's tables keep these in a checkpoint."""


async def in_thread[T](work: Callable[..., T], *arguments: object) -> T:
    """A destination may hang, and must not hold up a stop."""
    return await trio.to_thread.run_sync(partial(work, *arguments), abandon_on_cancel=True)


@define(eq=False)
class Known:
    """What a node remembers of its earlier parts, including those that have failed."""

    hashed: Hashed = field(factory=dict)
    """Of its last complete part."""
    sent: set[Chunk] = field(factory=set)
    since: tuple[str, float] = ("", 0.0)
    """The destination of `sent`, and the time of the last manifest before them."""


@define(eq=False)
class Upload:
    """The files of one part."""

    node: str
    rate: int
    """Bytes a second that are read."""
    known: Known
    total: int = 0
    done: int = 0
    sent: int = 0
    """The bytes that the destination has lacked."""
    _present: set[Chunk] = field(factory=set)

    async def send(self, folder: Path, address: str, say: Say) -> dict[str, list[Chunk]]:
        """Send the files of a folder, and return their chunks. Raises BackupError and OSError."""
        destination = await in_thread(opened, address, say)
        self._present = await in_thread(self._found_at, destination)
        hashed: Hashed = {}
        files = await in_thread(_files_in, folder)
        self.total = sum([size for _, _, size, _ in files])
        for file in files:
            name, _, size, _ = file
            if (chunks := self.known.hashed.get(file)) is not None and self._present.issuperset(chunks):
                self.done += size
            else:
                chunks = [
                    await self._send(destination, folder / name, at) for at in range(0, size, CHUNK_BYTES)
                ]
            hashed[file] = chunks
        self.known.hashed = hashed
        return {file[0]: chunks for file, chunks in hashed.items()}

    def _found_at(self, destination: Destination) -> set[Chunk]:
        """Something may have overwritten a chunk that is newer than all manifests. So it is sent again,
        unless this node has written it for a backup that has failed."""
        until_s = max([one.written_s for one in catalog.listed(destination).values()], default=0.0)
        if self.known.since != (since := (str(destination), until_s)):
            self.known.since, self.known.sent = since, set()
        objects = destination.listed(f"{PARTS}/{self.node}").items()
        found = {
            Chunk(name.rpartition("/")[2], one.size): one for name, one in objects if not one.is_archived
        }
        return {chunk for chunk, one in found.items() if one.written_s <= until_s or chunk in self.known.sent}

    async def _send(self, destination: Destination, path: Path, at: int) -> Chunk:
        def send() -> Chunk:
            with path.open("rb") as file:
                file.seek(at)
                chunk = Chunk.of(data := file.read(CHUNK_BYTES))
            if chunk not in self._present:
                destination.put(chunk.name_at(self.node), data)
                self.known.sent.add(chunk)
                self.sent += chunk.size
            return chunk

        began_s = trio.current_time()
        chunk = await in_thread(send)
        self.done += chunk.size
        await trio.sleep_until(began_s + chunk.size / self.rate)
        return chunk


def _files_in(folder: Path) -> list[tuple[str, int, int, int]]:
    found = [(path.name, path.stat()) for path in sorted(folder.iterdir())]
    return [(name, facts.st_ino, facts.st_size, facts.st_mtime_ns) for name, facts in found]
