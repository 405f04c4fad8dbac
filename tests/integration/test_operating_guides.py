"""The guides for operators: backups of each engine, runbooks, upgrades, growing, shrinking, and homes."""

import json
import re
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest
import redis

from tests import servers
from tests.integration.manual import ON_DATACENTERS, ON_GROWING, ON_OPERATING, Reader
from tests.servers import HoldPorts
from tests.tidy import pages
from tests.tidy.source import ROOT
from trio_dynomite.testing.local import HOST, wait_until

pytestmark = pytest.mark.integration

NODES = ("node1", "node2", "node3")
QUORUMS = '[consistency]\nread = "DC_QUORUM"\nwrite = "DC_QUORUM"\n'
TOKEN = 'token = "sixteen letters or more"\n'
AS_ON_A_TERMINAL = "--color always"
SHARED = "/var/backups/trio-dynomite"


def write_file(reader: Reader, folder: str, port: int, settings: str, names: tuple[str, ...] = NODES) -> None:
    """A cluster with a rack for each node."""
    nodes = "".join(f'[[nodes]]\nname = "{name}"\nrack = "rack{name[-1]}"\n' for name in names)
    (reader.path / folder).mkdir(exist_ok=True)
    (reader.path / folder / "cluster.toml").write_text(
        f"[cluster]\nbase_port = {port}\nseeds = []\n[admin]\nopen_changes = true\n{TOKEN}{settings}\n{nodes}"
    )


@contextmanager
def serving(reader: Reader, folder: str, port: int, names: tuple[str, ...] = NODES) -> Iterator[redis.Redis]:
    """Run the nodes of a folder. The client is connected to the first."""
    with ExitStack() as stack:
        for name in names:
            stack.enter_context(reader.running(f"trio-dynomite --node {name}", folder))
        reader.wait_well(folder, *range(port, port + 10 * len(names), 10))
        yield stack.enter_context(redis.Redis(HOST, port))


def shape(text: str) -> str:
    """Output without what differs between runs and terminals."""
    text = re.sub(r"\x1b\[[\d;]*m|\(.*?\)", "", text)
    return " ".join(re.sub(r"\d+T[\d.]+Z|\b\d[\d.]* (ms|s|min|(Ki)?B)\b", "TIME", text).split())


def run_as_shown(reader: Reader, line: str, folder: str, more: str = "") -> None:
    """Run a command of the page on backups, which must print what the page shows."""
    page = (ROOT / "docs/backups.md").read_text(encoding="utf-8")
    shown = re.findall(rf"\$ {re.escape(line)}\n(.*?)(?:\$ |```)", page, re.DOTALL)
    assert shape(reader.run(line, more, folder=folder)) in [shape(reader.adapted(one)) for one in shown]


def flush(reader: Reader, folder: str, client: redis.Redis) -> None:
    run_as_shown(reader, "trio-dynomite cli flushall", folder)
    assert client.get("greeting") is None


def for_each_node(reader: Reader, part: str, folder: str) -> None:
    reader.shell("; ".join(reader.take(part).replace("node1", name) for name in NODES), folder=folder)


def follow_the_runbooks(reader: Reader, folder: str) -> None:
    assert "the configuration is right" in reader.run("trio-dynomite check", folder=folder)
    assert json.loads(reader.run("/readyz", "--fail")) == {"ready": True, "state": "NORMAL"}
    for part in ("read-consistency", "request-timeout"):
        assert reader.run(part, folder=folder) == "OK\n"
    assert reader.run("trio-dynomite --version").startswith("trio-dynomite ")
    reader.run("drain node1", folder=folder)


def back_up_memory(reader: Reader, port: int) -> None:
    write_file(reader, "memory", port, QUORUMS)
    with serving(reader, "memory", port) as client:
        client.set("greeting", "hello")
        run_as_shown(reader, f"trio-dynomite backup --to {SHARED}", "memory", AS_ON_A_TERMINAL)
        run_as_shown(reader, f"trio-dynomite backup --verify --from {SHARED}", "memory", AS_ON_A_TERMINAL)
        flush(reader, "memory", client)
        run_as_shown(reader, f"trio-dynomite restore --cluster --from {SHARED}", "memory")
        follow_the_runbooks(reader, "memory")


def undo_mistakes_in_the_database_setup(reader: Reader, port: int) -> None:
    """Its file stays as `init` has written it."""
    reader.shell(f"trio-dynomite init --for database --port {port}", folder="database")
    with serving(reader, "database", port) as client:
        client.set("greeting", "hello")
        assert "false" in reader.run("trio-dynomite create", folder="database")
        made = json.loads(reader.shell("trio-dynomite backup --json", folder="database"))
        name = Path(made["path"]).name
        assert name in reader.run("backup --list", folder="database")
        for option in ("--replace", "--keys"):
            client.set("greeting", "mistake")
            reader.shell(re.sub(r"\d+T[\d.]+Z", name, reader.take(option)), folder="database")
            assert client.get("greeting") == b"hello"


