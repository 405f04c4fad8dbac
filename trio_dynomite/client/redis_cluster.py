"""Commands on several slots or on all keys, which a Redis Cluster leaves to its clients."""

from binascii import crc_hqx
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any

from trio_dynomite.client.calls import Exchange, first_error
from trio_dynomite.client.commands import COMMANDS, Command
from trio_dynomite.client.errors import ConnectionError, OutcomeUnknown
from trio_dynomite.client.link import unknown
from trio_dynomite.client.wire import as_key, packed

_SHARDS = 1 << 14
_SOURCES = 1 << 16
Replies = Sequence[Any]
Combine = Callable[[Replies], Any]
Parts = tuple[list[tuple[int, Any]], Combine]
"""Places with the words for each, and the function that combines the replies."""

if TYPE_CHECKING:
    from trio_dynomite.client.topology import Topology


def places(topology: Topology) -> Iterator[int]:
    """One place for every primary."""
    seen, place = set(), 0
    for count, nodes in topology.ranges:
        if nodes and nodes[0] not in seen:
            seen.add(nodes[0])
            yield place
        place += count


def divided(topology: Topology, command: Command, words: Any) -> Parts:
    """Divide a command: MGET, MSET and DEL by slot, DBSIZE and others by primary."""
    if command.spread in ("all", "least"):
        return [(place, words) for place in places(topology)], _of_all(command)
    step = 2 if command.spread == "scatter" else 1
    slots: dict[int, list[int]] = {}
    for at in range(1, len(words), step):
        slots.setdefault(topology.place_of(as_key(words[at])), []).append(at)
    parts = [
        (place, (words[0], *[word for at in indices for word in words[at : at + step]]))
        for place, indices in slots.items()
    ]

    def gather(replies: Replies) -> Any:
        values = {
            at: value
            for indices, reply in zip(slots.values(), replies, strict=True)
            for at, value in zip(indices, reply, strict=True)
        }
        return [values[at] for at in range(1, len(words))]

    if not parts:  # the server returns the error
        return [(0, words)], _last
    joints: dict[str, Combine] = {"sum": sum, "scatter": _last, "gather": gather}
    return parts, joints[command.spread]


def _of_all(command: Command) -> Combine:
    """Add numbers, join lists, and return the last of other replies."""

    def together(replies: Replies) -> Any:
        if command.name in ("script|exists", "waitaof"):
            return [min(one) for one in zip(*replies, strict=True)]
        if command.name == "wait":
            return min(replies)
        if all(isinstance(reply, int) for reply in replies):
            return sum(replies)
        if all(isinstance(reply, list) for reply in replies):
            return [part for reply in replies for part in reply]
        return replies[-1]

    return together


def _last(replies: Replies) -> Any:
    return replies[-1]


def one_reply(command: Command, combine: Combine, replies: Replies) -> Any:
    """The reply to a divided command: an error, or the combined replies."""
    error = first_error(replies)
    if error is None:
        return combine(replies)
    may_have_run = any(
        isinstance(reply, OutcomeUnknown) or not isinstance(reply, Exception) for reply in replies
    )
    if may_have_run and not command.is_read and error.__class__ is ConnectionError:
        return unknown(command, f"only a part of it failed ({error})")
    return error


def put_together(
    replies: Replies, divided: Mapping[int, tuple[Command, int, Combine]], count: int
) -> list[Any]:
    """One reply for each of `count` commands. `divided` has those that were divided, each with the number of
    its parts and their combination."""
    found, at = [], 0
    for index in range(count):
        command, size, combine = divided.get(index, (None, 1, _last))
        found.append(replies[at] if command is None else one_reply(command, combine, replies[at : at + size]))
        at += size
    return found


async def scan(
    send: Callable[..., Awaitable[Exchange]], topology: Topology, words: Any, started: float
) -> Any:
    """Scan one primary after the other, with a single cursor.

    The cursor contains the number of the primary, and a checksum of the node that returned it: a server's
    cursor is invalid on another server. After a failover, the keys of that primary are listed again."""
    shards = list(places(topology))
    rest, shard = divmod(int(words[1]), _SHARDS)
    cursor, source = divmod(rest, _SOURCES)
    while shard < len(shards):
        asked = (words[0], cursor, *words[2:])
        exchange = await send(COMMANDS["scan"], shards[shard], [packed(asked)], started)
        if (error := first_error(exchange.replies)) is not None:
            return error
        found, keys = exchange.replies[0]
        answered_by = crc_hqx(str(exchange.link and exchange.link.node).encode(), 0)
        if cursor and source != answered_by:
            cursor = 0
        elif int(found):
            return [(int(found) * _SOURCES + answered_by) * _SHARDS + shard, keys]
        else:
            return [(shard + 1) % len(shards), keys]
    return [0, []]
