"""Subscriptions that move to another node when theirs fails, and report that messages may be missing."""

from collections import deque
from collections.abc import Callable
from time import monotonic
from typing import Any, Self

from attrs import frozen

from trio_dynomite.client.calls import ALARM
from trio_dynomite.client.errors import TEMPORARY, ClientError, ConnectionError, TimeoutError, of_reply
from trio_dynomite.client.link import Call, Link, State
from trio_dynomite.client.sending import Sender
from trio_dynomite.client.wire import as_key, packed

_FOREVER = 1e9
_PAUSE_S = 0.1
_KINDS = {"": "subscribe", "p": "psubscribe", "s": "ssubscribe"}
_MESSAGES = ("message", "pmessage", "smessage")


@frozen
class Message[S: (str, bytes)]:
    """A published message, or a gap: messages may be missing before this point.

    Attributes:
        type: `message`, `pmessage`, `smessage` or `gap`.
        channel, data: Where it was published, and what. None in a gap.
        pattern: The pattern by which a `pmessage` was received.

    Example:
        >>> with db.subscribe(patterns=("news.*",)) as news:
        ...     receivers = db.publish("news.sport", "goal")
        ...     news.next_message(timeout=5)
        Message(type='pmessage', channel=b'news.sport', data=b'goal', pattern=b'news.*')
    """

    type: str
    channel: S | None
    data: S | None
    pattern: S | None = None

    @property
    def is_gap(self) -> bool:
        """Whether the subscription was without a node, so that messages may be missing."""
        return self.type == "gap"


