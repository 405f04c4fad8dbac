"""Replace and delete keys of a cluster that applications may use already, and find out what that drops.

A value that the import cannot have left there (`ledger.py`) was written by another client. A script returns
the value that it replaces, so that no write can come in between.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any

from attrs import define, field

from trio_dynomite.cli.migration.changes import DRIFT_MS
from trio_dynomite.cli.migration.comparison import is_alike
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.large import LARGE_BYTES
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.outcome import SHOWN, ReportedKey, named
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.data.databases import name_of

_SWAP = (
    "local held = {redis.call('DUMP', KEYS[1]), redis.call('PEXPIRETIME', KEYS[1])}"
    " if #ARGV > 0 then redis.call(unpack(ARGV)) end return held"
)
"""Executes the command in its arguments, and returns what the first key was before."""
_SWAPPED_BYTES = 1 << 20
"""From this size on, a value is written in pieces after the check, since the script would block a node."""
_WRITTEN = "{} although another client had written it in the cluster"
_PRESENT = (
    "{} although the cluster had a value before this import; if an earlier import wrote it, --replace"
    " accepts that"
)
_UNREADABLE = "{} although the cluster does not show whether another client had written it"


@define(eq=False)
class Replacer:
    """Writes whole keys. Its methods raise MigrationError."""

    target: Target
    ledger: Ledger
    warn: Callable[[str], object]
    tolerance_ms: int = 0
    """By how much two readings of one expiry time can differ at the source."""
    overwritten: dict[tuple[int, bytes], str] = field(factory=dict)
    """The keys whose value was not that of the import, by database and key, with the reason."""
    present: set[bytes] = field(factory=set)
    """The names of the keys that the cluster had before, and that are not replaced yet."""

    async def note_present_keys(self, *, are_imported: bool) -> None:
        """Note the keys that the cluster has before the copy. With `are_imported`, they count as our own."""
        for database in await self.target.used_databases():
            async for keys in self.target.keys(database):
                self.present.update([name_of(database, key) for key in keys])
                for key, held in (await self._read(database, keys) if are_imported else {}).items():
                    self.ledger.put(name_of(database, key), None if isinstance(held, ClientError) else held)

    def unseen(self, database: int) -> Iterator[list[bytes]]:
        """The keys that this import has written and that no scan has found, in pieces."""
        for keys in self.ledger.unseen(database):
            yield [key for key in keys if name_of(database, key) not in self.present]

    async def put(self, entries: Sequence[Entry]) -> None:
        """Write keys of one database."""
        await self.replace(entries[0].database, {entry.key: entry for entry in entries})

    async def replace(self, database: int, values: Mapping[bytes, Entry | None]) -> int:
        """Give keys the source's values; None deletes. Returns how many the source had changed."""
        changed, new = {}, []
        for key, entry in values.items():
            name = name_of(database, key)
            last = self.ledger.get(name)
            if self._is_unchanged(name, last, entry):  # whatever others have written can stay
                self._note(database, key, entry)
            elif entry and last is None and len(entry.payload) < LARGE_BYTES:
                new.append(entry)
            else:
                changed[key] = entry
        count = len(changed) + len(new)
        # Most keys do not exist yet, which RESTORE checks by itself.
        for entry, reply in zip(
            new, await self.target.execute(database, [_restore(one) for one in new]), strict=True
        ):
            if isinstance(reply, ClientError):
                changed[entry.key] = entry
            else:
                self._note(database, entry.key, entry)
        await self._overwrite(database, changed)
        return count

    def _is_unchanged(self, name: bytes, last: Entry | None, entry: Entry | None) -> bool:
        if self.ledger.is_in_doubt(name):
            return False
        if last is None or entry is None:
            return last is entry
        return is_alike(last, entry, self.target.now_ms, self.tolerance_ms, is_exact=True)

    async def _overwrite(self, database: int, values: Mapping[bytes, Entry | None]) -> None:
        # The reply of the script can get lost, and with it the value. So that is read before, too.
        swaps: dict[bytes, Request] = {}
        rest: list[bytes] = []
        for key, held in (await self._read(database, list(values))).items():
            entry = values[key]
            if entry is None and (held is None or self._is_renewed(name_of(database, key), held)):
                self._note(database, key, None)
                continue
            self.check(database, key, held, entry)
            if entry and len(entry.payload) >= (LARGE_BYTES if held is None else _SWAPPED_BYTES):
                rest.append(key)
            else:
                swaps[key] = swap([key], ("DEL", key) if entry is None else (*_restore(entry), "REPLACE"))
        for key, reply in zip(swaps, await self.target.execute(database, list(swaps.values())), strict=True):
            if isinstance(reply, ClientError):  # too large for one command, or scripts are forbidden
                rest.append(key)
            else:
                self.check(database, key, held_in(database, key, reply), values[key])
                self._note(database, key, values[key])
        await self.target.put([entry for entry in map(values.get, rest) if entry])
        await self.target.delete(database, [key for key in rest if values[key] is None])
        for key in rest:
            if (database, key) not in self.target.refused:
                self.ledger.put(name_of(database, key), values[key])
                self.present.discard(name_of(database, key))

    def _is_renewed(self, name: bytes, held: Entry | ClientError) -> bool:
        """Whether a key has only expired at the source, while another client has given it more time."""
        last, soon_ms = self.ledger.get(name), self.target.now_ms + DRIFT_MS
        if last is None or not 0 < last.expires_ms <= soon_ms or isinstance(held, ClientError):
            return False
        return not self._is_among(held, self.ledger.possible(name))

    async def read(self, database: int, key: bytes) -> Entry | ClientError | None:
        """The value that the cluster has."""
        return (await self._read(database, [key]))[key]

    async def _read(self, database: int, keys: Sequence[bytes]) -> dict[bytes, Entry | ClientError | None]:
        # A script runs on the key's primary, which has all earlier writes at every level.
        replies = await self.target.execute(database, [swap([key], ()) for key in keys])
        found = dict(zip(keys, replies, strict=True))
        refused = [key for key, reply in found.items() if isinstance(reply, ClientError)]
        requests = [(command, key) for key in refused for command in ("DUMP", "PEXPIRETIME")]
        replies = await self.target.execute(database, requests)
        found |= dict(zip(refused, zip(replies[::2], replies[1::2], strict=True), strict=True))
        return {key: held_in(database, key, reply) for key, reply in found.items()}

    def check(
        self,
        database: int,
        key: bytes,
        held: Entry | ClientError | None,
        new: Entry | None,
        own: Iterable[Entry | None] = (),
    ) -> None:
        """Report a key that changes from `held` to `new`, unless `held` is in the ledger or in `own`."""
        name = name_of(database, key)
        if isinstance(held, ClientError):
            if database not in self.target.databases:
                return
            why = _UNREADABLE
        elif self._is_among(held, chain(own, self.ledger.possible(name), [new])):
            return
        else:
            why = _PRESENT if name in self.present and self.ledger.get(name) is None else _WRITTEN
        self.report(database, key, why.format("deleted" if new is None else "replaced"))

    def _is_among(self, held: Entry | None, entries: Iterable[Entry | None]) -> bool:
        soon_ms = self.target.now_ms + DRIFT_MS
        return any(is_alike(held, entry, soon_ms, self.tolerance_ms) for entry in entries)

    def report(self, database: int, key: bytes, why: str) -> None:
        """Record a key that has lost a write. The first are named at once, however the import ends."""
        if (database, key) not in self.overwritten:
            self.overwritten[database, key] = why
            if len(self.overwritten) <= SHOWN:
                self.warn(named([ReportedKey.of(database, key, why)])[0].strip())

    def _note(self, database: int, key: bytes, entry: Entry | None) -> None:
        self.ledger.put(name_of(database, key), entry)
        if entry is not None:
            self.target.note(entry, "")
            self.present.discard(entry.name)
        else:
            self.target.refused.pop((database, key), None)


def swap(keys: Sequence[bytes], command: Request) -> Request:
    """The request that executes a command on these keys, and returns what the first was before."""
    return ("EVAL", _SWAP, len(keys), *keys, *command)


def held_in(database: int, key: bytes, reply: Sequence[Any]) -> Entry | ClientError | None:
    """The value in the replies to DUMP and PEXPIRETIME."""
    payload, expires_ms = reply
    if error := next((one for one in reply if isinstance(one, ClientError)), None):
        return error
    return None if payload is None else Entry(database, key, payload, max(expires_ms, 0))


def _restore(entry: Entry) -> Request:
    return ("RESTORE", entry.key, entry.expires_ms, entry.payload, "ABSTTL")
