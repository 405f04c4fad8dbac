"""Nodes whose files name only seeds stay one cluster and lose no quorum write, however they start.

They stop together, lose their data, and return at other addresses, which a second cluster with the same names
may take. Their snapshots or storage servers are emptied or go back to older copies, while their directories
stay. `START_SEEDS` and `SIM_FIRST` choose the seeds of a long search, and `START_STORAGE` one kind of
storage."""

import os
import random
from collections.abc import Callable
from functools import partial
from itertools import permutations

import pytest
from attrs import define, evolve, field

from tests.sim.old.joining import a_node, are_serving, nobody_yet
from trio_dynomite.admin.health import why_not_ready
from trio_dynomite.config.settings import Repair
from trio_dynomite.coordinator.requests.lanes import Lanes
from trio_dynomite.membership.stored import founders_of
from trio_dynomite.model import Level
from trio_dynomite.server.report.troubles import Troubles
from trio_dynomite.storage.start import BEHIND, COMPLETE, NOTE_S
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.disk import SimDirectory, SimDisk
from trio_dynomite.testing.server import SimServer
from trio_dynomite.testing.sim_node import SimNode
from trio_dynomite.testing.simulation import Simulation

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "1")), int(os.environ.get("START_SEEDS", "3"))
RACKS = "abc"
REQUESTS_S, HEALING_S = 0.25, 20.0
GAPS_S = [0.0, 0.05, 0.5, 2.0, 4.0, 7.0]
"""On both sides of the times for which nodes wait for callers and for seeds."""
MEMORY, DISK, SNAPSHOTS, SERVER, SYNCED_SERVER = "memory", "disk", "snapshots", "server", "synced server"
NOTED = {SNAPSHOTS: BEHIND, SERVER: BEHIND, SYNCED_SERVER: COMPLETE}
"""The kinds of storage beside which a directory can stay, with what a running node notes there."""


def rack_of(node: SimNode) -> str:
    return node.alias[0]


def host_of(node: SimNode) -> str:
    return node.settings.nodes[0].host


