"""`backup --to` and `restore --cluster`, with real nodes and a real S3 server."""

import json
import os
import signal
from pathlib import Path
from random import Random

import pytest
from redis import Redis

from tests.clusters import SUSPICIOUS
from tests.integration import forking
from tests.integration.admin_port import get, has_problem, request
from tests.integration.cluster import QUORUM, Writers, client, set_all
from tests.integration.every_type import WRITES, look
from tests.integration.s3 import BUCKET, s3_server
from tests.integration.seeded import SeededNodes, seed
from trio_dynomite.backup.catalog import catalog
from trio_dynomite.backup.destination import Directory
from trio_dynomite.data.databases import RESTORING
from trio_dynomite.testing.local import HOST, wait_until
from trio_dynomite.topology.partitioner import SLOT_COUNT

pytestmark = pytest.mark.integration

SINGLE = {"dc1": [1]}
LIBRARY = "#!lua name=kept\nredis.register_function('one', function() return 1 end)"


def sections(engine="memory", **more):
    levels = {"read": QUORUM, "write": QUORUM}
    return {"storage": {"engine": engine}, "consistency": levels, "admin": {"token": "t" * 16}, **more}


def run(cluster, *words, env=None):
    return forking.run(*words, cluster.directory / "cluster.toml", env={**os.environ, **(env or {})})


def backup(cluster, destination, env=None):
    done = run(cluster, "backup", "--json", "--to", destination, env=env)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


def restore(cluster, source, *more, env=None):
    return run(cluster, "restore", "--cluster", "--from", source, *more, env=env)


def said(done):
    return " ".join((done.stdout + done.stderr).split())


def fill(node, keys, size):
    rng = Random(1)
    set_all(node, {f"key{number}": rng.randbytes(size) for number in range(keys)})


@pytest.mark.thorough
@pytest.mark.parametrize(("old", "new"), [("rocksdb", "memory"), ("memory", "redis"), ("redis", "rocksdb")])
def test_six_nodes_under_writes_are_restored_into_three_with_another_engine(make_cluster, tmp_path, old, new):
    with s3_server(tmp_path) as env:
        cluster = make_cluster({"dc1": [2, 2, 2]}, sections(old), start=False)
        for node in cluster:
            node.variables |= env
        cluster.start()
        first = cluster["node1"]
        for words in [
            *WRITES,
            ("FUNCTION", "LOAD", LIBRARY),
            ("EVAL", "redis.call('select', 3) redis.call('set', KEYS[1], 3)", 1, "other"),
        ]:
            first.command(*words)
        expected = look(first)[1:]
        with Writers([*cluster], QUORUM) as writers:
            writers.wait_more()
            acknowledged, counted = dict(writers.acknowledged), dict(writers.counted)
            made = backup(cluster, BUCKET, env)
        cluster.end()

        node = (restored := make_cluster(None, sections(new)))["node2"]
        done = restore(restored, BUCKET, env=env)

    assert (done.returncode, made["nodes"]) == (0, ["node5", "node6"]), said(done)
    assert node.command("MGET", *acknowledged) == [*acknowledged.values()]
    assert all([int(node.command("GET", name)) >= count for name, count in counted.items()])
    assert (look(node)[1:], node.command("FCALL", "one", 0), node.command("GET", RESTORING)) == (
        expected,
        1,
        None,
    )
    with client(node, db=3) as other:
        assert other.get("other") == b"3"


def test_restore_refuses_a_cluster_with_keys_and_undoes_a_flushall(make_cluster, tmp_path):
    node = (cluster := make_cluster(SINGLE, sections()))["node1"]
    node.command("SET", "kept", 1)
    first = backup(cluster, tmp_path)["path"]
    node.command("FLUSHALL")
    backup(cluster, tmp_path)
    node.command("SET", "later", 1)

    refused = restore(cluster, tmp_path)
    assert (refused.returncode, node.command("KEYS", "*")) == (2, [b"later"])
    assert "add --replace" in said(refused)

    done = restore(cluster, tmp_path, "--replace")
    assert (done.returncode, node.command("KEYS", "*")) == (0, [b"kept"])
    assert f"Restoring {first}: about 1 key" in said(done)


