"""JSON documents on real nodes: import, export, backups, upgrades, and storage servers with a JSON module.

Tests with the module need JSON_MODULE, the path of valkey-json or of another that Valkey can load.
"""

import json
import os
from pathlib import Path

import pytest

from tests.documents import ENCODINGS, TEXT, payload
from tests.integration import forking
from tests.integration.cluster import ONE, QUORUM, client, key_led_by
from tests.integration.moving import following, outcome_of, run, serving, stop
from tests.integration.probe import built
from tests.integration.setups import proxy
from tests.integration.test_cluster_backups import backup, restore
from tests.integration.test_cluster_backups import sections as with_backups
from tests.integration.test_modules import sections
from tests.released import FOURTH, code_of, run_released
from tests.servers import VALKEY, binary_of
from trio_dynomite.cli.migration.aof_file import AppendOnly
from trio_dynomite.cli.migration.changes import changes_of
from trio_dynomite.cli.migration.rdb_file import DamagedFile
from trio_dynomite.commands.dump.rdb import string_bytes
from trio_dynomite.commands.table import lookup
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.testing.local import HOST, wait_until

pytestmark = pytest.mark.integration
MODULE = os.environ.get("JSON_MODULE", "")
needs_module = pytest.mark.skipif(not MODULE, reason="JSON_MODULE names no module")
SINGLE = {"dc1": [1]}
FILTER, TOO_DEEP = payload(4, 1, name="MBbloom--"), payload(3, b"[" * 200 + b"]" * 200)
LARGE = json.dumps({"n": 0, "padding": "-" * 100_000, "a": []})


def rdb(values: dict[str, bytes]) -> bytes:
    keys = [value[:1] + string_bytes(key.encode()) + value[1:-10] for key, value in values.items()]
    return b"".join([b"REDIS0010", *keys, b"\xff", bytes(8)])


def imported(source, node) -> tuple[int, dict[str, str]]:
    """The exit code, and the reason for each refused key."""
    done = forking.run("import", "--json", str(source), f"{HOST}:{node.port}")
    outcome = json.loads(done.stdout)
    assert not outcome["different"]
    return done.returncode, {one["key"]: one["reason"] for one in outcome["refusals"]}


def test_commands_of_valkeys_module_are_not_run_here():
    words = [b"JSON.ARRTRIM", b"k", b"$", b"0", b"-1"]
    log = b"REDIS0011\xfa\x0avalkey-ver\x059.1.0\xff" + bytes(8) + bulk_array(words)
    with pytest.raises(DamagedFile, match="another result in Valkey than here: start a server"):
        list(AppendOnly([("log.aof", log)], now_ms=1).items())
    assert not changes_of(lookup(words), words, 0, 0, 1)[0].can_be_sent


def test_import_copies_documents_and_names_what_the_cluster_could_not_serve(make_cluster, tmp_path):
    node = make_cluster(SINGLE)["node1"]
    commands = b"".join([b"*4\r\n$14\r\nJSON.NUMINCRBY\r\n$1\r\n4\r\n$2\r\n.n\r\n$1\r\n1\r\n"] * 2)
    (tmp_path / "dump.rdb").write_bytes(rdb({**ENCODINGS, "filter": FILTER, "deep": TOO_DEEP}))
    (tmp_path / "log.aof").write_bytes(rdb(ENCODINGS) + commands)

    code, refusals = imported(tmp_path / "dump.rdb", node)

    assert (code, sorted(refusals), node.command("DBSIZE")) == (1, ["deep", "filter"], len(ENCODINGS))
    assert "no commands for its type MBbloom--" in refusals["filter"]
    assert "type ReJSON-RL is damaged, exceeds a limit" in refusals["deep"]
    assert {node.command("JSON.GET", key) for key in ENCODINGS} == {TEXT}
    assert imported(tmp_path / "log.aof", node) == (0, {})
    assert node.command("JSON.GET", "4", ".n") == b"-5"


def test_import_takes_the_values_that_the_storage_servers_module_can_load(make_cluster, tmp_path):
    node = make_cluster(SINGLE, sections(tmp_path, binary_of(VALKEY), built(tmp_path)))["node1"]
    node.command("PROBE.ADD", "k", 5)
    values = {"number": node.command("DUMP", "k"), "filter": FILTER, "document": ENCODINGS["4"]}
    (tmp_path / "dump.rdb").write_bytes(rdb(values))

    assert imported(tmp_path / "dump.rdb", node)[1].keys() == {"filter"}

    assert (node.command("PROBE.GET", "number"), node.command("JSON.GET", "document")) == (5, TEXT)
    assert [entry[1] for entry in node.command("MODULE", "LIST")] == [b"ReJSON", b"probe"]
    assert node.command("INFO", "modules").count(b"module:name=") == 2


def test_backup_returns_also_the_values_that_no_command_reads(make_cluster, tmp_path):
    cluster = make_cluster(SINGLE, with_backups())
    node = cluster["node1"]
    values = {"filter": FILTER, "deep": TOO_DEEP, "document": ENCODINGS["4"]}
    for key, value in values.items():
        node.command("RESTORE", key, 0, value, "UNREADABLE")
    before = [node.command("DUMP", key) for key in values]

    assert backup(cluster, tmp_path)
    node.command("FLUSHALL")
    done = restore(cluster, tmp_path)

    assert done.returncode == 0, done.stderr
    assert [node.command("DUMP", key) for key in values] == before


