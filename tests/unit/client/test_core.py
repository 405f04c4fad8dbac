"""The client's core over simulated nodes in virtual time: nodes that die, hang, lose answers and lie."""

from collections.abc import Callable
from math import inf
from random import Random
from types import SimpleNamespace
from typing import Any

import hiredis
import pytest
from attrs import evolve

from trio_dynomite.client import simulated
from trio_dynomite.client.batches import Batch, Part
from trio_dynomite.client.calls import WHOLE, Exchange
from trio_dynomite.client.commands import lookup
from trio_dynomite.client.core import Core
from trio_dynomite.client.errors import ClientError, OutcomeUnknown, of_reply
from trio_dynomite.client.extras import Extras
from trio_dynomite.client.link import Call, Link, Way
from trio_dynomite.client.options import Options
from trio_dynomite.client.shadow import Shadow
from trio_dynomite.client.simulated import SimulatedCluster, SimulatedConnection
from trio_dynomite.client.wire import packed
from trio_dynomite.coordinator.requests.announcements import refusal_after
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]

ADDRESSES = [("10.0.0.1", 1), ("10.0.0.2", 1), ("10.0.0.3", 1)]
NAMES = ["node1", "node2", "node3"]
WAY_S = 0.0005


class Asked(Call):
    """A call whose outcome is looked at later."""

    __slots__ = ("outcome", "took_s")

    outcome: Any
    took_s: float

    def done(self, reply: Any) -> None:
        if not self.is_over:
            is_error = isinstance(reply, hiredis.ReplyError)
            self.is_over, self.outcome = True, of_reply(str(reply)) if is_error else reply
            self.took_s = self.owner.now - self.started

    def fail(self, error: Exception) -> None:
        self.done(error)


class Virtual:
    """A driver in virtual time."""

    def __init__(self, cluster: SimulatedCluster, **settings: Any) -> None:
        self.cluster = cluster
        self.timeline = cluster.simulation.timeline
        self.core = Core(Options(seeds=tuple(cluster.addresses), **settings), self)
        self.core.pool("")
        self._tick()
        cluster.run_for(0.1)

    def open(self, link: Link) -> None:
        self.timeline.after(WAY_S, lambda: self._connect(link))

    def close(self, link: Link) -> None:
        connection, link.transport = link.transport, None
        if connection is not None:
            connection.cut()

    def flush_soon(self, link: Link) -> None:
        self.timeline.after(0, lambda: self._flush(link))

    def wake(self) -> None:
        pass

    def _connect(self, link: Link) -> None:
        connection: list[SimulatedConnection | None] = []
        name = NAMES[ADDRESSES.index(link.node.address)]
        connection.append(
            self.cluster.connect(
                name, lambda data: self.timeline.after(WAY_S, lambda: self._hear(link, connection[0], data))
            )
        )
        link.transport = connection[0]
        if link.transport is None:
            self.core.lost(link, "refused", self.timeline.now_s)
        else:
            self.core.opened(link, self.timeline.now_s)

    def _hear(self, link: Link, connection: SimulatedConnection | None, data: bytes | None) -> None:
        if link.transport is connection and data is None:
            link.transport = None
            self.core.lost(link, "closed", self.timeline.now_s)
        elif link.transport is connection and data is not None:
            link.received(bytearray(data), len(data), self.timeline.now_s)

    def _flush(self, link: Link) -> None:
        connection: SimulatedConnection | None = link.transport
        if connection is not None and link.out:
            data = link.take()
            self.timeline.after(WAY_S, lambda: connection.send(data))

    def _tick(self) -> None:
        self.timeline.after(self.core.tick(self.timeline.now_s), self._tick)

    def ask(self, *words: Any, level: str = "", timeout: float = 3.0, hedge: bool = False) -> Asked:
        """Send a command; its outcome comes with time."""
        command, now = lookup(words), self.timeline.now_s
        topology = self.core.directory.topology
        assert topology is not None
        place = topology.place_of(words[1].encode())
        call = Asked(self.core, level, command, place, packed(words), now, now + timeout)
        self.core.submit(call)
        if hedge:
            self.core.hedging.add(call)
        return call

    def until_over(self, *calls: Asked, within_s: float = 4.0) -> list[Any]:
        """Let time pass until all have an outcome."""
        end = self.timeline.now_s + within_s
        while self.timeline.now_s < end and not all(call.is_over for call in calls):
            self.cluster.run_for(0.01)
        assert all(call.is_over for call in calls), "a call has no end"
        return [call.outcome for call in calls]


