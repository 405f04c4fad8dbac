"""A node survives its environment: signals, blocked output, taken ports and few file descriptors."""

import os
import resource
import shutil
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest

from tests.clusters import PatientCluster, wait_logged
from tests.integration.admin_port import has_problem
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import PATIENCE_S, LocalNode, wait_until

pytestmark = pytest.mark.integration

MEANINGLESS = ("USR1", "USR2", "ALRM", "VTALRM", "PROF", "IO", "PIPE", "TTIN", "TTOU")


@pytest.fixture
def alone() -> Iterator[LocalNode]:
    """A node that is a cluster by itself."""
    with PatientCluster({"dc1": [1]}, {"limits": {"clients": 50}}) as cluster:
        yield cluster["node1"]


def rewrite(node: LocalNode, before: str, now: str) -> None:
    """Change the configuration and have it read again."""
    path = node.directory / "cluster.toml"
    text = path.read_text()
    assert before in text
    path.write_text(text.replace(before, now))
    node.send_signal(signal.SIGHUP)


def test_unused_signals_do_not_stop_a_node(alone: LocalNode) -> None:
    for name in MEANINGLESS:
        alone.send_signal(getattr(signal, f"SIG{name}"))

    assert alone.command("PING") == b"PONG"
    assert alone.is_running


@pytest.mark.thorough
def test_a_sighup_during_the_start_is_not_lost(new_interpreters: None, alone: LocalNode) -> None:
    alone.stop()
    path, edited = alone.directory / "cluster.toml", alone.directory / "edited.toml"
    text = path.read_text()
    edited.write_text(text.replace("clients = 50", "clients = 60"))
    path.unlink()
    os.mkfifo(path)

    alone.start()
    with path.open("w") as pipe:  # it opens when the node reads
        pipe.write(text)
        edited.replace(path)
        alone.send_signal(signal.SIGHUP)
    alone.wait_ready()

    wait_until(lambda: alone.command("CONFIG", "GET", "maxclients")[1] == b"60", "the edit is in force")


def test_sighup_reloads_the_configuration(alone: LocalNode) -> None:
    alone.command("CONFIG", "SET", "request-timeout", "1234")

    rewrite(alone, "clients = 50", "clients = 60\nhints = 1000000\nmax_memory = 5000000")
    wait_logged(alone, "limits.hints")

    assert alone.command("CONFIG", "GET", "maxclients") == [b"maxclients", b"60"]
    assert alone.command("CONFIG", "GET", "maxmemory") == [b"maxmemory", b"5000000"]
    assert alone.command("CONFIG", "GET", "request-timeout")[1] == b"1234"
    told = alone.log_text()
    assert "setting changed setting=limits.clients before=50 now=60" in told
    assert "setting not changed setting=limits.hints" in told

    rewrite(alone, 'read = "DC_ONE"', 'read = "DC_QUORUM"')
    wait_logged(alone, "setting=consistency.read before=DC_ONE now=DC_QUORUM")


def test_requirepass_in_the_file_takes_effect_at_a_reload(alone: LocalNode) -> None:
    rewrite(alone, "[limits]", '[access]\nrequirepass = "first"\n[limits]')
    wait_until(lambda: str(alone.command("GET", "k")).startswith("NOAUTH"), "it is taken over")
    assert "first" not in wait_logged(alone, "setting=access.requirepass")

    rewrite(alone, '[access]\nrequirepass = "first"\n', "")
    wait_until(lambda: alone.command("GET", "k") is None, "it is taken back")
    wait_logged(alone, "setting=access.requirepass", times=2)


def test_reload_of_an_invalid_file_changes_nothing_and_is_reported(alone: LocalNode) -> None:
    rewrite(alone, "[limits]", "[limits]\nno_such = 1")
    wait_logged(alone, "configuration not read again")

    assert alone.command("PING") == b"PONG"
    wait_until(lambda: has_problem(alone, "reload_failed"), "it is a problem")
    rewrite(alone, "no_such = 1", "")
    wait_until(lambda: not has_problem(alone, "reload_failed"), "it is none any more")