@pytest.mark.thorough
def test_documents_that_an_older_release_has_imported_can_be_read_and_changed(make_cluster, tmp_path):
    cluster = make_cluster(
        {"dc1": [1, 1, 1]}, {"storage": {"engine": "rocksdb", "path": str(tmp_path)}}, start=False
    )
    for node in cluster:
        run_released(node, code_of(FOURTH))
    cluster.start()
    with client(cluster["node1"], QUORUM) as db:
        for key, value in {**ENCODINGS, "large": payload(3, LARGE.encode())}.items():
            db.restore(key, 0, value)

    for node in cluster:
        node.stop()
        node.variables.clear()
    cluster.start()

    for number, node in enumerate(cluster, 1):
        with client(node, QUORUM) as db:
            assert db.json().numincrby("large", ".n", 1) == number
        assert {node.command("JSON.GET", key) for key in ENCODINGS} == {TEXT}


@needs_module
def test_documents_are_followed_from_a_module_and_exported_to_it(make_cluster, hold_ports, tmp_path):
    node, (port, other) = (cluster := make_cluster({"dc1": [2]}))["node1"], hold_ports(2)
    with serving(VALKEY, tmp_path / "source", port, "--loadmodule", MODULE) as source:
        source.execute_command("JSON.SET", "large", ".", LARGE)
        run(source, 'JSON.SET k . {"n":1.50,"gone":1,"a":[],"e":1E2};JSON.SET x . [1,2];EXPIRE x 1000')
        with following(port, cluster) as running:
            assert outcome_of(running)["is_complete"]
            for key in ("k", "large"):
                run(source, f"JSON.NUMINCRBY {key} .n 1.5;JSON.ARRAPPEND {key} $.a 1 2;JSON.ARRPOP {key} .a")
            run(source, "JSON.DEL k .gone;JSON.ARRTRIM k $.a 0 -1")
            run(
                source,
                "JSON.SET x . 1;JSON.SET y . 1;JSON.MSET x . 2 y . 3",
            )
            wait_until(lambda: node.command("JSON.GET", "y") == b"3", "the last change")
            code, outcome = stop(running)
        assert code == 0, outcome
        assert node.command("TTL", "x") == run(source, "TTL x")
        expected = {key: json.loads(run(source, f"JSON.GET {key}")) for key in ("k", "large", "x", "y")}

    (tmp_path / "back").mkdir()
    done = forking.run("export", str(tmp_path / "back" / "dump.rdb"), f"{HOST}:{node.port}")
    assert done.returncode == 0, done.stderr
    with serving(VALKEY, tmp_path / "back", other, "--loadmodule", MODULE) as back:
        assert {key: json.loads(run(back, f"JSON.GET {key}")) for key in expected} == expected
        assert back.execute_command("RESTORE", "copy", 0, node.command("DUMP", "k"))


@needs_module
def test_module_of_the_storage_server_keeps_serving_its_commands(make_cluster, tmp_path):
    cluster = make_cluster(None, sections(tmp_path, binary_of(VALKEY), Path(MODULE)))
    first = cluster["node1"]
    first.command("ACL", "SETUSER", "reader", "on", "nopass", "~*", "+@all", "-@write", "-@slow")
    with client(first, QUORUM) as db:
        assert db.execute_command("JSON.SET", "large", ".", LARGE)
    for number, node in enumerate(cluster, 1):
        with client(node, QUORUM) as db:
            assert db.json().numincrby("large", ".n", 1) == number
        assert len(node.command("MODULE", "LIST")) == 1
        assert b"noscript" in node.command("COMMAND", "INFO", "json.get")[0][2]
        assert "not allowed" in str(
            node.command("EVAL", "return redis.call('JSON.GET', 'large')", 1, "large")
        )
    with client(first, QUORUM) as db:
        db.execute_command("AUTH", "reader", "x")
        assert db.json().get("large", ".n") == 3
        with pytest.raises(Exception, match="no permissions"):
            db.json().set("large", ".n", 0)


@needs_module
@pytest.mark.parametrize("with_module", ["node1", "node3"])
def test_racks_with_and_without_the_module_and_a_proxy_change_one_document(
    make_cluster, tmp_path, monkeypatch, with_module
):
    given = sections(tmp_path, binary_of(VALKEY), Path(MODULE))
    del given["storage"]["engine"]
    cluster = make_cluster(None, given, start=False)
    for node in cluster:
        node.variables[f"TRIO_DYNOMITE__NODES__{with_module.upper()}__STORAGE"] = "redis"
    cluster.start()
    monkeypatch.chdir(cluster.directory)
    key, count = key_led_by(cluster, cluster["node1"]), 0
    cluster["node1"].command("JSON.SET", key, ".", LARGE)

    with proxy() as near:
        for node in (*cluster, near):
            for level in (ONE, QUORUM):
                count += 1
                with client(node, level) as db:
                    assert db.json().numincrby(key, ".n", 1) == count
        with client(near, QUORUM) as db:
            assert db.pipeline().execute_command("JSON.ARRAPPEND", key, ".a", 1).execute() == [1]

    expected = json.loads(LARGE) | {"n": count, "a": [1]}
    for node in cluster:
        wait_until(lambda node=node: json.loads(node.command("JSON.GET", key)) == expected, "it has all")
