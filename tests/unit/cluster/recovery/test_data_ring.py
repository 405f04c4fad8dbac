"""What a node knows about the ranges that it has, with forged data, peers and failures."""

from functools import partial

import pytest
from attrs import evolve

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.syncs import Syncs
from trio_dynomite.model import NodeState
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.stories.checker import Outcome, check

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("few_slots")]


def node(story: Outcome, name: str) -> SimNode:
    return story.stage.cluster._node(name)


def from_an_older_version(story: Outcome, names: str) -> Outcome:
    """The data of these stopped nodes do not say which ranges they have."""
    for name in names.split():
        node(story, name).coordinator.store.metadata.identity = b""
    return story


@pytest.mark.parametrize(
    ("edited", "expected"), [("a1 a2", "expect-info a1 state NORMAL"), ("a2 a1", "expect-waiting a1")]
)
def test_data_of_an_older_version_are_complete_unless_they_have_moved(edited: str, expected: str) -> None:
    story = from_an_older_version(check("kill; end", nodes="a1 a2"), "a1 a2")

    story.then(f"edit {edited}; start a1; wait 1; {expected}; settle")


def test_data_of_an_older_version_that_have_moved_in_part_wait_for_their_rack() -> None:
    story = from_an_older_version(check("wait 2; kill; end", nodes="a1 a2"), "a1 a2")

    story.then("edit a1 a2 a3; start a2 a3; wait 5; expect-waiting a2 a1 must answer; start a1; wait 4")
    story.then("expect-waiting a3 accept-loss")  # nothing shows that it had no other disk

    story.stage.cluster.admin("a3", "/api/accept-loss")

    story.then("expect-ready a1 a2 a3; settle")


@pytest.mark.thorough
def test_nodes_that_have_served_different_rings_vote_on_one() -> None:
    """So 0.3.0 leaves an edit for which only one node has restarted."""
    story = check("wait 2; edit a1 a2 b1 b2 c1 c2; kill a1; end")
    cluster = story.stage.cluster
    from_an_older_version(story, "a1").then("start a1; wait 5")

    assert len({cluster.info(name)["ring"] for name in cluster.running}) == 1
    story.then("read a1; settle")


def test_a_member_that_last_ran_an_old_release_counts_as_durable_until_it_says_otherwise() -> None:
    members = node(check("end", storage="memory", seeds="a1 b1 c1"), "a1").coordinator.cluster.members
    member = evolve(members.table.known["c1"], shard_port=9)
    members.table.known["c1"] = passed_on = evolve(member, is_durable=None, shard_port=0)
    assert members.stored.keeps_data("c1")

    members.exchanges.hear([evolve(member, incarnation=member.incarnation + 1)])
    members.exchanges.hear([passed_on])

    assert not members.stored.keeps_data("c1")
    assert members.table.known["c1"].shard_port == 9


@pytest.mark.thorough
def test_another_port_of_a_stopped_member_is_no_change_of_the_ring() -> None:
    story = check("kill b1 c1; end", seeds="a1 b1 c1")
    members = node(story, "a1").coordinator.cluster.members
    known = members.table.known["c1"]
    moved = evolve(known, shard_port=9, incarnation=known.incarnation + 1, state=NodeState.NORMAL)

    node(story, "a1").turn(partial(members.exchanges.hear, [moved]))

    story.then("start b1; wait 5; read b1")


@pytest.mark.parametrize("is_superseded", [False, True], ids=["new engine", "superseded files"])
def test_a_node_with_the_files_of_another_engine_waits_for_a_replica(
    is_superseded: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    story = check("kill; end", nodes="a1 b1")
    story.then("" if is_superseded else "change-storage a1 memory; start a1")
    store = node(story, "a1").coordinator.store
    store.start = store.start.beside("data holds other files", is_newer=is_superseded)
    if is_superseded:
        with monkeypatch.context() as patch:
            patch.setattr("trio_dynomite.testing.disk.Start", lambda: store.start)
            story.then("start a1")

    story.then("""
        wait 5
        expect-waiting a1 data holds other files, and no replica serves them
        start b1; expect-ready a1
    """)


@pytest.mark.parametrize(("cut", "copied"), [("isolate b1", 0), ("", 1)])
def test_unresolvable_peer_counts_as_without_data_unless_it_connects(
    cut: str, copied: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    story, connect = check("wait 1; end", storage="memory"), SimNode._connect
    story.stage.cluster.ask("a1", "SET key value")
    story.then(f"kill b1; {cut}")

    def find_no_host(caller: SimNode, peer: Peer, run_number: int) -> None:
        if caller.name != "b1":
            connect(caller, peer, run_number)
        elif caller.run_number == run_number:
            caller.turn(
                partial(
                    caller.coordinator.cluster.detector.connect_failed, peer, "", refused=False, unnamed=True
                )
            )
            caller._connect_later(peer, 0.1)

    monkeypatch.setattr(SimNode, "_connect", find_no_host)
    story.then("start b1; wait 5")

    coordinator = node(story, "b1").coordinator
    assert coordinator.own.state.name == "NORMAL"
    assert len(coordinator.store.records[coordinator.store.slot_of(b"key")]) == copied


def test_keys_are_listed_without_a_replica_that_is_catching_up(monkeypatch: pytest.MonkeyPatch) -> None:
    story = check("start; wait 1; isolate c1; wait 3; write a1 constant; wait 0.2; end", is_cold=True)
    cluster, slow, tick = story.stage.cluster, node(story, "c1").coordinator.cluster.syncs, Syncs.tick
    monkeypatch.setattr(Syncs, "tick", lambda syncs: None if syncs is slow else tick(syncs))
    for name in ("a1", "b1"):
        node(story, name).coordinator.roster.peers["c1"].hints.clear()

    story.then("heal; wait 3")

    assert cluster.ask("c1", "DBSIZE", level="DC_ONE") == 0
    assert cluster.ask("a1", "DBSIZE") == 16
    monkeypatch.undo()
    assert len(cluster.ask("c1", "KEYS *")) == 16
