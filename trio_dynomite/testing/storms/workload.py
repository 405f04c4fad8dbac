"""All clients of a simulated cluster. They record acknowledged writes, and check what they read."""

import random
from collections.abc import Callable
from typing import Any

from attrs import define, field

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.data.databases import MARK
from trio_dynomite.model import Level
from trio_dynomite.testing.client import Client
from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.replies import PATIENCE_S, Request, Result, result_of
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation
from trio_dynomite.testing.storms.caches import Cache
from trio_dynomite.testing.storms.callers import Caller, Contested
from trio_dynomite.testing.storms.chaos import Chaos
from trio_dynomite.testing.storms.consumers import Queue
from trio_dynomite.testing.storms.expiring_targets import (
    Fading,
    FadingField,
    FadingHash,
    FadingLine,
    FadingScore,
)
from trio_dynomite.testing.storms.forms import LONG, Form
from trio_dynomite.testing.storms.key_targets import Mixed, Movers, Twins, Unions
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.shared import Shared, SharedElements, SharedSequence, SharedTally, Watched
from trio_dynomite.testing.storms.targets import Register, Sequence, Tally, Target
from trio_dynomite.testing.storms.type_targets import (
    Document,
    Entries,
    Fields,
    LargeDocument,
    Line,
    Members,
    Readers,
    Scores,
    Shifting,
)
from trio_dynomite.testing.storms.workers import Jobs, Pusher, Worker

STRINGS: tuple[type[Target], ...] = (Register, Sequence, Tally)
COLLECTIONS: tuple[type[Target], ...] = (Fields, Members, Scores, Line, Entries, Readers, Shifting)
SEVERAL: tuple[type[Target], ...] = (Twins, Mixed, Movers, Unions)
EXPIRING: tuple[type[Target], ...] = (Fading, FadingHash, FadingField, FadingScore, FadingLine)
KINDS = (*STRINGS, *COLLECTIONS, *SEVERAL, *EXPIRING, Document, LargeDocument)


@define(eq=False)
class SentRequest:
    """A request that was sent to a node."""

    node: SimNode
    request: Request
    on_reply: Callable[[bytes], None]
    run_number: int = field(init=False)
    """The node's run at the time of the request."""
    client: Client | None = None
    is_over: bool = False

    def __attrs_post_init__(self) -> None:
        self.run_number = self.node.run_number

    @property
    def is_reachable(self) -> bool:
        """Whether the node has not crashed since."""
        return self.node.is_up and self.node.run_number == self.run_number

    def end(self, reply: bytes) -> None:
        """Pass the reply to the client, or b"" after its timeout. Later replies are ignored."""
        if not self.is_over:
            self.is_over = True
            self.on_reply(reply)


