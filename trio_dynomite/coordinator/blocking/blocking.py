"""Blocking commands, such as BLPOP, on any node and for keys of any primary.

The command is tried at the primary of its keys. If there is nothing to take, it waits there (`wait_queue.py`)
and is tried again when it is called. So it runs once, as if the client had sent it at that moment, and a
client that has disconnected takes nothing. If the keys have several primaries, it waits at each of them
(`Stake`).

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
from trio_dynomite.commands.row import Gather as How
from trio_dynomite.commands.row import Row
from trio_dynomite.commands.streams.reads import resolve_ids
from trio_dynomite.commands.table import find, lookup
from trio_dynomite.coordinator.blocking.undo import to_put_back
from trio_dynomite.coordinator.blocking.wait_queue import HOLD_S, QueueEntry, WaitingRoom
from trio_dynomite.coordinator.forwarding.group import REFUSED, Failure, Group, final_reply
from trio_dynomite.coordinator.multi_key.gather import Gather
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.request import NOBODY, ReplyTo, Request
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import Block, Leave, Queued, Ready
from trio_dynomite.protocol.replies import NULL_ARRAY, error, is_error

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.acceptor import Acceptor
    from trio_dynomite.cluster.peers.batch import Waiter
    from trio_dynomite.cluster.peers.broadcast import Broadcasts
    from trio_dynomite.cluster.peers.peer import Peer
    from trio_dynomite.coordinator.forwarding.group import GroupSender
    from trio_dynomite.coordinator.forwarding.parking import Parking
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

_UNBLOCKED = error("UNBLOCKED client unblocked via CLIENT UNBLOCK")
CROSS_SLOT = error("CROSSSLOT Keys in request don't hash to the same slot")
_MOVES = frozenset(["blmove", "brpoplpush"])
"""Commands that wait for the first of their keys only."""
_TYPES = {"bl": "list", "br": "list", "bz": "zset", "xr": "stream"}
"""The type that commands with these first letters wait for."""
_SPLIT = frozenset(["blpop", "brpop", "bzpopmin", "bzpopmax"])
"""Commands with only keys and a timeout, so that each primary can be asked for its own keys."""


@define(eq=False)
class Stake:
    """The keys of a blocking command that have one route, and where it waits for them."""

    route: Route
    args: list[bytes]
    token: int
    """Names it between nodes."""
    number: int = 0
    """Its number in the queues there; 0 before the first attempt."""
    entry: QueueEntry | None = None
    """Its place in the queues, if it waits on this node."""
    peer: Peer | None = None
    """The node on which it waits or is tried, if that is another one."""
    is_asking: bool = False
    """Whether it is being tried on another node."""
    is_called: bool = False
    """Whether it was called while another stake was being tried."""


@define(eq=False)
class Blocked(Request):
    """One blocking command of a client of this node. It is the caller of its attempts, and gets their
    replies."""

    blocking: Blocking = field(kw_only=True)
    owner: Caller = field(kw_only=True)
    stakes: list[Stake] = field(factory=list)
    place: Waiter | None = None
    """Gets the reply; None while the command is being submitted."""
    reply: bytes | None = None
    ending: bytes | None = None
    """The reply if the attempt under way gets nothing, since there will be no other."""
    is_gone: bool = False
    """Whether the client has disconnected: what the command still takes is put back."""
    executed: bool = False
    """Whether it has run and waits for acknowledgements: only its own reply ends it now."""
    is_trying: bool = False
    """Whether it runs at this moment: its own writes must not call it."""

    @property
    def is_over(self) -> bool:
        """Whether it has its reply."""
        return self.reply is not None

    @property
    def is_busy(self) -> bool:
        """Whether an attempt is under way. Later calls wait for its end."""
        return self.is_trying or any(stake.is_asking for stake in self.stakes)

    def start(self) -> bytes | None:
        """Try all stakes in the order of the keys. Return the reply, or None if it comes later."""
        for stake in self.stakes:
            self.attempt(stake)
        if self.reply is None:
            self.place = self.owner.block()
        return self.reply

    def wait(self, reading: Route | None = None) -> Waiter:
        """Wait for acknowledgements: the command has run here."""
        self.executed = True
        self._leave_all()
        return self

    def done(self, reply: bytes) -> None:
        """Take the reply."""
        self.finish(reply)

    def attempt(self, stake: Stake) -> None:
        """Try a stake on its primary, or wait until there is one."""
        self._expire_if_late()
        if self.is_over or self.executed or not self._is_here(stake):
            return
        if self.is_busy:
            stake.is_called = True
            return
        stake.is_called = False
        if stake.route.is_retired:
            self._stake_again()
            return
        primary = stake.route.primary
        if stake.entry is not None:
            self._called_here(stake)
        elif stake.route.may_block:
            self._attempt_here(stake)
        elif primary is not None and primary.is_open:
            self._attempt_there(stake, primary)
        else:
            self.blocking.parking.call(lambda: self.again(stake))

    def _is_here(self, stake: Stake) -> bool:
        """Whether the keys are in memory. If not, they are fetched and the stake is tried again."""
        if stake.entry is None and not stake.route.may_block:
            return True
        return self.blocking.store.when_here(self.row.keys(stake.args), lambda: self.attempt(stake))

    def again(self, stake: Stake) -> None:
        """Try again after a change, unless it already waits somewhere."""
        if stake in self.stakes and stake.entry is None and stake.peer is None:
            self.attempt(stake)

    def _attempt_here(self, stake: Stake) -> None:
        blocking = self.blocking
        reply = self._run(stake)
        if reply is BLOCKED:
            stake.args = blocking.resolved(self.row, stake.args)
            stake.number = stake.number or blocking.room.next_number()
            keys = self.row.keys(stake.args)
            call = partial(self._called_here, stake)
            stake.entry = QueueEntry(stake.number, keys, call, self.row.name == "xreadgroup")
            blocking.enqueue(stake.entry)
            self._answer_calls()
        elif reply is not None:
            self.finish(reply)

    def _run(self, stake: Stake) -> bytes | None:
        self.is_trying = True
        try:
            return self.blocking.run(self.row, stake.args, stake.route, self)
        finally:
            self.is_trying = False

    def _called_here(self, stake: Stake) -> bool:
        self._expire_if_late()
        if self.is_over or self.executed:
            return True
        if not self._is_here(stake):
            return False
        if self.is_busy:
            stake.is_called = True
        if self.is_busy or not stake.route.may_block:
            return False
        reply = self._run(stake)
        if reply is not None and is_nothing(self.blocking.router, self.row, stake.args, reply):
            self._answer_calls()
            return False
        if reply is not None:
            self.finish(reply)
        return True

    def _attempt_there(self, stake: Stake, primary: Peer) -> None:
        stake.peer, stake.is_asking = primary, True
        call = Block(stake.token, stake.number, self.read_level, self.write_level, self.resp, stake.args)
        groups, link = self.blocking.groups, primary.link

        def answered(answer: bytes | Queued) -> None:
            stake.is_asking = False
            if not isinstance(answer, Queued):
                stake.peer = None
                self.finish(answer)
            elif primary.link is link:
                stake.number, stake.args = answer.number, answer.args
                self._queued(stake)
            else:  # its place was lost with the link, while the answer waited for this node's copy
                self._failed(stake, REFUSED)

        group = Group(groups, stake.route, primary, answered, partial(self._failed, stake))
        groups.send_call(group, call, self.until_ms)

    def _failed(self, stake: Stake, failure: Failure) -> None:
        """Try again later, unless the command may have taken something."""
        stake.peer, stake.is_asking = None, False
        self.ending = final_reply(failure, is_write=self.row.write) or self.ending
        if self.ending is not None:
            self.finish(self.ending)
        else:
            self.blocking.parking.call(lambda: self.again(stake))
            self._answer_calls()

    def _queued(self, stake: Stake) -> None:
        if self.is_over:
            self._leave(stake)
        elif self.ending is not None:
            self.finish(self.ending)
        elif stake.route.is_retired:
            self.attempt(stake)
        else:
            self._answer_calls()

    def _answer_calls(self) -> None:
        """Try the stakes that were called meanwhile."""
        for stake in self.stakes:
            if stake.is_called:
                self.attempt(stake)

    def expire(self) -> None:
        """End it: the timeout has passed."""
        self.end_with(self.null)

    def _expire_if_late(self) -> None:
        """Take nothing for a client that has given up. After a pause, a write may come before the timeout."""
        if self.until_ms <= self.blocking.turn.steady_ms:
            self.expire()

    def end_with(self, reply: bytes) -> None:
        """End it with `reply`, unless an attempt that is under way gets something."""
        if self.is_over or self.executed:
            return
        self.ending = reply
        if not any(stake.is_asking for stake in self.stakes):
            self.finish(reply)

    @property
    def null(self) -> bytes:
        """The reply if it gets nothing."""
        return NULL_ARRAY[self.resp]

    def finish(self, reply: bytes) -> None:
        """Answer, and leave all queues."""
        if self.is_over:
            return
        self.reply = reply
        self._leave_all()
        self.blocking.forget(self)
        if self.place is not None:
            self.place.done(reply)
        elif self.is_gone and (request := to_put_back(self.row, self.args, reply)) is not None:
            ask(self.blocking.router, lookup(request), request, (self.read_level, self.write_level), NOBODY)

    def _leave_all(self) -> None:
        for stake in self.stakes:
            self._leave(stake)

    def _leave(self, stake: Stake) -> None:
        blocking = self.blocking
        if stake.entry is not None:
            blocking.room.leave(stake.entry)
            stake.entry = None
        if stake.peer is not None and not stake.is_asking:
            blocking.leave(stake.peer, stake.token)
            stake.peer = None

    def _stake_again(self) -> None:
        """Wait in the queues of the new primaries: the ring has changed."""
        self._leave_all()
        waits = [stake.args for stake in self.stakes]
        args = waits[0] if len(waits) == 1 else [waits[0][0], *_keys_of(self.row, waits), waits[0][-1]]
        routes = routes_of(self.blocking.router, self.row, args)
        if len(routes) > 1 and self.row.name not in _SPLIT:
            self.finish(CROSS_SLOT)
            return
        self.stake(args, routes)
        for stake in list(self.stakes):
            self.attempt(stake)

    def stake(self, args: list[bytes], routes: dict[Route, list[bytes]]) -> None:
        """Wait for these keys, each at its route."""
        self.stakes = []
        for route, keys in routes.items():
            part = [args[0], *keys, args[-1]] if len(routes) > 1 else args
            self.stakes.append(Stake(route, part, self.blocking.next_token()))

    def reroute(self) -> None:
        """Move to the queue of the current primary."""
        if self.executed or self.is_over:
            return
        if any(stake.route.is_retired for stake in self.stakes) and not self.is_busy:
            self._stake_again()
            return
        for stake in self.stakes:
            moved_here = stake.entry is not None and not stake.route.is_ready
            moved_there = stake.peer is not None and stake.peer is not stake.route.primary
            if (moved_here or moved_there) and not stake.is_asking:
                self._leave(stake)
                stake.number = 0
                self.attempt(stake)


def is_nothing(router: Router, row: Row, args: list[bytes], reply: bytes) -> bool:
    """Whether the reply means that there is nothing to take. The key may have another type meanwhile."""
    if reply is BLOCKED or row.name == "xreadgroup" or not reply.startswith(b"-WRONGTYPE"):
        return reply is BLOCKED  # a reader of a group hears that its stream has gone, however it went
    keys = row.keys(args)[:1] if row.name in _MOVES else row.keys(args)
    wanted = _TYPES[row.name[:2]]
    return any(router.keyspace.kind(key) not in (None, wanted) for key in keys)


def routes_of(router: Router, row: Row, args: list[bytes]) -> dict[Route, list[bytes]]:
    """Return the routes of a command's keys, with the keys of each."""
    routes: dict[Route, list[bytes]] = {}
    for key in row.keys(args):
        routes.setdefault(router.table.of_key(key), []).append(key)
    return routes


