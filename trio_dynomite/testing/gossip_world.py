"""Simulate the gossip of many nodes in virtual time, over a network with losses and partitions.

Only the code of `membership/` runs here, without coordinators. All random choices come from one seed, so that
a run can be repeated exactly. Datagrams are delayed, may be lost, and arrive in any order. After a pause, a
node receives the datagrams that its socket buffered.
"""

import random
from collections.abc import Iterable

from attrs import define, field

from trio_dynomite.coordinator.ticker import BEAT_S
from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.membership.gossip import Gossip, make_gossip
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.messages import Address
from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.model import NodeState
from trio_dynomite.testing.alarm import SimAlarm
from trio_dynomite.testing.network import Timeline

EPOCH_MS = 1_700_000_000_000
"""The wall clock at the start of virtual time."""
BACKLOG_MAX = 300
"""The most datagrams that the socket of a paused node buffers."""
DELAY_S = (0.0002, 0.002)


@define(eq=False)
class GossipNode:
    """A simulated node."""

    name: str
    gossip: Gossip
    alarm: SimAlarm
    """The alarm for its next tick."""
    ticked_s: float = 0.0
    is_running: bool = True
    paused_until_s: float = 0.0
    backlog: list[tuple[Address, bytes]] = field(factory=list)


@define(eq=False)
class GossipWorld:
    """The nodes, their network, and their events."""

    seed: int = 0
    loss: float = 0.0
    settings: GossipSettings = field(factory=GossipSettings)
    nodes: dict[str, GossipNode] = field(factory=dict)
    cuts: set[tuple[str, str]] = field(factory=set)
    """Pairs (from, to) whose datagrams are dropped."""
    deaf: set[str] = field(factory=set)
    """Nodes that can send but not receive."""
    reports: list[tuple[float, str, Event]] = field(factory=list)
    """Events as (time, node, event)."""
    longest: int = 0
    """The length of the longest datagram so far."""
    rng: random.Random = field(init=False)
    timeline: Timeline = field(init=False)
    _at: dict[Address, GossipNode] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self.rng = random.Random(self.seed)
        self.timeline = Timeline(self.rng)

    @property
    def now_s(self) -> float:
        """The virtual time."""
        return self.timeline.now_s

    # Nodes

    def member(self, number: int, *, incarnation: int | None = None) -> Member:
        """The `number`th node as a member."""
        born = EPOCH_MS + int(self.now_s * 1000) if incarnation is None else incarnation
        return Member(
            name=f"node{number}",
            datacenter="dc1",
            rack=f"rack{number % 3}",
            tokens=(number,),
            host=f"10.0.{number >> 8}.{number & 255}",
            client_port=8102,
            peer_port=8101,
            admin_port=22222,
            incarnation=born,
            state=NodeState.NORMAL,
        )

    def populate(self, count: int) -> None:
        """Start `count` nodes that know each other."""
        members = [self.member(number) for number in range(count)]
        for member in members:
            self.start(member, members)

    def start(
        self,
        me: Member,
        others: Iterable[Member] = (),
        seeds: Iterable[Address] = (),
        label: str = "",
    ) -> GossipNode:
        """Start or restart a node that knows `others`, or only the addresses in `contacts`.

        `label` is its name in the simulation, for tests in which two nodes claim the same name."""
        known = [member for member in others if member.name != me.name]
        rng = random.Random(self.rng.getrandbits(64))
        gossip = make_gossip(me, known, self.settings, ("world", "slots"), rng, self.now_s)
        gossip.seeds = tuple(seeds)
        alarm = SimAlarm(self.timeline, lambda _: self._tick(node))
        node = GossipNode(label or me.name, gossip, alarm)
        self.nodes[node.name] = self._at[me.host, me.peer_port] = node
        alarm.set(self.now_s + self.rng.uniform(0, BEAT_S))
        return node

    def kill(self, name: str) -> None:
        """Stop a node without notice, as in a power failure."""
        self.nodes[name].is_running = False

    def restart(self, name: str) -> GossipNode:
        """Restart a node. It knows the others from the configuration."""
        number = int(name.removeprefix("node"))
        known = [self.member(int(other.removeprefix("node")), incarnation=0) for other in self.nodes]
        return self.start(self.member(number), known)

    def leave(self, name: str) -> None:
        """Stop a node in order: it announces that it leaves."""
        node = self.nodes[name]
        node.gossip.leave(self.now_s)
        self._flush(node)
        self.timeline.after(0.3, lambda: self.kill(name))

    def pause(self, name: str, for_s: float) -> None:
        """Pause a node for some seconds, without its knowledge."""
        self.nodes[name].paused_until_s = self.now_s + for_s

    # Network

    def cut(self, ones: Iterable[str], others: Iterable[str], *, both_ways: bool = True) -> None:
        """Drop all datagrams between two groups of nodes."""
        far = list(others)
        for one in ones:
            for other in far:
                self.cuts.add((one, other))
                if both_ways:
                    self.cuts.add((other, one))

    def heal(self) -> None:
        """Undo every cut."""
        self.cuts.clear()
        self.deaf.clear()

    def _send(self, sender: GossipNode, address: Address, data: bytes) -> None:
        self.longest = max(self.longest, len(data))
        node = self._at.get(address)
        if node is None or node.name in self.deaf or (sender.name, node.name) in self.cuts:
            return
        if self.loss and self.rng.random() < self.loss:
            return
        me = sender.gossip.table.my
        source = me.host, me.peer_port
        self.timeline.after(self.rng.uniform(*DELAY_S), lambda: self._arrive(node, source, data))

    def _arrive(self, node: GossipNode, source: Address, data: bytes) -> None:
        if not node.is_running:
            return
        if self.now_s < node.paused_until_s:
            if len(node.backlog) < BACKLOG_MAX:
                node.backlog.append((source, data))
            return
        node.gossip.receive(data, source, self.now_s)
        self._flush(node)

    # Time

    def run_for(self, duration_s: float) -> None:
        """Advance virtual time."""
        self.timeline.run_until(self.now_s + duration_s)

    def _tick(self, node: GossipNode) -> None:
        if not node.is_running:
            return
        if self.now_s < node.paused_until_s:
            node.alarm.set(node.paused_until_s)
            return
        node.ticked_s = self.now_s
        backlog, node.backlog = node.backlog, []
        for source, data in backlog:
            node.gossip.receive(data, source, self.now_s)
        node.gossip.tick(self.now_s)
        self._flush(node)

    def _flush(self, node: GossipNode) -> None:
        for event in node.gossip.take_events():
            self.reports.append((self.now_s, node.name, event))
        for address, data in node.gossip.take_datagrams():
            self._send(node, address, data)
        node.alarm.set(max(node.gossip.due_s, node.ticked_s + BEAT_S))

    # Observation

    @property
    def running(self) -> list[GossipNode]:
        """The running nodes."""
        return [node for node in self.nodes.values() if node.is_running]

    def statuses(self, about: str) -> dict[str, Status | None]:
        """The status of member `about` in the view of every running node."""
        found = {node.name: node.gossip.table.get(about) for node in self.running}
        return {name: None if member is None else member.status for name, member in found.items()}

    def views_agree(self) -> bool:
        """Whether all running nodes have the same view, in which all of them are alive."""
        digests = {node.gossip.table.digest for node in self.running}
        names = {node.name for node in self.running}
        return len(digests) == 1 and all(
            {name for name, one in node.gossip.table.records.items() if one.member.is_active} == names
            for node in self.running
        )

    def until_agreed(self, limit_s: float) -> float:
        """Advance time until the views agree. Returns the seconds, or infinity after `limit_s`."""
        started_s = self.now_s
        while not self.views_agree():
            if self.now_s - started_s > limit_s:
                return float("inf")
            self.run_for(0.1)
        return self.now_s - started_s

    def deaths_reported(self, about: str, since_s: float = 0.0) -> dict[str, float]:
        """The nodes that declared this member dead, with the time of the first report since `since_s`."""
        found: dict[str, float] = {}
        for when_s, who, event in self.reports:
            if event.kind is EventKind.DIED and event.member.name == about and when_s >= since_s:
                found.setdefault(who, when_s)
        return found

    def count(self, kind: EventKind, *, but: Iterable[str] = ()) -> int:
        """The number of events of this kind, except those about the members in `but`."""
        spared = set(but)
        return sum(event.kind is kind and event.member.name not in spared for _, _, event in self.reports)
