"""SIGTERM and SIGINT at any moment, of start-up or under load: exit code 0, and nothing is lost.

Where nodes have no other timeouts, a stop that ends has waited for nothing longer than `timeouts.stop`.
"""

import os
import random
import re
import signal
import socket
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from pathlib import Path

import pytest

from tests.clusters import NO_TIMEOUTS
from tests.integration.cluster import QUORUM, Writers, assert_kept, wait_converged
from tests.integration.conftest import MakeCluster
from trio_dynomite.network.hub import lingering
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalNode, wait_until

pytestmark = pytest.mark.integration

MOMENTS = 12
"""Spread over the time that a start takes, each with some chance."""


def assert_stops(node: LocalNode, signum: int) -> None:
    assert node.stop(signum) == 0, node.log_text()[-3000:]
    life = node.log_text().rpartition("state=JOINING")[2]
    assert "Traceback" not in life, life[-3000:]


def signum(number: int) -> signal.Signals:
    return (signal.SIGTERM, signal.SIGINT)[number % 2]


@pytest.mark.thorough
def test_a_signal_during_the_start_stops_a_node_cleanly(
    make_cluster: MakeCluster, request: pytest.FixtureRequest
) -> None:
    node = make_cluster(sections=NO_TIMEOUTS)["node1"]
    node.stop()
    request.getfixturevalue("new_interpreters")
    for number in range(MOMENTS):
        node.start()
        # Before the interpreter has come to our first lines it dies of any signal, as every program does.
        wait_until(lambda: catches_signals(node), "it catches signals")
        # The moment is what is tested: there is nothing to wait for.
        time.sleep((number + random.Random(number).random()) / MOMENTS * 0.7)
        assert_stops(node, signum(number))


def catches_signals(node: LocalNode) -> bool:
    """Whether the node handles SIGTERM, which it does after SIGINT."""
    (caught,) = re.findall(r"^SigCgt:\t(\w+)$", Path(f"/proc/{node.pid}/status").read_text(), re.MULTILINE)
    return bool(int(caught, 16) & 1 << signal.SIGTERM - 1)


