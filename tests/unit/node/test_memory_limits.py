"""A process with little memory lets commands make less."""

import subprocess
import sys

import pytest

from trio_dynomite.commands.json import writes
from trio_dynomite.commands.repeats import TOO_LARGE, TOO_LONG
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.model import Level
from trio_dynomite.node import memory_limits
from trio_dynomite.protocol.replies import bulk, error
from trio_dynomite.testing.sim_cluster import SimCluster

pytestmark = pytest.mark.slow
MB, GB = 1 << 20, 1 << 30


@pytest.mark.parametrize(
    ("nodes", "cap", "string_max"),
    [
        ("a1", 1 << 62, 512 * MB),
        ("a1", 4 * GB, 512 * MB),
        ("a1", 2 * GB, 256 * MB),
        ("a1", 256 * MB, 100 * MB),
        ("a1 b1 c1", 256 * MB, 100 * MB),
    ],
)
def test_strings_follow_the_cap_of_the_process(monkeypatch, nodes: str, cap: int, string_max: int) -> None:
    monkeypatch.setattr(memory_limits, "cap_bytes", lambda: cap)
    node = SimCluster.started(nodes)._node("a1").raw
    memory_limits.fit_to_memory(node, "a1")
    assert node.coordinator.keyspace.string_max == string_max


def test_share_of_a_request_follows_the_free_memory(monkeypatch) -> None:
    cluster, free = SimCluster.started("a1"), [16 * GB]
    monkeypatch.setattr(memory_limits, "free_bytes", lambda: free[0])
    node, keys = cluster._node("a1").raw, [f"k{number}" for number in range(20)]
    memory_limits.fit_to_memory(node, "a1")
    cluster.ask_each("a1", [["SET", key, "x" * MB] for key in keys])

    for left, share in ((2 * GB, 256 * MB), (144 * MB, 18 * MB), (-MB, 16 * MB), (GB, 128 * MB)):
        free[0] = left
        cluster.wait(2)
        keyspace = node.coordinator.keyspace
        assert keyspace.reply_max == keyspace.copied_max == node.server.scripts.growth.most() == share
        assert (cluster.ask("a1", ["MGET", *keys]) == TOO_LONG) == (share < 20 * MB)


@pytest.mark.parametrize("kind", ["RLIMIT_AS", "RLIMIT_DATA"])
def test_memory_that_is_only_reserved_is_not_free_under_ulimit(kind: str) -> None:
    program = f"""
import mmap, resource
from trio_dynomite.server.statistics.memory import free_bytes
resource.setrlimit(resource.{kind}, (1 << 30, 1 << 30))
before, reserved = free_bytes(), mmap.mmap(-1, 300 << 20, mmap.MAP_PRIVATE)
print(before >> 20, free_bytes() >> 20)
"""
    before, after = map(int, subprocess.check_output([sys.executable, "-c", program]).split())
    assert before < 1024
    assert 299 <= before - after <= 303


@pytest.mark.parametrize("uses_core", [True, False])
def test_reads_of_several_values_are_refused_if_the_reply_would_not_fit(uses_core: bool) -> None:
    cluster, value = SimCluster.started("a1", uses_core=uses_core), "x" * MB
    cluster._node("a1").raw.coordinator.keyspace.reply_max = 18 * MB
    keys = [f"k{number}" for number in range(20)]
    for key in keys:
        cluster.ask(
            "a1", ["SET", key, value], ["HSET", "h", key, value], ["RPUSH", "l", *[value[:1000]] * 1000]
        )
    cluster.ask("a1", ["SET", "one", value * 20])

    for refused in (["MGET", *keys], ["HMGET", "h", *keys], "HGETALL h", "LRANGE l 0 -1"):
        assert cluster.ask("a1", refused) == TOO_LONG
    assert cluster.ask("a1", ["MGET", *keys[:17]]) == [value] * 17
    assert len(cluster.ask("a1", "GET one")) == 20 * MB
    assert len(cluster.ask("a1", "LPOP l 20000")) == 20_000