def keys_of(client: Virtual, name: str, count: int = 20) -> list[str]:
    """Keys whose primary is a node."""
    assert client.core.directory.topology is not None
    address = ADDRESSES[NAMES.index(name)]
    keys = (f"key{number}" for number in range(10_000))
    found = (key for key in keys if client.core.directory.topology.nodes_of(key.encode())[0] == address)
    return [next(found) for _ in range(count)]


@pytest.mark.sampled
@pytest.mark.parametrize("seed", range(2))
def test_no_read_fails_and_no_write_is_done_twice(seed: int) -> None:
    rng = Random(seed)
    cluster = SimulatedCluster(ADDRESSES, seed)
    client = Virtual(cluster)
    counted: dict[str, Asked] = {}
    reads: list[Asked] = []
    for step in range(5):
        hurt = rng.choice(NAMES)
        faults: list[Callable[[], None]] = [
            lambda name=hurt: cluster.kill(name),  # type: ignore[misc]
            lambda name=hurt: cluster.pause(name),  # type: ignore[misc]
            lambda name=hurt: cluster.lose_answers(name, "INCR", 3),  # type: ignore[misc]
            lambda name=hurt: cluster.lose_answers(name, "INCR", 3, cut=False),  # type: ignore[misc]
        ]
        at = rng.randrange(4)
        for burst in range(6):
            if burst == 1:
                faults[at]()
            for number in range(8):
                key = f"{step}:{burst}:{number}"
                counted[key] = client.ask("INCR", key, level="DC_QUORUM", timeout=2.0)
                reads.append(client.ask("GET", key))
            cluster.run_for(0.02)
        client.until_over(*counted.values(), *reads)
        if at == 0:
            cluster.restart(hurt)
        cluster.resume(hurt)
        cluster.run_for(4.0)
    assert not [call.outcome for call in reads if isinstance(call.outcome, Exception)]
    values = client.until_over(*[client.ask("GET", key, level="DC_QUORUM") for key in counted])
    for (key, call), value in zip(counted.items(), values, strict=True):
        if isinstance(call.outcome, OutcomeUnknown):
            assert value in (None, b"1"), key
        elif isinstance(call.outcome, ClientError):
            assert value is None, f"{key}: {call.outcome}"
        else:
            assert (call.outcome, value) == (1, b"1"), key


def test_hung_node_is_skipped() -> None:
    cluster = SimulatedCluster(ADDRESSES)
    client = Virtual(cluster)
    keys = keys_of(client, "node2")
    client.until_over(*[client.ask("SET", key, key, level="DC_QUORUM") for key in keys])
    cluster.pause("node2")
    # Another pool notices first.
    client.ask("INCR", keys[0] + "n", level="DC_QUORUM")
    cluster.run_for(0.02)
    hedged = [client.ask("GET", key, hedge=True) for key in keys[:5]]
    plain = [client.ask("GET", key) for key in keys]
    assert client.until_over(*hedged, *plain) == [key.encode() for key in keys[:5] + keys]
    assert max(call.took_s for call in hedged) < 0.1
    assert max(call.took_s for call in plain) < 0.6
    later = [client.ask("GET", key) for key in keys]
    client.until_over(*later)
    assert max(call.took_s for call in later) < 0.05
    cluster.resume("node2")
    cluster.run_for(2.0)
    client.until_over(*[client.ask("GET", key) for key in keys])
    assert client.core.directory.node(ADDRESSES[1]).silent is None


def test_at_most_five_percent_of_reads_are_hedged() -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    client.core.hedging.late_s = 0.0
    calls = [client.ask("GET", f"key{number}", hedge=True) for number in range(400)]
    client.until_over(*calls)
    assert client.core.events["hedges"] <= 400 * 0.05 + 1