def back_up_rocksdb(reader: Reader, port: int) -> None:
    write_file(reader, "rocksdb", port, f'{QUORUMS}[storage]\nengine = "rocksdb"')
    with serving(reader, "rocksdb", port) as client:
        client.set("greeting", "hello")
        reader.shell("trio-dynomite backup", folder="rocksdb")
        flush(reader, "rocksdb", client)
        reader.run("trio-dynomite import", folder="rocksdb")
        assert client.get("greeting") == b"hello"
        flush(reader, "rocksdb", client)
    for_each_node(reader, "mv data/node1", "rocksdb")
    run_as_shown(reader, "trio-dynomite restore --node node1", "rocksdb")
    for name in NODES[1:]:
        reader.shell(f"trio-dynomite restore --node {name}", folder="rocksdb")
    with serving(reader, "rocksdb", port) as client:
        assert client.get("greeting") == b"hello"
        assert "may have lost" in reader.run("trio-dynomite status", AS_ON_A_TERMINAL, folder="rocksdb")
        reader.run("repair now", folder="rocksdb")


def back_up_redis(reader: Reader, port: int) -> None:
    """Its node is also the other cluster for RocksDB's backups."""
    write_file(
        reader, "redis", port, '[storage]\nengine = "redis"\n[rocksdb]\nbackup_every = "1d"', NODES[:1]
    )
    with serving(reader, "redis", port, NODES[:1]) as client:
        reader.run("trio-dynomite import", f"{HOST}:{port}", folder="rocksdb")
        assert reader.run("redis/socket", folder="redis") == "hello\n"
        reader.shell("trio-dynomite backup", folder="redis")
        flush(reader, "redis", client)
        reader.run("trio-dynomite import", folder="redis")
        assert client.get("greeting") == b"hello"
    shutil.rmtree(reader.path / "redis/data/node1")
    with reader.running("trio-dynomite --node node1", "redis"), redis.Redis(HOST, port) as client:
        wait_until(lambda: servers.listens(port + 2), "the admin port is open")
        assert "true\tnode1" in reader.run("accept-loss", "--force", folder="redis")
        wait_until(lambda: servers.listens(port), "the node serves without its data")
        assert client.get("greeting") is None


def test_backups_of_each_engine_undo_a_flush_and_runbooks_work(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(30)[0]
    changes = {"10.0.0.1": HOST, "7100": port, "7102": port + 2, SHARED: tmp_path / "shared"}
    reader = Reader(tmp_path, ON_OPERATING, changes | {"/var/tmp/backups": "backups"})
    back_up_memory(reader, port)
    undo_mistakes_in_the_database_setup(reader, port)
    back_up_rocksdb(reader, port)
    back_up_redis(reader, port)
    assert not reader.left


def wait_own(reader: Reader, *names: str) -> None:
    """Wait until new nodes have got their shares."""

    def own() -> bool:
        plan = json.loads(reader.run("rebalance --wait", "--json"))
        return {*names} <= {node["name"] for node in plan["nodes"] if node["slots"]}

    wait_until(own, "the new nodes have slots")


@pytest.mark.thorough
def test_a_cluster_grows_and_shrinks(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(50)[0]
    reader = Reader(tmp_path, ON_GROWING, {"10.0.0.1": HOST, "7101": port + 1, "node4 node5 node6": "node4"})
    write_file(reader, ".", port, QUORUMS)
    with serving(reader, ".", port) as client, ExitStack() as stack:
        client.mset({f"key{number}": number for number in range(20)})
        for part in ("trio-dynomite create", "--adopt", "--primaries spread", "--cancel"):
            reader.run(part)
        for part, name, first in (("join", "node4", port + 30), ("replace", "node5", port + 40)):
            stack.enter_context(reader.running(f"{reader.take(part)} --name {name} --base-port {first}"))
        wait_until(lambda: servers.listens(port + 30) and servers.listens(port + 40), "both are ready")
        wait_own(reader, "node4", "node5")
        assert re.search(r"node4\tdc1\track2\t3\t", reader.run("--weight node4", "--no-wait"))
        left = [line.split()[0] for line in reader.run("remove node4").splitlines()[1:]]
        assert sorted(left) == ["node1", "node3", "node5"]
        reader.run("trio-dynomite rebalance")
        assert client.dbsize() == 20
    assert not reader.left


def test_homes_are_chosen_moved_and_taken_over(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(20)[0]
    reader = Reader(tmp_path, ON_DATACENTERS, {"7100": port})
    write_file(reader, ".", port, QUORUMS + pages.blocks(ON_DATACENTERS[0], "toml")[-1], ())
    with (tmp_path / "cluster.toml").open("a") as file:
        file.writelines(
            f'[[nodes]]\nname = "{name}"\ndatacenter = "{name}"\nrack = "a"\n' for name in ("east", "west")
        )
    with reader.running("trio-dynomite --node east"), redis.Redis(HOST, port) as client:
        with reader.running("trio-dynomite --node west"):
            reader.wait_well(".", port, port + 10)
            client.rpush("jobs", "first")
            for part in ("trio-dynomite home east --from west", "home west", "--database", "--prefix"):
                reader.run(part)
            assert reader.run("trio-dynomite home").splitlines()[1:] == [
                "bull:mail:\t\teast\teast",
                "cache:\t\tnone\tnone",
                "\t1\teast\teast",
                "\t\twest\twest",
            ]
        reader.run("--force")
        assert client.rpush("jobs", "second") == 2
    assert not reader.left
