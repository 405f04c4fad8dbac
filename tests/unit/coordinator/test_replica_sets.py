"""Replica sets: who leads, who serves, which levels can be reached, as peers come and go."""

from random import Random

import pytest
from attrs import define, field

from tests.serving import serve_at_once
from tests.unit.cluster.peer_subject import open_link
from tests.unit.coordinator.alone import build_alone
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.routing.levels import UNREACHABLE, VERIFIED
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.messages import Accepts, Report
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.sim_node import EPOCH_MS
from trio_dynomite.topology.partitioner import redis_slot

ME, SECOND, THIRD = "d1r1n1", "d1r2n1", "d1r3n1"


class Silence:
    """A pipe that nobody reads."""

    unsent = 0
    room_made = 0

    def write(self, data: bytes) -> None: ...
    def close(self, reason: str = "") -> None: ...
    def close_when_sent(self) -> None: ...
    def hold(self, held: bool) -> None: ...


@define
class Cluster:
    """The first node of a cluster of three racks, which are all up at first."""

    coordinator: Coordinator = field(init=False)
    racks: tuple[list[int], ...] = ([1, 1, 1],)

    def __attrs_post_init__(self) -> None:
        self.coordinator = build_alone(
            layout(*self.racks), ME, EPOCH_MS, lambda event, **facts: None, Random(1)
        )
        self.coordinator.begin(EPOCH_MS, 100.0)
        serve_at_once(self.coordinator)
        for name in self.coordinator.roster.peers:
            self.up(name)
        self.agree()

    def peer(self, name: str) -> Peer:
        return self.coordinator.roster.peers[name]

    def up(self, name: str, state: NodeState = NodeState.NORMAL) -> None:
        peer = self.peer(name)
        peer.presence.liveness = Liveness.UP
        peer.reported.take_state(state)
        peer.link = open_link(self.coordinator, peer, Silence())
        self.coordinator.failover.replica_sets_changed()

    def away(self, name: str, liveness: Liveness) -> None:
        peer = self.peer(name)
        peer.presence.liveness, peer.link = liveness, None
        self.coordinator.failover.replica_sets_changed()

    def agree(self, *names: str) -> None:
        """These peers' word is fresh, and they agree with all that we think."""
        for name in names or self.coordinator.roster.peers:
            peer = self.peer(name)
            peer.sync.synced, peer.lease.is_valid, peer.lease.leased_s = (
                True,
                True,
                self.coordinator.turn.mono_s,
            )
            peer.sync.agreed = frozenset(range(len(self.coordinator.table.replica_sets)))
        self.coordinator.failover.synced()


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


def test_every_rack_is_primary_for_its_share(cluster: Cluster) -> None:
    leaders = {replica_set.placement.all[0] for replica_set in cluster.coordinator.table.replica_sets}

    assert leaders == {ME, SECOND, THIRD}
    for replica_set in cluster.coordinator.table.replica_sets:
        first = replica_set.placement.all[0]
        assert (replica_set.is_primary, replica_set.primary_name) == (
            first == ME,
            "" if first == ME else first,
        )


def test_disconnected_primary_is_not_replaced_before_it_is_down(cluster: Cluster) -> None:
    replica_set = next(
        replica_set
        for replica_set in cluster.coordinator.table.replica_sets
        if replica_set.placement.all[0] == SECOND
    )
    cluster.away(SECOND, Liveness.LIMBO)

    assert replica_set.primary is cluster.peer(SECOND)
    assert not replica_set.is_primary


def test_next_replica_replaces_a_down_primary(cluster: Cluster) -> None:
    for replica_set in cluster.coordinator.table.replica_sets:
        first, second = replica_set.placement.all[:2]
        if first == ME:
            continue
        cluster.away(first, Liveness.DOWN)
        assert replica_set.primary_name == ("" if second == ME else second)
        assert replica_set.is_primary is (second == ME)
        cluster.up(first)
        assert replica_set.primary_name == first


@pytest.mark.parametrize("state", [NodeState.JOINING, NodeState.STANDBY, NodeState.UNKNOWN])
def test_only_normal_nodes_are_primary_or_serve(cluster: Cluster, state: NodeState) -> None:
    cluster.up(SECOND, state)

    for replica_set in cluster.coordinator.table.replica_sets:
        assert replica_set.primary_name != SECOND
        assert cluster.peer(SECOND) not in replica_set.readers()
        assert cluster.peer(SECOND) in replica_set.copies


