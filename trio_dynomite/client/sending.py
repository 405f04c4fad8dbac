"""Pass commands to the core and await their replies: for a client, its pipelines, locks and subscriptions."""

from collections.abc import Awaitable, Callable, Sequence
from copy import copy
from itertools import chain
from time import monotonic
from typing import Any

import hiredis

from trio_dynomite.client import redis_cluster
from trio_dynomite.client.api import AsyncCommands
from trio_dynomite.client.batches import Batch, Request
from trio_dynomite.client.calls import WHOLE, Exchange
from trio_dynomite.client.commands import COMMANDS, SETTINGS, WAITS, Command, lookup, newest_streams, split
from trio_dynomite.client.converters import raw
from trio_dynomite.client.core import Core
from trio_dynomite.client.driver import IO
from trio_dynomite.client.errors import DataError, ResponseError, of_reply
from trio_dynomite.client.extras import Extras
from trio_dynomite.client.link import Call, Link, Way
from trio_dynomite.client.options import Options
from trio_dynomite.client.router import Router
from trio_dynomite.client.topology import Address, Topology
from trio_dynomite.client.wire import Encoder, as_key, pack, packed

_PING, _LAST = COMMANDS["ping"], COMMANDS["xrevrange"]
MANY_WORDS = 10_000
"""Keys and values that several shards take about a second to lock and write. A request with more has one
timeout for each so many, and a connection of its own, so that it delays no other caller."""


