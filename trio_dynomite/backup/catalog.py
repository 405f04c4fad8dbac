"""Find the backups at a destination, and read them. All functions block, and raise BackupError."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

from trio_dynomite.backup import manifest
from trio_dynomite.backup.destination import Destination, Listed
from trio_dynomite.backup.manifest import SUFFIX, Chunk, Manifest, Part
from trio_dynomite.errors import BackupError
from trio_dynomite.storage.backup_names import time_in
from trio_dynomite.wording import counted

_FAULTS_SHOWN = 10
Catalog = dict[str, Manifest | str]
"""Backups by name, the oldest first. In place of a manifest that cannot be read, it has the reason."""


def listed(destination: Destination) -> dict[str, Listed]:
    """Return the objects of the manifests by the names of their backups, the oldest first."""
    found = sorted(destination.listed().items())
    named = {name.removesuffix(SUFFIX): one for name, one in found if name.endswith(SUFFIX)}
    return {name: one for name, one in named.items() if time_in(name) is not None}


def catalog(destination: Destination, names: Iterable[str] | None = None) -> Catalog:
    """Read all manifests. `names` are those that `listed` has just returned."""
    found: Catalog = {}
    for name in listed(destination) if names is None else names:
        if (data := destination.get(name + SUFFIX)) is not None:  # or it was deleted meanwhile
            try:
                found[name] = manifest.decode(data, f"{destination}/{name}{SUFFIX}")
            except BackupError as why:
                found[name] = str(why)
    return found


def before_loss(backups: Iterable[Manifest], newest: Manifest) -> Manifest | None:
    """Return the backup with the most keys if the newest has lost more than half of them, as by FLUSHALL."""
    largest = max(backups, key=lambda one: (one.keys, one.name), default=newest)
    return largest if largest.keys > 2 * newest.keys else None


def chosen(found: Catalog, name: str, destination: str) -> Manifest:
    """Return the backup with this name. Without one, it is the newest that has keys.

    A cluster that has lost its data, or was flushed, may have made empty backups since."""
    if not found:
        raise BackupError(f"there is no backup in {destination}")
    readable = [one for one in found.values() if isinstance(one, Manifest)]
    choose = f"`backup --list` shows all. Name one, as in {destination}/"
    if not name and len(clusters := sorted({one.cluster for one in readable})) > 1:
        raise BackupError(
            f"{destination} has backups of the clusters {', '.join(clusters)}. {choose}{max(found)}"
        )
    is_guess = not name
    name = name or max([one for one, its in found.items() if isinstance(its, str) or its.keys] or found)
    if name not in found:
        raise BackupError(f"there is no backup {name} in {destination}. {choose}{max(found)}")
    if isinstance(backup := found[name], str):
        raise BackupError(backup)
    if is_guess and (larger := before_loss(readable, backup)):
        raise BackupError(
            f"the newest backup has {counted(backup.keys, 'key')}, but {larger.name} has {larger.keys:,}."
            f" {choose}{larger.name}"
        )
    return backup


def read_chunk(destination: Destination, name: str, chunk: Chunk) -> bytes:
    """Return the bytes of a chunk, which are checked."""
    data = destination.get(name)
    if why := why_incomplete(chunk, None if data is None else len(data)):
        raise BackupError(f"{destination}/{name} {why}")
    assert data is not None
    if Chunk.of(data) != chunk:
        raise BackupError(f"{destination}/{name} is damaged: its checksum is wrong")
    return data


def why_incomplete(chunk: Chunk, size: int | None) -> str:
    """Return what is wrong with a chunk whose object has this size; "" if nothing is."""
    if size is None:
        return "is missing"
    return "" if size == chunk.size else f"has {size:,} bytes instead of {chunk.size:,}"


def verified(destination: Destination, chunks: Mapping[str, Chunk]) -> Iterator[tuple[str, str]]:
    """Read chunks. Yield each name with what is wrong, or with ""."""
    for name, chunk in chunks.items():
        try:
            read_chunk(destination, name, chunk)
        except BackupError as why:
            destination.listed()  # if nothing can be read, that is the error
            yield name, str(why)
        else:
            yield name, ""


def summary(faults: list[str]) -> str:
    """Name the first faults of a backup."""
    more = [f"and {len(faults) - _FAULTS_SHOWN:,} more"] if len(faults) > _FAULTS_SHOWN else []
    return "; ".join([*faults[:_FAULTS_SHOWN], *more])


def download(destination: Destination, part: Part, folder: Path) -> Iterator[int]:
    """Write the files of a part into a folder. Yield the size of each chunk. Also raises OSError."""
    for name, chunks in part.files.items():
        with (folder / name).open("wb") as file:
            for chunk in chunks:
                yield file.write(read_chunk(destination, chunk.name_at(part.node), chunk))
