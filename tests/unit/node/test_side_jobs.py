"""The rule for exceptions in services, and the side jobs that run as steps of a turn."""

import re
from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
import trio

from tests.tidy.source import PACKAGE, ROOT
from trio_dynomite.cluster.recovery.collector import Collector
from trio_dynomite.cluster.repair.comparison import RangeComparison
from trio_dynomite.cluster.repair.handoff import Handoff
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.errors import UnreadableError
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.node.services import ESSENTIAL, WORKS_AFTER_S, Services, SideJobs
from trio_dynomite.storage.saving import read_in_turn
from trio_dynomite.testing.sim_cluster import SimCluster
from trio_dynomite.testing.stories.checker import check

pytestmark = pytest.mark.usefixtures("few_slots")
REPAIRING = {"repair.interval": 0.5}


class InjectedError(Exception):
    """What nobody expects."""


def fail(*anything: object, **more: object) -> None:
    raise InjectedError("a secret")


def make_services(nursery: trio.Nursery) -> Services:
    return Services(nursery, SideJobs(trio.current_time, lambda name, error: None))


async def test_a_new_service_is_tried_again_with_backoff_and_reported_until_it_works(nursery, autojump_clock):
    services, times = make_services(nursery), list[float]()

    async def run() -> None:
        times.append(trio.current_time())
        if len(times) < 8:
            fail()
        await trio.sleep_forever()

    services.start_soon("new", run)
    await trio.sleep(92)
    assert times == [0, 1, 3, 7, 15, 31, 61, 91]
    assert services.side_jobs.why_failing() == "new (InjectedError)"
    await trio.sleep(WORKS_AFTER_S)
    assert (services.side_jobs.why_failing(), services.names) == ("", ["new"])


@pytest.mark.parametrize("name", sorted(ESSENTIAL))
async def test_an_essential_service_ends_all(name):
    async def run() -> None:
        fail()

    with pytest.RaisesGroup(InjectedError):
        async with trio.open_nursery() as nursery:
            make_services(nursery).start_soon(name, run)


async def test_a_side_job_that_cannot_start_fails_the_start(nursery):
    async def run(task_status: trio.TaskStatus[None]) -> None:
        fail()

    with pytest.RaisesGroup(InjectedError):
        await make_services(nursery).start("gossip", run)


def test_a_turn_ends_before_its_caller_gets_the_exception():
    events = list[object]()
    hub = Hub(lambda: None, lambda: events.append("ended"), on_broken=events.append)
    with pytest.raises(InjectedError):
        hub.turn(fail)
    hub.close()
    assert events == ["ended"]


def change_half() -> None:
    error = UnreadableError()
    error.is_body_changed = True
    raise error


@pytest.mark.parametrize(("act", "end"), [(lambda: None, fail), (change_half, lambda: None)])
async def test_a_broken_turn_ends_the_node_although_a_side_job_catches_it(act, end):
    hub = Hub(lambda: None, end)

    async def run() -> None:
        with pytest.raises((InjectedError, UnreadableError)):
            hub.turn(act)
        await trio.sleep_forever()

    async with trio.open_nursery() as nursery:
        services = make_services(nursery)
        hub.on_broken = services.end
        services.start_soon("backups", run)
    hub.close()
    assert isinstance(services.failure, InjectedError | UnreadableError)


async def test_a_read_that_fails_in_a_later_turn_fails_its_task(nursery):
    async def arrive(then: Callable[[], None]) -> None:
        then()

    with pytest.raises(InjectedError):
        await read_in_turn(lambda act: act(), lambda then: bool(nursery.start_soon(arrive, then)), fail)


def tolerant(cluster: SimCluster, name: str) -> list[str]:
    """Let a node survive exceptions as a process does. Return the list of its failed jobs."""
    failed = list[str]()
    cluster._node(name).raw.side_jobs.on_failed = lambda job, error: failed.append(job)
    return failed


def test_the_simulator_hides_no_exception(monkeypatch):
    cluster = SimCluster.started("a1")
    monkeypatch.setattr(type(cluster._node("a1").coordinator.store), "strip_expired", fail)
    with pytest.raises(InjectedError):
        cluster.wait(3)


def names_given_to(methods: str, folder: str = "") -> set[str]:
    """Return the names of jobs in the source, so that no test forgets a new one."""
    texts = [path.read_text("utf-8") for path in (ROOT / PACKAGE / folder).rglob("*.py")]
    return {name for text in texts for name in re.findall(rf'\b(?:{methods})\(\s*"([^"]+)"', text)}


