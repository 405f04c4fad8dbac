"""A pipeline keeps the order that a connection would, and commands on several keys stay whole."""

from collections.abc import Callable
from contextlib import suppress
from itertools import count
from typing import Any

import pytest
import redis

from trio_dynomite.client import errors, rounds
from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.client.testing import FakeCluster

pytestmark = pytest.mark.slow

PUSH = "return redis.call('LPUSH', KEYS[1], 17)"


def key_of(cluster: FakeCluster, db: Any, node: str) -> str:
    """A key of which this node is the primary."""
    db.ping()
    return next(key for key in map("k{}".format, count()) if db.where(key)[0] == cluster.addresses[node])


def calls(cluster: FakeCluster, command: str) -> int:
    """How often the nodes have got a command from their clients."""
    total = 0
    for address in cluster.addresses.values():
        with redis.Redis(*address) as node:
            total += node.info("commandstats").get(f"cmdstat_{command}", {"calls": 0})["calls"]
    return total


@pytest.mark.parametrize(
    "enqueue",
    [lambda queue, key: queue.lpush(key, 17), lambda queue, key: queue.eval(PUSH, 1, key)],
    ids=["push", "script"],
)
def test_job_does_not_overtake_its_data(cluster: FakeCluster, db: Any, enqueue: Callable[..., Any]) -> None:
    job, jobs = key_of(cluster, db, "node1"), key_of(cluster, db, "node2")
    cluster.pause("node1")
    with suppress(errors.ConnectionError):
        enqueue(db.at("DC_QUORUM", timeout=0.3).pipeline().hset(job, "to", "ada"), jobs).execute()
    assert db.llen(jobs) == 0 or db.exists(job)


def test_push_behind_a_failed_write_is_skipped_also_after_a_blocking_command(
    cluster: FakeCluster, db: Any
) -> None:
    job = key_of(cluster, db, "node1")
    cluster.lose_answers("node1", "HSET")
    queue = db.pipeline().hset(job, "to", "ada").blpop("other", 0.01).lpush("jobs", 17)
    written, *others = queue.execute(raise_on_error=False)
    assert isinstance(written, errors.OutcomeUnknown)
    assert ([str(error).split()[0] for error in others], db.llen("jobs")) == (["SKIPPED"] * 2, 0)


def test_independent_commands_still_go_to_their_primaries(cluster: FakeCluster, db: Any) -> None:
    first, second = key_of(cluster, db, "node1"), key_of(cluster, db, "node2")
    cluster.lose_answers("node1", "LPUSH")
    replies = db.pipeline().lpush(first, 1).lpush(second, 2).execute(raise_on_error=False)
    assert (type(replies[0]), replies[1]) == (errors.OutcomeUnknown, 1)


@pytest.mark.parametrize("rights", [[], ["+info"]], ids=["without INFO", "with INFO"])
def test_command_on_several_keys_is_one_request(cluster: FakeCluster, db: Any, rights: list[str]) -> None:
    commands = ["+@read", "+@write", "+cluster|slots", *rights]
    db.acl_setuser("app", enabled=True, passwords="+pw", keys="*", commands=commands, reset=True)
    keys = [key_of(cluster, db, node) for node in cluster.addresses]
    with Dynomite.from_url(cluster.url, username="app", password="pw", timeout=60) as app:
        assert app.mset(dict.fromkeys(keys, "v"))
        assert app.pipeline().mget(keys).delete(*keys).execute() == [[b"v"] * 3, 3]
    assert [calls(cluster, command) for command in ("mset", "mget", "del")] == [1, 1, 1]


def test_many_jobs_go_straight_to_their_primaries(cluster: FakeCluster, db: Any) -> None:
    queue = db.at("DC_QUORUM").pipeline()
    for job in range(100):
        queue.hset(f"job:{job}", "to", "ada").rpush("jobs", job)
    replies = queue.llen("jobs").execute()
    assert replies == [reply for job in range(100) for reply in (1, job + 1)] + [100]
    for address in cluster.addresses.values():
        with redis.Redis(*address) as node:
            assert 0 < node.info("commandstats")["cmdstat_hset"]["calls"] < 100


def test_of_many_jobs_none_behind_a_failed_write_is_enqueued(cluster: FakeCluster, db: Any) -> None:
    first, second = key_of(cluster, db, "node1"), key_of(cluster, db, "node2")
    cluster.lose_answers("node2", "HSET")
    queue = db.pipeline()
    for job in range(40):
        queue.hset(second if job == 30 else first, job, "ada").rpush("jobs", job)
    pushed = queue.execute(raise_on_error=False)[1::2]
    assert pushed[:30] == [*range(1, 31)]
    assert ({str(error).split()[0] for error in pushed[30:]}, db.llen("jobs")) == ({"SKIPPED"}, 30)


def test_long_pipeline_through_one_node_ends_at_a_failure(cluster: FakeCluster, db: Any) -> None:
    key = key_of(cluster, db, "node1")
    cluster.lose_answers("node1", "MSET")
    queue = db.pipeline().mset({key: 0, "other": 0})
    for _ in range(300):
        queue.incr(key)
    replies = queue.execute(raise_on_error=False)
    assert isinstance(replies[0], errors.OutcomeUnknown)
    assert {str(error).split()[0] for error in replies[200:]} == {"SKIPPED"}


@pytest.mark.parametrize(
    ("total", "size", "in_first"), [(1003, 1, 1000), (7, 300_000, 4)], ids=["many", "large"]
)
def test_long_pipeline_goes_in_rounds(
    cluster: FakeCluster, db: Any, total: int, size: int, in_first: int
) -> None:
    def appended(key: str) -> list[Any]:
        queue = db.pipeline()
        for _ in range(total):
            queue.append(key, b"x" * size)
        return list(queue.execute(raise_on_error=False))

    assert appended("whole") == [size * (at + 1) for at in range(total)]
    key = key_of(cluster, db, "node1")
    cluster.lose_answers("node1", "APPEND")
    assert [str(reply).startswith("SKIPPED") for reply in appended(key)].index(True) == in_first


def test_rounds_follow_the_pace_of_the_cluster() -> None:
    whole = dict.fromkeys(range(1000), (COMMANDS["del"], 0, b"DEL a b"))
    parts, sizes = rounds.Rounds([whole], is_at_one_node=True), []
    for part, share in zip(parts, [0.01] * 5 + [0.07] + [0.5] * 9, strict=False):
        sizes.append(len(part))
        parts.note(share)
    assert sizes == [8, 16, 32, 64, 80, 80, 80, 40, 20, 10, 5, 3, 2, 1, 1]


@pytest.mark.parametrize("how", ["alone", "pipeline", "transaction"])
def test_request_with_many_keys_gets_more_time(cluster: FakeCluster, db: Any, how: str) -> None:
    keys = [key_of(cluster, db, "node1")] * 29_999
    view = db.at(timeout=0.1)
    queue = view.pipeline(transaction=how == "transaction").delete(*keys)
    assert db.pipeline().set(keys[0], 1).exists(*keys).execute() == [True, len(keys)]
    cluster.pause("node1")
    with pytest.raises(errors.ConnectionError, match=r"within 0\.3 s"):
        view.delete(*keys) if how == "alone" else queue.execute()
