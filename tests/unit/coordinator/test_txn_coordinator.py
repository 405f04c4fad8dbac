"""The deadlines and limits of the transaction coordinator, with a small window of keys."""

from collections.abc import Callable
from itertools import permutations
from math import inf
from typing import Any

import pytest

from tests.unit.simulated.spanning import QUORUM, Client, Cluster, started
from trio_dynomite.cluster.links.broadcast import Reply
from trio_dynomite.coordinator.locks import copies, job, ledger, recalls, txn_coordinator
from trio_dynomite.coordinator.locks.messages import Post
from trio_dynomite.coordinator.requests import safe_levels
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.protocol.calls import Apply, LockKeys, Recall, UnlockKeys
from trio_dynomite.server.script_clock import ScriptClock
from trio_dynomite.storage import undo

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]
JOBS, WINDOW = 60, 8
CLEAN = [
    "EVAL",
    """local ids = redis.call('LRANGE', KEYS[1], 0, -1)
    for _, id in ipairs(ids) do redis.call('DEL', 'job:' .. id, 'job:' .. id .. ':logs') end
    redis.call('DEL', KEYS[1])
    redis.call('INCR', KEYS[2])
    return #ids""",
    *("2", "jobs", "events"),
]
EXISTS = ["EXISTS", "jobs", *[f"job:{at}" for at in range(JOBS)]]


