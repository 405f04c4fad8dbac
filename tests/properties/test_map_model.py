"""An exhaustive model of the cluster map with the replica states: does a move keep every quorum write?

It follows one range on three racks. `ReplicaState`, the cluster map, its changes and steps, and
`lacking_for_quorum` are the real code. The rest has the rules of `coordinator/moves/`,
`routing/joint_quorum.py`, `cluster/bootstrap/` and `repair/handoff.py`. Each node hears of a new ring at any
time. Any replica may be primary, and a write reaches only a majority. A node may be wiped, go back to a
backup, or be away and return.

Left out are votes, forced epochs, deletions, snapshots, cold starts and cuts of single links. Writes and
syncs are single steps, so none is unresolved (`test_failover_model.py`). Nodes know their peers' states at
once, always notice lost data, and agree on the ring within `timeouts.warm_up` if they are connected. LAGGING
only orders the primaries, so nothing here depends on it.

`MODEL_SIZE=3` searches two writes instead of one, and also replaces nodes of two racks together.
"""

import os
from collections import deque
from collections.abc import Collection, Iterator
from functools import cache
from itertools import combinations
from typing import Any, NamedTuple

import pytest
from attrs import frozen

from trio_dynomite.cluster.replica_state import ALL_SLOTS, RangeState, ReplicaState
from trio_dynomite.coordinator.routing.joint_quorum import lacking_for_quorum
from trio_dynomite.protocol.calls import Progress
from trio_dynomite.topology import changes, steps
from trio_dynomite.topology.cluster_map import OWNED, PREVIOUS, ClusterMap, Layout, Share, stretches

SIZE = int(os.environ.get("MODEL_SIZE", "2"))
STALE, ABSENT, UNCOPIED, DELETED, STUCK = (
    "a quorum read misses a write",
    "a write finds its key absent",
    "a node owns what it has not copied",
    "the last copy of a write is deleted",
    "the move cannot end",
)
COPY, LEAVE, PREVIOUS_OWNERS, GATE, SOURCE, RECOVER, LAST_COPY, HAND_OVER = (
    "a rack switches when its learners have copied",
    "quorums wait until most previous replicas have moved, and were read",
    "an initial sync reads the previous replicas",
    "no write runs on a MISSING range",
    "a MISSING range waits for a complete copy",
    "a node that has lost writes counts when it has read enough replicas",
    "a node that may have the last copy keeps its slots",
    "a previous owner deletes only what the replicas have",
)
Ring = frozenset[str]
"""The replicas of the range, which is slot 0."""
NOBODY: Ring = frozenset()
FIRST: Ring = frozenset({"a1", "b1", "c1"})
IN_SYNC = ReplicaState().completed()


def share(name: str, token: int = 16383) -> Share:
    return Share(name, ("dc", name[0]), 1, (token,), (token,), (token,))


THREE = ClusterMap(0, 1, True, ()).with_shares(map(share, FIRST))
REPLACING = changes.take_place(THREE, "a2", ("dc", "a"), "a1")
MAPS = {
    "stay": THREE,
    "replace": REPLACING,
    "add a rack": changes.join(THREE, "d1", ("dc", "d")),
    "remove a rack": changes.remove(THREE, ["a1"], whole_racks=True),
    "forget with an heir": THREE.with_shares([share("a1", 8191), share("a2")]),
    "forget a rack": THREE,
    "replace two": changes.take_place(REPLACING, "b2", ("dc", "b"), "b1"),
}


@cache
def ring_of(cluster_map: ClusterMap, layout: Layout = OWNED) -> Ring:
    parts = [
        part
        for rack in cluster_map.racks().values()
        for part in stretches(rack, layout, cluster_map.positions)
    ]
    return frozenset(name for slots, name in parts if 0 in slots)


@cache
def learners(cluster_map: ClusterMap) -> Ring:
    return frozenset(move.learner for move in cluster_map.moves() if 0 in move.slots)