class AsyncSubscription[S: (str, bytes)]:
    """A subscription with a connection of its own. `db.subscribe(*channels, patterns=…)` makes one.

    Iterate over it for each `Message`. If its node fails, it moves to another, and delivers a gap.

    Raises:
        NoPermissionError: The user may not use a channel.
        TimeoutError: No node confirmed the subscription in time.

    Example:
        >>> async with db.subscribe("news") as news:
        ...     receivers = await db.publish("news", "hello")
        ...     async for message in news:
        ...         print(message.channel, message.data)
        ...         break
        b'news' b'hello'
    """

    def __init__(
        self, client: Sender[S], channels: tuple[Any, ...] = (), patterns: tuple[Any, ...] = ()
    ) -> None:
        self._client: Sender[S] = client
        self._io = client._io
        self._core = client._core
        self._first = channels, patterns
        self._names: dict[str, dict[bytes, None]] = {kind: {} for kind in _KINDS}
        self._messages: deque[Message[S]] = deque()
        self._link: Link | None = None
        self._sleepers: set[Call] = set()
        self._refusal: ClientError | None = None
        """A node's error, until a caller gets it."""
        self._missing: set[tuple[str, bytes]] = set()
        """Names that the current node has not confirmed yet."""
        self._is_moved = False
        self._is_closed = False

    async def __aenter__(self) -> Self:
        channels, patterns = self._first
        if channels:
            await self.subscribe(*channels)
        if patterns:
            await self.psubscribe(*patterns)
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Message[S]:
        message = None if self._is_closed else await self.next_message()
        if message is None:
            raise StopAsyncIteration
        return message

    async def subscribe(self, *channels: Any) -> None:
        """Subscribe to these channels, too. Returns when the node has confirmed them."""
        await self._add("", channels)

    async def psubscribe(self, *patterns: Any) -> None:
        """Subscribe to all channels that match these patterns."""
        await self._add("p", patterns)

    async def ssubscribe(self, *channels: Any) -> None:
        """Subscribe to sharded channels, which must all be in one slot."""
        await self._add("s", channels)

    async def unsubscribe(self, *channels: Any) -> None:
        """Unsubscribe from these channels, or from all if none are given."""
        self._remove("", channels)

    async def punsubscribe(self, *patterns: Any) -> None:
        """Unsubscribe from these patterns, or from all."""
        self._remove("p", patterns)

    async def sunsubscribe(self, *channels: Any) -> None:
        """Unsubscribe from these sharded channels, or from all."""
        self._remove("s", channels)

    async def next_message(self, timeout: float | None = None) -> Message[S] | None:  # noqa: ASYNC109
        """The next message. None if `timeout` seconds pass, or after the subscription was closed."""
        until = monotonic() + (_FOREVER if timeout is None else timeout)
        await self._wait(lambda: bool(self._messages), until)
        if not self._messages:
            return None
        found, decode = self._messages.popleft(), self._client._extras.decode
        return Message(found.type, decode(found.channel), decode(found.data), decode(found.pattern))

    async def aclose(self) -> None:
        """Close the subscription."""
        self._io.change(self._end)

    async def _add(self, kind: str, names: tuple[Any, ...]) -> None:
        client, started = self._client, monotonic()
        encoded = [client.get_encoder().encode(name) for name in names]
        await client._connected(started)
        if not any(self._names.values()) and self._link is None:
            self._io = client._io.begin()
            self._core = self._io.core
        self._io.change(self._subscribe, kind, encoded)
        await self._wait(lambda: not self._missing, started + client._timeout)
        if self._missing and (self._is_closed or self._core.is_ended):
            raise ConnectionError("the subscription was closed")
        if self._missing:
            raise TimeoutError(f"no node confirmed the subscription within {client._timeout:g} s")

    def _subscribe(self, kind: str, names: list[bytes]) -> None:
        self._names[kind].update(dict.fromkeys(names))
        self._missing |= {(kind, name) for name in names}
        self._core.on_end.add(self._end)
        if self._link is None:
            self._open()
        elif self._link.state is State.UP and names:
            self._send_names(_KINDS[kind], names)

    def _remove(self, kind: str, names: tuple[Any, ...]) -> None:
        self._io.change(self._unsubscribe, kind, [self._client.get_encoder().encode(name) for name in names])

    def _unsubscribe(self, kind: str, names: list[bytes]) -> None:
        for name in names or list(self._names[kind]):
            self._names[kind].pop(name, None)
            self._missing.discard((kind, name))
        if self._link is not None and self._link.state is State.UP:
            self._send_names(_KINDS[kind].replace("sub", "unsub"), names)

    async def _wait(self, is_true: Callable[[], bool], until: float) -> None:
        """Wait until something is true, the time has come or the subscription ends. Raises a node's error."""
        io, core = self._io, self._core

        def is_over() -> bool:
            return is_true() or self._refusal is not None or self._is_closed or core.is_ended

        def enlist(call: Call) -> None:
            self._sleepers.add(call)
            io.wake()
            if is_over():
                self._wake()

        while not is_over() and (now := monotonic()) < until:
            call = io.new_call(io.begin().core, self._client._level, ALARM, 0, b"", now, until)
            try:
                io.change(enlist, call)
                await io.reply(call)
            finally:
                call.is_over = True
                self._sleepers.discard(call)
        refusal, self._refusal = self._refusal, None
        if refusal is not None:
            raise refusal

    def _end(self) -> None:
        """End the subscription."""
        self._is_closed = True
        self._core.on_end.discard(self._end)
        link, self._link = self._link, None
        if link is not None:
            link.on_closed = None
            link.owner.drop(link)
        self._wake()

    def _wake(self) -> None:
        for sleeper in list(self._sleepers):
            sleeper.done(True)

    # Events of the connection

    def _open(self) -> None:
        core = self._core
        if self._is_closed or core.is_ended:
            return
        pool = core.pool(self._client._level)
        sharded = next(iter(self._names["s"]), None)
        self._link = link = pool.reserve(core.subscription_node(sharded))
        link.on_push = self._pushed
        link.on_closed = self._lost
        if link.state is State.UP:
            self._opened()
        else:
            link.on_open = self._opened

    def _opened(self) -> None:
        for kind, names in self._names.items():
            if names:
                self._send_names(_KINDS[kind], list(names))

    def _send_names(self, word: str, names: list[bytes]) -> None:
        assert self._link is not None
        self._link.write_unanswered(packed((word, *names)))

    def _lost(self, reason: str) -> None:
        """Connect to another node after a pause."""
        self._link = None
        self._core.refresh_soon(self._core.now)  # a node that is cut off sends its subscribers away
        self._is_moved = True
        self._missing = {(kind, name) for kind, names in self._names.items() for name in names}
        self._core.at(self._core.now + _PAUSE_S, lambda: None if self._link else self._open())

    def _refused(self, text: str) -> None:
        """Look for another node, or give up the names that this one has not confirmed."""
        assert self._link is not None
        if text.partition(" ")[0] in TEMPORARY | {"MOVED"}:
            self._core.refresh_soon(self._core.now)
            self._core.connections.cut(self._link, text)
            return
        self._refusal = of_reply(text)
        for kind, name in list(self._missing):
            self._unsubscribe(kind, [name])

    def _pushed(self, push: Any) -> None:
        kind = "error" if isinstance(push, Exception) else as_key(push[0]).decode()
        if kind == "error":
            self._refused(str(push))
        elif kind in _MESSAGES:
            pattern = push[1] if kind == "pmessage" else None
            self._messages.append(Message(kind, push[-2], push[-1], pattern))
        elif kind in _KINDS.values():
            self._missing.discard((kind.removesuffix("subscribe"), as_key(push[1])))
            if self._is_moved and not self._missing:
                self._is_moved = False
                self._messages.append(Message("gap", None, None))
        self._wake()
