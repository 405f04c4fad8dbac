"""Optional steps of a command: encoding, compression, cache, copies to a second cluster, tracing.

Single commands, pipelines and transactions all pass here.
"""

import zlib
from collections.abc import Awaitable, Callable, Sequence
from contextlib import nullcontext, suppress
from copy import copy
from time import monotonic
from typing import TYPE_CHECKING, Any

from trio_dynomite.client.cache import KEPT, Cache
from trio_dynomite.client.calls import first_error, ignore
from trio_dynomite.client.commands import COMMANDS, Command
from trio_dynomite.client.driver import IO
from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Address
from trio_dynomite.client.wire import Encoder, as_key, packed

if TYPE_CHECKING:
    from trio_dynomite.client.shadow import Shadow, Write
    from trio_dynomite.client.telemetry import Tracer

Item = tuple[Command, Any, Any, Any]
"""A command, its words, its key, and the function that converts its reply."""
Send = Callable[[Command, Any, Any], Awaitable[Any]]
"""Sends a command with these words and this key, and returns its reply."""

MARK = b"\x1fdz1"
"""The prefix of compressed values."""
_VALUES = {
    **dict.fromkeys(["set", "setnx", "getset", "delifeq"], slice(2, 3)),
    **dict.fromkeys(["setex", "psetex", "hsetnx"], slice(3, 4)),
    **dict.fromkeys(["mset", "msetnx"], slice(2, None, 2)),
    **dict.fromkeys(["hset", "hmset"], slice(3, None, 2)),
}
"""The positions of the values that may be compressed."""
_WITH_VALUES = "get getset getdel getex mget set hget hgetall hmget hvals hgetex hgetdel hscan hrandfield"
VALUE_READS = frozenset([*_WITH_VALUES.split(), "sort", "sort_ro"])
_BINARY = ("dump", "function|dump", "ft.search")
_OF_ALL_KEYS = ("flushall", "flushdb", "swapdb")
_HITS_PER_TURN = 100
"""Other tasks run after this many cached reads. A caller that polls a key would never see it change."""


class Extras:
    """The optional steps of a client and its views."""

    def __init__(self, options: Options) -> None:
        self.encoder = Encoder(options.encoding, options.encoding_errors, options.decode_responses)
        self._compress = options.compress
        self._decodes = options.decode_responses and not options.reads_text
        self.shadow: Shadow | None = None
        self.tracer: Tracer | None = None
        self.is_used = bool(options.compress or options.cache or self._decodes or not self.encoder.is_usual)

    def without_decoding(self) -> Extras:
        """The same steps, except that they leave replies as they come."""
        others = copy(self)
        others._decodes = False
        return others

    def outgoing(self, command: Command, words: Any) -> Any:
        """The words to send."""
        words = self._encoded(words)
        return compressed(command.name, words, self._compress) if self._compress else words

    def _encoded(self, words: Any) -> Any:
        return words if self.encoder.is_usual else (words[0], *map(self.encoder.word, words[1:]))

    def decode(self, reply: Any) -> Any:
        """A reply as text, if the caller wants that and the connection has not done it."""
        return self.encoder.decode(reply) if self._decodes else reply

    def _incoming(self, command: Command, reply: Any) -> Any:
        if self._compress and command.name in VALUE_READS:
            reply = _inflated(reply)
        return reply if command.name in _BINARY else self.decode(reply)

    async def run(self, io: IO, item: Item, send: Send, level: str | None = None) -> Any:
        """Run a command with `send`, and with all its steps. With a `level`, the cache may answer.

        Between WATCH and MULTI there is none, since reads must come from the node that watches."""
        command, words, key, convert = item
        with self._span(io, command.title, key):
            sent, key = self.outgoing(command, words), self.encoder.word(key)
            if command.name in KEPT and level is not None and command.has_one_key(sent):
                reply = await self._cached(io, send, level, command, sent, key)
            else:
                try:
                    reply = await send(command, sent, key)
                finally:
                    self._forget(io, [item])
                self._copy([item], [reply], is_atomic=False)
        reply = self._incoming(command, reply)
        return reply if convert is None else convert(reply)

    async def run_all(
        self,
        io: IO,
        items: Sequence[Item],
        send: Callable[[Sequence[Item]], Awaitable[list[Any]]],
        *,
        is_atomic: bool,
    ) -> list[Any]:
        """Run a pipeline or a transaction with `send`, and with all steps. Errors stand among the replies."""
        name, key = "MULTI" if is_atomic else "PIPELINE", items[0][2] if is_atomic and items else None
        with self._span(io, name, key, len(items)) as failed:
            word = self.encoder.word
            sent = [
                (command, self.outgoing(command, words), word(key), None) for command, words, key, _ in items
            ]
            try:
                replies = await send(sent)
            finally:
                self._forget(io, items)
            if (error := first_error(replies)) is not None:
                failed(error)
        self._copy(items, replies, is_atomic=is_atomic)
        return [self._incoming(item[0], reply) for item, reply in zip(items, replies, strict=True)]

    def where(self, io: IO, key: Any) -> tuple[Address, ...]:
        """The nodes that have a caller's key, the primary first."""
        topology = io.core.directory.topology
        return () if topology is None else topology.nodes_of(as_key(self.encoder.word(key)))

    def _span(self, io: IO, name: str, key: Any, size: int = 1) -> Any:
        if self.tracer is None:
            return nullcontext(ignore)
        return self.tracer.span(name, () if key is None else self.where(io, key), size)

    async def _cached(self, io: IO, send: Send, level: str, command: Command, words: Any, key: Any) -> Any:
        io = io.begin()
        if io.core.cache is None:
            return await send(command, words, key)
        request = level, packed(words)
        replies = io.change(io.core.cache.replies, as_key(key), request)
        if request not in replies:
            replies[request] = await send(command, words, key)
        elif not io.core.cache.hits % _HITS_PER_TURN:
            await io.sleep(0)
        return _copied(replies[request])

    def _forget(self, io: IO, items: Sequence[Item]) -> None:
        """Drop what these commands may have changed from the cache, before the nodes report it."""
        if io.core.cache is None:
            return
        for command, words, key, _ in items:
            if command.name in _OF_ALL_KEYS:
                io.begin().change(Cache.clear, io.core.cache)
            elif not command.is_read and key is not None:
                keys = [key] if command.has_one_key(words) else words[1:]
                io.begin().change(Cache.forget, io.core.cache, [self.encoder.word(word) for word in keys])

    def _copy(self, items: Sequence[Item], replies: Sequence[Any], *, is_atomic: bool) -> None:
        """Copy the writes that have run to the second cluster."""
        if self.shadow is not None:
            writes = [
                write
                for (command, words, _, _), reply in zip(items, replies, strict=True)
                if (write := _write_of(command, self._encoded(words), reply)) is not None
            ]
            self.shadow.copy(writes, monotonic(), is_atomic=is_atomic)