def test_node_in_standby_is_no_primary_and_serves_no_reads(cluster: Cluster) -> None:
    cluster.coordinator.failover.set_state(NodeState.STANDBY)

    assert not any(
        replica_set.is_primary or replica_set.serves or replica_set.is_ready
        for replica_set in cluster.coordinator.table.replica_sets
    )


def test_a_primary_is_ready_once_a_majority_agrees(cluster: Cluster) -> None:
    cluster.away(THIRD, Liveness.DOWN)
    cluster.up(THIRD)
    led = [replica_set for replica_set in cluster.coordinator.table.replica_sets if replica_set.is_primary]
    for peer in cluster.coordinator.roster.peers.values():
        peer.sync.unsync()
    cluster.coordinator.failover.synced()
    assert not any(replica_set.is_ready for replica_set in led)
    cluster.agree(SECOND)

    assert all(replica_set.is_ready for replica_set in led)


def test_a_primary_whose_replicas_disagree_is_not_ready(cluster: Cluster) -> None:
    for peer in cluster.coordinator.roster.peers.values():
        peer.sync.agreed = frozenset()
    cluster.coordinator.failover.synced()

    assert not any(replica_set.is_ready for replica_set in cluster.coordinator.table.replica_sets)


def report_view(cluster: Cluster, view_number: int, accepts: Accepts) -> None:
    """All peers, which were read in their view 5, report another one."""
    coordinator = cluster.coordinator
    for peer in coordinator.roster.peers.values():
        peer.sync.view_number, peer.reported.ring_digest = 5, coordinator.own.ring.digest
        report = Report(NodeState.NORMAL, EPOCH_MS, view_number, peer.reported.ring_digest, has_all_data=True)
        coordinator.cluster.heartbeats.hear(peer, peer.identity.run, report, accepts)


@pytest.mark.parametrize(("since", "is_ready"), [(4, True), (5, True), (7, False), (None, False)])
def test_primary_stays_ready_only_if_replicas_have_accepted_it_ever_since_the_sync(
    cluster: Cluster, since: int | None, is_ready: bool
) -> None:
    (replica_set,) = [one for one in cluster.coordinator.table.replica_sets if one.is_primary]
    report_view(cluster, 7, () if since is None else ((replica_set.number, since),))

    assert replica_set.is_ready is is_ready


def test_agreement_that_has_outlasted_one_view_ends_with_a_later_one_for_good(cluster: Cluster) -> None:
    (replica_set,) = [one for one in cluster.coordinator.table.replica_sets if one.is_primary]
    report_view(cluster, 6, ((replica_set.number, 5),))
    report_view(cluster, 7, ())
    report_view(cluster, 6, ((replica_set.number, 5),))  # late, on the other connection

    assert not replica_set.is_ready


@pytest.mark.parametrize(("run", "state"), [(1, NodeState.NORMAL), (2, NodeState.WRITES_ONLY)])
def test_report_with_an_earlier_time_counts_only_after_a_restart(cluster: Cluster, run, state) -> None:
    peer, hear = cluster.coordinator.roster.peers[SECOND], cluster.coordinator.cluster.heartbeats.hear
    hear(
        peer,
        1,
        Report(NodeState.NORMAL, EPOCH_MS, 5, peer.reported.ring_digest, has_all_data=True, steady_ms=9),
    )
    hear(
        peer,
        run,
        Report(NodeState.WRITES_ONLY, EPOCH_MS, 4, peer.reported.ring_digest, has_all_data=True, steady_ms=8),
    )

    assert peer.reported.state is state


def test_new_primary_waits_for_a_sync_only_on_the_replica_sets_that_it_takes_over(cluster: Cluster) -> None:
    cluster.away(THIRD, Liveness.DOWN)
    led = [replica_set for replica_set in cluster.coordinator.table.replica_sets if replica_set.is_primary]

    assert {one.placement.all[0]: one.is_ready for one in led} == {ME: True, THIRD: False}


