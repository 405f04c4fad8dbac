"""Publish and subscribe: the subscriptions of this node's sessions, and the delivery of messages.

A message reaches the subscribers of every node. The node that receives PUBLISH delivers it to its own
subscribers and sends it to the peers that have any (`audience.py`). It is encoded once for each protocol and
channel or pattern, so each subscriber costs one call.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.patterns import Glob, compile_glob
from trio_dynomite.protocol.calls import Publish, PublishToShard
from trio_dynomite.protocol.replies import bulk
from trio_dynomite.server.connection.state import NONE, Subscriptions
from trio_dynomite.server.libraries import gets_event
from trio_dynomite.server.modes import SUBSCRIBED
from trio_dynomite.server.names import weight

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection

Listeners = dict["Connection", None]
Chosen = Callable[["Connection"], bool]
"""Whether a subscriber gets a message."""


@define(eq=False)
class PubSub:
    """The subscriptions of one node's sessions."""

    channels: dict[bytes, Listeners] = field(factory=dict)
    patterns: dict[bytes, Listeners] = field(factory=dict)
    shards: dict[bytes, Listeners] = field(factory=dict)
    _globs: dict[bytes, Glob] = field(factory=dict)
    """The compiled patterns."""

    @property
    def has_subscribers(self) -> bool:
        """Whether any session listens to anything."""
        return bool(self.channels or self.patterns or self.shards)

    # Subscribing

    def subscribe(self, connection: Connection, channel: bytes) -> int:
        """`connection` listens to `channel`; the number of its subscriptions now."""
        own = _subscriptions(connection)
        _enter(self.channels, channel, connection, own.channels)
        return own.count

    def subscribe_pattern(self, connection: Connection, pattern: bytes) -> int:
        """`connection` listens to the channels that the glob `pattern` matches."""
        own = _subscriptions(connection)
        _enter(self.patterns, pattern, connection, own.patterns)
        self._globs[pattern] = compile_glob(pattern)
        return own.count

    def subscribe_shard(self, connection: Connection, channel: bytes) -> int:
        """`connection` listens to the shard channel `channel`."""
        own = _subscriptions(connection)
        _enter(self.shards, channel, connection, own.shards)
        return len(own.shards)

    def unsubscribe(self, connection: Connection, channel: bytes) -> int:
        """Unsubscribe `connection` from `channel`, and return its number of subscriptions."""
        own = connection.state.subscriptions
        _leave(self.channels, channel, connection, own.channels)
        return own.count

    def unsubscribe_pattern(self, connection: Connection, pattern: bytes) -> int:
        """Unsubscribe it from a pattern."""
        own = connection.state.subscriptions
        if _leave(self.patterns, pattern, connection, own.patterns):
            del self._globs[pattern]
        return own.count

    def unsubscribe_shard(self, connection: Connection, channel: bytes) -> int:
        """Unsubscribe it from a shard channel."""
        own = connection.state.subscriptions
        _leave(self.shards, channel, connection, own.shards)
        return len(own.shards)

    def forget(self, connection: Connection) -> None:
        """`connection` has ended, or RESET: it listens to nothing."""
        own = connection.state.subscriptions
        for channel in list(own.channels):
            self.unsubscribe(connection, channel)
        for pattern in list(own.patterns):
            self.unsubscribe_pattern(connection, pattern)
        for channel in list(own.shards):
            self.unsubscribe_shard(connection, channel)

    # Publishing

    def deliver(self, call: Publish) -> int:
        """Deliver a message of either kind to this node's subscribers, and return their number."""
        if isinstance(call, PublishToShard):
            return _send(self.shards.get(call.channel, {}), (b"smessage", call.channel, call.message))
        return self.publish(call.channel, call.message)

    def publish(self, channel: bytes, message: bytes, only: Chosen | None = None) -> int:
        """Deliver a message to this node's subscribers of `channel`, and return their number."""
        receivers = 0
        if (listeners := self.channels.get(channel)) is not None:
            receivers = _send(listeners, (b"message", channel, message), only)
        for pattern, glob in self._globs.items():
            if glob(channel):
                receivers += _send(self.patterns[pattern], (b"pmessage", pattern, channel, message), only)
        return receivers

    def tell(self, channel: bytes, message: bytes, is_secure: bool) -> None:
        """Deliver an event of Sentinel only to the subscribers with TLS, or only to those without."""
        patterns = self._patterns_of(channel)
        heard: list[tuple[Listeners, tuple[bytes, ...]]] = [(self.channels.get(channel, {}), (b"message",))]
        for listeners, head in heard + [(self.patterns[one], (b"pmessage", one)) for one in patterns]:
            _send(
                listeners,
                (*head, channel, message),
                lambda one: one.state.is_secure is is_secure and gets_event(one.state.library, channel),
            )

    def receivers_of(self, call: Publish) -> int:
        """Return how many subscribers on this node would get a message."""
        if isinstance(call, PublishToShard):
            return len(self.shards.get(call.channel, ()))
        patterns = self._patterns_of(call.channel)
        return len(self.channels.get(call.channel, ())) + sum([len(self.patterns[one]) for one in patterns])

    def _patterns_of(self, channel: bytes) -> list[bytes]:
        return [pattern for pattern, glob in self._globs.items() if glob(channel)]

    # Asking

    def ask(self, what: bytes, *names: bytes) -> list[Any]:
        """Return this node's part of the reply to PUBSUB: names of channels or patterns, or counts by
        `names`."""
        match what:
            case b"channels":
                return _matching(self.channels, *names)
            case b"shardchannels":
                return _matching(self.shards, *names)
            case b"numsub":
                return [len(self.channels.get(name, ())) for name in names]
            case b"shardnumsub":
                return [len(self.shards.get(name, ())) for name in names]
        return list(self.patterns)