@pytest.mark.slow
def test_a_node_serves_while_all_steps_fail_and_catches_up_afterwards(monkeypatch):
    monkeypatch.setattr("trio_dynomite.node.services.WORKS_AFTER_S", 2.5)
    cluster = SimCluster.started("a1 b1 c1", settings={"repair.interval": 2.0})
    failed, turn = tolerant(cluster, "a1"), cluster._node("a1").coordinator.turn
    attempt = turn.attempt
    turn.attempt = lambda name, step, give_up: attempt(name, fail, give_up)
    cluster.kill("c1")
    cluster.wait(2)
    for at in range(3):
        assert cluster.ask("a1", f"SET key{at} value", f"SET brief{at} value PX 10") == "OK"
    assert cluster.ask("a1", "HSET item n 1", "FT.CREATE items SCHEMA n NUMERIC") == "OK"
    assert "cannot build" in cluster.ask("a1", "FT.SEARCH items *")
    assert "db1" not in cluster.ask("a1", "SELECT 1", "SET key value", "INFO keyspace")
    cluster.start("c1")
    cluster.wait(2)
    cluster.status("b1")
    assert "job_fails" in cluster.problems("a1")
    assert "a secret" not in str(cluster.status("a1"))
    assert set(failed) >= names_given_to("aside") | {"repair", "tombstone collection", "checking the disk"}
    assert max(map(failed.count, failed)) <= 3

    turn.attempt = attempt
    cluster.wait(7)
    assert cluster.problems("b1") == {}
    assert "db1" in cluster.info("a1", "keyspace")
    assert cluster.ask("a1", "FT.SEARCH items * NOCONTENT") == [1, "item"]
    assert not any([peer.hints for peer in cluster._node("a1").coordinator.roster.peers.values()])
    assert cluster._node("a1").coordinator.repair.compared


def fail_once(monkeypatch: pytest.MonkeyPatch, kind: type, method: str) -> None:
    usual = getattr(kind, method)

    def once(*arguments: Any, **more: Any) -> None:
        monkeypatch.setattr(kind, method, usual)
        fail()

    monkeypatch.setattr(kind, method, once)


def test_hints_that_a_failed_step_has_taken_are_delivered_later(monkeypatch):
    cluster = SimCluster.started("a1 b1")
    failed, peer = tolerant(cluster, "a1"), cluster._node("a1").coordinator.roster.peers["b1"]
    with cluster.losing_writes("b1", ["key"]):
        cluster.ask("a1", "SET key value")
    fail_once(monkeypatch, Replica, "records_of")
    peer.hints.add(b"key")
    cluster.wait(4)
    assert (failed, len(peer.hints), peer.hints.delivered) == (["hinted handoff"], 0, 1)


@pytest.mark.parametrize("method", ["start", "_send_keys", "_merge"])
def test_a_comparison_that_fails_is_followed_by_the_next(monkeypatch, method):
    cluster = SimCluster.started("a1 b1", settings=REPAIRING)
    failed = [tolerant(cluster, name) for name in ("a1", "b1")]
    repairs = [cluster._node(name).coordinator.repair for name in ("a1", "b1")]
    with cluster.losing_writes("b1", ["key"]):
        cluster.ask("a1", "SET key value")
    fail_once(monkeypatch, RangeComparison, method)
    cluster.wait_until(partial(any, failed))
    since_s = cluster.now_s
    cluster.wait_until(lambda: all([max(one.agreed_s.values(), default=0) > since_s for one in repairs]))
    assert sorted(failed) == [[], ["repair"]]


def test_expiry_goes_on_after_a_slice_has_failed(monkeypatch):
    cluster = SimCluster.started("a1", uses_core=False)
    failed, coordinator = tolerant(cluster, "a1"), cluster._node("a1").coordinator
    fail_once(monkeypatch, type(coordinator.store), "when_here")
    cluster.wait_until(lambda: failed)
    cluster.ask("a1", "SET key value PX 10")
    cluster.wait(3)
    assert (failed, coordinator.store.key_count(0, len(coordinator.store.records) - 1)) == (["expiry"], 0)


@pytest.mark.slow
def test_tombstones_that_a_failed_step_has_left_go_in_a_later_round(monkeypatch):
    cluster = SimCluster.started("a1 b1", settings={**REPAIRING, "repair.tombstone_grace": 0.3})
    failed = [tolerant(cluster, name) for name in ("a1", "b1")]
    fail_once(monkeypatch, Collector, "collect")
    cluster.ask("a1", "SET key value", "DEL key")
    cluster.wait_until(lambda: any(failed) and not cluster.total("tombstones"))
    assert sorted(failed) == [[], ["tombstone collection"]]


@pytest.mark.slow
def test_a_failed_handoff_begins_again_and_loses_no_key(monkeypatch):
    story = check("wait 2; edit a1 a2; start a2; restart a1; end", nodes="a1")
    cluster = story.stage.cluster
    failed = tolerant(cluster, "a1")
    fail_once(monkeypatch, Handoff, "_forget")
    cluster.wait_until(lambda: failed and cluster._node("a1").coordinator.repair.handoff.is_done)
    story.then("read a1")
    assert failed == ["handing over slots"]
