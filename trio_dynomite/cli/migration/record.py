"""What earlier imports have copied into a cluster: a digest of each key's value at the source, in a file.

With it, a later `import --follow` knows which keys the source has changed since, and leaves the others as the
cluster's applications have left them.
"""

import json
import os
import sqlite3
from collections.abc import Iterable, Iterator, Mapping
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from attrs import define, field

from trio_dynomite.cli.migration.cluster_ids import ClusterIds
from trio_dynomite.cli.migration.comparison import Digest
from trio_dynomite.cli.migration.server import now_ms
from trio_dynomite.cli.migration.target import Target

UNKNOWN: Digest = (b"", 0)
"""Stands for a value that the import may not have written, or not completely. It equals no other digest."""
TWICE: Digest = (b"twice", 0)
"""Like `UNKNOWN`, for a key that both sides have changed to the same value."""
LOST: Digest = (b"lost", 0)
"""Like `UNKNOWN`, for a value that the cluster may have lost."""
AFTER_LOSS: Digest = (b"after loss", 0)
"""Like `UNKNOWN`, for a key that was `LOST`, and of which the cluster had another value than the source."""
_PAGE = 1000
_BUSY_S = 30.0
_SOON_MS = 60_000
_TABLES = """
PRAGMA synchronous = OFF;
CREATE TABLE IF NOT EXISTS copied (db, key, digest, expires_ms, source, PRIMARY KEY (db, key)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS sources (id INTEGER PRIMARY KEY, runs);
CREATE TABLE IF NOT EXISTS nodes (run_id PRIMARY KEY, flushes);
CREATE TABLE IF NOT EXISTS marks (mark PRIMARY KEY);
CREATE TABLE IF NOT EXISTS losses (id PRIMARY KEY);
CREATE TABLE IF NOT EXISTS offsets (history PRIMARY KEY, reached);
"""
_PUT = """
INSERT INTO copied VALUES (?, ?, ?, ?, ?) ON CONFLICT (db, key) DO UPDATE
SET digest = excluded.digest, expires_ms = excluded.expires_ms, source = coalesce(excluded.source, source)
"""
"""A key from a file keeps the running source that it had."""
_PUT_OFFSET = """
INSERT INTO offsets VALUES (?, ?) ON CONFLICT (history) DO UPDATE SET reached = max(reached, excluded.reached)
"""


