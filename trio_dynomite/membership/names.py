"""Resolve conflicts when two addresses claim the same name.

When a member is reported at a new address, its old address is pinged first. If the member still answers
there, the new claim is ignored.

When a node finds its own name at another address, it pings that address. If it gets an answer and has only
just started, it stops gossiping. If it gets none, the address was its own before a restart, and it continues
with a higher incarnation. A node that has run for longer keeps its name.
"""

from attrs import define, field

from trio_dynomite.membership.events import Event, EventKind
from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.prober import Prober
from trio_dynomite.membership.table import Table, address_of

ESTABLISHED_S = 10.0
"""Seconds after which a running node keeps its name against a newcomer."""

REPORT_AGAIN_S = 60.0
"""Seconds between two reports of the same conflict."""


@define
class Claim:
    """A report of a member at a new address, while its old address is pinged."""

    member: Member
    until_s: float


@define(eq=False)
class Names:
    """The conflicts of names that one node knows."""

    table: Table
    prober: Prober
    started_s: float
    is_refused: bool = False
    """Another node has this node's name and answers to it. This node stays silent from now on."""
    claims: dict[str, Claim] = field(factory=dict)
    """Claims by name. The one under this node's name comes from a rival."""
    _reported: dict[str, tuple[str, float]] = field(factory=dict)
    """The address and time of the last reported conflict, by name."""

    def claim(self, member: Member, now_s: float) -> None:
        """Handle a report that a member, or this node, is at another address than the known one."""
        if member.name in self.claims:
            return
        is_mine = member.name == self.table.me
        if is_mine and now_s - self.started_s >= ESTABLISHED_S:
            self._defend(member, now_s)
            return
        patience_s = 2 * self.table.settings.interval_s * self.table.health.stretch
        self.claims[member.name] = Claim(member, now_s + patience_s)
        self.prober.ping(member if is_mine else self.table.records[member.name].member)

    def _defend(self, rival: Member, now_s: float) -> None:
        if rival.incarnation >= self.table.my.incarnation:  # or it is a rumour of an earlier run's address
            self._report(EventKind.CONFLICT, rival, now_s)
        self.table.refute(rival.incarnation, rival.status)

    def answered(self, name: str, incarnation: int, now_s: float) -> None:
        """Handle the answer to a ping under this name, from a member in this incarnation."""
        claim = self.claims.pop(name, None)
        if claim is None:
            return
        if name == self.table.me:
            self.is_refused = True
            self._report(EventKind.REFUSED, claim.member, now_s)
        elif incarnation < claim.member.incarnation:
            self._report(EventKind.CONFLICT, claim.member, now_s)
        elif incarnation == claim.member.incarnation:  # one node with two addresses
            self._accept(claim.member, now_s)

    def _report(self, kind: EventKind, rival: Member, now_s: float) -> None:
        """Report a conflict, at most once in `REPORT_AGAIN_S`."""
        where = "{}:{}".format(*address_of(rival))
        address, when_s = self._reported.get(rival.name, ("", 0.0))
        if address != where or now_s - when_s > REPORT_AGAIN_S:
            self._reported[rival.name] = where, now_s
            self.table.events.append(Event(kind, self.table.records[rival.name].member, where))

    def tick(self, now_s: float) -> None:
        """Accept claims whose old address did not answer. A rival that does not answer was this node
        itself."""
        for name, claim in list(self.claims.items()):
            known = self.table.records[name].member if name in self.table.records else None
            if now_s < claim.until_s and known is not None and known.status is Status.ALIVE:
                continue
            del self.claims[name]
            if name == self.table.me:
                self.table.refute(claim.member.incarnation, claim.member.status)
            else:
                self._accept(claim.member, now_s)

    def _accept(self, member: Member, now_s: float) -> None:
        known = self.table.get(member.name)
        if known is None or member.precedence > known.precedence:
            self.table.put(member, now_s)
