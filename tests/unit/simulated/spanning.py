"""Clients of a simulated cluster whose keys have several primaries."""

from collections.abc import Callable
from typing import Any

import hiredis
from attrs import define, field

from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

ONE, QUORUM = Level.DC_ONE, Level.DC_QUORUM
Command = str | list[str]


@define(eq=False)
class Client:
    """A connection. In commands, `$a`, `$b` and `$c` are keys of different primaries."""

    cluster: Cluster
    connection: Connection
    pushed: list[Any]

    def send(self, *commands: Command) -> list[Any]:
        """Send a pipeline. The list gets the replies; errors become text."""
        replies: list[Any] = []

        def replied(reply: Any) -> None:
            replies.append(str(reply) if isinstance(reply, hiredis.ReplyError) else reply)

        keys = self.cluster.keys
        split = [command.split() if isinstance(command, str) else command for command in commands]
        requests = [[keys.get(word) or word.encode() for word in words] for words in split]
        self.connection.send(requests, [replied] * len(requests))
        return replies

    def all(self, *commands: Command) -> list[Any]:
        """The replies to a pipeline, as soon as they are there."""
        replies = self.send(*commands)
        self.cluster.run_until(lambda: len(replies) == len(commands))
        return replies

    def __call__(self, *commands: Command) -> Any:
        """The reply to the last command of a pipeline."""
        return self.all(*commands)[-1]


@define(eq=False)
class Cluster:
    simulation: Simulation
    keys: dict[str, bytes] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        by_replica_set = {self._order(key): key for key in [b"key%d" % number for number in range(60)]}
        # The transaction coordinator's own keys come last.
        keys = sorted(by_replica_set.values(), key=lambda key: self.primary(key) == self.txn_coordinator)
        self.keys = dict(zip(("$a", "$b", "$c"), keys, strict=False))

    def _order(self, key: bytes) -> tuple[str, ...]:
        return self.simulation.nodes["d1r1n1"].coordinator.table.of_key(key).local_names

    def primary(self, key: bytes) -> str:
        """The primary of a key in the first datacenter, without faults."""
        return self._order(key)[0]

    @property
    def txn_coordinator(self) -> str:
        return self.primary(commit_log_of("dc1"))

    @property
    def names(self) -> list[str]:
        return sorted(self.simulation.nodes)

    def client(self, name: str = "", level: Level = ONE) -> Client:
        """Connect to a node, by default to the primary of `$a`."""
        pushed: list[Any] = []
        node = self.simulation.nodes[name or self.primary(self.keys["$a"])]
        return Client(self, Connection.open(node, level, pushed.append), pushed)

    def run_until(self, is_done: Callable[[], object], within_s: float = 6.0) -> None:
        timeline = self.simulation.timeline
        end_s = timeline.now_s + within_s
        while not is_done():
            assert timeline.now_s < end_s, "it takes too long"
            self.simulation.run_for(0.0005)

    def count(self, counter: str) -> Any:
        """The sum of a counter over all nodes."""
        return sum([getattr(node.coordinator.counters, counter) for node in self.simulation.nodes.values()])

    @property
    def has_locks(self) -> bool:
        """Whether a node that is up has a lock or a commit log."""
        return any(
            [node.is_up and node.coordinator.store.hidden.records for node in self.simulation.nodes.values()]
        )


def started(
    *racks: list[int], prepare: Callable[[Simulation], object] = lambda simulation: None, seed: int = 1
) -> Cluster:
    simulation = Simulation(layout(*racks or ([1, 1, 1],)), seed)
    prepare(simulation)
    simulation.start()
    return Cluster(simulation)
