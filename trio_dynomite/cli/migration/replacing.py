"""Replace and delete keys of a cluster that applications may use already, and find out what that drops.

A key is written only if the source has changed it since its last copy: by the ledger, or else by the record
of an earlier import.

A value that the import cannot have left there (`ledger.py`) was written by another client. A script returns
the value that it replaces, so that no write can come in between.

A comparison has no commands to merge, so it changes a key only if that drops no write: the source has changed
it, the cluster has not, and the source cannot have gone back. Every other key that differs is a conflict. It
keeps the cluster's value and is named, until the user chooses a side (`choices.py`).
"""

import enum
import hashlib
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, NamedTuple

from attrs import define, field

from trio_dynomite.cli.migration.changes import DRIFT_MS
from trio_dynomite.cli.migration.choices import Choices, Side
from trio_dynomite.cli.migration.comparison import (
    Digest,
    has_expiring_fields,
    is_alike,
    matches,
    may_count_writes,
    whole_digest,
)
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.large import LARGE_BYTES
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.nursery import finishing
from trio_dynomite.cli.migration.outcome import SHOWN, ReportedKey, named
from trio_dynomite.cli.migration.record import AFTER_LOSS, LOST, TWICE, UNKNOWN
from trio_dynomite.cli.migration.removals import without
from trio_dynomite.cli.migration.target import Target
from trio_dynomite.client.errors import ClientError
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.data.databases import name_of, split
from trio_dynomite.errors import CommandError

_SWAP = (
    "local held = {redis.call('DUMP', KEYS[1]), redis.call('PEXPIRETIME', KEYS[1])}"
    " if #ARGV > 0 then redis.call(unpack(ARGV)) end return held"
)
"""Executes the command in its arguments, and returns what the first key was before."""
_SWAP_SAME = _SWAP.replace("#ARGV > 0", "redis.sha1hex(held[1] or '') == ARGV[1]").replace(
    "(ARGV)", "(ARGV, 2)"
)
"""Like `_SWAP`, if the key's DUMP has the hash in the first argument."""
_SWAPPED_BYTES = 1 << 20
"""From this size on, a value is written in pieces after the check, since the script would block a node."""
CONFLICTS_SHOWN = 10
"""How many conflicts are named at once. They can be many, and must not bury the keys that lose a write."""
_WRITTEN = "{} although another client had written it in the cluster"
_UNREADABLE = "{} although the cluster does not show whether another client had written it"


class Cause(enum.Enum):
    """Why a key has kept the cluster's value."""

    BOTH_CHANGED = "both sides have changed it, so it lacks the source's {}"
    SAME_CHANGE = "both sides have changed it to the same value, so it may count two writes as one"
    MAY_BE_LOST = "an application has written it in the cluster, or the cluster has lost the source's {}"
    MAY_BE_OLDER = "the source has changed it, or has lost its last writes in a restart or a failover"


class Conflict(NamedTuple):
    """A change of the source that the cluster lacks."""

    cause: Cause
    is_deletion: bool = False

    @property
    def reason(self) -> str:
        """The text for the user."""
        return self.cause.value.format("deletion" if self.is_deletion else "changes")


