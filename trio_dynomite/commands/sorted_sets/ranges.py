"""Commands on ranges of a sorted set, by rank, score or member: read, store, count or remove them.

A range is converted to two ranks, which costs O(log n); its members are one slice. ZRANGE has options for
what ZREVRANGE, ZRANGEBYSCORE, ZREVRANGEBYSCORE, ZRANGEBYLEX and ZREVRANGEBYLEX have in their names, so the
same functions parse and answer all of them (`zrangeGenericCommand` in Redis).
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf, nextafter

from attrs import define, frozen

from trio_dynomite.commands.keyspace import Keyspace, Scored, SortedSet, delete_key, removed
from trio_dynomite.commands.long_replies import LONG, long_array
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.commands.sorted_sets.scores import bound, scored_array, scored_items
from trio_dynomite.data.uses import ALL, Guess, Scores, Span, Use
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import EMPTY_ARRAY, ZERO, bulk_array, bulks, integer

_NO_SCORES = "ERR min or max is not a float"
_NO_MEMBERS = "ERR min or max not valid string range item"


@define  # a frozen class is slow to make
class RankRange:
    """The members of ranks first..last, both included; negative ones count from the end."""

    first: int
    last: int

    def ranks(self, view: SortedSet) -> tuple[int, int]:
        """The ranks start..stop-1 within `view`; start is not above stop."""
        size = len(view)
        first = max(self.first + size, 0) if self.first < 0 else min(self.first, size)
        last = self.last + size if self.last < 0 else min(self.last, size - 1)
        return first, max(first, last + 1)


@define
class ScoreRange:
    """The members with scores low..high; an open end is not included."""

    low: float
    low_open: bool
    high: float
    high_open: bool

    def ranks(self, view: SortedSet) -> tuple[int, int]:
        """The ranks start..stop-1 within `view`; start is not above stop."""
        start = view.below(self.low, or_at=self.low_open)
        return start, max(start, view.below(self.high, or_at=not self.high_open))

    def use(self, number: int) -> Scores:
        """What `ranks` reads, with so many members."""
        low = nextafter(self.low, inf) if self.low_open else self.low
        return Scores(low, self.high if self.high_open else nextafter(self.high, inf), number)


@frozen
class LexEnd:
    """One end of a range by member: `[member`, `(member`, or `-` and `+`, before and after all members."""

    member: bytes
    is_open: bool
    is_first: bool = False
    is_last: bool = False


@frozen
class LexRange:
    """The members low..high in the order of their bytes. This assumes that all scores are equal."""

    low: LexEnd
    high: LexEnd

    def ranks(self, view: SortedSet) -> tuple[int, int]:
        """The ranks start..stop-1 within `view`; start is not above stop."""
        start = _members_below(view, self.low, or_at=self.low.is_open)
        return start, max(start, _members_below(view, self.high, or_at=not self.high.is_open))


Range = RankRange | ScoreRange | LexRange


def rank_range(first: bytes, last: bytes) -> RankRange:
    """Parse a range of ranks. Raises CommandError."""
    return RankRange(integer_argument(first), integer_argument(last))


def score_range(low: bytes, high: bytes) -> ScoreRange:
    """Parse a range of scores, such as `(1` and `+inf`. Raises CommandError."""
    low_open, high_open = low[:1] == b"(", high[:1] == b"("
    low_score, high_score = bound(low[low_open:]), bound(high[high_open:])
    if low_score is None or high_score is None:
        raise CommandError(_NO_SCORES)
    return ScoreRange(low_score, low_open, high_score, high_open)


def lex_range(low: bytes, high: bytes) -> LexRange:
    """Parse a range of members, such as `[a` and `+`. Raises CommandError."""
    return LexRange(_lex_end(low), _lex_end(high))


def _lex_end(text: bytes) -> LexEnd:
    mark, rest = text[:1], text[1:]
    if mark in (b"[", b"("):
        return LexEnd(rest, mark == b"(")
    # C sees the end of the text at a zero byte.
    if mark not in (b"-", b"+") or rest[:1] not in (b"", b"\0"):
        raise CommandError(_NO_MEMBERS)
    return LexEnd(b"", True, is_first=mark == b"-", is_last=mark == b"+")


def _members_below(view: SortedSet, end: LexEnd, *, or_at: bool) -> int:
    if end.is_first:
        return 0
    return len(view) if end.is_last else view.below_member(end.member, or_at=or_at)


_LIMIT_BY_RANK = "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
_SCORES_BY_LEX = "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
_READERS: dict[bytes, Callable[[bytes, bytes], Range]] = {
    b"BYRANK": rank_range,
    b"BYSCORE": score_range,
    b"BYLEX": lex_range,
}


@define
class _Query:
    """A range, and how to answer with it."""

    by: bytes = b""
    """BYRANK, BYSCORE or BYLEX; empty: not known yet."""
    reverse: bool | None = None
    """Whether to start from the highest member; None: not known yet."""
    with_scores: bool = False
    offset: int = 0
    """LIMIT: the number of members to skip; a negative number skips all."""
    limit: int = -1
    """LIMIT: the maximum number of members; a negative number: all."""

    def read(self, args: list[bytes], at: int, *, stores: bool = False) -> Range:
        """Parse the options from `args[at + 2]` on, and the range at `at` and `at + 1`.

        Raises CommandError, with the error that Redis finds first.
        """
        if len(args) > at + 2:
            self._read_words(args, at + 2, stores)
        self.by = self.by or b"BYRANK"
        if self.by == b"BYRANK":
            if self.limit != -1:
                raise CommandError(_LIMIT_BY_RANK)
            self.offset = 0
        if self.with_scores and self.by == b"BYLEX":
            raise CommandError(_SCORES_BY_LEX)
        low, high = args[at], args[at + 1]
        if self.reverse and self.by != b"BYRANK":
            low, high = high, low
        return _READERS[self.by](low, high)

    def _read_words(self, args: list[bytes], start: int, stores: bool) -> None:
        rest = iter(range(start, len(args)))
        for position in rest:
            word = args[position].upper()
            if word == b"WITHSCORES" and not stores:
                self.with_scores = True
            elif word == b"LIMIT" and position + 2 < len(args):
                self.offset, self.limit = (integer_argument(args[next(rest)]) for _ in range(2))
            elif word == b"REV" and self.reverse is None:
                self.reverse = True
            elif word in (b"BYLEX", b"BYSCORE") and not self.by:
                self.by = word
            else:
                raise CommandError(SYNTAX)

    def ranks(self, view: SortedSet, within: Range) -> tuple[int, int]:
        """Return the ranks start..stop-1 that the range and LIMIT select; start may be above stop."""
        if self.offset < 0:
            return 0, 0
        start, stop = within.ranks(view)
        if not self.reverse:
            start += self.offset
            return start, stop if self.limit < 0 else min(stop, start + self.limit)
        if self.by == b"BYRANK":
            start, stop = len(view) - stop, len(view) - start
        stop -= self.offset
        return start if self.limit < 0 else max(start, stop - self.limit), stop


def use_of(args: list[bytes], by: bytes = b"", reverse: bool | None = None) -> Use:
    """Return what a request like ZRANGE reads. Raises CommandError."""
    query = _Query(by, reverse)
    within = query.read(args, 2)
    if isinstance(within, RankRange):
        return Span(~within.last, ~within.first) if query.reverse else Span(within.first, within.last)
    if isinstance(within, LexRange):
        return Guess([])
    return within.use(ALL if query.limit < 0 else max(query.offset, 0) + query.limit)


def zrange(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZRANGE key start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count] [WITHSCORES]."""
    return _members(ks, args, _Query())


