"""What a file that says nothing of TLS does between machines, and how a cluster of 0.5.0 gets there."""

import secrets
import shutil
import socket
import ssl
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import httpx
import pytest
import redis
from redis.cluster import RedisCluster
from redis.sentinel import Sentinel

from tests.integration.machines import (
    HOSTS,
    PORT,
    Machines,
    client,
    machines,
    password,
    plain_answer,
)
from tests.needs import need
from tests.released import code_of
from trio_dynomite.testing.local import PATIENCE_S, wait_until

pytestmark = pytest.mark.integration

NODES, RELEASE = ("node1", "node2", "node3"), "5cdf5cdb"
FILE = Path("cluster.toml")
ALONE = f"""\
storage.engine = "memory"
access.requirepass = {{ file = "cluster.password" }}
admin.host = "0.0.0.0"
tls.names = ["db.example"]
[[nodes]]
name = "node1"
rack = "rack1"
host = "0.0.0.0"
announce_host = "{HOSTS[0]}"
client_port = {PORT}
peer_port = {PORT + 1}
admin_port = {PORT + 2}
memcached_port = {PORT + 3}
sentinel_port = {PORT + 7}
"""


@pytest.fixture
def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Machines]:
    monkeypatch.chdir(tmp_path)
    with machines() as found:
        yield found


def init(lab: Machines, purpose: str = "cache", *more: str, code: Path | None = None) -> str:
    return lab.output("init", "--for", purpose, "--hosts", ",".join(HOSTS[:3]), *more, code=code)


def edit(old: str, new: str) -> None:
    assert old in FILE.read_text()
    FILE.write_text(FILE.read_text().replace(old, new))


def assert_served(*hosts: str, ca: str | None = "ca.pem") -> None:
    """Each of these nodes has what was written through the first."""
    value = secrets.token_hex()
    with client(hosts[0], ca=ca) as first:
        first.set("key", value)
    for host in hosts:
        with client(host, ca=ca) as other:
            wait_until(lambda other=other: other.get("key") == value.encode(), f"{host} has the key")


def test_single_node_without_secret_serves_other_machines_only_with_tls(lab: Machines) -> None:
    FILE.write_text(ALONE)
    Path("cluster.password").write_text("a password")
    assert "first start" in lab.run("certs", "ca").stderr
    lab.start("node1")
    Path("ca.pem").write_text(lab.output("certs", "ca", "cluster.toml"))
    with socket.create_connection(("127.0.0.1", PORT)) as silent:
        for port, begins in (
            (PORT, b"-ERR"),
            (PORT + 10_000, b"-ERR"),
            (PORT + 7, b"-ERR"),
            (PORT + 3, b"SERVER"),
        ):
            refusal = plain_answer(HOSTS[0], port, b"PING\r\n")
            assert refusal.startswith(begins)
            assert b"TLS only" in refusal
            assert b"TLS" not in plain_answer("127.0.0.1", port, b"PING\r\n")
        for name in (HOSTS[0], "node1", "localhost", "127.0.0.1", "db.example"):
            with socket.create_connection((HOSTS[0], PORT)) as wire:
                ssl.create_default_context(cafile="ca.pem").wrap_socket(wire, server_hostname=name).close()
        assert_served(HOSTS[0], "127.0.0.1")
        with client("127.0.0.1", ca=None) as here:
            address = "{}:{}".format(*silent.getsockname())
            wait_until(
                lambda: address in [one["addr"] for one in here.client_list()], "it counts as a client"
            )
        silent.sendall(b"PING\r\n")
        assert silent.recv(100).startswith(b"-NOAUTH")

    def status(url: str, path: str) -> int:
        return httpx.get(
            f"{url}:{PORT + 2}{path}", verify=ssl.create_default_context(cafile="ca.pem"), trust_env=False
        ).status_code

    urls = "http://127.0.0.1", f"http://{HOSTS[0]}", f"https://{HOSTS[0]}"
    assert [status(url, "/readyz") for url in urls] == [200, 200, 200]
    assert [status(url, "/metrics") for url in urls] == [200, 400, 401]
    refused = lab.run("proxy", "--seeds", f"127.0.0.1:{PORT + 1}")
    assert refused.returncode == 2
    assert "admits no other node or proxy" in refused.stderr


