"""Every request of a random pipeline gets exactly one reply, in its order, whatever the nodes refuse.

`PIPELINE_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import count
from math import inf
from random import Random
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED, Command, ErrorReply
from trio_dynomite.testing.sim_cluster import SimCluster

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("PIPELINE_SEEDS", "1"))
PUSH = "redis.call('RPUSH', KEYS[1], ARGV[1]) return ARGV[1]"
REFUSALS = {"OOM", "MISCONF", "NOPERM", "NOREPLICAS", "TIMEOUT", "UNKNOWN", "SKIPPED", "EXECABORT", "ERR"}
"""ERR is that of a script whose command the user may not run."""
Step = tuple[Command, Any]
"""A request, and its reply unless it is refused: a value, or a type."""


class Client:
    """Sends pieces of a pipeline without waiting. Most replies show which request they belong to."""

    def __init__(self, cluster: SimCluster, rng: Random, name: str, login: list[Step]) -> None:
        self.cluster, self.rng, self.node = cluster, rng, rng.choice(cluster.nodes)
        self.connection = cluster.connect(self.node, None)
        self.queue, self.names = f"queue:{name}", map(f"{name}:{{}}".format, count())
        self.sent: list[tuple[list[Step], list[Any]]] = []
        self.send([*login, *[("HELLO 3", dict)] * rng.randrange(2)])

    def send(self, steps: list[Step]) -> None:
        if steps:
            self.sent.append((steps, self.connection.send(*[request for request, _ in steps])))

    def send_piece(self) -> None:
        kinds = [self.jobs, self.reads, self.transaction, self.script, self.pop, self.spread, self.mistake]
        chosen = self.rng.choices(kinds, [5, 2, 2, 2, 1, 1, 1], k=self.rng.randint(1, 3))
        self.send([step for kind in chosen for step in kind()])

    def jobs(self) -> Iterator[Step]:
        """From about 20 on, they may run as a transaction."""
        more = [("PUBLISH news x", 0), (f"LTRIM {self.queue} 0 -1", "OK"), ("GET none", None)]
        more = self.rng.sample(more, self.rng.randrange(3))
        for _ in range(self.rng.choice([1, 3, 24, 36])):
            job = next(self.names)
            yield from [(f"HSET {job} a 1 b 2", 2), (f"RPUSH {self.queue} {job}", int), *more]

    def reads(self) -> Iterator[Step]:
        name = next(self.names)
        yield from [(f"GET {name}", None), (f"ECHO {name}", name), (f"DEL {name}", 0), ("PING", "PONG")]

    def transaction(self) -> Iterator[Step]:
        job = next(self.names)
        yield from [(f"WATCH {job}", "OK")] * self.rng.randrange(2)
        yield "MULTI", "OK"
        for request in (f"SET {job} v", f"RPUSH {self.queue} {job}", "PUBLISH news x")[
            : self.rng.randint(1, 3)
        ]:
            yield request, "QUEUED"
        yield "EXEC", list | None

    def script(self) -> Iterator[Step]:
        job = next(self.names)
        yield ["EVAL", PUSH, 1, self.queue, job], job

    def pop(self) -> Iterator[Step]:
        name = next(self.names)
        yield self.rng.choice(
            [(f"BLPOP {name} 0.01", None), (f"BRPOP {name} {name}x 0.01", None), ("WAIT 1 10", int)]
        )

    def spread(self) -> Iterator[Step]:
        one, other = next(self.names), next(self.names)
        yield from [(f"MGET {one} {other}", [None, None]), (f"MSET {one} 1 {other} 2", "OK")]
        yield from [("DBSIZE", int)] * self.rng.randrange(2)

    def mistake(self) -> Iterator[Step]:
        yield self.rng.choice(["GET", "NONSENSE"]), ErrorReply

    @property
    def is_answered(self) -> bool:
        return all([len(replies) == len(steps) for steps, replies in self.sent])

    def judge(self, errors: set[str], *, may_refuse_reads: bool, may_lose: bool) -> None:
        """Check the replies, and that acknowledged pushes have run once and in their order."""
        pushed = []
        for steps, replies in self.sent:
            for (request, right), reply in zip(steps, replies, strict=True):
                if isinstance(reply, ErrorReply) and (right is not ErrorReply or reply is DISCONNECTED):
                    assert reply.split()[0] in errors, (request, reply)
                    assert may_refuse_reads or request[:4] not in ("GET ", "ECHO"), (request, reply)
                    continue
                is_value = isinstance(right, str | int | list | None)
                assert reply == right if is_value else isinstance(reply, right), (request, reply)
                words = request.split() if isinstance(request, str) else request
                pushed += words[-1:] * (words[0] in ("RPUSH", "EVAL") and reply != "QUEUED")
        held = self.cluster.ask(self.node, f"LRANGE {self.queue} 0 -1")
        assert held == sorted(set(held), key=lambda job: int(job.rpartition(":")[2]))
        assert may_lose or set(pushed) <= set(held)


def ask_all(cluster: SimCluster, request: str) -> None:
    assert {cluster.ask(node, request) for node in cluster.nodes} == {"OK"}


@contextmanager
def nothing(cluster: SimCluster, rng: Random) -> Iterator[None]:
    yield


@contextmanager
def full_memory(cluster: SimCluster, rng: Random) -> Iterator[None]:
    ask_all(cluster, "CONFIG SET maxmemory 1")
    cluster.wait(rng.choice([0, 1]))
    yield
    ask_all(cluster, "CONFIG SET maxmemory 0")


@contextmanager
def crowded_storage(cluster: SimCluster, rng: Random) -> Iterator[None]:
    cluster.ask("a1", ["SET", "ballast", "v" * 1_000_000])  # so that a server has room for what peers send
    cluster.wait(0.1)
    cluster.crowd_storage(" ".join(cluster.nodes))
    cluster.wait(1.5)
    yield
    cluster.crowd_storage(" ".join(cluster.nodes), 0)


@contextmanager
def full_storage(cluster: SimCluster, rng: Random) -> Iterator[None]:
    cluster.fill_storage(
        " ".join(rng.sample(cluster.nodes, rng.randint(1, 3))), after_writes=rng.randrange(20)
    )
    yield
    cluster.fill_storage(" ".join(cluster.nodes), after_writes=inf)


@contextmanager
def few_rights(cluster: SimCluster, rng: Random) -> Iterator[None]:
    ask_all(cluster, f"ACL SETUSER worker -{rng.choice(['hset', 'rpush', 'publish', 'eval', '@write'])}")
    yield
    ask_all(cluster, "ACL SETUSER worker +@all")


@contextmanager
def no_quorum(cluster: SimCluster, rng: Random) -> Iterator[None]:
    cluster.after(rng.uniform(0, 0.01), lambda: [cluster.isolate(node) for node in cluster.nodes])
    yield
    cluster.heal()


@contextmanager
def pauses(cluster: SimCluster, rng: Random) -> Iterator[None]:
    def pause() -> None:
        for node in cluster.nodes:
            cluster.connect(node).send(f"CLIENT PAUSE {rng.randint(1, 50)} {rng.choice(['WRITE', 'ALL'])}")

    for _ in range(2):
        cluster.after(rng.uniform(0, 0.02), pause)
    yield


def play(cluster: SimCluster, rng: Random, trouble: Callable[..., Any], *, is_cache: bool) -> None:
    """Let clients send pipelines during a trouble, and judge the replies."""
    login: list[Step] = [("AUTH worker secret", "OK")] * (trouble is few_rights)
    with trouble(cluster, rng):
        clients = [Client(cluster, rng, f"{trouble.__name__}{at}", login) for at in range(2)]
        for _ in range(6 if trouble in (full_memory, crowded_storage) else 2):
            for client in clients:
                client.send_piece()
            cluster.wait(rng.choice([0, rng.uniform(0, 0.003), rng.uniform(0, 0.02)]))
        cluster.wait_until(lambda: all([client.is_answered for client in clients]), 120)
    cluster.wait(1.5 * (trouble is not nothing))
    cluster.wait_settled()
    is_cut = trouble in (full_storage, no_quorum)
    errors = set() if trouble in (nothing, pauses) else REFUSALS | ({"DISCONNECTED"} if is_cut else set())
    for client in clients:
        client.judge(
            errors, may_refuse_reads=is_cut, may_lose=is_cache and (is_cut or trouble is full_memory)
        )


@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize(
    ("purpose", "storage"),
    [
        ("cache", "memory"),
        ("queue", "rocksdb"),
        ("database", "rocksdb"),
        ("database", "memory"),
        ("database", "redis"),
    ],
)
@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_every_request_gets_one_reply_in_its_order(
    settings_of: Callable[[str], dict[str, Any]], seed: int, purpose: str, storage: str, uses_core: bool
) -> None:
    rng = Random(f"{seed} {purpose} {storage} {uses_core}")
    settings = settings_of(purpose) | {"access.users": {"worker": "on >secret +@all ~* &*"}}
    cluster = SimCluster.started(storage=storage, settings=settings, seed=seed, uses_core=uses_core)
    troubles = [nothing, few_rights, no_quorum, pauses]
    troubles += [full_memory] if storage == "memory" else [crowded_storage, full_storage]
    rng.shuffle(troubles)

    for trouble in troubles:
        play(cluster, rng, trouble, is_cache=purpose == "cache")


@pytest.mark.parametrize("uses_core", [True, False])
def test_jobs_that_arrive_while_earlier_ones_are_refused_get_their_replies(uses_core: bool) -> None:
    cluster = SimCluster.started(uses_core=uses_core)
    cluster.ask_each("a1", [f"SET filler{at} v" for at in range(20)])
    ask_all(cluster, "CONFIG SET maxmemory 1")
    cluster.wait(1)
    client, pieces = cluster.connect("a1"), []

    for _ in range(10):
        pieces.append(client.send(*[one for at in range(70) for one in (f"HSET {at} a b", "LPUSH jobs 1")]))
        cluster.wait(0.002)

    assert client.ask("ECHO last") == "last"
    assert [[reply.split()[0] for reply in replies] for replies in pieces] == [["OOM"] * 140] * 10


def test_a_pipeline_for_a_home_with_a_full_disk_still_reads() -> None:
    cluster = SimCluster.started("a1 x1", storage="rocksdb", settings={"homes.default": "dc1"})
    cluster.ask("a1", "SET key old")
    cluster.crowd_storage("a1")
    cluster.wait(2.5)

    replies = cluster.connect("x1").pipeline(*["GET key", "SET key new"] * 2)

    assert [reply.split()[0] for reply in replies] == ["old", "MISCONF"] * 2
