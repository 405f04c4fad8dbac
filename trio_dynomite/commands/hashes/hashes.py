"""The hash commands (https://valkey.io/commands/#hash), except for the expiry of fields.

HSET and HGET are as hot as SET and GET, so a single field takes the shortest path.
"""

from operator import itemgetter

from trio_dynomite.commands import long_double
from trio_dynomite.commands.keyspace import Keyspace, removed
from trio_dynomite.commands.long_replies import LONG, long_array
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.options import draws_and_flag
from trio_dynomite.commands.refusals import wrong_arity
from trio_dynomite.commands.repeats import gathered
from trio_dynomite.commands.scan_options import EMPTY_PAGE, cursor_argument, page, scan_options
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import (
    EMPTY_ARRAY,
    NULL,
    OK,
    ONE,
    ZERO,
    array,
    bulk,
    bulk_array,
    bulks,
    integer,
    values_reply,
)


def hset(ks: Keyspace, args: list[bytes]) -> bytes:
    """HSET key field value [field value ...]: how many fields are new."""
    return integer(_set(ks, args, "hset"))


def hmset(ks: Keyspace, args: list[bytes]) -> bytes:
    """HMSET key field value [field value ...]: HSET with another answer."""
    _set(ks, args, "hmset")
    return OK


def _set(ks: Keyspace, args: list[bytes], name: str) -> int:
    if len(args) == 4:
        added = ks.hash_at(args[1]).put(((args[2], args[3]),))
    elif len(args) % 2:
        raise CommandError(wrong_arity(name))
    else:
        added = ks.hash_at(args[1]).put(list(dict(zip(args[2::2], args[3::2], strict=True)).items()))
    if ks.wants_events:
        ks.event("hset", args[1])
    return added


def hsetnx(ks: Keyspace, args: list[bytes]) -> bytes:
    """HSETNX key field value."""
    view = ks.hash_at(args[1])
    if args[2] in view:
        return ZERO
    if args[3] == b"0":  # it begins a counter, for the reason that `strings.create` gives
        view.count(args[2], 0)
    else:
        view.put(((args[2], args[3]),))
    if ks.wants_events:
        ks.event("hset", args[1])
    return ONE


def hget(ks: Keyspace, args: list[bytes]) -> bytes:
    """HGET key field."""
    value = ks.hash_at(args[1]).get(args[2])
    return NULL[ks.resp] if value is None else bulk(value)


def hmget(ks: Keyspace, args: list[bytes]) -> bytes:
    """HMGET key field [field ...]."""
    return values_reply(ks.repeats().values(args[2:], ks.hash_at(args[1]).get, args[1]), ks.resp)


def hdel(ks: Keyspace, args: list[bytes]) -> bytes:
    """HDEL key field [field ...]: how many there were."""
    count = ks.hash_at(args[1]).remove(args[2:])
    if count and ks.wants_events:
        removed(ks, "hdel", args[1])
    return integer(count)


def hexists(ks: Keyspace, args: list[bytes]) -> bytes:
    """HEXISTS key field."""
    return ONE if args[2] in ks.hash_at(args[1]) else ZERO


def hlen(ks: Keyspace, args: list[bytes]) -> bytes:
    """HLEN key."""
    return integer(len(ks.hash_at(args[1])))


def hstrlen(ks: Keyspace, args: list[bytes]) -> bytes:
    """HSTRLEN key field: the length of its value; 0 when it is absent."""
    return integer(len(ks.hash_at(args[1]).get(args[2]) or b""))


def hgetall(ks: Keyspace, args: list[bytes]) -> bytes:
    """HGETALL key."""
    view = ks.hash_at(args[1])
    if view.span() <= LONG:
        return view.encoded(ks.resp)
    mark, width = (b"%", 1) if ks.resp == 3 else (b"*", 2)
    return long_array(ks, view.pages, bulks, mark=mark, width=width)


def hkeys(ks: Keyspace, args: list[bytes]) -> bytes:
    """HKEYS key."""
    return _column(ks, args[1], 0)


def hvals(ks: Keyspace, args: list[bytes]) -> bytes:
    """HVALS key."""
    return _column(ks, args[1], 1)


def _column(ks: Keyspace, key: bytes, at: int) -> bytes:
    view = ks.hash_at(key)
    if view.span() > LONG:
        return long_array(ks, view.pages, lambda texts: bulks(texts[at::2]))
    return bulk_array(gathered(map(itemgetter(at), view.items()), ks.reply_max))


def hincrby(ks: Keyspace, args: list[bytes]) -> bytes:
    """HINCRBY key field increment."""
    step = integer_argument(args[3])
    number = ks.hash_at(args[1]).count(args[2], step)
    if ks.wants_events:
        ks.event("hincrby", args[1])
    return integer(number)


def hincrbyfloat(ks: Keyspace, args: list[bytes]) -> bytes:
    """HINCRBYFLOAT key field increment; the sum is written, for the reason that `counters` gives."""
    step = long_double.parse(args[3])
    if step.is_infinite:
        raise CommandError("ERR value is NaN or Infinity")
    view = ks.hash_at(args[1])
    value = view.get(args[2])
    start = long_double.parse(b"0" if value is None else value, "ERR hash value is not a float")
    text = long_double.text_of(long_double.add(start, step))
    view.put(((args[2], text),), None)
    if ks.wants_events:
        ks.event("hincrbyfloat", args[1])
    return bulk(text)


def hrandfield(ks: Keyspace, args: list[bytes]) -> bytes:
    """HRANDFIELD key [count [WITHVALUES]]: one random field, or `count` (negative: with repeats)."""
    if len(args) == 2:
        drawn = ks.hash_at(args[1]).random(1, distinct=True)
        return bulk(drawn[0][0]) if drawn else NULL[ks.resp]
    count, with_values = draws_and_flag(args, b"WITHVALUES")
    view = ks.hash_at(args[1])
    if not count:
        return EMPTY_ARRAY
    if count > 0:
        drawn = view.random(count, distinct=True)
    else:
        drawn = ks.repeats().drawn(view, -count, lambda pair: len(pair[0]) + with_values * len(pair[1]))
    if not with_values:
        return bulk_array([field for field, _ in drawn])
    if ks.resp == 3:
        return array([bulk_array(pair) for pair in drawn])
    return bulk_array([text for pair in drawn for text in pair])


def hscan(ks: Keyspace, args: list[bytes]) -> bytes:
    """HSCAN key cursor [MATCH pattern] [COUNT count] [NOVALUES]."""
    cursor = cursor_argument(args[2])
    view = ks.hash_at(args[1])
    if not len(view):
        return EMPTY_PAGE
    options = scan_options(args, b"NOVALUES")
    cursor, pairs = view.scan(cursor, options.count)
    chosen = [pair for pair in pairs if options.picks(pair[0])]
    if options.bare:
        return page(cursor, [field for field, _ in chosen])
    return page(cursor, [text for pair in chosen for text in pair])
