"""What all clients of a storm use to send requests, and to report faults."""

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
from trio_dynomite.testing.storms.forms import LONG, Form

_NOT_REACHED = b"-NOREPLICAS the node is down\r\n"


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
class Asking:
    """The requests of a run."""

    simulation: Simulation
    rng: random.Random
    form: Form = LONG
    faults: list[str] = field(factory=list, kw_only=True)
    is_running: bool = field(default=True, kw_only=True)
    requests: int = field(default=0, kw_only=True)
    """The number of requests sent."""
    connections: int = field(default=0, kw_only=True)
    """The number of connections that programs have opened."""
    _pools: dict[tuple[str, Level], list[Connection]] = field(factory=dict, init=False)
    _impatient: list[SentRequest] = field(factory=list, init=False)
    """Requests whose clients have a timeout."""

    def give_up(self) -> None:
        """End the requests that still have no reply."""
        for sent in self._impatient:
            sent.end(b"")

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
