"""Which ports an operator's programs use, and with which certificate."""

import os
from pathlib import Path

import pytest

from tests.unit.config.files import File, node
from trio_dynomite.cli.migration.arguments import target_options
from trio_dynomite.config.reaching import Ports, admin_ports, client_ports, shown_certificate
from trio_dynomite.config.security import Use

HOST = "127.0.0.1"


@pytest.fixture
def file(tmp_path: Path) -> File:
    return File(tmp_path / "cluster.toml")


def test_ports_with_tls_are_used_where_all_nodes_have_one(file: File) -> None:
    tls = {"client_tls_port": 5, "admin_tls_port": 6}
    both = file.load(node("a", **tls) + node("b", 2000, client_tls_port=7, admin_tls_port=8))
    assert client_ports(both) == Ports(((HOST, 5), (HOST, 7)), has_tls=True)
    assert admin_ports(both) == ([6, 8], Use.ALWAYS)
    one = file.load(node("a", **tls) + node("b", 2000))
    assert client_ports(one) == Ports(((HOST, 1000), (HOST, 2000)), has_tls=False)
    assert admin_ports(one) == ([1002, 2002], Use.NEVER)
    instead = file.load("[tls]\nports = ['client_port', 'admin_port']\n" + node("a"))
    assert client_ports(instead) == Ports(((HOST, 1000),), has_tls=True)
    assert admin_ports(instead) == ([1002], Use.ALWAYS)


@pytest.mark.parametrize(
    ("line", "announced", "has_tls"), [("", "db1", True), ("", HOST, False), ("tls.ports = []", "db1", False)]
)
def test_tls_is_used_by_default_unless_the_node_is_here(
    file: File, line: str, announced: str, has_tls: bool
) -> None:
    text = f"{line}\naccess.requirepass = 'x'\n" + node("a", host="0.0.0.0", announce_host=announced)
    assert client_ports(file.load(text)) == Ports(((announced, 1000),), has_tls)


def test_the_certificate_of_a_node_is_shown_where_clients_need_one(file: File) -> None:
    text = "[tls]\nports = ['client_port']\nclient_certificates = 'required'\n" + node("a") + node("b", 2000)
    assert shown_certificate(file.load(text), os.path.exists) == ("", "")  # this user can read none
    (file.path.parent / "certs").mkdir()
    pair = [file.path.parent / "certs" / name for name in ("b.pem", "b.key")]
    for path in pair:
        path.touch()
    assert shown_certificate(file.load(text), os.path.exists) == tuple(map(str, pair))

    options = target_options(str(file.path))  # of an import
    assert (options.tls, options.tls_ca) == (True, str(file.path.parent / "certs/ca.pem"))
    assert (options.tls_cert, options.tls_key) == tuple(map(str, pair))
