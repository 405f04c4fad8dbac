"""Targets: keys with a single writer, which knows all values that a reader may find.

A target has one request in flight at a time. Therefore its keys have the last acknowledged value, or that of
the request in flight. A write with an unknown outcome ends the use of its target: from then on both values
are allowed. Unknown never counts as failed.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any, ClassVar

from attrs import define, field

from trio_dynomite.coordinator.routing.levels import quorum
from trio_dynomite.model import Level
from trio_dynomite.testing.contents import READS, Look, contents, parsed, read, record_on
from trio_dynomite.testing.replies import DURABLE, LOCAL, Request, Result, result_of

if TYPE_CHECKING:
    from trio_dynomite.testing.storms.asking import Asking

ANY = object()
"""Matches any reply."""
Outcomes = dict[Any, Any]
"""The states that a write may leave, each with its parsed reply."""


def same(value: Any) -> Any:
    """Return the argument."""
    return value


@define(eq=False)
class Read:
    """A read, with functions that compare its reply to the allowed states."""

    request: Request
    seen: Callable[[Any], Any]
    """Converts the parsed reply to the form that `shown` returns."""
    shown: Callable[[Any], Any] = same


@define(eq=False)
class Target:
    """Keys with a writer, and their allowed states."""

    workload: Asking
    key: bytes
    home: list[str]
    """The nodes that the clients use, all in one datacenter."""
    allowed: set[Any] = field(factory=lambda: {None})
    """The states that a reader may find now; None means absent."""
    is_open: bool = True
    """The writer continues."""
    number: int = 0
    """The number of writes, which makes every value unique."""
    _first_level: Level | None = field(default=None, init=False)
    kind: ClassVar[str] = "string"

    @property
    def state(self) -> Any:
        """The only allowed state, while no outcome is unknown."""
        (state,) = self.allowed
        return state

    def next_write(self) -> tuple[Request, Outcomes]:
        """The next write, with its possible results."""
        raise NotImplementedError

    def next_read(self) -> Read:
        """The next read."""
        return Read(READS[self.kind](self.key), lambda reply: read(self.kind, reply))

    def held(self, look: Look, now_ms: int) -> Any:
        """The state in the records that `look` returns."""
        return contents(look(self.key), now_ms)

    def is_allowed(self, held: Any) -> bool:
        """Whether a reader may find this state."""
        return held in self.allowed

    def is_a_time_to_write(self) -> bool:
        """Whether the next request is a write."""
        return self.workload.rng.random() >= 0.4

    def begin(self) -> None:
        """Send the next request to a random node in the home datacenter."""
        workload = self.workload
        up = [name for name in self.home if workload.simulation.nodes[name].is_up]
        if not self.is_open or not workload.is_running or not up:
            self.again()
        elif self.is_a_time_to_write():
            self._write(workload.rng.choice(up))
        else:
            self._read(workload.rng.choice(up))

    def again(self) -> None:
        """Schedule the next request."""
        if self.workload.is_running:
            self.workload.after_pause(self.begin)

    def _write(self, name: str) -> None:
        self.number += 1
        request, outcomes = self.next_write()
        before, self.allowed = self.allowed, self.allowed | outcomes.keys()
        workload, crashes = self.workload, self.workload.simulation.crashes

        def replied(reply: bytes) -> None:
            result = result_of(reply)
            if result is Result.UNDONE:
                self.allowed = before
            elif result is Result.UNKNOWN:
                self.is_open = False
            else:
                self.allowed = self.states_after(request, parsed(reply), outcomes)
                self.count_copies(crashes)
            self.again()

        workload.ask(name, self._write_level(name), request, replied)

    def _write_level(self, name: str) -> Level:
        """Any durable one, as long as all writes run in the same datacenter. Otherwise they are merged."""
        level = self.workload.rng.choice(DURABLE)
        first = self._first_level = self._first_level or level
        routing = self.workload.simulation.nodes[name].coordinator.homes.routing
        is_alike = (level in LOCAL) == (first in LOCAL)
        return level if is_alike or routing.level_home in ("", routing.here) else first

    def states_after(self, request: Request, reply: Any, outcomes: Outcomes) -> set[Any]:
        """The states that are possible after the reply."""
        left = {state for state, expected in outcomes.items() if expected is ANY or expected == reply}
        if not left:
            self.workload.fault(f"{request} was answered {reply!r}, allowed {list(outcomes.values())}")
            self.is_open = False
        return left or set(outcomes)

    def count_copies(self, crashes: int) -> None:
        """Check that a quorum has the acknowledged state or a lock, except for nodes that crashed since."""
        racks, copies = 0, 0
        nodes = self.workload.simulation.nodes
        home = nodes[self.home[0]].coordinator
        for coordinator in [node.coordinator for node in nodes.values() if node.run_number]:
            replica_set = coordinator.table.of_key(self.key)
            is_near = coordinator.node.datacenter == home.node.datacenter
            if is_near and (
                replica_set.joint_quorums or coordinator.table.ring.digest != home.table.ring.digest
            ):
                return  # the previous ring may have acknowledged it
            if is_near and replica_set.is_replica:
                held = self.held(record_on(coordinator), coordinator.turn.now_ms)
                # The commit log has the effects of a locked key first.
                slot = coordinator.store.slot_of(self.key)
                is_locked = slot in map(coordinator.store.slot_of, coordinator.store.hidden.locks)
                racks += 1
                copies += self.is_allowed(held) or is_locked
        if copies + self.workload.simulation.crashes - crashes < quorum(racks):
            self.workload.fault(
                f"{self.key!r} = {self.allowed} acknowledged with {copies} copies in {racks} racks"
            )

    def _read(self, name: str) -> None:
        """Read at a durable level while no write is in flight. The reply must be an allowed state."""
        question = self.next_read()

        def replied(reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                self.judge(name, question, question.seen(parsed(reply)))
            self.again()

        self.workload.ask(name, self.workload.rng.choice(LOCAL), question.request, replied)

    def judge(self, name: str, question: Read, seen: Any) -> None:
        """Check that a reader may see this."""
        allowed = {question.shown(state) for state in self.allowed}
        if seen not in allowed:
            self.workload.fault(f"{name} read {seen!r} by {question.request}, allowed {allowed}")


@define(eq=False)
class Register(Target):
    """SET, DEL and GETDEL of growing numbers. Acknowledged writes must persist, and deleted values stay
    deleted."""

    def next_write(self) -> tuple[Request, Outcomes]:
        """Write the next number, or delete the key."""
        held, value = self.state, b"%d" % self.number
        if self.number % 4 == 0:
            return [b"DEL", self.key], {None: int(held is not None)}
        if self.number % 7 == 0:
            return [b"GETDEL", self.key], {None: held}
        if self.number % 3 == 0:
            return [b"SET", self.key, value, b"GET"], {value: held}
        return [b"SET", self.key, value], {value: b"OK"}


@define(eq=False)
class Sequence(Target):
    """APPEND of growing numbers. Each acknowledged piece must exist once, in order."""

    def next_write(self) -> tuple[Request, Outcomes]:
        """Append the next piece."""
        piece = b"%d," % self.number
        held = (self.state or b"") + piece
        return [b"APPEND", self.key, piece], {held: len(held)}


@define(eq=False)
class Tally(Target):
    """INCR by one. The sum must be exact, except for increments with an unknown outcome."""

    def next_write(self) -> tuple[Request, Outcomes]:
        """Increment the number."""
        number = int(self.state or 0) + 1
        return [b"INCR", self.key], {b"%d" % number: number}
