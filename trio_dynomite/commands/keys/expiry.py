"""Set and read when keys expire: EXPIRE, TTL, PERSIST and their variants.

Every command converts its argument to Unix milliseconds, so that all replicas store the same expiry time
(https://valkey.io/commands/expire).
"""

from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import INT64_MAX, INT64_MIN, integer_argument
from trio_dynomite.commands.refusals import invalid_expire, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import MINUS_ONE, MINUS_TWO, ONE, ZERO, integer

_CONDITIONS = frozenset([b"NX", b"XX", b"GT", b"LT"])
_NX_EXCLUDES = frozenset([b"XX", b"GT", b"LT"])
_GT_EXCLUDES = frozenset([b"LT"])


def expire(ks: Keyspace, args: list[bytes]) -> bytes:
    """EXPIRE key seconds [NX | XX | GT | LT]."""
    return _expire(ks, args, unit_ms=1000, base_ms=ks.now_ms)


def pexpire(ks: Keyspace, args: list[bytes]) -> bytes:
    """PEXPIRE key milliseconds [NX | XX | GT | LT]."""
    return _expire(ks, args, unit_ms=1, base_ms=ks.now_ms)


def expireat(ks: Keyspace, args: list[bytes]) -> bytes:
    """EXPIREAT key unix-time-seconds [NX | XX | GT | LT]."""
    return _expire(ks, args, unit_ms=1000, base_ms=0)


def pexpireat(ks: Keyspace, args: list[bytes]) -> bytes:
    """PEXPIREAT key unix-time-milliseconds [NX | XX | GT | LT]."""
    return _expire(ks, args, unit_ms=1, base_ms=0)


def _expire(ks: Keyspace, args: list[bytes], *, unit_ms: int, base_ms: int) -> bytes:
    words = conditions(args[3:]) if len(args) > 3 else None
    amount_ms = integer_argument(args[2]) * unit_ms
    if not INT64_MIN <= amount_ms <= INT64_MAX - base_ms:
        raise CommandError(invalid_expire(args[0].decode("utf-8", "replace").lower()))
    # Zero would mean "never"; the first millisecond of 1970 has passed just as well.
    when_ms = max(amount_ms + base_ms, 1)
    key = args[1]
    if ks.kind(key) is None or (words and not conditions_hold(words, when_ms, ks.expires_ms(key))):
        return ZERO
    ks.expire(key, when_ms)
    if ks.wants_events:
        ks.event("expire" if when_ms > ks.now_ms else "expired", key)
    return ONE


def conditions(options: list[bytes]) -> set[bytes]:
    """Return the options NX, XX, GT and LT, in upper case.

    Raises:
        CommandError: an option is unknown, or two exclude each other.
    """
    words = set()
    for argument in options:
        word = argument.upper()
        if word not in _CONDITIONS:
            raise CommandError(f"ERR Unsupported option {quoted(argument)}")
        words.add(word)
    if b"NX" in words and words & _NX_EXCLUDES:
        raise CommandError("ERR NX and XX, GT or LT options at the same time are not compatible")
    if b"GT" in words and words & _GT_EXCLUDES:
        raise CommandError("ERR GT and LT options at the same time are not compatible")
    return words


def conditions_hold(words: set[bytes], when_ms: int, old_ms: int) -> bool:
    """Whether the conditions allow `when_ms` to replace the expiry time `old_ms`. No expiry counts as
    infinity."""
    if not words:
        return True
    if b"NX" in words and old_ms:
        return False
    if b"XX" in words and not old_ms:
        return False
    if b"GT" in words and (not old_ms or when_ms <= old_ms):
        return False
    return not (b"LT" in words and old_ms and when_ms >= old_ms)


def ttl(ks: Keyspace, args: list[bytes]) -> bytes:
    """TTL key: seconds left, rounded; -1: no expiry; -2: no such key."""
    return _time(ks, args[1], origin_ms=ks.now_ms, unit_ms=1000)


def pttl(ks: Keyspace, args: list[bytes]) -> bytes:
    """PTTL key: milliseconds left; -1: no expiry; -2: no such key."""
    return _time(ks, args[1], origin_ms=ks.now_ms, unit_ms=1)


def expiretime(ks: Keyspace, args: list[bytes]) -> bytes:
    """EXPIRETIME key: the expiry time in Unix seconds; -1: none; -2: no such key."""
    return _time(ks, args[1], origin_ms=0, unit_ms=1000)


def pexpiretime(ks: Keyspace, args: list[bytes]) -> bytes:
    """PEXPIRETIME key: the expiry time in Unix milliseconds; -1: none; -2: no such key."""
    return _time(ks, args[1], origin_ms=0, unit_ms=1)


def _time(ks: Keyspace, key: bytes, *, origin_ms: int, unit_ms: int) -> bytes:
    if ks.kind(key) is None:
        return MINUS_TWO
    return time_reply(ks.expires_ms(key), origin_ms=origin_ms, unit_ms=unit_ms)


def time_reply(expires_ms: int, *, origin_ms: int, unit_ms: int) -> bytes:
    """Encode the time from `origin_ms` to an expiry time, rounded to the unit; -1 if there is none."""
    if not expires_ms:
        return MINUS_ONE
    return integer((max(expires_ms - origin_ms, 0) + unit_ms // 2) // unit_ms)


def persist(ks: Keyspace, args: list[bytes]) -> bytes:
    """PERSIST key: remove the expiry time and return whether there was one."""
    if not ks.expires_ms(args[1]):
        return ZERO
    ks.expire(args[1], 0)
    if ks.wants_events:
        ks.event("persist", args[1])
    return ONE