def push_message(parts: Iterable[bytes | int | None], resp: int) -> bytes:
    """Encode a message to a subscriber: a push in RESP3, an array in RESP2."""
    encoded = [_encoded(part, resp) for part in parts]
    return b"%b%d\r\n%b" % (b">" if resp == 3 else b"*", len(encoded), b"".join(encoded))


def _encoded(part: bytes | int | None, resp: int) -> bytes:
    if part is None:
        return b"_\r\n" if resp == 3 else b"$-1\r\n"
    return bulk(part) if isinstance(part, bytes) else b":%d\r\n" % part


def _send(listeners: Listeners, parts: tuple[bytes, ...], only: Chosen | None = None) -> int:
    encoded: dict[int, bytes] = {}
    receivers = len(listeners)
    # A copy, because a subscriber that reads too slowly is disconnected and removed meanwhile.
    for connection in list(filter(only, listeners)):
        resp = connection.resp
        data = encoded.get(resp)
        if data is None:
            data = encoded[resp] = push_message(parts, resp)
        connection.push(data)
    return receivers


def _matching(names: Iterable[bytes], pattern: bytes = b"*") -> list[bytes]:
    return list(filter(compile_glob(pattern), names))


def _subscriptions(connection: Connection) -> Subscriptions:
    if connection.state.subscriptions is NONE:
        connection.state.subscriptions = Subscriptions()
    connection.state.modes |= SUBSCRIBED
    return connection.state.subscriptions


def _enter(
    table: dict[bytes, Listeners], name: bytes, connection: Connection, own: dict[bytes, None]
) -> None:
    if name not in own:
        connection.state.subscriptions.weight += weight([name])
    own[name] = None
    table.setdefault(name, {})[connection] = None


def _leave(
    table: dict[bytes, Listeners], name: bytes, connection: Connection, own: dict[bytes, None]
) -> bool:
    """Remove `connection`, and return whether it was the last one."""
    if name not in own:
        return False
    del own[name]
    connection.state.subscriptions.weight -= weight([name])
    if not connection.state.subscriptions:
        connection.state.modes &= ~SUBSCRIBED
    listeners = table[name]
    del listeners[connection]
    if listeners:
        return False
    del table[name]
    return True