@pytest.mark.thorough
def test_single_node_keeps_its_ca_also_when_it_gets_a_secret(lab: Machines) -> None:
    FILE.write_text(ALONE)
    Path("cluster.password").write_text("a password")
    lab.start("node1")
    Path("ca.pem").write_text(lab.output("certs", "ca"))
    assert Path("data/node1.authority").stat().st_mode & 0o077 == 0
    for text in (ALONE, f'peers.secret = "{secrets.token_hex()}"\n{ALONE}'):
        lab.stop("node1")
        FILE.write_text(text)
        lab.start("node1")
        assert_served(HOSTS[0])
    assert "node1" in lab.output("status", "--at", f"127.0.0.1:{PORT + 2}")


@pytest.mark.thorough
def test_files_of_init_are_all_that_clients_and_our_programs_need(
    lab: Machines, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert "ca.pem" in init(lab, "database")
    assert Path("ca.pem").read_text() == lab.output("certs", "ca")
    edit("[admin]\n", '[admin]\nhost = "0.0.0.0"\n')
    for number, host in enumerate(HOSTS[:3]):  # they share the wildcard address
        edit(f'host = "{host}"\n', f'host = "{host}"\nadmin_port = {PORT + 100 + number}\n')
    lab.start(*NODES)
    assert_served(*HOSTS[:3])
    tls = {"password": password(), "ssl": True, "ssl_ca_certs": "ca.pem", "ssl_check_hostname": True}
    with closing(RedisCluster(HOSTS[1], PORT, **tls)) as cluster:
        assert all([cluster.set(f"k{number}", number) for number in range(20)])
    sentinel = Sentinel([(HOSTS[2], PORT)], sentinel_kwargs=tls, **tls)
    with sentinel.sentinels[0], sentinel.master_for("mymaster") as master:
        assert master.get("k7") == b"7"
    monkeypatch.setenv("REDISCLI_AUTH", password())
    command = [need("redis-cli"), "--tls", "--cacert", "ca.pem", "-h", HOSTS[0], "-p", str(PORT), "ping"]
    assert subprocess.run(command, capture_output=True, timeout=PATIENCE_S).stdout == b"PONG\n"

    Path("ca.pem").rename("elsewhere.pem")
    assert "7" in lab.output("cli", "get", "k7")
    assert "7" in lab.output("cli", f"{HOSTS[2]}:{PORT}", "get", "k7")
    assert "node3" in lab.run("status", "--at", f"{HOSTS[1]}:{PORT + 101}").stdout
    lab.output("drain", "node2")
    lab.output("drain", "node2", "--undo")
    lab.output("backup", "--node", "node3")
    lab.output("export", "keys.rdb", "cluster.toml")
    lab.output("cli", "flushall")
    monkeypatch.setenv("TARGET_PASSWORD", password())
    lab.output("import", "keys.rdb", address := f"{HOSTS[1]}:{PORT}")
    FILE.rename("elsewhere.toml")
    assert "beside the cluster's ca.pem" in lab.run("import", "keys.rdb", address).stderr
    lab.output("import", "keys.rdb", f"rediss://{address}?tls_ca=elsewhere.pem")
    Path("elsewhere.pem").rename("ca.pem")
    lab.output("import", "keys.rdb", address)
    lab.launch("proxy", "proxy", "--seeds", f"{HOSTS[0]}:{PORT + 1}", "--secret-file", "cluster.secret")
    lab.wait_ready("proxy")
    with client("127.0.0.1", 6379, ca=None) as application:
        assert application.get("k7") == b"7"
    lab.stop("proxy", *NODES)


@pytest.mark.thorough
@pytest.mark.ends_within(240)
def test_new_secret_locks_out_no_client(lab: Machines) -> None:
    def roll() -> None:
        for name in NODES:
            lab.stop(name)
            lab.start(name)
            assert_served(*HOSTS[:3])

    init(lab)
    lab.start(*NODES)
    edit("[peers]\n", "[peers]\nstrict = false\n")
    roll()
    Path("cluster.secret").write_text(secrets.token_hex())
    roll()
    edit("strict = false\n", "")
    roll()
    lab.stop("node2")
    Path("data/node2.authority").unlink()
    lab.start("node2")
    lab.output(
        "join",
        f"{HOSTS[0]}:{PORT + 1}",
        "--rack",
        "rack1",
        "--name",
        "node4",
        "--host",
        HOSTS[3],
        "--base-port",
        str(PORT + 50),
        "--no-start",
    )
    lab.launch("node4", "node4.toml", "--node", "node4")
    lab.wait_ready("node4")
    Path("new.pem").write_text(lab.output("certs", "ca"))
    for ca in ("ca.pem", "new.pem"):
        assert_served(*HOSTS[:3], ca=ca)
        with client(HOSTS[3], PORT + 50, ca=ca) as joined:
            assert joined.ping()
    lab.stop(*NODES, "node4")
    lab.start("node2")
    with socket.create_connection((HOSTS[1], PORT)) as wire:
        ssl.create_default_context(cafile="ca.pem").wrap_socket(wire, server_hostname=HOSTS[1]).close()


@pytest.mark.thorough
@pytest.mark.ends_within(240)
@pytest.mark.parametrize("purpose", ["cache", "database"])
def test_upgrade_needs_the_printed_lines_and_tls_comes_later(lab: Machines, purpose: str) -> None:
    released = code_of(RELEASE)
    init(lab, purpose, code=released)
    lab.start(*NODES, code=released)
    lab.stop(*(NODES if purpose == "database" else NODES[:1]))  # so that only one kind of evidence is there
    refused, checked = lab.run("cluster.toml", "--node", "node1"), lab.run("check")
    assert refused.returncode == 2
    for section, line in (("peers", 'tls = "none"'), ("tls", "ports = []")):
        assert f"{section}.{line}" in refused.stderr.replace('\\"', '"')
        assert f"[{section}]\n{line}\n" in checked.stdout
    edit("[peers]\n", '[tls]\nports = []\n[peers]\ntls = "none"\n')
    lab.start(*[name for name in NODES if name not in lab.running], code=released)

    def roll(ca: str | None = None) -> None:
        for name in NODES:
            lab.stop(name)
            lab.start(name)
            assert_served(*HOSTS[:3], ca=ca)

    roll()
    edit('tls = "none"\n', "")
    lab.stop("node1")
    assert "node2 runs with" in lab.run("cluster.toml", "--node", "node1").stderr
    edit("[peers]\n", '[peers]\ntls = "all"\nstrict = false\n')
    lab.start("node1")
    roll()
    edit("strict = false\n", "")
    roll()
    edit("ports = []\n", "")
    lab.stop("node1")
    lab.start("node1")
    Path("ca.pem").write_text(lab.output("certs", "ca"))
    assert_served(HOSTS[0])
    with pytest.raises(redis.RedisError, match="TLS only"):
        assert_served(HOSTS[0], ca=None)


@pytest.mark.thorough
def test_cluster_with_its_own_certificates_upgrades_node_by_node(lab: Machines) -> None:
    released = code_of(RELEASE)
    init(lab, "cache", "--tls", code=released)
    for step in ("init", "node"):
        lab.output("certs", step, code=released)
    lab.start(*NODES, code=released)
    for name in NODES:
        lab.stop(name)
        lab.start(name)
        assert_served(*HOSTS[:3], ca="certs/ca.pem")
    assert lab.output("certs", "ca") == Path("certs/ca.pem").read_text()
    shutil.move("certs", "own")
    Path("derived.pem").write_text(lab.output("certs", "ca"))
    with socket.create_connection((HOSTS[0], PORT)) as wire, pytest.raises(ssl.SSLCertVerificationError):
        ssl.create_default_context(cafile="derived.pem").wrap_socket(wire, server_hostname=HOSTS[0])


@pytest.mark.thorough
def test_cluster_without_secret_admits_no_new_node_once_a_command_has_set_a_password(lab: Machines) -> None:
    for name, port in (("node1", PORT), ("node2", PORT + 10)):
        cluster = f'[cluster]\nbase_port = {port}\nseeds = ["127.0.0.1:{PORT + 1}"]\n'
        Path(f"{name}.toml").write_text(f'{cluster}[[nodes]]\nname = "{name}"\nrack = "{name}"\n')
    lab.launch("node1", "node1.toml", "--node", "node1")
    lab.wait_ready("node1")
    assert plain_answer("127.0.0.1", PORT, b"CONFIG SET requirepass sesame\r\n") == b"+OK\r\n"
    lab.launch("node2", "node2.toml", "--node", "node2")
    wait_until(lambda: "only with peers.secret" in Path("node2.log").read_text(), "node2 is refused")