@cache
def next_map(
    cluster_map: ClusterMap, reports: tuple[tuple[str, bool, bool, bool], ...], down: Ring
) -> ClusterMap | None:
    progress = {name: Progress(0, 0, False, full, copied, empty, "") for name, full, copied, empty in reports}
    return steps.next_step(cluster_map, progress, down).cluster_map


@cache
def forgetting(cluster_map: ClusterMap, running: Ring) -> ClusterMap:
    return (
        changes.lose(cluster_map, "a1", running)
        if changes.has_heirs(cluster_map, "a1")
        else changes.forget(cluster_map, ["a1"])
    )


def is_majority(found: Collection[str], ring: Ring) -> bool:
    return not lacking_for_quorum(ring, found, ring)


class Node(NamedTuple):
    name: str
    data: ReplicaState
    writes: frozenset[int] = frozenset()
    """Write 0 is older than the move and the backups."""
    holds: bool = False
    """As `DataRing.held`."""
    ring: Ring = FIRST
    joint_quorums: frozenset[Ring] = frozenset()
    serves: bool = True
    has_copied: bool = False
    has_read_previous_owners: bool = False

    @property
    def counts(self) -> bool:
        return self.serves and not self.data.no_quorum

    @property
    def has_left(self) -> bool:
        """As `ReplicaSet.has_left`."""
        return self.has_read_previous_owners or not self.joint_quorums

    def is_new(self, name: str) -> bool:
        return any(name not in joint for joint in self.joint_quorums)


def at_first(name: str) -> Node:
    return Node(name, IN_SYNC, frozenset([0] if name in FIRST else []), name in FIRST)


class State(NamedTuple):
    cluster_map: ClusterMap
    nodes: tuple[Node, ...]
    """The members."""
    rings: tuple[Ring, ...] = (FIRST,)
    written: int = 0
    away: str = ""
    dead: str = ""
    faults: frozenset[str] = frozenset()

    def with_node(self, node: Node, **fields: Any) -> State:
        node = node._replace(**fields)
        return self._replace(nodes=tuple([node if one.name == node.name else one for one in self.nodes]))

    def with_map(self, cluster_map: ClusterMap) -> State:
        members = tuple([one for one in self.nodes if cluster_map.share(one.name)])
        return self._replace(
            cluster_map=cluster_map,
            nodes=members,
            rings=tuple(dict.fromkeys([*self.rings, ring_of(cluster_map)])),
        )

    def up(self) -> list[Node]:
        return [one for one in self.nodes if one.name not in (self.away, self.dead)]

    def reached_by(self, node: Node) -> list[Node]:
        return [node] if node.name == self.away else self.up()

    def looked_back(self) -> State:
        """As `ReplicaSet._look_back`, as early as possible."""
        state = self
        for node in [one for one in self.nodes if one.joint_quorums]:
            synced = [one.name for one in self.nodes if one.ring == node.ring and one.data.is_complete]
            if not any(map(node.is_new, node.ring.difference(synced))) and node.has_left:
                state = state.with_node(node, joint_quorums=frozenset(), has_read_previous_owners=False)
        return state


def names(nodes: Collection[Node]) -> Ring:
    return frozenset([one.name for one in nodes])


def writes_of(nodes: Collection[Node]) -> frozenset[int]:
    return frozenset[int]().union(*[one.writes for one in nodes])


Events = Iterator[tuple[str, State]]


class AnomalyError(AssertionError):
    """A broken promise, and the shortest way to it."""


