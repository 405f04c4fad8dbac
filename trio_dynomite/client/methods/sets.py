"""The methods for sets and HyperLogLogs."""

from typing import Any

from trio_dynomite.client.arguments import flat, scan_filter
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import flag, ok, scanned
from trio_dynomite.client.spec import Key, Keys, Sender, Value, Words, command_method


class SetMethods[S: (str, bytes)](Sender[S]):
    """Commands on sets and HyperLogLogs."""

    @command_method
    def sadd(self, name: Key, *values: Value) -> int:
        """Put members into a set. Returns how many of them are new.

        Example:
            >>> db.sadd("tags", "red", "red", "blue")
            2
            >>> db.smembers("tags") == {b"red", b"blue"}
            True
        """
        return self._run(COMMANDS["sadd"], (b"SADD", name, *values), name, None)

    @command_method
    def srem(self, name: Key, *values: Value) -> int:
        """Take members out of a set. Returns how many of them it had."""
        return self._run(COMMANDS["srem"], (b"SREM", name, *values), name, None)

    @command_method
    def smove(self, src: Key, dst: Key, value: Value) -> bool:
        """Transfer a member from the set `src` to `dst`, in one step. Returns whether `src` had it."""
        return self._run(COMMANDS["smove"], (b"SMOVE", src, dst, value), src, flag)

    @command_method
    def spop(self, name: Key, count: int | None = None) -> Any:
        """Take out a member by chance, or None if there is none. With `count`, a list of up to that many."""
        words: Words = [b"SPOP", name]
        if count is not None:
            words.append(count)
        return self._run(COMMANDS["spop"], words, name, None)

    @command_method
    def srandmember(self, name: Key, number: int | None = None) -> Any:
        """A member, chosen by chance; None if the set is missing.

        Args:
            number: Return a list of up to this many different ones. If it is negative, they may repeat.
        """
        words: Words = [b"SRANDMEMBER", name]
        if number is not None:
            words.append(number)
        return self._run(COMMANDS["srandmember"], words, name, None)

    @command_method
    def scard(self, name: Key) -> int:
        """How many members a set has."""
        return self._run(COMMANDS["scard"], (b"SCARD", name), name, None)

    @command_method
    def smembers(self, name: Key) -> set[S]:
        """A whole set, which is empty if the key is missing."""
        return self._run(COMMANDS["smembers"], (b"SMEMBERS", name), name, set)

    @command_method
    def sismember(self, name: Key, value: Value) -> int:
        """1 if a set has this member, and otherwise 0."""
        return self._run(COMMANDS["sismember"], (b"SISMEMBER", name, value), name, None)

    @command_method
    def smismember(self, name: Key, values: Keys, *args: Value) -> list[int]:
        """For each value, 1 if a set has it, and otherwise 0."""
        return self._run(COMMANDS["smismember"], (b"SMISMEMBER", name, *flat(values, args)), name, None)

    @command_method
    def sscan(
        self, name: Key, cursor: int = 0, match: Key | None = None, count: int | None = None
    ) -> tuple[int, list[S]]:
        """One step through a set: the next cursor, which is 0 at the end, and some members.

        `sscan_iter` takes all steps.

        Args:
            cursor: 0 at first, and then the one from the last reply.
            match: A glob pattern, which is applied to what this step has found.
            count: About how many elements this step looks at.
        """
        words: Words = [b"SSCAN", name, cursor, *scan_filter(match, count)]
        return self._run(COMMANDS["sscan"], words, name, scanned)

    @command_method
    def sdiff(self, keys: Keys, *args: Key) -> set[S]:
        """The members that only the first of these sets has."""
        words = (b"SDIFF", *flat(keys, args))
        return self._run(COMMANDS["sdiff"], words, words[1] if len(words) > 1 else None, set)

    @command_method
    def sdiffstore(self, dest: Key, keys: Keys, *args: Key) -> int:
        """Write the result of `sdiff` to `dest`. Returns its size."""
        return self._run(COMMANDS["sdiffstore"], (b"SDIFFSTORE", dest, *flat(keys, args)), dest, None)

    @command_method
    def sinter(self, keys: Keys, *args: Key) -> set[S]:
        """The members that all these sets have."""
        words = (b"SINTER", *flat(keys, args))
        return self._run(COMMANDS["sinter"], words, words[1] if len(words) > 1 else None, set)

    @command_method
    def sintercard(self, numkeys: int, keys: Keys, limit: int = 0) -> int:
        """How many members all `numkeys` sets have. Counting stops at `limit`, unless that is 0."""
        command = COMMANDS["sintercard"]
        words: Words = [b"SINTERCARD", numkeys, *flat(keys), b"LIMIT", limit]
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def sinterstore(self, dest: Key, keys: Keys, *args: Key) -> int:
        """Write the result of `sinter` to `dest`. Returns its size."""
        return self._run(COMMANDS["sinterstore"], (b"SINTERSTORE", dest, *flat(keys, args)), dest, None)

    @command_method
    def sunion(self, keys: Keys, *args: Key) -> set[S]:
        """The members that any of these sets has."""
        words = (b"SUNION", *flat(keys, args))
        return self._run(COMMANDS["sunion"], words, words[1] if len(words) > 1 else None, set)

    @command_method
    def sunionstore(self, dest: Key, keys: Keys, *args: Key) -> int:
        """Write the result of `sunion` to `dest`. Returns its size."""
        return self._run(COMMANDS["sunionstore"], (b"SUNIONSTORE", dest, *flat(keys, args)), dest, None)

    @command_method
    def pfadd(self, name: Key, *values: Value) -> int:
        """Count values in a HyperLogLog. Returns 1 if that changed it, and otherwise 0."""
        return self._run(COMMANDS["pfadd"], (b"PFADD", name, *values), name, None)

    @command_method
    def pfcount(self, *sources: Key) -> int:
        """An estimate of how many different values these HyperLogLogs have seen together."""
        return self._run(COMMANDS["pfcount"], (b"PFCOUNT", *sources), sources[0] if sources else None, None)

    @command_method
    def pfmerge(self, dest: Key, *sources: Key) -> bool:
        """Let the HyperLogLog `dest` count all that `sources` have seen, too. Returns True."""
        return self._run(COMMANDS["pfmerge"], (b"PFMERGE", dest, *sources), dest, ok)