def test_replica_names_the_view_since_which_it_accepts_a_primary_again(cluster: Cluster) -> None:
    coordinator = cluster.coordinator
    ((number, _),) = coordinator.failover.accepts(cluster.peer(THIRD))
    of_second = coordinator.failover.accepts(cluster.peer(SECOND))
    cluster.away(THIRD, Liveness.DOWN)
    assert not coordinator.failover.accepts(cluster.peer(THIRD))
    cluster.up(THIRD)

    assert coordinator.failover.accepts(cluster.peer(THIRD)) == ((number, coordinator.own.view_number),)
    assert coordinator.failover.accepts(cluster.peer(SECOND)) == of_second


def test_primary_that_is_ready_at_once_counts_no_frame_of_its_predecessor(cluster: Cluster) -> None:
    cluster.away(THIRD, Liveness.DOWN)
    taken = [one for one in cluster.coordinator.table.replica_sets if one.primary_name == SECOND]
    view_number = cluster.coordinator.own.view_number
    cluster.away(SECOND, Liveness.DOWN)

    assert {(one.is_ready, one.succession.counts(view_number, None, is_primary=True)) for one in taken} == {
        (True, False)
    }


def test_node_whose_peers_are_down_serves_only_dc_one(cluster: Cluster) -> None:
    cluster.away(SECOND, Liveness.DOWN)
    cluster.away(THIRD, Liveness.DOWN)

    for replica_set in cluster.coordinator.table.replica_sets:
        assert replica_set.is_ready
        assert replica_set.acks == [0, UNREACHABLE, UNREACHABLE, UNREACHABLE]
        assert replica_set.write_shortfall[Level.DC_ONE] is None
        assert replica_set.read_shortfall[Level.DC_QUORUM] == "DC_QUORUM needs 2 replicas in dc1, 1 alive"


@pytest.mark.parametrize(
    ("lost", "acks"), [((), [0, 1, VERIFIED, VERIFIED]), ((THIRD,), [0, 1, VERIFIED, VERIFIED])]
)
def test_write_waits_for_the_replicas_of_its_level(
    cluster: Cluster, lost: tuple[str, ...], acks: list[int]
) -> None:
    for name in lost:
        cluster.away(name, Liveness.DOWN)

    assert all(one.acks == [0, 1, VERIFIED, VERIFIED] for one in cluster.coordinator.table.replica_sets)


def test_syncing_replica_counts_for_writes_and_not_for_reads(cluster: Cluster) -> None:
    cluster.away(SECOND, Liveness.DOWN)
    cluster.up(THIRD, NodeState.JOINING)

    for replica_set in cluster.coordinator.table.replica_sets:
        assert replica_set.write_shortfall[Level.DC_QUORUM] is None
        assert replica_set.read_shortfall[Level.DC_QUORUM] is not None


def test_view_number_grows_only_with_a_change_of_primary(cluster: Cluster) -> None:
    before = cluster.coordinator.own.view_number
    cluster.coordinator.failover.replica_sets_changed()
    cluster.away(SECOND, Liveness.LIMBO)
    assert cluster.coordinator.own.view_number == before
    cluster.away(SECOND, Liveness.DOWN)

    assert cluster.coordinator.own.view_number == before + 1
    assert not any(peer.sync.synced for peer in cluster.coordinator.roster.peers.values()), (
        "all have to agree anew"
    )


@pytest.mark.slow
@pytest.mark.parametrize("key", [b"k", b"", b"{tag}k", b"k{tag}", b"{}k", b"{", b"\xff" * 50])
def test_locating_a_key_gives_the_keyspace_its_slot(cluster: Cluster, key: bytes) -> None:
    table, keyspace = cluster.coordinator.table, cluster.coordinator.keyspace

    assert table.locate(key) is table.of_key(key) is table.of_position(redis_slot(key))
    assert (keyspace.key, keyspace.slot) == (key, redis_slot(key))


def test_remote_datacenter_has_its_own_primary_order() -> None:
    cluster = Cluster(racks=([1, 1], [1, 1, 1]))
    cluster.agree()
    for replica_set in cluster.coordinator.table.replica_sets:
        assert replica_set.primary_name in ("", "d1r2n1")
        assert len(replica_set.remote["dc2"]) == 3
        assert len(list(replica_set.everywhere())) == 4
    for name in ("d2r1n1", "d2r2n1"):
        cluster.away(name, Liveness.DOWN)

    for replica_set in cluster.coordinator.table.replica_sets:
        assert replica_set.write_shortfall[: Level.DC_EACH_SAFE_QUORUM] == [None] * 3
        assert replica_set.write_shortfall[Level.DC_EACH_SAFE_QUORUM] is not None
