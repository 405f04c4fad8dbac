"""Unions, intersections and differences of sorted sets and plain sets, whose members all have the score 1.

The smallest source comes first, as in Redis, because the order of additions affects the last digit of a
score. Infinity minus infinity, and infinity times 0, count as 0. AGGREGATE COUNT is from Redis 8.8.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from math import isnan

from attrs import define, field, frozen

from trio_dynomite.commands.keyspace import Keyspace, Scored, Set, SortedSet
from trio_dynomite.commands.numeric import bounded_argument, integer_argument
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.commands.repeats import ELEMENT_BYTES
from trio_dynomite.commands.sorted_sets.ranges import store
from trio_dynomite.commands.sorted_sets.scores import score_argument, scored_array
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bulk_array, integer

_NO_WEIGHT = "ERR weight value is not a float"
_NEGATIVE_LIMIT = "ERR LIMIT can't be negative"


@frozen
class _PlainSet:
    """A set, seen as a sorted set."""

    view: Set

    def __len__(self) -> int:
        return len(self.view)

    def score(self, member: bytes) -> float | None:
        return 1.0 if member in self.view else None

    def items(self) -> Iterable[Scored]:
        return ((member, 1.0) for member in self.view)


@frozen
class _Counted:
    """A source whose scores do not matter."""

    source: Source

    def __len__(self) -> int:
        return len(self.source)

    def score(self, member: bytes) -> float | None:
        return None if self.source.score(member) is None else 1.0

    def items(self) -> Iterable[Scored]:
        return ((member, 1.0) for member, _ in self.source.items())


Source = SortedSet | _PlainSet | _Counted
Combine = Callable[[float, float], float]


def _sum(left: float, right: float) -> float:
    return _number(left + right)


_COMBINE: dict[bytes, Combine] = {b"SUM": _sum, b"MIN": min, b"MAX": max, b"COUNT": _sum}


@define
class _Request:
    """The parsed sources and options."""

    keys: list[bytes]
    sources: list[Source]
    weights: list[float] = field(factory=list)
    combine: Combine = _sum
    counts: bool = False
    """AGGREGATE COUNT: only in which sources a member is decides."""
    with_scores: bool = False
    limit: int = 0
    """The number of results at which to stop; 0: no limit."""

    def weighted(self) -> list[tuple[Source, float]]:
        """Return the sources with their weights, the smallest first."""
        weights = self.weights or [1.0] * len(self.sources)
        sources = self.sources
        if self.counts:
            sources = [_Counted(source) for source in sources]
        return sorted(zip(sources, weights, strict=True), key=lambda pair: len(pair[0]))


def zunion(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZUNION numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]."""
    request = _read(ks, args, 1, "zunion", {b"WEIGHTS", b"AGGREGATE", b"WITHSCORES"})
    return _reply(ks, request, _union(ks, request))