@pytest.mark.sampled
@pytest.mark.parametrize(
    ("harm", "words"),
    [
        (Path.unlink, "is missing"),
        (lambda path: os.truncate(path, 100), "has 100 bytes instead of"),
        (lambda path: path.write_bytes(path.read_bytes()[::-1]), "is damaged"),
    ],
    ids=["missing", "truncated", "damaged"],
)
def test_a_harmed_part_is_refused_by_name_and_sent_again(make_cluster, tmp_path, harm, words):
    node = (cluster := make_cluster(SINGLE, sections("rocksdb")))["node1"]
    fill(node, 300, 1000)
    backup(cluster, tmp_path)
    harm(part := max(tmp_path.glob("parts/*/*"), key=lambda path: path.stat().st_size))

    verified, restored = (
        run(cluster, "backup", "--verify", "--from", tmp_path),
        restore(cluster, tmp_path, "--replace"),
    )

    assert (verified.returncode, restored.returncode, node.command("DBSIZE")) == (1, 2, 300)
    assert all([f"{part} {words}" in said(done) for done in (verified, restored)])
    assert "Delete each damaged part" in verified.stderr
    newer = backup(cluster, tmp_path)["path"]
    assert run(cluster, "backup", "--verify", "--from", newer).returncode == 0


@pytest.mark.thorough
def test_a_later_backup_of_rocksdb_sends_only_new_files(make_cluster, tmp_path):
    node = (cluster := make_cluster(SINGLE, sections("rocksdb")))["node1"]
    fill(node, 3000, 1000)
    first = backup(cluster, tmp_path)
    node.command("SET", "new", 1)

    second = backup(cluster, tmp_path)

    assert second["sent_bytes"] < 100_000 < 3_000_000 < first["sent_bytes"] <= second["bytes"]
    assert restore(cluster, tmp_path, "--replace").returncode == 0
    assert node.command("DBSIZE") == 3001


@pytest.mark.thorough
@pytest.mark.parametrize("victim", ["node3", "node1"], ids=["sender", "leader"])
def test_a_backup_survives_the_death_of_a_node_or_fails_clearly(make_cluster, tmp_path, victim):
    cluster = make_cluster(None, sections(backup={"rate": "100kb"}))
    fill(cluster["node1"], 300, 1000)
    with forking.running("backup", "--json", "--to", tmp_path, cluster.directory / "cluster.toml") as command:
        wait_until(lambda: [*tmp_path.glob("parts/node3/*")], "node3 sends its part")
        cluster[victim].kill()
        done = command.finish()

    if victim == "node3":
        assert json.loads(done.stdout)["nodes"] == ["node2"]
    else:
        assert (done.returncode, [*tmp_path.glob("*.json")]) == (1, [])
        assert "node1 has led it, and has stopped" in said(done)


@pytest.mark.thorough
def test_an_interrupted_restore_is_not_backed_up_and_is_repeated(make_cluster, tmp_path):
    node = (cluster := make_cluster(SINGLE, sections()))["node1"]
    fill(node, 20_000, 10)
    first = backup(cluster, tmp_path)["path"]
    node.command("FLUSHALL")
    words = ("restore", "--cluster", "--from", tmp_path, cluster.directory / "cluster.toml")
    with forking.running(*words) as command:
        wait_until(lambda: node.command("DBSIZE") > 1, "keys arrive")
        command.process.send_signal(signal.SIGKILL)
    assert "while it is restored" in said(run(cluster, "backup", "--to", tmp_path))
    status = run(cluster, "status")
    assert (status.returncode, f"restore of {Path(first).name} has not finished" in said(status)) == (1, True)

    done = forking.run(*words)

    assert (done.returncode, node.command("DBSIZE"), first in said(done)) == (0, 20_000, True)
    assert not has_problem(node, "restore_unfinished")


def test_replace_deletes_nothing_for_a_backup_of_a_namesake_or_one_that_does_not_fit(make_cluster, tmp_path):
    fill((old := make_cluster(SINGLE, sections()))["node1"], 300, 10_000)
    path = backup(old, tmp_path)["path"]
    node = (cluster := make_cluster(SINGLE, sections(limits={"max_memory": "2mb"})))["node1"]
    node.command("SET", "live", 1)

    guessed, named = restore(cluster, tmp_path, "--replace"), restore(cluster, path, "--replace")

    assert (guessed.returncode, named.returncode, node.command("KEYS", "*")) == (2, 2, [b"live"])
    assert ("another cluster that is also named" in said(guessed), f"--from {path}" in said(guessed)) == (
        True,
        True,
    )
    assert "raise limits.max_memory" in said(named)
    node.command("CONFIG", "SET", "maxmemory", 0)
    assert (restore(cluster, path, "--replace").returncode, node.command("DBSIZE")) == (0, 300)


@pytest.mark.sampled
@pytest.mark.parametrize("engine", ["memory", "redis"])
def test_a_cache_does_not_evict_the_key_of_an_unfinished_restore(make_cluster, engine):
    limited = {
        "memory": {"limits": {"max_memory": "8mb", "max_memory_policy": "allkeys-lru"}},
        "redis": {"redis": {"memory": "8mb", "memory_policy": "allkeys-lru"}},
    }
    node = make_cluster(SINGLE, sections(engine, **limited[engine]))["node1"]
    node.command("SET", RESTORING, "a backup")
    for number in range(600):
        node.command("SET", number, bytes(50_000))

    assert (node.command("DBSIZE") < 400, node.command("EXISTS", RESTORING)) == (True, 1)
    wait_until(lambda: has_problem(node, "restore_unfinished"), "the restore is reported")