@pytest.mark.thorough
def test_clean_stop_under_load_leaves_few_outcomes_unknown(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    leaving = cluster["node1"]
    with Writers([cluster["node2"], cluster["node3"]] * 2, QUORUM) as writers:
        for number in range(4):
            writers.wait_more(100 + 50 * number)
            assert_stops(leaving, signum(number))
            writers.wait_more(100)
            leaving.start()
            leaving.wait_ready()
            cluster.wait_stable()
    assert not writers.refused, writers.refused[:3]
    # A write in flight while the primary changes may be counted by too few: it is reported, never lost.
    assert len(writers.uncertain) <= 8, writers.reasons
    for node in cluster:
        assert_kept(writers, node, QUORUM)
    wait_converged(cluster, writers)


def test_sigterm_to_a_node_with_writing_clients_loses_no_write(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    leaving = cluster["node1"]
    with Writers([*cluster], QUORUM) as writers:
        writers.wait_more()
        assert_stops(leaving, signal.SIGTERM)
        writers.wait_more()
    for node in (cluster["node2"], cluster["node3"]):
        assert_kept(writers, node, QUORUM)


@pytest.mark.thorough
def test_all_nodes_stop_at_once_under_load(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=NO_TIMEOUTS)
    with Writers([*cluster], QUORUM) as writers:
        writers.wait_more()
        for node in cluster:
            node.send_signal(signal.SIGTERM)
        for node in cluster:
            assert node.process is not None
            assert node.process.wait(PATIENCE_S) == 0, node.log_text()[-3000:]
            assert "Traceback" not in node.log_text()


@pytest.mark.thorough
@pytest.mark.parametrize("is_interrupted", [False, True])
def test_last_node_of_frozen_cluster_reports_unsent_writes(
    make_cluster: MakeCluster, is_interrupted: bool
) -> None:
    timeouts = {**NO_TIMEOUTS["timeouts"], "stop": "1h" if is_interrupted else "1s"}
    cluster = make_cluster(sections={"timeouts": timeouts})
    node = cluster["node1"]
    cluster.wait_stable()
    assert node.command("DEL", *range(30)) == 0, "all primaries are ready"
    cluster["node2"].freeze()
    cluster["node3"].freeze()
    with socket.create_connection((HOST, node.port)) as connection:
        connection.sendall(b"MSET %b\r\n" % b" ".join([b"%d v" % number for number in range(30)]))
        wait_until(lambda: b"db0:" in node.command("INFO", "keyspace"), "it has written its own keys")
        if is_interrupted:
            node.send_signal(signal.SIGTERM)
            wait_until(lambda: "state=STANDBY" in node.log_text(), "it drains")
        assert node.stop(signal.SIGINT) == 1, node.log_text()[-3000:]
    assert "stop.unsent peers=node2,node3" in node.log_text()
    assert "Traceback" not in node.log_text()


def test_no_client_waits_for_the_last_snapshot(make_cluster: MakeCluster, tmp_path: Path) -> None:
    storage = {"snapshot_every": "1h", "path": str(tmp_path)}
    timeouts = {**NO_TIMEOUTS["timeouts"], "stop": 0}  # it has no time to dismiss its clients
    (node,) = make_cluster({"dc1": [1]}, sections={"storage": storage, "timeouts": timeouts})
    node.command("SAVE")
    os.mkfifo(tmp_path / node.name / "snapshot.tmp")  # nobody reads it, so the next snapshot never ends
    with socket.create_connection((HOST, node.port), PATIENCE_S) as connection:
        connection.sendall(b"PING\r\nBLPOP jobs 0\r\n")
        assert connection.recv(99) == b"+PONG\r\n"
        node.send_signal(signal.SIGTERM)
        assert connection.recv(99) == b""
    for port in (node.port, node.shard_port):
        with pytest.raises(ConnectionRefusedError):
            socket.create_connection((HOST, port))
    assert node.stop(signal.SIGKILL) == -signal.SIGKILL, "it was still saving"


@pytest.mark.thorough
def test_every_request_that_has_run_gets_its_reply(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections={"consistency": {"read": QUORUM, "write": QUORUM}})
    leaving, replies = cluster["node1"], []

    def count() -> None:
        with (
            suppress(ConnectionError),
            socket.create_connection((leaving.host, leaving.port), PATIENCE_S) as client,
        ):
            while client.send(b"INCR n\r\n") and (reply := client.recv(1000)):
                replies.append(reply)
                time.sleep(random.random() / 200)  # or all would run in one turn, and leave the node idle

    with ThreadPoolExecutor(32) as pool:
        counting = [pool.submit(count) for _ in range(32)]
        wait_until(lambda: len(replies) > 100, "clients count")
        assert_stops(leaving, signal.SIGTERM)

    assert [one.exception() for one in counting] == [None] * 32
    may_have_run = [reply for reply in replies if reply.startswith((b":", b"-UNKNOWN"))]
    assert int(cluster["node2"].command("GET", "n")) <= len(may_have_run)


def test_many_slow_readers_get_their_last_replies(make_cluster: MakeCluster) -> None:
    node, size = make_cluster({"dc1": [1]}, sections=NO_TIMEOUTS)["node1"], 20_000
    node.command("SET", "k", "x" * size)
    with ExitStack() as stack:
        clients = [stack.enter_context(socket.socket()) for _ in range(lingering.MOST + 5)]
        for client in clients:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            client.connect((node.host, node.port))
            client.sendall(b"GET k\r\n")
            assert client.recv(1) == b"$"
        idle = stack.enter_context(socket.create_connection((node.host, node.port), PATIENCE_S))
        assert idle.send(b"PING\r\n")
        assert idle.recv(100) == b"+PONG\r\n"

        node.send_signal(signal.SIGTERM)
        assert idle.recv(1) == b""
        node.send_signal(signal.SIGSTOP)  # so that its patience cannot end
        stack.callback(node.send_signal, signal.SIGCONT)

        for client in clients:
            client.sendall(b"PING\r\n")
            assert client.recv(2 * size, socket.MSG_WAITALL).count(b"x") == size