def test_a_cancelled_call_disturbs_no_other() -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    rng = Random(1)
    client.until_over(*[client.ask("SET", f"k{number}", number) for number in range(50)])
    cluster = client.cluster
    cluster.run_for(0.5)
    kept = []
    for _ in range(20):
        for number in range(50):
            call = client.ask("GET", f"k{number}")
            if rng.random() < 0.5:
                call.is_over, call.outcome = True, None
            else:
                kept.append((number, call))
        cluster.run_for(rng.choice((0.0, 0.0005, 0.001)))
    client.until_over(*[call for _, call in kept])
    assert all(call.outcome == b"%d" % number for number, call in kept)


def test_requests_succeed_despite_a_wrong_topology() -> None:
    cluster = SimulatedCluster(ADDRESSES)
    honest = Virtual(cluster).core.directory.topology
    assert honest is not None
    turned = tuple((count, (*nodes[1:], nodes[0])) for count, nodes in honest.ranges)
    client = Virtual(cluster, topology=evolve(honest, ranges=turned))
    calls = [client.ask("SET", f"k{number}", number, level="DC_QUORUM") for number in range(50)]
    assert client.until_over(*calls) == [b"OK"] * 50


def test_slots_without_a_node_are_sent_to_any_node() -> None:
    """CLUSTER SLOTS leaves out the slots whose replicas are all down."""
    cluster = SimulatedCluster(ADDRESSES)
    honest = Virtual(cluster).core.directory.topology
    assert honest is not None
    (count, nodes), *others = honest.ranges
    client = Virtual(cluster, topology=evolve(honest, ranges=((1, nodes), (count - 1, ()), *others)))
    calls = [client.ask("SET", f"k{number}", number, level="DC_QUORUM") for number in range(50)]
    assert client.until_over(*calls) == [b"OK"] * 50
    assert {client.core.subscription_node(b"k%d" % number) for number in range(50)} <= set(honest.nodes)


def test_refused_command_of_a_pipeline_does_not_overtake_a_later_one() -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    pool, now = client.core.pool(""), client.timeline.now_s
    final = Asked(client.core, pool.level, WHOLE, 0, b"", now, now + 3)
    words = [("SET", "a", 1), ("SET", "b", 1), ("SET", "a", 2)]
    batch = Batch(final, [(lookup(one), ord(one[1]), packed(one)) for one in words])
    part = Part(batch, range(3))
    part.link = link = next(iter(pool.links.values()))
    for _ in range(2):
        part.refused(link, hiredis.ReplyError("LOADING not yet"))
    part.done(b"OK")
    ((first, second, third),) = client.until_over(final)
    assert (str(first), second, third) == ("LOADING not yet", b"OK", b"OK")


@pytest.mark.parametrize(
    ("error", "repeated"), [("NOREPLICAS x", [[0, 1]]), ("UNKNOWN x", []), (None, [[1]])]
)
def test_skipped_lpush_of_a_pipeline_is_retried_unless_the_write_before_it_stays_failed(
    error: str | None, repeated: Any
) -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    pool, now = client.core.pool(""), client.timeline.now_s
    final = Asked(client.core, pool.level, WHOLE, 0, b"", now, now + 3)
    words = [("SET", "a", 1), ("LPUSH", "b", "a")]
    part = Part(Batch(final, [(lookup(one), ord(one[1]), packed(one)) for one in words]), range(2))
    part.link = link = next(iter(pool.links.values()))
    if error is None:  # the failed write was another caller's
        part.done(b"OK")
    else:
        part.refused(link, hiredis.ReplyError(error))
    part.refused(link, hiredis.ReplyError(refusal_after(b"-NOREPLICAS")))
    assert [again.indices for again in part.batch.parts] == repeated
    outcomes = ["b'OK'", "1"] if repeated else ["UNKNOWN", "SKIPPED"]
    assert [str(reply).split()[0] for reply in client.until_over(final)[0]] == outcomes


