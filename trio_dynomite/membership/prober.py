"""Failure detection (SWIM): probe one member after the other, directly and then through others.

Members are taken from a shuffled list, so that each is probed at least once in two rounds. A probe without an
answer after `probe_timeout_s` is repeated, and some other members send one, too. They report it if they get
no answer (a nack): a node that receives not even nacks is probably slow itself (`suspicion.py`). After
`interval_s` without an answer, the member is suspected. All these times grow with the local health score.
An answer from another datacenter has `datacenter_round_trip_s` more.

Members that have just sent a heartbeat are skipped, but a node pings at least every 2 s. A suspect gets a
last ping before it is declared dead.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.membership.member import Member
from trio_dynomite.membership.messages import Ack, Address, Kind, Nack, Ping, PingRequest
from trio_dynomite.membership.outbox import Outbox
from trio_dynomite.membership.table import NEVER_S, Table, address_of

if TYPE_CHECKING:
    import random

RELAYS_MAX = 256
"""The most probes for other members at the same time. More are refused and counted."""
PINGS_MAX = 1024
"""The most pings that wait for an answer. The oldest are dropped."""
NACK_SHARE = 0.6
"""The part of `probe_timeout_s` after which a probe for another member counts as unanswered."""
MISSED_POINTS_MAX = 3
PROOF_S = 2.0
"""Interval of probes while all members are heard over TCP. They check that datagrams arrive."""


@define
class Probe:
    """The current probe."""

    name: str
    number: int
    ask_at_s: float
    ends_at_s: float
    far_s: float = 0.0
    """The part of both times that is for the way to another datacenter."""
    asked: int = -1
    """The number of members that were asked to help; -1 before that."""
    nacks: int = 0
    is_answered: bool = False


@define
class Relay:
    """A ping on behalf of another member."""

    number: int
    """The number that the requesting member gave it."""
    requester: Address
    requester_name: str
    nack_at_s: float
    ends_at_s: float
    is_nacked: bool = False


@define(eq=False)
class Prober:
    """The probes of one node."""

    table: Table
    outbox: Outbox
    rng: random.Random
    probe: Probe | None = None
    urgent: dict[str, None] = field(factory=dict)
    """Members to probe before all others."""
    next_s: float = 0.0
    """The time of the next probe."""
    is_heard: Callable[[str], bool] = lambda name: False
    """Whether a member was just heard on another connection. Then it is alive, and is probed less often."""
    is_busy: Callable[[str], bool] = lambda name: False
    """Whether a member has just said that it is busy. Then it is alive, but answers no probe."""
    _probed_s: float = NEVER_S
    """The time of the last probe."""
    _order: list[str] = field(factory=list)
    _numbers: int = 0
    _pings: dict[int, str] = field(factory=dict)
    """The pinged members, by the number of the ping."""
    _relays: dict[int, Relay] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self._numbers = self.rng.getrandbits(31)

    def ping(self, member: Member) -> int:
        """Ping a member. Returns the number of the ping."""
        self._numbers = (self._numbers + 1) % (1 << 32)
        self._pings[self._numbers] = member.name
        if len(self._pings) > PINGS_MAX:
            del self._pings[next(iter(self._pings))]
        self.outbox.send(address_of(member), Kind.PING, self._numbers, member.name, to=member.name)
        return self._numbers

    def check_next(self, known: Member, reported: Member) -> None:
        """Handle an outdated report that a member is dead: notify the member, and probe it next."""
        self.urgent[known.name] = None
        self.outbox.send_status(address_of(known), reported)

    @property
    def due_s(self) -> float:
        """The time at which a tick has work."""
        probe = self.probe
        if probe is None:
            due_s = self.next_s if self.table.has_others else inf
        elif probe.is_answered:
            due_s = max(self.next_s, probe.ends_at_s)
        else:
            due_s = probe.ask_at_s if probe.asked < 0 else probe.ends_at_s
        for relay in self._relays.values():
            due_s = min(due_s, relay.ends_at_s if relay.is_nacked else relay.nack_at_s)
        return due_s

    def start_early(self, now_s: float) -> None:
        """Start the next probe now if at least half of the interval has passed, since this node is awake."""
        if self.next_s - now_s <= self.table.settings.interval_s / 2 and (
            self.probe is None or self.probe.is_answered
        ):
            self.probe, self.next_s = None, now_s

    def hurry(self, name: str, now_s: float) -> None:
        """Probe a member now, or after the probe that still waits for its answer."""
        if self.probe is None or self.probe.is_answered:
            self.probe = None
        elif self.probe.name == name:
            return
        self.urgent[name], self.next_s = None, now_s

    # Time

    def tick(self, now_s: float) -> str | None:
        """Continue the probes. Returns the name of a member that did not answer."""
        self._tick_relays(now_s)
        failed = None
        probe = self.probe
        if probe is not None and probe.asked < 0 and now_s >= probe.ask_at_s and not probe.is_answered:
            self._ask_others(probe)
        if probe is not None and now_s >= probe.ends_at_s:
            self.probe = None
            if not (probe.is_answered or self.is_busy(probe.name)):
                failed = self._judge(probe)
        if self.probe is None and now_s >= self.next_s:
            self._start(now_s)
        return failed

    def _start(self, now_s: float) -> None:
        interval_s = self.table.settings.interval_s * self.table.health.stretch
        # Random, so that the nodes of a cluster do not synchronise.
        self.next_s = now_s + self.table.settings.interval_s * self.rng.uniform(0.9, 1.1)
        member = self._next_member()
        if now_s < self._probed_s + PROOF_S:
            for _ in range(len(self.table.records)):
                if member is None or not self.is_heard(member.name):
                    break
                member = self._next_member()
            else:
                self.next_s = self._probed_s + PROOF_S  # all were heard
                return
        if member is None:
            return
        self._probed_s = now_s
        number = self.ping(member)
        timeout_s = self.table.settings.probe_timeout_s * self.table.health.stretch
        far_s = self._far_s(member)
        self.probe = Probe(member.name, number, now_s + timeout_s + far_s, now_s + interval_s + far_s, far_s)

    def _far_s(self, member: Member) -> float:
        """The additional time for an answer of this member."""
        is_near = member.datacenter == self.table.my.datacenter
        return 0.0 if is_near else self.table.settings.datacenter_round_trip_s

    def _next_member(self) -> Member | None:
        """The next active member of the shuffled list. New members are inserted at random positions."""
        if self._order:
            for name in self.table.unprobed:
                self._order.insert(self.rng.randint(0, len(self._order)), name)
        self.table.unprobed.clear()
        for _ in range(2):
            while self.urgent or self._order:
                name = next(iter(self.urgent)) if self.urgent else self._order.pop()
                self.urgent.pop(name, None)
                member = self.table.get(name)
                if member is not None and member.is_active and member.name != self.table.me:
                    return member
            self._order = self.table.names()
            self.rng.shuffle(self._order)
        return None

    def _ask_others(self, probe: Probe) -> None:
        helpers = self.table.sample(self.rng, self.table.settings.indirect_probes, probe.name)
        for helper in helpers:
            self.outbox.send(address_of(helper), Kind.PING_REQUEST, probe.number, probe.name, to=helper.name)
        probe.asked = len(helpers)
        # A distant helper needs one round trip for the request, and may need another for its own ping.
        probe.ends_at_s += max([probe.far_s, *[2 * self._far_s(helper) for helper in helpers]])
        member = self.table.get(probe.name)
        if member is not None:
            self.outbox.send(address_of(member), Kind.PING, probe.number, probe.name, to=probe.name)

    def _judge(self, probe: Probe) -> str | None:
        """End an unanswered probe: adjust the local health, and return the member if it is still active."""
        silent = max(probe.asked, 0) - probe.nacks
        self.table.health.missed(min(silent, MISSED_POINTS_MAX) if probe.asked > 0 else 1)
        member = self.table.get(probe.name)
        return probe.name if member is not None and member.is_active else None

    def skip(self) -> None:
        """Drop the current probe and those for others: this node was paused."""
        self.probe = None
        self._relays.clear()

    # Received messages

    def pinged(self, message: Ping, address: Address) -> bool:
        """Answer a ping. Returns False when it is for another member."""
        is_our_own = message.sender == self.table.me and message.number in self._pings
        if is_our_own or message.name not in ("", self.table.me):
            return False
        self.outbox.send(address, Kind.ACK, message.number, to=message.sender)
        return True

    def acked(self, message: Ack) -> str | None:
        """Handle the answer to a ping. Returns the name of the pinged member."""
        name = self._pings.pop(message.number, None)
        relay = self._relays.pop(message.number, None)
        if relay is not None:
            self.outbox.send(relay.requester, Kind.ACK, relay.number, to=relay.requester_name)
        probe = self.probe
        if probe is not None and probe.number == message.number and not probe.is_answered:
            probe.is_answered = True
            probe.ends_at_s -= probe.far_s
            self.table.health.answered()
        return name

    def nacked(self, message: Nack) -> None:
        """Count a helper that is alive but got no answer from the probed member."""
        if self.probe is not None and self.probe.number == message.number:
            self.probe.nacks += 1

    def asked(self, message: PingRequest, address: Address, now_s: float) -> None:
        """Ping a member on behalf of another one."""
        member = self.table.get(message.name)
        if member is None or len(self._relays) >= RELAYS_MAX:
            return
        timeout_s, back_s = self.table.settings.probe_timeout_s, now_s + self._far_s(member)
        self._relays[self.ping(member)] = Relay(
            message.number, address, message.sender, back_s + NACK_SHARE * timeout_s, back_s + 4 * timeout_s
        )

    def _tick_relays(self, now_s: float) -> None:
        for number, relay in list(self._relays.items()):
            if now_s >= relay.ends_at_s:
                del self._relays[number]
            elif now_s >= relay.nack_at_s and not relay.is_nacked:
                relay.is_nacked = True
                self.outbox.send(relay.requester, Kind.NACK, relay.number, to=relay.requester_name)
