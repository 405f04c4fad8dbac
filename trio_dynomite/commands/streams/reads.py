"""XREAD and XREADGROUP: what is new in streams, for anybody or for a consumer of a group.

A request with BLOCK that finds nothing answers BLOCKED and runs again when a key changes. `$` would mean
something else then, so `resolve_ids` puts the id in its place that it means now.
"""

from collections import Counter
from collections.abc import Iterable
from functools import partial
from itertools import chain, islice, starmap

from trio_dynomite.commands.keyspace import BLOCKED, Keyspace, Stream
from trio_dynomite.commands.long_replies import LONG, Pieces, long_reply
from trio_dynomite.commands.streams.counters import read_after
from trio_dynomite.commands.streams.groups import no_group, see
from trio_dynomite.commands.streams.ids import id_argument, spelled
from trio_dynomite.commands.streams.read_options import Reading, parse
from trio_dynomite.commands.streams.streams import entries_reply, entry_bytes, entry_replies, entry_reply
from trio_dynomite.data.databases import key_of
from trio_dynomite.data.entry_id import ID_MAX, encode
from trio_dynomite.data.excerpts import Extent, new_entries
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.uses import ALL
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL_ARRAY, array, bulk

_GREATER_WITHOUT_GROUP = (
    "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option."
)


def _meaningless(symbol: str) -> CommandError:
    return CommandError(
        f"ERR The {symbol} ID is meaningless in the context of XREADGROUP: you want to read the history of"
        " this consumer by specifying a proper ID, or use the > ID to get new messages. The"
        f" {symbol} ID would just return an empty result set."
    )


def resolve_ids(ks: Keyspace, args: list[bytes]) -> list[bytes]:
    """XREAD's arguments with the ids in place of every `$` that it means now: to run again later."""
    reading = parse(args)
    if b"$" not in reading.ids:
        return args
    ids = []
    for key, text in zip(reading.keys, reading.ids, strict=True):
        ids.append(spelled(_last_id(ks.stream_at(key).body)) if text == b"$" else text)
    return args[: -len(ids)] + ids


def _last_id(body: StreamBody | None) -> int:
    return 0 if body is None else body.last_id


def _answer(ks: Keyspace, reading: Reading, found: list[tuple[bytes, bytes]]) -> bytes:
    """Encode what was `found`: (key, entries) for each stream with new entries."""
    if not found:
        return BLOCKED if reading.block_ms is not None and ks.may_block else NULL_ARRAY[ks.resp]
    parts = [_head(ks, len(found))]
    for key, entries in found:
        parts += _named(ks, key), entries
    return b"".join(parts)


def _head(ks: Keyspace, streams: int) -> bytes:
    return b"%b%d\r\n" % (b"%" if ks.resp == 3 else b"*", streams)


def _named(ks: Keyspace, key: bytes) -> bytes:
    """Encode what precedes the entries of a stream."""
    return (b"" if ks.resp == 3 else b"*2\r\n") + bulk(key_of(key))


def xread(ks: Keyspace, args: list[bytes]) -> bytes:
    """XREAD [COUNT count] [BLOCK milliseconds] STREAMS key [key ...] id [id ...]."""
    reading = parse(args)
    asked = []
    for key, text in zip(reading.keys, reading.ids, strict=True):
        stream = ks.stream_at(key)
        after = _after(stream.body, text)
        if stream.body is not None and stream.body.top_id > after:
            asked.append((key, stream, after))
    if len(asked) > 1:
        _count_repeats(ks, reading, [(key, after) for key, _, after in asked])
    found, left = [], LONG
    for key, stream, after in asked:
        ids = list(islice(stream.body.entries.irange(after + 1), min(reading.count or left + 1, left + 1)))
        left -= len(ids)
        if left < 0:
            return long_reply(ks, partial(_pieces, ks, asked, reading.count))
        found.append((key, entries_reply(ks, stream.body, ids)))
    return _answer(ks, reading, found)


