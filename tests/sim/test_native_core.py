"""The native core forwards, splits and confirms any command, and its clients cannot tell."""

from hashlib import sha1
from typing import Any

import pytest

from trio_dynomite.testing.sim_client import DISCONNECTED, ErrorReply
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster

ONE = "DC_ONE"
ONE_RACK = {"cluster.primaries": "one rack"}
KEYS = [f"k{number}" for number in range(12)]


def asked(cluster: SimCluster, level: str, *commands: str) -> list[Any]:
    """The replies of a1 to one pipeline, with errors by their first word, when replication has ended."""
    replies = cluster.connect("a1", level).pipeline(*commands)
    cluster.wait(0.3)
    return [reply.split()[0] if isinstance(reply, ErrorReply) else reply for reply in replies]


def calls(info: dict[str, str], command: str) -> int:
    return int(info.get(f"cmdstat_{command}", "calls=0").split(",")[0].removeprefix("calls="))


def in_python(cluster: SimCluster) -> int:
    """The number of commands but INFO that the core of a1 has left to Python."""
    info = cluster.info("a1")
    return (
        int(info["total_commands_processed"])
        - int(info["native_commands_processed"])
        - calls(info, "info")
        - 1
    )


@pytest.mark.sampled
@pytest.mark.parametrize("others_use_core", [True, False])
@pytest.mark.parametrize("level", [ONE, QUORUM])
@pytest.mark.parametrize("others", ["b1 c1", "a2 b1 b2"])
def test_pipeline_runs_in_order_on_every_replica_set(others: str, level: str, others_use_core: bool) -> None:
    cluster = SimCluster("a1")
    cluster.add(others, uses_core=others_use_core)
    cluster.edit(f"a1 {others}")
    cluster.start()
    cluster.wait(1.0)
    # At a quorum level, writes on several replica sets are transactions, which Python runs.
    groups = [KEYS] if level == ONE else [[key] for key in KEYS]
    talk: list[tuple[str, Any]] = [
        ("MSET " + " ".join([f"{key} {key}" for key in keys]), "OK") for keys in groups
    ]
    for key in KEYS:
        talk += [
            (f"HGETALL {{{key}}}h", []),
            (f"HSET {{{key}}}h f 1", 1),
            ("MULTI", "OK"),
            (f"HINCRBY {{{key}}}h f 1", "QUEUED"),
            (f"RPUSH {{{key}}}l a", "QUEUED"),
            ("EXEC", [2, 1]),
            (f"LMOVE {{{key}}}l {{{key}}}m LEFT LEFT", "a"),
            (f"EVAL return(redis.call('HINCRBY',KEYS[1],'f',1)) 1 {{{key}}}h", 3),
            (f"LPUSH {key} a", "WRONGTYPE"),
        ]
    reads = [
        ("MGET absent " + " ".join(KEYS) + " {k1}h", [None, *KEYS, None]),
        ("EXISTS absent " + " ".join(KEYS), len(KEYS)),
        *[(f"HGET {{{key}}}h f", "3") for key in KEYS],
    ]
    deletes = [(f"DEL {{{keys[0]}}}absent " + " ".join(keys), len(keys)) for keys in groups]
    asked(cluster, level, "EVAL return(redis.call('HINCRBY',KEYS[1],'f',1)) 1 h")  # Python shares it
    before = in_python(cluster)

    for some in (talk, reads, deletes):
        assert asked(cluster, level, *[request for request, _ in some]) == [reply for _, reply in some]
    # Only the core of another primary compares a group of quorum reads. Otherwise they go one by one.
    are_sent_singly = level == QUORUM and "a2" in others and not others_use_core
    assert (in_python(cluster) > before) is are_sent_singly


def test_a_write_that_changes_nothing_runs_once() -> None:
    cluster = SimCluster.started()
    cluster.wait(1.0)
    request = f"EVAL return(redis.call('HDEL',KEYS[1],'f')) 1 {cluster.key_of('a1')}"

    assert [asked(cluster, QUORUM, request) for _ in range(2)] == [[0], [0]]
    assert (calls(cluster.info("a1"), "hdel"), in_python(cluster)) == (2, 1)


def test_core_publishes_while_no_other_node_has_subscribers() -> None:
    cluster = SimCluster.started()
    near, far, publisher = cluster.connect("a1"), cluster.connect("b1"), cluster.connect("a1")
    near.ask("HELLO 3")
    far.ask("HELLO 3")
    near.send("SUBSCRIBE news")
    cluster.wait(1.0)
    before = in_python(cluster)

    assert (publisher.ask("PUBLISH news 1"), in_python(cluster)) == (1, before)
    far.send("SUBSCRIBE news")
    cluster.wait(0.1)
    assert (publisher.ask("PUBLISH news 2"), in_python(cluster)) == (2, before + 1)
    assert [[message[-1] for message in one.pushed[1:]] for one in (near, far)] == [["1", "2"], ["2"]]


