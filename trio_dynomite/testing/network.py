"""A simulated network in virtual time: connections between nodes, with delays, cuts and resets.

A connection delivers data in order, as TCP does. During a cut its data is held, like TCP's retransmissions,
and delivered when the cut heals, unless the connection was closed. All random choices come from one seeded
generator, so that a run can be repeated exactly.
"""

import heapq
import random
from collections import deque
from collections.abc import Callable
from functools import partial
from typing import Any, Literal

from attrs import define, field

from trio_dynomite.protocol.pipe import Lost
from trio_dynomite.storage.gate import Gate, Kept

Firewall = Literal["drop", "reject"]
VOID = "(void)"
"""Stands for the node at an address without a machine, where not even a refusal comes back."""
_PIECE_BYTES = 64 << 10
"""On a limited link, a long frame arrives in such pieces."""


@define(eq=False, repr=False)
class Timeline:
    """Schedules events in virtual time."""

    rng: random.Random
    now_s: float = 0.0
    steps: int = 0
    _events: list[tuple[float, int, Callable[[], object]]] = field(factory=list)
    _order: int = 0

    def at(self, when_s: float, act: Callable[[], object]) -> None:
        """Call `act` at `when_s`. Events at the same time keep their order."""
        self._order += 1
        heapq.heappush(self._events, (max(when_s, self.now_s), self._order, act))

    def after(self, delay_s: float, act: Callable[[], object]) -> None:
        """Call `act` in `delay_s` seconds."""
        self.at(self.now_s + delay_s, act)

    def run_until(self, end_s: float) -> None:
        """Run all events that are due by `end_s`."""
        while self._events and self._events[0][0] <= end_s:
            self.now_s, _, act = heapq.heappop(self._events)
            self.steps += 1
            act()
        self.now_s = max(self.now_s, end_s)  # an event may have taken time

    def run_while(self, must_wait: Callable[[], bool], within_s: float) -> bool:
        """Run events until nothing must wait. Return whether that came in time."""
        end_s = self.now_s + within_s
        while must_wait():
            if not self._events or self._events[0][0] > end_s:
                self.run_until(end_s)
                return False
            self.run_until(self._events[0][0])
        return True


@define(eq=False)
class SimPipe:
    """One end of a connection. It replaces the channel of a real node."""

    network: Network
    owner: str
    other: str
    turn: Callable[[Callable[[], None]], None]
    """Runs a function in a turn of the owner."""
    call: tuple[str, str] = ("", "")
    """The node that has opened the connection, and the one that has accepted it."""
    far: SimPipe = field(init=False)
    handler: Any = field(init=False)
    is_closed: bool = False
    is_reset: bool = False
    """The connection was aborted: data from the other end is answered with a reset."""
    is_dead: bool = False
    """The machine lost power: data in transit is lost."""
    _out: list[bytes] = field(factory=list)
    _under_way: deque[bytes | None] = field(factory=deque)
    """Data that has not arrived, oldest first; None is the end of the connection."""
    _held: int = 0
    """How many of these a cut has stopped. They are sent again when it heals."""
    _last_s: float = 0.0
    gate: Gate | None = None
    """Holds output until storage confirms the writes before it."""
    _kept: Kept[bytes] = field(factory=deque)
    """Output that the gate holds."""
    room_made: int = 0
    """Always 0: a simulated socket accepts all data immediately."""

    def write(self, data: bytes) -> None:
        """Send data at the end of the turn."""
        if not self.is_closed:
            if not self._out:
                self.network.touched.append(self)
            self._out.append(data)

    def send_ahead(self, frame: bytes) -> None:
        """Send a frame now, before the output of the turn."""
        if not self.is_closed:
            self._send(frame)

    def flush(self) -> None:
        """Send the output at the end of the turn."""
        if self._out and not self.is_closed:
            data, self._out = b"".join(self._out), []
            if self.gate is None or not self.gate.holds(self, self._kept, data):
                self._send(data)

    def release(self, gate: Gate) -> None:
        """As in `Held`."""
        gate.let_out(self, self._kept, self._send)

    def refuse(self, number: int) -> None:
        """As `hub.gated.GatedChannel.refuse`."""
        if self._kept and self._kept[-1][0] >= number:
            self.close("a write could not be stored")

    def _send(self, data: bytes | None) -> None:
        if not (data and (rate := self.network.rate)):
            self._send_piece(data)
            return
        for at in range(0, len(data), _PIECE_BYTES):
            piece = data[at : at + _PIECE_BYTES]
            self._last_s = max(self.network.timeline.now_s, self._last_s) + len(piece) / rate
            self._send_piece(piece)

    def _send_piece(self, data: bytes | None) -> None:
        self._under_way.append(data)
        self.network.sent += len(data or b"")
        self._transmit()

    @property
    def _is_cut(self) -> bool:
        return self.network.is_cut(self.owner, self.other) or self.network.barred.get(self.call) == "drop"

    def _transmit(self) -> None:
        """Let the next piece arrive later. Which one that is, is decided then, so that none overtakes."""
        network = self.network
        if self._is_cut:
            self._held += 1
            return
        self._last_s = max(network.timeline.now_s + network.delay_s(self.owner, self.other), self._last_s)
        network.timeline.at(self._last_s, self._arrive)

    def resend(self) -> None:
        """Send the held data: the cut has healed."""
        held, self._held = self._held, 0
        for _ in range(held):
            self._transmit()

    def _arrive(self) -> None:
        far, is_cut = self.far, self._is_cut
        if is_cut and not far.is_closed:
            self._held += 1
            if self.is_reset:
                self._drop_held()
            return
        data = self._under_way.popleft()
        if far.is_closed or (self.is_dead and data is not None):
            if far.is_reset and not is_cut and not self.is_closed:
                self.turn(partial(self.lose, Lost("connection reset")))
        elif data is None:
            far.turn(partial(far.lose, Lost("closed by the other side")))
        else:
            far.turn(partial(far.take, data))

    def _drop_held(self) -> None:
        """Drop as many pieces as a cut has stopped: the newest, so that the others have no gap."""
        for _ in range(self._held):
            self._under_way.pop()
        self._held = 0

    def take(self, data: bytes) -> None:
        """Handle data from the other end."""
        if not self.is_closed:
            self.handler.received(data)

    def close(self, reason: str = "closed here") -> None:
        """Close the connection, and drop the output of this turn. The handler is notified immediately, the
        other end when the network allows it."""
        if not self.is_closed:
            self._send(None)
            self.lose(reason)

    def close_when_sent(self) -> None:
        """Send the output, and close the connection."""
        self.flush()
        self.close()

    def abort(self, reason: str) -> None:
        """Close the connection with a reset. Data that is held by a cut is dropped.

        A reset that is lost in a cut is not repeated. The other end gets one when it sends data."""
        if not self.is_closed:
            self._out.clear()
            self._drop_held()
            self.is_reset = True
            if not self._is_cut:
                self._send(None)
            self.lose(reason)

    def lose(self, reason: str) -> None:
        """End the connection without notifying the other end."""
        if not self.is_closed:
            self.is_closed = True
            self._out.clear()
            self._kept.clear()
            self.handler.closed(reason)

    def hold(self, held: bool) -> None:
        """Do nothing: a simulated socket accepts all data."""

    @property
    def unsent(self) -> int:
        """The number of bytes of this turn, and of those held by a cut."""
        held = [self._under_way[-at] or b"" for at in range(1, self._held + 1)]
        return sum(map(len, self._out + held))


