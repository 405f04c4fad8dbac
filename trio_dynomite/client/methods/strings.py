"""The methods for strings, counters and bits."""

from typing import Any

from trio_dynomite.client.arguments import (
    as_bit,
    expiry,
    flat,
    gets,
    milliseconds,
    needs,
    one_bit,
    one_of,
    pairs,
    seconds,
    unix,
    unix_ms,
    value_of,
    whole,
)
from trio_dynomite.client.bit_field import BitField
from trio_dynomite.client.commands import COMMANDS, lookup
from trio_dynomite.client.converters import flag, flattened, ok
from trio_dynomite.client.spec import Key, Keys, Pairs, Seconds, Sender, Value, When, Words, command_method

_INCREX = lookup(["INCREX"])
"""Only other servers have it, so `COMMANDS` does not."""


class StringMethods[S: (str, bytes)](Sender[S]):
    """Commands on strings."""

    @command_method
    def get(self, name: Key) -> S | None:
        """Read the string at `name`. A missing key gives None.

        Raises:
            ResponseError: The key holds another type.
            TimeoutError: No replica answered in time.

        Example:
            >>> db.set("colour", "red")
            True
            >>> db.get("colour"), db.get("missing")
            (b'red', None)
        """
        return self._run(COMMANDS["get"], (b"GET", name), name, None)

    @command_method
    def set(
        self,
        name: Key,
        value: Value,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        nx: bool = False,
        xx: bool = False,
        keepttl: bool = False,
        get: bool = False,
        exat: When | None = None,
        pxat: When | None = None,
        ifeq: Value | None = None,
        ifne: Value | None = None,
        ifdeq: str | None = None,
        ifdne: str | None = None,
    ) -> Any:
        """Store `value` at `name`, whatever the key held before.

        Returns True, or None if a condition prevented the write. The key loses its expiry, unless an
        argument says otherwise.

        Args:
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            keepttl: Leave the key's expiry as it is.
            nx, xx: Write only if the key is missing, or only if it exists.
            ifeq, ifne: Write only if the present value is this one, or only if it is another.
            ifdeq, ifdne: The same for the value's digest, on servers that have digests.
            get: Return the previous value, or None if there was none.

        Raises:
            DataError: Two expiries or two conditions are given, or the value is no text, bytes or number.
            OutcomeUnknown: The reply was lost, so the value may or may not be stored.

        Example:
            >>> db.set("session", "ada", ex=60)
            True
            >>> db.set("session", "bob", nx=True) is None
            True
            >>> db.set("session", "bob", get=True)
            b'ada'
        """
        words: Words = [b"SET", name, value]
        if ex is not None:
            words += b"EX", whole(seconds(ex))
        if px is not None:
            words += b"PX", whole(milliseconds(px))
        if exat is not None:
            words += b"EXAT", unix(exat)
        if pxat is not None:
            words += b"PXAT", unix_ms(pxat)
        if keepttl:
            words.append(b"KEEPTTL")
        conditions_at = len(words)
        if conditions_at > 5:  # one option has at most two words, and should not pay for the check
            one_of(ex=ex, px=px, exat=exat, pxat=pxat, keepttl=keepttl)
        if nx:
            words.append(b"NX")
        if xx:
            words.append(b"XX")
        if ifeq is not None:
            words += b"IFEQ", ifeq
        if ifne is not None:
            words += b"IFNE", ifne
        if ifdeq is not None:
            words += b"IFDEQ", ifdeq
        if ifdne is not None:
            words += b"IFDNE", ifdne
        if (nx and xx) or len(words) > conditions_at + 2:
            one_of(nx=nx, xx=xx, ifeq=ifeq, ifne=ifne, ifdeq=ifdeq, ifdne=ifdne)
        if get:
            words.append(b"GET")
        return self._run(COMMANDS["set"], words, name, None if get else ok)

    @command_method
    def append(self, key: Key, value: Value) -> int:
        """Add `value` to the end of a string, which is empty if it is missing. Returns the new length."""
        return self._run(COMMANDS["append"], (b"APPEND", key, value), key, None)

    @command_method
    def getdel(self, name: Key) -> S | None:
        """Remove a string, and return what it was; None if it was missing."""
        return self._run(COMMANDS["getdel"], (b"GETDEL", name), name, None)

    @command_method
    def getex(
        self,
        name: Key,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        exat: When | None = None,
        pxat: When | None = None,
        persist: bool = False,
    ) -> S | None:
        """Read a string as `get` does, and change its expiry in the same step.

        Args:
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            persist: Let the key live forever.

        Raises:
            DataError: More than one of these is given.
        """
        words: Words = [b"GETEX", name]
        if ex is not None or px is not None or exat is not None or pxat is not None:
            words += expiry(ex, px, exat, pxat, persist=persist)
        if persist:
            words.append(b"PERSIST")
        return self._run(COMMANDS["getex"], words, name, None)

    @command_method
    def getrange(self, key: Key, start: int, end: int) -> S:
        """The bytes of a string from `start` to `end`, both included. Negative ones count from the end."""
        return self._run(COMMANDS["getrange"], (b"GETRANGE", key, start, end), key, None)

    @command_method
    def getset(self, name: Key, value: Value) -> S | None:
        """Store `value`, and return the string that it replaces; None if there was none."""
        return self._run(COMMANDS["getset"], (b"GETSET", name, value), name, None)

    @command_method
    def mget(self, keys: Keys, *args: Key) -> list[S | None]:
        """The strings at several keys, in their order, with None for a key that holds no string.

        Example:
            >>> db.mset({"a": 1, "b": 2})
            True
            >>> db.mget("a", "missing", "b")
            [b'1', None, b'2']
        """
        words = (b"MGET", *flat(keys, args))
        if len(words) == 1:  # servers refuse that, and redis-py returns an empty list
            return self._run(COMMANDS["ping"], (b"PING",), None, lambda reply: [])
        return self._run(COMMANDS["mget"], words, words[1], None)

    @command_method
    def mset(self, mapping: Pairs) -> bool:
        """Store each value of `mapping` at its key. Returns True."""
        words = (b"MSET", *pairs(mapping))
        return self._run(COMMANDS["mset"], words, words[1], ok)

    @command_method
    def msetex(
        self,
        mapping: Pairs,
        data_persist_option: Any = None,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        exat: When | None = None,
        pxat: When | None = None,
        keepttl: bool = False,
    ) -> int:
        """Store each value of `mapping` at its key, with one expiry for all. Returns 1, or 0 if it did not.

        Args:
            data_persist_option: "NX" writes only if all keys are missing, "XX" only if all exist.
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            keepttl: Leave each key's expiry as it is.
        """
        command = COMMANDS["msetex"]
        words: Words = [b"MSETEX", len(mapping), *pairs(mapping)]
        if data_persist_option is not None:
            words.append(value_of(data_persist_option))
        if ex is not None or px is not None or exat is not None or pxat is not None:
            words += expiry(ex, px, exat, pxat, keepttl=keepttl)
        if keepttl:
            words.append(b"KEEPTTL")
        return self._run(command, words, command.key_of(words), None)

    @command_method
    def msetnx(self, mapping: Pairs) -> bool:
        """Store all of `mapping`, or nothing if one of its keys exists. Returns whether it did."""
        words = (b"MSETNX", *pairs(mapping))
        return self._run(COMMANDS["msetnx"], words, words[1], flag)

    @command_method
    def psetex(self, name: Key, time_ms: Seconds, value: Value) -> bool:
        """Store a string that expires after `time_ms` milliseconds. Returns True."""
        return self._run(COMMANDS["psetex"], (b"PSETEX", name, milliseconds(time_ms), value), name, ok)

    @command_method
    def setex(self, name: Key, time: Seconds, value: Value) -> bool:
        """Store a string that expires after `time` seconds. Returns True."""
        return self._run(COMMANDS["setex"], (b"SETEX", name, seconds(time), value), name, ok)

    @command_method
    def setnx(self, name: Key, value: Value) -> bool:
        """Store a string unless the key exists. Returns whether it did."""
        return self._run(COMMANDS["setnx"], (b"SETNX", name, value), name, flag)

    @command_method
    def setrange(self, name: Key, offset: int, value: Value) -> int:
        """Write `value` into a string at byte `offset`, padding with zeros. Returns the new length."""
        return self._run(COMMANDS["setrange"], (b"SETRANGE", name, offset, value), name, None)

    @command_method
    def strlen(self, name: Key) -> int:
        """How many bytes a string has; 0 if it is missing."""
        return self._run(COMMANDS["strlen"], (b"STRLEN", name), name, None)

    @command_method
    def substr(self, name: Key, start: int, end: int = -1) -> S:
        """An older name of `getrange`."""
        return self._run(COMMANDS["substr"], (b"SUBSTR", name, start, end), name, None)

    @command_method
    def lcs(
        self,
        key1: Key,
        key2: Key,
        len: bool = False,
        idx: bool = False,
        minmatchlen: int = 0,
        withmatchlen: bool = False,
    ) -> Any:
        """The longest sequence of bytes that two strings share, in order but possibly with gaps.

        Args:
            len: Return only its length.
            idx: Return where its pieces are in both strings.
            minmatchlen, withmatchlen: With `idx`, leave out shorter pieces; add the length of each.
        """
        words: Words = [b"LCS", key1, key2]
        if len:
            words.append(b"LEN")
        if idx:
            words.append(b"IDX")
        words += b"MINMATCHLEN", minmatchlen
        if withmatchlen:
            words.append(b"WITHMATCHLEN")
        return self._run(COMMANDS["lcs"], words, key1, flattened)

    @command_method
    def incr(self, name: Key, amount: int = 1) -> int:
        """Add `amount` to a counter, which begins at 0. Returns the sum.

        Raises:
            ResponseError: The key holds no integer, or the sum needs more than 64 bits.
            OutcomeUnknown: The reply was lost. The client never repeats the command, so it counts at most
                once.

        Example:
            >>> db.incr("visits"), db.incr("visits", 10)
            (1, 11)
        """
        return self._run(COMMANDS["incrby"], (b"INCRBY", name, amount), name, None)

    @command_method
    def incrby(self, name: Key, amount: int = 1) -> int:
        """The same as `incr`."""
        return self._run(COMMANDS["incrby"], (b"INCRBY", name, amount), name, None)

    @command_method
    def decr(self, name: Key, amount: int = 1) -> int:
        """Subtract `amount` from a counter, which begins at 0. Returns the difference."""
        return self._run(COMMANDS["decrby"], (b"DECRBY", name, amount), name, None)

    @command_method
    def decrby(self, name: Key, amount: int = 1) -> int:
        """The same as `decr`."""
        return self._run(COMMANDS["decrby"], (b"DECRBY", name, amount), name, None)

    @command_method
    def incrbyfloat(self, name: Key, amount: float = 1.0) -> float:
        """Add `amount`, which may have a fraction, to the number at `name`. Returns the sum."""
        return self._run(COMMANDS["incrbyfloat"], (b"INCRBYFLOAT", name, amount), name, float)

    @command_method
    def increx(
        self,
        name: Key,
        *,
        byfloat: float | None = None,
        byint: int | None = None,
        lbound: Value | None = None,
        ubound: Value | None = None,
        saturate: bool = False,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        exat: When | None = None,
        pxat: When | None = None,
        persist: bool = False,
        enx: bool = False,
    ) -> list[Any]:
        """Add to a number within bounds, and set its expiry, on servers that have INCREX.

        Returns the new number and the amount that was added.

        Args:
            byfloat, byint: The amount; 1 without either.
            lbound, ubound: The least and the greatest result.
            saturate: Stop at a bound, instead of adding nothing.
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            persist: Let the key live forever.
            enx: Set the expiry only if the key has none.
        """
        if byfloat is not None and byint is not None:
            one_of(byfloat=byfloat, byint=byint)
        if enx:
            needs(enx=enx, expiry=[ex, px, exat, pxat] != [None] * 4)
        words: Words = [b"INCREX", name]
        if byfloat is not None:
            words += b"BYFLOAT", byfloat
        if byint is not None:
            words += b"BYINT", byint
        if lbound is not None:
            words += b"LBOUND", lbound
        if ubound is not None:
            words += b"UBOUND", ubound
        if saturate:
            words.append(b"SATURATE")
        if ex is not None or px is not None or exat is not None or pxat is not None:
            words += expiry(ex, px, exat, pxat, persist=persist)
        if persist:
            words.append(b"PERSIST")
        if enx:
            words.append(b"ENX")
        return self._run(_INCREX, words, name, None)

    @command_method
    def getbit(self, name: Key, offset: int) -> int:
        """The bit at `offset`, as 0 or 1. Bits beyond the end are 0."""
        return self._run(COMMANDS["getbit"], (b"GETBIT", name, offset), name, None)

    @command_method
    def setbit(self, name: Key, offset: int, value: int) -> int:
        """Make the bit at `offset` 0 or 1, and lengthen the string if necessary. Returns the old bit."""
        return self._run(COMMANDS["setbit"], (b"SETBIT", name, offset, as_bit(value)), name, None)

    @command_method
    def bitcount(
        self, key: Key, start: int | None = None, end: int | None = None, mode: str | None = None
    ) -> int:
        """How many bits of a string are 1.

        Args:
            start, end: Look only at this range, both included. Without `end`, it goes to the last byte.
            mode: Their unit: "BYTE" (the default) or "BIT".
        """
        needs(end=end, start=start)
        words: Words = [b"BITCOUNT", key]
        if start is not None:
            words.append(start)
        if end is not None:
            words.append(end)
        if mode is not None:
            words.append(mode)
        return self._run(COMMANDS["bitcount"], words, key, None)

    @command_method
    def bitpos(
        self, key: Key, bit: int, start: int | None = None, end: int | None = None, mode: str | None = None
    ) -> int:
        """The offset of the first bit that equals `bit`, or -1.

        Args:
            start, end: Look only at this range, both included.
            mode: Their unit: "BYTE" (the default) or "BIT".
        """
        needs(end=end, start=start)
        words: Words = [b"BITPOS", key, one_bit(bit)]
        if start is not None:
            words.append(start)
        if end is not None:
            words.append(end)
        if mode is not None:
            words.append(mode)
        return self._run(COMMANDS["bitpos"], words, key, None)

    @command_method
    def bitop(self, operation: str, dest: Key, *keys: Key) -> int:
        """Combine strings by "AND", "OR" or "XOR", or invert one by "NOT", into `dest`.

        Returns its length."""
        return self._run(COMMANDS["bitop"], (b"BITOP", operation, dest, *keys), dest, None)

    @command_method
    def bitfield_ro(
        self, key: Key, encoding: str, offset: Value, items: list[Any] | None = None
    ) -> list[int]:
        """Read integers that are packed into a string.

        Args:
            encoding, offset: The type of the first, such as "u8" or "i16", and the bit at which it begins.
            items: More such pairs.
        """
        words = (b"BITFIELD_RO", key, b"GET", encoding, offset, *gets(items))
        return self._run(COMMANDS["bitfield_ro"], words, key, None)

    def bitfield(self, key: Key, default_overflow: str | None = None) -> BitField:
        """Collect operations on the integers in a string, until their `execute`. See `BitField`."""
        return BitField(self, key, default_overflow)
