"""The load of a workload. Each connection goes to one primary, and keeps one pipeline in flight."""

import itertools
import select
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from functools import partial
from random import Random

from attrs import define, field

from benchmarks.load import LoadError, LoadResult, Run, Words, summary
from benchmarks.slots import slot_of
from benchmarks.wire import Client, pack
from benchmarks.workloads import FIRST, NOW, Workload, key_of

_PREPARED = 160  # operations of each connection, which are sent repeatedly
_SILENCE_S = 10.0  # without a reply, after which a load fails
_FILLED = 200  # commands that are sent together before a run
Pipeline = tuple[bytes, int]
"""Encoded commands, and their number."""


@define
class Site:
    """A server or a cluster, as a client sees it."""

    primaries: Sequence[int]
    """The port of each slot's primary; only one for a single server."""
    operations: int = FIRST
    """The value of `NOW`."""

    def port_of(self, key: str) -> int:
        """The port of a key's primary."""
        tag = key.partition("{")[2].partition("}")[0]
        return self.primaries[slot_of(tag or key) % len(self.primaries)]

    def fill(self, commands: Iterable[Words]) -> None:
        """Send each command to the primary of its key."""
        by_port: dict[int, list[bytes]] = {}
        for words in commands:
            by_port.setdefault(self.port_of(key_of([words])), []).append(pack(words))
        for port, packed in by_port.items():
            with Client(port, timeout_s=60.0) as client:
                for at in range(0, len(packed), _FILLED):
                    some = packed[at : at + _FILLED]
                    client.call_all(b"".join(some), len(some))


@define
class _Line:
    client: Client
    pipelines: Iterator[Pipeline]
    missing: int = 0
    began_s: float = 0.0


@define
class Pipelines:
    """A workload on one site, with a number of operations in flight on each connection."""

    workload: Workload
    site: Site
    in_flight: int
    takes_turns: bool = False
    """Whether only one connection sends at a time, one after the other."""
    prepared: list[tuple[int, list[Pipeline]]] = field(init=False)
    """The port and the pipelines of each connection."""

    def __attrs_post_init__(self) -> None:
        chance, tags = Random(self.in_flight), (f"{{{number}}}" for number in itertools.count())
        ports = itertools.cycle(sorted(set(self.site.primaries)))
        self.prepared, each = [], int(_PREPARED * self.workload.scale)
        for port in itertools.islice(ports, self.workload.connections):
            tag = next(tag for tag in tags if self.site.port_of(tag) == port)
            pipelines = [self._pipeline(chance, tag, port) for _ in range(each // self.in_flight)]
            self.prepared.append((port, pipelines))

    def _pipeline(self, chance: Random, tag: str, port: int) -> Pipeline:
        commands: list[Words] = []
        for at in range(self.in_flight):
            drawn = (self.workload.operation(chance, at, tag) for _ in itertools.count())
            commands += next(one for one in drawn if self.site.port_of(key_of(one)) == port)
        return b"".join(map(pack, commands)), len(commands)

    @property
    def batch(self) -> int:
        """The number of operations in flight."""
        return self.in_flight * (1 if self.takes_turns else self.workload.connections)

    @contextmanager
    def connected(self) -> Iterator[Run]:
        """Open the connections."""
        with ExitStack() as stack:
            poll, lines = stack.enter_context(select.epoll()), {}
            for port, pipelines in self.prepared:
                client = stack.enter_context(Client(port, timeout_s=_SILENCE_S))
                client.call_all(b"".join(map(pack, self.workload.hello)), len(self.workload.hello))
                lines[client.socket.fileno()] = _Line(client, itertools.cycle(pipelines))
                poll.register(client.socket, select.EPOLLIN)
            yield partial(self._run, poll, lines)

    def _run(self, poll: select.epoll, lines: Mapping[int, _Line], operations: int) -> LoadResult:
        began_s, count = time.perf_counter(), operations // self.in_flight
        latencies: list[float] = []
        following, at_once = itertools.cycle(lines.values()), self.batch // self.in_flight
        for line in itertools.islice(following, at_once):
            self._send(line)
        while len(latencies) < count:
            if not (ready := poll.poll(_SILENCE_S)):
                raise LoadError(f"{self.workload.name}: no reply within {_SILENCE_S:g} s")
            for line in [lines[descriptor] for descriptor, _ in ready]:
                line.missing -= line.client.count_replies()
                if not line.missing:
                    latencies.append(time.perf_counter() - line.began_s)
                    if len(latencies) + at_once <= count:
                        self._send(next(following) if self.takes_turns else line)
        return summary(latencies, operations, time.perf_counter() - began_s)

    def _send(self, line: _Line) -> None:
        data, line.missing = next(line.pipelines)
        self.site.operations += self.in_flight
        line.began_s = time.perf_counter()
        line.client.socket.sendall(data.replace(NOW.encode(), b"%d" % self.site.operations))