def test_script_of_a_discarded_transaction_is_not_kept() -> None:
    cluster = SimCluster.started()

    replies = asked(cluster, ONE, "MULTI", "EVAL return(1) 1 k", "DISCARD")

    assert replies == ["OK", "QUEUED", "OK"]
    sha = sha1(b"return(1)").hexdigest()
    assert [cluster.ask(name, f"SCRIPT EXISTS {sha}") for name in cluster.nodes] == [[0]] * 3


@pytest.mark.parametrize(
    ("requests", "errors"),
    [
        (["HDEL {} f"], ["NOREPLICAS"]),
        (["HGET {} f", "HDEL {} f"], ["TIMEOUT", "NOREPLICAS"]),
        (["HGET {} f", "HSET {} f 1"], ["TIMEOUT", "UNKNOWN"]),
    ],
)
def test_primary_that_is_cut_off_confirms_nothing(requests: list[str], errors: list[str]) -> None:
    cluster = SimCluster.started()
    cluster.wait(1.0)
    key = cluster.key_of("a1")
    cluster.isolate("a1")
    cluster.wait(0.1)  # its lease for reads

    assert asked(cluster, QUORUM, *[one.format(key) for one in requests]) == errors


def test_a_quorum_read_before_a_write_returns_no_older_value_than_an_earlier_read() -> None:
    cluster = SimCluster.started()
    key = cluster.key_of("a1")
    cluster.isolate("c1")
    cluster.wait(3)
    assert cluster.ask("c1", f"SET {key} new", level=ONE) == "OK"
    cluster.heal()
    cluster.cut("a1", "c1")
    cluster.delay("c1", "b1", 0.2, is_one_way=True)  # so the primary syncs with b1 before that has the write
    cluster.wait(0.8)  # a moment later, it syncs again, because c1 has caught up

    assert cluster.ask("c1", f"GET {key}") == "new"
    assert key not in cluster.stored_keys("a1")
    assert asked(cluster, QUORUM, f"GET {key}", f"SET {{{key}}}x 1") == ["new", "OK"]


def test_split_write_with_a_lost_part_is_unknown() -> None:
    cluster = SimCluster.started("a1 a2")
    cluster.isolate("a1")

    assert asked(cluster, ONE, "MSET " + " 1 ".join(KEYS) + " 1") == ["UNKNOWN"]


def test_read_in_the_native_core_triggers_background_read_repair() -> None:
    cluster = SimCluster.started(settings={"repair.read_chance": 1.0})
    cluster.wait(1.0)
    with cluster.losing_writes("a1", KEYS):
        asked(cluster, QUORUM, *[f"SET {key} 1" for key in KEYS])

    assert asked(cluster, ONE, "EXISTS " + " ".join(KEYS)) == [0]
    assert asked(cluster, ONE, "EXISTS " + " ".join(KEYS)) == [len(KEYS)]
    assert in_python(cluster) == 0


@pytest.mark.parametrize("storage", ["memory", "rocksdb"])
@pytest.mark.parametrize("ending", [["MULTI", "INCR n", "EXEC"], ["MULTI;INCR n;EXEC"]])
def test_core_runs_an_exec_behind_watch_unless_the_key_has_changed(storage: Any, ending: list[str]) -> None:
    cluster = SimCluster.started(storage=storage, settings=ONE_RACK)
    client = cluster.connect("a1")

    def cycle(between: str) -> Any:
        client.ask("WATCH k")
        cluster.ask("a1", between)
        return [client.ask(*piece.split(";")) for piece in ending][-1]

    cluster.wait(1.0)
    cycle("SET other 1")  # it fetches the records
    cycle("GET k")  # it renews the lease
    before = in_python(cluster)

    assert (cycle("SET other 2"), in_python(cluster), calls(cluster.info("a1"), "incr")) == ([3], before, 3)
    assert (cycle("SET k 1"), cycle("DEL k"), cycle("GET k")) == (None, None, [4])
    assert cluster.ask("b1", "GET n") == "4"


def test_core_forwards_a_transaction_that_came_in_pieces() -> None:
    cluster = SimCluster.started()
    cluster.wait(1.0)
    client, key = cluster.connect("a1"), cluster.key_of("b1")

    replies = [client.ask(one) for one in ("MULTI", f"RPUSH {key} a b", f"LPOP {key}", "EXEC", f"LLEN {key}")]

    assert (replies, in_python(cluster)) == (["OK", "QUEUED", "QUEUED", [2, "a"], 1], 0)


