"""Count the calls, time and errors of each command."""

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping
from math import frexp, inf
from typing import Protocol

from attrs import define, field

from trio_dynomite.protocol.replies import error, is_failure, is_refusal

_ERRORS_MAX = 128
"""Different first words of errors that are counted; scripts may make up as many as they like."""


class Client(Protocol):
    """The client that ran a command."""

    @property
    def address(self) -> str:
        """host:port."""

    @property
    def name(self) -> bytes:
        """The name that the client has set."""


@define
class Tally:
    """One command on this node since the start or CONFIG RESETSTAT."""

    rejected: int = 0
    """Requests that were refused before they ran."""
    failed: int = 0
    """Requests that ran and were answered with an error."""
    calls: int = 0
    """The number of calls."""
    usec: float = 0.0
    """The microseconds spent on this node, without waiting for others."""
    spans: dict[int, int] = field(factory=dict)
    """Calls by duration: n means up to 2**n microseconds, and more than half of that."""

    def count(self, calls: int, seconds: float) -> None:
        """Add calls that took this long together."""
        usec = seconds * 1e6
        self.calls += calls
        self.usec += usec
        span = frexp(usec / calls)[1]
        self.spans[span] = self.spans.get(span, 0) + calls

    def add(self, calls: int, usec: float, spans: Mapping[int, int]) -> None:
        """Calls that were counted elsewhere."""
        self.calls += calls
        self.usec += usec
        for span, count in spans.items():
            self.spans[span] = self.spans.get(span, 0) + count


@define(eq=False)
class Tallies:
    """The tallies of one node."""

    on_slow: Callable[[Client, str, list[bytes], float], None]
    """Called for a command that took at least `slow_s`, with its seconds."""
    slow_s: float = inf
    single_s: defaultdict[str, list[float]] = field(factory=lambda: defaultdict(list))
    """Name → seconds of those that ran alone and are not counted yet."""
    errors: dict[str, int] = field(factory=dict)
    """The number of errors by first word."""
    error_replies: int = 0
    refusals: Counter[str] = field(factory=Counter)
    """The node's own errors by first word. A script's error can begin with the same word."""
    failures: int = 0
    """The number of those in FAILURES, since the start."""
    _commands: dict[str, Tally] = field(factory=dict)

    def of(self, name: str) -> Tally:
        """Return the tally of the command `name`."""
        tally = self._commands.get(name)
        if tally is None:
            tally = self._commands[name] = Tally()
        return tally

    def all(self) -> Mapping[str, Tally]:
        """Return all tallies by the command's name."""
        self.count_single()
        return self._commands

    def count_single(self) -> None:
        """Add the calls that ran on their own. This happens a few times a second, because noting them is
        cheaper than counting them."""
        for name, singles in self.single_s.items():
            spans = Counter([frexp(seconds * 1e6)[1] for seconds in singles])
            self.of(name).add(len(singles), sum(singles) * 1e6, spans)
        self.single_s.clear()

    def ran(self, session: Client, name: str, args: list[bytes], seconds: float) -> None:
        """Note a command that ran on its own."""
        self.single_s[name].append(seconds)
        if seconds >= self.slow_s:
            self.on_slow(session, name, args, seconds)

    def add_together(self, counts: Mapping[str, int], seconds: float) -> None:
        """Add commands that took `seconds` together, each with an equal share."""
        calls = sum(counts.values())
        for name, count in counts.items():
            self.of(name).count(count, seconds * count / calls)

    def waited(self, session: Client, name: str, args: list[bytes], seconds: float) -> None:
        """Add the time that a blocking command waited after it was counted."""
        self.count_single()
        tally, usec = self.of(name), seconds * 1e6
        tally.usec += usec
        quick, slow = min(tally.spans, default=0), frexp(usec)[1]
        tally.spans[quick] = tally.spans.get(quick, 0) - 1
        tally.spans[slow] = tally.spans.get(slow, 0) + 1
        if seconds >= self.slow_s:
            self.on_slow(session, name, args, seconds)

    def rejected(self, name: str | None, text: str) -> None:
        """Count a request that was refused with `text` before it ran; `name` is its command, if it is
        known."""
        if name is not None:
            self.of(name).rejected += 1
        self.gave_error(text)

    def failed(self, name: str, text: str) -> None:
        """Count a command that failed with the error `text`."""
        self.of(name).failed += 1
        self.gave_error(text)

    def gave_error(self, text: str) -> None:
        """Count the error `text`, unless it counts when it is `answered`."""
        if not is_refusal(error(text)):
            self._count_error(text.partition(" ")[0])

    def _count_error(self, word: str) -> None:
        self.error_replies += 1
        if word in self.errors or len(self.errors) < _ERRORS_MAX:
            self.errors[word] = self.errors.get(word, 0) + 1

    def answered(self, reply: bytes) -> None:
        """Count the final reply to a client's request, if it `is_refusal`.

        Whatever refuses a request, or a part of one, counts nothing itself: it may be tried again."""
        if not is_refusal(reply):
            return
        word = reply[1:].split(maxsplit=1)[0].decode("utf-8", "replace")
        self.failures += is_failure(reply)
        # Redis would have refused a command of the transaction, too.
        for counted in (word, "OOM") if word == "EXECABORT" else (word,):
            self._count_error(counted)
            self.refusals[counted] += 1

    def reworded(self, old: str, new: str) -> None:
        """Count an error under the word with which it has left. The native core may count it only later."""
        for counts in (self.errors, self.refusals):
            counts[old] = counts.get(old, 0) - 1
            counts[new] = counts.get(new, 0) + 1

    def forget_spans(self) -> None:
        """Drop the durations of calls."""
        self.count_single()
        for tally in self._commands.values():
            tally.spans.clear()

    def reset(self) -> None:
        """Count from 0 again."""
        self.single_s.clear()
        self._commands.clear()
        self.errors.clear()
        self.refusals.clear()
        self.error_replies = 0
