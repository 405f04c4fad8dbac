"""What a push or a message announces can be read: it waits for the earlier writes of its connection."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED, ErrorReply, SimClient
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster, datacenter_of

HERE, SLOW, THIRD = "a1", "b1", "c1"
ONE, EVERYWHERE = "DC_ONE", "DC_EACH_SAFE_QUORUM"
STORES = [
    "SET JOB 1",
    "HSET JOB f 1",
    "MSET JOB 1 other 1",
    "MULTI; SET JOB 1; EXEC",
    "EVAL redis.call('SET',KEYS[1],1) 1 JOB",
]
TWO_KINDS = "MULTI; ZADD {QUEUE}:due 1 x; RPUSH QUEUE x; EXEC"
ANNOUNCEMENTS = {
    "RPUSH QUEUE x": "BLPOP QUEUE 0",
    "ZADD QUEUE 1 x": "BZPOPMIN QUEUE 0",
    "XADD QUEUE * f v": "XREAD BLOCK 0 STREAMS QUEUE $",
    "MULTI; RPUSH QUEUE x; EXEC": "BLPOP QUEUE 0",
    TWO_KINDS: "BLPOP QUEUE 0",
    "EVAL redis.call('rpush',KEYS[1],1) 1 QUEUE": "BLPOP QUEUE 0",
    "EVAL redis.call(ARGV[1],KEYS[1],1) 1 QUEUE RPUSH": "BLPOP QUEUE 0",
    "PUBLISH QUEUE x": "SUBSCRIBE QUEUE",
    "MULTI; PUBLISH QUEUE x; EXEC": "SUBSCRIBE QUEUE",
}
WRITE_AND_PUBLISH = "EVAL redis.call('SET',KEYS[1],1)redis.call('PUBLISH',ARGV[1],1) 1 JOB QUEUE"
CROSS_SHARD = "EVAL redis.call('MSET',KEYS[1],1,KEYS[2],1)redis.call('PUBLISH',ARGV[1],1) 2 JOB OTHER QUEUE"
TWO_CROSS_SHARD = (
    "EVAL redis.call('MSET',unpack(KEYS)) 4 JOB JOB OTHER OTHER;"
    " EVAL redis.call('PUBLISH',ARGV[1],1) 2 OTHER THIRD QUEUE"
)


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def cluster(request: pytest.FixtureRequest) -> SimCluster:
    made = SimCluster.started(uses_core=request.param)
    made.wait(0.5)
    return made


@pytest.fixture
def native_cluster() -> SimCluster:
    return SimCluster.started()


def send(client: SimClient, text: str, job: str, queue: str = "news") -> list[Any]:
    return client.send(*text.replace("JOB", job).replace("QUEUE", queue).split(";"))


def worker(
    cluster: SimCluster, node: str, job: str, waits: str = "SUBSCRIBE news", level: str = ONE
) -> list[int]:
    """Start a client that looks for the job whenever it is announced. The list gets what it finds."""
    client, found = cluster.connect(node, ONE), list[int]()

    def look(message: Any, is_push: bool) -> None:
        if message is not DISCONNECTED and (not is_push or "message" in message):
            cluster.connect(node, level).send(f"EXISTS {job}", then=found.extend)

    client.ask("HELLO 3")
    client.on_message = look
    client.send(waits)
    cluster.wait(0.03)
    return found


def words_of(replies: list[Any]) -> list[str]:
    """Return the word of each error, and "" for other replies."""
    texts = [reply if isinstance(reply, ErrorReply) else "" for reply in replies]
    return [text.removeprefix("EXECABORT Transaction discarded because of: ").split(" ")[0] for text in texts]


def failures(cluster: SimCluster) -> float:
    words = ("NOREPLICAS", "UNKNOWN", "TIMEOUT", "OVERLOADED")
    return sum([cluster.metric(HERE, f'failed_total{{error="{word}"}}') for word in words])


# What waits, and what does not


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
def test_an_announcement_waits_for_a_write_to_a_slow_primary(cluster: SimCluster, level: str) -> None:
    cluster.delay(HERE, SLOW, 0.02, is_one_way=True)
    cases = [(store, push, HERE) for store in STORES for push in ANNOUNCEMENTS]
    cases += [(STORES[0], push, THIRD) for push in ANNOUNCEMENTS] + [("ZADD JOB 1 x", "RPUSH QUEUE x", THIRD)]
    cases += [("ZADD JOB 1 x", TWO_KINDS, primary) for primary in (HERE, THIRD)]
    for number, (store, push, primary) in enumerate(cases):
        job, queue = cluster.key_of(SLOW, f"job{number}:"), cluster.key_of(primary, f"queue{number}:")
        found = worker(cluster, HERE, job, ANNOUNCEMENTS[push].replace("QUEUE", queue))

        send(cluster.connect(HERE, level), f"{store}; {push}", job, queue)
        cluster.wait(0.1)

        assert found == [1], (store, push, primary)


@pytest.mark.parametrize(
    "text",
    [
        "RPUSH JOB x; LPUSH QUEUE x",
        "SET JOB 1; HSET QUEUE f v",
        "SET JOB 1; EVAL redis.call('SET',KEYS[1],1) 1 QUEUE",
    ],
)
def test_ordinary_writes_and_a_push_after_a_push_do_not_wait_for_earlier_writes(
    cluster: SimCluster, text: str
) -> None:
    job, queue = cluster.key_of(SLOW, "job"), cluster.key_of(THIRD, "queue")
    # The core leaves a script's first EVAL to Python, which begins after the earlier replies.
    send(cluster.connect(HERE, ONE), text, "other", "{other}2")
    cluster.wait(0.1)
    cluster.pause(SLOW)

    send(cluster.connect(HERE, ONE), text, job, queue)
    cluster.wait(0.05)

    assert cluster.ask(THIRD, f"EXISTS {queue}", level=ONE) == 1


SHAPES = [
    "RPUSH QUEUE JOB; HSET JOB g v",
    "RPUSH QUEUE JOB; LTRIM QUEUE -99 -1",
    "RPUSH QUEUE JOB; LLEN QUEUE",
    "ZADD due 1 JOB; RPUSH QUEUE JOB",
    "RPUSH QUEUE JOB; PUBLISH news JOB",
    "RPUSH QUEUE JOB; RPUSH other JOB",
]


def many_jobs(cluster: SimCluster, shape: str) -> tuple[list[str], str, list[str]]:
    jobs, queue = [cluster.key_of(SLOW, f"job{at}:") for at in range(60)], cluster.key_of(THIRD, "queue")
    turns = [f"HSET JOB f v; {shape}".replace("JOB", job).replace("QUEUE", queue) for job in jobs]
    return jobs, queue, "; ".join(turns).split("; ")


@pytest.mark.sampled
@pytest.mark.parametrize("shape", SHAPES)
def test_a_long_pipeline_of_jobs_takes_no_round_trip_for_each(cluster: SimCluster, shape: str) -> None:
    jobs, queue, requests = many_jobs(cluster, shape)
    cluster.delay(HERE, SLOW, 0.02, is_one_way=True)

    replies = cluster.connect(HERE, QUORUM).send(*requests)
    cluster.wait(20 * 0.02)

    assert (replies[::3], replies[1::3] if shape[0] == "R" else replies[2::3]) == ([1] * 60, [*range(1, 61)])
    assert cluster.ask(THIRD, f"LRANGE {queue} 0 -1", level=QUORUM) == jobs


@pytest.mark.sampled
@pytest.mark.parametrize("after_s", [0.05, 0.1, 0.15, 0.2])
def test_no_job_of_a_long_pipeline_is_announced_without_its_data(cluster: SimCluster, after_s: float) -> None:
    jobs, queue, requests = many_jobs(cluster, SHAPES[3])
    cluster.delay(HERE, SLOW, 0.02, is_one_way=True)

    replies = cluster.connect(HERE, QUORUM).send(*requests)
    cluster.wait(after_s)
    cluster.kill(SLOW)
    cluster.wait(8)

    assert words_of(replies) == [""] * len(requests)
    assert cluster.ask(THIRD, f"LRANGE {queue} 0 -1", level=QUORUM) == jobs
    assert cluster.ask(THIRD, f"EXISTS {' '.join(jobs)}", level=QUORUM) == 60


def test_a_long_pipeline_still_reads_and_deletes_on_full_nodes(cluster: SimCluster) -> None:
    jobs = [f"job{at}" for at in range(40)]
    cluster.ask_each(HERE, [f"HSET {job} f v" for job in [*jobs, *range(50)]])
    for node in (HERE, SLOW, THIRD):
        cluster.ask(node, "CONFIG SET maxmemory 1")
    cluster.wait(1)

    replies = cluster.connect(HERE, QUORUM).pipeline(
        *[one for job in jobs for one in (f"DEL {job}", f"ZADD due 1 {job}", f"RPUSH done {job}", "HGET 7 f")]
    )

    assert (replies[::4], words_of(replies[2::4]), replies[3::4]) == ([1] * 40, ["OOM"] * 40, ["v"] * 40)


@pytest.mark.parametrize("primary", [HERE, SLOW])
def test_scripts_that_push_to_declared_keys_of_one_primary_share_a_round_trip(
    native_cluster: SimCluster, primary: str
) -> None:
    cluster, client = native_cluster, native_cluster.connect(HERE, QUORUM)
    script = ["EVAL", "return redis.call('RPUSH', KEYS[1], 1)", "1", cluster.key_of(primary, "queue")]
    client.ask(script)
    cluster.delay(HERE, f"{SLOW} {THIRD}", 0.02, is_one_way=True)

    replies = client.send(*[script] * 10)
    cluster.wait(0.06)

    assert replies == list(range(2, 12))


def test_only_the_pushes_behind_a_failed_write_are_skipped(cluster: SimCluster) -> None:
    jobs = [cluster.key_of(node, f"job{at}:") for at, node in enumerate((THIRD, SLOW, THIRD))]
    queue = cluster.key_of(HERE, "queue")
    cluster.pause(SLOW)

    turns = [one for job in jobs for one in (f"HSET {job} f v", f"RPUSH {queue} {job}")]
    replies = cluster.connect(HERE, ONE).pipeline(*turns)

    assert words_of(replies) == ["", "", "UNKNOWN", "SKIPPED", "", "SKIPPED"]
    assert cluster.ask(HERE, f"LRANGE {queue} 0 -1", level=ONE) == jobs[:1]


def test_native_core_runs_a_push_that_has_waited_for_an_earlier_write(native_cluster: SimCluster) -> None:
    cluster = native_cluster
    job, queue = cluster.key_of(SLOW, "job"), cluster.key_of(HERE, "queue")
    cluster.pause(SLOW)

    replies = send(cluster.connect(HERE, ONE), "HSET JOB f v; RPUSH QUEUE x", job, queue)

    cluster.wait(0.2)
    assert queue not in cluster.stored_keys(HERE)
    cluster.resume(SLOW)
    cluster.wait(0.1)
    assert (replies, cluster.info(HERE)["native_commands_processed"]) == ([1, 1], "2")


@pytest.mark.parametrize("push", ["XADD QUEUE * f v", "EVAL redis.call('xadd',KEYS[1],'*',1,1) 1 QUEUE"])
def test_an_entry_from_the_primary_is_not_read_before_this_nodes_copy_has_the_earlier_writes(
    cluster: SimCluster, push: str
) -> None:
    job, client = cluster.key_of(SLOW, "job"), cluster.connect(HERE, ONE)
    send(client, push, job, f"{{{job}}}:other")
    cluster.wait(0.1)
    cluster.delay(f"{HERE} {THIRD}", SLOW, 0.02, is_one_way=True)

    send(client, f"SET JOB 1; {push}", job, f"{{{job}}}")
    cluster.after(0.015, lambda: cluster.connect(SLOW, ONE).send(f"SET {{{job}}}:busy 1"))  # holds them back
    found = worker(cluster, HERE, job, f"XREAD BLOCK 0 STREAMS {{{job}}} 0")
    cluster.wait(0.3)

    assert found == [1]


def test_pushes_do_not_wait_for_writes_to_their_own_shard(cluster: SimCluster) -> None:
    text = "; ".join(["HSET JOB f v; RPUSH {JOB} x"] * 100)

    replies = send(cluster.connect(HERE), text, cluster.key_of(SLOW, "job"))
    cluster.wait(0.05)

    assert len(replies) == 200


def test_a_node_without_a_copy_reads_its_own_writes_at_the_primary_for_a_while() -> None:
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2")
    job = cluster.key_of(SLOW, "job")
    _, *copies = replicas = cluster.replicas(SLOW, job)
    client = cluster.connect(next(node for node in ("a1", "a2") if node not in replicas), ONE)
    cluster.delay(SLOW, " ".join(copies), 0.2, is_one_way=True)

    assert [client.ask(f"SET {job} 1"), client.ask(f"GET {job}")] == ["OK", "1"]

    cluster.wait(2.5)
    cluster.pause(SLOW)
    assert client.ask(f"GET {job}", within_s=0.05) == "1"


# Messages of scripts


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM, EVERYWHERE])
def test_the_message_of_a_script_follows_its_write_to_every_node(level: str) -> None:
    cluster = SimCluster.started("a1 a2 b1 b2 c1 c2")
    job = cluster.key_of(SLOW, "job")
    found = [worker(cluster, node, job) for node in cluster.nodes]
    cluster.delay(SLOW, "a1 c2", 0.05, is_one_way=True)
    cluster.ask(SLOW, f"SET {{{job}}} holds-the-next-batch-back", level=ONE)

    send(cluster.connect(SLOW, level), WRITE_AND_PUBLISH, job)
    cluster.wait(0.3)

    assert found == [[1]] * 6


def publish_everywhere(cluster: SimCluster, text: str, job: str) -> list[Any]:
    text = text.replace("OTHER", cluster.key_of(HERE, "a")).replace("THIRD", cluster.key_of(THIRD, "b"))
    replies = send(cluster.connect(SLOW, EVERYWHERE), text, job)
    cluster.wait(3)
    return replies


@pytest.mark.thorough
@pytest.mark.parametrize("text", [WRITE_AND_PUBLISH, CROSS_SHARD, TWO_CROSS_SHARD])
def test_a_message_waits_for_other_datacenters_at_the_highest_level(text: str) -> None:
    cluster = SimCluster.started("a1 b1 c1 x1 x2 y1 y2")
    job = cluster.key_of(SLOW, "job")
    found = [
        worker(cluster, node, job, level=QUORUM) for node in cluster.nodes if datacenter_of(node) == "dc2"
    ]
    cluster.wait(0.3)
    cluster.delay(SLOW, " ".join(cluster.replicas("x1", job)), 0.15, is_one_way=True)

    assert set(publish_everywhere(cluster, text, job)) == {None}
    assert found == [[1]] * 4


@pytest.mark.parametrize("text", [WRITE_AND_PUBLISH, CROSS_SHARD])
def test_a_message_is_dropped_if_another_datacenter_does_not_answer(text: str) -> None:
    cluster = SimCluster.started("a1 b1 c1 x1 y1")
    job = cluster.key_of(SLOW, "job")
    found = worker(cluster, HERE, job)
    cluster.wait(0.3)
    cluster.isolate("x1 y1")

    assert words_of(publish_everywhere(cluster, text, job)) == ["UNKNOWN"]
    assert found == []


def test_messages_of_scripts_and_commands_keep_their_order(cluster: SimCluster) -> None:
    subscriber = cluster.connect(THIRD, ONE)
    subscriber.send("HELLO 3", "SUBSCRIBE news")
    cluster.wait(0.03)

    text = f"{WRITE_AND_PUBLISH}; PUBLISH QUEUE 2; {WRITE_AND_PUBLISH}"
    send(cluster.connect(HERE, ONE), text, cluster.key_of(HERE, "job"))
    cluster.wait(0.05)

    assert [push[2] for push in subscriber.pushed[1:]] == ["1", "2", "1"]


def test_a_script_without_a_quorum_publishes_nothing(cluster: SimCluster) -> None:
    job = cluster.key_of(HERE, "job")
    found = worker(cluster, HERE, job)
    cluster.isolate(HERE)

    replies = send(cluster.connect(HERE), WRITE_AND_PUBLISH, job)
    cluster.wait(3)
    cluster.heal()
    cluster.wait(2)

    assert (words_of(replies), found) == (["UNKNOWN"], [])
    found = worker(cluster, HERE, job)
    send(cluster.connect(HERE), WRITE_AND_PUBLISH, job)
    cluster.wait(0.1)
    assert found == [1]


# After a failed write


@pytest.mark.parametrize(
    "store", [*STORES, "GET JOB; SET QUEUE:x 1; SET JOB 1", "CLIENT REPLY SKIP; SET JOB 1"]
)
def test_pushes_and_publishes_behind_an_unknown_write_are_refused(cluster: SimCluster, store: str) -> None:
    job, queue = cluster.key_of(SLOW, "job"), cluster.key_of(HERE, "queue")
    found = worker(cluster, HERE, job, f"SUBSCRIBE {queue}")
    clients = {push: cluster.connect(HERE, ONE) for push in ANNOUNCEMENTS}
    replies = {push: list[Any]() for push in ANNOUNCEMENTS}
    cluster.pause(SLOW)

    for push, client in clients.items():
        client.on_message = lambda reply, _, heard=replies[push]: heard.append(reply)
        send(client, f"{store}; {push}", job, queue)
    cluster.wait(0.1)
    for push, client in clients.items():
        send(client, f"SET {{QUEUE}}:other 1; {push}", job, queue)
    cluster.wait(5)

    assert found == []
    assert cluster.ask(HERE, f"EXISTS {queue}", level=ONE) == 0
    for push, client in clients.items():
        assert words_of(replies[push]).count("SKIPPED") == 2, (push, replies[push])
        send(client, f"DEL QUEUE; {push}", job, queue)
        cluster.wait(0.1)
        assert words_of(replies[push])[-1] == "", push


@pytest.mark.sampled
@pytest.mark.parametrize("level", [ONE, QUORUM])
@pytest.mark.parametrize("gap_s", [0, 0.5, 1.2, 1.9])
def test_a_push_does_not_outlive_a_write_to_its_own_primary(
    cluster: SimCluster, level: str, gap_s: float
) -> None:
    job, client = cluster.key_of(SLOW, "job"), cluster.connect(HERE, level)
    cluster.pause(SLOW)
    cluster.wait(0.9)

    if gap_s:
        send(client, "SET JOB 1", job)
        cluster.wait(gap_s)
    send(client, "RPUSH {JOB} x" if gap_s else "SET JOB 1; RPUSH {JOB} x", job)
    cluster.wait(4)

    # At a quorum level, the write is sent again.
    assert cluster.ask(HERE, f"EXISTS {job} {{{job}}}") == (0 if level == ONE else 2)


@pytest.mark.parametrize("is_noticed", [False, True])
@pytest.mark.parametrize("first", ["DBSIZE", "GET JOB; KEYS *", "PING; DBSIZE", "FLUSHALL"])
def test_a_transaction_in_steps_announces_no_failed_write(
    cluster: SimCluster, first: str, is_noticed: bool
) -> None:
    job, client = cluster.key_of(HERE, "job"), cluster.connect(HERE, None)
    found = worker(cluster, HERE, job)
    client.ask("CLIENT SETINFO LIB-NAME trio-dynomite")  # a node that is cut off sends other clients away
    assert client.ask(f"CONFIG SET read-consistency {ONE} write-consistency {QUORUM}") == "OK"
    cluster.isolate(HERE)
    cluster.wait(4 * is_noticed)

    text = f"MULTI; {first}; SET JOB 1; PUBLISH QUEUE x; EXEC; PUBLISH QUEUE x"
    replies = send(client, text, job)
    cluster.wait_until(lambda: len(replies) > text.count(";"))
    cluster.wait(0.1)

    assert (found, words_of(replies)[-1]) == ([], "SKIPPED")
    assert failures(cluster)


@pytest.mark.parametrize("first", ["PING", "CLIENT SETNAME a"])
def test_a_message_behind_writes_that_get_unknown_together_is_refused(
    cluster: SimCluster, first: str
) -> None:
    cluster.isolate(HERE)

    text = f"{first}; SET JOB 1; SET {{JOB}}:2 1; PUBLISH QUEUE x"
    replies = send(cluster.connect(HERE), text, cluster.key_of(HERE, "job"))
    cluster.wait(3)

    assert words_of(replies) == ["", "UNKNOWN", "UNKNOWN", "SKIPPED"]
    assert cluster.metric(HERE, 'failed_total{error="UNKNOWN"}') == 2


def test_a_message_behind_a_write_that_fails_immediately_is_refused(cluster: SimCluster) -> None:
    job = cluster.key_of(HERE, "job")
    cluster.kill(f"{SLOW} {THIRD}")
    cluster.wait(6)

    for store in [*STORES, "DYNO_CONFIG:CONN_DEADLINE 1; SET JOB 1"]:
        client = cluster.connect(HERE)
        *_, failed, behind, pong = words_of(
            client.pipeline(*f"{store}; PUBLISH news x; PING".replace("JOB", job).split(";"))
        )
        cluster.wait(0.1)

        assert failed in ("NOREPLICAS", "LATE"), store
        assert (behind, pong, client.ask("PUBLISH news x")) == ("SKIPPED", "", 0), store


@pytest.mark.parametrize("behind", ["", "; PUBLISH QUEUE x"])
def test_native_core_runs_a_push_that_is_sent_after_an_unknown_reply(
    native_cluster: SimCluster, behind: str
) -> None:
    cluster = native_cluster
    client = cluster.connect(HERE, ONE)
    cluster.pause(SLOW)
    replies = send(client, f"SET JOB 1{behind}", cluster.key_of(SLOW, "job"))
    cluster.wait(5)

    assert client.ask(f"RPUSH {cluster.key_of(HERE)} x") == 1

    assert (words_of(replies)[0], cluster.info(HERE)["native_commands_processed"]) == ("UNKNOWN", "2")


def test_a_scripts_own_error_is_no_failure_of_the_cluster(cluster: SimCluster) -> None:
    client = cluster.connect(HERE, ONE)
    for text in ["UNKNOWN_USER x", "UNKNOWN user", "TIMEOUT of the job", "OVERLOADED queue"]:
        for primary in (HERE, SLOW):
            script = ["EVAL", "return redis.error_reply(ARGV[1])", 1, cluster.key_of(primary), text]
            assert isinstance(client.ask(script, "RPUSH queue x"), int), (text, primary)

    assert failures(cluster) == 0


@pytest.mark.parametrize("first", ["GET JOB", "RPUSH JOB x", "SET QUEUE:a x; HSET QUEUE:a f v"])
def test_a_push_runs_behind_a_failed_read_or_push_or_an_error_of_a_command(
    cluster: SimCluster, first: str
) -> None:
    job, queue = cluster.key_of(SLOW, "job"), cluster.key_of(HERE, "queue")
    client = cluster.connect(HERE, None)
    assert client.ask(f"CONFIG SET read-consistency {QUORUM} write-consistency {ONE}") == "OK"
    if "JOB" in first:
        cluster.isolate(HERE)

    replies = send(client, f"{first}; PING; RPUSH QUEUE x", job, queue)
    cluster.wait(5)

    assert words_of(replies)[-3]
    assert words_of(replies)[-1] != "SKIPPED"


def test_a_script_that_pushes_behind_a_failed_cross_shard_script_is_refused(cluster: SimCluster) -> None:
    job, other, queue = [cluster.key_of(node) for node in (SLOW, THIRD, HERE)]
    store = f"EVAL redis.call('MSET',KEYS[1],1,KEYS[2],1) 2 {job} {other}"
    push = f"EVAL redis.call(ARGV[1],ARGV[2],1) 1 {queue} RPUSH {queue}"
    cluster.isolate(HERE)

    assert cluster.ask(HERE, store, push, level=ONE, within_s=15).startswith("SKIPPED")