@define(eq=False)
class Workload:
    """All clients of a run."""

    simulation: Simulation
    rng: random.Random
    form: Form = LONG
    kinds: tuple[type[Target], ...] = KINDS
    """The kinds of targets to choose from."""
    targets: list[Target] = field(factory=list)
    shared: list[Shared] = field(factory=list)
    queues: list[Queue] = field(factory=list)
    callers: list[Caller] = field(factory=list)
    caches: list[Cache] = field(factory=list)
    faults: list[str] = field(factory=list)
    is_running: bool = True
    requests: int = 0
    """The number of requests sent."""
    connections: int = 0
    """The number of connections that programs have opened."""
    proxies: dict[str, list[str]] = field(factory=dict)
    """Those of each datacenter."""
    _serial: int = 0
    _pools: dict[tuple[str, Level], list[Connection]] = field(factory=dict)
    _impatient: list[SentRequest] = field(factory=list)
    """Requests whose clients have a timeout."""

    def start(self) -> None:
        """Start targets of some kinds, shared keys, and queues. New targets replace those that end."""
        self.kinds = tuple(self.rng.sample(self.kinds, min(self.form.kinds, len(self.kinds))))
        self._replenish()
        self.share(self._drawn(self._shareable(), self.form.shared))
        for kind in self._drawn(list(Queue.kinds), self.form.queues):
            queue = Queue(self, b"queue:%b" % kind.encode(), self.home(), kind)
            self.queues.append(queue)
            queue.begin()

    def anything_goes(self) -> None:
        """Start only clients with random changes and flushes."""
        everywhere = sorted(self.simulation.nodes)
        self.share(
            [
                Chaos(self, b"chaos:%d" % number, everywhere, flushes=number == 0)
                for number in range(self.form.chaos)
            ]
        )

    def calls(self) -> None:
        """Start only programs with connections, on keys that they share."""
        home = self.home()
        keys = [Contested(self, b"contested:%d" % number, home) for number in range(self.form.contested)]
        self.shared.extend(keys)
        jobs = Jobs(self, b"jobs", home)
        self.shared.append(jobs)
        self.caches = [Cache(self, home, keys) for _ in range(2)]
        self.callers += [Caller(self, home, keys, self.callers) for _ in range(self.form.callers)]
        programs: list[Program] = [*self.callers, *self.caches]
        programs += [Pusher(self, home, jobs), *[Worker(self, home, jobs) for _ in range(2)]]
        for program in programs:
            program.begin()

    def _shareable(self) -> list[Shared]:
        """All kinds of shared keys."""
        everywhere = sorted(self.simulation.nodes)
        return [
            *[SharedTally(self, b"tally:%b" % k.encode(), everywhere, k) for k in SharedTally.kinds],
            *[SharedElements(self, b"elements:%b" % k.encode(), everywhere, k) for k in SharedElements.kinds],
            *[SharedSequence(self, b"pieces:%b" % k.encode(), self.home(), k) for k in SharedSequence.kinds],
            Watched(self, b"watched", self.home()),
            Chaos(self, b"chaos", everywhere),
        ]

    def _drawn(self, everything: list[Any], counts: tuple[int, ...]) -> list[Any]:
        """A random selection in the original order, whose size is one of `counts`."""
        count = min(self.rng.choice(counts), len(everything))
        return [everything[place] for place in sorted(self.rng.sample(range(len(everything)), count))]

    def share(self, shared: list[Shared]) -> None:
        """Start the clients of these shared keys."""
        self.shared.extend(shared)
        for one in shared:
            one.begin()

    def finish(self) -> None:
        """Finish the queues after the last fault. Other clients have stopped."""
        for queue in self.queues:
            queue.finish()

    def give_up(self) -> None:
        """End the requests that still have no reply."""
        for sent in self._impatient:
            sent.end(b"")

    def home(self) -> list[str]:
        """The nodes of a random datacenter, or its proxies."""
        nodes = self.simulation.settings.nodes
        datacenter = self.rng.choice(sorted({node.datacenter for node in nodes}))
        return self.proxies.get(datacenter) or [node.name for node in nodes if node.datacenter == datacenter]

    def _replenish(self) -> None:
        """Replace the targets that have ended."""
        if not self.is_running:
            return
        for kind in self.kinds:
            for _ in range(
                self.form.copies - sum([target.is_open for target in self.targets if type(target) is kind])
            ):
                self._serial += 1
                name = b"%s:%d" % (kind.__name__.lower().encode(), self._serial)
                target = kind(self, name, self.home())
                self.targets.append(target)
                target.begin()
        self.simulation.timeline.after(0.5, self._replenish)

    # Requests

    def ask(
        self,
        name: str,
        level: Level,
        request: Request,
        on_reply: Callable[[bytes], None],
        *,
        patience_s: float | None = PATIENCE_S,
        watched: list[tuple[bytes, int]] | None = None,
        refusals: tuple[bytes, ...] = (),
    ) -> SentRequest:
        """Send a request to a node. `on_reply` gets the reply once, or b"" after the timeout.

        Errors are faults, except those in `refusals` and those of the consistency levels."""

        def send(on_answer: Callable[[bytes], None]) -> Client | None:
            def heard(reply: Any) -> None:
                if reply is not LOST:
                    on_answer(reply)

            if not isinstance(request[0], bytes):
                if watched or not sent.node.is_serving or max(map(max, request)) >= MARK:
                    return self.simulation.transact(name, level, request, on_answer, watched, Lanes())
                self._idle_connection(sent.node, level).transact(request, heard)
                return None
            # A session takes no names of numbered databases. Consumers end a blocked call through `client`.
            if not sent.node.is_serving or max(request) >= MARK or lookup(request).blocking is not None:
                return self.simulation.call(name, level, request, on_answer, Lanes())
            self._idle_connection(sent.node, level).send([request], [heard])
            return None

        sent = SentRequest(self.simulation.nodes[name], request, on_reply)

        def answered(reply: bytes) -> None:
            if result_of(reply) is Result.WRONG and not reply.startswith(refusals or (b"no refusal",)):
                self.fault(f"{name} answered {request} with {reply!r}")
            sent.end(reply)

        return self._send(sent, send, answered, patience_s)

    def _idle_connection(self, node: SimNode, level: Level) -> Connection:
        """Take a connection from the pool, or open one."""
        pool = self._pools.setdefault((node.name, level), [])
        found = next((connection for connection in pool if connection.is_idle), None)
        if found is None:
            found = Connection.open(node, level, is_raw=True)
            pool[:] = [*[connection for connection in pool if connection.is_open], found]
        return found

    def watch(
        self, name: str, level: Level, keys: list[bytes], on_reply: Callable[[bytes], None]
    ) -> SentRequest:
        """As `ask`, for a WATCH. The reply contains the versions of the keys."""
        sent = SentRequest(self.simulation.nodes[name], [b"WATCH", *keys], on_reply)
        return self._send(
            sent,
            lambda on_answer: self.simulation.versions(name, level, keys, on_answer),
            sent.end,
            PATIENCE_S,
        )

    def _send(
        self,
        sent: SentRequest,
        send: Callable[[Callable[[bytes], None]], Client | None],
        on_answer: Callable[[bytes], None],
        patience_s: float | None,
    ) -> SentRequest:
        self.requests += 1
        if not sent.node.is_up:
            sent.end(_NOT_REACHED)
            return sent
        if patience_s is not None:
            self._impatient.append(sent)
            self.simulation.timeline.after(patience_s, lambda: sent.end(b""))
        sent.client = send(on_answer)
        return sent

    def after_pause(self, act: Callable[[], None], pace: float = 1.0) -> None:
        """Call `act` when a client has thought for a while."""
        self.simulation.timeline.after(self.rng.expovariate(1 / (pace * self.form.think_s)), act)

    def fault(self, text: str) -> None:
        """Record a broken guarantee."""
        self.faults.append(f"{self.simulation.timeline.now_s:.4f} s: {text}")


_NOT_REACHED = b"-NOREPLICAS the node is down\r\n"
