"""A client's session in the mode without timestamps: requests that arrive together go to the server together.

If this node's server may run all commands of one read, they are sent in one piece, and so are the
replies. Other commands are handled as in any session.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import hiredis
from attrs import define, field

from trio_dynomite.commands.spec import OTHER_WRITE, CommandSpec
from trio_dynomite.commands.table import TABLE
from trio_dynomite.data.databases import MARK
from trio_dynomite.node.passthrough.backend import PlainCache
from trio_dynomite.node.passthrough.outcomes import builds, probe
from trio_dynomite.node.passthrough.store import ERRORS
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.connection.connection import QUEUE_MAX, Place
from trio_dynomite.server.session import Session
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

pack = hiredis.pack_command
_REFUSED = frozenset(
    [
        "multi",
        "exec",
        "discard",
        "watch",
        "unwatch",
        "move",
        "client|tracking",
        "script|load",
        "function|load",
    ]
)
_WITHOUT = "ERR {} does not work in a plain cache (redis.stamps)"


@define
class Replicated:
    """A write that the other replicas must run."""

    at: int
    """The index of its reply. The replies about its keys come before."""
    replica_set: ReplicaSet
    spec: CommandSpec
    args: list[bytes]
    keys: Sequence[bytes] = ()
    """The keys to check, if it builds on their values."""


@define(eq=False)
class Group(Place):
    """Commands that the server runs one after the other."""

    cache: PlainCache = field(kw_only=True)
    size: int = field(kw_only=True)
    replicated: Sequence[Replicated] = field(kw_only=True)
    flushes: int = field(kw_only=True)

    def replied(self, replies: Any) -> None:
        """Take all replies. If the server is lost, this session of the node ends."""
        self.cache.load.end(self.size)
        if replies is LOST:
            return
        if self.replicated:
            self._replicate(replies)
        reply = b"".join(replies)
        if reply.find(b"-") >= 0:
            self._count_errors(replies)
        self.reply = reply
        self.connection.touch()

    def _replicate(self, replies: list[bytes]) -> None:
        """Send the writes to the other replicas, and remove the replies about keys."""
        cache, is_flushed = self.cache, self.flushes != self.cache.store.flushes
        for replicated in self.replicated:
            reply = replies[replicated.at]
            if reply[0] not in ERRORS and not is_flushed:
                found = replies[replicated.at - len(replicated.keys) : replicated.at]
                cache.pass_on(
                    replicated.replica_set, replicated.spec, replicated.args, reply, replicated.keys, found
                )
        for replicated in reversed(self.replicated):
            if replicated.keys:
                del replies[replicated.at - len(replicated.keys) : replicated.at]

    def _count_errors(self, replies: list[bytes]) -> None:
        for reply in replies:
            if reply[0] in ERRORS:
                self.cache.store.note_error(reply)
                text = reply[1:].split(b"\r", 1)[0].decode("utf-8", "replace")
                self.connection.shared.statistics.tallies.gave_error(text)


@define(eq=False)
class PassthroughSession(Session):
    """A client's session in this mode."""

    def execute(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Run a command, unless this mode does not support it."""
        if spec.name in _REFUSED:
            return error(_WITHOUT.format(spec.name.replace("|", " ").upper()))
        return Session.execute(self, spec, args)

    def run_ready(self, commands: list[list[bytes]]) -> None:
        """As in `Runner`."""
        if not self._may_pass:
            Session.run_ready(self, commands)
            return
        replicated: list[Replicated] = []
        count = self._count_ours(commands, replicated)
        if count:
            self._pass_on(_encoded(commands[:count], replicated), count, replicated)
        if count < len(commands):
            Session.run_ready(self, commands[count:])
        elif len(self.connection.queue) > QUEUE_MAX or self.server.coordinator.load.is_high:
            self.connection.put_off(0)

    @property
    def _may_pass(self) -> bool:
        """Whether no mode, limit or request on another node prevents sending directly."""
        connection = self.connection
        server, coordinator = self.server, self.server.coordinator
        if (
            self.state.modes
            or server.connections.modes
            or connection.lanes.are_busy
            or connection.pending_reads
            or connection.read_level
        ):
            return False
        if self.is_late:
            return False
        return coordinator.load.in_flight < coordinator.load.in_flight_max and not coordinator.load.is_high

    def _count_ours(self, commands: list[list[bytes]], replicated: list[Replicated]) -> int:
        """Return how many commands, from the first, this node's server may run now."""
        locate, level = self.server.coordinator.table.locate, self.connection.write_level
        for at, args in enumerate(commands):
            spec = TABLE.get(args[0])
            if spec is None or not (spec.is_quick and spec.takes(len(args))) or args[spec.first] >= MARK:
                return at
            key = args[spec.first]
            replica_set = locate(key)
            may_write = replica_set.is_ready and not replica_set.acks[level]
            if not (may_write if spec.write else replica_set.serves):
                return at
            if spec.write and not replica_set.is_alone:
                checked = [key] if builds(spec, args) else []
                replicated.append(Replicated(at, replica_set, spec, args, checked))
            self.state.last_command = spec.name
            self.server.statistics.tallies.of(spec.name).calls += 1
        return len(commands)

    def _pass_on(self, data: bytes, count: int, replicated: Sequence[Replicated]) -> None:
        connection = self.connection
        cache: PlainCache = self.server.coordinator.router.backend  # type: ignore[assignment]
        store, size = cache.store, len(data)
        group = Group(
            connection, requests=count, cache=cache, size=size, replicated=replicated, flushes=store.flushes
        )
        connection.queue.append(group)
        connection.unanswered.add(OTHER_WRITE, None)
        cache.load.begin(size)
        store.speak(connection.resp)
        store.passed += count
        store.connection.send_all(data, count + sum([len(each.keys) for each in replicated]), group.replied)


def _encoded(commands: list[list[bytes]], replicated: list[Replicated]) -> bytes:
    """Encode commands for the server, with key checks before writes that build. Updates `replicated`.

    A client's own bytes are never sent: one mistake in them would close the connection that all share."""
    data = [*map(pack, map(tuple, commands))]  # type: ignore[arg-type]
    moved = 0
    for each in replicated:
        if each.keys:
            data[each.at] = probe(each.keys) + data[each.at]
            moved += len(each.keys)
        each.at += moved
    return b"".join(data)
