"""Decide which reports from other members to apply, and refute reports about this node.

* The higher incarnation wins, and within one incarnation the worse status (`Member.precedence`).
* A node refutes a report that it is suspect or dead with a higher incarnation.
* Reports of suspicions and deaths from a member that is itself dead are ignored: a node that can send but not
  receive would suspect everybody.
* A death that is found by anti-entropy only triggers a probe, since it may be outdated. After a partition,
  members of one side must not declare those of the other side dead.
* Nobody is marked as forgotten by gossip: that is up to `map/members.py`.
* When a member is reported at a new address, the old address is probed first (`names.py`).
"""

from attrs import define, evolve

from trio_dynomite.membership.member import Member, Status
from trio_dynomite.membership.messages import AnyMessage, StatusReport
from trio_dynomite.membership.names import Names
from trio_dynomite.membership.prober import Prober
from trio_dynomite.membership.table import Table, address_of


@define(eq=False)
class Updates:
    """Applies the reports that one node receives."""

    table: Table
    prober: Prober
    names: Names

    def apply(self, message: AnyMessage, now_s: float) -> None:
        """Apply the rumours in a message."""
        for wire in message.members:
            self.apply_member(wire.member(), now_s, spread=True)
        if not message.statuses:
            return
        is_believed = not self.is_gone(message.sender)
        for report in message.statuses:
            if report.name == self.table.me:
                self._refute(report.incarnation, report.status)
            elif is_believed:
                self._apply_status(report, now_s)

    def is_gone(self, name: str) -> bool:
        """Whether this member is dead or has left."""
        member = self.table.get(name)
        return member is not None and not member.is_active

    def apply_member(self, member: Member, now_s: float, *, spread: bool) -> None:
        """Apply a report of a living member with all its fields."""
        known = self.table.get(member.name)
        is_mine = member.name == self.table.me
        if member.status is not Status.ALIVE or self.table.my.status is not Status.ALIVE:
            return
        if known and known.status is Status.ALIVE and address_of(known) != address_of(member):
            if is_mine or member.precedence > known.precedence:
                self.names.claim(member, now_s)
        elif is_mine:
            self.table.refute(member.incarnation, member.status)
        elif known is None or member.precedence > known.precedence:
            self.table.put(member, now_s, spread=spread)

    def _apply_status(self, report: StatusReport, now_s: float) -> None:
        known = self.table.get(report.name)
        if known is None or (report.incarnation, report.status) < known.precedence:
            return
        if report.status is Status.FORGOTTEN:
            return
        if report.status is Status.SUSPECT:
            for accuser in report.accusers:
                self.table.suspect(report.name, report.incarnation, accuser, now_s)
        elif (report.incarnation, report.status) > known.precedence and report.status is not Status.ALIVE:
            self.table.put(evolve(known, incarnation=report.incarnation, status=report.status), now_s)

    def apply_entry(self, member: Member, age_s: float, reporter: str, now_s: float) -> None:
        """Apply an entry of a peer's table, whose status is `age_s` old."""
        if member.status is Status.FORGOTTEN:
            return
        known = self.table.get(member.name)
        if member.status is Status.SUSPECT:
            member = evolve(member, status=Status.ALIVE)
        if member.name == self.table.me and member.status is not Status.ALIVE:
            self._refute(member.incarnation, member.status)
        elif member.status is Status.ALIVE:
            self.apply_member(member, now_s, spread=False)
        elif known is None:
            if age_s < self.table.settings.remember_s:
                self.table.put(member, now_s, spread=False, age_s=age_s)
        elif member.precedence > known.precedence:
            self._apply_end(member, known, reporter, now_s)

    def _apply_end(self, member: Member, known: Member, reporter: str, now_s: float) -> None:
        if member.status is Status.LEFT or not known.is_active:
            self.table.put(evolve(known, incarnation=member.incarnation, status=member.status), now_s)
        elif not self.is_gone(reporter):
            self.prober.check_next(known, member)

    def _refute(self, incarnation: int, status: Status) -> None:
        """Refute a report about this node, or repeat an earlier refutation."""
        me = self.table.my
        if (incarnation, status) <= me.precedence:
            self.table.queue_rumour(me)
            return
        if status is Status.SUSPECT:
            self.table.health.missed()
        self.table.refute(incarnation, status)