def _count_repeats(ks: Keyspace, reading: Reading, asked: list[tuple[bytes, int]]) -> None:
    """Count the entries of streams that are named again, each with the id after which it is read."""
    repeats, bodies = ks.repeats(), dict[bytes, StreamBody]()
    named, deliveries = Counter[bytes](), Counter[bytes]()
    for key, after in asked:
        named[key] += 1
        if after == ID_MAX:  # `>` delivers each entry once
            deliveries[key] += 1
        elif named[key] > 1:
            if key not in bodies:
                bodies[key] = ks.stream_at(key).body
            for entry_id in _ids_after(bodies[key], reading, after, deliveries[key]):
                repeats.spend(entry_bytes(bodies[key], entry_id))


def _ids_after(body: StreamBody, reading: Reading, after: int, deliveries: int) -> Iterable[int]:
    """Return the ids that XREAD gives, or a consumer's history after so many reads of new entries."""
    if reading.group is None:
        return islice(body.entries.irange(after + 1), reading.count)
    group = body.groups[reading.group]
    consumer = group.consumers.get(reading.consumer)
    own = () if consumer is None else consumer.pending.irange(after + 1)
    first = max(after, group.last_id) + 1
    new = body.entries.irange(first) if deliveries and first <= ID_MAX else ()
    return islice(chain(own, new), reading.count)


def _pieces(ks: Keyspace, asked: list[tuple[bytes, Stream, int]], most: int | None) -> Pieces:
    """Take the entries of a long XREAD: (key, stream, id after which it reads) for each that has some."""
    parts: list[Iterable[bytes]] = [[_head(ks, len(asked))]]
    total = 0
    for key, stream, after in asked:
        count, pages = stream.pages(after + 1, ID_MAX, most, reverse=False)
        parts.append([b"%b*%d\r\n" % (_named(ks, key), count)])
        parts.append(b"".join(starmap(entry_reply, page)) for page in pages)
        total += count
    return total, chain.from_iterable(parts)


def _after(body: StreamBody | None, text: bytes) -> int:
    """Return the id after which XREAD reads."""
    if text == b"$":
        return _last_id(body)
    if text == b"+":
        return max(_last_id(body) - 1, 0)
    if text == b">":
        raise CommandError(_GREATER_WITHOUT_GROUP)
    return id_argument(text)


def xreadgroup(ks: Keyspace, args: list[bytes]) -> bytes:
    """XREADGROUP GROUP group consumer [COUNT n] [BLOCK ms] [NOACK] STREAMS key [key ...] id [id ...]."""
    reading = parse(args)
    group = reading.group or b""
    asked, waits = [], reading.block_ms is not None and ks.may_block
    for key, text in zip(reading.keys, reading.ids, strict=True):
        body = ks.stream_at(key).body
        if body is None or group not in body.groups:
            raise no_group_to_read(key, group)
        after = after_in_group(text)
        asked.append((key, after))
        waits = waits and after == ID_MAX and body.top_id <= body.groups[group].last_id
    if len(asked) > 1:
        _count_repeats(ks, reading, asked)
    found = []
    for key, after in asked:
        entries = _serve(ks, reading, key, after, waits=waits)
        if entries is not None:
            found.append((key, entries))
    return _answer(ks, reading, found)


def group_extents(args: list[bytes], keys: list[bytes]) -> list[Extent]:
    """Return how much XREADGROUP needs of each stream."""
    reading = parse(args)
    group, number = reading.group or b"", min(reading.count or ALL, ALL)
    readers = [
        new_entries(group) if after == ID_MAX else (group, reading.consumer, encode(after))
        for after in map(after_in_group, reading.ids)
    ]
    return [Extent(number, (reader,)) for reader in readers]


def has_new_entries(ks: Keyspace, args: list[bytes]) -> bool:
    """Whether XREAD would find entries in those of its keys that are streams."""
    reading = parse(args)
    for key, text in zip(reading.keys, reading.ids, strict=True):
        body = ks.stream_at(key).body if ks.kind(key) == "stream" else None
        if body is not None and body.top_id > _after(body, text):
            return True
    return False