@define(eq=False, repr=False)
class Cluster:
    """The nodes of one cluster, and its clients."""

    simulation: Simulation
    rng: random.Random
    label: str
    storage: str
    nodes: list[SimNode] = field(factory=list)
    seeds: list[SimNode] = field(factory=list)
    listed: list[str] = field(factory=list)
    """The hosts of the seeds. All nodes share this list."""
    delay_s: float | None = None
    """After which the list follows a move; None if it never does."""
    places: set[tuple[str, str]] = field(factory=set)
    """The names and hosts that its nodes have had."""
    runs: set[int] = field(factory=set)
    written_s: dict[bytes, float] = field(factory=dict)
    acknowledged: dict[bytes, int] = field(factory=dict)
    may_lose: bool = False
    """Most replicas have lost their data, or may not know each other. That lasts until the cluster heals."""
    copies: dict[str, list[tuple[float, bytes]]] = field(factory=dict)
    """For each node, copies of its data, with their times."""
    started_s: dict[str, float] = field(factory=dict)
    everywhere: dict[bytes, int] = field(factory=dict)
    """The writes that were acknowledged at the last healing."""
    spared: str = ""
    """The racks whose nodes only stop in order."""
    behind: set[str] = field(factory=set)
    """The racks that may have lost writes since the last healing, as far as their nodes know."""
    has_gone_back: bool = False
    """Whether one of them has."""
    _coming: list[str] = field(factory=list)
    _value: int = 0

    def make(self, width: int, seeds: int, *, has_tokens: bool) -> None:
        for rack in RACKS:
            for at in range(width):
                name, tokens = f"{rack}{at + 1}", (15 + 32 * at,) if has_tokens else None
                own = evolve(
                    a_node(name, rack, tokens), host=f"{self.label}-{name}", joins=at > 0 and not tokens
                )
                node = self.simulation.add(own, self.listed, name=f"{self.label}.{name}")
                self.simulation.hosts[own.host] = node.name
                self.nodes.append(node)
                self.wipe(node)
        self.seeds = self.nodes[::width][:seeds]
        self.listed += map(host_of, self.seeds)

    @property
    def up(self) -> list[SimNode]:
        return [node for node in self.nodes if node.is_up]

    @property
    def down(self) -> list[SimNode]:
        return [node for node in self.nodes if not node.is_up]

    @property
    def has_disks(self) -> bool:
        return self.storage != MEMORY

    def wipe(self, node: SimNode) -> None:
        rng, self.copies[node.name] = random.Random(self.rng.random()), []
        node.disk = SimDisk(rng) if self.storage in (DISK, SNAPSHOTS) else None
        node.server = SimServer(self.simulation.timeline, rng) if SERVER in self.storage else None
        node.directory = SimDirectory(NOTED[self.storage]) if self.storage in NOTED else None

    def back_up(self) -> None:
        for node in self.up:
            if node.directory is not None and node.is_open and self.rng.random() < 0.5:
                copy = (node.server or node.disk).back_up()
                self.copies[node.name].append((self.simulation.timeline.now_s, copy))

    def go_back(self, node: SimNode, *, is_emptied: bool) -> None:
        """Replace a node's data by nothing or by a copy, but keep its directory."""
        if node.is_up and (node.server is None or self.rng.random() < 0.7):
            self.stop(node)
            self.simulation.run_for(0.01)  # its last requests reach the server
        self.note_loss(node)
        copies = [] if is_emptied else self.copies[node.name]
        time_s, copy = self.rng.choice(copies) if copies else (None, None)
        self.simulation.note(node.name)("GO BACK", to_s=time_s, runs=node.is_up)
        if node.is_up:
            node.replace_server(copy)
            self._on_started(node)
        else:
            (node.server or node.disk).restore(copy)
            node.directory.has_damaged |= node.server is None and copy is None

    def note_loss(self, node: SimNode) -> None:
        self.has_gone_back = True
        self.behind.add(rack_of(node))
        self.allow_for_losses()

    def allow_for_losses(self) -> None:
        """If most replicas are behind, they do not wait for the only one that has kept a recent write."""
        if self.has_gone_back and len(self.behind) > 1:
            self.may_lose, self.acknowledged = True, dict(self.everywhere)

    def start(self, node: SimNode) -> None:
        self.simulation.note(node.name)("START", host=host_of(node), seeds=self.listed)
        node.start()
        self._on_started(node)

    def _on_started(self, node: SimNode) -> None:
        self.started_s[node.name] = self.simulation.timeline.now_s
        self.places.add((node.alias, host_of(node)))
        self.runs.add(node.engine.roster.identity.run)
        node.engine.roster.identity.on_taken = partial(self.on_taken, node)

    def on_taken(self, node: SimNode, reason: str) -> None:
        raise AssertionError(f"ends: {node.name}: {reason}")

    def stop(self, node: SimNode) -> None:
        is_spared, was_serving = rack_of(node) in self.spared, node.is_serving
        is_orderly = node.directory is not None and (is_spared or self.rng.random() < 0.5)
        self.simulation.note(node.name)("STOP" if is_orderly else "KILL")
        if is_orderly:
            node.stop()
        else:
            self.simulation.crash(node.name, power=self.rng.random() < 0.3)
        if node.directory is None or node.directory.last is None:
            return
        if node.directory.last.state == BEHIND:
            self.behind.add(rack_of(node))
            self.allow_for_losses()
        elif not (is_orderly and was_serving):  # it notices no copy from after its last note
            until_s = self.simulation.timeline.now_s - NOTE_S if was_serving else self.started_s[node.name]
            self.copies[node.name] = [one for one in self.copies[node.name] if one[0] < until_s]

    def move(self, node: SimNode, host: str) -> None:
        leaves_void = self.rng.random() < 0.3
        self.simulation.note(node.name)("MOVE", host=host, leaves_void=leaves_void)
        self.simulation.move(node.name, host, leaves_void=leaves_void)
        if self.delay_s is not None and node in self.seeds:
            self._coming.append(host)
            self.simulation.timeline.after(self.delay_s, partial(self._follow, self.seeds.index(node)))

    def _follow(self, at: int) -> None:
        self.listed[at] = self._coming.pop(0)

    def lists(self, node: SimNode) -> bool:
        """Whether the list names a node's host, or is about to."""
        return host_of(node) in self.listed + self._coming

    def give_up_writes(self) -> None:
        self.may_lose = True
        self.acknowledged.clear()
        self.everywhere.clear()

    def send_requests(self) -> None:
        """Write and read through any serving nodes, from now on."""
        timeline, rng = self.simulation.timeline, self.rng
        timeline.after(REQUESTS_S, self.send_requests)
        if not (serving := [node for node in self.up if node.is_serving]):
            return
        # Writes to one key do not overlap, so the greater value is the later one.
        idle = [key for key, when_s in self.written_s.items() if timeline.now_s - when_s > 5.0]
        self._value += 1
        key = rng.choice(idle) if idle and rng.random() < 0.6 else f"{self.label}:{self._value}".encode()
        self.written_s[key] = timeline.now_s
        on_reply = partial(self._on_written, key, self._value, self.may_lose)
        request = [b"SET", key, b"%d" % self._value]
        self.simulation.call(rng.choice(serving).name, Level.DC_QUORUM, request, on_reply, Lanes())
        if keys := list(self.acknowledged):
            self.read(rng.choice(serving), rng.choice(keys), [])
            self.read(rng.choice(serving), rng.choice(keys[-4:]), [])

    def _on_written(self, key: bytes, value: int, may_be_lost: bool, reply: bytes) -> None:
        if not (reply.startswith(b"-") or may_be_lost or self.may_lose):
            self.acknowledged.pop(key, None)
            self.acknowledged[key] = value

    def read(self, node: SimNode, key: bytes, replies: list[bytes]) -> None:
        least = self.acknowledged[key]

        def check(reply: bytes) -> None:
            replies.append(reply)
            if not reply.startswith(b"-") and key in self.acknowledged:
                assert int(parsed(reply) or 0) >= least, f"lost: {node.name} has {reply!r} for {key!r}"

        self.simulation.call(node.name, Level.DC_QUORUM, [b"GET", key], check, Lanes())

    def why_apart(self) -> str:
        for node, other in permutations(self.up, 2):
            peer = node.engine.roster.peers.get(other.alias)
            if peer is None or not peer.is_up:
                return f"apart: {node.name} does not reach {other.name}"
        return ""

    def why_not_whole(self) -> str:
        places = {(node.alias, host_of(node)) for node in self.nodes}
        for node in self.nodes:
            if reason := why_not_ready(node.engine):
                return f"not ready: {node.name}: {reason}"
        for node in self.nodes:
            known = {(one.name, one.host) for one in node.engine.table.view.nodes.values()}
            if known != places:
                return f"split: {node.name} knows {sorted(known)}"
        if len({node.engine.roster.identity.cluster for node in self.nodes}) > 1:
            return "split: the ids differ"
        for node in self.nodes:
            # The other cluster may still call an address that was its own, which is worth a report.
            is_heir = not host_of(node).startswith(self.label) and self.label == "theirs"
            # So is a seed that has left its address before the cluster got its id.
            is_stale = not set(self.listed) <= set(map(host_of, self.nodes))
            expected = ["server_lost_data", "writes_unsaved", *["seeds_unmet"] * is_stale]
            found = [one for one in Troubles(node.front).look() if one.kind not in expected]
            if troubles := [one for one in found if not (is_heir and "they are two" in one.reason)]:
                return f"trouble: {node.name}: {troubles}"
        if any(node.engine.moves.is_busy for node in self.nodes):
            return "slots move"
        return "" if are_serving(self.simulation, *[node.name for node in self.nodes]) else "not in sync"

    def read_all(self) -> None:
        replies, keys = list[bytes](), list(self.acknowledged)
        for key in keys:
            self.read(self.rng.choice(self.nodes), key, replies)
        self.simulation.run_for(0.5)
        assert len(replies) == len(keys), "reads hang"
        assert not [reply for reply in replies if reply.startswith(b"-")]

    def assert_apart(self) -> None:
        for node in self.up:
            roster = node.engine.roster
            for peer in roster.peers.values():
                is_ours = (peer.name, peer.node.host) in self.places and peer.run in (0, *self.runs)
                assert is_ours, f"merged: {node.name} knows {peer.name} at {peer.node.host}"
            stored = (key for records in roster.store.records for key, _ in records.items())
            keys = stored if node.server is None else node.server.held
            assert all(key in self.written_s for key in keys), f"merged: {node.name} has foreign keys"


