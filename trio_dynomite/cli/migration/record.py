"""What earlier imports have copied into a cluster: a digest of each key's value at the source, in a file.

With it, a later `import --follow` knows which keys the source has changed since, and leaves the others as the
cluster's applications have left them.
"""

from __future__ import annotations

import json
import os
import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, TypeAlias

from attrs import define, field

from trio_dynomite.cli.migration.comparison import Digest
from trio_dynomite.cli.migration.target import Target

Lineage: TypeAlias = Sequence[Sequence[str]]
"""For each server of a source: its run id (for a replica, its replication id), then its replication ids."""
UNKNOWN: Digest = (b"", 0)
"""Stands for a value that the import may not have written completely. It equals no other digest."""
_PAGE = 1000
_BUSY_S = 30.0
_TABLES = """
PRAGMA synchronous = OFF;
CREATE TABLE IF NOT EXISTS copied (db, key, digest, expires_ms, source, PRIMARY KEY (db, key)) WITHOUT ROWID;
CREATE TABLE IF NOT EXISTS sources (id INTEGER PRIMARY KEY, lineage);
CREATE TABLE IF NOT EXISTS nodes (run_id PRIMARY KEY, flushes);
CREATE TABLE IF NOT EXISTS offsets (history PRIMARY KEY, offset);
"""


def path_of(cluster_id: str) -> Path:
    """Where the record of a cluster is."""
    state = os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state")
    return Path(state) / "trio-dynomite" / f"import-{cluster_id}.db"


def continues(before: Lineage, now: Lineage) -> bool:
    """Whether each server still runs, or has handed its data to a successor."""
    ids = {one for server in now for one in server}
    return bool(before) and all(not ids.isdisjoint(server) for server in before)


@define(eq=False)
class Record:
    """The digests by database and key. Its methods raise sqlite3.Error."""

    _file: sqlite3.Connection
    _source: int | None = None
    """The running source that is copied now."""
    _unsaved: dict[tuple[int, bytes], Digest | None] = field(factory=dict)
    """Transactions are short, since several sources may be imported at once."""
    _offsets: dict[str, int] = field(factory=dict)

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
        return cls(file)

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
        """Whether a key was copied from a server that the present source does not continue."""
        query = "SELECT 1 FROM copied WHERE db = ? AND key = ? AND source != ?"
        return self._file.execute(query, (database, key, self._source)).fetchone() is not None

    def note_offset(self, history: str, offset: int) -> None:
        """Note up to where the cluster may have the writes of a replication id. 0 forgets them."""
        self._offsets[history] = offset

    def is_ahead_of(self, facts: Mapping[str, str]) -> bool:
        """Whether the cluster has writes that a server lacked when it restarted or became a primary."""
        self.save()
        query = "SELECT 1 FROM offsets WHERE history = ? AND offset >= ?"
        start = facts.get("master_replid2"), max(1, int(facts.get("second_repl_offset", 0)))
        return self._file.execute(query, start).fetchone() is not None

    def put(self, database: int, key: bytes, digest: Digest | None) -> None:
        """Note that the cluster has got a value of the source, or with None, its deletion."""
        self._unsaved[database, key] = digest
        if len(self._unsaved) >= _PAGE:
            self.save()

    def save(self) -> None:
        """Write all notes to the file."""
        rows = [(*place, *digest, self._source) for place, digest in self._unsaved.items() if digest]
        gone = [place for place, digest in self._unsaved.items() if digest is None]
        with self._file:
            self._file.executemany("REPLACE INTO copied VALUES (?, ?, ?, ?, ?)", rows)
            self._file.executemany("DELETE FROM copied WHERE db = ? AND key = ?", gone)
            self._file.executemany("REPLACE INTO offsets VALUES (?, ?)", self._offsets.items())
        self._unsaved.clear()
        self._offsets.clear()

    def note_source(self, lineage: Lineage, *, is_same: bool = False) -> None:
        """Note the source that is copied. It inherits the keys of the earlier source that it continues.

        With `is_same`, it inherits those of the present one, with which it has just been compared."""
        self.save()
        known = self._file.execute("SELECT id, lineage FROM sources ORDER BY id DESC").fetchall()
        earlier = next((id_ for id_, text in known if continues(json.loads(text), lineage)), None)
        with self._file:
            row = self._source if is_same else earlier, json.dumps(lineage)
            self._source = self._file.execute("REPLACE INTO sources VALUES (?, ?)", row).lastrowid

    def keys(self, database: int, *, of_any_source: bool = False) -> Iterator[list[bytes]]:
        """The keys that came from the present source, in pieces. Keys may be `put` in between."""
        self.save()
        query = "SELECT key FROM copied WHERE db = ? AND key >= ? AND (? OR source = ?) ORDER BY key LIMIT ?"
        first = b""
        while rows := self._file.execute(
            query, (database, first, of_any_source, self._source, _PAGE)
        ).fetchall():
            yield [key for (key,) in rows]
            first = rows[-1][0] + b"\0"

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


def _flushes_in(facts: Mapping[str, str]) -> list[int]:
    """How often a node has run FLUSHALL, and FLUSHDB."""
    lines = [facts.get(f"cmdstat_{name}", "calls=0") for name in ("flushall", "flushdb")]
    return [int(line.partition(",")[0].removeprefix("calls=")) for line in lines]


async def _has_any(target: Target, database: int, pieces: Iterable[list[bytes]]) -> bool:
    for keys in pieces:
        replies: list[Any] = await target.execute(database, [("EXISTS", key) for key in keys])
        if any(replies):
            return True
    return False
