"""With the default settings, a cluster is created once, and only an operator gives data up."""

import json
import os
import shutil
from collections.abc import Iterable, Iterator
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path
from threading import Thread

import pytest

from tests.clusters import wait_logged
from tests.integration import forking
from tests.integration.seeded import SeededNodes
from tests.servers import listens
from trio_dynomite.testing.local import HOST, LocalCluster, LocalNode, wait_until

pytestmark = pytest.mark.integration


@pytest.fixture
def cluster() -> Iterator[LocalCluster]:
    """Three nodes that have not started yet."""
    cluster = LocalCluster(sections={"admin": {"token": "an admin token"}})
    yield cluster
    cluster.end()


def run(cluster: LocalCluster, *words: str) -> tuple[int, str]:
    """The exit code of a command, and all its output in one line."""
    done = forking.run(*words, cwd=cluster.directory)
    return done.returncode, " ".join((done.stdout + done.stderr).split())


def write_and_stop(cluster: LocalCluster) -> None:
    cluster.start()
    wait_until(lambda: cluster["node1"].command("SET", "invoice", 1000) == b"OK", "a write is taken")
    assert [node.stop() for node in cluster] == [0, 0, 0]


def start_waiting(nodes: Iterable[LocalNode], reason: str) -> None:
    """Start nodes, and check that they log this reason instead of serving."""
    logged = {node: node.log_text().count(reason) for node in nodes}
    for node in logged:
        node.start()
    for node, times in logged.items():
        wait_logged(node, reason, times + 1)
        assert not listens(node.port)


def wait_read(node: LocalNode, value: bytes | None) -> None:
    node.wait_ready()
    wait_until(lambda: node.command("GET", "invoice") == value, f"{node.name} reads {value!r}")


def test_nodes_without_their_data_wait_until_it_is_mounted_or_an_operator_begins_anew(
    cluster: LocalCluster,
) -> None:
    data, record = cluster.directory / "data", cluster.directory / "cluster.id"
    write_and_stop(cluster)
    first = record.read_text()
    volume = data.rename(cluster.directory / "volume")
    start_waiting(cluster, f"{record} shows that a cluster exists")
    wait_until(lambda: "no data to keep: " in run(cluster, "status")[1], "status suggests create")
    assert [node.stop() for node in cluster] == [0, 0, 0]

    unmounted = data.rename(cluster.directory / "unmounted")
    volume.rename(data)
    cluster.start()
    assert run(cluster, "create") == (0, "created false")
    wait_read(cluster["node2"], b"1000")
    assert [node.stop() for node in cluster] == [0, 0, 0]

    shutil.rmtree(data)
    unmounted.rename(data)
    start_waiting(cluster, f"{record} shows that a cluster exists")
    assert run(cluster, "create")[0] == 0
    wait_read(cluster["node2"], None)
    assert record.read_text() != first


def test_a_new_cluster_needs_all_its_nodes_and_no_record(cluster: LocalCluster) -> None:
    *early, late = cluster
    start_waiting(early, "a new cluster needs all its nodes and seeds: no answer has come from")
    code, said = run(cluster, "create", "--timeout", "1")
    assert code == 1
    assert "no answer has come from node3" in said

    record = cluster.directory / "cluster.id"
    record.write_text("0000000000000001 node1,node2,node3 local\n")
    start_waiting([late], "shows that a cluster exists")
    record.unlink()
    wait_read(late, None)


def test_two_lost_disks_of_three_stop_the_keys_until_the_loss_is_accepted(cluster: LocalCluster) -> None:
    write_and_stop(cluster)
    for name in ("node2", "node3"):
        shutil.rmtree(cluster.directory / "data" / name)
    for node in cluster:
        node.start()
    cluster["node2"].wait_ready()
    wait_logged(cluster["node2"], "trio-dynomite accept-loss")
    assert str(cluster["node2"].command("SET", "invoice", 1, "NX")).startswith("NOREPLICAS")

    code, said = run(cluster, "accept-loss")
    assert code == 1
    assert "node2, node3 must start with the former disk" in said
    assert said.endswith("accept-loss --force")

    assert run(cluster, "accept-loss", "--force")[0] == 0
    for node in cluster:
        wait_read(node, b"1000")
    assert json.loads(run(cluster, "accept-loss", "--json")[1]) == {"accepted": False, "nodes": []}


@pytest.fixture
def page(tmp_path: Path) -> Iterator[str]:
    """The address at which a server has the file `seeds`."""
    with HTTPServer((HOST, 0), partial(SimpleHTTPRequestHandler, directory=str(tmp_path))) as server:
        Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://{HOST}:{server.server_port}/seeds"
        server.shutdown()


@pytest.mark.thorough
def test_create_waits_for_nodes_that_no_seed_names_with_only_the_variables_of_the_charts_job(
    page: str, tmp_path: Path
) -> None:
    secrets = {"TRIO_DYNOMITE__PEERS__SECRET": "s" * 32, "TRIO_DYNOMITE_ADMIN_TOKEN": "t" * 32}
    sections = (
        '[storage]\nengine = "rocksdb"\n[peers]\ntls = "all"\n[tls]\nports = ["admin_port"]\n'
        '[admin]\ntoken = { env = "TRIO_DYNOMITE_ADMIN_TOKEN" }'
    )
    with SeededNodes(tmp_path, sections) as seeded:
        *seeds, late = nodes = [seeded.lay_out(f"node{at}", f"rack{at % 2}") for at in (1, 2, 3)]
        (tmp_path / "seeds").write_text("|".join([f"{HOST}:{node.peer_port}" for node in seeds]))
        for node in nodes:
            node.variables |= secrets
            seeded.configure(
                node.name, f'{{ http = "{page}" }}', f"tokens = [{8191 if node is late else 16383}]"
            )
        start_waiting(seeds, "seeds from DNS or HTTP")
        at = f"--at=https://{HOST}:{seeds[0].admin_port}"
        command = partial(forking.run, cwd=tmp_path, env=os.environ | secrets)
        assert "seeds from DNS or HTTP" in command("status", at).stderr
        refused = command("create", "--nodes=3", "--timeout=1", at)
        assert "only 2 of 3 nodes have met" in " ".join(refused.stderr.split())

        late.start()
        assert command("create", "--nodes=3", at).stdout == "created\ntrue\n"
        assert command("create", "--nodes=3", at).stdout == "created\nfalse\n"
        seeded.wait_joined()
        assert late.command("SET", "invoice", 1000) == b"OK"