@define(eq=False, repr=False)
class Story:
    """Faults of the first cluster, within the limits that the docs state."""

    simulation: Simulation
    rng: random.Random
    ours: Cluster
    theirs: Cluster | None = None
    losing_rack: str = ""
    """One replica may lose its data between two healings."""
    empty: list[SimNode] = field(factory=list)
    """The nodes that have lost their data since the last healing."""
    hosts: int = 0

    @property
    def clusters(self) -> list[Cluster]:
        return [self.ours] if self.theirs is None else [self.ours, self.theirs]

    def wait(self, seconds: float) -> None:
        self.ours.back_up()
        self.simulation.run_for(seconds)
        for cluster in self.clusters:
            cluster.assert_apart()

    def some(self, nodes: list[SimNode]) -> list[SimNode]:
        return self.rng.sample(nodes, self.rng.randint(1, len(nodes))) if nodes else []

    def new_host(self) -> str:
        self.hosts += 1
        return f"host{self.hosts}"

    @property
    def lists_theirs(self) -> bool:
        """Whether our seeds lead to the other cluster, which an empty node may then join."""
        return self.theirs is not None and any(map(self.ours.lists, self.theirs.nodes))

    def may_leave(self, node: SimNode) -> bool:
        """Whether a list that never changes names another node, too."""
        others = [host_of(one) for one in self.ours.nodes if one is not node]
        return self.ours.delay_s is not None or any(host in self.ours.listed for host in others)

    def would_have_most_seeds(self, node: SimNode, host: str) -> bool:
        """Whether a node's rack would, if it had this host. When wiped, it would pass for the cluster."""
        ours = self.ours
        mates = [host_of(one) for one in ours.nodes if one is not node and rack_of(one) == rack_of(node)]
        return 2 * len({host, *mates}.intersection(ours.listed)) > len(ours.listed)

    def stop(self, nodes: list[SimNode]) -> None:
        ours = self.ours
        for node in nodes:
            ours.stop(node)
            if not ours.has_disks:
                self.empty.append(node)
        if len(set(map(rack_of, self.empty))) > 1:
            ours.give_up_writes()

    def wipe(self) -> None:
        ours = self.ours
        for node in self.some([node for node in ours.nodes if rack_of(node) == self.losing_rack]):
            if not self.lists_theirs:
                self.stop([node] if node.is_up else [])
                self.simulation.note(node.name)("WIPE")
                ours.wipe(node)
                ours.note_loss(node)
                self.empty.append(node)

    def go_back(self) -> None:
        ours = self.ours
        for node in self.some([node for node in ours.nodes if rack_of(node) == self.losing_rack]):
            self.lose_data(node, is_emptied=self.rng.random() < 0.3)

    def lose_data(self, node: SimNode, *, is_emptied: bool) -> None:
        """Without the id of its cluster, a node is then like a wiped one."""
        members = node.directory.members
        if not (members and founders_of(members, node.settings.cluster.name)):
            if self.lists_theirs:
                return
            self.empty.append(node)
        self.ours.go_back(node, is_emptied=is_emptied)

    def empty_most(self) -> None:
        """Empty two racks. They must wait for the third, which has all writes from before this storm."""
        ours = self.ours
        racks = self.losing_rack, self.rng.choice(RACKS.replace(self.losing_rack, ""))
        for node in ours.nodes:
            if rack_of(node) in racks:
                self.lose_data(node, is_emptied=True)

    def move(self) -> None:
        ours = self.ours
        if len(ours.down) > 1 and self.rng.random() < 0.5:
            one, other = self.rng.sample(ours.down, 2)
            hosts = host_of(one), host_of(other)
            if self.would_have_most_seeds(one, hosts[1]) or self.would_have_most_seeds(other, hosts[0]):
                return
            ours.move(one, hosts[1])
            ours.move(other, hosts[0])
            return
        for node in self.some(ours.down):
            if self.may_leave(node):
                ours.move(node, self.new_host())

    def cut(self) -> None:
        self.simulation.network.heal()
        node = self.rng.choice(self.ours.nodes)
        rack = [one for one in self.ours.nodes if rack_of(one) == rack_of(node)]
        names = [one.name for one in self.rng.choice([[], [node], [node], rack])]
        self.simulation.note("all")("CUT", names=names)
        self.simulation.isolate(names)

    def give_address_away(self) -> None:
        """Give the address of a stopped node to a node of a second cluster, which may be new."""
        ours, rng = self.ours, self.rng
        is_safe = ours.has_disks and not self.empty
        stopped = [node for node in ours.down if self.may_leave(node)]
        stopped = [node for node in stopped if is_safe or not ours.lists(node)]
        if self.theirs is not None or not stopped:
            return
        self.theirs = theirs = Cluster(self.simulation, rng, "theirs", ours.storage, delay_s=0.0)
        theirs.make(1, rng.choice([2, 3]), has_tokens=rng.random() < 0.5)
        theirs.give_up_writes()
        theirs.send_requests()
        node, heir = rng.choice(stopped), rng.choice(theirs.nodes)
        host = host_of(node)
        # A new node with both the name and the address of a stopped one can be taken for it.
        if (heir.alias, host) in ours.places or rng.random() < 0.2:
            self.start(theirs, theirs.nodes, GAPS_S[:2])
            self.wait(8.0)
            theirs.stop(heir)
        ours.move(node, self.new_host())
        theirs.move(heir, host)
        self.wait(0.0)
        others = self.some([one for one in theirs.down if one is not heir])
        self.start(theirs, [heir, *others], GAPS_S[:3])

    def start(self, cluster: Cluster, nodes: list[SimNode], gaps_s: list[float] = GAPS_S) -> None:
        for node in self.rng.sample(nodes, len(nodes)):
            cluster.start(node)
            self.wait(self.rng.choice(gaps_s))

    def step(self) -> None:
        ours, rng, chance = self.ours, self.rng, self.rng.random()
        if chance < 0.3:
            self.start(ours, self.some(ours.down))
        elif chance < 0.42:
            self.stop(self.some(ours.up)[:2])
        elif chance < 0.55:
            rng.choice([self.wipe, self.go_back] if ours.storage in NOTED else [self.wipe])()
        elif chance < 0.75:
            self.move()
        elif chance < 0.87:
            self.cut()
        else:
            self.give_address_away()
        self.wait(rng.choice(GAPS_S[:4]))

    def let_a_rack_lag(self) -> None:
        """Let the last writes reach only the rack that will lose them, and one other."""
        ours, others = self.ours, RACKS.replace(self.losing_rack, "")
        ours.spared = self.rng.choice(["", others, others])
        lagging = self.rng.choice(others)
        self.stop([node for node in ours.up if rack_of(node) == lagging])
        self.wait(self.rng.choice(GAPS_S[2:4]))

    def storm(self) -> None:
        ours, rng = self.ours, self.rng
        self.losing_rack = rng.choice(RACKS)
        if ours.storage in NOTED:
            self.let_a_rack_lag()
        is_full_stop = rng.random() < (0.6 if ours.has_disks else 0.2)
        self.stop(ours.up if is_full_stop else self.some(ours.up)[:2])
        if ours.storage in NOTED:
            rng.choice([self.go_back, self.go_back, self.go_back, self.empty_most])()
        for fault in (self.wipe, self.move, self.move, self.cut):
            if rng.random() < 0.4:
                fault()
        for _ in range(rng.randrange(1, 8)):
            self.step()
        late = rng.choice(ours.seeds)
        self.start(ours, [node for node in ours.down if node is not late])
        if not late.is_up:
            self.meet_without_a_seed()
        self.heal()

    def meet_without_a_seed(self) -> None:
        """One live seed is enough for the running nodes to find each other."""
        ours, simulation = self.ours, self.simulation
        simulation.note("all")("CUT", names=[])
        simulation.network.heal()
        self.wait(ours.delay_s or 0.0)
        if any(host_of(node) in ours.listed for node in ours.up):
            self.wait_for(ours.why_apart)

    def wait_for(self, why_not: Callable[[], str]) -> None:
        end_s = self.simulation.timeline.now_s + HEALING_S
        while reason := why_not():
            assert self.simulation.timeline.now_s < end_s, reason
            self.wait(0.5)

    def heal(self) -> None:
        simulation = self.simulation
        simulation.note("all")("HEAL")
        simulation.network.heal()
        for cluster in self.clusters:
            self.start(cluster, cluster.down, GAPS_S[:2])
        for cluster in self.clusters:
            self.wait_for(cluster.why_not_whole)
        self.empty.clear()
        for cluster in self.clusters:
            cluster.may_lose = cluster.has_gone_back = False
            cluster.behind.clear()
            cluster.everywhere = dict(cluster.acknowledged)
            cluster.read_all()