def is_drained(ks: Keyspace, key: bytes, group: bytes) -> bool:
    """Whether the consumers of a group that wait for a stream would keep waiting."""
    body = ks.stream_at(key).body if ks.kind(key) == "stream" else None
    return body is not None and group in body.groups and body.top_id <= body.groups[group].last_id


def no_group_to_read(key: bytes, group: bytes) -> CommandError:
    """Return the error of XREADGROUP for an absent key or group."""
    return no_group(key, group, " in XREADGROUP with GROUP option")


def after_in_group(text: bytes) -> int:
    """Return the id after which a consumer reads its own history; ID_MAX for `>`, the group's new entries."""
    if text == b">":
        return ID_MAX
    if text in (b"$", b"+"):
        raise _meaningless(text.decode())
    return id_argument(text)


def _serve(ks: Keyspace, reading: Reading, key: bytes, after: int, *, waits: bool) -> bytes | None:
    """Deliver the entries of one stream to the consumer; None if there are none."""
    stream, group = ks.stream_at(key), reading.group or b""
    if after != ID_MAX:
        see(ks, stream, key, group, reading.consumer)
        return _history(ks, reading, stream, after)
    body = stream.body
    last_id = body.groups[group].last_id
    ids = list(islice(body.entries.irange(last_id + 1), reading.count)) if last_id < ID_MAX else []
    if not ids:
        _ask(ks, reading, stream, key, waits=waits)
        return None
    replies = _first(entry_replies(body, ids), ks.reply_max // len(reading.keys))
    _deliver(ks, reading, stream, key, ids[: len(replies)])
    return array(replies)


def _first(replies: Iterable[bytes], room: int) -> list[bytes]:
    """Return the entries until they fill `room`. A refusal would leave a consumer behind for ever."""
    first = []
    for reply in replies:
        first.append(reply)
        room -= len(reply)
        if room < 0:
            break
    return first


def _ask(ks: Keyspace, reading: Reading, stream: Stream, key: bytes, *, waits: bool) -> None:
    """Note when the consumer asked, although there was nothing to read: once, if it is going to wait.

    A waiting request can run again when the stream changes. If each run changed the stream, requests waiting
    for one stream could wake each other forever.
    """
    consumer = stream.body.groups[reading.group].consumers.get(reading.consumer)
    if consumer is not None and waits and not 0 < (reading.block_ms or 0) <= ks.now_ms - consumer.seen_ms:
        return
    see(ks, stream, key, reading.group or b"", reading.consumer)


def _deliver(ks: Keyspace, reading: Reading, stream: Stream, key: bytes, ids: list[int]) -> None:
    """Deliver entries that are new to the group to the consumer."""
    name, consumer = reading.group or b"", reading.consumer
    group = stream.body.groups[name]
    entries_read = read_after(stream.body, group, ids)
    is_new = consumer not in group.consumers
    if reading.noack:
        stream.change(b"see", name, consumer, ks.now_ms, None)
        stream.change(b"group", name, encode(ids[-1]), entries_read)
    else:
        stream.change(b"read", name, consumer, list(map(encode, ids)), ks.now_ms, entries_read)
    if is_new and ks.wants_events:
        ks.event("xgroup-createconsumer", key)


def _history(ks: Keyspace, reading: Reading, stream: Stream, after: int) -> bytes:
    """Return the consumer's pending entries after an id. Those that still exist are delivered again."""
    name, consumer = reading.group or b"", reading.consumer
    body = stream.body
    group = body.groups[name]
    own = group.consumers[consumer].pending
    replies, ids, counts = [], [], []
    room = ks.reply_max // len(reading.keys)
    for entry_id in islice(own.irange(after + 1), reading.count):
        fields = body.entries.get(entry_id)
        if fields is None:
            replies.append(b"*2\r\n" + bulk(spelled(entry_id)) + NULL_ARRAY[ks.resp])
        else:
            replies.append(entry_reply(entry_id, fields))
            ids.append(encode(entry_id))
            counts.append(group.pending[entry_id][2] + 1)
        room -= len(replies[-1])
        if room < 0:
            break
    if ids:
        stream.change(b"claim", name, consumer, ids, ks.now_ms, counts)
    return array(replies)
