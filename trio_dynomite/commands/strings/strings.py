"""The string commands (https://valkey.io/commands/#string), except for numbers and LCS.

SET and GET without options are the hottest code of the project, so they come first in their functions.
"""

from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import bounded_argument, integer_argument
from trio_dynomite.commands.options import GETEX_WORDS, SET_WORDS, Options, expires_ms, parse_options
from trio_dynomite.commands.refusals import OFFSET_OUT_OF_RANGE, SYNTAX, check_size, wrong_arity
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import EMPTY_BULK, NULL, OK, ONE, ZERO, bulk, integer, values_reply

_MSETEX_WORDS = SET_WORDS - {b"GET", b"IFEQ"}
_PAIRS_MAX = 2**31 - 1
_BAD_COUNT = "ERR invalid numkeys value or out of range"


def get(ks: Keyspace, args: list[bytes]) -> bytes:
    """GET key."""
    value = ks.get(args[1])
    return NULL[ks.resp] if value is None else bulk(value)


def set_(ks: Keyspace, args: list[bytes]) -> bytes:
    """SET key value [NX | XX | IFEQ value] [GET] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL]."""
    if len(args) == 3:
        ks.put(args[1], args[2])
        if ks.wants_events:
            ks.event("set", args[1])
        return OK
    options = parse_options(args, 3, SET_WORDS)
    key = args[1]
    expires_ms = options.expires_ms(ks.now_ms, "set")
    holds = _condition_holds(ks, key, options)  # first: what a condition looks at does not count as read
    answer = _old(ks, args) if options.answer_old else b""
    if not holds:
        return answer or NULL[ks.resp]
    if options.lifetime == b"KEEPTTL":
        expires_ms = ks.expires_ms(key)
    elif 0 < expires_ms <= ks.now_ms:
        set_expired(ks, key)
        return answer or OK
    if options.condition == b"NX":
        create(ks, key, args[2], expires_ms)
    else:
        ks.put(key, args[2], expires_ms)
    if ks.wants_events:
        notify_set(ks, key, 0 if options.lifetime == b"KEEPTTL" else expires_ms)
    return answer or OK


def create(ks: Keyspace, key: bytes, value: bytes, expires_ms: int = 0) -> None:
    """Set `key` because it is absent.

    Rate limiters begin a counter with "0". As a value, that would replace the increments of another
    datacenter that has just done the same."""
    if value != b"0":
        ks.put(key, value, expires_ms)
        return
    ks.count(key, 0)
    if expires_ms:
        ks.expire(key, expires_ms)


def expire(ks: Keyspace, key: bytes, expires_ms: int) -> None:
    """Set the expiry time of the existing `key`."""
    if expires_ms or ks.expires_ms(key):
        ks.expire(key, expires_ms)
        if ks.wants_events:
            ks.event("persist" if not expires_ms else "expire" if expires_ms > ks.now_ms else "expired", key)


def set_expired(ks: Keyspace, key: bytes) -> None:
    """Set `key` with an expiry time that has passed: its old value expires, if it has one."""
    if ks.delete(key) and ks.wants_events:
        ks.event("expired", key)


def notify_set(ks: Keyspace, key: bytes, expires_ms: int) -> None:
    """`key` was set, to expire at a time that was asked for (0: none)."""
    ks.event("set", key)
    if expires_ms:
        ks.event("expire", key)


def _condition_holds(ks: Keyspace, key: bytes, options: Options) -> bool:
    match options.condition:
        case b"":
            return True
        case b"IFEQ":
            return ks.get(key) == options.wanted
        case condition:
            return (ks.kind(key) is None) == (condition == b"NX")


def _old(ks: Keyspace, args: list[bytes]) -> bytes:
    """Return the old value for a command that also writes, and count the read."""
    ks.looks()
    return get(ks, args)


def getset(ks: Keyspace, args: list[bytes]) -> bytes:
    """GETSET key value."""
    old = _old(ks, args)
    ks.put(args[1], args[2])
    if ks.wants_events:
        ks.event("set", args[1])
    return old


def getdel(ks: Keyspace, args: list[bytes]) -> bytes:
    """GETDEL key."""
    old = _old(ks, args)
    if ks.delete(args[1]) and ks.wants_events:
        ks.event("del", args[1])
    return old


def getex(ks: Keyspace, args: list[bytes]) -> bytes:
    """GETEX key [EX s | PX ms | EXAT s | PXAT ms | PERSIST]."""
    options = parse_options(args, 2, GETEX_WORDS)
    expires_ms = options.expires_ms(ks.now_ms, "getex")
    key = args[1]
    ks.looks()
    value = ks.get(key)
    if value is None:
        return NULL[ks.resp]
    if options.lifetime:
        expire(ks, key, expires_ms)
    return bulk(value)


def setnx(ks: Keyspace, args: list[bytes]) -> bytes:
    """SETNX key value."""
    if ks.kind(args[1]) is not None:
        return ZERO
    create(ks, args[1], args[2])
    if ks.wants_events:
        ks.event("set", args[1])
    return ONE