def zrevrange(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREVRANGE key start stop [WITHSCORES]."""
    return _members(ks, args, _Query(b"BYRANK", True))


def zrangebyscore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZRANGEBYSCORE key min max [WITHSCORES] [LIMIT offset count]."""
    return _members(ks, args, _Query(b"BYSCORE", False))


def zrevrangebyscore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREVRANGEBYSCORE key max min [WITHSCORES] [LIMIT offset count]."""
    return _members(ks, args, _Query(b"BYSCORE", True))


def zrangebylex(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZRANGEBYLEX key min max [LIMIT offset count]."""
    return _members(ks, args, _Query(b"BYLEX", False))


def zrevrangebylex(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREVRANGEBYLEX key max min [LIMIT offset count]."""
    return _members(ks, args, _Query(b"BYLEX", True))


def _members(ks: Keyspace, args: list[bytes], query: _Query) -> bytes:
    within = query.read(args, 2)
    view = ks.sorted_set_at(args[1])
    start, stop = query.ranks(view, within)
    if start >= stop:
        return EMPTY_ARRAY
    if stop - start > LONG:
        take = partial(view.pages, start, stop, reverse=bool(query.reverse))
        if query.with_scores:
            return long_array(ks, take, partial(scored_items, resp=ks.resp), width=1 if ks.resp == 3 else 2)
        return long_array(ks, take, lambda pairs: bulks([member for member, _ in pairs]))
    found = view.slice(start, stop, reverse=bool(query.reverse))
    return scored_array(found, ks.resp) if query.with_scores else bulk_array([member for member, _ in found])


def zrangestore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZRANGESTORE destination source start stop [BYSCORE | BYLEX] [REV] [LIMIT offset count]."""
    query = _Query()
    within = query.read(args, 3, stores=True)
    view = ks.sorted_set_at(args[2])
    start, stop = query.ranks(view, within)
    found = view.slice(start, stop, reverse=bool(query.reverse)) if start < stop else []
    return store(ks, args[1], found, "zrangestore")


def store(ks: Keyspace, target: bytes, pairs: Sequence[Scored], event: str) -> bytes:
    """Replace `target` by a sorted set of `pairs` and return their number; without pairs, delete it."""
    if not pairs:
        delete_key(ks, target)
        return ZERO
    ks.check_copy(len(pairs), sum([len(member) for member, _ in pairs]))
    with ks.replacing(target):
        ks.sorted_set_at(target).put(pairs)
    if ks.wants_events:
        ks.event(event, target)
    return integer(len(pairs))


def zcount(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZCOUNT key min max: how many scores are in the range."""
    return _count(ks, args[1], score_range(args[2], args[3]))


def zlexcount(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZLEXCOUNT key min max: how many members are in the range."""
    return _count(ks, args[1], lex_range(args[2], args[3]))


def _count(ks: Keyspace, key: bytes, within: Range) -> bytes:
    start, stop = within.ranks(ks.sorted_set_at(key))
    return integer(stop - start)


def zremrangebyrank(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREMRANGEBYRANK key start stop: how many were removed."""
    return _remove(ks, args[1], rank_range(args[2], args[3]), "zremrangebyrank")


def zremrangebyscore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREMRANGEBYSCORE key min max: how many were removed."""
    return _remove(ks, args[1], score_range(args[2], args[3]), "zremrangebyscore")


def zremrangebylex(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZREMRANGEBYLEX key min max: how many were removed."""
    return _remove(ks, args[1], lex_range(args[2], args[3]), "zremrangebylex")


def _remove(ks: Keyspace, key: bytes, within: Range, event: str) -> bytes:
    view = ks.sorted_set_at(key)
    start, stop = within.ranks(view)
    if start == stop:
        return ZERO
    view.take_out([member for member, _ in view.slice(start, stop)])
    if ks.wants_events:
        removed(ks, event, key)
    return integer(stop - start)
