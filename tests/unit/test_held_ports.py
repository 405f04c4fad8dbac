"""Local clusters get ports that do not collide, also before their nodes have started."""

import errno
import socket
import subprocess
import sys
from contextlib import nullcontext
from typing import NoReturn

import pytest

from tests.servers import HoldPorts
from trio_dynomite.config.load import load
from trio_dynomite.config.nodes import ABOVE
from trio_dynomite.errors import DynomiteError
from trio_dynomite.testing import local


def test_no_port_is_held_twice_or_is_the_shard_port_of_another(hold_ports: HoldPorts) -> None:
    ports = [port for _ in range(50) for port in hold_ports(2)]
    assert len({*ports, *[port + ABOVE for port in ports]}) == 200


@pytest.mark.parametrize("above", [0, ABOVE])
def test_a_port_is_skipped_while_it_is_taken(
    hold_ports: HoldPorts, monkeypatch: pytest.MonkeyPatch, above: int
) -> None:
    # The port is free at another address, where no other test takes it while it is held at the usual one.
    (port,) = hold_ports(1)
    monkeypatch.setattr(local, "HOST", "127.0.0.2")
    monkeypatch.setattr(local, "PORTS", range(port, port + 1))
    with socket.create_server((local.HOST, port + above)), pytest.raises(DynomiteError, match="no 1 free"):
        hold_ports(1)
    assert hold_ports(1) == [port]


def test_held_ports_are_consecutive(monkeypatch: pytest.MonkeyPatch) -> None:
    with local.held_ports(6) as ports:
        assert ports == [*range(ports[0], ports[0] + 6)]
        monkeypatch.setattr(local, "PORTS", range(ports[0], ports[0] + 6))
        monkeypatch.setattr(local, "_hold", lambda port: refused() if port == ports[2] else nullcontext())
        with local.held_ports(3) as found:
            assert found == ports[3:]


def refused() -> NoReturn:
    raise OSError(errno.EADDRINUSE, "Address already in use")


def test_another_process_gets_no_port_of_a_cluster() -> None:
    cluster = local.LocalCluster({"dc1": [1]})
    try:
        port = cluster["node1"].port
        code = f"from trio_dynomite.testing import local; local.PORTS = range({port}, {port + 5}); "
        code += "local.held_ports(1).__enter__()"
        other = subprocess.run([sys.executable, "-c", code], capture_output=True)
    finally:
        cluster.end()
    assert b"has no 1 free ports" in other.stderr


def test_a_temporary_cluster_keeps_its_data_in_its_own_directory() -> None:
    cluster = local.LocalCluster({"dc1": [1]}, {"storage": {"snapshot_every": "1h"}})
    try:
        storage = load(cluster.directory / "cluster.toml", {}).storage
    finally:
        cluster.end()
    assert (storage.path, storage.snapshot_every) == (str(cluster.directory / "data"), 3600)


def test_reserved_port_can_be_used_by_a_server_and_stays_reserved() -> None:
    with local.held_ports(1) as (port,):
        for _ in range(2):
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection((local.HOST, port))
            with socket.socket() as other, pytest.raises(OSError, match="in use"):
                other.bind((local.HOST, port))
            with socket.create_server((local.HOST, port)):
                socket.create_connection((local.HOST, port)).close()