# Pops that wait

MOMENT_S = 0.002
JOBS = {
    "BRPOP urgent jobs 5": ("LPUSH jobs x", ["jobs", "x"]),
    "BZPOPMIN jobs 5": ("ZADD jobs 1 x", ["jobs", "x", "1"]),
    "BLMOVE jobs active RIGHT LEFT 0": ("LPUSH jobs x", "x"),
    "XREADGROUP GROUP g c BLOCK 5000 STREAMS s >": ("XADD s 9-{} f v", None),
}


def one_primary(storage: Any = "memory") -> SimCluster:
    cluster = SimCluster.started(storage=storage, settings=ONE_RACK)
    cluster.wait(1.0)
    return cluster


def is_in_core(cluster: SimCluster) -> bool:
    """Whether a1 has a blocked client, although Python has read no command."""
    return cluster.info("a1")["blocked_clients"] == "1" and in_python(cluster) == 0


@pytest.mark.parametrize("storage", ["memory", "rocksdb"])
@pytest.mark.parametrize("pop", JOBS)
def test_a_pop_waits_in_the_core_and_its_effect_is_replicated(pop: str, storage: str) -> None:
    cluster, (push, wanted) = one_primary(storage), JOBS[pop]
    cluster.ask("a1", "XGROUP CREATE s g $ MKSTREAM", "XGROUP CREATECONSUMER s g c")
    worker, before = cluster.connect("a1"), in_python(cluster)

    for number in range(3):
        replies = worker.send(pop)
        cluster.wait(0.02)
        assert not replies
        cluster.ask("a1", push.format(number))
        cluster.wait(0.02)
        assert replies == [wanted or [["s", [[f"9-{number}", ["f", "v"]]]]]]

    assert in_python(cluster) == before
    cluster.kill("a1")
    assert cluster.ask("b1", "EXISTS jobs") == 0
    assert cluster.ask("b1", "XREADGROUP GROUP g c STREAMS s >") is None


def test_pops_of_the_core_of_python_and_of_peers_are_served_in_their_order() -> None:
    cluster, replies = one_primary(), []
    for node, pause_s in [("a1", 0.2), ("a1", MOMENT_S), ("b1", 0.01), ("a1", MOMENT_S)]:
        replies.append(cluster.connect(node).send("BLPOP jobs 0"))
        cluster.wait(pause_s)

    cluster.ask("a1", "RPUSH jobs 1 2 3 4")
    cluster.wait(0.1)

    assert replies == [[["jobs", number]] for number in "1234"]


def test_a_pop_keeps_its_timeout() -> None:
    cluster = one_primary()
    replies = cluster.connect("a1").send("BLPOP jobs 0.3")
    cluster.wait(MOMENT_S)
    assert is_in_core(cluster)

    cluster.wait(0.29)
    assert not replies
    cluster.wait(0.07)
    assert replies == [None]


def test_a_client_that_leaves_before_the_quorum_leaves_its_element() -> None:
    cluster = one_primary()
    worker = cluster.connect("a1")
    for replica in ("b1", "c1"):
        cluster.delay("a1", replica, 0.01)
    replies = worker.send("BLPOP jobs 0")
    cluster.wait(MOMENT_S)
    assert is_in_core(cluster)

    cluster.connect("a1").send("RPUSH jobs x")
    cluster.wait(MOMENT_S)
    assert cluster.ask("a1", "LLEN jobs", level="DC_ONE") == 0
    worker.close()
    cluster.wait(0.2)

    assert (replies, cluster.ask("b1", "LRANGE jobs 0 -1")) == ([DISCONNECTED], ["x"])


def test_a_pop_without_a_quorum_is_unknown() -> None:
    cluster = one_primary()
    replies = cluster.connect("a1").send("BLPOP jobs 0")
    cluster.wait(MOMENT_S)
    assert is_in_core(cluster)

    cluster.isolate("a1")
    cluster.connect("a1").send("RPUSH jobs x")
    cluster.wait(8)

    assert [reply.split()[0] for reply in replies] == ["UNKNOWN"]


@pytest.mark.parametrize(
    ("command", "error"), [("CLIENT UNBLOCK {} ERROR", "UNBLOCKED"), ("ACL SETUSER default -blpop", "NOPERM")]
)
def test_another_client_ends_the_wait(command: str, error: str) -> None:
    cluster = one_primary()
    worker = cluster.connect("a1")
    number = worker.ask("CLIENT ID")
    replies = worker.send("BLPOP jobs 0")
    cluster.wait(MOMENT_S)

    assert cluster.ask("a1", command.format(number), "RPUSH jobs x", "LLEN jobs") == 1
    assert [reply.split()[0] for reply in replies] == [error]
