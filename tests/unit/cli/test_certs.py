"""`certs` makes what nodes and clients can use at once, and replaces nothing unless that is typed."""

import json
import os
import socket
import ssl
import subprocess
import threading
import time
from datetime import timedelta
from pathlib import Path

import pytest

from tests.unit.cli.running import Typed
from trio_dynomite.cli import _authority
from trio_dynomite.cluster.links.security import why_not
from trio_dynomite.config import Settings, load
from trio_dynomite.network import authority, certificates, issuing

PEERS = "[peers]\ntls = 'all'\nsecret = 'sixteen letters or more'"


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def configured(text: str = "") -> Settings:
    """Write a configuration of two machines."""
    nodes = "".join(
        f"[[nodes]]\nname = 'n{at}'\nrack = 'r{at}'\nhost = '{host}'\nclient_port = 1\npeer_port = 2\n{more}"
        for at, (host, more) in enumerate([("127.0.0.1", "admin_port = 3\n"), ("10.0.0.5", "")])
    )
    peers = "" if "[peers]" in text else f"{PEERS}\n"
    Path("cluster.toml").write_text(f"{peers}{text}\n[access]\nrequirepass = 'x'\n{nodes}")
    return load("cluster.toml", {})


def shaken(server: ssl.SSLContext, client: ssl.SSLContext, host: str) -> bytes | None:
    """Shake hands; returns the certificate that the server showed."""
    ends = socket.socketpair()

    def serve() -> None:
        with server.wrap_socket(ends[0], server_side=True) as end:
            end.sendall(b"x")

    thread = threading.Thread(target=serve)
    thread.start()
    with client.wrap_socket(ends[1], server_hostname=host) as end:
        assert end.recv(1) == b"x"
        shown = end.getpeercert(binary_form=True)
    thread.join()
    return shown


def test_certs_node_makes_certificates_that_pass_the_peer_handshake(typed: Typed) -> None:
    configured()
    assert typed("certs", "init")[0] == 0
    code, told, _ = typed("certs", "node")
    assert code == 0
    assert "Made certificates for n0 and n1" in told

    settings = configured(PEERS)
    here, there = [certificates.read(settings.of_node(name).tls) for name in ("n0", "n1")]
    shown = shaken(there.peers, here.calls, "n1")
    assert why_not(shown, ["n1"]) is None
    assert why_not(shown, ["10.0.0.5"]) is None
    assert why_not(shown, ["n0", "127.0.0.2"]) is not None


def test_certs_ca_prints_what_clients_must_trust(typed: Typed) -> None:
    settings = configured()
    code, derived, _ = typed("certs", "ca", "cluster.toml")
    assert (code, derived) == (0, json.loads(typed("certs", "ca", "--json")[1])["ca"])
    server = issuing.certificates_of(settings, "n1").now.clients
    assert shaken(server, ssl.create_default_context(cadata=derived), "10.0.0.5")
    typed("certs", "init")
    assert typed("certs", "ca")[1] == Path("certs/ca.pem").read_text()


def test_certs_ca_prints_no_ca_of_a_secret_that_it_cannot_read(typed: Typed) -> None:
    configured()
    file = Path("cluster.toml")
    file.write_text(file.read_text().replace("'sixteen letters or more'", "{ file = 'gone' }"))
    code, output, errors = typed("certs", "ca")
    assert (code, output) == (1, "")
    assert "peers.secret, which cannot be read" in errors


def test_certs_client_makes_a_certificate_for_mutual_tls(typed: Typed) -> None:
    settings = configured("[tls]\nclient_certificates = 'required'")
    for words in (["init"], ["node"], ["client", "shop"]):
        assert typed("certs", *words)[0] == 0
    client = ssl.create_default_context(cafile="certs/ca.pem")
    client.verify_flags |= ssl.VerifyFlags.VERIFY_X509_STRICT
    client.load_cert_chain("certs/shop.pem", "certs/shop.key")

    server = certificates.read(settings.of_node("n0").tls).clients
    for host in ("127.0.0.1", "localhost", "n0"):
        shaken(server, client, host)


def test_certs_writes_private_keys_with_mode_600(typed: Typed) -> None:
    configured()
    typed("certs", "init")
    typed("certs", "node")
    modes = {path.name: path.stat().st_mode & 0o777 for path in Path("certs").iterdir()}
    assert {mode for name, mode in modes.items() if name.endswith(".key")} == {0o600}
    assert len(modes) == 6


def test_certs_replaces_files_only_with_renew(typed: Typed) -> None:
    configured()
    typed("certs", "init")
    typed("certs", "node", "n0")
    before = {path: path.read_bytes() for path in Path("certs").iterdir()}

    assert "ca.pem exists, and stays as it is. --renew" in typed("certs", "init")[2]
    assert typed("certs", "node", "n0")[0] == 1
    made = json.loads(typed("certs", "node", "--json")[1])  # what lacks is made
    assert (made["made"], made["kept"]) == (["certs/n1.pem", "certs/n1.key"], ["n0"])
    assert before == {path: path.read_bytes() for path in before}

    assert typed("certs", "node", "n0", "--renew")[0] == 0
    assert before[Path("certs/n0.key")] != Path("certs/n0.key").read_bytes()