def _write_of(command: Command, words: Any, reply: Any) -> Write | None:
    """The request that makes the same change in a second cluster; None if there was no change."""
    if command.is_repeatable or isinstance(reply, Exception) or (command.blocks and not reply):
        return None
    if command.name != "spop":
        return command, words
    if reply is None or reply == []:
        return None
    return COMMANDS["srem"], ("SREM", words[1], *(reply if isinstance(reply, list) else [reply]))


def _copied(reply: Any) -> Any:
    """A reply that its caller may change."""
    if reply.__class__ is list:
        return [_copied(part) for part in reply]
    return dict(reply) if reply.__class__ is dict else reply


def compressed(name: str, words: Sequence[Any], least: int) -> Sequence[Any]:
    """The words of a command, with values of `least` bytes and more compressed."""
    found, places = list(words), range(len(words))
    values = [*places[_VALUES.get(name, slice(0))]]
    if name in ("set", "delex", "hsetex"):
        first = 3 if name == "set" else 2
        options = {as_key(words[at]).upper(): at for at in reversed(places[first : first + 6])}
        values += [options[word] + 1 for word in (b"IFEQ", b"IFNE") if word in options and name != "hsetex"]
        values += places[options[b"FIELDS"] + 3 :: 2] if name == "hsetex" and b"FIELDS" in options else ()
    elif name == "msetex" and len(words) > 1 and as_key(words[1]).isdigit():
        values += places[3 : 2 + 2 * int(words[1]) : 2]
    for at in values:
        if at < len(found):
            found[at] = _compress(found[at], least)
    return found


def _compress(value: Any, least: int) -> Any:
    if not isinstance(value, str | bytes | bytearray | memoryview):
        return value
    data = as_key(value)
    looks_compressed = data.startswith(MARK)  # it would be read as another value
    if len(data) < least and not looks_compressed:
        return value
    short = MARK + zlib.compress(data, 6)
    return short if len(short) < len(data) or looks_compressed else value


def _inflated(reply: Any) -> Any:
    if isinstance(reply, list):
        return [_inflated(part) for part in reply]
    if isinstance(reply, dict):
        return {name: _inflated(value) for name, value in reply.items()}
    if isinstance(reply, bytes) and reply.startswith(MARK):
        with suppress(zlib.error):  # another client has written it
            stream = zlib.decompressobj()
            value = stream.decompress(reply[len(MARK) :])
            if stream.eof:
                return value + stream.unused_data  # the latter is from APPEND
    return reply
