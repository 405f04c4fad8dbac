"""Local clusters get ports that do not collide, also before their nodes have started."""

import socket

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
