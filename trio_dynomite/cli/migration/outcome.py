"""The progress and the result of a copy, as data and as text."""

import sys
import time
from collections.abc import Callable, Mapping
from typing import Any, TextIO

import trio
from attrs import asdict, define, field, frozen

from trio_dynomite.admin.words import clean, span
from trio_dynomite.wording import counted

COMPLETE, DIFFERENT, UNUSABLE, INTERRUPTED = 0, 1, 2, 130
LOG_EVERY_S = 10.0
IN_STEP = "in step with the source"
_EVICTIONS = "(evictions)"
"""Stands for evicted keys among the refused ones, as scripts expect it in the JSON."""
_EVERY_S = 0.25
_AWAITED_S = 1.0
_CLEAR = "\r\x1b[K"
SHOWN = 100
"""The most keys that are listed as text. `--json` lists all."""


@frozen
class ReportedKey:
    """A key in a report."""

    database: int
    key: str
    reason: str = ""

    @classmethod
    def of(cls, database: int, key: bytes, reason: str = "") -> ReportedKey:
        """A key, with undecodable bytes escaped."""
        return cls(database, key.decode(errors="backslashreplace"), reason)

    @classmethod
    def all_of(cls, reasons: Mapping[tuple[int, bytes], str]) -> list[ReportedKey]:
        """The keys that have a reason."""
        return [cls.of(*place, reason) for place, reason in reasons.items()]


@frozen
class Database:
    """The number of keys in a database after the copy."""

    number: int
    source: int | None
    """None if the source is a file."""
    target: int | None
    """None if the cluster cannot count its keys."""
    missing: int
    """How many keys are missing at least, compared with those that never expire."""


@frozen(kw_only=True)
class Outcome:
    """The result of a copy."""

    keys: int
    bytes: int
    libraries: int
    indexes: int = 0
    expired: int
    seconds: float
    databases: list[Database]
    compared: int
    different: list[ReportedKey]
    refused: int
    refusals: list[ReportedKey]
    evicted: int = 0
    """Keys that the cluster has evicted during the copy."""
    rounded: list[ReportedKey] = field(factory=list)
    """Documents whose integers the cluster has rounded."""

    @property
    def is_complete(self) -> bool:
        """Whether nothing is missing or different."""
        is_missing = any(each.missing for each in self.databases)
        return not (self.refused or self.evicted or self.different or self.rounded or is_missing)


@frozen(kw_only=True)
class FollowStatus:
    """How far the copy of changes has come."""

    changes: int
    copied_whole: int
    """Keys that were copied as a whole, since a change could not be applied."""
    behind_bytes: int
    behind_seconds: float
    refused: int
    refusals: list[ReportedKey] = field(factory=list)
    evicted: int = 0
    overwritten: int = 0
    """Keys that were replaced or deleted although another client had written them in the cluster."""
    overwrites: list[ReportedKey] = field(factory=list)
    conflicts: list[ReportedKey] = field(factory=list)
    """Keys that have kept the cluster's value, and lack changes of the source."""
    rounded: list[ReportedKey] = field(factory=list)
    silent: list[str] = field(factory=list)
    """The servers whose changes do not arrive."""
    is_changing: bool = False
    """Whether applications still wrote to the source at the end."""

    @property
    def is_complete(self) -> bool:
        """Whether all changes are applied, and no write is lost."""
        has_lost = self.refused or self.evicted or self.overwritten or self.conflicts or self.rounded
        return not (self.behind_bytes or has_lost or self.is_changing)

    def line(self) -> str:
        """One line of text."""
        behind = f"{counted(self.behind_bytes, 'byte')} and {self.behind_seconds:.1f} s behind the source"
        state = behind if self.behind_bytes else IN_STEP
        if self.silent:
            state = f"the changes of {', '.join(self.silent)} do not arrive"
        if self.is_changing:
            state = "the source still changes, and the cluster lacks these changes"
        refused = f"; {self.refused:,} refused" if self.refused else ""
        lost = f"; {counted(self.overwritten, 'key')} lost writes of the cluster" if self.overwritten else ""
        lack = counted(len(self.conflicts), "key lacks", "keys lack")
        kept = f"; {lack} changes of the source" if self.conflicts else ""
        return f"{counted(self.changes, 'change')} copied; {state}{refused}{lost}{kept}"


def as_data(outcome: Outcome | FollowStatus) -> dict[str, Any]:
    """The result for `--json`."""
    data: dict[str, Any] = asdict(outcome) | {"is_complete": outcome.is_complete}
    if evicted := data.pop("evicted"):
        data["refused"] += 1
        data["refusals"].append(asdict(ReportedKey(0, _EVICTIONS, _evicted(evicted))))
    return data