@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_starts_keep_one_cluster_and_its_writes(seed: int) -> None:
    rng, simulation = random.Random(seed), nobody_yet(seed)
    repair = Repair(interval=rng.choice([0, 0, 1.0]), tombstone_grace=1.0)
    simulation.settings = evolve(simulation.settings, repair=repair)
    width, seeds, has_tokens = rng.choice([1, 1, 1, 2]), rng.choice([2, 3]), rng.random() < 0.5
    storage, delay_s = rng.choice([MEMORY, MEMORY, DISK, DISK, *NOTED]), rng.choice([None, None, 1.0, 5.0])
    storage = os.environ.get("START_STORAGE", storage)
    ours = Cluster(simulation, rng, "ours", storage, delay_s=delay_s)
    ours.make(width, seeds, has_tokens=has_tokens)
    simulation.note("all")("LAYOUT", width=width, tokens=has_tokens, storage=storage, delay_s=delay_s)
    story = Story(simulation, rng, ours)
    ours.may_lose = not ours.has_disks  # a node in memory that reaches no seed is a quorum
    ours.send_requests()
    try:
        story.start(ours, ours.nodes, GAPS_S if rng.random() < 0.3 else GAPS_S[:2])
        story.heal()
        story.wait(rng.choice([1.0, 5.0, 5.0]))  # the cluster gets its id meanwhile, or not yet
        for _ in range(2):
            story.storm()
    finally:
        print(*simulation.notes, sep="\n")
