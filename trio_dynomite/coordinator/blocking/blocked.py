"""Blocking commands, such as BLPOP, on any node and for keys of any primary.

The command is tried at the primary of its keys. If there is nothing to take, it waits there (`wait_queue.py`)
and is tried again when it is called. So it runs once, as if the client had sent it at that moment, and a
client that has disconnected takes nothing. If the keys have several primaries, it waits at each of them
(`Stake`).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.keyspace import BLOCKED
from trio_dynomite.commands.row import Gather as How
from trio_dynomite.commands.row import Row
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.blocking.undo import to_put_back
from trio_dynomite.coordinator.blocking.wait_queue import QueueEntry
from trio_dynomite.coordinator.multi_key.gather import Gather
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.request import NOBODY, Request, ask
from trio_dynomite.errors import CommandError
from trio_dynomite.peers.link import LOST
from trio_dynomite.protocol.calls import Block, Queued
from trio_dynomite.protocol.replies import NULL_ARRAY, error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.peers.batch import Waiter
    from trio_dynomite.peers.peer import Peer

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
            self.engine.parking.call(lambda: self.again(stake))

    def _is_here(self, stake: Stake) -> bool:
        """Whether the keys are in memory. If not, they are fetched and the stake is tried again."""
        if stake.entry is None and not stake.route.may_block:
            return True
        return self.engine.store.when_here(self.row.keys(stake.args), lambda: self.attempt(stake))

    def again(self, stake: Stake) -> None:
        """Try again after a change, unless it already waits somewhere."""
        if stake in self.stakes and stake.entry is None and stake.peer is None:
            self.attempt(stake)

    def _attempt_here(self, stake: Stake) -> None:
        blocking = self.engine.blocking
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
            return self.engine.blocking.run(self.row, stake.args, stake.route, self)
        finally:
            self.is_trying = False

    def _called_here(self, stake: Stake) -> bool:
        if self.is_over or self.executed:
            return True
        if not self._is_here(stake):
            return False
        if self.is_busy:
            stake.is_called = True
        if self.is_busy or not stake.route.may_block:
            return False
        reply = self._run(stake)
        if reply is not None and is_nothing(self.engine, self.row, stake.args, reply):
            self._answer_calls()
            return False
        if reply is not None:
            self.finish(reply)
        return True

    def _attempt_there(self, stake: Stake, primary: Peer) -> None:
        stake.peer, stake.is_asking = primary, True
        call = Block(stake.token, stake.number, self.read_level, self.write_level, self.resp, stake.args)
        self.engine.blocking.ask(primary, call, lambda value, clock: self._answered(stake, value, clock))

    def _answered(self, stake: Stake, value: Any, clock: int) -> None:
        stake.is_asking = False
        if value is LOST:
            stake.peer = None
            self.finish(error("UNKNOWN a connection ended while the command was tried; it may have happened"))
        elif value is None:
            stake.peer = None
            self._moved(stake)
        elif not isinstance(value, Queued):
            self._done_there(stake, value, clock)
        else:
            stake.number, stake.args = value.number, value.args
            self._queued(stake)

    def _done_there(self, stake: Stake, reply: bytes, clock: int) -> None:
        """Answer a command that ran on another node, when this node's copy has its effects."""
        peer, route = stake.peer, stake.route
        stake.peer = None
        self.executed = True
        self._leave_all()
        if not clock or not route.is_replica or peer is None:
            self.finish(reply)
            return
        source = (peer.node.id, route.number)
        engine = self.engine
        engine.read_your_writes.when_here(source, clock, engine.turn.mono_s, lambda: self.finish(reply))

    def _moved(self, stake: Stake) -> None:
        """Try again later: that node is not the primary, and has done nothing."""
        if self.ending is not None:
            self.finish(self.ending)
        else:
            self.engine.parking.call(lambda: self.again(stake))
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
        self.engine.blocking.forget(self)
        if self.place is not None:
            self.place.done(reply)
        elif self.is_gone and (request := to_put_back(self.row, self.args, reply)) is not None:
            ask(self.engine, lookup(request), request, (self.read_level, self.write_level), NOBODY)

    def _leave_all(self) -> None:
        for stake in self.stakes:
            self._leave(stake)

    def _leave(self, stake: Stake) -> None:
        blocking = self.engine.blocking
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
        routes = routes_of(self.engine, self.row, args)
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
            self.stakes.append(Stake(route, part, self.engine.blocking.next_token()))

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


def is_nothing(engine: Engine, row: Row, args: list[bytes], reply: bytes) -> bool:
    """Whether the reply means that there is nothing to take. The key may have another type meanwhile."""
    if reply is BLOCKED or row.name == "xreadgroup" or not reply.startswith(b"-WRONGTYPE"):
        return reply is BLOCKED  # a reader of a group hears that its stream has gone, however it went
    keys = row.keys(args)[:1] if row.name in _MOVES else row.keys(args)
    wanted = _TYPES[row.name[:2]]
    return any(engine.keyspace.kind(key) not in (None, wanted) for key in keys)


def routes_of(engine: Engine, row: Row, args: list[bytes]) -> dict[Route, list[bytes]]:
    """Return the routes of a command's keys, with the keys of each."""
    routes: dict[Route, list[bytes]] = {}
    for key in row.keys(args):
        routes.setdefault(engine.table.of_key(key), []).append(key)
    return routes


def _keys_of(row: Row, waits: list[list[bytes]]) -> list[bytes]:
    return [key for args in waits for key in row.keys(args)]


def submit(engine: Engine, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
    """Run a blocking command; let it wait if there is nothing to take."""
    assert row.blocking is not None
    routes = routes_of(engine, row, args)
    if not routes:
        return engine.executor.execute(row, args, caller.resp)
    try:
        timeout_s = row.blocking(args)
    except CommandError:
        timeout_s = -1  # the handler refuses it, unless something else is wrong first
    if len(routes) > 1 and row.name not in _SPLIT:
        waits = timeout_s >= 0 or row.gather is How.NO
        return CROSS_SLOT if waits else Gather.start(engine, row, args, caller)
    if timeout_s < 0:
        return engine.submit_to(next(iter(routes)), row, args, caller)
    levels = (caller.read_level, caller.write_level)
    blocked = Blocked(engine, row, args, *levels, caller.resp, NO_LANES, NOBODY, owner=caller)
    blocked.stake(args, routes)
    return engine.blocking.start(blocked, timeout_s)
