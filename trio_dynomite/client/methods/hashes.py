"""The methods for hashes, and the expiry of their fields."""

from typing import Any

from trio_dynomite.client.arguments import (
    conditions,
    counted_fields,
    expiry,
    fields_of,
    flat,
    in_milliseconds,
    in_seconds,
    pairs,
    scan_filter,
    some,
    unix,
    unix_ms,
    value_of,
)
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import flag, ok, scanned, scanned_pairs, unnested
from trio_dynomite.client.spec import Key, Keys, Pairs, Seconds, Sender, Value, When, Words, command_method


def _which(fields: tuple[Key, ...], nx: bool, xx: bool, gt: bool, lt: bool) -> Words:
    """The end of a request that lets fields expire."""
    return [*(conditions(nx, xx, gt, lt) if nx or xx or gt or lt else ()), b"FIELDS", len(fields), *fields]


class HashMethods[S: (str, bytes)](Sender[S]):
    """Commands on hashes."""

    @command_method
    def hset(
        self,
        name: Key,
        key: Key | None = None,
        value: Value | None = None,
        mapping: Pairs | None = None,
        items: list[Value] | None = None,
    ) -> int:
        """Write fields of the hash at `name`. Returns how many of them are new.

        Args:
            key, value: One field and its value.
            mapping: Several fields and their values.
            items: The same as a flat list: field, value, field, value.

        Raises:
            DataError: No field is given.

        Example:
            >>> db.hset("user:1", mapping={"name": "Ada", "born": 1815})
            2
            >>> db.hget("user:1", "born")
            b'1815'
        """
        return self._run(
            COMMANDS["hset"], (b"HSET", name, *fields_of(key, value, mapping, items)), name, None
        )

    @command_method
    def hsetnx(self, name: Key, key: Key, value: Value) -> int:
        """Write the field `key` unless the hash has it. Returns 1 if it did, and otherwise 0."""
        return self._run(COMMANDS["hsetnx"], (b"HSETNX", name, key, value), name, None)

    @command_method
    def hsetex(
        self,
        name: Key,
        key: Key | None = None,
        value: Value | None = None,
        mapping: Pairs | None = None,
        items: list[Value] | None = None,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        exat: When | None = None,
        pxat: When | None = None,
        data_persist_option: Any = None,
        keepttl: bool = False,
    ) -> int:
        """As `hset`, with an expiry for these fields. Returns 1, or 0 if a condition prevented the write.

        Args:
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            data_persist_option: "FNX" writes only if all fields are missing, "FXX" only if all exist.
            keepttl: Leave each field's expiry as it is.
        """
        words: Words = [b"HSETEX", name]
        if ex is not None or px is not None or exat is not None or pxat is not None:
            words += expiry(ex, px, exat, pxat, keepttl=keepttl)
        if data_persist_option is not None:
            words.append(value_of(data_persist_option))
        if keepttl:
            words.append(b"KEEPTTL")
        words += counted_fields(fields_of(key, value, mapping, items))
        return self._run(COMMANDS["hsetex"], words, name, None)

    @command_method
    def hmset(self, name: Key, mapping: Pairs) -> bool:
        """An older form of `hset` with a mapping. Returns True."""
        return self._run(COMMANDS["hmset"], (b"HMSET", name, *pairs(mapping)), name, ok)

    @command_method
    def hget(self, name: Key, key: Key) -> S | None:
        """The value of the field `key` in the hash at `name`, or None."""
        return self._run(COMMANDS["hget"], (b"HGET", name, key), name, None)

    @command_method
    def hmget(self, name: Key, keys: Keys, *args: Key) -> list[S | None]:
        """The values of several fields, in their order, with None for a missing one."""
        return self._run(COMMANDS["hmget"], (b"HMGET", name, *flat(keys, args)), name, None)

    @command_method
    def hgetall(self, name: Key) -> dict[S, S]:
        """A whole hash as a dict, which is empty if the key is missing."""
        return self._run(COMMANDS["hgetall"], (b"HGETALL", name), name, None)

    @command_method
    def hgetdel(self, name: Key, *keys: Key) -> list[S | None]:
        """Remove fields, and return their values, with None for a missing one."""
        some(keys=keys)
        return self._run(COMMANDS["hgetdel"], (b"HGETDEL", name, b"FIELDS", len(keys), *keys), name, None)

    @command_method
    def hgetex(
        self,
        name: Key,
        *keys: Key,
        ex: Seconds | None = None,
        px: Seconds | None = None,
        exat: When | None = None,
        pxat: When | None = None,
        persist: bool = False,
    ) -> list[S | None]:
        """Read fields as `hmget` does, and change their expiry in the same step.

        Args:
            ex, px: Expire after this many seconds or milliseconds. Both take a timedelta, too.
            exat, pxat: Expire at this Unix time in seconds or milliseconds. Both take a datetime, too.
            persist: Let the fields live forever.
        """
        some(keys=keys)
        words: Words = [b"HGETEX", name]
        if ex is not None or px is not None or exat is not None or pxat is not None:
            words += expiry(ex, px, exat, pxat, persist=persist)
        if persist:
            words.append(b"PERSIST")
        words += b"FIELDS", len(keys), *keys
        return self._run(COMMANDS["hgetex"], words, name, None)

    @command_method
    def hdel(self, name: Key, *keys: Key) -> int:
        """Remove fields. Returns how many of them existed. A hash ends with its last field."""
        return self._run(COMMANDS["hdel"], (b"HDEL", name, *keys), name, None)

    @command_method
    def hexists(self, name: Key, key: Key) -> bool:
        """Whether a hash has the field `key`."""
        return self._run(COMMANDS["hexists"], (b"HEXISTS", name, key), name, flag)

    @command_method
    def hkeys(self, name: Key) -> list[S]:
        """The names of a hash's fields."""
        return self._run(COMMANDS["hkeys"], (b"HKEYS", name), name, list)

    @command_method
    def hvals(self, name: Key) -> list[S]:
        """The values of a hash's fields."""
        return self._run(COMMANDS["hvals"], (b"HVALS", name), name, list)

    @command_method
    def hlen(self, name: Key) -> int:
        """How many fields a hash has."""
        return self._run(COMMANDS["hlen"], (b"HLEN", name), name, None)

    @command_method
    def hstrlen(self, name: Key, key: Key) -> int:
        """How many bytes a field's value has; 0 if it is missing."""
        return self._run(COMMANDS["hstrlen"], (b"HSTRLEN", name, key), name, None)

    @command_method
    def hincrby(self, name: Key, key: Key, amount: int = 1) -> int:
        """Add `amount` to the integer in a field, which begins at 0. Returns the sum."""
        return self._run(COMMANDS["hincrby"], (b"HINCRBY", name, key, amount), name, None)

    @command_method
    def hincrbyfloat(self, name: Key, key: Key, amount: float = 1.0) -> float:
        """As `hincrby`, for numbers with a fraction."""
        return self._run(COMMANDS["hincrbyfloat"], (b"HINCRBYFLOAT", name, key, amount), name, float)

    @command_method
    def hrandfield(self, key: Key, count: int | None = None, withvalues: bool = False) -> Any:
        """A field's name, chosen by chance; None if the hash is missing.

        Args:
            count: Return a list of up to this many different ones. If it is negative, they may repeat.
            withvalues: With `count`, put each field's value after its name.
        """
        words: Words = [b"HRANDFIELD", key]
        if count is not None:
            words.append(count)
        if withvalues:
            words.append(b"WITHVALUES")
        return self._run(COMMANDS["hrandfield"], words, key, unnested)

    @command_method
    def hscan(
        self,
        name: Key,
        cursor: int = 0,
        match: Key | None = None,
        count: int | None = None,
        no_values: bool = False,
    ) -> tuple[int, Any]:
        """One step through a hash: the next cursor, which is 0 at the end, and a dict of some fields.

        `hscan_iter` takes all steps.

        Args:
            cursor: 0 at first, and then the one from the last reply.
            match: A glob pattern, which is applied to what this step has found.
            count: About how many elements this step looks at.
            no_values: Return a list of names instead of the dict.
        """
        words: Words = [b"HSCAN", name, cursor, *scan_filter(match, count)]
        if no_values:
            words.append(b"NOVALUES")
        return self._run(COMMANDS["hscan"], words, name, scanned if no_values else scanned_pairs)

    @command_method
    def hexpire(
        self,
        name: Key,
        seconds: Seconds,
        *fields: Key,
        nx: bool = False,
        xx: bool = False,
        gt: bool = False,
        lt: bool = False,
    ) -> list[int]:
        """Let fields expire after some seconds, or a timedelta.

        Returns a number for each: 1 if its expiry is set, 0 if a condition prevented that, 2 if it has
        expired at once, and -2 if it is missing.

        Args:
            nx, xx: Act only where there is no expiry yet, or only where there is one.
            gt, lt: Act only where this postpones the expiry, or only where it brings it forward.
        """
        words = [b"HEXPIRE", name, in_seconds(seconds), *_which(fields, nx, xx, gt, lt)]
        return self._run(COMMANDS["hexpire"], words, name, None)

    @command_method
    def hexpireat(
        self,
        name: Key,
        unix_time_seconds: When,
        *fields: Key,
        nx: bool = False,
        xx: bool = False,
        gt: bool = False,
        lt: bool = False,
    ) -> list[int]:
        """As `hexpire`, at a Unix time in seconds or a datetime."""
        words = [b"HEXPIREAT", name, unix(unix_time_seconds), *_which(fields, nx, xx, gt, lt)]
        return self._run(COMMANDS["hexpireat"], words, name, None)

    @command_method
    def hpexpire(
        self,
        name: Key,
        milliseconds: Seconds,
        *fields: Key,
        nx: bool = False,
        xx: bool = False,
        gt: bool = False,
        lt: bool = False,
    ) -> list[int]:
        """As `hexpire`, in milliseconds."""
        words = [b"HPEXPIRE", name, in_milliseconds(milliseconds), *_which(fields, nx, xx, gt, lt)]
        return self._run(COMMANDS["hpexpire"], words, name, None)

    @command_method
    def hpexpireat(
        self,
        name: Key,
        unix_time_milliseconds: When,
        *fields: Key,
        nx: bool = False,
        xx: bool = False,
        gt: bool = False,
        lt: bool = False,
    ) -> list[int]:
        """As `hexpire`, at a Unix time in milliseconds or a datetime."""
        words = [b"HPEXPIREAT", name, unix_ms(unix_time_milliseconds), *_which(fields, nx, xx, gt, lt)]
        return self._run(COMMANDS["hpexpireat"], words, name, None)

    @command_method
    def hpersist(self, name: Key, *fields: Key) -> list[int]:
        """Let fields live forever. For each: 1 if it had an expiry, -1 if not, and -2 if it is missing."""
        words = (b"HPERSIST", name, b"FIELDS", len(fields), *fields)
        return self._run(COMMANDS["hpersist"], words, name, None)

    @command_method
    def httl(self, key: Key, *fields: Key) -> list[int]:
        """For each field, the seconds until it expires; -1 if it never does, and -2 if it is missing."""
        return self._run(COMMANDS["httl"], (b"HTTL", key, b"FIELDS", len(fields), *fields), key, None)

    @command_method
    def hpttl(self, key: Key, *fields: Key) -> list[int]:
        """As `httl`, in milliseconds."""
        return self._run(COMMANDS["hpttl"], (b"HPTTL", key, b"FIELDS", len(fields), *fields), key, None)

    @command_method
    def hexpiretime(self, key: Key, *fields: Key) -> list[int]:
        """As `httl`, but Unix times in seconds."""
        words = (b"HEXPIRETIME", key, b"FIELDS", len(fields), *fields)
        return self._run(COMMANDS["hexpiretime"], words, key, None)

    @command_method
    def hpexpiretime(self, key: Key, *fields: Key) -> list[int]:
        """As `httl`, but Unix times in milliseconds."""
        words = (b"HPEXPIRETIME", key, b"FIELDS", len(fields), *fields)
        return self._run(COMMANDS["hpexpiretime"], words, key, None)
