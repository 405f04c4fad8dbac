"""`trio-dynomite proxy` in front of the setups of `init --for`."""

import socket
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener

import pytest
from redis import Redis

from tests.integration import forking, setups
from tests.integration.manual import WITH_PROXY, Reader
from tests.integration.setups import proxy
from tests.servers import listens
from trio_dynomite.client.sync import Dynomite
from trio_dynomite.testing.local import LocalNode, held_ports, wait_until

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def fetch(one: LocalNode, path: str) -> tuple[int, str]:
    try:
        with build_opener(ProxyHandler({})).open(f"http://127.0.0.1:{one.admin_port}{path}") as reply:
            return reply.status, reply.read().decode()
    except HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()


def seeds_of(setup: setups.Setup) -> list[str]:
    return ["--seeds", f"127.0.0.1:{setup.nodes[0].peer_port}", "--secret-file", "cluster.secret"]


def test_proxies_start_from_the_file_or_from_seeds_and_serve_a_port_and_a_socket():
    with (
        setups.started("cache") as setup,
        proxy("--socket", "redis.sock") as one,
        proxy(*seeds_of(setup)) as two,
    ):
        with (
            Redis(unix_socket_path="redis.sock") as local,
            Dynomite.from_url(f"dyno://127.0.0.1:{two.port}") as own,
        ):
            assert local.set("greeting", "hello")
            assert own.get("greeting") == b"hello"
        assert two.info("stats")["requests_forwarded"] == "1"
        assert setup.nodes[1].info("clients")["connected_proxies"] == "2"
        assert "2 proxies are connected" in " ".join(setup.run("status", "--color", "always").split())
        assert fetch(one, "/readyz")[0] == 200
        assert 'trio_dynomite_proxy_node_up{node="node3"} 1' in fetch(one, "/metrics")[1]
        assert fetch(one, "/api/cluster")[0] == 404
        for node in setup.nodes:
            node.kill()
        wait_until(lambda: fetch(one, "/readyz")[0] == 503, "the proxy is not ready")
        setup.start()
        wait_until(lambda: one.command("SET", "greeting", "again") == b"OK", "the proxy serves again")
        assert one.stop() == 0
        assert not Path("redis.sock").exists()


@pytest.mark.thorough
def test_status_and_metrics_warn_of_the_certificate_of_a_proxy():
    with setups.started("cache") as setup:
        for node in setup.nodes:
            node.stop()
        text = Path("cluster.toml").read_text().replace("[peers]", '[peers]\ntls = "all"')
        Path("cluster.toml").write_text(text)
        for words in (["init"], ["node"], ["node", "proxy", "--days", "10"]):
            setup.run("certs", *words)
        setup.start()
        with proxy() as one:
            sample = 'problem{kind="certificate_expires",severity="warning"} 1'
            assert f"trio_dynomite_proxy_{sample}" in fetch(one, "/metrics")[1]
            wait_until(lambda: sample in fetch(setup.nodes[0], "/metrics")[1], "a node has heard of it")
            told = forking.run("status")
            assert told.returncode == 1
            assert "A certificate of proxy@" in told.stderr
            assert "certs node proxy --renew" in told.stderr


@pytest.mark.thorough
def test_the_commands_of_the_page_work(tmp_path):
    with setups.started("cache") as setup, held_ports(1) as (port,):
        seeds = {f"10.0.0.{at + 1}:7101": f"127.0.0.1:{setup.nodes[at].peer_port}" for at in range(2)}
        reader = Reader(tmp_path, WITH_PROXY, {"6379": port, **seeds})
        for line in (reader.take("proxy cluster.toml"), f"{reader.take('--seeds')} --port {port}"):
            with reader.running(line):
                wait_until(lambda: listens(port), "the proxy serves")
                reader.shell("python -", given=reader.take("import Redis"))
        assert setup.nodes[0].command("GET", "visits") == b"2"
        setup.run("certs", "init")
        assert "Warning" not in reader.run("certs node")
        assert not reader.left


@pytest.mark.thorough
def test_a_proxy_says_why_it_cannot_start():
    def refusal(*options: str) -> str:
        done = forking.run("proxy", *options)
        assert done.returncode == 2, done.stderr
        return done.stderr

    with setups.started("cache") as setup:
        Path("other.secret").write_text("another secret, which is long enough")
        assert "secret" in refusal(*seeds_of(setup)[:2])
        assert "secret" in refusal("--secret-file", "other.secret")
        assert "--datacenter: dc1" in refusal("--datacenter", "dc2")
        assert "--rack rack1 or rack2 or rack3" in refusal("--rack", "rack4")
        assert "follows the nodes" in refusal("--set", "access.requirepass=mine")
        with socket.create_server(("127.0.0.1", 0)) as taken:
            assert "cannot listen" in forking.run("proxy", "--port", str(taken.getsockname()[1])).stderr


@pytest.mark.thorough
def test_a_proxy_uses_the_password_and_the_tls_of_the_nodes():
    with setups.started("cache") as setup:
        for node in setup.nodes:
            node.stop()
        text = Path("cluster.toml").read_text().replace("[peers]", '[peers]\ntls = "all"')
        Path("cluster.toml").write_text(f'{text}\n[access]\nrequirepass = "open sesame"\n')
        for words in (["init"], ["node"], ["node", "proxy"]):
            setup.run("certs", *words)
        for node in setup.nodes:
            node.password = "open sesame"
        setup.start()
        with proxy(*seeds_of(setup), "--set", "peers.tls=all") as one:
            assert "NOAUTH" in str(one.command("GET", "key"))
            one.password = "open sesame"
            assert one.command("SET", "key", "value") == b"OK"
        setup.run("certs", "client", "shop")
        stolen = ["--set", "tls.cert=certs/shop.pem", "--set", "tls.key=certs/shop.key"]
        assert forking.run("proxy", *stolen).returncode == 2
