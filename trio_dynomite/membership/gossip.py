"""The gossip protocol of one node, without I/O: datagrams and the time in; datagrams and events out.

It implements SWIM (probes, indirect probes, suspicion with incarnations, rumours in the datagrams of probes)
with Lifeguard (local health), and adds anti-entropy. New rumours are also sent to a few members immediately.
Therefore all nodes learn of a failure shortly after its suspicion ends.

A node compares its own clock to detect that it was paused. That time does not count against other members.
"""

from collections.abc import Callable, Iterable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, evolve, field

from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.events import Event
from trio_dynomite.membership.exchange import Exchange
from trio_dynomite.membership.member import Member, Status, after
from trio_dynomite.membership.messages import (
    Ack,
    Address,
    AnyMessage,
    Busy,
    Compare,
    ForeignError,
    Kind,
    Nack,
    Page,
    Ping,
    PingRequest,
    cluster_head,
    decode,
)
from trio_dynomite.membership.names import Names
from trio_dynomite.membership.outbox import Outbox
from trio_dynomite.membership.prober import Prober
from trio_dynomite.membership.settings import GossipSettings
from trio_dynomite.membership.suspicion import Suspicion
from trio_dynomite.membership.table import Table, address_of
from trio_dynomite.membership.updates import Updates
from trio_dynomite.model import NodeState

if TYPE_CHECKING:
    import random

LEAVE_FANOUT = 10
"""How many members are notified immediately when this node leaves."""
_DROP_EVERY_S = 60.0


@define
class Counters:
    """Counters of datagrams."""

    datagrams_in: int = 0
    datagrams_out: int = 0
    bytes_in: int = 0
    bytes_out: int = 0
    foreign: int = 0
    """Datagrams from another cluster, or from another protocol."""
    malformed: int = 0
    misdirected: int = 0
    """Pings for another node, which used this address before."""