@pytest.mark.parametrize("uses_core", [True, False])
@pytest.mark.parametrize(
    ("node", "database", "storage"), [("a1", 0, "memory"), ("b1", 0, "rocksdb"), ("b1", 1, "memory")]
)
def test_transaction_with_too_long_replies_is_refused_whole(
    node: str, database: int, storage: str, uses_core: bool
) -> None:
    cluster, value = SimCluster.started("a1 b1 c1", storage=storage, uses_core=uses_core), "x" * MB
    for name in ("a1", "b1", "c1"):
        cluster._node(name).raw.coordinator.keyspace.reply_max = 18 * MB
    client, reads = cluster.connect(node), [f"GET {{t}}{number}" for number in range(20)]
    client.pipeline(f"SELECT {database}", *[["SET", f"{{t}}{number}", value] for number in range(20)])

    assert client.pipeline("MULTI", *reads, "INCR {t}n", "EXEC")[-1] == TOO_LARGE
    writes = [
        "INCR {t}n",
        "APPEND {t}0 x",
        "DEL {t}19",
        "HSET {t}h f new",
        "RPUSH {t}l new",
        "EXPIRE {t}1 99",
    ]
    checks = ["GET {t}n", "STRLEN {t}0", "EXISTS {t}19", "HGET {t}h f", "LRANGE {t}l 0 -1", "TTL {t}1"]
    client.pipeline("HSET {t}h f old", "RPUSH {t}l old")
    assert client.pipeline("MULTI", *writes, *reads, "EXEC")[-1] == TOO_LARGE
    assert client.pipeline(*checks) == [None, MB, 1, "old", ["old"], -1]
    assert client.pipeline("MULTI", *writes, *reads[1:18], "EXEC")[-1][len(writes) :] == [value] * 17
    assert client.pipeline(*checks) == ["1", MB + 1, 0, "new", ["old", "new"], 99]
    cluster.wait(0.5)
    assert not cluster.differences()


def _small_cluster(storage: str = "rocksdb") -> SimCluster:
    cluster = SimCluster.started("a1 b1 c1", storage=storage, uses_core=True)
    for name in ("a1", "b1", "c1"):
        cluster._node(name).raw.coordinator.keyspace.reply_max = 18 * MB
    return cluster


@pytest.mark.parametrize(
    ("storage", "take"),
    [("memory", "GETDEL {t}%d"), ("rocksdb", "GETEX {t}%d EX 99"), ("rocksdb", "LPOP {t}l")],
)
def test_transaction_whose_writes_return_too_much_is_refused_whole(storage: str, take: str) -> None:
    cluster, value = _small_cluster(storage), "x" * MB
    client = cluster.connect("b1")
    for number in range(20):
        client.pipeline(["SET", f"{{t}}{number}", value], ["RPUSH", "{t}l", value])
    takes = [take.replace("%d", str(number)) for number in range(20)]

    assert client.pipeline("MULTI", *takes, "EXEC")[-1] == TOO_LARGE
    assert client.pipeline("TTL {t}0", "LLEN {t}l") == [-1, 20]
    assert len(client.pipeline("MULTI", *takes[:17], "EXEC")[-1]) == 17
    cluster.wait(0.5)
    assert not cluster.differences()


def _loaded_by(cluster: SimCluster, request: str | list[str]) -> tuple[object, int]:
    """Return a reply, and the most bytes that a cache has had meanwhile."""
    most = [0]
    for name in ("a1", "b1", "c1"):
        book = cluster._node(name).raw.coordinator.store._book

        def stored(name: bytes, book=book, read=book.stored) -> bytes | None:
            most[0] = max(most[0], book.cache.used)
            return read(name)

        book.stored = stored
    return cluster.ask("a1", request), most[0]


@pytest.mark.parametrize("command", ["EXISTS", "TOUCH", "DEL"])
def test_command_on_many_large_strings_holds_few_of_them(command: str) -> None:
    count = 200
    cluster, keys = _small_cluster(), [f"{{t}}{number}" for number in range(count)]
    for key in keys:
        cluster.ask("a1", ["SET", key, "x" * 100_000, "EX", "999"])
    reply, most = _loaded_by(cluster, [command, *keys])
    assert reply == count
    assert 0 < most < 10 * MB
    assert cluster.ask("b1", ["EXISTS", *keys]) == (0 if command == "DEL" else count)
    cluster.wait(0.5)
    assert not cluster.differences()


