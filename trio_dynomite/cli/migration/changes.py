"""The changes of a source, and until when a cluster gives the same result for them. No I/O.

A replica of Redis keeps a key until its primary deletes it. The cluster expires keys by its own clock. So a
change that is late can find its key or a field expired, although it existed when the source made the change.
`Deadlines` knows when that may be.
"""

from math import inf

from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, field_expiries
from trio_dynomite.cli.migration.recorded import Words, with_fixed_expiry
from trio_dynomite.commands import databases
from trio_dynomite.commands.spec import CommandSpec, Gather
from trio_dynomite.data.databases import name_of
from trio_dynomite.topology.partitioner import make

SLOT_OF = make("slots", "{}").slot
DRIFT_MS = 1000
"""How far the clock of a node may be ahead of the cluster's time."""
_NEVER_SENT = (b"RESTORE", b"COPY", b"MSETEX", b"SORT")
"""Their expiry times are not tracked, or they read keys that they do not name."""
_DELETIONS = (b"DEL", b"UNLINK")
_RENAMES = (b"RENAME", b"RENAMENX", b"MOVE")
_CONDITIONS = (b"NX", b"XX", b"KEEPTTL", b"IFEQ")


@define
class Change:
    """A command from the source. Its keys are names, which include their database."""

    end: int
    """The offset after the command."""
    database: int
    words: Words
    keys: list[bytes]
    written: list[bytes]
    """The keys that the command may change."""
    can_be_sent: bool = False
    """Whether the cluster gives the source's result for the same values. Otherwise, its keys are copied."""
    expires_ms: int | None = None
    """The expiry time that it sets."""
    is_relative: bool = False
    """Whether the source gave that time as a duration."""
    is_late: bool = False
    """Whether a write in the cluster may have been made after it."""
    until_ms: float = inf
    """The cluster must have executed it by this time."""

    @property
    def deletes(self) -> bool:
        """Whether it deletes its key."""
        return self.words[0] in _DELETIONS

    @property
    def moves_group(self) -> bool:
        """Whether it can advance a group of a stream. Servers record XREADGROUP as such commands."""
        return self.words[0] == b"XCLAIM" or [word.upper() for word in self.words[:2]] == [
            b"XGROUP",
            b"SETID",
        ]

    @property
    def overwritten(self) -> bytes | None:
        """The key in which it can drop the writes of other clients unseen."""
        name = self.words[0]
        is_store = len(self.keys) > 1 and name not in (b"MOVE", b"PFMERGE")
        return self.written[-1] if self.written and (is_store or name == b"LSET") else None

    @property
    def replaces(self) -> bool:
        """Whether its result is independent of what its key was before."""
        return self.words[0] == b"SET" and not any(word.upper() in _CONDITIONS for word in self.words[3:])


def changes_of(row: CommandSpec, words: Words, database: int, end: int, now_ms: int) -> list[Change]:
    """The changes of a translated command: one for each key if they are independent. Raises CommandError."""
    if words[0] in _DELETIONS:
        parts = [[words[0], key] for key in words[1:]]
    elif words[0] in (b"MSET", b"MSETNX"):
        parts = [[b"SET", key, value] for key, value in zip(words[1::2], words[2::2], strict=False)]
    else:
        row, named = databases.named(row, words, database, int)
        keys = row.keys(named)
        written = {Gather.READS: [], Gather.ALL_BUT_FIRST: keys[:1], Gather.ALL_BUT_LAST: keys[-1:]}
        # Servers record INCRBYFLOAT like this, which would drop the increments of other clients.
        may_count = words[0] == b"SET" and b"KEEPTTL" in map(bytes.upper, words[3:])
        # Modules differ in what the same command does. valkey-json's JSON.SET even clears an expiry time.
        can_be_sent = words[0] not in _NEVER_SENT and not may_count and row.data_type is None
        fixed, time_ms, is_relative = with_fixed_expiry(words, now_ms)
        changed = written.get(row.gather, keys)
        return [Change(end, database, fixed, keys, changed, can_be_sent, time_ms, is_relative)]
    names = [[name_of(database, part[1])] for part in parts]
    # A deletion is not sent: it may be an expiry or an eviction, or a move to another server.
    return [
        Change(end, database, part, keys, keys, part[0] == b"SET")
        for part, keys in zip(parts, names, strict=True)
    ]


@define(eq=False)
class Deadlines:
    """For each key, a time before which the cluster has the source's value. It may be too early."""

    _keys: dict[bytes, int] = field(factory=dict)
    _fields: dict[bytes, int] = field(factory=dict)
    """The earliest expiry time of a field of a hash."""

    def until_ms(self, change: Change) -> float:
        """The time by which the cluster must execute a change."""
        if change.replaces:
            return inf
        # HDEL is how the source reports expired fields, and has the same result if they are gone already.
        tables = [self._keys] if change.words[0] == b"HDEL" else [self._keys, self._fields]
        return min([table.get(key, inf) for table in tables for key in change.keys]) - DRIFT_MS

    def note_change(self, change: Change) -> None:
        """Note a change that is sent to the cluster."""
        name, key, time_ms = change.words[0], change.keys[0], change.expires_ms
        if change.replaces:
            self.forget(key)
        if name == b"PERSIST":
            self._keys.pop(key, None)
        elif name in _RENAMES:
            for table in (self._keys, self._fields):
                moved = table.pop(key, None)
                table.pop(change.keys[1], None)
                if moved is not None:
                    table[change.keys[1]] = moved
        elif time_ms is not None and name.startswith(b"H"):
            self._fields[key] = min(time_ms, self._fields.get(key, time_ms))
        elif time_ms is not None:
            self._keys[key] = time_ms

    def note_entry(self, entry: Entry) -> None:
        """Note a key that is written as a whole."""
        name = entry.name
        self.forget(name)
        if entry.expires_ms:
            self._keys[name] = entry.expires_ms
        if times := [time_ms for time_ms in field_expiries(entry) if time_ms]:
            self._fields[name] = min(times)

    def doubt(self, key: bytes) -> None:
        """Note a key whose value in the cluster may not be that of the source."""
        self._keys[key] = 0

    def forget(self, key: bytes) -> None:
        """Note a key that is deleted."""
        self._keys.pop(key, None)
        self._fields.pop(key, None)