@pytest.fixture(autouse=True)
def small_window(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (txn_coordinator, job, ledger, recalls):
        monkeypatch.setattr(module, "WINDOW", WINDOW)
    monkeypatch.setattr(txn_coordinator, "_WINDOWS", 1)
    monkeypatch.setattr(safe_levels, "KEYS_AT_ONCE", WINDOW)


def with_jobs(*racks: list[int]) -> tuple[Cluster, Client]:
    """Return a cluster with jobs, and a client of another node than the transaction coordinator."""
    cluster = started(*racks)
    for node in cluster.simulation.nodes.values():
        node.set_script_speed(0)  # otherwise a simulated script ends at its first look at the clock
    client = cluster.client(next(name for name in cluster.names if name != cluster.txn_coordinator), QUORUM)
    client(*[f"SET job:{at} 1" for at in range(JOBS)], ["RPUSH", "jobs", *map(str, range(JOBS))])
    return cluster, client


def test_each_participant_locks_very_many_keys_in_the_order_of_their_slots(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(txn_coordinator, "_WINDOWS", 4)
    _, client = with_jobs([2, 2, 2])
    call, slots, turns = Post.call, dict[object, list[int]](), list[object]()

    def noting(post: Post, replica_set: Any, sent: Any, answer: Any) -> None:
        if isinstance(sent, LockKeys):
            slots.setdefault(replica_set, []).extend(map(post.roster.store.slot_of, sent.keys))
            turns.append(replica_set)
        call(post, replica_set, sent, answer)

    monkeypatch.setattr(Post, "call", noting)
    assert client(["DEL", *[f"job:{at}" for at in range(JOBS)]]) == JOBS
    assert len({*turns[: len(slots)]}) == len(slots) > 1, "all participants begin at once"
    assert [sorted(found) for found in slots.values()] == [*slots.values()]


@pytest.mark.thorough
@pytest.mark.parametrize("racks", [[2, 2, 2], [1] * 5])
def test_script_locks_keys_for_longer_than_any_timeout_while_others_are_served(
    racks: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, client = with_jobs(racks)
    simulation, call, locked = cluster.simulation, Post.call, list[bytes]()

    def slowly(
        post: Post, replica_set: object, sent: LockKeys | Apply | UnlockKeys | Recall, answer: object
    ) -> None:
        assert isinstance(sent, Recall) or len(sent.keys) <= 3 * WINDOW
        is_slow = isinstance(sent, LockKeys) and sent.keys[0].startswith(b"job:")
        locked.extend(sent.keys if is_slow else ())
        node = simulation.nodes[post.roster.node.name]
        simulation.timeline.after(
            0.4 * is_slow, lambda: node.turn(lambda: call(post, replica_set, sent, answer))
        )  # type: ignore[arg-type]

    monkeypatch.setattr(Post, "call", slowly)
    began_s, simulation.notes[:] = simulation.timeline.now_s, []
    replies = client.send(CLEAN)
    simulation.run_for(3.5)
    other = cluster.client(level=QUORUM)
    assert other("MULTI", "INCR events", "INCR $a", "EXEC") == [1, 1]
    assert (other("INCR events"), other("DBSIZE"), replies) == (2, JOBS + 3, [])

    cluster.run_until(lambda: replies, 10)
    assert simulation.timeline.now_s > began_s + 5
    assert (replies, cluster.count("trials") <= 3, len(locked)) == ([JOBS], True, 2 * JOBS)
    cluster.run_until(lambda: not cluster.has_locks)
    assert other.all(EXISTS, "GET events") == [0, b"3"]
    assert [note for note in simulation.notes if "peer.down" in note] == []


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_script_ends_with_the_connection_once_its_first_deadline_has_passed(level: str) -> None:
    """At a quorum level, its client's node sends it again."""
    cluster, client = with_jobs([1, 1, 1])
    client(f"DYNO_CONFIG:CONN_CONSISTENCY {level}")
    network, node = cluster.simulation.network, cluster.simulation.nodes[cluster.txn_coordinator]
    network.delay_min_s = network.delay_max_s = 0.04
    replies = client.send(CLEAN)
    cluster.run_until(lambda: cluster.count("locked") > 2 * JOBS - WINDOW)
    (acceptor,) = [
        one for one in node.coordinator.roster.acceptors if one.peer.name == client.connection.node.name
    ]
    node.turn(lambda: acceptor.pipe.close("for the test"))

    cluster.run_until(lambda: not cluster.has_locks, 15)
    left = cluster.client(cluster.txn_coordinator)("LLEN jobs")
    assert left == JOBS if level == "DC_ONE" else (left, replies) == (0, [JOBS])


def holding_locks(cluster: Cluster, name: str) -> Callable[[], None]:
    """Keep a transaction coordinator busy, and waiting for its own keys. Return what locks them."""
    node = cluster.simulation.nodes[name]
    post = node.coordinator.router.locks.txn_coordinator.post
    lock_keys, held = post._listeners[LockKeys], list[tuple[LockKeys, Reply]]()
    post._listeners[LockKeys] = lambda *call: held.append(call)
    post._busy_s = inf  # as while another request collects keys

    def release() -> None:
        post._listeners[LockKeys] = lock_keys
        assert held
        node.turn(lambda: [lock_keys(*call) for call in held])
        cluster.simulation.run_for(0.5)

    return release


def cut(cluster: Cluster, *names: str) -> None:
    cluster.simulation.forbid_tunnels()
    for one, other in permutations(names):
        cluster.simulation.network.cut(one, other)


def test_request_does_not_start_after_its_client_got_unknown() -> None:
    cluster = started()
    client, release = cluster.client(level=QUORUM), holding_locks(cluster, cluster.txn_coordinator)
    replies = client.send("MSETNX $b 1 $c 1")
    cluster.simulation.run_for(2.5)
    assert replies == []

    cut(cluster, cluster.txn_coordinator, client.connection.node.name)
    cluster.run_until(lambda: replies)
    release()
    assert replies[0].startswith("UNKNOWN")
    assert cluster.client(cluster.txn_coordinator, QUORUM)("EXISTS $c") == 0


def test_forwarded_request_never_starts_after_its_error() -> None:
    cluster = started()
    first, second, third = cluster.simulation.nodes[
        cluster.txn_coordinator
    ].coordinator.router.locks.txn_coordinator._replica_set.local_names
    (key,) = [key for key in cluster.keys if cluster.primary(cluster.keys[key]) == second]
    cut(cluster, first, third)
    cluster.simulation.run_for(3)

    client, release = cluster.client(third, QUORUM), holding_locks(cluster, first)
    assert client(f"MSETNX {key} 1 $c 1").startswith(("UNKNOWN", "NOREPLICAS"))
    release()
    assert cluster.client(first, QUORUM)("EXISTS $c") == 0


def test_former_transaction_coordinator_returns_a_request_with_an_extended_deadline() -> None:
    cluster = started()
    simulation = cluster.simulation
    first, second, third = simulation.nodes[
        cluster.txn_coordinator
    ].coordinator.router.locks.txn_coordinator._replica_set.local_names
    simulation.crash(first)
    simulation.run_for(0.5)
    holding_locks(cluster, second)
    replies = cluster.client(third, QUORUM).send("MSETNX $a 1 $b 1 $c 1")
    simulation.run_for(2.5)
    (waiting,) = simulation.nodes[second].coordinator.router.locks.txn_coordinator._queue
    assert isinstance(waiting, job.Job)
    waiting.lanes = Lanes(is_of_peer=True)  # as at a second attempt, which may be passed on

    simulation.restart(first)
    queue = simulation.nodes[first].coordinator.router.locks.txn_coordinator
    cluster.run_until(lambda: queue._queue or replies)
    assert waiting.name not in [one.name for one in queue._queue if isinstance(one, job.Job)]


@pytest.mark.parametrize(("left_s", "runs"), [(2.9, 0), (4.0, 1)])
def test_busy_transaction_coordinator_obeys_the_deadline_of_the_client(left_s: float, runs: int) -> None:
    cluster = started()
    client, release = cluster.client(level=QUORUM), holding_locks(cluster, cluster.txn_coordinator)
    client(f"DYNO_CONFIG:CONN_DEADLINE {client('DYNO_CONFIG:CONN_DEADLINE') + 1000 * left_s:.0f}")
    client.send("MSETNX $b 1 $c 1")
    cluster.simulation.run_for(3)
    release()
    assert cluster.client(cluster.txn_coordinator, QUORUM)("EXISTS $c") == runs


@pytest.mark.parametrize(("request_", "locks"), [(CLEAN, JOBS), (["MSETNX", *map(str, range(4 * JOBS))], 0)])
def test_request_on_too_many_keys_is_refused_before_it_exceeds_the_limit(
    request_: list[str], locks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (txn_coordinator, job, copies):
        monkeypatch.setattr(module, "KEYS_MAX", JOBS)
    cluster, client = with_jobs([1, 1, 1])
    assert "needs more; nothing was written" in client(request_)
    assert cluster.count("locked") <= locks
    assert client.all(EXISTS, "DBSIZE") == [JOBS + 1] * 2


def test_script_whose_locks_take_too_long_fails_and_writes_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(job, "_ROUNDS_MAX", 0.5)
    cluster, client = with_jobs([1, 1, 1])
    network = cluster.simulation.network
    network.delay_min_s = network.delay_max_s = 0.08
    assert "takes too long" in client(CLEAN)
    cluster.run_until(lambda: not cluster.has_locks, 15)
    assert client(EXISTS) == JOBS + 1


def test_undoing_many_writes_reads_the_clock_that_sends_heartbeats(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(undo, "_KEYS_A_LOOK", 10)
    keyspace, looks = started([1]).simulation.nodes["d1r1n1"].coordinator.keyspace, list[None]()
    keyspace.scripts.clock = lambda: looks.append(None)
    writes = undo.Undo(keyspace)
    writes.keep([b"%d" % at for at in range(50)])
    writes.roll_back()
    assert len(looks) == 5


def test_long_script_whose_keys_cannot_be_locked_in_time_gets_noreplicas(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    cluster = started()
    simulation, node = cluster.simulation, cluster.simulation.nodes[cluster.txn_coordinator]

    def look() -> float:
        node.keep_busy(0.1 + 1e-3)
        simulation.run_for(0.1)
        return simulation.timeline.now_s

    def call(post: Post, replica_set: ReplicaSet, call: Any, answer: Callable[[Any], None]) -> None:
        if cluster.keys["$c"] in call.keys:
            post.roster.turn.soon(lambda: answer(None))
        else:
            send_call(post, replica_set, call, answer)

    send_call = Post.call
    monkeypatch.setattr(Post, "call", call)
    node.front.scripts.clock = ScriptClock(
        node.coordinator.roster, look, lambda: simulation.timeline.now_s
    ).read
    client = cluster.client(next(name for name in cluster.names if name != node.name))
    # A node on a busy machine waits longer, and so gets the transaction coordinator's error.
    post = client.connection.node.coordinator.router.locks.txn_coordinator.post
    post.deadlines.request_timeout_s += 0.5
    script = "for i = 1, 30000 do end return redis.call('INCR', ARGV[1])"

    replies = client.send(["EVAL", script, "2", "$a", "$b", "$c"])
    for _ in range(100):
        simulation.run_for(0.1)

    assert [reply.split()[0] for reply in replies] == ["NOREPLICAS"]