def described(outcome: Outcome | FollowStatus) -> str:
    """The result as text."""
    evictions = [_evicted(outcome.evicted)] if outcome.evicted else []
    documents = counted(len(outcome.rounded), "document has", "documents have")
    rounded = [f"{documents} integers beyond 64 bits, which were rounded:"] if outcome.rounded else []
    rounded += named(outcome.rounded)
    if isinstance(outcome, FollowStatus):
        keys = [*named(outcome.refusals), *named(outcome.overwrites), *named(outcome.conflicts)]
        return "\n".join([outcome.line(), *keys, *rounded, *evictions])
    rate = outcome.keys / max(outcome.seconds, 0.001)
    lines = [f"{counted(outcome.keys, 'key')} copied in {span(outcome.seconds)} ({rate:,.0f} a second)"]
    if outcome.libraries:
        lines.append(f"{counted(outcome.libraries, 'library', 'libraries')} of functions copied")
    if outcome.indexes:
        lines.append(f"{counted(outcome.indexes, 'search index', 'search indexes')} copied")
    if outcome.expired:
        lines.append(
            f"{counted(outcome.expired, 'key had expired and was', 'keys had expired and were')} skipped"
        )
    for each in outcome.databases:
        source = "" if each.source is None else f"{counted(each.source, 'key')} at the source, "
        missing = f": at least {counted(each.missing, 'is', 'are')} missing" if each.missing else ""
        here = "an unknown number" if each.target is None else f"{each.target:,}"
        lines.append(f"database {each.number}: {source}{here} in the cluster{missing}")
    lines += evictions
    if outcome.refused:
        lines.append(f"{counted(outcome.refused, 'key was', 'keys were')} refused:")
        lines += named(outcome.refusals)
    lines += rounded
    same = outcome.compared - len(outcome.different)
    lines.append(f"{counted(outcome.compared, 'key')} compared: {counted(same, 'is', 'are')} equal")
    if outcome.different:
        lines.append(f"{counted(len(outcome.different), 'differs, or is', 'differ, or are')} missing:")
        lines += named(outcome.different)
    return "\n".join(lines)


def _evicted(count: int) -> str:
    return f"the cluster has evicted {counted(count, 'key')} during the copy: give it more memory"


def named(keys: list[ReportedKey]) -> list[str]:
    """A line for each key, as far as there is room."""
    lines = [
        clean(f"  {one.key[:100]} (database {one.database}){f': {one.reason}' * bool(one.reason)}")
        for one in keys[:SHOWN]
    ]
    return lines if len(keys) <= SHOWN else [*lines, f"  and {len(keys) - SHOWN:,} more: --json lists all"]


@define(eq=False)
class Progress:
    """Shows the text that `line` returns."""

    line: Callable[[], str]
    log_every_s: float = 0.0
    """Interval of the lines when the output is not a terminal; 0 for none."""
    is_awaited: Callable[[str], bool] = lambda _: False
    """Whether a new line must not wait for that interval."""
    out: TextIO = field(factory=lambda: sys.stderr)

    async def run(self) -> None:
        """Show the progress until cancelled."""
        if not self.out.isatty():
            last, due_s = "", trio.current_time() + self.log_every_s
            while self.log_every_s:
                await trio.sleep(min(_AWAITED_S, self.log_every_s))
                line = self.line()
                if trio.current_time() >= due_s or (line != last and self.is_awaited(line)):
                    last, due_s = line, trio.current_time() + self.log_every_s
                    self.out.write(line + "\n")
                    self.out.flush()
            return
        try:
            while True:
                self.out.write(_CLEAR + self.line())
                self.out.flush()
                await trio.sleep(_EVERY_S)
        finally:
            self.out.write(_CLEAR)
            self.out.flush()


def say_waiting(waiting: str) -> None:
    """Tell the operator what a request to a destination of backups waits for, as `patience.Say`."""
    if waiting:
        sys.stderr.write(f"{_CLEAR if sys.stderr.isatty() else ''}This command {clean(waiting)}\n")


def state(done: int, expected: int, since_s: float) -> str:
    """The number of copied keys, the rate, and the remaining time."""
    passed_s = max(time.monotonic() - since_s, 0.001)
    if not expected:
        return f"{counted(done, 'key')}, {done / passed_s:,.0f} a second"
    share = min(done / expected, 1.0)
    left = f", {span(passed_s / share * (1 - share))} left" if share > 0.01 else ""
    return f"{done:,} of {counted(max(done, expected), 'key')}, {done / passed_s:,.0f} a second{left}"
