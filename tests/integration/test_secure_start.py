"""A new cluster with TLS, by the commands that its documentation has; and secrets, which nothing shows."""

import json
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
import redis

from tests.clusters import PatientCluster, wait_logged
from tests.integration import forking
from tests.integration.manual import WITH_TLS, Reader
from tests.servers import HoldPorts
from tests.tidy.pages import blocks
from trio_dynomite.admin.application import ENDPOINTS
from trio_dynomite.cli.launch.foreground import READY
from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalCluster, wait_until

pytestmark = pytest.mark.integration

TOP = Path(__file__).parents[2]
SECRETS = {
    "peers": "sesame of the nodes",
    "requirepass": "sesame-of-clients",
    "user": "sesame-of-bob",
    "rule": "sesame-in-a-rule",
    "token": "sesame-of-operators",
    "viewer": "sesame-of-viewers",
}
COMMANDS = (
    *("CONFIG GET *", "INFO everything", "CLIENT LIST", "SLOWLOG GET 100"),
    *("ACL LIST", "ACL GETUSER bob", "ACL LOG"),
)


def run(folder: Path, *words: str) -> subprocess.CompletedProcess[str]:
    """Have a command run, with nothing but the configuration to go by."""
    bare = {name: value for name, value in os.environ.items() if not name.startswith("TRIO_DYNOMITE_")}
    return forking.run(*words, cwd=folder, env=bare)


@contextmanager
def started(folder: Path) -> Iterator[subprocess.Popen[bytes]]:
    """Run node1 of the configuration in `folder`."""
    command = [sys.executable, "-m", "trio_dynomite", "--node", "node1", "--ready-fd", "1"]
    environment = {**os.environ, "PYTHONPATH": str(TOP)}
    node = subprocess.Popen(command, cwd=folder, env=environment, stdout=subprocess.PIPE)
    try:
        assert node.stdout is not None
        assert node.stdout.readline() == READY
        wait_until(lambda: run(folder, "status").returncode != 3, "the admin port answers")
        yield node
    finally:
        node.send_signal(signal.SIGTERM)
        node.communicate(timeout=PATIENCE_S)


