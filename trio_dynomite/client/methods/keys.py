"""The methods for keys of any type, and their expiry."""

from typing import Any

from trio_dynomite.client.arguments import (
    conditions,
    each,
    groupable,
    limit,
    milliseconds,
    scan_filter,
    seconds,
    unix,
    unix_ms,
)
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.converters import flag, grouped, ok, raw, scanned
from trio_dynomite.client.spec import Key, Keys, Seconds, Sender, When, Words, command_method


def _sorting(by: Any, start: int | None, num: int | None, get: Any, desc: bool, alpha: bool) -> Words:
    """The options that SORT and SORT_RO share."""
    words: Words = [] if by is None else [b"BY", by]
    words += *limit(start, num), *each("GET", get)
    if desc:
        words.append(b"DESC")
    if alpha:
        words.append(b"ALPHA")
    return words


class KeyMethods[S: (str, bytes)](Sender[S]):
    """Commands on keys of any type."""

    @command_method
    def delete(self, *names: Key) -> int:
        """Remove keys of any type. Returns how many of them existed."""
        return self._run(COMMANDS["del"], (b"DEL", *names), names[0] if names else None, None)

    @command_method
    def unlink(self, *names: Key) -> int:
        """As `delete`, but the server may free the memory later."""
        return self._run(COMMANDS["unlink"], (b"UNLINK", *names), names[0] if names else None, None)

    @command_method
    def exists(self, *names: Key) -> int:
        """How many of these keys exist. One that is named twice counts twice."""
        return self._run(COMMANDS["exists"], (b"EXISTS", *names), names[0] if names else None, None)

    @command_method
    def touch(self, *args: Key) -> int:
        """Mark keys as just used, which delays their eviction. Returns how many exist."""
        return self._run(COMMANDS["touch"], (b"TOUCH", *args), args[0] if args else None, None)

    @command_method
    def type(self, name: Key) -> S:
        """What a key holds: string, list, hash, set, zset or stream; none if it is missing."""
        return self._run(COMMANDS["type"], (b"TYPE", name), name, None)

    @command_method
    def rename(self, src: Key, dst: Key) -> bool:
        """Give the key `src` the name `dst`, replacing what is there. Raises ResponseError without `src`."""
        return self._run(COMMANDS["rename"], (b"RENAME", src, dst), src, ok)

    @command_method
    def renamenx(self, src: Key, dst: Key) -> bool:
        """As `rename`, unless `dst` exists. Returns whether it did."""
        return self._run(COMMANDS["renamenx"], (b"RENAMENX", src, dst), src, flag)

    @command_method
    def copy(
        self, source: Key, destination: Key, destination_db: int | None = None, replace: bool = False
    ) -> bool:
        """Duplicate a key with its expiry. Returns whether it did.

        Args:
            destination_db: The database of the duplicate; by default the client's.
            replace: Overwrite `destination` if it exists.
        """
        words: Words = [b"COPY", source, destination]
        if destination_db is not None:
            words += b"DB", destination_db
        if replace:
            words.append(b"REPLACE")
        return self._run(COMMANDS["copy"], words, source, flag)

    @command_method
    def move(self, name: Key, db: int) -> bool:
        """Transfer a key to database `db`, unless that has one of this name. Returns whether it did."""
        return self._run(COMMANDS["move"], (b"MOVE", name, db), name, flag)

    @command_method
    def dump(self, name: Key) -> bytes | None:
        """A key's value as bytes for `restore`, or None if it is missing."""
        return self._run(COMMANDS["dump"], (b"DUMP", name), name, raw)

    @command_method
    def restore(
        self,
        name: Key,
        ttl: float,
        value: bytes,
        replace: bool = False,
        absttl: bool = False,
        idletime: int | None = None,
        frequency: int | None = None,
    ) -> bool:
        """Create a key from the bytes of `dump`. Returns True.

        Args:
            ttl: Milliseconds until it expires; 0 for never.
            replace: Overwrite an existing key, instead of raising ResponseError.
            absttl: `ttl` is a Unix time in milliseconds.
            idletime, frequency: For eviction: seconds since the key's last use, or how often it is used.
        """
        words: Words = [b"RESTORE", name, ttl, value]
        if replace:
            words.append(b"REPLACE")
        if absttl:
            words.append(b"ABSTTL")
        if idletime is not None:
            words += b"IDLETIME", idletime
        if frequency is not None:
            words += b"FREQ", frequency
        return self._run(COMMANDS["restore"], words, name, ok)

    @command_method
    def object(self, infotype: str, key: Key) -> Any:
        """One fact on how a key is stored. `infotype` is "encoding", "idletime", "freq" or "refcount"."""
        return self._run(COMMANDS["object"], (b"OBJECT", infotype, key), None, None)

    @command_method
    def expire(
        self, name: Key, time: Seconds, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False
    ) -> bool:
        """Let a key expire after `time`, in seconds or as a timedelta.

        Returns False if the key is missing, or a condition prevented the change.

        Args:
            nx, xx: Act only where there is no expiry yet, or only where there is one.
            gt, lt: Act only where this postpones the expiry, or only where it brings it forward.

        Example:
            >>> db.set("code", 1234), db.expire("code", 60), db.expire("code", 30, gt=True)
            (True, True, False)
        """
        words: Words = [b"EXPIRE", name, seconds(time)]
        if nx or xx or gt or lt:
            words += conditions(nx, xx, gt, lt)
        return self._run(COMMANDS["expire"], words, name, flag)

    @command_method
    def expireat(
        self, name: Key, when: When, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False
    ) -> bool:
        """As `expire`, at a Unix time in seconds or a datetime."""
        words: Words = [b"EXPIREAT", name, unix(when)]
        if nx or xx or gt or lt:
            words += conditions(nx, xx, gt, lt)
        return self._run(COMMANDS["expireat"], words, name, flag)

    @command_method
    def pexpire(
        self, name: Key, time: Seconds, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False
    ) -> bool:
        """As `expire`, in milliseconds."""
        words: Words = [b"PEXPIRE", name, milliseconds(time)]
        if nx or xx or gt or lt:
            words += conditions(nx, xx, gt, lt)
        return self._run(COMMANDS["pexpire"], words, name, flag)

    @command_method
    def pexpireat(
        self, name: Key, when: When, nx: bool = False, xx: bool = False, gt: bool = False, lt: bool = False
    ) -> bool:
        """As `expire`, at a Unix time in milliseconds or a datetime."""
        words: Words = [b"PEXPIREAT", name, unix_ms(when)]
        if nx or xx or gt or lt:
            words += conditions(nx, xx, gt, lt)
        return self._run(COMMANDS["pexpireat"], words, name, flag)

    @command_method
    def persist(self, name: Key) -> bool:
        """Let a key live forever. Returns whether it had an expiry."""
        return self._run(COMMANDS["persist"], (b"PERSIST", name), name, flag)

    @command_method
    def ttl(self, name: Key) -> int:
        """The seconds until a key expires; -1 if it never does, and -2 if it is missing."""
        return self._run(COMMANDS["ttl"], (b"TTL", name), name, None)

    @command_method
    def pttl(self, name: Key) -> int:
        """As `ttl`, in milliseconds."""
        return self._run(COMMANDS["pttl"], (b"PTTL", name), name, None)

    @command_method
    def expiretime(self, key: Key) -> int:
        """The Unix time in seconds at which a key expires; -1 if it never does, and -2 if it is missing."""
        return self._run(COMMANDS["expiretime"], (b"EXPIRETIME", key), key, None)

    @command_method
    def pexpiretime(self, key: Key) -> int:
        """As `expiretime`, in milliseconds."""
        return self._run(COMMANDS["pexpiretime"], (b"PEXPIRETIME", key), key, None)

    @command_method
    def keys(self, pattern: Key = "*") -> list[S]:
        """All keys that fit a glob pattern, in one reply. For a large database, use `scan_iter`."""
        return self._run(COMMANDS["keys"], (b"KEYS", pattern), None, list)

    @command_method
    def scan(
        self, cursor: int = 0, match: Key | None = None, count: int | None = None, _type: str | None = None
    ) -> tuple[int, list[S]]:
        """One step through all keys: the next cursor, which is 0 at the end, and some keys.

        `scan_iter` takes all steps.

        Args:
            cursor: 0 at first, and then the one from the last reply.
            match: A glob pattern, which is applied to what this step has found.
            count: About how many elements this step looks at.
            _type: Only keys that hold this type, such as "hash".
        """
        words: Words = [b"SCAN", cursor, *scan_filter(match, count)]
        if _type is not None:
            words += b"TYPE", _type
        return self._run(COMMANDS["scan"], words, None, scanned)

    @command_method
    def randomkey(self) -> S | None:
        """Any key, chosen by chance; None if the database is empty."""
        return self._run(COMMANDS["randomkey"], (b"RANDOMKEY",), None, None)

    @command_method
    def sort(
        self,
        name: Key,
        start: int | None = None,
        num: int | None = None,
        by: Key | None = None,
        get: Keys | None = None,
        desc: bool = False,
        alpha: bool = False,
        store: Key | None = None,
        groups: bool = False,
    ) -> Any:
        """The elements of a list, set or sorted set in ascending order.

        Args:
            start, num: Skip `start` elements, and return at most `num`. Give both or none.
            by: Order by the values of other keys. The element takes the place of `*` in this pattern.
            get: Such patterns, whose values are returned instead of the elements. "#" is the element.
            desc, alpha: Put the greatest first; compare as text and not as numbers.
            store: Write the result to this key as a list, and return its length.
            groups: Return a tuple for each element, with a value for each pattern of `get`.
        """
        groupable(get, groups)
        words: Words = [b"SORT", name, *_sorting(by, start, num, get, desc, alpha)]
        if store is not None:
            words += b"STORE", store
        return self._run(COMMANDS["sort"], words, name, grouped(get) if groups else None)

    @command_method
    def sort_ro(
        self,
        key: Key,
        start: int | None = None,
        num: int | None = None,
        by: Key | None = None,
        get: Keys | None = None,
        desc: bool = False,
        alpha: bool = False,
    ) -> list[S]:
        """As `sort`, without `store`. It counts as a read, so a replica can answer."""
        words: Words = [b"SORT_RO", key, *_sorting(by, start, num, get, desc, alpha)]
        return self._run(COMMANDS["sort_ro"], words, key, None)