def zinter(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZINTER numkeys key [key ...] [WEIGHTS weight ...] [AGGREGATE SUM | MIN | MAX | COUNT] [WITHSCORES]."""
    request = _read(ks, args, 1, "zinter", {b"WEIGHTS", b"AGGREGATE", b"WITHSCORES"})
    return _reply(ks, request, _intersection(ks, request))


def zdiff(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZDIFF numkeys key [key ...] [WITHSCORES]: what the first has and no other."""
    request = _read(ks, args, 1, "zdiff", {b"WITHSCORES"})
    return _reply(ks, request, _difference(request))


def zunionstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZUNIONSTORE destination numkeys key [key ...] [WEIGHTS …] [AGGREGATE SUM | MIN | MAX | COUNT]."""
    request = _read(ks, args, 2, "zunionstore", {b"WEIGHTS", b"AGGREGATE"})
    return _store(ks, args[1], _union(ks, request), "zunionstore")


def zinterstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZINTERSTORE destination numkeys key [key ...] [WEIGHTS …] [AGGREGATE SUM | MIN | MAX | COUNT]."""
    request = _read(ks, args, 2, "zinterstore", {b"WEIGHTS", b"AGGREGATE"})
    return _store(ks, args[1], _intersection(ks, request), "zinterstore")


def zdiffstore(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZDIFFSTORE destination numkeys key [key ...]."""
    request = _read(ks, args, 2, "zdiffstore", set())
    return _store(ks, args[1], _difference(request), "zdiffstore")


def zintercard(ks: Keyspace, args: list[bytes]) -> bytes:
    """ZINTERCARD numkeys key [key ...] [LIMIT limit]."""
    request = _read(ks, args, 1, "zintercard", {b"LIMIT"})
    return integer(sum(1 for _ in islice(_intersection(ks, request), request.limit or None)))


def _read(ks: Keyspace, args: list[bytes], at: int, name: str, words: set[bytes]) -> _Request:
    """Parse a request with the number of keys at `args[at]`, and those of the options in `words` that it
    has."""
    count = integer_argument(args[at])
    if count < 1:
        raise CommandError(f"ERR at least 1 input key is needed for '{name}' command")
    end = at + 1 + count
    if end > len(args):
        raise CommandError(SYNTAX)
    # Before the options: Redis looks at the types first.
    keys = args[at + 1 : end]
    request = _Request(keys, [_source(ks, key) for key in keys])
    if end < len(args):
        _read_options(request, args[end:], words)
    return request


def _source(ks: Keyspace, key: bytes) -> Source:
    return _PlainSet(ks.set_at(key)) if ks.kind(key) == "set" else ks.sorted_set_at(key)


def _read_options(request: _Request, options: list[bytes], words: set[bytes]) -> None:
    rest = iter(options)
    for option in rest:
        word = option.upper()
        if word not in words:
            raise CommandError(SYNTAX)
        if word == b"WITHSCORES":
            request.with_scores = True
        elif word == b"WEIGHTS":
            texts = [_next(rest) for _ in request.sources]
            request.weights = [score_argument(text, _NO_WEIGHT) for text in texts]
        elif word == b"AGGREGATE":
            how = _next(rest).upper()
            if how not in _COMBINE:
                raise CommandError(SYNTAX)
            request.combine, request.counts = _COMBINE[how], how == b"COUNT"
        else:
            request.limit = bounded_argument(_next(rest), _NEGATIVE_LIMIT, 0)


def _next(rest: Iterator[bytes]) -> bytes:
    text = next(rest, None)
    if text is None:
        raise CommandError(SYNTAX)
    return text


def _further_passes(request: _Request) -> list[tuple[Source, int]]:
    """Return the sources that are named more than twice, and how many more times.

    Each time adds to the scores, with its own rounding, so none can be left out."""
    sources = dict(zip(request.keys, request.sources, strict=True))
    if len(sources) == len(request.keys):
        return []
    return [(sources[key], times - 2) for key, times in Counter(request.keys).items() if times > 2]


def _pass_bytes(source: Source) -> int:
    return sum([ELEMENT_BYTES + len(member) for member, _ in source.items()])


def _union(ks: Keyspace, request: _Request) -> Iterable[Scored]:
    if further := _further_passes(request):
        ks.repeats().spend(sum([times * _pass_bytes(source) for source, times in further]))
    combine, scores = request.combine, dict[bytes, float]()
    for source, weight in request.weighted():
        for member, score in source.items():
            weighted = _number(weight * score)
            scores[member] = combine(scores[member], weighted) if member in scores else weighted
    return scores.items()


def _intersection(ks: Keyspace, request: _Request) -> Iterable[Scored]:
    combine = request.combine
    (smallest, first_weight), *others = request.weighted()
    if further := _further_passes(request):
        ks.repeats().spend(sum([times for _, times in further]) * _pass_bytes(smallest))
    for member, score in smallest.items():
        total = _number(first_weight * score)
        for other, weight in others:
            found = other.score(member)
            if found is None:
                break
            total = combine(total, found * weight)
        else:
            yield member, total


def _difference(request: _Request) -> Iterable[Scored]:
    left = dict(request.sources[0].items())
    for other in dict(zip(request.keys[1:], request.sources[1:], strict=True)).values():
        # Whichever is smaller is walked.
        if len(other) < len(left):
            for member, _ in other.items():
                left.pop(member, None)
        else:
            left = {member: score for member, score in left.items() if other.score(member) is None}
    return left.items()


def _number(score: float) -> float:
    return 0.0 if isnan(score) else score


def _reply(ks: Keyspace, request: _Request, pairs: Iterable[Scored]) -> bytes:
    ordered = sorted(pairs, key=lambda pair: (pair[1], pair[0]))
    if request.with_scores:
        return scored_array(ordered, ks.resp)
    return bulk_array([member for member, _ in ordered])


def _store(ks: Keyspace, target: bytes, pairs: Iterable[Scored], event: str) -> bytes:
    # Adding 0 turns -0 into 0.
    return store(ks, target, [(member, score + 0.0) for member, score in pairs], event)