@pytest.mark.thorough
def test_start_on_taken_ports_names_their_owner_and_exits(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, {"timeouts": {"stop": 0}})
    node = cluster["node1"]
    second = [sys.executable, "-m", "trio_dynomite", str(node.directory / "cluster.toml")]

    ended = subprocess.run(second, capture_output=True, text=True, timeout=PATIENCE_S, check=False)

    assert ended.returncode == 2
    assert "node1 of this cluster runs there already" in ended.stderr
    assert ended.stderr.count("started child=") == 1
    assert len(ended.stderr.splitlines()) < 10
    assert node.command("PING") == b"PONG"


def test_a_node_waits_until_its_predecessor_has_ended(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, {"timeouts": {"stop": "1m"}}, start=False)
    node = cluster["node1"]
    with socket.create_server((node.host, node.port)):
        node.start()
        wait_logged(node, "waiting for what an earlier process may still have")

    node.wait_ready()


@pytest.mark.thorough
def test_unread_log_does_not_block_the_node(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, start=False)
    node = cluster["node1"]
    reading, writing = os.pipe()
    os.write(writing, b"x" * (1 << 16))
    command = [sys.executable, "-m", "trio_dynomite", str(node.directory / "cluster.toml"), "--node", "node1"]
    with subprocess.Popen(command, stdout=writing, stderr=writing) as process:
        os.close(writing)
        wait_until(lambda: answers(node), "it serves")
        for _ in range(1200):
            node.command("DEBUG", "LOG", "y" * 1000)

        assert int(node.info("stats")["log_lines_dropped"]) > 0
        log = b""
        while b"log lines were dropped" not in log:  # it comes with the first line for which there is room
            node.command("DEBUG", "LOG", "seen")
            log += os.read(reading, 1 << 20)
        process.terminate()
        assert process.wait(PATIENCE_S) == 0
    os.close(reading)


def answers(node: LocalNode) -> bool:
    try:
        return bool(node.command("PING") == b"PONG")
    except OSError:
        return False


@pytest.mark.thorough
def test_many_clients_leave_file_descriptors_for_rocksdb(make_cluster: MakeCluster) -> None:
    rocksdb = {"write_buffer": "64kb", "cache": "8mb"}
    cluster = make_cluster({"dc1": [1]}, start=False)
    storage = {"engine": "rocksdb", "path": str(cluster.directory / "data")}
    cluster.configure({"storage": storage, "rocksdb": rocksdb})
    node = cluster["node1"]
    node.prefix = ("prlimit", "--nofile=300:300")
    node.start()
    node.wait_ready()
    allowed = int(node.info("clients")["maxclients"])
    assert 50 < allowed < 150
    assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] > 400

    writer = socket.create_connection((node.host, node.port), PATIENCE_S)
    crowd = [socket.create_connection((node.host, node.port), PATIENCE_S) for _ in range(350)]
    last = crowd[-1]
    last.sendall(b"PING\r\n")
    assert last.recv(100) == b"-ERR max number of clients reached\r\n"
    for number in range(200):
        writer.sendall(b"SET k%d %b\r\n" % (number, os.urandom(3000).hex().encode()))
        assert writer.recv(100) == b"+OK\r\n"

    assert node.is_running
    for one in (writer, *crowd):
        one.close()


def test_node_whose_directory_vanishes_says_so_and_ends(make_cluster: MakeCluster) -> None:
    cluster = make_cluster({"dc1": [1]}, start=False)
    cluster.configure({"storage": {"engine": "rocksdb", "path": str(cluster.directory / "data")}})
    node = cluster["node1"]
    node.start()
    node.wait_ready()

    shutil.move(cluster.directory / "data", cluster.directory / "elsewhere")

    wait_until(lambda: not node.is_running, "the node ends")
    assert "cannot be used (No such file or directory): check its disk" in node.log_text()
    assert "Traceback" not in node.log_text()