def by_connection(events: list[Callable[[], None]], rng: random.Random) -> list[Callable[[], None]]:
    """Order the events that have waited for a node as it reads its sockets: each whole, in any order."""
    ranks: dict[object, float] = {None: 0.0}

    def rank(event: Callable[[], None]) -> float:
        pipe = getattr(event.func, "__self__", None) if isinstance(event, partial) else None
        return ranks.setdefault(pipe if isinstance(pipe, SimPipe) else None, rng.random())

    return sorted(events, key=rank)


@define(eq=False)
class Network:
    """All connections, with their delays and cuts."""

    timeline: Timeline
    delay_min_s: float = 0.0002
    delay_max_s: float = 0.003
    slow: dict[str, float] = field(factory=dict)
    """Node → additional delay of its data in seconds."""
    distances: dict[tuple[str, str], float] = field(factory=dict)
    """(from, to) → additional delay in seconds. `heal` leaves it."""
    barred: dict[tuple[str, str], Firewall] = field(factory=dict)
    """(from, to) → what a firewall does to the connections that are opened in this direction."""
    cuts: set[tuple[str, str]] = field(factory=set)
    """Pairs (from, to) between which no data passes."""
    pipes: list[SimPipe] = field(factory=list)
    touched: list[SimPipe] = field(factory=list)
    rate: float = 0.0
    """The bytes a second that each connection carries in each direction; 0: any number."""
    sent: int = 0
    """The number of bytes sent on connections."""
    _datagrams: random.Random = field(factory=lambda: random.Random(0))

    def is_cut(self, source: str, target: str) -> bool:
        """Whether data from `source` to `target` is blocked."""
        return (source, target) in self.cuts

    def is_apart(self, a: str, b: str) -> bool:
        """Whether an attempt to connect gets no answer."""
        if (firewall := self.barred.get((a, b))) is not None:
            return firewall == "drop"
        return b == VOID or self.is_cut(a, b) or self.is_cut(b, a)

    def delay_s(self, source: str, target: str) -> float:
        """The delay of the next data."""
        return self.timeline.rng.uniform(self.delay_min_s, self.delay_max_s) + self._more_s(source, target)

    def _more_s(self, source: str, target: str) -> float:
        return self.slow.get(source, 0.0) + self.distances.get((source, target), 0.0)

    def pair(self, a: str, b: str, turn_a: Any, turn_b: Any) -> tuple[SimPipe, SimPipe]:
        """Connect two nodes."""
        near, far = SimPipe(self, a, b, turn_a, (a, b)), SimPipe(self, b, a, turn_b, (a, b))
        near.far, far.far = far, near
        self.pipes = [pipe for pipe in self.pipes if not (pipe.is_closed and pipe.far.is_closed)]
        self.pipes += [near, far]
        return near, far

    def send_datagram(self, source: str, target: str, receive: Callable[[], None]) -> None:
        """Call `receive` when a datagram arrives. A cut drops it, and it may overtake others."""
        if not self.is_cut(source, target):
            delay_s = self._datagrams.uniform(self.delay_min_s, self.delay_max_s) + self._more_s(
                source, target
            )
            self.timeline.after(delay_s, lambda: None if self.is_cut(source, target) else receive())

    def flush(self) -> bool:
        """Send the output of a turn. Return whether there was any."""
        touched, self.touched = self.touched, []
        for pipe in touched:
            pipe.flush()
        return bool(touched)

    def cut(self, source: str, target: str) -> None:
        """Block data from `source` to `target` until `heal`."""
        self.cuts.add((source, target))

    def heal(self) -> None:
        """Undo all cuts and delays."""
        self.cuts.clear()
        self.barred.clear()
        self.slow.clear()
        for pipe in list(self.pipes):
            pipe.resend()


class Nobody:
    """The handler for the connections of a crashed node."""

    def received(self, data: bytes) -> None:
        """Ignore data."""

    def closed(self, reason: str) -> None:
        """Ignore the end."""
