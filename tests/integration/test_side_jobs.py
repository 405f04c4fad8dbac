"""Nodes in the test's own process: an exception in a side job costs only that job, and nobody hangs."""

import os
import signal
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio
import trustme

from tests.integration.test_services import (  # noqa: F401
    Cluster,
    _collector,
    ask,
    cluster,
    connect,
    running,
    until,
)
from tests.servers import HoldPorts
from tests.unit.node.test_side_jobs import InjectedError, fail, fail_once, names_given_to
from trio_dynomite import logs
from trio_dynomite.backup.leading import Lead
from trio_dynomite.config import load
from trio_dynomite.config.file import ConfigFile
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.node import lifecycle, services
from trio_dynomite.node.process import NodeProcess
from trio_dynomite.node.reload import Reload
from trio_dynomite.node.services import ESSENTIAL, Services
from trio_dynomite.protocol.calls import AskBackups
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.rocksdb import backups  # noqa: F401 - `few_slots` needs all modules loaded
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.snapshotter import Snapshotter
from trio_dynomite.testing.local import HOST

# ruff: noqa: F811 - `cluster` is an imported fixture

pytestmark = pytest.mark.usefixtures("few_slots")
BRIEF = {"unsent data", "saving homes", "witness notes", "CONFIG REWRITE", "reload"}
"""The services that run only at times. Each has a test of its own here."""


