"""Users on real nodes: through kills, backups and an upgrade. And who may read the nodes' files."""

import os
import signal
import stat
import subprocess
import sys
from contextlib import ExitStack

import pytest

from tests.integration import setups
from tests.integration.conftest import MakeCluster
from tests.integration.setups import proxy
from tests.released import LATEST, code_of, run_released
from trio_dynomite.testing.local import LocalCluster, LocalNode, environment, wait_until

pytestmark = pytest.mark.integration
SECRET = {"peers": {"secret": "0123456789abcdef" * 4}}
WORDS = ("first", "second", "third", "fourth")


def accepted(*nodes: LocalNode) -> list[str]:
    """The passwords of `shop` that each node accepts."""
    return [" ".join([word for word in WORDS if one.command("AUTH", "shop", word) == b"OK"]) for one in nodes]


def with_shop(cluster: LocalCluster, password: str) -> None:
    path = cluster.directory / "cluster.toml"
    text = path.read_text().partition("\n[[access.users]]")[0]
    path.write_text(f'{text}\n[[access.users]]\nname = "shop"\nrules = "on >{password}"\n')


def change(node: LocalNode, password: str) -> None:
    assert node.command("ACL", "SETUSER", "shop", "resetpass", f">{password}") == b"OK"


def kill(cluster: LocalCluster) -> None:
    for node in cluster:
        node.kill()


def test_a_cache_keeps_its_users_through_a_kill_until_its_file_is_edited(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1, 1]}, {"storage": {"engine": "memory"}, **SECRET}, start=False)
    with_shop(cluster, "first")
    cluster.start()
    change(cluster["node1"], "second")
    kill(cluster)
    cluster.start()
    assert accepted(*cluster) == ["second"] * 2
    kill(cluster)
    with_shop(cluster, "third")
    cluster.start()
    assert accepted(*cluster) == ["third"] * 2


@pytest.mark.thorough
def test_files_are_private_and_a_backup_has_the_users(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, {"storage": {"engine": "rocksdb"}, **SECRET}, start=False)
    node, data, backups = cluster["node1"], cluster.directory / "data", cluster.directory / "backups"
    for folder in (data, data / "node1", backups, backups / "node1"):
        folder.mkdir()
        folder.chmod(0o755)
    with_shop(cluster, "first")
    node.prefix = ("sh", "-c", 'umask 0; exec "$@"', "sh")
    cluster.start()
    change(node, "second")
    assert node.command("SAVE") == b"OK"
    assert [stat.S_IMODE(folder.stat().st_mode) for folder in (data, backups)] == [0o755] * 2
    assert not [path for top in (data, backups) for path in top.rglob("*") if path.stat().st_mode & 0o077]

    node.kill()
    os.rename(data / "node1", data / "lost")
    restore = [sys.executable, "-m", "trio_dynomite", "restore", "--node", "node1"]
    subprocess.run(restore, cwd=cluster.directory, env=environment({}), check=True)
    cluster.start()
    assert accepted(node) == ["second"]


@pytest.mark.thorough
def test_nodes_and_proxies_of_the_last_release_share_the_users(
    make_cluster: MakeCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    cluster, code = make_cluster(sections=SECRET, start=False), code_of(LATEST)
    one, two, three = cluster
    with_shop(cluster, "first")
    for node in cluster:
        run_released(node, code)
    cluster.start()
    monkeypatch.chdir(cluster.directory)

    def upgrade(node: LocalNode) -> None:
        node.stop()
        node.variables.clear()
        cluster.start()

    with ExitStack() as stack:
        new = stack.enter_context(proxy("cluster.toml"))
        monkeypatch.setattr(setups, "environment", lambda _: environment(three.variables))
        old = stack.enter_context(proxy("cluster.toml"))
        everywhere = (*cluster, new, old)
        change(three, "second")
        upgrade(one)
        assert accepted(*everywhere) == ["second"] * 5
        for at, node in enumerate(everywhere):
            change(node, WORDS[at % 2 + 2])
            assert accepted(*everywhere) == [WORDS[at % 2 + 2]] * 5
        for node, password in ((one, "fourth"), (three, "third")):
            with_shop(cluster, password)
            node.send_signal(signal.SIGHUP)
            wait_until(lambda word=password: accepted(*everywhere) == [word] * 5, "the edit is in force")
            two.send_signal(signal.SIGHUP)
            if node is one:
                three.send_signal(signal.SIGHUP)
        change(old, "second")
        for node in (two, three):
            upgrade(node)
            assert accepted(*everywhere) == ["second"] * 5
        kill(cluster)
        cluster.start()
        assert accepted(*everywhere) == ["second"] * 5