_CAUSES = {UNKNOWN: Cause.BOTH_CHANGED, TWICE: Cause.SAME_CHANGE, AFTER_LOSS: Cause.MAY_BE_LOST}
"""By what the record has for such a key."""
_DOUBT = Conflict(Cause.MAY_BE_OLDER)
"""It ends when the source writes the key again. The record keeps its last copy."""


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
    starts_over: bool = False
    """Whether the source's values replace what the cluster has at the start, whatever the record says."""
    present: dict[bytes, Digest | None] = field(factory=dict)
    """The keys that the cluster had before, and that are not replaced yet. A digest allows that."""
    choices: Choices = field(factory=Choices)
    is_resuming: bool = True
    """Whether all keys are being read, at the start or after a gap."""
    kept: set[bytes] = field(factory=set)
    """The keys that were left alone then, since the source had not changed them after an earlier import."""
    may_be_older: bool = False
    """Whether the source that is being read may have lost writes that were copied."""
    has_baseline: bool = False
    """Whether the source was copied before, so that a key without a last copy is new on both sides."""
    has_commands: bool = True
    """Whether the source sends its commands. Otherwise, each of its changes is found by a comparison."""
    conflicts: dict[tuple[int, bytes], Conflict] = field(factory=dict)
    """The keys that have kept the cluster's value although the source's has changed."""

    def begin_comparison(self, *, may_be_older: bool) -> None:
        """Prepare to be given all keys of a source."""
        self.is_resuming, self.may_be_older = True, may_be_older
        self.ledger.save()
        self.ledger.begin_scan()

    def end_comparison(self) -> Choices:
        """Go on with single changes. Returns the user's choices, which do not cover later conflicts."""
        choices, self.choices = self.choices, Choices()
        self.is_resuming, self.has_baseline = False, True
        return choices

    @property
    def conflicting_keys(self) -> list[ReportedKey]:
        """The `conflicts`, for the user."""
        return [ReportedKey.of(*place, conflict.reason) for place, conflict in self.conflicts.items()]

    @property
    def doubted(self) -> list[tuple[int, bytes]]:
        """The keys in `conflicts` whose value at the source may be older than their last copy."""
        return [place for place, conflict in self.conflicts.items() if conflict == _DOUBT]

    def end_doubts(self, names: Iterable[bytes]) -> None:
        """Let keys follow the source again, as when it has written them: its values are then in use."""
        for place in map(split, names) if self.conflicts else ():
            if self.conflicts.get(place) == _DOUBT:
                del self.conflicts[place]

    async def note_present_keys(self) -> None:
        """Note the keys that the cluster has before the copy."""
        for database in await self.target.used_databases():
            async for keys in self.target.keys(database):
                values = await self.read_all(database, keys) if self.starts_over else dict.fromkeys(keys)
                for key, held in values.items():
                    self.present[name_of(database, key)] = None
                    if isinstance(held, Entry):
                        known = self.present[held.name] = whole_digest(held)
                        if has_expiring_fields(known):  # a digest cannot tell their expiry from a write
                            self.ledger.note_found(held)

    async def distrust_copies(self) -> None:
        """After the cluster has lost writes, prepare to compare all keys without their last copies."""
        self.ledger.forget()
        await self.ledger.record.note_losses(self.target)
        self.starts_over, self.present, self.conflicts = False, {}, {}
        await self.note_present_keys()

    def _earlier(self, name: bytes) -> Digest | None:
        """What an earlier import has copied, for a key that this one has not written yet."""
        if self.starts_over or not (self.is_resuming or name in self.present):
            return None
        if self.ledger.is_uncertain(name) or self.ledger.get(name) is not None:
            return None
        return self.ledger.record.get(*split(name))

    def unseen(self, database: int) -> Iterator[list[bytes]]:
        """The keys that this import has written and that no scan has found, in pieces."""
        for keys in self.ledger.unseen(database):
            yield [key for key in keys if name_of(database, key) not in self.present]

    async def put(self, entries: Sequence[Entry]) -> None:
        """Write keys of one database."""
        await self.replace(entries[0].database, {entry.key: entry for entry in entries})

    async def replace(self, database: int, values: Mapping[bytes, Entry | None]) -> int:
        """Give keys the source's values; None deletes. Returns how many the source had changed."""
        async with finishing():
            return await self._replace(database, values)

    async def _replace(self, database: int, values: Mapping[bytes, Entry | None]) -> int:
        changed, new = {}, []
        for key, entry in values.items():
            if entry and await self.target.refuses_type(entry):
                continue
            name = name_of(database, key)
            last, earlier = self.ledger.get(name), self._earlier(name)
            if earlier:
                is_same = self.is_resuming and matches(earlier, entry, self.target.now_ms, self.tolerance_ms)
            else:
                is_same = self._is_unchanged(name, last, entry)
            if is_same:  # whatever others have written can stay
                if earlier and entry:
                    self.kept.add(name)
                self._note(database, key, entry)
            elif (
                entry and not (last or earlier or self._is_doubted(name)) and len(entry.payload) < LARGE_BYTES
            ):
                new.append(entry)
            else:
                changed[key] = entry
        count = len(changed) + len(new)
        repeats = self.target.repeats
        # Most keys do not exist yet, which RESTORE checks by itself.
        for entry, reply in zip(
            new, await self.target.execute(database, [_restore(one) for one in new]), strict=True
        ):
            if isinstance(reply, ClientError):
                changed[entry.key] = entry
            else:
                self._note(database, entry.key, entry)
        sent = {entry.key for entry in new if self.target.repeats != repeats}
        await self._overwrite(database, changed, sent)
        return count

    def _is_unchanged(self, name: bytes, last: Entry | None, entry: Entry | None) -> bool:
        if self.ledger.is_uncertain(name) or (
            self.starts_over and self.is_resuming and self.present.get(name)
        ):
            return False
        if last is None or entry is None:
            return last is entry
        # A stream that was built from commands, or loaded from a file, has another encoding.
        return is_alike(last, entry, self.target.now_ms, self.tolerance_ms, is_exact=not self.is_resuming)

    async def _overwrite(
        self,
        database: int,
        values: Mapping[bytes, Entry | None],
        sent: Container[bytes],
        *,
        is_first: bool = True,
    ) -> None:
        """Write keys, of which those in `sent` may have got their values from an earlier attempt."""
        # The reply of the script can get lost, and with it the value. So that is read before, too.
        swaps: dict[bytes, Request] = {}
        rest: list[bytes] = []
        guards: dict[bytes, str] = {}
        again: dict[bytes, Entry | None] = {}
        for key, held in (await self.read_all(database, list(values))).items():
            name, entry = name_of(database, key), values[key]
            if await self._stays(name, held, entry, was_sent=key in sent):
                continue
            self.check(database, key, held, entry)
            command = ("DEL", key) if entry is None else (*_restore(entry), "REPLACE")
            if entry and len(entry.payload) >= (LARGE_BYTES if held is None else _SWAPPED_BYTES):
                rest.append(key)
            elif is_first and self._is_compared(name):
                guards[key] = _hash_of(held)
                swaps[key] = ("EVAL", _SWAP_SAME, 1, key, guards[key], *command)
            else:
                swaps[key] = swap([key], command)
        repeats = self.target.repeats
        for key, reply in zip(swaps, await self.target.execute(database, list(swaps.values())), strict=True):
            if isinstance(reply, ClientError):  # too large for one command, or scripts are forbidden
                rest.append(key)
            elif key in guards and guards[key] != _hash_of(held_in(database, key, reply)):
                again[key] = values[key]
            else:
                self.check(database, key, held_in(database, key, reply), values[key])
                self._note(database, key, values[key])
        if again:  # another client has just written them
            await self._overwrite(
                database, again, again if self.target.repeats != repeats else (), is_first=False
            )
        await self.target.write([entry for entry in map(values.get, rest) if entry])
        await self.target.delete(database, [key for key in rest if values[key] is None])
        for key in rest:
            if (database, key) not in self.target.refused:
                self.ledger.put(name_of(database, key), values[key])
                self.present.pop(name_of(database, key), None)

    def _is_compared(self, name: bytes) -> bool:
        """Whether no command says that the source has replaced a key, and the user has not asked for it."""
        if self.starts_over and self.present.get(name):
            return False
        return (
            self.is_resuming
            or not self.has_commands
            or name in self.present
            or self.ledger.is_uncertain(name)
        )

    async def _stays(
        self, name: bytes, held: Entry | ClientError | None, new: Entry | None, *, was_sent: bool
    ) -> bool:
        """Whether the cluster's value must not be replaced. Names the key if it then lacks a change."""
        database, key = place = split(name)
        if new is None and (held is None or self._is_renewed(name, held)):
            self._note(database, key, None)
            return True
        if not self._is_compared(name):
            if stays := new is None and isinstance(held, Entry) and await self._subtract(held):
                self._note(database, key, None)
            return stays
        mark = self._conflict_of(name, held, new, was_sent=was_sent)
        if mark and new and not self.has_commands and self._is_among(self.ledger.get(name), [new]):
            self._note(database, key, new)  # consumers of a stream have only been seen again
            return True
        if not (mark or self._may_go_back(name, held, new)):
            return False
        side = self.choices.decide(database, key)
        if side is Side.SOURCE:
            return False
        if self.is_resuming:
            self.kept.add(name)
        if side is None and mark is None:
            self.conflicts.setdefault(place, _DOUBT)
            self.present[name] = None  # the ledger lacks the source's value, so it cannot run its commands
            return True
        self.end_doubts([name])
        if side is None and mark is not None:
            if place not in self.conflicts:
                conflict = self.conflicts[place] = Conflict(_CAUSES[mark], is_deletion=new is None)
                self._name(ReportedKey.of(*place, conflict.reason), len(self.conflicts), CONFLICTS_SHOWN)
            self.ledger.diverged[name] = mark
        self._note(database, key, new)
        return True

    def _conflict_of(
        self, name: bytes, held: Entry | ClientError | None, new: Entry | None, *, was_sent: bool
    ) -> Digest | None:
        """What to record of a key that the source has changed, if the cluster has changed it as well."""
        earlier = self._earlier(name)
        if split(name)[0] not in self.target.databases:
            return None
        if not isinstance(held, ClientError):
            if self._is_own(name, held, []):
                return None
            if self._is_among(held, [new]):
                return TWICE if held and not was_sent and self._may_hide_a_write(held, earlier) else None
        return AFTER_LOSS if earlier in (LOST, AFTER_LOSS) else UNKNOWN

    def _is_doubted(self, name: bytes) -> bool:
        return (self.is_resuming and self.may_be_older) or self.conflicts.get(split(name)) == _DOUBT

    def _may_go_back(self, name: bytes, held: Entry | ClientError | None, new: Entry | None) -> bool:
        """Whether the source may have an older state than the cluster, on which moved applications build.

        That includes a key that the cluster lacks: the source may have lost its deletion."""
        if isinstance(held, ClientError) or self._is_among(held, [new]):
            return False
        return self._is_doubted(name) and (held is not None or self._earlier(name) != LOST)

    def _may_hide_a_write(self, held: Entry, earlier: Digest | None) -> bool:
        """Whether a value that both sides have, and no last copy was, can count two writes as one."""
        if earlier is None:
            is_written = self.has_baseline and not self.ledger.is_uncertain(held.name)
        else:
            is_written = earlier not in (UNKNOWN, LOST, AFTER_LOSS) and not has_expiring_fields(earlier)
        return is_written and (earlier == TWICE or may_count_writes(held))

    async def _subtract(self, held: Entry) -> bool:
        """Remove only the source's elements from a key that others have written. Returns whether it could."""
        if self.ledger.is_uncertain(held.name):
            return False
        last = self.ledger.get(held.name)
        try:
            commands = None if last is None or self._is_among(held, [last]) else without(last, held)
        except CommandError:
            return False
        if commands is None:
            return False
        replies = await self.target.attempt(held.database, commands) if commands else []
        return not any(isinstance(reply, ClientError) for reply in replies)

    def _is_renewed(self, name: bytes, held: Entry | ClientError) -> bool:
        """Whether a key has only expired at the source, while another client has given it more time."""
        last, soon_ms = self.ledger.get(name), self.target.now_ms + DRIFT_MS
        if last is None or not 0 < last.expires_ms <= soon_ms or isinstance(held, ClientError):
            return False
        return not self._is_among(held, self.ledger.possible(name))

    async def read_all(self, database: int, keys: Sequence[bytes]) -> dict[bytes, Entry | ClientError | None]:
        """The values that the cluster has."""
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
        if (database, key) in self.choices.decided:
            return
        if isinstance(held, ClientError):
            if database not in self.target.databases:
                return
            why = _UNREADABLE
        elif self._is_own(name_of(database, key), held, [*own, new]):
            return
        else:
            why = _WRITTEN
        self.report(database, key, why.format("deleted" if new is None else "replaced"))

    def _is_own(self, name: bytes, held: Entry | None, others: Iterable[Entry | None]) -> bool:
        """Whether an import has left this value, or it is among `others`."""
        earlier = self._earlier(name)
        if self._is_among(held, chain(others, [] if earlier else self.ledger.possible(name))):
            return True
        if earlier == LOST and held is None:
            return True  # to leave it absent would lose the only value that is left
        if earlier and self.ledger.record.is_of_another_source(*split(name)):
            return False  # this source has not changed that value, but never had it, or has lost it
        known = earlier or self.present.get(name)
        if known and not earlier and has_expiring_fields(known):
            return self._is_among(held, [self.ledger.found(name)])
        return known is not None and matches(known, held, self.target.now_ms + DRIFT_MS, self.tolerance_ms)

    def _is_among(self, held: Entry | None, entries: Iterable[Entry | None]) -> bool:
        soon_ms = self.target.now_ms + DRIFT_MS
        return any(is_alike(held, entry, soon_ms, self.tolerance_ms) for entry in entries)

    def report(self, database: int, key: bytes, why: str) -> None:
        """Record a key that has lost a write."""
        if (database, key) not in self.overwritten:
            self.overwritten[database, key] = why
            self._name(ReportedKey.of(database, key, why), len(self.overwritten), SHOWN)

    def _name(self, key: ReportedKey, number: int, most: int) -> None:
        """Name the first keys of a report at once, however the import ends."""
        if number <= most:
            self.warn(named([key])[0].strip())
        elif number == most + 1:
            self.warn("More such keys are counted in the status line, and listed at the end")

    def _note(self, database: int, key: bytes, entry: Entry | None) -> None:
        self.end_doubts([name_of(database, key)])
        self.ledger.put(name_of(database, key), entry)
        if entry is not None:
            self.target.note(entry, "")
            self.present.pop(entry.name, None)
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


def _hash_of(held: Entry | ClientError | None) -> str:
    return hashlib.sha1(held.payload if isinstance(held, Entry) else b"", usedforsecurity=False).hexdigest()


def _restore(entry: Entry) -> Request:
    return ("RESTORE", entry.key, entry.expires_ms, entry.payload, "ABSTTL")