@pytest.mark.thorough
def test_a_converted_redis_conf_starts_with_tls(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port, tls_port, peer_port, admin_port = hold_ports(4)
    for words in (["init"], ["node", "redis"], ["client", "shop"]):
        assert run(tmp_path, "certs", *words, "--folder", "pki").returncode == 0
    (tmp_path / "redis.conf").write_text(
        f"bind {HOST}\nport {port}\ntls-port {tls_port}\ntls-cluster yes\nsave 3600 1\n"
        "tls-ca-cert-file pki/ca.pem\ntls-cert-file pki/redis.pem\ntls-key-file pki/redis.key\n"
    )
    done = run(tmp_path, "convert", "redis.conf")
    text = done.stdout.replace("= 8101\n", f"= {peer_port}\n").replace("= 22222\n", f"= {admin_port}\n")
    (tmp_path / "cluster.toml").write_text(text)
    with started(tmp_path):
        assert run(tmp_path, "cli", "set", "a", "b").stdout == "OK\n"
        assert run(tmp_path, "cli", str(port), "get", "a").stdout == "b\n"
        assert run(tmp_path, "cli", "--ca", "pki/ca.pem", str(tls_port), "ping").returncode, "no certificate"
        assert run(tmp_path, "cli", "--cert", "pki/shop.pem", "ping").stdout == "PONG\n"
        assert run(tmp_path, "status", "--ca", "pki/ca.pem").returncode == 3, "never plain text instead"
        assert run(tmp_path, "backup").returncode == 0


@pytest.mark.thorough
def test_a_new_cluster_speaks_tls(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(10)[0]
    reader = Reader(tmp_path, WITH_TLS, {"7100": port, "/run/secrets/redis": "password", "NAME": "shop"})
    reader.shell(f"trio-dynomite init --tls --nodes 1 --port {port}")
    for command in ("trio-dynomite certs init", "trio-dynomite certs node", "certs client"):
        reader.run(command)
    file = tmp_path / "cluster.toml"
    file.write_text(f"{file.read_text()}memcached_port = {port + 5}\n")
    with started(tmp_path) as node:
        assert run(tmp_path, "cli", "set", "a", "b").stdout == "OK\n"
        assert run(tmp_path, "cli", f"{HOST}:{port}", "get", "a").stdout == "b\n"
        assert json.loads(run(tmp_path, "status", "--json").stdout)["answered_by"] == "node1"
        assert run(tmp_path, "backup").returncode == 0

        (tmp_path / "elsewhere").mkdir()
        at = ("status", "--at", f"https://{HOST}:{port + 2}")
        refused = run(tmp_path / "elsewhere", *at)
        assert refused.returncode == 3
        assert "certificate is not trusted" in " ".join(refused.stderr.split())
        assert run(tmp_path / "elsewhere", *at, "--ca", "../certs/ca.pem").returncode == 0

        add_a_password_and_replace_the_ca(reader, node, port + 5)
    start_a_preset(reader, port)
    assert not reader.left


def start_a_preset(reader: Reader, port: int) -> None:
    """It needs no certificates. On loopback, its node takes TLS and plain text."""
    reader.changes["10.0.0.1,10.0.0.2,10.0.0.3"] = "127.0.0.2"
    reader.changes["10.0.0.1"] = "127.0.0.2"
    reader.run("init --hosts", f"--port {port}", folder="preset")
    assert reader.run("certs ca", folder="preset") == (reader.path / "preset/ca.pem").read_text()
    with started(reader.path / "preset"):
        line = "REDISCLI_AUTH=$(cat cluster.password) trio-dynomite cli set a b"
        assert reader.shell(line, folder="preset") == "OK\n"
        password = (reader.path / "preset/cluster.password").read_text()
        assert reader.run("--askpass", "get a", folder="preset", given=password).split()[-1] == "b"


def add_a_password_and_replace_the_ca(
    reader: Reader, node: subprocess.Popen[bytes], memcached_port: int
) -> None:
    (reader.path / "password").write_text("secret")
    with (reader.path / "cluster.toml").open("a") as file:
        file.write(reader.adapted(blocks(TOP / "docs/security.md", "toml")[0]))
    for command in ("certs init --renew", "certs node --renew"):
        reader.run(command)
    authorities = reader.path / "certs/ca.pem"
    authorities.write_text("".join(authorities.read_text().partition("-----END CERTIFICATE-----\n")[:2]))
    node.send_signal(signal.SIGHUP)
    wait_until(lambda: "NOAUTH" in str(run(reader.path, "cli", "ping")), "the new settings are in force")
    assert reader.shell("REDISCLI_AUTH=secret trio-dynomite cli get a") == "b\n"

    (login,) = blocks(TOP / "docs/memcached.md", "text")
    with socket.create_connection((HOST, memcached_port), PATIENCE_S) as wire, wire.makefile("rb") as replies:
        wire.sendall(f"{login}get login a\n".replace("\n", "\r\n").encode())
        assert [replies.readline(), replies.readline()] == [b"STORED\r\n", b"VALUE a 0 1\r\n"]


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    """A node that has a secret wherever there can be one."""
    viewer = {"name": "grafana", "role": "viewer", "token": SECRETS["viewer"]}
    bob = {"name": "bob", "rules": f"on +@all ~* >{SECRETS['rule']}", "password": SECRETS["user"]}
    sections = {
        "peers": {"secret": SECRETS["peers"]},
        "access": {"requirepass": SECRETS["requirepass"], "users": [bob]},
        "admin": {"token": SECRETS["token"], "tokens": [viewer]},
    }
    with PatientCluster({"dc1": [1]}, sections) as cluster:
        yield cluster


def test_secrets_appear_in_no_admin_route_output_or_log(cluster: LocalCluster) -> None:
    node, shown = cluster["node1"], {}
    headers = {"Authorization": f"Bearer {SECRETS['viewer']}"}
    with httpx.Client(base_url=f"http://{HOST}:{node.admin_port}", headers=headers, timeout=20) as admin:
        for one in [one for part in ENDPOINTS.values() for one in part if one.method == "GET"]:
            shown[one.path] = admin.get(one.path, params={"key": "k"}).text
        headers["Authorization"] = f"Bearer {SECRETS['token']}"
        shown["a change"] = admin.post("/api/log-level", json={"level": "debug"}, headers=headers).text
    with redis.Redis(node.host, node.port, password=SECRETS["requirepass"], decode_responses=True) as client:
        for words in COMMANDS:
            shown[words] = str(client.execute_command(*words.split()))
    for words in (["config"], ["config", "--json"], ["check"], ["check", "--set", "peers.secret=short"]):
        done = run(cluster.directory, *words)
        shown[" ".join(words)] = done.stdout + done.stderr

    file = cluster.directory / "cluster.toml"
    before = file.read_text()
    for new, told in (("open sesame", "not read again"), ("new-sesame", "configuration read again")):
        file.write_text(before.replace("sesame", new))  # a space in a rule is a mistake
        node.send_signal(signal.SIGHUP)
        wait_logged(node, told)
    node.stop()
    shown["the log"] = node.log_text()

    assert "admin.changed" in shown["the log"]
    assert not {name: text for name, text in shown.items() if "sesame" in text}
