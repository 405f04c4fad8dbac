"""`export` and `redis-cli --rdb` write files that real servers load, and `import` reads back."""

import json
import subprocess
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from random import Random

import pytest
import redis

from tests.clusters import PatientCluster
from tests.integration.forking import run
from tests.integration.moving import HOUR_MS, Contents, command, contents, differences, plain, serving
from tests.needs import need
from tests.servers import REDIS, REDIS_8, VALKEY, HoldPorts
from trio_dynomite.cli.launch import command_line
from trio_dynomite.commands.dump.export import Export
from trio_dynomite.testing.local import HOST, LocalCluster

pytestmark = pytest.mark.integration

LIBRARY = "#!lua name=own\nredis.register_function('own', function() return 7 end)"
MANY = range(1200)


@pytest.fixture(scope="module")
def cluster() -> Iterator[LocalCluster]:
    """Two nodes that each have half of some random keys, and of large ones."""
    rng = Random(1)
    with (
        PatientCluster({"dc1": [2]}, {"cluster": {"databases": 2}}) as cluster,
        plain(cluster["node1"].port) as db,
    ):
        for _ in range(600):
            with suppress(redis.ResponseError):
                db.execute_command(*command(rng, has_databases=True, ttls_ms=[HOUR_MS]))
        db.function_load(LIBRARY)
        db.rpush("list", *MANY)
        db.zadd("sorted", {number: number / 3 for number in MANY})
        db.hset("hash", mapping={number: number for number in MANY})
        db.execute_command("HPEXPIRE", "hash", HOUR_MS, "FIELDS", 1, 7)
        db.eval("for n = 1, 1200 do redis.call('XADD', KEYS[1], '*', 'f', n) end", 1, "stream")
        db.xgroup_create("stream", "group", 0)
        db.xreadgroup("group", "one", {"stream": ">"}, count=3)
        yield cluster


def without_field_expiry(found: Contents) -> Contents:
    return {
        key: (("hash", [(name, text, 0) for name, text, _ in value[1]]) if value[0] == "hash" else value, at)
        for key, (value, at) in found.items()
    }


def loaded(kind: str, folder: Path, hold_ports: HoldPorts) -> Contents:
    (port,) = hold_ports(1)
    with serving(kind, folder, port) as server:
        assert server.fcall("own", 0) == 7
        return contents(port, 2)


def test_export_loads_in_real_servers_and_import_restores_the_same_keys(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    port, file = cluster["node2"].port, tmp_path / "dump.rdb"
    before = contents(port, 2)
    done = run("export", file, cluster.directory / "cluster.toml", "--json")
    assert (done.returncode, json.loads(done.stdout)["keys"]) == (0, len(before)), done.stderr
    assert "--format valkey-9" in done.stderr
    for kind in (REDIS, VALKEY):
        assert differences(without_field_expiry(before), loaded(kind, tmp_path, hold_ports)) == {}
    cluster["node1"].command("FLUSHALL")
    assert run("import", file, f"{HOST}:{port}").returncode == 0
    assert differences(before, contents(port, 2)) == {}


@pytest.mark.sampled("valkey-9")
@pytest.mark.parametrize(("name", "kind"), [("redis-7.4", REDIS_8), ("valkey-9", VALKEY)])
def test_fields_expire_in_the_format_of_a_newer_server(
    name: str, kind: str, cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    port = cluster["node2"].port
    done = run("export", "--format", name, tmp_path / "dump.rdb", f"{HOST}:{port}")
    assert done.returncode == 0, done.stderr
    assert differences(contents(port, 2), loaded(kind, tmp_path, hold_ports)) == {}


def test_redis_cli_gets_the_whole_cluster(
    cluster: LocalCluster, tmp_path: Path, hold_ports: HoldPorts
) -> None:
    port, program = cluster["node2"].port, need("redis-cli")
    subprocess.run(
        [program, "-p", str(port), "--rdb", tmp_path / "dump.rdb"], check=True, capture_output=True
    )
    assert differences(without_field_expiry(contents(port, 2)), loaded(REDIS, tmp_path, hold_ports)) == {}


def test_a_failed_export_leaves_files_as_they_were(cluster: LocalCluster, tmp_path: Path) -> None:
    files = {"old.rdb": b"REDIS0010", "cluster.toml": b"[cluster]"}
    for (name, data), why in zip(files.items(), ("only a part of the keys", "no RDB file"), strict=True):
        (tmp_path / name).write_bytes(data)
        done = run("export", tmp_path / name, f"{HOST}:{cluster['node1'].shard_port}")
        assert (done.returncode, why in done.stderr) == (2, True), done.stderr
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == files


def test_export_fails_if_the_cluster_restarts_without_its_data(tmp_path: Path, monkeypatch) -> None:
    with PatientCluster({"dc1": [1]}) as cluster:
        node, written = cluster["node1"], Export._written
        node.command("MSET", *range(2000))

        def restart_at_first_keys(export: Export, *pieces: bytes) -> bytes:
            if export.keys and node.command("DBSIZE"):
                node.kill()
                node.start()
                node.wait_ready()
            return written(export, *pieces)

        monkeypatch.setattr(Export, "_written", restart_at_first_keys)

        assert command_line.run(["export", str(tmp_path / "all.rdb"), f"{HOST}:{node.port}"]) == 2
        assert not [*tmp_path.iterdir()]