def path_of(ids: ClusterIds) -> Path | None:
    """Where the record of a cluster is; None without any id. It may have got its name before the cluster."""
    if not ids.name:
        return None
    folder = Path(os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state"), "trio-dynomite")
    own = folder / f"import-{ids.name}.db"
    for path in [own, *sorted(folder.glob("import-*.db"))]:
        address = f"{path.absolute().as_uri()}?mode=rw"  # does not create it
        with suppress(sqlite3.Error), closing(sqlite3.connect(address, uri=True, timeout=_BUSY_S)) as file:
            if ids.has_any(_marks_in(file)):
                return path
    return own


def _marks_in(file: sqlite3.Connection) -> set[str]:
    return {mark for (mark,) in file.execute("SELECT mark FROM marks")}


@define(eq=False)
class Record:
    """The digests by database and key. Its methods raise sqlite3.Error."""

    _file: sqlite3.Connection
    path: Path | None = None
    """Where the file is, unless it is a temporary one."""
    runs: set[str] = field(factory=set)
    """The `Running.runs` of the present source when it was last known to have all that was copied."""
    source: int | None = None
    """The number of the running source that is copied now."""
    _unsaved: dict[tuple[int, bytes], Digest | None] = field(factory=dict)
    """Transactions are short, since several sources may be imported at once."""

    @classmethod
    def at(cls, path: Path | None) -> Record:
        """Open or create the file; without a path, a temporary one. Also raises OSError."""
        if path is not None:
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            path.touch(mode=0o600)
        file = sqlite3.connect(path or "", timeout=_BUSY_S)
        try:
            file.executescript(_TABLES)
        except sqlite3.Error:
            file.close()
            raise
        return cls(file, path)

    def close(self) -> None:
        """Save and close."""
        try:
            self.save()
        finally:
            self._file.close()

    def get(self, database: int, key: bytes) -> Digest | None:
        """The digest of the source's value when the key was last copied."""
        if (database, key) in self._unsaved:
            return self._unsaved[database, key]
        query = "SELECT digest, expires_ms FROM copied WHERE db = ? AND key = ?"
        row: Digest | None = self._file.execute(query, (database, key)).fetchone()
        return row

    def is_of_another_source(self, database: int, key: bytes) -> bool:
        """Whether the file has a key from another server, or from this one before it lost its data."""
        query = "SELECT 1 FROM copied WHERE db = ? AND key = ? AND source != ?"
        return self._file.execute(query, (database, key, self.source)).fetchone() is not None

    @property
    def is_empty(self) -> bool:
        """Whether the file has no key of any source."""
        return self._file.execute("SELECT 1 FROM copied").fetchone() is None

    def put(self, database: int, key: bytes, digest: Digest | None) -> None:
        """Note that the cluster has got a value of the source, or with None, its deletion."""
        self._unsaved[database, key] = digest
        if len(self._unsaved) >= _PAGE:
            self.save()

    def save(self) -> None:
        """Write all notes to the file."""
        rows = [(*place, *digest, self.source) for place, digest in self._unsaved.items() if digest]
        gone = [place for place, digest in self._unsaved.items() if digest is None]
        with self._file:
            self._file.executemany(_PUT, rows)
            self._file.executemany("DELETE FROM copied WHERE db = ? AND key = ?", gone)
        self._unsaved.clear()

    def sources(self) -> list[tuple[int, set[str]]]:
        """The number and the `runs` of each earlier source, from the latest on."""
        rows = self._file.execute("SELECT id, runs FROM sources ORDER BY id DESC")
        return [(number, set(json.loads(runs))) for number, runs in rows]

    def note_runs(self, runs: Iterable[str]) -> None:
        """Set `runs`. If there is no present source, add one."""
        self.save()
        self.runs = set(runs)
        with self._file:
            row = self.source, json.dumps([*self.runs])
            self.source = self._file.execute("REPLACE INTO sources VALUES (?, ?)", row).lastrowid

    def sample(self) -> dict[int, list[bytes]]:
        """Random keys of the present source that do not expire soon, by database."""
        self.save()
        query = (
            "SELECT db, key FROM copied WHERE source = ? AND (expires_ms = 0 OR expires_ms > ?)"
            " ORDER BY random() LIMIT ?"
        )
        found: dict[int, list[bytes]] = {}
        for database, key in self._file.execute(query, (self.source, now_ms() + _SOON_MS, _PAGE)):
            found.setdefault(database, []).append(key)
        return found

    def keys(self, database: int, *, of_any_source: bool = False) -> Iterator[list[bytes]]:
        """The keys that came from the present source, in pieces. Keys may be `put` in between."""
        self.save()
        query = "SELECT key FROM copied WHERE db = ? AND key >= ? AND (? OR source = ?) ORDER BY key LIMIT ?"
        first = b""
        while rows := self._file.execute(
            query, (database, first, of_any_source, self.source, _PAGE)
        ).fetchall():
            yield [key for (key,) in rows]
            first = rows[-1][0] + b"\0"

    def offsets(self) -> dict[str, int]:
        """How far each history of a source was copied, by its replication id."""
        return dict(self._file.execute("SELECT * FROM offsets"))

    def note_offsets(self, offsets: Iterable[tuple[str, int]]) -> None:
        """Add to `offsets`."""
        with self._file:
            self._file.executemany(_PUT_OFFSET, offsets)

    async def new_losses(self, target: Target) -> set[str]:
        """The `Target.losses` that are not noted yet. Keeps the cluster's latest ids, for `path_of`."""
        losses = await target.losses()
        if target.ids.marks != _marks_in(self._file):
            with self._file:
                self._file.execute("DELETE FROM marks")
                self._file.executemany("INSERT INTO marks VALUES (?)", [(one,) for one in target.ids.marks])
        return losses - {one for (one,) in self._file.execute("SELECT id FROM losses")}

    async def note_losses(self, target: Target) -> bool:
        """Vouch for no key if the cluster may have lost writes. Returns whether that has just been found.

        A difference from the record is then no proof of an application's write. Also raises
        MigrationError."""
        losses = await self.new_losses(target)
        self.save()
        if is_affected := bool(losses) and not self.is_empty:
            with self._file:
                self._file.execute("UPDATE copied SET digest = ?, expires_ms = ?", LOST)
            # The cluster may also have lost the deletions of keys.
            add = (
                "INSERT OR IGNORE INTO copied VALUES (?, ?, ?, ?, coalesce(?, (SELECT max(id) FROM sources)))"
            )
            for database in await target.used_databases():
                async for keys in target.keys(database):
                    with self._file:
                        self._file.executemany(add, [(database, key, *LOST, self.source) for key in keys])
        with self._file:
            self._file.executemany("REPLACE INTO losses VALUES (?)", [(one,) for one in losses])
        return is_affected

    async def forget_flushed(self, target: Target) -> None:
        """Forget the databases that were emptied, as after a rehearsal. Also raises MigrationError.

        Keys that applications have deleted one by one must stay deleted, even if none is left."""
        before = {run: json.loads(text) for run, text in self._file.execute("SELECT * FROM nodes")}
        now = {run: _flushes_in(facts) for run, facts in target.nodes.items()}
        if now == before:
            return
        is_all = any(flushes[0] > before.get(run, [0])[0] for run, flushes in now.items())
        # Neither FLUSHDB nor a node that has started anew shows which databases were emptied.
        emptied = [
            (database,)
            for database in target.databases
            if is_all or not await _has_any(target, database, self.keys(database, of_any_source=True))
        ]
        with self._file:
            self._file.executemany("DELETE FROM copied WHERE db = ?", emptied)
            self._file.execute("DELETE FROM nodes")
            rows = [(run, json.dumps(flushes)) for run, flushes in now.items()]
            self._file.executemany("INSERT INTO nodes VALUES (?, ?)", rows)


@define
class FlushWatch:
    """Notices a flush while an import runs. The record then has keys that the cluster lacks."""

    _seen: dict[str, list[int]] = field(factory=dict)

    def has_found(self, target: Target) -> bool:
        """Whether a node has taken part in a flush since the last call."""
        before, self._seen = self._seen, {run: _flushes_in(facts) for run, facts in target.nodes.items()}
        pairs = [zip(before[run], now, strict=True) for run, now in self._seen.items() if run in before]
        return any([earlier < later for pair in pairs for earlier, later in pair])


def _flushes_in(facts: Mapping[str, str]) -> list[int]:
    """Two numbers that grow when a node takes part in FLUSHALL, and in FLUSHDB."""
    return [int(facts.get(f"{name}_steps", 0)) for name in ("flushall", "flushdb")]


async def _has_any(target: Target, database: int, pieces: Iterable[list[bytes]]) -> bool:
    for keys in pieces:
        replies: list[Any] = await target.execute(database, [("EXISTS", key) for key in keys])
        if any(replies):
            return True
    return False