def test_transaction_that_changes_too_many_large_strings_on_a_disk_is_refused_whole() -> None:
    cluster, keys = _small_cluster(), [f"{{t}}{number}" for number in range(30)]
    client = cluster.connect("a1")
    for key in keys:
        client.pipeline(["SET", key, "x" * MB])
    assert client.pipeline("MULTI", *[f"EXPIRE {key} 99" for key in keys], "EXEC")[-1] == TOO_LARGE
    assert client.pipeline(*[f"TTL {key}" for key in keys]) == [-1] * 30


@pytest.mark.parametrize("is_queued", [False, True])
def test_script_that_changes_too_many_large_strings_on_a_disk_is_undone(is_queued: bool) -> None:
    cluster, keys = _small_cluster(), [f"{{t}}{number}" for number in range(30)]
    client = cluster.connect("a1")
    for key in keys:
        client.pipeline(["SET", key, "x" * MB])
    script = ["EVAL", "for _, key in ipairs(KEYS) do redis.pcall('EXPIRE', key, 99) end", len(keys), *keys]

    reply = client.ask("MULTI", script, "EXEC") if is_queued else client.ask(script)

    assert reply == TOO_LARGE if is_queued else "not enough memory" in reply
    assert client.pipeline(*[f"TTL {key}" for key in keys]) == [-1] * 30


def test_reads_that_show_one_moment_are_refused_if_their_replies_would_not_fit_together() -> None:
    cluster, keys = SimCluster.started(), [b"k%d" % number for number in range(20)]
    cluster.ask_each("a1", [["SET", key, "x" * 1000] for key in keys])
    node = cluster._node("b1")
    router, answers = node.coordinator.router, list[list[bytes]]()
    router.keyspace.reply_max = 15_000

    for some in (keys[:10], keys):
        reads = [(router.table.of_key(key), [b"GET", key]) for key in some]
        node.turn(DoubleRead(router, reads, Level.DC_QUORUM, 2, answers.append).start)
        cluster.wait(1)

    assert answers == [[bulk(b"x" * 1000)] * 10, [error(TOO_LONG)] * 20]


def test_json_mset_changes_parts_of_few_enough_documents(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(writes, "_REWRITTEN_MAX", 2500)
    client, keys = SimCluster.started().connect("b1"), ["a", "b", "c"]

    def mset(keys: list[str], path: str, value: str) -> str:
        return client.ask(["JSON.MSET", *[word for key in keys for word in (key, path, value)]])

    assert mset(keys, "$", '{"n":0,"text":"%s"}' % ("x" * 1000)) == "OK"
    assert "has written nothing" in mset(keys, "$.n", "1")
    assert mset(keys[:2] * 5, "$.n", "2") == "OK"
    assert client.ask(["JSON.MGET", *keys, "$.n"]) == ["[2]", "[2]", "[0]"]
    assert mset(keys, "$", "0") == "OK", "a document that is replaced does not count"


def test_few_large_elements_on_a_disk_are_refused_or_come_in_parts() -> None:
    cluster, value = _small_cluster(), "x" * MB
    for number in range(20):
        cluster.ask(
            "a1", ["RPUSH", "l", value], ["HSET", "h", str(number), value], ["XADD", "s", "*", "f", value]
        )
    cluster.ask("a1", "XGROUP CREATE s g 0")

    for refused in ("LRANGE l 0 -1", "LPOP l 20", "RPOP l 19", "HVALS h", "HGETALL h", "XRANGE s - +"):
        assert cluster.ask("a1", refused) == TOO_LONG
    assert cluster.ask("a1", "LLEN l") == len(cluster.ask("a1", "HKEYS h")) == 20
    assert cluster.ask("a1", "LPOP l 17") == [value] * 17

    cursor, pages = None, []
    while cursor != "0":
        cursor, page = cluster.ask("a1", f"HSCAN h {cursor or 0} COUNT 1000")
        pages.append(page[::2])
    assert max(map(len, pages)) <= 5
    assert sorted(int(field) for page in pages for field in page) == [*range(20)]

    def delivered(after: str) -> int:
        return len(cluster.ask("a1", f"XREADGROUP GROUP g c STREAMS s {after}")[0][1])

    assert [delivered(">"), delivered(">"), delivered("0")] == [18, 2, 18]