@define(eq=False)
class Gossip:
    """The gossip protocol of one node."""

    settings: GossipSettings
    head: bytes
    table: Table
    outbox: Outbox
    updates: Updates
    names: Names
    prober: Prober
    exchange: Exchange
    rng: random.Random
    other_heads: tuple[bytes, ...] = ()
    """Those of members with another `cluster.primaries`, which a cluster map overrides."""
    seeds: tuple[Address, ...] = ()
    """Addresses to compare with when no other member is known, and periodically."""
    on_busy: Callable[[str], None] = lambda name: None
    """Called with a member that says that it is busy."""
    is_admitted: Callable[[str, int], bool] = lambda name, run: True
    """Whether a name and a run are those of a member, by other evidence than gossip."""
    counters: Counters = field(factory=Counters)
    now_s: float = 0.0
    """The time of the last call."""
    _compare_at_s: float = 0.0
    """The earliest time for another comparison with an unexpected sender."""
    _exchange_at_s: float = 0.0
    _probe_dead_at_s: float = 0.0
    _drop_at_s: float = 0.0

    def take_events(self) -> list[Event]:
        """The events since the last call."""
        taken, self.table.events = self.table.events, []
        return taken

    def take_datagrams(self) -> list[tuple[Address, bytes]]:
        """The datagrams to send now."""
        taken, self.outbox.datagrams = self.outbox.datagrams, []
        if self.names.is_refused:
            return []
        self.counters.datagrams_out += len(taken)
        self.counters.bytes_out += sum(len(data) for _, data in taken)
        return taken

    # Information about this node

    def announce(self, now_s: float, *, state: NodeState) -> None:
        """Announce a new state of this node."""
        me = self.table.my
        if me.state is not state and me.status is Status.ALIVE:
            self.table.put(evolve(me, state=state, incarnation=after(me.incarnation)), now_s)

    def leave(self, now_s: float) -> None:
        """Leave the cluster: notify some members immediately, which spread it."""
        me = self.table.my
        if me.status is not Status.ALIVE:
            return
        self.table.put(evolve(me, status=Status.LEFT), now_s)
        self._spread_rumours(LEAVE_FANOUT)

    def say_busy(self, names: Iterable[str]) -> None:
        """Tell these members that this node is alive, although it answers nothing."""
        for member in filter(None, map(self.table.get, names)):
            self.outbox.send(address_of(member), Kind.BUSY, to=member.name)

    def busy_datagram(self) -> tuple[bytes, list[Address]]:
        """Return a datagram that says so at any later time, and the addresses of all members that may run."""
        table = self.table
        members = [] if self.names.is_refused else [record.member for record in table.records.values()]
        others = [one for one in members if one.name != table.me and one.status is not Status.LEFT]
        return self.outbox.without_rumours(Kind.BUSY), [*map(address_of, others)]

    def add(self, member: Member, now_s: float) -> None:
        """Add a member that is known from elsewhere, or correct its address. Its own information wins."""
        known = self.table.get(member.name)
        if known is None or (not known.incarnation and address_of(known) != address_of(member)):
            self.table.put(member, now_s, spread=False)

    def check(self, name: str) -> None:
        """Ping a member."""
        member = self.table.get(name)
        if member is not None and name != self.table.me:
            self.prober.ping(member)

    def declare_dead(self, name: str, now_s: float) -> None:
        """Spread the death of a member that is certain without a probe. If it lives, it refutes that."""
        member = self.table.get(name)
        if member is not None and member.is_active and member.incarnation:
            self.table.put(evolve(member, status=Status.DEAD), now_s)

    # Time

    @property
    def due_s(self) -> float:
        """The time at which the next tick has work. A time in the past means as soon as possible."""
        table = self.table
        if self.names.is_refused:
            return inf
        has_news = bool(table.rumours and table.has_others) or self.exchange.brought_news
        if has_news or self.names.claims or self.outbox.datagrams:
            return self.now_s
        dates = [self.prober.due_s, self._drop_at_s]
        for suspicion in table.suspicions.values():
            dates.append(suspicion.due_s(self.settings.probe_timeout_s))
        if table.has_others or self.seeds:
            dates.append(self._exchange_at_s)
        if table.dead or self.seeds:
            dates.append(self._probe_dead_at_s)
        return min(dates)

    def tick(self, now_s: float) -> None:
        """Do the work that is due. Calling this earlier is harmless."""
        self._detect_pause(now_s)
        if self.names.is_refused:
            return
        failed = self.prober.tick(now_s)
        if failed is not None:
            self._suspect(failed, now_s)
        for name, suspicion in list(self.table.suspicions.items()):
            self._judge(name, suspicion, now_s)
        self.names.tick(now_s)
        self._exchange(now_s)
        self._probe_dead(now_s)
        if self.table.rumours:
            self._spread_rumours(self.settings.fanout)

    def _detect_pause(self, now_s: float) -> None:
        """Detect that this node was paused: it was not called for long, though work was due."""
        lapse_s, interval_s = now_s - self.now_s, self.settings.interval_s
        was_paused = lapse_s > interval_s and now_s - self.due_s > interval_s / 2
        self.now_s = max(now_s, self.now_s)
        if not was_paused:
            return
        self.prober.skip()
        self.table.health.missed(min(3, int(lapse_s / interval_s)))
        for suspicion in self.table.suspicions.values():
            suspicion.pause(lapse_s, now_s + 2 * interval_s)

    def _suspect(self, name: str, now_s: float) -> None:
        """Suspect a member whose probe failed, or confirm the suspicion, and notify the member itself."""
        member = self.table.records[name].member
        self.table.suspect(name, member.incarnation, self.table.me, now_s)
        self.table.queue_rumour(self.table.records[name].member)
        self.outbox.send(address_of(member), Kind.RUMOURS, to=name)

    def _judge(self, name: str, suspicion: Suspicion, now_s: float) -> None:
        """Declare a suspect dead when it has not refuted in time. Shortly before, ping it a last time."""
        if now_s < suspicion.due_s(self.settings.probe_timeout_s):
            return
        if self.prober.is_busy(name):  # it cannot refute before its work ends
            suspicion.earliest_s = now_s + 2 * self.settings.interval_s
        elif suspicion.asked_s is None:
            suspicion.asked_s = now_s
            self.check(name)
        else:
            self.table.put(evolve(self.table.records[name].member, status=Status.DEAD), now_s)

    def _spread_rumours(self, count: int) -> None:
        """Send new rumours to some random members immediately."""
        for member in self.table.sample(self.rng, count):
            if not self.table.rumours:
                return
            self.outbox.send(address_of(member), Kind.RUMOURS, to=member.name)

    def _exchange(self, now_s: float) -> None:
        if self.exchange.brought_news:
            self.exchange.brought_news = False
            self.table.queue_rumour(self.table.my)  # a member that is new here may not know this node
            self._exchange_at_s = min(self._exchange_at_s, now_s + self.settings.interval_s)
        if now_s < self._exchange_at_s:
            return
        self._exchange_at_s = now_s + self.settings.exchange_interval_s * self.rng.uniform(0.8, 1.2)
        for member in self.table.sample(self.rng, 1):
            self.exchange.start(address_of(member), member.name)
        if not self.table.names():
            self._exchange_at_s = now_s + self.settings.interval_s
            self._compare_with_seed([self.table.my])

    def _compare_with_seed(self, known: Iterable[Member]) -> None:
        """Compare with a seed that is none of these members, if there is one."""
        if not self.seeds:
            return
        addresses = set(map(address_of, known))
        if strangers := [address for address in self.seeds if address not in addresses]:
            self.exchange.start(self.rng.choice(strangers))

    def _probe_dead(self, now_s: float) -> None:
        """Probe a dead member, and compare with an unknown seed: a partition may have healed."""
        if now_s >= self._probe_dead_at_s:
            self._probe_dead_at_s = now_s + self.settings.dead_interval_s * self.rng.uniform(0.8, 1.2)
            if self.table.dead:
                self.check(self.rng.choice(sorted(self.table.dead)))
            self._compare_with_seed(record.member for record in self.table.records.values())
        if now_s >= self._drop_at_s:
            self._drop_at_s = now_s + _DROP_EVERY_S
            self.table.drop_old(now_s)

    # Datagrams

    def receive(self, data: bytes, address: Address, now_s: float) -> None:
        """Handle a datagram from `address`. Invalid ones are only counted."""
        self._detect_pause(now_s)
        self.counters.datagrams_in += 1
        self.counters.bytes_in += len(data)
        try:
            head = data[: len(self.head)]
            message = decode(head if head in self.other_heads else self.head, data)
        except ForeignError:
            self.counters.foreign += 1
        except ProtocolError:
            self.counters.malformed += 1
        else:
            if not self._is_ours(message):
                self.counters.foreign += 1
            elif not self.names.is_refused:
                self._handle(message, address, now_s)

    def _is_ours(self, message: AnyMessage) -> bool:
        """Another cluster without an id may still send to this address. Its rumours would move our peers."""
        if message.cluster:
            return message.cluster == self.outbox.cluster()
        return not message.run or self.is_admitted(message.sender, message.run)

    def _handle(self, message: AnyMessage, address: Address, now_s: float) -> None:
        self.updates.apply(message, now_s)
        match message:
            case Ping():
                self.counters.misdirected += not self.prober.pinged(message, address)
            case Ack():
                self._acked(message, now_s)
            case Nack():
                self.prober.nacked(message)
            case PingRequest():
                self.prober.asked(message, address, now_s)
            case Compare():
                self.exchange.compared(message, address, now_s)
            case Page():
                self.exchange.paged(message, address, now_s)
            case Busy():
                self.on_busy(message.sender)
        self._compare_if_outdated(message, address, now_s)

    def _acked(self, message: Ack, now_s: float) -> None:
        name = self.prober.acked(message)
        if name is not None and name == message.sender:
            self.names.answered(name, message.incarnation, now_s)

    def _compare_if_outdated(self, message: AnyMessage, address: Address, now_s: float) -> None:
        """Compare with a sender that is unknown, or has a newer incarnation than the known one."""
        if message.sender == self.table.me or now_s < self._compare_at_s:
            return
        known = self.table.get(message.sender)
        if known is None or message.incarnation > known.incarnation:
            self._compare_at_s = now_s + self.settings.interval_s / 3
            self.exchange.start(address, message.sender)


def make_gossip(
    me: Member,
    others: Iterable[Member],
    settings: GossipSettings,
    identity: tuple[str, str],
    rng: random.Random,
    now_s: float,
) -> Gossip:
    """The gossip of node `me`, which knows `others` at the start. `identity` is the cluster and the
    partitioner."""
    table = Table(me.name, settings)
    table.put(me, now_s)
    for member in others:
        table.put(member, now_s, spread=False)
    table.events.clear()
    outbox = Outbox(cluster_head(*identity), table)
    prober = Prober(table, outbox, rng)
    names = Names(table, prober, now_s)
    updates = Updates(table, prober, names)
    exchange = Exchange(table, outbox, updates, rng)
    return Gossip(settings, outbox.head, table, outbox, updates, names, prober, exchange, rng, now_s=now_s)