def test_replace_deletes_nothing_if_the_user_may_not_finish(make_cluster, tmp_path):
    node = (cluster := make_cluster(SINGLE, sections()))["node1"]
    node.command("FUNCTION", "LOAD", LIBRARY)
    node.command("SET", "live", 1)
    path = backup(cluster, tmp_path)["path"]
    for command in ("restore", "set", "function|flush", "function|load"):
        node.command("ACL", "SETUSER", "default", "+@all", f"-{command}")

        done = restore(cluster, path, "--replace")

        assert (done.returncode, "The cluster was not changed" in said(done)) == (2, True), command
        assert (node.command("KEYS", "*"), node.command("FCALL", "one", 0)) == ([b"live"], 1)


def test_keys_restores_only_those_that_match_also_above_the_limit(make_cluster, tmp_path):
    node = (cluster := make_cluster({"dc1": [2]}, sections(limits={"bulk": "1mb"})))["node1"]
    elements = [Random(one).randbytes(300_000) for one in range(5)]
    node.command("RPUSH", "heavy", *elements)
    set_all(node, {"other": "old"})
    node.command("FUNCTION", "LOAD", LIBRARY)
    with client(node, db=3) as third:
        third.set("heavy", "old")
        path = backup(cluster, tmp_path)["path"]
        third.set("heavy", "new")
        set_all(node, {"heavy": "new", "other": "new"})
        node.command("FUNCTION", "FLUSH")

        for wrong in (["--keys", "none"], ["--keys", "*", "--replace"], ["--db", "3", "--replace"]):
            assert (restore(cluster, path, *wrong).returncode, node.command("GET", "heavy")) == (2, b"new")
        done = restore(cluster, path, "--keys", "hea*", "--keys", "none")

        assert (done.returncode, node.command("LRANGE", "heavy", 0, -1) == elements) == (0, True), said(done)
        assert (node.command("GET", "other"), third.get("heavy")) == (b"new", b"new")
        assert (node.command("DBSIZE"), node.command("FUNCTION", "LIST")) == (2, [])
        assert restore(cluster, path, "--keys", "*", "--db", "3").returncode == 0
        assert (node.command("GET", "other"), third.get("heavy")) == (b"new", b"old")


def test_export_warns_of_an_unfinished_restore(make_cluster, tmp_path):
    node = (cluster := make_cluster(SINGLE, sections()))["node1"]
    for key, warns in (("other", False), (RESTORING, True)):
        node.command("SET", key, "a backup")
        done = run(cluster, "export", tmp_path / "dump.rdb")
        assert (done.returncode, "has not finished" in done.stderr) == (0, warns)


def test_the_database_setup_undoes_a_flushall_of_a_hash_above_the_limit(tmp_path, hold_ports):
    def typed(*words):
        done = forking.run(*words, cwd=tmp_path)
        assert done.returncode == 0, said(done)
        return done.stdout

    port, fields = hold_ports(10)[0], {b"%d" % one: Random(one).randbytes(300_000) for one in range(5)}
    typed("init", "--for", "database", "--nodes", "1", "--port", str(port))
    with (
        forking.running("--node", "node1", "--set", "limits.bulk=1mb", cwd=tmp_path),
        Redis(HOST, port) as db,
    ):
        wait_until(lambda: [*tmp_path.glob("cluster-backups/*.json")], "the schedule has made a backup")
        db.hset("heavy", mapping=fields)
        typed("backup")
        db.flushall()
        typed("backup")
        listed = json.loads(typed("backup", "--list", "--json"))["backups"]
        assert [one["keys"] for one in listed[-2:]] == [1, 0]

        typed("restore", "--cluster", "--replace", "--from", listed[-2]["name"])

        assert db.hgetall("heavy") == fields
        assert db.info("all")["rocksdb_room_bytes"] > 0


@pytest.mark.thorough
def test_restore_passes_over_a_node_that_hangs(make_cluster, tmp_path):
    node = (cluster := make_cluster(None, sections(**SUSPICIOUS)))["node2"]
    node.command("SET", "kept", "1")
    backup(cluster, tmp_path)
    node.command("SET", RESTORING, "of an abandoned restore")
    node.command("FLUSHALL")
    backup(cluster, tmp_path)
    cluster["node1"].freeze()
    wait_until(lambda: not node.sees("node1"), "node1 is down")

    done = restore(cluster, tmp_path, "--replace")

    assert (done.returncode, node.command("GET", "kept")) == (0, b"1"), said(done)
    cluster["node1"].thaw()