def test_nodes_trust_each_other_while_the_authority_is_replaced(typed: Typed) -> None:
    configured()
    for words in (["init"], ["node"], ["init", "--renew"], ["node", "n0", "--renew"]):
        assert typed("certs", *words)[0] == 0
    settings = configured()
    new, old = [certificates.read(settings.of_node(name).tls) for name in ("n0", "n1")]
    assert shaken(new.peers, old.calls, "n0")
    assert shaken(old.peers, new.calls, "n1")


def test_certs_lists_when_each_certificate_expires(typed: Typed, monkeypatch: pytest.MonkeyPatch) -> None:
    assert typed("certs")[0] == 0  # there are none
    typed("certs", "init", "--days", "40")
    typed("certs", "node", "a", "--host", "db.example.com", "--days", "2")
    typed("certs", "client", "shop")
    found = json.loads(typed("certs", "--json")[1])["certificates"]
    assert [(each["kind"], each["name"]) for each in found] == [
        ("authority", "trio-dynomite authority"),
        ("node", "a"),
        ("client", "shop"),
    ]
    assert "db.example.com" in found[1]["hosts"]
    assert found[2]["days_left"] == 40  # none outlives its authority

    later = time.time() + 3 * 86400
    monkeypatch.setattr("time.time", lambda: later)
    code, told, _ = typed("certs", "--color", "always")
    assert code == 1
    assert "✕" in told


@pytest.mark.parametrize(
    ("words", "code", "why"),
    [
        (["node", "n7"], 2, "has no node 'n7'"),
        (["node"], 1, "ca.pem cannot be read"),
        (["client"], 2, "needs a name"),
        (["client", "n0"], 2, "n0 is a node"),
        (["client", "10.0.0.5"], 2, "`certs node n1`"),
        (["client", "../up"], 2, "must be letters"),
        (["client", "ca"], 2, "belongs to the CA"),
        (["client", "shop", "--host", "x"], 2, "only nodes have hosts"),
        (["show", "n0"], 2, "takes no names"),
        (["--file", "none.toml"], 2, "none.toml"),
    ],
)
def test_impossible_certs_command_is_refused(typed: Typed, words: list[str], code: int, why: str) -> None:
    configured()
    answer = typed("certs", *words)
    assert answer[0] == code
    assert why in " ".join(answer[2].split())


def test_certs_writes_to_the_paths_of_the_configuration(typed: Typed, tmp_path: Path) -> None:
    (tmp_path / "etc").mkdir()
    configured("[tls]\nca = 'pki/root.pem'\ncert = 'pki/{node}/cert.pem'\nkey = 'pki/{node}/key.pem'")
    Path("cluster.toml").rename("etc/cluster.toml")
    for words in (["init"], ["node"]):
        assert typed("certs", *words, "--file", "etc/cluster.toml")[0] == 0
    assert Path("etc/pki/root.key").exists()
    assert Path("etc/pki/n1/key.pem").exists()
    assert len(json.loads(typed("certs", "--file", "etc/cluster.toml", "--json")[1])["certificates"]) == 3


def test_settings_that_certs_node_suggests_are_a_valid_configuration(typed: Typed) -> None:
    Path("cluster.toml").write_text("[[nodes]]\nname = 'a'\nrack = 'r'\nclient_port = 1\npeer_port = 2\n")
    typed("certs", "init")
    command, *lines = [line for line in typed("certs", "node")[1].splitlines() if line.startswith(" ")]
    subprocess.run(["sh", "-c", command], check=True)
    assert configured("\n".join(lines)).peers.tls == "all"


@pytest.mark.parametrize("paths", ["key = 'node.key'", "cert = '{node}.pem'\nkey = '{node}.pem'"])
def test_certs_refuses_paths_that_would_be_written_twice(typed: Typed, paths: str) -> None:
    configured(f"[tls]\n{paths}")
    typed("certs", "init")
    code, _, errors = typed("certs", "node")
    assert (code, "would be written twice" in errors) == (2, True)


def test_certs_does_not_list_private_key_files(typed: Typed) -> None:
    configured("[tls]\nkey = 'certs/{node}-key.pem'")
    typed("certs", "init")
    typed("certs", "node")
    assert len(json.loads(typed("certs", "--json")[1])["certificates"]) == 3


def test_certs_refuses_to_sign_with_an_expired_authority(
    typed: Typed, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as past:
        past.setattr(authority, "_EARLIER", timedelta(days=9))
        _authority.write(authority.new_authority("old", -1), Path("certs/ca.pem"), Path("certs/ca.key"))
    code, _, errors = typed("certs", "client", "shop")
    assert (code, "has expired" in errors) == (1, True)


@pytest.mark.skipif(bool(os.geteuid()), reason="only root can give files away")
@pytest.mark.parametrize("owned", [".", "cluster.toml"])
def test_root_gives_the_service_its_files_and_no_other_key(typed: Typed, owned: str) -> None:
    configured()
    os.chown(owned, 12, 34)

    for words in ("init", "node n0", "node n0 --renew", "client shop"):
        assert typed("certs", *words.split())[0] == 0

    owners = {path.name: path.stat().st_uid for path in (Path("certs"), *Path("certs").iterdir())}
    given = dict.fromkeys(["certs", "ca.pem", "n0.pem", "n0.key"], 12)
    assert owners == given | dict.fromkeys(["ca.key", "shop.pem", "shop.key"], 0)
    assert Path("certs/n0.key").stat().st_mode & 0o777 == 0o600
