"""Open the files of Redis and Valkey in any format."""

from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from mmap import ACCESS_READ, mmap
from pathlib import Path

from trio_dynomite.cli.migration.aof_file import AppendOnly, parts_of
from trio_dynomite.cli.migration.entries import Item
from trio_dynomite.cli.migration.rdb_file import RdbFile, has_checksum, is_rdb, verify
from trio_dynomite.errors import MigrationError, ProtocolError


@contextmanager
def mapped(path: Path) -> Iterator[bytes | mmap]:
    """The content of a file, mapped into memory. Raises MigrationError."""
    try:
        with path.open("rb") as file:
            if not path.stat().st_size:
                yield b""
                return
            with mmap(file.fileno(), 0, access=ACCESS_READ) as data:
                yield data
    except OSError as error:
        raise MigrationError(f"{path} cannot be read: {error.strerror}") from None


@contextmanager
def opened(path: Path, now_ms: int, *, may_be_cut: bool) -> Iterator[Iterable[Item]]:
    """The items of a `dump.rdb`, an append-only file, or its directory. The file is checked first.

    Raises MigrationError."""
    with ExitStack() as stack:
        if path.is_dir() or path.suffix == ".manifest":
            parts = [(part.name, stack.enter_context(mapped(part))) for part in _parts(path)]
            yield AppendOnly(parts, now_ms, may_be_cut).items()
            return
        data = stack.enter_context(mapped(path))
        if data[:1] in (b"*", b"#") or _is_followed(data):
            yield AppendOnly([(path.name, data)], now_ms, may_be_cut).items()
            return
        verify(data)
        yield RdbFile(data)


def _is_followed(data: bytes | mmap) -> bool:
    """Whether commands follow after a snapshot."""
    if not is_rdb(data) or has_checksum(data):
        return False
    file = RdbFile(data)
    for _ in file:
        pass
    return data[file.at : file.at + 1] in (b"*", b"#")


def _parts(path: Path) -> list[Path]:
    manifests = [path] if path.is_file() else sorted([*path.glob("*.manifest"), *path.glob("*/*.manifest")])
    if len(manifests) != 1:
        found = (
            "no manifest of an append-only file" if not manifests else "several manifests: name one of them"
        )
        raise MigrationError(f"{path} has {found}")
    (manifest,) = manifests
    try:
        names = parts_of(manifest.read_text())
    except (OSError, ValueError, ProtocolError) as error:
        raise MigrationError(f"{manifest} cannot be read: {error}") from None
    if not names:
        raise MigrationError(f"{manifest} lists no files")
    return [manifest.parent / name for name in names]