class Sender[S: (str, bytes)](AsyncCommands[S]):
    """Sends commands on the terms of one view: its level, timeout and hedging."""

    def __init__(self, options: Options, io: IO) -> None:
        self._io = io
        self._options = options
        self._level = options.level
        self._timeout = options.timeout
        self._hedge = options.hedge
        self._extras = Extras(options)
        io.end_with(self._extras)  # all views have it, and through them pipelines, locks and subscriptions

    @property
    def _core(self) -> Core:
        return self._io.core

    def where(self, key: Any) -> tuple[Address, ...]:
        """The nodes that have a key, the primary first. Empty before the first command."""
        return self._extras.where(self._io, key)

    def get_encoder(self) -> Encoder:
        """The conversion between values and bytes, as in redis-py."""
        return self._extras.encoder

    async def execute_command(self, *words: Any, **options: Any) -> Any:
        """Send any command, word by word, and return the server's reply unchanged.

        As in redis-py, the option NEVER_DECODE keeps bytes, and EMPTY_RESPONSE replaces an error.

        Raises:
            DataError: The command would change a connection that callers share, as SELECT does.
        """
        if unknown := options.keys() - {"NEVER_DECODE", "EMPTY_RESPONSE", "keys"}:
            raise DataError(f"{min(unknown)} is no option of a command")
        request, view, convert = split(words), self, None
        command = lookup(request)
        if "NEVER_DECODE" in options:
            view, convert = copy(self), raw
            view._extras = self._extras.without_decoding()
        try:
            return await view._run(command, request, command.key_of(request), convert)
        except ResponseError:
            if "EMPTY_RESPONSE" not in options:
                raise
            return options["EMPTY_RESPONSE"]

    # Sending. A call has one deadline, counted from `started`, and the core decides about all retries.

    def _run(self, command: Command, words: Any, key: Any, convert: Any) -> Awaitable[Any]:
        # No coroutine: each one in between costs time when the caller wakes up.
        if self._extras.is_used:
            return self._extras.run(self._io, (command, words, key, convert), self._send, self._level)
        return self._send(command, words, key, convert)

    async def _send(self, command: Command, words: Any, key: Any, convert: Any = None) -> Any:
        """Send a command to a node that has the key. Raises an error reply."""
        io, started = self._io.begin(), monotonic()
        core = io.core
        topology = core.directory.topology or await self._connected(started)
        if (command.is_special or key is None) and self._is_unusual(command, words):
            reply = await self._send_unusual(command, words, key, started)
        elif command.has_several_keys and len(words) > MANY_WORDS:
            place, request = topology.place_of(as_key(b"" if key is None else key)), packed(words)
            (reply,) = (await self._exchange(command, place, [request], started, words=len(words))).replies
        else:
            if key is None:
                place = 0 if command.spread == "scan" else core.anywhere()
            else:
                place = topology.place_of(key if key.__class__ is bytes else as_key(key))
            call = io.new_call(
                core, self._level, command, place, packed(words), started, started + self._timeout
            )
            try:
                io.change(core.submit, call)
                if self._hedge and command.is_read:
                    io.change(core.hedging.add, call)
                reply = await io.reply(call)
            finally:
                call.is_over = True
                core.calls.pop(call, None)
        if isinstance(reply, Exception):
            raise of_reply(str(reply)) if reply.__class__ is hiredis.ReplyError else reply
        return reply if convert is None else convert(reply)

    def _is_unusual(self, command: Command, words: Any) -> bool:
        """Whether a request needs more than one shared connection."""
        if command.blocks:
            return bool(command.blocks_s(words))
        return (
            self._io.begin().core.directory.is_redis_cluster if command.spread else command.name in SETTINGS
        )

    async def _send_unusual(self, command: Command, words: Any, key: Any, started: float) -> Any:
        topology, blocks_s = await self._connected(started), command.blocks_s(words)
        if command.name == "xread":
            words = await self._with_fixed_ids(topology, words, started)
        with_limit = command.with_limit
        reword = (lambda seconds: packed(with_limit(words, seconds))) if blocks_s else None
        if command.spread == "least" and topology.forwards:
            command = WAITS[command.name]
        if command.spread == "scan":
            return await redis_cluster.scan(self._exchange, topology, words, started)
        if command.spread:
            parts, combine = redis_cluster.divided(topology, command, words)
            requests = [(command, place, packed(part)) for place, part in parts]
            replies = await self._send_together(requests, started + min(blocks_s, 1e7))
            return redis_cluster.one_reply(command, combine, replies)
        place = 0 if key is None else topology.place_of(as_key(key))
        way = Way.ALONE if blocks_s else Way.SHARED
        exchange = await self._exchange(command, place, [packed(words)], started, way, blocks_s, reword)
        (reply,) = exchange.replies
        if command.name in SETTINGS and not isinstance(reply, Exception):
            io = self._io.begin()
            io.change(io.core.connections.remember, repr(words[1:-1]).lower(), packed(words))
        return reply

    async def _with_fixed_ids(self, topology: Topology, words: Any, started: float) -> Any:
        """Replace each `$` of XREAD by its stream's last id. Sent again, `$` would skip entries."""
        found, places = list(words), newest_streams(words)
        keys = [words[at] for at, _ in places]
        requests = [
            (_LAST, topology.place_of(as_key(key)), packed(("XREVRANGE", key, "+", "-", "COUNT", 1)))
            for key in keys
        ]
        replies = await self._send_together(requests, started) if requests else []
        for (_, at), reply in zip(places, replies, strict=True):
            if isinstance(reply, list):  # after an error, XREAD gets its own reply
                found[at] = reply[0][0] if reply else "0-0"
        return found

    async def _send_together(
        self, requests: Sequence[Request], started: float, *, has_writes: bool = False
    ) -> list[Any]:
        """Send commands to their places, in one piece for each node. Errors stand among the replies.

        `has_writes` says that they belong to a pipeline with writes, even if they only read."""
        io = self._io.begin()
        core, deadline = io.core, started + self._timeout
        final = io.new_call(core, self._level, WHOLE, 0, b"", min(started, monotonic()), deadline)
        batch = Batch(final, requests, has_writes=has_writes)
        try:
            io.change(batch.send, core)
            replies: list[Any] = await io.reply(final, batch.parts)
        finally:
            io.change(_retire, core, final, chain(batch.parts, batch.alone))
        return replies

    async def _exchange(
        self,
        command: Command,
        place: int,
        requests: Sequence[bytes],
        started: float,
        way: Way | Link = Way.SHARED,
        blocks_s: float = 0.0,
        reword: Callable[[float], bytes] | None = None,
        *,
        words: int = 0,
    ) -> Exchange:
        """Send requests in one piece, to a place or on a reserved connection. Returns with all replies.

        `words` counts those of all requests, if they may be many."""
        io, deadline = self._io.begin(), started + self._timeout * max(1, words / MANY_WORDS)
        way = Way.ALONE if words > MANY_WORDS and way is Way.SHARED else way
        core, kind = io.core, way if isinstance(way, Way) else Way.PINNED
        final = io.new_call(core, self._level, WHOLE, place, b"", started, deadline + blocks_s)
        exchange = Exchange(
            core, self._level, command, place, requests, (started, deadline), final.conclude, kind, blocks_s
        )
        exchange.reword = reword
        try:
            if isinstance(way, Way):
                io.change(core.submit, exchange)
            elif way.owner is core and way.level == self._level:
                io.change(core.send, exchange, way)
            else:  # the client was closed, or the process has forked
                io.change(lambda: exchange.lost(is_sent=False))
            await io.reply(final, [exchange])
        except BaseException:
            exchange.is_over, exchange.way = True, kind  # no caller takes over the connection of a WATCH
            raise
        finally:
            io.change(_retire, core, final, [exchange])
        return exchange

    async def _connected(self, started: float | None = None) -> Topology:
        """Wait until the topology is known."""
        while (topology := self._io.begin().core.directory.topology) is None:
            await self._exchange(_PING, 0, [pack("PING")], started or monotonic())
        return topology


def _retire(router: Router, final: Call, parts: Any) -> None:
    """Forget the calls of a caller that waits no more."""
    for call in [*parts, final]:
        router.retire(call)
