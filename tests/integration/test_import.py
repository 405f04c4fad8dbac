"""`trio-dynomite import` from real servers, and files of theirs, into a real cluster."""

import json
import os
import random
import signal
from collections.abc import Iterator
from contextlib import AbstractContextManager, aclosing, contextmanager
from pathlib import Path
from typing import Any

import pytest
import redis
import trio

from tests.integration import forking
from tests.integration.cluster import client, sized
from tests.servers import KINDS, connected, started
from trio_dynomite.cli.migration import target
from trio_dynomite.cli.migration.arguments import source_options, target_options
from trio_dynomite.cli.migration.server import Server
from trio_dynomite.client.errors import ClientError
from trio_dynomite.testing.local import LocalCluster, wait_until

pytestmark = pytest.mark.integration

DEADLINE_MS = 4_102_444_800_000
MANY = sized(1100, 3000)
"""More keys than an import compares afterwards."""
EACH_KIND = pytest.mark.parametrize("server", KINDS, indirect=True)


@contextmanager
def serving(folder: Path, *options: str, kind: str = KINDS[0]) -> Iterator[Any]:
    """A client of an empty server."""
    with started(kind, folder, *options) as path:
        connected(path).close()
        with redis.Redis(unix_socket_path=path) as source:
            yield source


@pytest.fixture
def server(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[Any]:
    """A client of a real server that has some of everything in two databases."""
    with serving(
        tmp_path, "--enable-debug-command", "yes", kind=getattr(request, "param", KINDS[0])
    ) as source:
        source.execute_command("DEBUG", "POPULATE", MANY, "many", 40)
        source.set("text", "value", pxat=DEADLINE_MS)
        source.rpush("list", *range(300))
        source.hset("hash", mapping={"a": 1, "b": "x" * 100})
        source.xadd("stream", {"f": "v"}, id="5-1")
        source.xgroup_create("stream", "group", "0")
        source.xreadgroup("group", "one", {"stream": ">"})
        source.function_load("#!lua name=own\nredis.register_function('own', function() return 7 end)")
        source.execute_command("SELECT", 4)
        source.execute_command("ZADD", "sorted", 1.5, "m")
        source.execute_command("SELECT", 0)
        yield source


def run(*words: str) -> tuple[int, dict[str, Any], str]:
    """Exit code, outcome, and what was said on stderr."""
    done = forking.run("import", *words, "--json")
    return done.returncode, json.loads(done.stdout or "{}"), done.stderr


def url(server: Any, user: str = "") -> str:
    return f"unix://{user}{server.get_connection_kwargs()['path']}"


def following(server: Any, cluster: LocalCluster) -> AbstractContextManager[forking.Command]:
    return forking.running("import", "--follow", "--json", url(server), address(cluster))


def address(cluster: LocalCluster) -> str:
    return f"127.0.0.1:{cluster['node1'].port}"


def empty(cluster: LocalCluster) -> None:
    assert cluster["node1"].command("FLUSHALL") == b"OK"


def check_everything(cluster: LocalCluster) -> None:
    with client(cluster["node2"], "DC_QUORUM") as db:
        assert db.dbsize() == MANY + 4
        assert (db.get("text"), db.pexpiretime("text")) == (b"value", DEADLINE_MS)
        assert db.get(f"many:{MANY - 1}").rstrip(b"\0") == b"value:%d" % (MANY - 1)
        assert db.lrange("list", 0, -1) == [b"%d" % number for number in range(300)]
        assert db.hgetall("hash") == {b"a": b"1", b"b": b"x" * 100}
        assert db.xrange("stream") == [(b"5-1", {b"f": b"v"})]
        assert db.xpending("stream", "group")["pending"] == 1
        assert db.fcall("own", 0) == 7
    with client(cluster["node2"], "DC_QUORUM", db=4) as db:
        assert db.zrange("sorted", 0, -1, withscores=True) == [(b"m", 1.5)]


@pytest.mark.sampled
@EACH_KIND
def test_import_copies_all_databases_repeatedly_whichever_one_the_url_names(
    cluster: LocalCluster, server: Any
) -> None:
    empty(cluster)
    for source, to, warnings in [
        (url(server), str(cluster.directory / "cluster.toml"), 0),
        (f"{url(server)}?db=3", f"dyno://{address(cluster)}/2", 2),
    ]:
        code, outcome, said = run(source, to)
        assert (code, outcome["keys"], outcome["compared"]) == (0, MANY + 5, 1000), said
        assert said.count("all databases are copied") == warnings
        check_everything(cluster)
    counted = [(each["number"], each["source"], each["target"]) for each in outcome["databases"]]
    assert counted == [(0, MANY + 4, MANY + 4), (4, 1, 1)]


@pytest.mark.thorough
def test_import_writes_at_the_configured_level_into_a_cluster_without_a_quorum(
    make_cluster: Any, tmp_path: Path
) -> None:
    cluster = make_cluster({"dc1": [1, 1]})
    with serving(tmp_path) as source:
        with following(source, cluster) as running:
            assert json.loads(running.stdout.readline())["is_complete"]
            cluster["node2"].kill()
            source.mset({f"key:{number}": number for number in range(20)})
            running.process.send_signal(signal.SIGINT)
            assert "continues at the cluster's level" in running.finish().stderr
        assert (running.process.returncode, cluster["node1"].command("DBSIZE")) == (0, 20)
        code, outcome, said = run(url(source), address(cluster))
    assert (code, outcome["keys"]) == (0, 20), said


def test_import_keeps_a_configured_consistency_level_above_quorum(make_cluster: Any) -> None:
    cluster = make_cluster({"dc1": [1], "dc2": [1]}, {"consistency": {"write": "DC_EACH_SAFE_QUORUM"}})

    async def write() -> list[Any]:
        async with target.opened(target_options(address(cluster)), print) as opened:
            await opened.inspect()
            return await opened.attempt(0, [("SET", "key", 1)])

    cluster["node2"].kill()
    assert isinstance(trio.run(write)[0], ClientError)


def test_import_waits_for_a_source_that_is_still_loading(tmp_path: Path) -> None:
    with serving(tmp_path) as source:
        source.mset({f"key{number}": os.urandom(2000) for number in range(10)})
        source.move("key0", 5)
        source.save()

    async def databases(source: Any) -> list[int]:
        async with aclosing(Server(source_options(url(source)))) as server:
            await server.inspect()
            return list(server.databases)

    slowly = ("--key-load-delay", "50000", "--loading-process-events-interval-bytes", "1024")
    with serving(tmp_path, *slowly) as source:
        assert trio.run(databases, source) == [0, 5]


@pytest.mark.thorough
@EACH_KIND
def test_import_copies_a_snapshot_but_nothing_of_a_damaged_one(
    cluster: LocalCluster, server: Any, tmp_path: Path
) -> None:
    empty(cluster)
    server.save()
    file, damaged = tmp_path / "dump.rdb", tmp_path / "cut.rdb"
    damaged.write_bytes(file.read_bytes()[:-100])
    code, outcome, said = run(str(damaged), address(cluster))
    assert (code, outcome, cluster["node1"].command("DBSIZE")) == (2, {}, 0)
    assert "cut.rdb: byte " in said
    code, outcome, said = run(str(file), address(cluster))
    assert (code, outcome["keys"], outcome["different"]) == (0, MANY + 5, []), said
    check_everything(cluster)


def test_refused_and_unreadable_keys_are_named_and_the_rest_is_copied(
    make_cluster: Any, tmp_path: Path
) -> None:
    cluster = make_cluster({"dc1": [1]}, {"cluster": {"databases": 2}, "limits": {"bulk": 2000}})
    with serving(tmp_path) as source:
        source.mset({"open": 1, "secret": 2, "open too": 3, "open long": random.Random(1).randbytes(3000)})
        source.move("open too", 5)
        source.execute_command("ACL", "SETUSER", "reader", "on", ">x", "~open*", "+@all", "-time")
        code, outcome, said = run(url(source, "reader:x@"), address(cluster))
    assert (code, outcome["keys"], cluster["node1"].command("GET", "open")) == (1, 1, b"1"), said
    refused = sorted([(each["database"], each["key"]) for each in outcome["refusals"]])
    assert (refused, outcome["different"]) == ([(0, "open long"), (0, "secret"), (5, "open too")], [])


@pytest.mark.thorough
@EACH_KIND
def test_stopped_import_first_copies_the_pending_changes(cluster: LocalCluster, server: Any) -> None:
    empty(cluster)
    with following(server, cluster) as running:
        first = json.loads(running.stdout.readline())
        assert (first["keys"], first["is_complete"]) == (MANY + 5, True)
        for number in range(20):
            server.incr(f"count:{number % 7}")
            server.rpush(f"queue:{number % 3}", number)
            server.rpoplpush(f"queue:{number % 3}", f"queue:{(number + 1) % 3}")
            server.rename(f"many:{number}", f"moved:{number}")
        # The rest has not even arrived when the signal comes.
        assert server.client_kill_filter(_type="replica") == 1
        server.delete("text", "list", "hash")
        server.execute_command("SELECT", 4)
        server.set("last", "one")
        server.execute_command("SELECT", 0)
        running.process.send_signal(signal.SIGINT)
        last = json.loads(running.stdout.readline())
        assert running.process.wait(60) == 0
    assert last["changes"] >= 82
    with client(cluster["node2"], "DC_QUORUM") as db:
        assert [db.get(f"count:{number}") for number in range(7)] == [b"3"] * 6 + [b"2"]
        for number in range(3):
            assert db.lrange(f"queue:{number}", 0, -1) == server.lrange(f"queue:{number}", 0, -1)
        assert db.exists("many:0", "text", "list", "hash") == 0
        assert db.get("moved:19") == server.get("moved:19")
    with client(cluster["node2"], "DC_QUORUM", db=4) as db:
        assert db.get("last") == b"one"


def test_import_does_not_report_a_lost_source_as_copied(cluster: LocalCluster, tmp_path: Path) -> None:
    empty(cluster)
    with serving(tmp_path) as server, following(server, cluster) as running:
        assert json.loads(running.stdout.readline())["is_complete"]
        Path(server.get_connection_kwargs()["path"]).unlink()
        running.process.send_signal(signal.SIGINT)
        assert "the last changes of the source may be missing" in running.finish().stderr
    assert running.process.returncode == 2


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        (["127.0.0.1:1", "127.0.0.1:1"], "127.0.0.1:1 cannot be reached: connection refused"),
        (["no/dump.rdb", "127.0.0.1:1"], "no such file"),
        (["127.0.0.1:1", "no.toml"], "no.toml"),
        (["ftp://a", "127.0.0.1:1"], "begins with none of"),
    ],
)
def test_an_impossible_import_gives_a_one_line_error(words: list[str], reason: str) -> None:
    code, _, said = run(*words)
    assert code == 2
    assert reason in said
    assert "Traceback" not in said


