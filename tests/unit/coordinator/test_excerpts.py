"""Pops, moves and XREADGROUP on several shards lock only excerpts, and still act as on the whole values."""

from random import Random
from typing import Any

import pytest

from trio_dynomite.coordinator.locks.copies import Copies
from trio_dynomite.protocol.calls import Copy
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

SIX = "a1 a2 b1 b2 c1 c2"
JOBS = [f"{number:0100}" for number in range(400)]
FILL = {
    "list": ["RPUSH {a} " + " ".join(JOBS), "RPUSH {b} " + " ".join(JOBS)],
    "zset": ["ZADD {b} " + " ".join([f"{at % 7} {job}" for at, job in enumerate(JOBS)])],
    "stream": [
        *[f"XADD {key} {at + 1}-0 job {job}" for key in ("{a}", "{b}") for at, job in enumerate(JOBS)],
        *["XGROUP CREATE {a} one 0", "XGROUP CREATE {b} one 0"],
        *["XGROUP CREATE {a} two 50", "XGROUP CREATE {b} two 390", "XTRIM {a} MAXLEN 380"],
    ],
}
TAKE = {
    "list": [
        *["BLPOP {none} {a} {b} 1", "BRPOP {none} {b} 1", "LMPOP 2 {none} {b} LEFT COUNT 7"],
        *["LMOVE {a} {b} LEFT RIGHT", "BRPOPLPUSH {b} {a} 1", "BLMPOP 1 2 {none} {a} RIGHT COUNT 3"],
        *["BZPOPMIN {none} {a} 1", "RPUSH {a} new"],
    ],
    "zset": ["BZPOPMIN {none} {b} 1", "BZPOPMAX {none} {b} 1", "ZMPOP 2 {a} {b} MAX COUNT 5", "ZADD {b} 3 x"],
    "stream": [
        "XREADGROUP GROUP one me COUNT 3 BLOCK 1 STREAMS {a} {b} > >",
        "XREADGROUP GROUP one you COUNT 1 STREAMS {a} {b} {a} > > >",
        "XREADGROUP GROUP two me COUNT 4 NOACK STREAMS {a} {b} > >",
        "XREADGROUP GROUP one me COUNT 2 STREAMS {a} {b} 0 3",
        "XREADGROUP GROUP one you STREAMS {a} {b} 0 0",
        *["XDEL {b} 2 9", "XACK {a} one 21 22"],
    ],
}
SHOW = {"list": "LRANGE {} 0 -1", "zset": "ZRANGE {} 0 -1 WITHSCORES", "stream": "XINFO GROUPS {}"}


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The bytes of each record that a lock sends."""
    sizes, take = [], Copies.take

    def noting(self: Copies, key: bytes, copy: Copy, asked: Any) -> bool:
        sizes.append(len(copy.record or b""))
        return take(self, key, copy, asked)

    monkeypatch.setattr(Copies, "take", noting)
    return sizes


@pytest.mark.parametrize("storage", ["memory", "rocksdb", "redis"])
@pytest.mark.parametrize("kind", FILL)
def test_commands_on_excerpts_act_as_on_one_shard(kind: str, storage: str, sent: list[int]) -> None:
    cluster = SimCluster.started(SIX, storage=storage)
    client, names = cluster.connect("b2"), ("none", "a", "b")
    apart = dict(zip(names, map(cluster.key_of, ("a2", "b1", "c2")), strict=True))
    together = {name: f"{{tag}}{key}" for name, key in apart.items()}
    commands = [one for one in Random(0).choices(TAKE[kind], k=20) for _ in range(3)]

    def replies(keys: dict[str, str]) -> str:
        client.ask(*[command.format(**keys) for command in FILL[kind]])
        got = [client.ask(command.format(**keys)) for command in commands]
        got += [client.ask(SHOW[kind].format(keys[name])) for name in "ab"]
        return str(got).replace("{tag}", "")

    assert replies(apart) == replies(together)
    assert 0 < max(sent) < len("".join(JOBS)) / 3


def test_request_that_needs_more_than_an_excerpt_locks_again() -> None:
    cluster = SimCluster.started(SIX)
    client, (none, key) = cluster.connect("b2"), map(cluster.key_of, ("a2", "b1"))
    client.ask(["RPUSH", key, *JOBS])
    assert client.ask(f"BLPOP {none} {key} 0") == [key, JOBS[0]]
    assert client.ask(f"LMPOP 2 {none} {key} LEFT COUNT 150") == [key, JOBS[1:151]]
    assert client.ask("MULTI", f"EXISTS {none}", f"LLEN {key}", "EXEC") == [0, 249]


@pytest.mark.parametrize("victim", ["participant", "transaction coordinator"])
def test_backlog_is_delivered_once_through_a_failover(victim: str, sent: list[int]) -> None:
    cluster = SimCluster.started(SIX)
    cluster.start_proxies("p1")
    txn_coordinator = cluster.replicas("a1", "cocoa")[0]
    first, participant = sorted(set(SIX.split()) - {txn_coordinator})[:2]
    none, key = cluster.key_of(first), cluster.key_of(participant)
    cluster.ask("a1", ["RPUSH", key, *JOBS])
    cluster.delay(SIX, SIX, 0.002)
    cluster.wait(1)
    popped = [cluster.connect("p1").send(*[f"BLPOP {none} {key} 0"] * 20) for _ in range(3)]
    cluster.wait_until(lambda: len(popped[0]) >= 5, every_s=0.001)
    cluster.kill(participant if victim == "participant" else txn_coordinator)
    cluster.wait_until(lambda: sum(map(len, popped)) == 60)

    assert sorted([job for replies in popped for _, job in replies]) == JOBS[:60]
    assert cluster.ask("p1", f"LRANGE {key} 0 -1") == JOBS[60:]
    assert max(sent) < len("".join(JOBS)) / 3


def test_pops_lock_nothing_while_the_transaction_coordinator_would_fetch_whole_values() -> None:
    """As one of 0.5.0 does."""
    cluster = SimCluster.started(SIX)
    txn_coordinator = cluster.replicas("a1", "cocoa")[0]
    name, other = sorted(set(cluster.nodes) - {txn_coordinator})[:2]
    cluster._node(txn_coordinator).coordinator.own.abilities &= ~Ability.EXCERPTS
    cluster.wait(1)
    client, (none, key) = cluster.connect(name), map(cluster.key_of, (name, other))
    assert client.ask(f"RPUSH {key} job", f"BLPOP {none} {key} 0") == [key, "job"]
    assert cluster.total("keys_borrowed") == 0