@pytest.fixture(autouse=True)
def _short_backoff(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(services, "BACKOFF_FIRST_S", 0.01)


def problems(node: NodeProcess) -> dict[str, str]:
    return {one.kind: one.reason for one in node.server.troubles.look()}


class Injector:
    """Raises an exception inside running services, whichever there are."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.runs, self._now, keep = Counter[str](), trio.Event(), Services.keep

        async def interruptible(name: str, run: Callable[[], Awaitable[None]]) -> None:
            self.runs[name] += 1
            now = trio.Event() if name in ESSENTIAL else self._now
            await services.unless_set(now, run)
            if now.is_set():
                fail()

        def keeping(self: Services, name: str, run: Any, *rest: Any) -> Any:
            return keep(self, name, partial(interruptible, name, run), *rest)

        monkeypatch.setattr(Services, "keep", keeping)

    def fail_all(self) -> None:
        self._now.set()
        self._now = trio.Event()


def with_everything(folder: Path, ports: list[int]) -> str:
    """Return a file with which the nodes a and b have all services between them."""
    authority, certs = trustme.CA(), folder / "certs"
    certs.mkdir()
    authority.cert_pem.write_to_path(certs / "ca.pem")
    text = (
        f'[cluster]\nseeds = ["{HOST}:{ports[0]}"]\n[timeouts]\nheartbeat = "50ms"\ndown_after = "60s"\n'
        f'[storage]\npath = "{folder}"\nsnapshot_every = "1h"\n[rocksdb]\nbackup_path = "{folder}/backups"\n'
        '[repair]\nread_chance = 0.5\n[tls]\n[peers]\nsecret = "a secret of these nodes"\ntls = "all"\n'
    )
    for name, engine, own in (("a", "memory", ports[:3]), ("b", "rocksdb", ports[3:])):
        made = authority.issue_cert(name, HOST)
        made.cert_chain_pems[0].write_to_path(certs / f"{name}.pem")
        made.private_key_pem.write_to_path(certs / f"{name}.key")
        text += f'[[nodes]]\nname = "{name}"\nrack = "{name}"\nstorage = "{engine}"\n'
        text += "peer_port = {}\nclient_port = {}\nadmin_port = {}\n".format(*own)
    return text


async def test_every_side_job_starts_again_and_leaks_no_socket(
    tmp_path: Path, hold_ports: HoldPorts, monkeypatch: pytest.MonkeyPatch
) -> None:
    def are_linked() -> bool:
        peers = [peer for node in nodes for peer in node.coordinator.roster.peers.values()]
        return all([peer.is_open and peer.is_serving and peer.sync.synced for peer in peers])

    def sockets() -> int:
        return sum([one.is_socket() for one in Path("/proc/self/fd").iterdir()])

    injector, ports, file = Injector(monkeypatch), hold_ports(6), tmp_path / "cluster.toml"
    file.write_text(with_everything(tmp_path, ports))
    async with running(load(file, env={})) as nodes:
        names, before = [node.services.names for node in nodes], sockets()
        jobs = {name for each in names for name in each} - ESSENTIAL | {"calling a", "calling b"}
        started = names_given_to("start|start_soon|start_once|try_again", "node")
        assert started - ESSENTIAL - BRIEF <= jobs, "give these nodes the new service"
        injector.fail_all()
        injector.runs.clear()
        await until(lambda: injector.runs.keys() >= jobs)
        await until(lambda: are_linked() and sockets() <= before)

        assert [node.services.names for node in nodes] == names
        reasons = ", ".join([problems(node)["job_fails"] for node in nodes])
        assert set(reasons.split(", ")) == {f"{name} (InjectedError)" for name in jobs}
        for node, admin_port in zip(nodes, ports[2::3], strict=True):
            assert [await ask(node, "SET", "key", "value"), await ask(node, "SAVE")] == [b"OK", b"OK"]
            assert node.coordinator.cluster.delivery.is_on
            assert node.coordinator.router.read_repair.is_on
            assert node.raw.gossip.send is not None
            await (await trio.open_tcp_stream(HOST, admin_port)).aclose()

        # In the thread of handshakes, it costs one connection.
        with monkeypatch.context() as patch:
            patch.setattr(nodes[0].certificates.now.peers, "wrap_bio", fail)
            nodes[1].supervisors.of_peer["a"].scope.cancel()
            await until(lambda: nodes[0].coordinator.counters.internal_errors)
        await until(are_linked)


async def test_brief_jobs_of_a_node_with_redis_on_a_python_without_pidfds(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delattr(os, "pidfd_open", raising=False)
    monkeypatch.delattr(signal, "pidfd_send_signal", raising=False)
    settings = cluster("a", f'[storage]\nengine = "redis"\npath = "{tmp_path}"')
    file, injector = ConfigFile(tmp_path / "cluster.toml", {}), Injector(monkeypatch)
    reload, stop = Reload("a", settings.of_node("a"), file.load, file), trio.Event()
    async with trio.open_nursery() as nursery:
        await nursery.start(partial(lifecycle.run, settings, "a", stop=stop, reload=reload))
        node = reload.node
        injector.fail_all()
        await until(lambda: injector.runs["witness notes"] == 2)
        assert await ask(node, "SET", "key", "value") == b"OK"
        monkeypatch.setattr(NodeProcess, "_watch_unsent", fail)
        stop.set()
    assert "unsent data" in node.raw.side_jobs.why_failing()
    assert node.managed.has_ended_in_order


async def test_a_failed_rewrite_is_answered_and_a_failed_reload_is_repeated(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, nursery: trio.Nursery
) -> None:
    settings, file = cluster("a"), ConfigFile(tmp_path / "cluster.toml", {})
    reload = Reload("a", settings.of_node("a"), file.load, file)
    await nursery.start(partial(lifecycle.run, settings, "a", reload=reload))
    node = reload.node
    assert await ask(node, "ACL", "SETUSER", "app", "on", ">password") == b"OK"
    fail_once(monkeypatch, ConfigFile, "change")
    assert "internal error" in str(await ask(node, "CONFIG", "REWRITE"))
    assert problems(node) == {"job_fails": "CONFIG REWRITE (InjectedError)"}
    assert await ask(node, "CONFIG", "REWRITE") == b"OK"

    file.path.write_text(file.path.read_text() + '\n[limits]\nmax_memory = "1gb"\n')
    fail_once(monkeypatch, Reload, "_take")
    await reload.now()
    assert "reload (InjectedError)" in problems(node)["job_fails"]
    await until(lambda: node.coordinator.eviction.limit == 1 << 30)

    fail_once(monkeypatch, trio.Lock, "acquire")
    node.hub.turn(node.coordinator.homes.routing.on_change[-1])
    await until(lambda: "saving homes" in problems(node)["job_fails"])
    await until(lambda: "saving homes" not in node.services.names)


async def test_save_and_backups_fail_instead_of_hanging(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    async def back_up(run: str) -> str:
        while True:
            led = await node.cluster_backups.ask("a", AskBackups(run))
            if (found := led.runs[-1]).failure or found.name:
                return found.failure
            await trio.sleep(0.01)

    logs.configure("a")
    more = f'[storage]\nsnapshot_every = "1h"\npath = "{tmp_path}"\n[backup]\ndestination = "{tmp_path}/all"'
    async with running(cluster("a", more)) as (node,):
        fail_once(monkeypatch, Snapshotter, "make")
        assert str(await ask(node, "SAVE")) == "ERR internal error (InjectedError)"
        await until(lambda: node.snapshots.saves)
        assert "snapshot_fails" not in problems(node)

        fail_once(monkeypatch, Lead, "make")
        assert await back_up("first") == "internal error (InjectedError)"
        assert "cluster_backup_fails" in problems(node)
        fail_once(monkeypatch, Snapshotter, "write_into")
        assert await back_up("second") == "", "the leader asks for the part again"
        assert problems(node).keys() & {"cluster_backup_fails", "job_fails"} == {"job_fails"}
    assert capsys.readouterr().err.count("InjectedError: a secret") == 3, "each has its traceback"


async def test_an_exception_while_syncing_ends_the_node_without_a_reply(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    heard, begin_sync = bytearray(), RocksStore.begin_sync

    async def write() -> None:
        more = f'[storage]\nengine = "rocksdb"\npath = "{tmp_path}"\n[rocksdb]\ndurability = "always"'
        async with running(cluster("a", more)) as (node,), await connect(node) as stream:

            def fail_with_the_write(store: RocksStore) -> int | None:
                # The node also syncs writes of its own, at any time.
                return fail() if store.key_count(0, SLOTS - 1) else begin_sync(store)

            monkeypatch.setattr(RocksStore, "begin_sync", fail_with_the_write)
            await stream.send_all(b"SET key value\r\n")
            with suppress(trio.BrokenResourceError):
                heard.extend(await stream.receive_some())
            if not heard:
                await trio.sleep_forever()  # the node may close the connection before its exception arrives

    with pytest.RaisesGroup(InjectedError, flatten_subgroups=True):
        await write()
    assert not heard


async def test_a_failed_commit_ends_the_node_although_a_snapshot_has_run_the_turn(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def make(saver: Snapshotter, time_ms: int) -> None:
        fail_once(monkeypatch, Hub, "finish")
        saver.turn(lambda: None)

    async def save() -> None:
        async with running(cluster("a", f'[storage]\nsnapshot_every = "1h"\npath = "{tmp_path}"')) as (node,):
            monkeypatch.setattr(Snapshotter, "make", make)
            node.snapshots.want()
            await trio.sleep_forever()

    with pytest.RaisesGroup(InjectedError, flatten_subgroups=True):
        await save()
