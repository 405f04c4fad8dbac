"""Clients that send without reading: the node's memory stays bounded, and other clients are not slowed."""

import os
import resource
import socket
import struct
from contextlib import ExitStack, closing

import pytest

from tests.integration.cluster import QUORUM, client, key_led_by
from tests.integration.conftest import MakeCluster
from tests.integration.hostile import MB, Bystander, Peak, command, connect, resident, send_and_never_read
from trio_dynomite.testing.local import LocalNode, wait_until

pytestmark = pytest.mark.integration

GROWTH_MAX = 200 * MB
SMALL_INPUT = {"limits": {"client_input": "32mb"}}
"""A node takes so many bytes from a client that does not read."""
CONNECTIONS = 10_000


def wait_forgotten(node: LocalNode) -> None:
    """Wait until the node has no other clients. A failure shows who they are."""
    try:
        wait_until(lambda: int(node.info("clients")["connected_clients"]) == 1, "the clients are forgotten")
    except TimeoutError as error:
        error.add_note(f"{node.command('CLIENT', 'LIST')[:5000]!r}\n{node.info('stats')}\n{node.log_text()}")
        raise


@pytest.mark.parametrize("size", [10, 10_000, MB])
def test_client_that_never_reads_uses_bounded_memory_and_slows_no_other(
    make_cluster: MakeCluster, size: int
) -> None:
    node = make_cluster({"dc1": [1]}, sections=SMALL_INPUT)["node1"]
    with client(node) as connected:
        connected.set("value", os.urandom(size))
    before = resident(node)
    with Bystander(node).watching() as bystander, closing(connect(node)) as wire:
        peak = Peak(node)
        with peak.watching():
            send_and_never_read(wire, command(b"GET", b"value"), seconds=4)
        assert peak.bytes - before < GROWTH_MAX
    bystander.assert_kept_its_pace()


@pytest.mark.thorough
def test_a_client_that_never_reads_forwarded_replies_costs_little_memory(make_cluster: MakeCluster) -> None:
    cluster = make_cluster(sections=SMALL_INPUT)
    node = cluster["node1"]
    key = key_led_by(cluster, cluster["node2"])
    before = resident(node)
    with Bystander(node).watching() as bystander, closing(connect(node)) as wire:
        peak = Peak(node)
        with peak.watching():
            send_and_never_read(wire, command(b"INCR", key.encode()), seconds=2)
            send_and_never_read(wire, command(b"GETSET", key.encode(), b"x" * 10_000), seconds=3)
        assert peak.bytes - before < GROWTH_MAX
    bystander.assert_kept_its_pace()


def test_announced_bulk_length_allocates_no_memory_before_its_bytes_arrive(make_cluster: MakeCluster) -> None:
    node = make_cluster({"dc1": [1]})["node1"]
    before = resident(node)
    with ExitStack() as stack:
        for _ in range(100):
            wire = stack.enter_context(closing(connect(node)))
            wire.sendall(b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$500000000\r\nhalf a value")
            other = stack.enter_context(closing(connect(node)))
            other.sendall(b"*1000000\r\n$4\r\nMGET\r\n$1\r\n")
        assert node.command("PING") == b"PONG"
        assert resident(node) - before < 30 * MB
        assert int(node.info("clients")["connected_clients"]) >= 200
    wait_forgotten(node)


def test_clients_that_hang_up_in_the_middle_leave_nothing_behind(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    node = cluster["node1"]
    request = b"".join(command(b"SET", b"k%d" % number, b"v" * 100) for number in range(500))
    for number in range(50):
        wire = connect(node)
        wire.sendall(request[: len(request) - number])
        wire.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        wire.close()
    wait_forgotten(node)
    wait_until(lambda: int(node.info("stats")["requests_in_flight"]) == 0, "nothing is in flight")
    assert [int(each.info("stats")["internal_errors"]) for each in cluster] == [0, 0, 0]
    with client(node, QUORUM) as connected:
        assert connected.get("k0") == b"v" * 100


def test_a_client_that_closes_its_sending_side_still_gets_its_replies(make_cluster: MakeCluster) -> None:
    """Also those that wait for the disk."""
    sections = {"storage": {"engine": "rocksdb"}, "rocksdb": {"durability": "always"}}
    node = make_cluster({"dc1": [1]}, sections)["node1"]
    with closing(connect(node)) as wire:
        wire.sendall(b"ECHO last\r\n" * 1000 + b"SET key value\r\n")
        wire.shutdown(socket.SHUT_WR)
        said = b""
        while data := wire.recv(1 << 16):
            said += data
    assert said == b"$4\r\nlast\r\n" * 1000 + b"+OK\r\n"


@pytest.mark.thorough
def test_a_value_of_100_mb_is_written_and_read_through_other_nodes(make_cluster: MakeCluster) -> None:
    cluster = make_cluster()
    value = os.urandom(MB) * 100
    with Bystander(cluster["node3"]).watching():
        with client(cluster["node1"], QUORUM) as connected:
            assert connected.set("huge", value)
        with client(cluster["node2"], QUORUM) as connected:
            assert connected.strlen("huge") == len(value)
            assert connected.get("huge") == value
            assert connected.delete("huge") == 1


@pytest.mark.thorough
def test_thousands_of_connections_are_served_up_to_the_limit(make_cluster: MakeCluster) -> None:
    count = allowed_connections()
    node = make_cluster({"dc1": [1]}, {"limits": {"clients": count + 1}})["node1"]
    with ExitStack() as stack:
        with Bystander(node).watching() as bystander:
            wires = [stack.enter_context(closing(connect(node))) for _ in range(count - 1)]
            for wire in wires:
                wire.sendall(b"PING\r\n")
            assert all(wire.recv(7) == b"+PONG\r\n" for wire in wires)
            with closing(connect(node)) as one_too_many:
                wait_until(lambda: int(node_clients(wires[0])) >= count, "all are counted")
                more = stack.enter_context(closing(connect(node)))
                assert more.recv(100) == b"-ERR max number of clients reached\r\n"
                assert more.recv(1) == b""
                one_too_many.sendall(b"PING\r\n")
                assert one_too_many.recv(7) == b"+PONG\r\n"
        bystander.assert_kept_its_pace()
    wait_forgotten(node)


def node_clients(wire: socket.socket) -> str:
    """The number of clients, told on a connection that is already there."""
    wire.sendall(b"INFO clients\r\n")
    text = wire.recv(1 << 16).decode()
    return next(line for line in text.splitlines() if line.startswith("connected_clients:")).split(":")[1]


def allowed_connections() -> int:
    """As many as the file limit allows this process and the node, at most `CONNECTIONS`."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    count = min(CONNECTIONS, hard - 500)
    if count < 1000:
        pytest.skip(f"the limit of open files, {hard}, allows too few connections")
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    return count
