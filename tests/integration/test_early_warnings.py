"""What an operator sees before trouble comes, and files that root makes for a service."""

import os
import re
import signal
import tempfile
from contextlib import ExitStack
from itertools import count
from pathlib import Path

import pytest
import redis

from tests.clusters import SUSPICIOUS
from tests.integration import forking
from tests.integration.admin_port import get, has_problem
from tests.integration.cluster import key_led_by
from trio_dynomite.config.edits import Edit
from trio_dynomite.config.file import ConfigFile
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.integration

ONE_NODE = 'cluster.base_port = 7000\n[[nodes]]\nname = "node1"\nrack = "rack1"\n'
SERVICE = 10001


def test_metrics_have_the_memory_of_a_redis_and_count_each_refused_write_once(make_cluster):
    node = make_cluster({"dc1": [1]}, {"storage": {"engine": "redis"}, "redis": {"memory": "8mb"}})["node1"]
    refused = 0
    with redis.Redis(node.host, node.port) as client:
        for number in count():
            try:
                client.set(str(number), bytes(50_000))
            except redis.OutOfMemoryError:
                if (refused := refused + 1) == 5:
                    break

    def figure(name):
        return float(re.findall(rf"\ntrio_dynomite_{name}\S* (\S+)", get(node, "/metrics").text)[0])

    assert (figure("writes_refused_total"), figure("memory_limit_bytes")) == (5, 8 << 20)
    assert figure("keys_memory_bytes") > 4 << 20


def test_backup_waits_for_a_busy_node_that_its_peers_take_for_down_but_not_for_a_dead_one(make_cluster):
    cluster = make_cluster(None, {"storage": {"engine": "rocksdb"}, **SUSPICIOUS})
    first, busy, dead = cluster
    busy.freeze()
    dead.kill()
    wait_until(lambda: str(first.info("dynomite")).count("liveness=down") == 2, "both count as down")

    with forking.running("backup", cluster.directory / "cluster.toml") as command:
        wait_until(lambda: first.command("INFO", "persistence").count(b"rdb_saves:1"), "the first has one")
        busy.thaw()
        rows = [line.split("\t") for line in command.finish().stdout.splitlines()[1:]]

    assert [(row[1], row[-1]) for row in rows] == [("true", ""), ("true", ""), ("false", "it is down")]
    assert {path.name for path in (cluster.directory / "backups").iterdir()} == {first.name, busy.name}


def test_a_disk_that_is_nearly_full_is_a_warning(make_cluster):
    node = make_cluster({"dc1": [1]}, {"storage": {"engine": "rocksdb", "warn_below": "1000000gb"}})["node1"]

    wait_until(lambda: has_problem(node, "disk_nearly_full"), "it is reported")

    assert node.command("SET", "key", "value") == b"OK"
    assert "\ntrio_dynomite_disk_free_bytes " in get(node, "/metrics").text


def test_the_load_of_a_primary_includes_forwarded_requests(make_cluster):
    cluster = make_cluster({"dc1": [2]})
    key = key_led_by(cluster, cluster["node2"])

    def has_more_load_than_own_requests():
        for _ in range(100):
            cluster["node1"].command("INCR", key)
        (node,) = [
            one for one in get(cluster["node2"], "/api/cluster").json()["nodes"] if one["name"] == "node2"
        ]
        return node["load_per_second"] > node["requests_per_second"] + 5

    wait_until(has_more_load_than_own_requests, "node2 shows its load")


def test_a_node_starts_from_the_file_of_join_while_cluster_toml_lacks_it(make_cluster, hold_ports):
    cluster = make_cluster({"dc1": [1]}, {"cluster": {"name": "local", "seeds": []}})
    file, first = cluster.directory / "cluster.toml", cluster["node1"]
    port, seed = hold_ports(10)[0], f"{first.host}:{first.peer_port}"
    join = ("join", seed, "--rack", "rack2", "--name", "new", "--host", first.host, "--base-port", port)
    assert "--add" not in forking.run(*join, "--no-start", "--file", file).stderr
    assert "rebalance --add new" in forking.run(*join, "--no-start", "--file", file).stderr

    with forking.running(file, "--node", "new") as command, redis.Redis(first.host, port) as new:
        wait_until(lambda: first.sees("new"), "it has joined")
        table = "[[nodes]]" + file.with_name("new.toml").read_text().partition("[[nodes]]")[2]
        file.write_text(f"limits.clients = 777\n{file.read_text()}\n{table}")
        command.process.send_signal(signal.SIGHUP)
        wait_until(lambda: new.config_get("maxclients") == {"maxclients": "777"}, "it reads cluster.toml")
        new.config_set("maxclients", 888)
        new.config_rewrite()

    assert "limits.clients = 888" in file.read_text()


def test_a_service_rewrites_its_file_whose_group_is_root():
    if os.geteuid():
        pytest.skip("only root can give files away")
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "cluster.toml")).write_text(ONE_NODE)
        file.chmod(0o600)
        ConfigFile(file).change([Edit("limits.clients", 400)])  # the service may not be able to import
        for path in (folder, file):
            os.chown(path, SERVICE, 0)
        with ExitStack() as stack:
            for change, new, old in (
                (os.setgroups, [], os.getgroups()),
                (os.setegid, SERVICE, os.getegid()),
                (os.seteuid, SERVICE, 0),
            ):
                change(new)
                stack.callback(change, old)
            ConfigFile(file).change([Edit("limits.clients", 500)])

        assert ConfigFile(file).load().limits.clients == 500


def test_restore_as_root_leaves_files_of_the_service(make_cluster, tmp_path):
    if os.geteuid():
        pytest.skip("only root can give files away")
    sections = {"storage": {"engine": "rocksdb", "path": str(tmp_path / "home/data")}}
    cluster = make_cluster({"dc1": [1]}, sections | {"rocksdb": {"backup_path": str(tmp_path / "backups")}})
    cluster["node1"].command("SAVE")
    cluster["node1"].stop()
    (tmp_path / "home/data").rename(tmp_path / "old")
    os.chown(tmp_path / "home", SERVICE, SERVICE)

    assert forking.run("restore", "--node", "node1", cluster.directory / "cluster.toml").returncode == 0

    assert {path.stat().st_uid for path in (tmp_path / "home").rglob("*")} == {SERVICE}