def test_a_single_node_follows_the_schedule(make_cluster, tmp_path):
    cluster = make_cluster(SINGLE, sections(backup={"destination": str(tmp_path / "backups"), "every": "1s"}))

    wait_until(lambda: cluster["node1"].log_text().count("cluster_backup.made") >= 2, "two backups")
    assert "there is no backup in" in said(run(cluster, "backup", "--list", "--from", tmp_path / "mistyped"))


@pytest.mark.thorough
def test_backups_from_before_the_cluster_has_its_id_are_made_and_pruned(make_cluster, tmp_path):
    settings = {"destination": str(folder := tmp_path / "backups"), "every": "1s", "keep": 1}
    cluster = make_cluster(
        None, sections(backup=settings, cluster={"name": "local", "seeds": []}), start=False
    )
    for name in ("node1", "node2"):
        cluster[name].start()
    wait_until(lambda: [*folder.glob("*.json")], "a backup is made without node3")
    early = {*folder.glob("*.json")}
    cluster["node3"].start()
    wait_until(lambda: "cluster.identified" in cluster["node1"].log_text(), "the cluster has its id")
    early |= {*folder.glob("*.json")}

    wait_until(lambda: early.isdisjoint(folder.glob("*.json")), "they are pruned")


@pytest.mark.thorough
def test_no_backup_fails_while_a_new_cluster_moves_its_slots(tmp_path):
    backups = f'[backup]\ndestination = "{tmp_path / "backups"}"\nevery = "1s"\nkeep = 1000'
    with SeededNodes(tmp_path, backups) as cluster:
        nodes = [cluster.lay_out(f"node{number + 1}", f"rack{number % 3 + 1}") for number in range(6)]
        for node in nodes:
            cluster.configure(node.name, seed(*nodes[:3])).start()

        def made():
            found = catalog(Directory(tmp_path / "backups")).values()
            return [[span for part in one.parts for span in part.spans] for one in found]

        cluster.wait_joined()
        wait_until(lambda: any([len(spans) > 1 for spans in made()]), "a rack of two nodes is backed up")

    assert not [line for node in nodes for line in node.log_text().splitlines() if "backup.failed" in line]
    assert {sum([last - first + 1 for first, last in spans]) for spans in made()} == {SLOT_COUNT}


@pytest.mark.thorough
def test_the_schedule_keeps_the_newest_backups_and_reports_a_failure(make_cluster, tmp_path):
    folder = tmp_path / "backups"
    settings = {"destination": str(folder), "every": "1s", "keep": 2}
    node = (cluster := make_cluster({"dc1": [1, 1]}, sections(backup=settings)))["node2"]
    wait_until(lambda: cluster["node1"].log_text().count("cluster_backup.made") >= 4, "four backups")
    assert "cluster_backup.made" not in node.log_text()
    assert run(cluster, "backup").stdout.splitlines()[1].startswith(str(folder))
    wait_until(lambda: run(cluster, "backup", "--list").stdout.count("\tlocal\t") == 2, "two are listed")
    assert "\ntrio_dynomite_backup_timestamp_seconds " in get(cluster["node1"], "/metrics").text

    broken = tmp_path / "broken"
    broken.touch()
    wait_until(lambda: _is_replaced(folder, broken), "the destination is no directory")
    wait_until(lambda: has_problem(cluster["node1"], "cluster_backup_fails"), "the failure is reported")
    folder.unlink()
    wait_until(lambda: not has_problem(cluster["node1"], "cluster_backup_fails"), "the next backup is made")


def _is_replaced(folder, file):
    """A node may make the directory again in between."""
    folder.rename(folder.with_name(os.urandom(4).hex()))
    try:
        return file.rename(folder)
    except IsADirectoryError:
        return False


def test_only_a_token_may_name_a_destination(make_cluster, tmp_path):
    node = make_cluster(SINGLE, {"admin": {"open_changes": True}})["node1"]

    answer = request(node, "POST", "/api/backups", json={"to": str(tmp_path)})

    assert (answer.status_code, [*tmp_path.iterdir()]) == (403, [])


@pytest.mark.thorough
def test_import_reads_the_snapshots_of_nodes(make_cluster):
    old = make_cluster({"dc1": [2]}, {"storage": {"snapshot_every": "1h"}})
    for words in WRITES:
        old["node1"].command(*words)
    assert run(old, "backup").returncode == 0
    new = make_cluster(SINGLE)

    partial, whole = (run(new, "import", old.directory / path) for path in ("data/node1/snapshot", "data"))

    assert (partial.returncode, whole.returncode) == (2, 0), said(whole)
    assert look(new["node1"]) == look(old["node1"])
