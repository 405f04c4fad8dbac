"""All blocking commands of this node's clients, and those of other nodes that wait here.

Nodes exchange three messages. `block` tries a command, and queues it if there is nothing to take. `ready`
calls a waiting command. `leave` removes it from its queues. A place in a queue is lost with the connection on
which it was requested; the other node then queues again. Calls use the connection in the other direction.
While that is down, other commands are called, and when it is back, so are those that were passed over.
"""

from __future__ import annotations

import heapq
from collections.abc import Callable
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.keyspace import BLOCKED
from trio_dynomite.commands.row import Row
from trio_dynomite.commands.streams.reads import resolve_ids
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.blocking.blocked import Blocked, is_nothing
from trio_dynomite.coordinator.blocking.wait_queue import HOLD_S, QueueEntry, WaitingRoom
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.protocol.calls import Block, Leave, Queued, Ready
from trio_dynomite.protocol.replies import error, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.peers.acceptor import Acceptor
    from trio_dynomite.peers.peer import Peer

_UNBLOCKED = error("UNBLOCKED client unblocked via CLIENT UNBLOCK")


@define(eq=False)
class Blocking:
    """The blocking commands of one node."""

    engine: Engine
    room: WaitingRoom = field(factory=WaitingRoom)
    blocked: dict[Caller, Blocked] = field(factory=dict)
    """The commands of this node's clients."""
    _tokens: int = 0
    _deadlines: list[tuple[float, int, Blocked]] = field(factory=list)
    _of_peers: dict[tuple[Acceptor, int], QueueEntry] = field(factory=dict)
    """The places of other nodes' commands, by connection and token."""

    def __attrs_post_init__(self) -> None:
        broadcasts = self.engine.broadcasts
        broadcasts.listen_late(Block, self._on_block)
        broadcasts.listen_late(Ready, self._on_ready)
        broadcasts.listen_late(Leave, self._on_leave)

    @property
    def is_quiet(self) -> bool:
        """Whether no command waits here."""
        return not self.room.queues

    def next_token(self) -> int:
        """Return a new name for a stake."""
        self._tokens += 1
        return self._tokens

    def enqueue(self, entry: QueueEntry) -> None:
        """Add a command to its queues. Writes are noticed from now on."""
        self.room.enqueue(entry)
        self.engine.written_keys.listen()

    def run(self, row: Row, args: list[bytes], route: Route, caller: Caller) -> bytes | None:
        """Try a command; this node is the primary. Return BLOCKED if there is nothing to take."""
        with self.engine.executor.blocking():
            if row.write or not caller.read_level:
                return self.engine.submit_to(route, row, args, caller)
            reply = self.engine.executor.execute(row, args, caller.resp, route)
        if reply is BLOCKED or is_error(reply):
            return reply
        # There is something to read: a quorum must stand for it, as for any other read.
        return self.engine.submit_to(route, row, args, caller)

    def resolved(self, row: Row, args: list[bytes]) -> list[bytes]:
        """Return the arguments for the next attempt. "From now on" becomes the id of this moment."""
        return resolve_ids(self.engine.keyspace, args) if row.name == "xread" else args

    # This node's clients

    def start(self, blocked: Blocked, timeout_s: float) -> bytes | None:
        """Try a command. Return the reply, or None if it comes later, at the timeout at the latest (0:
        never)."""
        self.blocked[blocked.owner] = blocked
        reply = blocked.start()
        if reply is None and timeout_s:
            entry = (self.engine.turn.mono_s + timeout_s, self.next_token(), blocked)
            heapq.heappush(self._deadlines, entry)
        return reply

    def forget(self, blocked: Blocked) -> None:
        """Remove a command that has its reply."""
        if self.blocked.get(blocked.owner) is blocked:
            del self.blocked[blocked.owner]

    def gone(self, owner: Caller) -> None:
        """End the command of a client that has disconnected."""
        blocked = self.blocked.get(owner)
        if blocked is not None:
            blocked.place, blocked.is_gone = None, True
            blocked.end_with(b"")

    def unblock(self, owner: Caller, *, as_error: bool) -> bool:
        """End a client's wait like a timeout, or with an error. Return whether it waited."""
        blocked = self.blocked.get(owner)
        if blocked is None or blocked.place is None or blocked.executed or blocked.ending is not None:
            return False
        blocked.end_with(_UNBLOCKED if as_error else blocked.null)
        return True

    @property
    def due_s(self) -> float:
        """When the next timeout is due, or the next reservation of a key ends."""
        held = [entry.held_until_s for entry in self._of_peers.values() if entry.held_until_s > 0]
        return min([entry[0] for entry in self._deadlines[:1]] + held, default=inf)

    def tick(self) -> None:
        """End timeouts, and reservations of nodes that did not answer."""
        now = self.engine.turn.mono_s
        while self._deadlines and self._deadlines[0][0] <= now:
            heapq.heappop(self._deadlines)[2].expire()
        for entry in list(self._of_peers.values()):
            if 0 < entry.held_until_s <= now:
                entry.held_until_s = 0.0  # it has its place still, and may come late
                self._call_next(entry)

    def reroute(self) -> None:
        """Move the commands to the queues of the current primaries."""
        for blocked in list(self.blocked.values()):
            blocked.reroute()

    def ask(self, peer: Peer, call: Block, answer: Callable[[Any, int], None]) -> None:
        """Try a command on another node, within the request timeout."""
        assert peer.link is not None
        until_s = self.engine.turn.mono_s + self.engine.deadlines.patience_s
        if peer.takes_groups:
            call.until_ms = peer.clock.at(until_s)
        peer.link.ask(call, lambda value, clock=0: answer(value, clock), until_s)

    def leave(self, peer: Peer, token: int) -> None:
        """Remove a command from the queues of another node."""
        if peer.is_open:
            self.engine.broadcasts.send(peer, Leave(token))

    def _on_ready(self, acceptor: Acceptor, call: Ready, answer: Callable[[Any], None]) -> None:
        answer(1)
        peer = acceptor.peer
        assert peer is not None
        for blocked in list(self.blocked.values()):
            for stake in blocked.stakes:
                if stake.token == call.waiter_id and stake.peer is peer:
                    blocked.attempt(stake)
                    return
        self.leave(peer, call.waiter_id)

    # Commands of other nodes that wait here

    def _on_block(self, acceptor: Acceptor, call: Block, answer: Callable[[Any], None]) -> None:
        token, number, args, until_ms = call.waiter_id, call.number, call.args, call.until_ms
        row = find(args)
        assert row is not None
        keys = row.keys(args)
        if acceptor.is_closed or not self.engine.store.when_here(
            keys, lambda: self._on_block(acceptor, call, answer)
        ):
            return
        route = self.engine.table.of_key(keys[0])
        was_held = self._dequeue(acceptor, token)
        if not route.may_block or (until_ms is not None and until_ms <= self.engine.turn.steady_ms):
            answer(None)
            return
        # The reply is None if this node is no longer primary for the keys.
        terms = (call.read_level, call.write_level, call.resp)
        attempt = Request(self.engine, row, args, *terms, None, ReplyTo(answer))
        reply = self.run(row, args, route, attempt)
        if reply is BLOCKED or (number and reply is not None and is_nothing(self.engine, row, args, reply)):
            number = number or self.room.next_number()
            entry = QueueEntry(number, keys, partial(self._call, acceptor, token), row.name == "xreadgroup")
            self._of_peers[acceptor, token] = entry
            self.enqueue(entry)
            answer(Queued(entry.number, self.resolved(row, args)))
        elif reply is not None:
            answer(reply)
        if was_held is not None:
            self._call_next(was_held)

    def _call_next(self, held: QueueEntry) -> None:
        """Call the next command in the queues: a reservation has ended."""
        if not self.engine.store.when_here(held.keys, lambda: self._call_next(held)):
            return
        kind = self.engine.keyspace.kind
        left = [key for key in held.keys if kind(key) is not None]
        if left:
            self.engine.turn.soon(partial(self.engine.written_keys.call_again, left, held.number))

    def _call(self, acceptor: Acceptor, token: int) -> bool:
        peer = acceptor.peer
        assert peer is not None
        if peer.is_open:
            self._of_peers[acceptor, token].held_until_s = self.engine.turn.mono_s + HOLD_S
            self.engine.broadcasts.send(peer, Ready(token))
        return False

    def _on_leave(self, acceptor: Acceptor, call: Leave, answer: Callable[[Any], None]) -> None:
        answer(1)
        self._drop(acceptor, call.waiter_id)

    def _drop(self, acceptor: Acceptor, token: int) -> None:
        entry = self._dequeue(acceptor, token)
        if entry is not None:
            self._call_next(entry)

    def _dequeue(self, acceptor: Acceptor, token: int) -> QueueEntry | None:
        entry = self._of_peers.pop((acceptor, token), None)
        if entry is not None:
            self.room.leave(entry)
        return entry

    def connection_gone(self, acceptor: Acceptor) -> None:
        """Remove the commands of a peer whose connection to this node has ended. The peer notices it."""
        for where, token in list(self._of_peers):
            if where is acceptor:
                self._drop(acceptor, token)

    def peer_back(self, peer: Peer) -> None:
        """Call the commands of a peer that were passed over while it was disconnected."""
        for (acceptor, _), entry in list(self._of_peers.items()):
            if acceptor.peer is peer:
                entry.held_until_s = 0.0
                self.engine.turn.soon(partial(self.engine.written_keys.call_again, entry.keys, 0))

    def peer_gone(self, peer: Peer) -> None:
        """Queue again the commands that waited on a peer which has disconnected."""
        for blocked in list(self.blocked.values()):
            for stake in blocked.stakes:
                if stake.peer is peer and not stake.is_asking:
                    stake.peer = None
                    self.engine.parking.call(partial(blocked.again, stake))

    def wake(self, keys: list[bytes], after: int = 0) -> None:
        """Call the commands that wait for these keys, behind the number `after`."""
        keyspace, now_s = self.engine.keyspace, self.engine.turn.mono_s
        for key in keys:
            again = partial(self.engine.written_keys.call_again, [key], after)
            if key in self.room.queues and self.engine.store.when_here([key], again):
                self.room.written(key, now_s, lambda key: keyspace.kind(key) is not None, after)
