"""Workers: clients that wait for jobs in a list, and may disconnect while one is being delivered.

They are unblocked by another client, time out, or disconnect. A pushed job must be taken by one worker, or
still be in the list. Only workers that disconnected may have removed a job.
"""

from collections import Counter
from collections.abc import Callable
from typing import Any

import hiredis
from attrs import define, field

from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.shared import Shared

_MOMENT_S = 0.005
_PUT_BACK_S = 1.0
"""Seconds after which a job for a disconnected worker is back in the list, if there are no faults."""


@define(eq=False)
class Jobs(Shared):
    """A list of jobs."""

    kind: str = "list"
    pushed: set[bytes] = field(factory=set)
    perhaps: set[bytes] = field(factory=set)
    """Jobs with an unknown outcome."""
    taken: Counter[bytes] = field(factory=Counter)
    lost_max: int = 0
    """How many jobs may have been lost in crashes, or by requests with an unknown outcome."""
    gone: list[Connection] = field(factory=list)
    """Connections of workers that disconnected. Later replies on them are lost."""
    leaving: list[Callable[[], None]] = field(factory=list)
    """Callbacks of workers that leave when the next job arrives."""

    def left(self, connection: Connection) -> None:
        """Handle a worker that disconnected. Without faults, it has taken only jobs that its node sent."""
        simulation = self.workload.simulation

        def count_faults() -> tuple[int, int]:
            return simulation.crashes, sum([node.reply_gate.refusals for node in simulation.nodes.values()])

        faults, is_cut = count_faults(), bool(simulation.network.cuts)

        def look() -> None:
            if is_cut or simulation.network.cuts or count_faults() != faults:
                self.lost_max += 1
            else:
                self.gone.append(connection)

        simulation.timeline.after(_PUT_BACK_S, look)

    def comes(self) -> None:
        """Let workers leave while a job is being delivered."""
        leaving, self.leaving = self.leaving, []
        for leave in leaving:
            self.workload.simulation.timeline.after(self.workload.rng.uniform(0, _MOMENT_S), leave)

    def verdict(self, held: Any) -> str | None:
        """Check that each job is in the list, or was taken once."""
        left = set(held or ())
        lost_max = self.lost_max + sum([connection.unheard > 0 for connection in self.gone])
        twice = {job for job, count in self.taken.items() if count > 1} | left & set(self.taken)
        lost = self.pushed - left - set(self.taken)
        strange = (left | set(self.taken)) - self.pushed - self.perhaps
        if twice or strange or len(lost) > lost_max:
            return f"lost {lost} with {lost_max} unknown, twice {twice}, never pushed {strange}"
        return None


@define(eq=False)
class Pusher(Program):
    """A client that pushes jobs."""

    jobs: Jobs
    _count: int = 0

    def act(self, connection: Connection) -> None:
        """Push a job."""
        self._count += 1
        job = b"%d.%d" % (self.number, self._count)
        self.jobs.perhaps.add(job)

        def was_pushed(reply: Any) -> None:
            if isinstance(reply, int):
                self.jobs.pushed.add(job)
            elif reply is not LOST and result_of(b"-" + str(reply).encode()) is Result.UNDONE:
                self.jobs.perhaps.discard(job)
            self.go_on()

        self.workload.requests += 1
        self.leave_after(connection, 3.0)
        connection.send([(b"RPUSH", self.jobs.key, job)], [was_pushed])
        self.jobs.comes()


@define(eq=False)
class Worker(Program):
    """A client that takes jobs."""

    jobs: Jobs

    def act(self, connection: Connection) -> None:
        """Wait for a job until the timeout, or until another client interrupts."""
        rng = self.workload.rng
        timeout_s = rng.uniform(0.05, 1.0)
        ending = rng.choice(("waits", "is unblocked", "is unblocked", "hangs up"))

        def was_answered(reply: Any) -> None:
            if isinstance(reply, list):
                self.jobs.taken[reply[1]] += 1
            elif reply is LOST and connection.has_left:
                self.jobs.left(connection)
            elif reply is LOST or (isinstance(reply, hiredis.ReplyError) and _is_unsure(reply)):
                self.jobs.lost_max += 1
            self.go_on()

        self.workload.requests += 1
        connection.send([(b"BLPOP", self.jobs.key, b"%.3f" % timeout_s)], [was_answered])
        if ending == "is unblocked":
            self.jobs.leaving.append(lambda: self._unblock(connection))
        elif ending == "hangs up":
            self.jobs.leaving.append(lambda: self.leave_after(connection, 0))

    def _unblock(self, connection: Connection) -> None:
        """Unblock a worker from another connection."""
        if connection.is_open and connection.node.is_serving:
            other = Connection.open(connection.node, connection.at_node.read_level)
            number = b"%d" % connection.at_node.state.id
            other.send([(b"CLIENT", b"UNBLOCK", number)], [lambda reply: other.leave()])


def _is_unsure(reply: hiredis.ReplyError) -> bool:
    return result_of(b"-" + str(reply).encode()) is not Result.UNDONE