def _keys_of(row: Row, waits: list[list[bytes]]) -> list[bytes]:
    return [key for args in waits for key in row.keys(args)]


@define(eq=False)
class Blocking:
    """The blocking commands of one node."""

    router: Router
    store: Store
    turn: Turn
    broadcasts: Broadcasts
    parking: Parking
    groups: GroupSender
    on_queued: Callable[[], None] = field(init=False)
    """Called when a command starts to wait here: writes must be noticed from then on."""
    call_again: Callable[[list[bytes], int], None] = field(init=False)
    """Has the commands behind a number in the queues of these keys called."""
    room: WaitingRoom = field(factory=WaitingRoom)
    blocked: dict[Caller, Blocked] = field(factory=dict)
    """The commands of this node's clients."""
    _tokens: int = 0
    _deadlines: list[tuple[float, int, Blocked]] = field(factory=list)
    _of_peers: dict[tuple[Acceptor, int], QueueEntry] = field(factory=dict)
    """The places of other nodes' commands, by connection and token."""

    def __attrs_post_init__(self) -> None:
        broadcasts = self.broadcasts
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
        self.on_queued()

    def run(self, row: Row, args: list[bytes], route: Route, caller: Caller) -> bytes | None:
        """Try a command; this node is the primary. Return BLOCKED if there is nothing to take."""
        with self.router.executor.blocking():
            if row.write or not caller.read_level:
                return self.router.submit_to(route, row, args, caller)
            reply = self.router.executor.execute(row, args, caller.resp, route)
        if reply is BLOCKED or is_error(reply):
            return reply
        # There is something to read: a quorum must stand for it, as for any other read.
        return self.router.submit_to(route, row, args, caller)

    def resolved(self, row: Row, args: list[bytes]) -> list[bytes]:
        """Return the arguments for the next attempt. "From now on" becomes the id of this moment."""
        return resolve_ids(self.router.keyspace, args) if row.name == "xread" else args

    # This node's clients

    def submit(self, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Run a blocking command; let it wait if there is nothing to take."""
        assert row.blocking is not None
        routes = routes_of(self.router, row, args)
        if not routes:
            return self.router.executor.execute(row, args, caller.resp)
        try:
            timeout_s = row.blocking(args)
        except CommandError:
            timeout_s = -1  # the handler refuses it, unless something else is wrong first
        if len(routes) > 1 and row.name not in _SPLIT:
            waits = timeout_s >= 0 or row.gather is How.NO
            return CROSS_SLOT if waits else Gather.start(self.router, row, args, caller)
        if timeout_s < 0:
            return self.router.submit_to(next(iter(routes)), row, args, caller)
        levels = (caller.read_level, caller.write_level)
        blocked = Blocked(row, args, *levels, caller.resp, NO_LANES, NOBODY, owner=caller, blocking=self)
        if row.write and timeout_s and caller.lanes is not None:
            blocked.until_ms = caller.lanes.until_ms + timeout_s * 1000
        blocked.stake(args, routes)
        return self.start(blocked, timeout_s)

    def start(self, blocked: Blocked, timeout_s: float) -> bytes | None:
        """Try a command. Return the reply, or None if it comes later, at the timeout at the latest (0:
        never)."""
        self.blocked[blocked.owner] = blocked
        reply = blocked.start()
        if reply is None and timeout_s:
            entry = (self.turn.mono_s + timeout_s, self.next_token(), blocked)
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
        now = self.turn.mono_s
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

    def leave(self, peer: Peer, token: int) -> None:
        """Remove a command from the queues of another node."""
        if peer.is_open:
            self.broadcasts.send(peer, Leave(token))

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
        if acceptor.is_closed or not self.store.when_here(
            keys, lambda: self._on_block(acceptor, call, answer)
        ):
            return
        route = self.router.table.of_key(keys[0])
        was_held = self._dequeue(acceptor, token)
        if not route.may_block or (until_ms is not None and until_ms <= self.turn.steady_ms):
            answer(None)
            return
        # The reply is None if this node is no longer primary for the keys.
        terms = (call.read_level, call.write_level, call.resp)
        attempt = Request(row, args, *terms, None, ReplyTo(answer))
        reply = self.run(row, args, route, attempt)
        if reply is BLOCKED or (number and reply is not None and is_nothing(self.router, row, args, reply)):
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
        if not self.store.when_here(held.keys, lambda: self._call_next(held)):
            return
        kind = self.router.keyspace.kind
        left = [key for key in held.keys if kind(key) is not None]
        if left:
            self.turn.soon(partial(self.call_again, left, held.number))

    def _call(self, acceptor: Acceptor, token: int) -> bool:
        peer = acceptor.peer
        assert peer is not None
        if peer.is_open:
            self._of_peers[acceptor, token].held_until_s = self.turn.mono_s + HOLD_S
            self.broadcasts.send(peer, Ready(token))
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
                self.turn.soon(partial(self.call_again, entry.keys, 0))

    def peer_gone(self, peer: Peer) -> None:
        """Queue again the commands that waited on a peer which has disconnected."""
        for blocked in list(self.blocked.values()):
            for stake in blocked.stakes:
                if stake.peer is peer and not stake.is_asking:
                    stake.peer = None
                    self.parking.call(partial(blocked.again, stake))

    def wake(self, keys: list[bytes], after: int = 0) -> None:
        """Call the commands that wait for these keys, behind the number `after`."""
        keyspace, now_s = self.router.keyspace, self.turn.mono_s
        for key in keys:
            again = partial(self.call_again, [key], after)
            if key in self.room.queues and self.store.when_here([key], again):
                self.room.written(key, now_s, lambda key: keyspace.kind(key) is not None, after)
