"""CONFIG REWRITE: what was changed while a node ran is there when it starts again."""

import os
import stat
from pathlib import Path

import pytest

from tests.clusters import wait_logged
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import LocalCluster, LocalNode

pytestmark = pytest.mark.integration


def config_get(node: LocalNode, name: str) -> str:
    _, value = node.command("CONFIG", "GET", name)
    return str(value.decode())


def config_file(cluster: LocalCluster, *lines: str) -> Path:
    """The file, with these lines before the rest."""
    path = cluster.directory / "cluster.toml"
    path.write_text("\n".join([*lines, path.read_text(encoding="utf-8")]), encoding="utf-8")
    return path


def test_rewritten_settings_survive_a_restart(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, start=False)
    path = config_file(cluster, "[limits] # of all nodes", "clients = 900 # enough for the shop", "")
    path.chmod(0o640)
    if os.geteuid() == 0:
        os.chown(path, 12, 34)
    before = path.stat()
    cluster.start()
    node = cluster["node1"]

    assert node.command("CONFIG", "REWRITE") == b"OK"
    assert path.stat().st_ino == before.st_ino, "nothing was changed, so nothing was to be written"

    node.command("CONFIG", "SET", "maxclients", 800, "timeout", 600, "maxmemory", "3gb")
    node.command("ACL", "SETUSER", "shop", "on", ">secret", "~shop:*", "+get", "(~other +@read)")
    assert node.command("CONFIG", "REWRITE") == b"OK"

    text, after = path.read_text(encoding="utf-8"), path.stat()
    assert text.startswith("[limits] # of all nodes\nclients = 800 # enough for the shop\n")
    assert 'idle = "10m"' in text
    assert "secret" not in text
    assert (after.st_uid, after.st_gid) == (before.st_uid, before.st_gid)
    assert stat.S_IMODE(after.st_mode) == 0o640
    assert sorted(os.listdir(path.parent)) == ["cluster.toml", "data", "node1.log"]

    users = node.command("ACL", "LIST")
    assert node.stop() == 0
    cluster.start()
    assert (config_get(node, "maxclients"), config_get(node, "timeout")) == ("800", "600")
    assert config_get(node, "maxmemory") == str(3 * 2**30)
    assert node.command("ACL", "LIST") == users


def test_user_saved_by_config_rewrite_and_removed_from_the_file_is_gone_after_restarts(
    make_cluster: MakeCluster,
) -> None:
    cluster = make_cluster({"dc1": [1, 1]})
    path = cluster.directory / "cluster.toml"
    without = path.read_text(encoding="utf-8")
    cluster["node1"].command("ACL", "SETUSER", "shop", "on", ">secret")
    assert cluster["node1"].command("CONFIG", "REWRITE") == b"OK"
    path.write_text(without, encoding="utf-8")
    for node in cluster:
        assert node.stop() == 0
        node.start()
        node.wait_ready()
    assert [node.command("ACL", "USERS") for node in cluster] == [[b"default"]] * 2


def test_config_rewrite_does_not_hide_an_edit_of_users_from_the_reload(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, start=False)
    path = config_file(cluster, "[[access.users]]", 'name = "gone"', 'rules = "on"', "")
    cluster.start()
    node = cluster["node1"]
    path.write_text(path.read_text(encoding="utf-8").replace("gone", "new"), encoding="utf-8")
    node.command("ACL", "SETUSER", "other")

    assert str(node.command("CONFIG", "REWRITE")).endswith("send SIGHUP first")
    node.send_signal(1)
    wait_logged(node, "configuration read again")
    assert node.command("CONFIG", "REWRITE") == b"OK"
    assert node.command("ACL", "USERS") == [b"default", b"new", b"other"]


def test_config_rewrite_asks_for_sighup_after_another_nodes_rewrite_was_reverted(
    make_cluster: MakeCluster,
) -> None:
    cluster = make_cluster({"dc1": [1, 1]})
    writer, other = cluster
    path = cluster.directory / "cluster.toml"
    without = path.read_text(encoding="utf-8")
    writer.command("ACL", "SETUSER", "shop", "on", ">secret")
    assert writer.command("CONFIG", "REWRITE") == b"OK"
    path.write_text(without, encoding="utf-8")

    assert str(other.command("CONFIG", "REWRITE")).endswith("send SIGHUP first")
    other.send_signal(1)
    wait_logged(other, "configuration read again")
    assert other.command("ACL", "USERS") == [b"default"]


def test_config_rewrite_removes_a_deleted_user_that_another_node_has_written(
    make_cluster: MakeCluster,
) -> None:
    cluster = make_cluster({"dc1": [1, 1]})
    writer, other = cluster
    path = cluster.directory / "cluster.toml"
    writer.command("ACL", "SETUSER", "leaver", "on", ">secret")
    assert writer.command("CONFIG", "REWRITE") == b"OK"
    assert "leaver" in path.read_text(encoding="utf-8")

    assert other.command("ACL", "DELUSER", "leaver") == 1
    assert other.command("CONFIG", "REWRITE") == b"OK"
    assert "leaver" not in path.read_text(encoding="utf-8")


def test_sighup_after_config_rewrite_keeps_later_config_set_values(make_cluster: MakeCluster) -> None:
    node = make_cluster({"dc1": [1]})["node1"]
    node.command("CONFIG", "SET", "timeout", 600)
    assert node.command("CONFIG", "REWRITE") == b"OK"
    node.command("CONFIG", "SET", "timeout", 700)

    node.send_signal(1)
    wait_logged(node, "configuration read again")
    assert config_get(node, "timeout") == "700"

    node.command("CONFIG", "SET", "timeout", 0)
    assert node.command("CONFIG", "REWRITE") == b"OK"
    assert "idle = 0" in (node.directory / "cluster.toml").read_text(encoding="utf-8")


def test_config_rewrite_names_an_environment_variable_that_overrides_the_file(
    make_cluster: MakeCluster,
) -> None:
    cluster = make_cluster({"dc1": [1]}, start=False)
    node = cluster["node1"]
    node.variables["TRIO_DYNOMITE__LIMITS__CLIENTS"] = "300"
    cluster.start()
    node.command("CONFIG", "SET", "maxclients", 400, "slowlog-max-len", 5)

    assert node.command("CONFIG", "REWRITE") == (
        b"OK, but at the next start TRIO_DYNOMITE__LIMITS__CLIENTS comes before the file"
    )
    assert "clients = 400" in (cluster.directory / "cluster.toml").read_text(encoding="utf-8")


def test_config_rewrite_refuses_an_invalid_file_and_leaves_it_unchanged(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]})
    path = config_file(cluster, "[limits]", "clients = -1", "")
    text = path.read_text(encoding="utf-8")
    cluster["node1"].command("CONFIG", "SET", "timeout", 600)

    refusal = str(cluster["node1"].command("CONFIG", "REWRITE"))
    assert refusal == "ERR Rewriting config file: limits.clients: must be at least 1, not -1"
    assert path.read_text(encoding="utf-8") == text