@frozen
class Model:
    scenario: str
    faults: str = ""
    """Each of "loss" and "absence" may happen once."""
    without: str = ""

    def explore(self) -> int:
        """Check all states, and return their number."""
        cluster_map = MAPS[self.scenario]
        start = State(cluster_map, tuple([at_first(one.name) for one in cluster_map.shares]))
        ways, queue = {start: "start"}, deque([start])
        while queue:
            state = queue.popleft()
            way, events = ways[state], list(self.progress(state))
            # No event of `progress` undoes another, so the move ends unless they run out before.
            if anomaly := self.anomaly(state) or ("" if events or may_rest(state) else STUCK):
                raise AnomalyError(f"{anomaly}: {way}")
            for event, after in [*events, *self.writes(state), *self.failures(state)]:
                known = len(ways)
                ways.setdefault(following := after.looked_back(), f"{way}; {event}")
                if len(ways) > known:
                    queue.append(following)
        return len(ways)

    def anomaly(self, state: State) -> str:
        if len(writes_of(state.nodes)) <= state.written:
            return DELETED
        for node in state.nodes:
            if (
                node.name in ring_of(state.cluster_map)
                and 0 not in node.writes
                and "loss" not in state.faults
            ):
                return UNCOPIED
            if self.may_write(node) and 0 not in node.writes:  # at DC_ONE, it needs no other node
                return ABSENT
            for group in self.quorums(state, node):
                if len(writes_of(group)) <= state.written:
                    return f"{STALE} at {' and '.join(sorted(names(group)))}"
        return ""

    def may_write(self, node: Node) -> bool:
        is_replica = node.serves and node.name in node.ring
        return is_replica and (node.data.of(ALL_SLOTS) is not RangeState.MISSING or self.without == GATE)

    def quorums(self, state: State, node: Node) -> list[tuple[Node, ...]]:
        """The smallest majorities with which a replica may read or write."""
        if node.name not in node.ring or not (node.has_left or self.without == LEAVE):
            return []
        able = [one for one in state.up() if one.counts and one.ring == node.ring and one.name in node.ring]
        return [group for group in combinations(able, len(node.ring) // 2 + 1) if node in group]

    def writes(self, state: State) -> Events:
        for primary in filter(self.may_write, state.up() if state.written < SIZE - 1 else ()):
            for group in self.quorums(state, primary):
                after = state._replace(written=state.written + 1)
                for node in group:
                    after = after.with_node(node, writes=node.writes | {after.written})
                yield f"write to {' and '.join(sorted(names(group)))}", after

    def failures(self, state: State) -> Events:
        if self.scenario.startswith("forget") and not state.dead:
            yield "a1 dies", state._replace(dead="a1")
        # A loss after a death makes two lost racks, which may lose writes (`docs/guarantees.md`).
        for fault in sorted({*self.faults.split()} - state.faults - ({"loss"} if state.dead else set())):
            after = state._replace(faults=state.faults | {fault})
            for node in state.up():
                if fault == "absence":
                    yield f"{node.name} is away", after._replace(away=node.name)
                    continue
                for how, old in ("wiped", Node(node.name, ReplicaState())), ("restored", at_first(node.name)):
                    # It starts with the ring of any node, and knows no former one.
                    for ring in dict.fromkeys([one.ring for one in state.up()]):
                        data = old.data.lacking(() if old.holds else ALL_SLOTS).lost_writes()
                        yield (
                            f"{node.name} is {how}",
                            after.with_node(old, data=data, ring=ring, serves=False),
                        )

    def progress(self, state: State) -> Events:
        yield from self.versions(state)
        for node in state.nodes:
            if node.name == state.away:
                yield f"{node.name} returns", state._replace(away="")
            if node.name != state.dead:
                for step in self.hear, self.copy, self.sync, self.hand_over:
                    yield from [event for event in step(state, node) if event[1] != state]

    def versions(self, state: State) -> Events:
        """As `Moves`, `LostNodes` and `LastCopy`."""
        cluster_map, ring, up = state.cluster_map, state.rings[-1], state.up()
        down, unsure = names(state.nodes) - names(up), ring - names([one for one in up if one.counts])
        is_safe = not is_majority(unsure, ring) or self.without == LAST_COPY
        if state.dead and is_safe and (changed := forgetting(cluster_map, names(up))) != cluster_map:
            yield "a1 is forgotten", state.with_map(changed)
        reports = []
        for node in [one for one in up if one.ring == ring]:
            is_full = node.counts and node.data.is_complete and node.has_left
            has_copied = (
                node.name not in learners(cluster_map)
                or (node.has_copied and is_safe)
                or self.without == COPY
            )
            reports.append((node.name, is_full, is_full and has_copied, not (node.holds or node.writes)))
        following = next_map(cluster_map, tuple(reports), down)
        if following and (is_safe or down.isdisjoint(ring - ring_of(following))):
            yield "a step" if ring_of(following) == ring else "a rack switches", state.with_map(following)

    def hear(self, state: State, node: Node) -> Events:
        """As `InitialSync.ring_changed` and `PreviousRing.of`."""
        for ring in state.rings[state.rings.index(node.ring) + 1 :] if node.name != state.away else ():
            missing = ALL_SLOTS if node.name in ring and not node.holds else ()
            data = node.data.ring_changed(missing, {0} if missing else set(), is_serving=node.serves)
            if missing and data.has_recovered:
                data = data.lost_writes().judged("it has got slots", will_count_soon=True)
            after = state.with_node(
                node,
                ring=ring,
                joint_quorums=node.joint_quorums | {node.ring},
                data=data,
                has_read_previous_owners=False,
            )
            yield f"{node.name} hears", after

    def copy(self, state: State, node: Node) -> Events:
        """A pass of a learner, or the first sync of a node that lacks the range."""
        is_learner = node.serves and node.name in learners(state.cluster_map)
        if not (is_learner or (node.name in node.ring and node.data.of(ALL_SLOTS) is RangeState.MISSING)):
            return
        for peer in [one for one in state.reached_by(node) if one.holds]:
            event, after = f"{node.name} copies {peer.name}", node._replace(writes=node.writes | peer.writes)
            if not is_learner:
                yield event, state.with_node(after, data=node.data.copied(ALL_SLOTS))
            elif peer.counts and peer.data.is_complete and peer.ring == node.ring and peer.name in node.ring:
                yield event, state.with_node(after, data=node.data.learning({0}), has_copied=True)

    def sync(self, state: State, node: Node) -> Events:
        """Read all holders that are connected. Then as `InitialSync`, `Obstacles` and `QuorumCheck`."""
        if node.name == state.away or (
            node.data.is_complete and node.has_left and not node.data.is_recovering
        ):
            return
        is_replica = node.name in node.ring
        holders = node.ring.union(*node.joint_quorums) if node.serves else names(state.nodes)
        holders |= ring_of(state.cluster_map, PREVIOUS) if node.data.is_recovering else NOBODY
        reads = is_replica or (node.data.is_recovering and node.name in ring_of(state.cluster_map, PREVIOUS))
        holders = (node.ring if self.without == PREVIOUS_OWNERS else holders) if reads else NOBODY
        read = [one for one in state.up() if one.name in holders]
        is_missing = is_replica and node.data.of(ALL_SLOTS) is RangeState.MISSING
        if any(one.ring != node.ring for one in read) or (is_missing and self.without != SOURCE):
            return
        data, members = node.data.completed(), names(state.nodes)
        if data.is_recovering:
            unsure = members - names(state.up()) | {node.name}
            rings = [one for one in (node.ring, ring_of(state.cluster_map, PREVIOUS)) if node.name in one]
            waits = any(is_majority(unsure, one) for one in rings) and self.without != RECOVER
            data = data if waits else data.recovered(with_loss=False)
            data = data.judged("it may have lost writes" if waits else None, will_count_soon=False)
        after = node._replace(data=data, writes=writes_of([node, *read]), holds=node.holds or is_replica)
        moved = [one.name for one in state.up() if one.ring == node.ring and (one.counts or one is node)]
        has_read = bool(node.joint_quorums) and all(
            is_majority(moved, one & members) for one in node.joint_quorums
        )
        yield f"{node.name} syncs", state.with_node(after, serves=True, has_read_previous_owners=has_read)

    def hand_over(self, state: State, node: Node) -> Events:
        if node.name in node.ring or node.data.learned or not (node.serves and node.data.is_complete):
            return
        replicas = [one for one in state.reached_by(node) if one.name in node.ring]
        ready = [one for one in replicas if one.serves and one.ring == node.ring and one.data.is_complete]
        event, after = f"{node.name} hands over", state.with_node(node, writes=frozenset(), holds=False)
        if self.without == HAND_OVER:
            yield event, after
        elif names(ready) == node.ring:
            yield event, after.with_node(ready[0], writes=ready[0].writes | node.writes)


def may_rest(state: State) -> bool:
    """Whether all is done, or the operator must decide since a dead node may have the last copy."""
    replicas = [one for one in state.up() if one.name in state.rings[-1]]
    if state.dead in state.rings[-1]:
        return any(one.data.is_recovering for one in replicas)
    return not state.cluster_map.is_moving and all(
        one.data.of(ALL_SLOTS) is RangeState.IN_SYNC for one in replicas
    )


MOVES = "replace", "add a rack", "remove a rack"
CASES = [(name, fault) for name in MOVES for fault in ("loss", "absence")]
CASES += [("stay", "loss absence"), ("forget with an heir", "loss"), ("forget a rack", "loss absence")]
CASES += [("replace two", "")] if SIZE > 2 else []


@pytest.mark.sampled
@pytest.mark.parametrize(("scenario", "faults"), CASES)
def test_a_move_keeps_all_writes_and_ends(scenario: str, faults: str) -> None:
    states = Model(scenario, faults).explore()
    print(f"{scenario}, {faults}: {states} states")
    assert states > 100


@pytest.mark.parametrize(
    ("scenario", "faults"),
    [
        ("forget with an heir", "absence"),
        ("remove a rack", "loss absence"),
        pytest.param("replace", "loss absence", marks=pytest.mark.thorough),
    ],
)
def test_a_move_keeps_a_write_whose_two_replicas_fail(scenario: str, faults: str) -> None:
    Model(scenario, faults).explore()


@pytest.mark.parametrize(
    ("model", "anomaly"),
    [
        (Model("replace", without=COPY), UNCOPIED),
        (Model("replace", without=LEAVE), STALE),
        (Model("replace", "absence", PREVIOUS_OWNERS), STALE),
        (Model("replace", "loss", GATE), ABSENT),
        (Model("forget a rack", "loss absence", SOURCE), ABSENT),
        (Model("stay", "loss absence", RECOVER), STALE),
        (Model("forget a rack", "loss", LAST_COPY), DELETED),
        (Model("remove a rack", "loss", HAND_OVER), DELETED),
    ],
    ids=lambda value: getattr(value, "without", ""),
)
def test_the_map_model_finds_an_anomaly_without_a_rule(model: Model, anomaly: str) -> None:
    with pytest.raises(AnomalyError, match=anomaly):
        model.explore()


@pytest.mark.parametrize(
    ("transition", "model", "anomaly"),
    [
        ("ring_changed", Model("replace", "loss"), ABSENT),
        ("lacking", Model("replace", "loss"), ABSENT),
        ("copied", Model("replace"), STUCK),
        ("completed", Model("replace"), STUCK),
        ("lost_writes", Model("stay", "loss absence"), STALE),
        ("judged", Model("stay", "loss absence"), STALE),
        ("recovered", Model("stay", "loss absence"), STUCK),
    ],
)
def test_the_map_model_finds_a_transition_that_does_nothing(
    transition: str, model: Model, anomaly: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ReplicaState, transition, lambda self, *arguments, **keywords: self)
    with pytest.raises(AnomalyError, match=anomaly):
        model.explore()
