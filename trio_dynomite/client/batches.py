"""Pipelines in flight: each node gets its part, and what has not run is sent again in order."""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any

from trio_dynomite.client.calls import PIPELINE, READS, first_error
from trio_dynomite.client.commands import Command
from trio_dynomite.client.errors import ConnectionError
from trio_dynomite.client.link import Call, Link, Way, unknown
from trio_dynomite.client.refusals import SKIPPED, is_refusal
from trio_dynomite.client.router import Router

Request = tuple[Command, int, bytes]
"""A command, its place in the routing table, and its bytes."""
_SHARED_MAX = 64
"""A longer part may have so many large replies that other callers would time out behind them."""


class Batch:
    """A pipeline in flight. `final` gets the replies of all its parts, in the order of the commands.

    They share one timeout, which begins anew with each reply: nobody knows in advance how large these are."""

    __slots__ = ("alone", "command", "final", "heard_s", "parts", "replies", "requests", "timeout")

    def __init__(self, final: Call, requests: Sequence[Request], *, has_writes: bool = False) -> None:
        self.final = final
        self.timeout, self.heard_s = final.deadline - final.started, final.started
        self.requests = requests
        only_reads = not has_writes and all(command.is_read for command, _, _ in requests)
        self.command = READS if only_reads else PIPELINE
        self.replies: list[Any] = [None] * len(requests)
        self.parts: dict[Call, None] = {}
        """The parts that have not ended."""
        self.alone: list[Call] = []
        """Those with a connection of their own, which the caller releases."""

    def send(self, router: Router) -> None:
        """Send each node its commands in one piece.

        If any command writes, reads also go to the primaries, so that they see the writes before them."""
        pool = router.pool(self.final.level)
        table = pool.reads if self.command.is_read else pool.writes
        size, parking = len(table), router.parking
        groups: dict[Any, list[int]] = defaultdict(list)
        for index, (_, place, _) in enumerate(self.requests):
            link = table[place if place < size else 0]
            groups[place if link is parking else link].append(index)
        for part in [Part(self, indices) for indices in groups.values()]:
            router.submit(part)

    def ended(self, part: Call) -> None:
        """Note that a part has stored its replies, or has left them to new parts."""
        self.parts.pop(part, None)
        self.final.owner.calls.pop(part, None)
        if self.parts:
            self.final.nudge()
        else:
            self.final.done(self.replies)


class Part(Call):
    """The commands of a pipeline that one connection takes, in their order.

    A long part has a connection of its own."""

    __slots__ = ("at", "batch", "count", "indices", "refusals", "way")

    def __init__(self, batch: Batch, indices: Sequence[int]) -> None:
        final, requests = batch.final, batch.requests
        self.count = len(indices)
        self.batch = batch
        self.indices = indices
        """The positions of its commands in the whole pipeline."""
        self.at = 0
        """The number of replies that have come."""
        self.refusals: dict[int, str] = {}
        """The errors of the commands that have not run, by their positions."""
        request = b"".join([requests[index][2] for index in indices])
        place = requests[indices[0]][1]
        super().__init__(
            final.owner, final.level, batch.command, place, request, final.started, final.deadline
        )
        batch.parts[self] = None
        self.way = Way.ALONE if self.count > _SHARED_MAX else Way.SHARED
        if self.way is Way.ALONE:
            batch.alone.append(self)

    @property
    def deadline(self) -> float:
        """That of the whole pipeline."""
        return self.batch.final.deadline

    @deadline.setter
    def deadline(self, deadline: float) -> None:
        """Set it for all parts."""
        self.batch.final.deadline = deadline

    def done(self, reply: Any) -> None:
        """Store the next reply."""
        if not self.is_over:
            at, batch = self.at, self.batch
            batch.replies[self.indices[at]] = reply
            self.at = at + 1
            if (now := self.owner.now) > batch.heard_s and not self.refusals:
                batch.heard_s, batch.final.deadline = now, max(now + batch.timeout, batch.final.deadline)
            if at + 1 == self.count:
                self._end(is_sent=True)

    def refused(self, link: Link, error: Exception) -> None:
        """Store an error. Whether its command is sent again depends on the replies behind it."""
        if not self.is_over:
            index = self.indices[self.at]
            command, place, _ = self.batch.requests[index]
            if is_refusal(command, place, str(error), self.owner.directory.topology):
                self.refusals[index] = str(error)
            self.done(error)

    def fail(self, error: Exception) -> None:
        """Store the error in place of every missing reply."""
        if not self.is_over:
            self.is_over = True
            for index in self.indices[self.at :]:
                self.batch.replies[index] = error
            self.batch.ended(self)

    def lost(self, *, is_sent: bool) -> Sequence[Call]:
        """Stop waiting for a connection. Returns new parts for the commands that may be sent again."""
        return () if self.is_over else self._end(is_sent=is_sent)

    def _end(self, *, is_sent: bool) -> Sequence[Call]:
        """Have refused commands sent again, and return new parts for those without a reply."""
        self.is_over = True
        found = self._repeatable(is_sent=is_sent) if self.refusals or self.at < self.count else []
        parts = [Part(self.batch, indices) for indices in self._grouped(found)] if found else []
        self.batch.ended(self)
        unanswered = []
        for part in parts:
            part.tried, text = self.tried, self.refusals.get(part.indices[0])
            if text is None or self.link is None:
                unanswered.append(part)
            elif not self.owner.again(part, self.link, text):
                part.is_over = True  # the errors stay
                self.batch.ended(part)
        return unanswered

    def _repeatable(self, *, is_sent: bool) -> list[int]:
        """The commands that may be sent again. Others without a reply get an error.

        A command must not run after a later one on the same place, unless both only read."""
        requests, replies = self.batch.requests, self.batch.replies
        used: set[int] = set()
        written: set[int] = set()
        found: list[int] = []
        for at, index in reversed(list(enumerate(self.indices))):
            command, place, _ = requests[index]
            is_missing = at >= self.at
            is_undone = index in self.refusals or (is_missing and (command.is_read or not is_sent))
            if is_undone and place not in (written if command.is_read else used):
                found.append(index)
                continue
            if is_missing:
                replies[index] = ConnectionError("the connection ended") if is_undone else unknown(command)
            if not is_undone:
                used.add(place)
                if not command.is_read:
                    written.add(place)
        return found[::-1]

    def _grouped(self, found: list[int]) -> list[list[int]]:
        """Divide the commands that are sent again into groups with one place."""
        requests, replies = self.batch.requests, self.batch.replies
        if skipped := {index for index in found if SKIPPED.match(self.refusals.get(index, ""))}:
            # A push may announce any write before it, so they go together, unless one of them stays failed.
            last = max(skipped)
            before = {index for index in self.indices if index < last}.difference(found)
            if self.at == self.count and first_error([replies[index] for index in before]) is None:
                return [found]
            found = [index for index in found if index not in skipped]
        groups: dict[object, list[int]] = {}
        for index in found:
            is_asked = self.refusals.get(index, "").startswith("ASK ")  # ASKING is valid for one command
            groups.setdefault((index,) if is_asked else requests[index][1], []).append(index)
        return list(groups.values())