@pytest.mark.parametrize("nodes", [1, 3])
@pytest.mark.parametrize("hangs_first", [False, True])
def test_command_that_blocks_forever_ends_when_its_node_hangs(nodes: int, hangs_first: bool) -> None:
    cluster = SimulatedCluster(ADDRESSES[:nodes])
    client = Virtual(cluster)
    (key,), now = keys_of(client, "node1", 1), client.timeline.now_s
    assert client.core.directory.topology is not None
    words, place, outcomes = (
        ("BLPOP", key, 0),
        client.core.directory.topology.place_of(key.encode()),
        list[Any](),
    )
    request, pool = (lookup(words), place, [packed(words)]), client.core.pool("")
    if hangs_first:  # between two calls of a worker, which uses its connection again
        link = pool.reserve(ADDRESSES[0])
        cluster.run_for(0.1)
        pool.release(link)
        cluster.pause("node1")
    client.core.submit(
        Exchange(client.core, pool.level, *request, (now, now + 1), outcomes.append, Way.ALONE, inf)
    )
    cluster.run_for(3)
    assert not outcomes
    if not hangs_first:
        cluster.pause("node1")
    for _ in range(13):
        client.ask("GET", key)
        cluster.run_for(1)
    assert [type(outcome) for outcome in outcomes] == [OutcomeUnknown]


def test_dead_connection_to_the_only_node_is_replaced_while_callers_go_on() -> None:
    cluster = SimulatedCluster(ADDRESSES[:1])
    client = Virtual(cluster)
    cluster.lose_answers("node1", "INCR", cut=False)
    for _ in range(20):
        call = client.ask("INCR", "n")
        cluster.run_for(0.5)
    assert isinstance(client.until_over(call)[0], int)


def test_dual_writes_keep_their_order_while_the_second_client_connects() -> None:
    cluster = SimulatedCluster(ADDRESSES)
    client = Virtual(cluster)
    (key,), pool = keys_of(client, "node1", 1), client.core.pool("DC_ONE")  # it has no connections yet
    shadow = Shadow(SimpleNamespace(_extras=Extras(Options()), _timeout=5), 1.0)
    client.core.connections.cut(pool.links[ADDRESSES[0]], "the primary is the last to connect")
    for number in range(400):
        shadow._send(pool, [(lookup(["RPUSH"]), ("RPUSH", key, number))], client.timeline.now_s, False)
        cluster.run_for(WAY_S / 2)
    cluster.run_for(1)
    assert client.until_over(client.ask("LRANGE", key, 0, -1)) == [[b"%d" % number for number in range(400)]]
    assert (shadow.written, shadow.failed, shadow._lines) == (400, 0, {})


def test_blocking_read_retries_with_its_remaining_timeout() -> None:
    cluster = SimulatedCluster(ADDRESSES)
    client, outcomes = Virtual(cluster), list[Any]()
    words, now = ("XREAD", "BLOCK", 8000, "STREAMS", "s", 0), client.timeline.now_s
    command, pool = lookup(words), client.core.pool("")
    assert client.core.directory.topology is not None
    place = client.core.directory.topology.place_of(b"s")
    call = Exchange(
        client.core,
        pool.level,
        command,
        place,
        [packed(words)],
        (now, now + 2),
        outcomes.append,
        Way.ALONE,
        8,
    )
    call.reword = lambda seconds: packed(command.with_limit(words, seconds))
    client.core.submit(call)
    cluster.run_for(4)
    assert call.link is not None
    cluster.kill(NAMES[ADDRESSES.index(call.link.node.address)])
    cluster.run_for(6.5)
    assert outcomes == [[None]]


@pytest.mark.parametrize(
    "words", ["BLPOP a b 9", "BLMPOP 9 1 a LEFT", "XREADGROUP GROUP g c BLOCK 9 STREAMS s >", "WAIT 1 9"]
)
def test_blocking_timeout_is_replaced_and_stays_finite(words: str) -> None:
    command = lookup(words.split())
    assert [command.blocks_s(command.with_limit(words.split(), left_s)) for left_s in (1.5, 0)] == [1.5, 0.01]


class InSecondDatacenter(Virtual):
    """A client of node2 and node3. They connect later than node1, which is cut off from them."""

    connect_s = 0.02

    def open(self, link: Link) -> None:
        delay_s = (0, self.connect_s, self.connect_s + 0.02)[ADDRESSES.index(link.node.address)]
        self.timeline.after(delay_s, lambda: self._connect(link))

    def writes_far(self, level: str = "") -> bool:
        assert self.until_over(self.ask("RPUSH", "k", "v", level=level)) == [1]
        return self.cluster.simulation.ask("node1", Level.DC_ONE, b"EXISTS", b"k") == b":1\r\n"


