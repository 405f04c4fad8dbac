"""Receive the key-space events of a server, which say which keys have changed, but not how.

The server's settings are never changed. If it hides them, a key that exists only within one transaction shows
which events it sends.
"""

import secrets
from collections.abc import Callable
from contextlib import aclosing
from itertools import count
from math import inf
from typing import Any

import trio
from attrs import define, field

from trio_dynomite.cli.migration.changes import SLOT_OF
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.server import PATIENCE_S, LostError, Server, is_error
from trio_dynomite.errors import MigrationError

_PATTERNS = {"E": b"__keyevent@*__:*", "K": b"__keyspace@*__:*"}
_PROBES = {
    "$": (b"set", ("SET", "x")),
    "l": (b"rpush", ("RPUSH", "x")),
    "s": (b"sadd", ("SADD", "x")),
    "h": (b"hset", ("HSET", "x", "x")),
    "z": (b"zadd", ("ZADD", 1, "x")),
    "t": (b"xadd", ("XADD", "*", "x", "x")),
    "g": (b"del", ("DEL",)),
}
"""The classes of events that are needed, each with an event and the command that causes it."""
_WITH_STREAMS = (5, 0)
PROBE = b"trio-dynomite-import:probe:"
_ADVICE = "set notify-keyspace-events to EA there, in addition to the letters that it has"
_PING_S, _AGAIN_S = 0.1, 1.0


@define(eq=False)
class Subscriber:
    """Subscribes to one server, and reconnects when necessary. Its methods raise MigrationError."""

    server: Server
    """For requests. The subscription has a connection of its own."""
    warn: Callable[[str], object]
    changed: dict[tuple[int, bytes], None] = field(factory=dict)
    """The databases and keys of the events since the last `take`."""
    has_gap: bool = False
    """Whether events were missed."""
    heard_s: float = -inf
    """All events before this time have arrived, except in a gap."""
    _pattern: bytes = b""

    def take(self) -> list[tuple[int, bytes]]:
        """The keys that have changed."""
        changed, self.changed = self.changed, {}
        return list(changed)

    async def run(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Receive until cancelled. Reports to have started when it has subscribed."""
        self._pattern = await self._choose_pattern()
        lost_s, has_started = inf, False
        while True:
            try:
                async with aclosing(Server(self.server.options)) as server, open_nursery() as nursery:
                    await _subscribe(server, self._pattern)
                    self.has_gap |= has_started
                    if not has_started:
                        task_status.started()
                    lost_s, has_started = inf, True
                    nursery.start_soon(self._ping, server)
                    while True:
                        self._note(await server.next_reply())
            except LostError:
                lost_s = min(lost_s, trio.current_time())
                if trio.current_time() - lost_s > PATIENCE_S:
                    raise
                await trio.sleep(_AGAIN_S)

    async def _ping(self, server: Server) -> None:
        while True:
            await server.send(("PING", repr(trio.current_time())))
            await trio.sleep(_PING_S)

    def _note(self, message: Any) -> None:
        if is_error(message):
            raise LostError(f"{self.server.name}: {message}")
        if message[0] == b"pong":
            self.heard_s = float(message[1])
        elif (event := event_in(message)) and event[2] != b"keymiss" and not event[1].startswith(PROBE):
            self.changed[event[:2]] = None

    async def _choose_pattern(self) -> bytes:
        """The channels on which the server sends all events."""
        server = self.server
        needed = set(_PROBES) - ({"t"} if server.version < _WITH_STREAMS else set())
        letters = (await server.settings("notify-keyspace-events")).get("notify-keyspace-events")
        if letters is None:
            letters = await self._probe(needed)
        if letters is None:
            self.warn(
                f"{server.name} hides its settings and refuses writes, so it is unknown whether it sends"
                f" key-space events. Without them, changes are copied only at the end: {_ADVICE}"
            )
            return b"__key*@*__:*"
        way = next((way for way in _PATTERNS if way in letters), None)
        if way is None or not ("A" in letters or needed <= set(letters)):
            raise MigrationError(
                f"{server.name} does not send the key-space events of all changes: {_ADVICE}, and start"
                " again. A hosted service has that setting in its parameter group or its advanced settings"
            )
        return _PATTERNS[way]

    async def _probe(self, classes: set[str]) -> str | None:
        """The letters of the events that the server sends; None if it refuses the writes."""
        key = await self._key_for_probe()
        if key is None:
            return None
        writes = [(words[0], key, *words[1:]) for _, words in map(_PROBES.__getitem__, sorted(classes))]
        async with aclosing(Server(self.server.options)) as listener:
            for pattern in _PATTERNS.values():
                await _subscribe(listener, pattern)
            steps = [step for write in writes for step in (write, ("DEL", key))]
            # Outside a transaction, the writes would leave the key there for a moment.
            (began,) = await self.server.ask(("MULTI",), database=0)
            if is_error(began) or is_error((await self.server.ask(*steps, ("EXEC",)))[-1]):
                return None
            await listener.send(("PING",))
            seen = set()
            while isinstance(message := await listener.next_reply(), list) and message[0] != b"pong":
                if (event := event_in(message)) and event[1] == key:
                    seen |= {letter for letter, (name, _) in _PROBES.items() if name == event[2]}
                    seen |= {way for way, pattern in _PATTERNS.items() if pattern == message[1]}
        return "".join(seen)

    async def _key_for_probe(self) -> bytes | None:
        """A key that nobody else uses, and that belongs to this server. None if it has no slots."""
        prefix = PROBE + secrets.token_hex(8).encode()
        if self.server.facts.get("cluster_enabled") != "1":
            return prefix
        (own,) = [
            line for line in (await self.server.call("CLUSTER", "NODES")).splitlines() if b"myself" in line
        ]
        slots = [int(word.partition(b"-")[0]) for word in own.split()[8:] if word[:1].isdigit()]
        keys = (b"%b:%d" % (prefix, number) for number in count())
        return next(key for key in keys if SLOT_OF(key) in slots) if slots else None


async def _subscribe(server: Server, pattern: bytes) -> None:
    (reply,) = await server.ask(("PSUBSCRIBE", pattern))
    while not is_error(reply) and reply[0] != b"psubscribe":  # events of an earlier pattern
        reply = await server.next_reply()
    server.checked("PSUBSCRIBE", reply)


def event_in(message: list[Any]) -> tuple[int, bytes, bytes] | None:
    """The database, the key and the event in a message; None if it is no event."""
    if message[0] != b"pmessage":
        return None
    head, _, name = message[2].partition(b"__:")
    way, _, database = head.partition(b"@")
    if not database.isdigit() or way not in (b"__keyevent", b"__keyspace"):
        return None
    return (int(database), message[3], name) if way == b"__keyevent" else (int(database), name, message[3])