@pytest.mark.thorough
@EACH_KIND
def test_import_from_a_nodes_own_storage_server_gives_its_keys_to_all_nodes(
    make_cluster: Any, server: Any
) -> None:
    """The server below node1 is the source: afterwards all nodes have its keys, and count them."""
    path = server.get_connection_kwargs()["path"]
    cluster = make_cluster({"dc1": [1, 1]}, {"redis": {"address": f"unix:{path}"}}, start=False)
    file = cluster.directory / "cluster.toml"
    file.write_text(file.read_text().replace('name = "node1"\n', 'name = "node1"\nstorage = "redis"\n'))
    server.execute_command("SELECT", 4)
    server.flushdb()
    server.execute_command("SELECT", 0)
    cluster.start()
    assert cluster["node2"].command("DBSIZE") == 0
    for _ in range(2):
        code, outcome, said = run(f"unix://{path}", str(file))
        assert (code, outcome["keys"]) == (0, MANY + 4), said
        for node in cluster:
            wait_until(lambda node=node: node.command("DBSIZE") == MANY + 4, f"{node.name} has all keys")  # type: ignore[misc]
    with client(cluster["node2"], "DC_QUORUM") as db:
        assert (db.get("text"), db.pexpiretime("text")) == (b"value", DEADLINE_MS)
        assert db.rpush("list", "more") == 301