def setex(ks: Keyspace, args: list[bytes]) -> bytes:
    """SETEX key seconds value."""
    return _set_until(ks, args, expires_ms(b"EX", args[2], ks.now_ms, "setex"))


def psetex(ks: Keyspace, args: list[bytes]) -> bytes:
    """PSETEX key milliseconds value."""
    return _set_until(ks, args, expires_ms(b"PX", args[2], ks.now_ms, "psetex"))


def _set_until(ks: Keyspace, args: list[bytes], expires_ms: int) -> bytes:
    ks.put(args[1], args[3], expires_ms)
    if ks.wants_events:
        notify_set(ks, args[1], expires_ms)
    return OK


def mget(ks: Keyspace, args: list[bytes]) -> bytes:
    """MGET key [key ...]; a key of another type is answered as if it were absent."""

    def read(key: bytes) -> bytes | None:
        try:
            return ks.get(key)
        except CommandError:
            return None

    return values_reply(ks.repeats().values(args[1:], read), ks.resp)


def mset(ks: Keyspace, args: list[bytes]) -> bytes:
    """MSET key value [key value ...]."""
    if len(args) % 2 == 0:
        raise CommandError(wrong_arity("mset"))
    for position in range(1, len(args), 2):
        ks.put(args[position], args[position + 1])
        if ks.wants_events:
            ks.event("set", args[position])
    return OK


def msetnx(ks: Keyspace, args: list[bytes]) -> bytes:
    """MSETNX key value [key value ...]: all of them, or none when one exists."""
    if len(args) % 2 == 0:
        raise CommandError(wrong_arity("msetnx"))
    if any(ks.kind(key) is not None for key in args[1::2]):
        return ZERO
    mset(ks, args)
    return ONE


def append(ks: Keyspace, args: list[bytes]) -> bytes:
    """APPEND key value; the new length."""
    key, suffix = args[1], args[2]
    value = ks.string_at(key)
    size = len(value or b"") + len(suffix)
    if value is None:
        ks.put_built(key, suffix)
    else:
        check_size(size, ks.string_max)
        ks.patch(key, b"append", suffix)
    if ks.wants_events:
        ks.event("append", key)
    return integer(size)


def strlen(ks: Keyspace, args: list[bytes]) -> bytes:
    """STRLEN key."""
    return integer(len(ks.string_at(args[1]) or b""))


def setrange(ks: Keyspace, args: list[bytes]) -> bytes:
    """SETRANGE key offset value; a gap is filled with zero bytes. The new length."""
    key, piece = args[1], args[3]
    offset = integer_argument(args[2])
    if offset < 0:
        raise CommandError(OFFSET_OUT_OF_RANGE)
    value = ks.string_at(key)
    size = len(value or b"")
    if not piece:
        return integer(size)
    check_size(offset + len(piece), ks.string_max)
    ks.set_range(key, None if value is None else size, offset, piece)
    if ks.wants_events:
        ks.event("setrange", key)
    return integer(max(size, offset + len(piece)))


def getrange(ks: Keyspace, args: list[bytes]) -> bytes:
    """GETRANGE key start end, and SUBSTR its old name: both ends belong to the range."""
    start, end = integer_argument(args[2]), integer_argument(args[3])
    value = ks.string_at(args[1])
    if not value or (start < 0 and end < 0 and start > end):
        return EMPTY_BULK
    size = len(value)
    first = max(start + size, 0) if start < 0 else start
    last = max(end + size, 0) if end < 0 else end
    return bulk(value[first : last + 1])


def delifeq(ks: Keyspace, args: list[bytes]) -> bytes:
    """DELIFEQ key value: delete the key if it holds just this value."""
    if ks.get(args[1]) != args[2]:
        return ZERO
    ks.delete(args[1])
    if ks.wants_events:
        ks.event("del", args[1])
    return ONE


def msetex(ks: Keyspace, args: list[bytes]) -> bytes:
    """MSETEX numkeys key value [key value ...] [NX | XX] [EX s | PX ms | EXAT s | PXAT ms | KEEPTTL].

    All of them are set, or none: when (NX) one of the keys is there, or (XX) is not."""
    end = 2 + 2 * bounded_argument(args[1], _BAD_COUNT, 1, _PAIRS_MAX)
    if end > len(args):
        raise CommandError(SYNTAX)
    options = parse_options(args, end, _MSETEX_WORDS)
    expires_ms = options.expires_ms(ks.now_ms, "msetex")
    if not all(_condition_holds(ks, key, options) for key in dict.fromkeys(args[2:end:2])):
        return ZERO
    for key, value in zip(args[2:end:2], args[3:end:2], strict=True):
        ks.put(key, value, ks.expires_ms(key) if options.lifetime == b"KEEPTTL" else expires_ms)
        if ks.wants_events:
            notify_set(ks, key, expires_ms)
    return ONE
