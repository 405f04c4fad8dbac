"""Local clusters get ports that do not collide, also before their nodes have started."""

import os
import socket
import subprocess
import sys

import pytest

from trio_dynomite.config.nodes import ABOVE
from trio_dynomite.errors import DynomiteError
from trio_dynomite.testing import local


def test_no_port_is_returned_twice_or_is_the_shard_port_of_another() -> None:
    ports = [port for _ in range(100) for port in local.free_ports(2)]
    assert len({*ports, *[port + ABOVE for port in ports]}) == 400


@pytest.mark.parametrize("above", [0, ABOVE])
def test_a_port_is_skipped_while_it_is_taken(monkeypatch: pytest.MonkeyPatch, above: int) -> None:
    (port,) = local.free_ports(1)
    monkeypatch.setattr(local, "PORTS", range(port, port + 1))
    with socket.create_server((local.HOST, port + above)), pytest.raises(DynomiteError, match="no 1 free"):
        local.free_ports(1)
    assert local.free_ports(1) == [port]


def test_programs_that_different_workers_start_get_different_ports() -> None:
    def ports(worker: str) -> set[bytes]:
        code = "from trio_dynomite.testing.local import PORTS; print(*PORTS)"
        environment = {**os.environ, "PYTEST_XDIST_WORKER": worker}
        return set(subprocess.check_output([sys.executable, "-c", code], env=environment).split())

    first, second = ports("gw0"), ports("gw1")
    assert len(first | second) == 2 * len(first) > 1000
