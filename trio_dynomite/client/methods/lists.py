"""The methods for lists."""

from typing import Any

from trio_dynomite.client.arguments import flat, forever
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import ok, pair
from trio_dynomite.client.spec import Key, Keys, Sender, Value, Words, command_method


class ListMethods[S: (str, bytes)](Sender[S]):
    """Commands on lists."""

    @command_method
    def lpush(self, name: Key, *values: Value) -> int:
        """Put values at the head of a list, so that the last comes first. Returns the new length."""
        return self._run(COMMANDS["lpush"], (b"LPUSH", name, *values), name, None)

    @command_method
    def rpush(self, name: Key, *values: Value) -> int:
        """Put values at the tail of a list. Returns the new length.

        Example:
            >>> db.rpush("jobs", "a", "b", "c")
            3
            >>> db.lpop("jobs"), db.lrange("jobs", 0, -1)
            (b'a', [b'b', b'c'])
        """
        return self._run(COMMANDS["rpush"], (b"RPUSH", name, *values), name, None)

    @command_method
    def lpushx(self, name: Key, *values: Value) -> int:
        """As `lpush`, but a missing list stays missing, and the result is 0."""
        return self._run(COMMANDS["lpushx"], (b"LPUSHX", name, *values), name, None)

    @command_method
    def rpushx(self, name: Key, *values: Value) -> int:
        """As `rpush`, but a missing list stays missing, and the result is 0."""
        return self._run(COMMANDS["rpushx"], (b"RPUSHX", name, *values), name, None)

    @command_method
    def lpop(self, name: Key, count: int | None = None) -> Any:
        """Take the element at the head, or with `count` a list of up to that many. None if there is none."""
        words: Words = [b"LPOP", name]
        if count is not None:
            words.append(count)
        return self._run(COMMANDS["lpop"], words, name, None)

    @command_method
    def rpop(self, name: Key, count: int | None = None) -> Any:
        """Take the element at the tail, or with `count` a list of up to that many. None if there is none."""
        words: Words = [b"RPOP", name]
        if count is not None:
            words.append(count)
        return self._run(COMMANDS["rpop"], words, name, None)

    @command_method
    def lmpop(self, num_keys: int, *args: Key, direction: str, count: int = 1) -> list[Any] | None:
        """Take elements from the first of several lists that has any. Returns [key, elements], or None.

        Args:
            num_keys, args: How many keys there are, and the keys.
            direction: "LEFT" for the head, "RIGHT" for the tail.
            count: Take at most this many.
        """
        command = COMMANDS["lmpop"]
        words = (b"LMPOP", num_keys, *args, direction, b"COUNT", count)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def lmove(self, first_list: Key, second_list: Key, src: str = "LEFT", dest: str = "RIGHT") -> S | None:
        """Take an element from one list and put it into another, in one step. Returns it, or None.

        Args:
            src, dest: The end of the first list and that of the second: "LEFT" (head) or "RIGHT" (tail).
        """
        words = (b"LMOVE", first_list, second_list, src, dest)
        return self._run(COMMANDS["lmove"], words, first_list, None)

    @command_method
    def rpoplpush(self, src: Key, dst: Key) -> S | None:
        """As `lmove`, from the tail of the list `src` to the head of `dst`."""
        return self._run(COMMANDS["rpoplpush"], (b"RPOPLPUSH", src, dst), src, None)

    @command_method
    def blpop(self, keys: Keys, timeout: float = 0) -> tuple[S, S] | None:
        """Take the head of the first of these lists that has one, and wait for that if necessary.

        Returns the key and the element, or None when the time is over.

        Args:
            timeout: Seconds to wait, on top of the client's own timeout; 0 for no limit.

        Raises:
            OutcomeUnknown: The reply was lost, possibly with an element. `blmove` keeps that in a second
                list.
        """
        words = (b"BLPOP", *flat(keys), forever(timeout))
        return self._run(COMMANDS["blpop"], words, words[1] if len(words) > 1 else None, pair)

    @command_method
    def brpop(self, keys: Keys, timeout: float = 0) -> tuple[S, S] | None:
        """As `blpop`, from the tail."""
        words = (b"BRPOP", *flat(keys), forever(timeout))
        return self._run(COMMANDS["brpop"], words, words[1] if len(words) > 1 else None, pair)

    @command_method
    def blmpop(
        self, timeout: float, numkeys: int, *args: Key, direction: str, count: int = 1
    ) -> list[Any] | None:
        """As `lmpop`, but wait up to `timeout` seconds for an element; 0 for no limit."""
        command = COMMANDS["blmpop"]
        words = (b"BLMPOP", timeout, numkeys, *args, direction, b"COUNT", count)
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def blmove(
        self, first_list: Key, second_list: Key, timeout: float, src: str = "LEFT", dest: str = "RIGHT"
    ) -> S | None:
        """As `lmove`, but wait up to `timeout` seconds for an element; 0 for no limit."""
        words = (b"BLMOVE", first_list, second_list, src, dest, timeout)
        return self._run(COMMANDS["blmove"], words, first_list, None)

    @command_method
    def brpoplpush(self, src: Key, dst: Key, timeout: float = 0) -> S | None:
        """As `rpoplpush`, but wait up to `timeout` seconds for an element; 0 for no limit."""
        return self._run(COMMANDS["brpoplpush"], (b"BRPOPLPUSH", src, dst, forever(timeout)), src, None)

    @command_method
    def llen(self, name: Key) -> int:
        """How many elements a list has."""
        return self._run(COMMANDS["llen"], (b"LLEN", name), name, None)

    @command_method
    def lindex(self, name: Key, index: int) -> S | None:
        """The element at `index`, or None. The head is 0, and the tail is -1."""
        return self._run(COMMANDS["lindex"], (b"LINDEX", name, index), name, None)

    @command_method
    def lrange(self, name: Key, start: int, end: int) -> list[S]:
        """The elements from `start` to `end`, both included. The head is 0, and the tail is -1."""
        return self._run(COMMANDS["lrange"], (b"LRANGE", name, start, end), name, None)

    @command_method
    def lpos(
        self,
        name: Key,
        value: Value,
        rank: int | None = None,
        count: int | None = None,
        maxlen: int | None = None,
    ) -> Any:
        """The index at which a list has `value`, or None.

        Args:
            rank: Begin with the match of this number. A negative one searches from the tail.
            count: Return a list of up to this many indexes; 0 for all.
            maxlen: Give up after this many elements.
        """
        words: Words = [b"LPOS", name, value]
        if rank is not None:
            words += b"RANK", rank
        if count is not None:
            words += b"COUNT", count
        if maxlen is not None:
            words += b"MAXLEN", maxlen
        return self._run(COMMANDS["lpos"], words, name, None)

    @command_method
    def linsert(self, name: Key, where: str, refvalue: Value, value: Value) -> int:
        """Put `value` "BEFORE" or "AFTER" the first `refvalue`.

        Returns the new length; -1 if the list has no `refvalue`, and 0 if it is missing."""
        return self._run(COMMANDS["linsert"], (b"LINSERT", name, where, refvalue, value), name, None)

    @command_method
    def lset(self, name: Key, index: int, value: Value) -> bool:
        """Replace the element at `index`. Raises ResponseError if there is none."""
        return self._run(COMMANDS["lset"], (b"LSET", name, index, value), name, ok)

    @command_method
    def lrem(self, name: Key, count: int, value: Value) -> int:
        """Remove up to `count` elements that equal `value`. Returns how many it removed.

        It begins at the head, or at the tail if `count` is negative. With 0, it removes all of them."""
        return self._run(COMMANDS["lrem"], (b"LREM", name, count, value), name, None)

    @command_method
    def ltrim(self, name: Key, start: int, end: int) -> bool:
        """Keep only the elements from `start` to `end`, both included. Returns True."""
        return self._run(COMMANDS["ltrim"], (b"LTRIM", name, start, end), name, ok)
