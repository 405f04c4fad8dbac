"""The methods for sorted sets."""

from collections.abc import Collection
from typing import Any

from trio_dynomite.client.arguments import (
    among,
    conditions,
    end_of,
    flat,
    forever,
    limit,
    one_of,
    scan_filter,
    scores,
    some,
    weights,
)
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import (
    cast,
    flat_scores,
    popped,
    popped_from,
    ranked,
    scanned_scores,
    scored,
    triple,
)
from trio_dynomite.client.spec import Bound, Cast, Key, Keys, Scores, Sender, Value, Words, command_method


class SortedSetMethods[S: (str, bytes)](Sender[S]):
    """Commands on sorted sets."""

    @command_method
    def zadd(
        self,
        name: Key,
        mapping: Scores,
        nx: bool = False,
        xx: bool = False,
        ch: bool = False,
        incr: bool = False,
        gt: bool = False,
        lt: bool = False,
    ) -> Any:
        """Give members their scores, from a dict. Returns how many of them are new.

        Args:
            nx, xx: Only add new members, or only change existing ones.
            gt, lt: Change a score only upwards, or only downwards.
            ch: Count changed members, too.
            incr: Add to the score of a single member. Returns the sum, or None if a condition prevented it.

        Raises:
            DataError: The dict is empty, or two arguments contradict each other.

        Example:
            >>> db.zadd("points", {"ada": 3, "bob": 1})
            2
            >>> db.zrange("points", 0, -1, withscores=True)
            [(b'bob', 1.0), (b'ada', 3.0)]
        """
        if nx and xx:
            one_of(nx=nx, xx=xx)
        if (nx and (gt or lt)) or (gt and lt):
            one_of(nx=nx, gt=gt, lt=lt)
        if incr and len(mapping) > 1:
            one_of(incr=incr, several_members=len(mapping) > 1)
        words: Words = [b"ZADD", name]
        if nx or xx or gt or lt:
            words += conditions(nx, xx, gt, lt)
        if ch:
            words.append(b"CH")
        if incr:
            words.append(b"INCR")
        words += scores(mapping)
        return self._run(COMMANDS["zadd"], words, name, None)

    @command_method
    def zincrby(self, name: Key, amount: float, value: Value) -> float:
        """Add `amount` to the score of the member `value`, which begins at 0. Returns the sum."""
        return self._run(COMMANDS["zincrby"], (b"ZINCRBY", name, amount, value), name, None)

    @command_method
    def zrem(self, name: Key, *values: Value) -> int:
        """Take members out of a sorted set. Returns how many of them it had."""
        return self._run(COMMANDS["zrem"], (b"ZREM", name, *values), name, None)

    @command_method
    def zremrangebylex(self, name: Key, min: Bound, max: Bound) -> int:
        """Remove what `zrangebylex` finds. Returns how many members it removed."""
        return self._run(COMMANDS["zremrangebylex"], (b"ZREMRANGEBYLEX", name, min, max), name, None)

    @command_method
    def zremrangebyrank(self, name: Key, min: int, max: int) -> int:
        """Remove the members with ranks from `min` to `max`. Returns how many it removed."""
        return self._run(COMMANDS["zremrangebyrank"], (b"ZREMRANGEBYRANK", name, min, max), name, None)

    @command_method
    def zremrangebyscore(self, name: Key, min: Bound, max: Bound) -> int:
        """Remove what `zrangebyscore` finds. Returns how many members it removed."""
        return self._run(COMMANDS["zremrangebyscore"], (b"ZREMRANGEBYSCORE", name, min, max), name, None)

    @command_method
    def zcard(self, name: Key) -> int:
        """How many members a sorted set has."""
        return self._run(COMMANDS["zcard"], (b"ZCARD", name), name, None)

    @command_method
    def zcount(self, name: Key, min: Bound, max: Bound) -> int:
        """How many members `zrangebyscore` would find."""
        return self._run(COMMANDS["zcount"], (b"ZCOUNT", name, min, max), name, None)

    @command_method
    def zlexcount(self, name: Key, min: Bound, max: Bound) -> int:
        """How many members `zrangebylex` would find."""
        return self._run(COMMANDS["zlexcount"], (b"ZLEXCOUNT", name, min, max), name, None)

    @command_method
    def zscore(self, name: Key, value: Value) -> float | None:
        """The score of the member `value`, or None."""
        return self._run(COMMANDS["zscore"], (b"ZSCORE", name, value), name, None)

    @command_method
    def zmscore(self, key: Key, members: Collection[Value]) -> list[float | None]:
        """The scores of several members, in their order, with None for a missing one."""
        some(members=members)
        return self._run(COMMANDS["zmscore"], (b"ZMSCORE", key, *members), key, None)

    @command_method
    def zrank(self, name: Key, value: Value, withscore: bool = False, score_cast_func: Cast = float) -> Any:
        """How many members come before `value`; None if it is missing. `withscore` gives [rank, score]."""
        words: Words = [b"ZRANK", name, value]
        if withscore:
            words.append(b"WITHSCORE")
        return self._run(COMMANDS["zrank"], words, name, ranked(score_cast_func) if withscore else None)

    @command_method
    def zrevrank(
        self, name: Key, value: Value, withscore: bool = False, score_cast_func: Cast = float
    ) -> Any:
        """As `zrank`, counted from the highest score."""
        words: Words = [b"ZREVRANK", name, value]
        if withscore:
            words.append(b"WITHSCORE")
        return self._run(COMMANDS["zrevrank"], words, name, ranked(score_cast_func) if withscore else None)

    @command_method
    def zrandmember(self, key: Key, count: int | None = None, withscores: bool = False) -> Any:
        """A member, chosen by chance; None if the key is missing.

        Args:
            count: Return a list of up to this many different ones. If it is negative, they may repeat.
            withscores: With `count`, put each member's score after it.
        """
        words: Words = [b"ZRANDMEMBER", key]
        if count is not None:
            words.append(count)
        if withscores:
            words.append(b"WITHSCORES")
        return self._run(COMMANDS["zrandmember"], words, key, flat_scores if withscores else None)

    @command_method
    def zrange(
        self,
        name: Key,
        start: Bound,
        end: Bound,
        desc: bool = False,
        withscores: bool = False,
        score_cast_func: Cast = float,
        byscore: bool = False,
        bylex: bool = False,
        offset: int | None = None,
        num: int | None = None,
        use_rev: bool = False,
    ) -> list[Any]:
        """The members with ranks from `start` to `end`, both included. The lowest is 0, the highest -1.

        Args:
            desc: Begin with the highest score. Bounds of scores or names then have the higher one first.
            withscores: Return pairs of a member and its score.
            score_cast_func: Converts each score.
            byscore, bylex: `start` and `end` are bounds as in `zrangebyscore`, or as in `zrangebylex`.
            offset, num: With such bounds, skip `offset` members, and return at most `num`.
            use_rev: Has no effect; redis-py has it.
        """
        if byscore and bylex:
            one_of(byscore=byscore, bylex=bylex)
        if bylex and withscores:
            one_of(bylex=bylex, withscores=withscores)
        words: Words = [b"ZRANGE", name, start, end]
        if byscore:
            words.append(b"BYSCORE")
        if bylex:
            words.append(b"BYLEX")
        if desc:
            words.append(b"REV")
        words += limit(offset, num)
        if withscores:
            words.append(b"WITHSCORES")
        return self._run(COMMANDS["zrange"], words, name, cast(score_cast_func) if withscores else None)

    @command_method
    def zrangebyscore(
        self,
        name: Key,
        min: Bound,
        max: Bound,
        start: int | None = None,
        num: int | None = None,
        withscores: bool = False,
        score_cast_func: Cast = float,
    ) -> list[Any]:
        """The members with scores from `min` to `max`, the lowest first.

        Args:
            min, max: Numbers, "-inf" or "+inf". Text such as "(5" leaves out the bound itself.
            start, num: Skip `start` results, and return at most `num`. Give both or none.
            withscores: Return pairs of a member and its score.
            score_cast_func: Converts each score.
        """
        words: Words = [b"ZRANGEBYSCORE", name, min, max, *limit(start, num)]
        if withscores:
            words.append(b"WITHSCORES")
        convert = cast(score_cast_func) if withscores else None
        return self._run(COMMANDS["zrangebyscore"], words, name, convert)

    @command_method
    def zrangebylex(
        self, name: Key, min: Bound, max: Bound, start: int | None = None, num: int | None = None
    ) -> list[S]:
        """The members from `min` to `max` in the order of their bytes, if all have the same score.

        Args:
            min, max: "[a" includes the bound, "(a" leaves it out, and "-" and "+" are the two ends.
            start, num: Skip `start` results, and return at most `num`. Give both or none.
        """
        words = (b"ZRANGEBYLEX", name, min, max, *limit(start, num))
        return self._run(COMMANDS["zrangebylex"], words, name, None)

    @command_method
    def zrevrange(
        self, name: Key, start: int, end: int, withscores: bool = False, score_cast_func: Cast = float
    ) -> list[Any]:
        """As `zrange`, with ranks counted from the highest score."""
        words: Words = [b"ZREVRANGE", name, start, end]
        if withscores:
            words.append(b"WITHSCORES")
        return self._run(COMMANDS["zrevrange"], words, name, cast(score_cast_func) if withscores else None)

    @command_method
    def zrevrangebyscore(
        self,
        name: Key,
        max: Bound,
        min: Bound,
        start: int | None = None,
        num: int | None = None,
        withscores: bool = False,
        score_cast_func: Cast = float,
    ) -> list[Any]:
        """As `zrangebyscore`, from `max` down to `min`."""
        words: Words = [b"ZREVRANGEBYSCORE", name, max, min, *limit(start, num)]
        if withscores:
            words.append(b"WITHSCORES")
        convert = cast(score_cast_func) if withscores else None
        return self._run(COMMANDS["zrevrangebyscore"], words, name, convert)

    @command_method
    def zrevrangebylex(
        self, name: Key, max: Bound, min: Bound, start: int | None = None, num: int | None = None
    ) -> list[S]:
        """As `zrangebylex`, from `max` down to `min`."""
        words = (b"ZREVRANGEBYLEX", name, max, min, *limit(start, num))
        return self._run(COMMANDS["zrevrangebylex"], words, name, None)

    @command_method
    def zrangestore(
        self,
        dest: Key,
        name: Key,
        start: Bound,
        end: Bound,
        byscore: bool = False,
        bylex: bool = False,
        desc: bool = False,
        offset: int | None = None,
        num: int | None = None,
    ) -> int:
        """Write what `zrange` finds in `name` to `dest`. Returns its size."""
        if byscore and bylex:
            one_of(byscore=byscore, bylex=bylex)
        words: Words = [b"ZRANGESTORE", dest, name, start, end]
        if byscore:
            words.append(b"BYSCORE")
        if bylex:
            words.append(b"BYLEX")
        if desc:
            words.append(b"REV")
        words += limit(offset, num)
        return self._run(COMMANDS["zrangestore"], words, dest, None)

    @command_method
    def zscan(
        self,
        name: Key,
        cursor: int = 0,
        match: Key | None = None,
        count: int | None = None,
        score_cast_func: Cast = float,
    ) -> tuple[int, list[tuple[S, float]]]:
        """One step through a sorted set: the next cursor, which is 0 at the end, and some scored members.

        `zscan_iter` takes all steps.

        Args:
            cursor: 0 at first, and then the one from the last reply.
            match: A glob pattern, which is applied to what this step has found.
            count: About how many elements this step looks at.
        """
        words: Words = [b"ZSCAN", name, cursor, *scan_filter(match, count)]
        return self._run(COMMANDS["zscan"], words, name, scanned_scores(score_cast_func))

    @command_method
    def zpopmin(self, name: Key, count: int | None = None) -> list[tuple[S, float]]:
        """Take out the first member by score, or the first `count`. Returns (member, score) pairs."""
        words: Words = [b"ZPOPMIN", name]
        if count is not None:
            words.append(count)
        return self._run(COMMANDS["zpopmin"], words, name, popped)

    @command_method
    def zpopmax(self, name: Key, count: int | None = None) -> list[tuple[S, float]]:
        """As `zpopmin`, from the highest score down."""
        words: Words = [b"ZPOPMAX", name]
        if count is not None:
            words.append(count)
        return self._run(COMMANDS["zpopmax"], words, name, popped)

    @command_method
    def zmpop(
        self, num_keys: int, keys: Keys, min: bool = False, max: bool = False, count: int = 1
    ) -> list[Any] | None:
        """Take members from the first of `num_keys` sorted sets that has any.

        Returns the key and a list of [member, score], or None.

        Args:
            min, max: Take the lowest scores, or the highest. Exactly one must be true.
            count: Take at most this many.
        """
        command = COMMANDS["zmpop"]
        words: Words = [b"ZMPOP", num_keys, *flat(keys), end_of(min, max), b"COUNT", count]
        return self._run(command, words, command.key_of(words), popped_from)

    @command_method
    def bzpopmin(self, keys: Keys, timeout: float = 0) -> tuple[S, S, float] | None:
        """Take the lowest member of the first of these sorted sets that has one, and wait if necessary.

        Returns the key, the member and its score, or None after `timeout` seconds; 0 is no limit."""
        words = (b"BZPOPMIN", *flat(keys), forever(timeout))
        return self._run(COMMANDS["bzpopmin"], words, words[1] if len(words) > 1 else None, triple)

    @command_method
    def bzpopmax(self, keys: Keys, timeout: float = 0) -> tuple[S, S, float] | None:
        """As `bzpopmin`, for the highest score."""
        words = (b"BZPOPMAX", *flat(keys), forever(timeout))
        return self._run(COMMANDS["bzpopmax"], words, words[1] if len(words) > 1 else None, triple)

    @command_method
    def bzmpop(
        self, timeout: float, numkeys: int, keys: Keys, min: bool = False, max: bool = False, count: int = 1
    ) -> list[Any] | None:
        """As `zmpop`, but wait up to `timeout` seconds for a member; 0 for no limit."""
        command = COMMANDS["bzmpop"]
        words: Words = [b"BZMPOP", timeout, numkeys, *flat(keys), end_of(min, max), b"COUNT", count]
        return self._run(command, words, command.key_of(words), popped_from)

    @command_method
    def zdiff(self, keys: Collection[Key], withscores: bool = False) -> list[Any]:
        """The members that only the first of these sorted sets has. `withscores` puts a score after each."""
        command = COMMANDS["zdiff"]
        words: Words = [b"ZDIFF", len(keys), *keys]
        if withscores:
            words.append(b"WITHSCORES")
        return self._run(command, words, command.key_of(words), flat_scores if withscores else None)

    @command_method
    def zdiffstore(self, dest: Key, keys: Collection[Key]) -> int:
        """Write the result of `zdiff` to `dest`. Returns its size."""
        return self._run(COMMANDS["zdiffstore"], (b"ZDIFFSTORE", dest, len(keys), *keys), dest, None)

    @command_method
    def zinter(
        self, keys: Collection[Key], aggregate: str | None = None, withscores: bool = False
    ) -> list[Any]:
        """The members that all these sorted sets have, in the order of their combined scores.

        Args:
            keys: The sorted sets, or a dict that maps each to a factor for its scores.
            aggregate: How a member's scores are combined: "SUM" (the default), "MIN" or "MAX".
            withscores: Return pairs of a member and its score.
        """
        command = COMMANDS["zinter"]
        words: Words = [b"ZINTER", len(keys), *keys, *weights(keys)]
        if aggregate is not None:
            words += b"AGGREGATE", among(aggregate, "SUM", "MIN", "MAX", "COUNT")
        if withscores:
            words.append(b"WITHSCORES")
        return self._run(command, words, command.key_of(words), scored if withscores else None)

    @command_method
    def zintercard(self, numkeys: int, keys: Keys, limit: int = 0) -> int:
        """How many members all `numkeys` sorted sets have. Counting stops at `limit`, unless that is 0."""
        command = COMMANDS["zintercard"]
        words: Words = [b"ZINTERCARD", numkeys, *flat(keys), b"LIMIT", limit]
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def zinterstore(self, dest: Key, keys: Collection[Key], aggregate: str | None = None) -> int:
        """Write the result of `zinter` to `dest`. Returns its size."""
        words: Words = [b"ZINTERSTORE", dest, len(keys), *keys, *weights(keys)]
        if aggregate is not None:
            words += b"AGGREGATE", among(aggregate, "SUM", "MIN", "MAX", "COUNT")
        return self._run(COMMANDS["zinterstore"], words, dest, None)

    @command_method
    def zunion(
        self,
        keys: Collection[Key],
        aggregate: str | None = None,
        withscores: bool = False,
        score_cast_func: Cast = float,
    ) -> list[Any]:
        """The members that any of these sorted sets has, in the order of their combined scores.

        Args:
            keys: The sorted sets, or a dict that maps each to a factor for its scores.
            aggregate: How a member's scores are combined: "SUM" (the default), "MIN" or "MAX".
            withscores: Return pairs of a member and its score.
            score_cast_func: Converts each score.
        """
        command = COMMANDS["zunion"]
        words: Words = [b"ZUNION", len(keys), *keys, *weights(keys)]
        if aggregate is not None:
            words += b"AGGREGATE", among(aggregate, "SUM", "MIN", "MAX", "COUNT")
        if withscores:
            words.append(b"WITHSCORES")
        convert = cast(score_cast_func) if withscores else None
        return self._run(command, words, command.key_of(words), convert)

    @command_method
    def zunionstore(self, dest: Key, keys: Collection[Key], aggregate: str | None = None) -> int:
        """Write the result of `zunion` to `dest`. Returns its size."""
        words: Words = [b"ZUNIONSTORE", dest, len(keys), *keys, *weights(keys)]
        if aggregate is not None:
            words += b"AGGREGATE", among(aggregate, "SUM", "MIN", "MAX", "COUNT")
        return self._run(COMMANDS["zunionstore"], words, dest, None)