@pytest.fixture(params=["slots", "murmur"])
def second(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> InSecondDatacenter:
    monkeypatch.setattr(simulated, "layout", lambda racks, **more: layout([1], [1, 1], **more))
    client = InSecondDatacenter(SimulatedCluster(ADDRESSES, partitioner=request.param), datacenter="dc2")
    client.cluster.simulation.isolate(["node1"])
    return client


@pytest.mark.sampled
@pytest.mark.parametrize("level", ["", "DC_ONE"])
@pytest.mark.parametrize("killed", [[], ["node2"], ["node2", "node3"]], ids=len)
def test_writes_leave_the_datacenter_only_if_all_its_nodes_fail(second, killed, level) -> None:
    for name in killed:
        second.cluster.kill(name)
    second.cluster.run_for(0.01)

    assert second.writes_far(level) == (len(killed) == 2)


def test_writes_stay_in_the_datacenter_if_only_connections_end(second) -> None:
    for address in ADDRESSES[1:]:
        second.core.connections.cut(second.core.pool("").link(address), "reset")

    assert not second.writes_far()


@pytest.mark.parametrize(("connect_s", "is_far"), [(0.35, False), (10.0, True)])
def test_writes_wait_for_a_slow_datacenter_until_it_is_silent(second, connect_s, is_far, monkeypatch) -> None:
    monkeypatch.setattr(InSecondDatacenter, "connect_s", connect_s)
    client = InSecondDatacenter(second.cluster, datacenter="dc2")
    client.cluster.run_for(0.2)

    assert client.writes_far() == is_far


def test_a_user_who_may_not_send_info_writes_in_the_own_datacenter(second) -> None:
    second.cluster.simulation.network.heal()
    second.until_over(second.ask("ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all", "-@dangerous"))
    client = InSecondDatacenter(second.cluster, datacenter="dc2", username="app", password="pw")
    client.cluster.simulation.isolate(["node1"])

    assert not client.writes_far()
    assert not client.core.directory.is_redis_cluster


def long_pipeline(client: Virtual, count: int = 100) -> tuple[Asked, Batch, Part]:
    """Send reads of one key, with a timeout of 3 s."""
    words, now = ("GET", "k"), client.timeline.now_s
    final = Asked(client.core, "", WHOLE, 0, b"", now, now + 3)
    batch = Batch(final, [(lookup(words), 0, packed(words))] * count)
    batch.send(client.core)
    (part,) = batch.parts
    return final, batch, part


def test_long_pipeline_has_a_connection_of_its_own_and_gives_it_back() -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    links = []
    for count in (64, 65, 65):
        final, batch, part = long_pipeline(client, count)
        links.append(part.link)
        assert client.until_over(final) == [[None] * count]
        for one in batch.alone:
            client.core.retire(one)

    assert [link.is_private for link in links] == [False, True, True]
    assert links[1] is links[2]


def test_pipeline_times_out_only_without_a_reply_to_any_of_its_parts() -> None:
    client, words = Virtual(SimulatedCluster(ADDRESSES)), ("GET", "k")
    final = Asked(client.core, "", WHOLE, 0, b"", client.timeline.now_s, client.timeline.now_s + 3)
    batch = Batch(final, [(lookup(words), 0, packed(words))] * 6)
    first, behind = Part(batch, range(4)), Part(batch, range(4, 6))

    for part in (first, first, first, first, behind):
        client.cluster.run_for(2)
        client.core.now = client.timeline.now_s
        part.done(b"large")
    client.cluster.run_for(2)
    assert not final.is_over
    client.cluster.run_for(1.5)

    assert final.outcome[:5] == [b"large"] * 5
    assert isinstance(final.outcome[5], ClientError)


@pytest.mark.parametrize("is_connected", [False, True])
def test_long_pipeline_of_reads_leaves_a_node_that_hangs(is_connected: bool) -> None:
    client = Virtual(SimulatedCluster(ADDRESSES))
    final, _, part = long_pipeline(client, 100 if is_connected else 1)
    node = part.link.node
    client.until_over(final)
    client.core.retire(part)
    client.cluster.pause(NAMES[ADDRESSES.index(node.address)])

    final, _, part = long_pipeline(client)

    assert part.link.node is node
    assert client.until_over(final) == [[None] * 100]
    client.cluster.run_for(2)
    assert node.silent is not None
