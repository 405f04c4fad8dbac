"""The writes of a story, and the values that a read may return after them.

A read may return the value of any write that no binding write has replaced. A write binds from its
acknowledgement on, unless it is lost in one of the ways that `losses.py` excuses.
"""

from collections.abc import Iterator, Sequence
from itertools import count
from math import inf

from attrs import define, field

from trio_dynomite.testing.machine import Stored


@define(eq=False)
class Write:
    """One write of one value. Its times come from `History.tick`."""

    value: object
    sent: float
    ended: float = inf
    """From then on, it replaces no later write."""
    known: float = inf
    """When it was acknowledged, or first read."""
    is_lost: bool = False
    """Its loss is excused. A read may still return it."""
    is_gone: bool = False
    """It was refused, or the cluster has settled without it. Only a backup can have it."""
    is_stored: bool = True
    """False for a deletion that has found nothing. No disk has it, so a lost write may return after it."""

    @property
    def binds(self) -> bool:
        """Whether no quorum may miss it."""
        return self.known < inf and not (self.is_lost or self.is_gone)


@define(eq=False)
class Register:
    """A string, a hash's field, or one increment of a counter. It is used in one datacenter."""

    name: str
    writes: list[Write] = field(factory=lambda: [Write(None, 0, 0)])

    @property
    def key(self) -> str:
        """The key, which fields and increments share."""
        return self.name.split()[0]

    def allowed(self, read: float) -> list[Write]:
        """The writes whose value a read may return that was sent at that time."""
        before = [one for one in self.writes if one.known < read and one.binds]
        floor = max([one.sent for one in before], default=0)
        of_lost = max([one.sent for one in before if one.is_stored], default=0)
        return [
            one for one in self.writes if one.ended >= (of_lost if one.is_lost else floor) and not one.is_gone
        ]

    def keep_only(self, disks: Sequence[Stored]) -> bool:
        """Excuse the writes after the last binding one that these disks have. Return whether any are."""
        values = {one.value for one in disks} - {None}
        found = [one for one in self.writes if one.value in values]
        if found and max(disks, key=lambda one: one.stamp).value is None:
            found += self._deletion_after(max([one.sent for one in found]))
        kept = max([one.ended for one in found if one.binds], default=0)
        lost = [one for one in self.writes if one.sent > kept and not one.is_gone]
        for write in lost:
            write.is_lost = True
        return bool(lost)

    def _deletion_after(self, sent: float) -> list[Write]:
        """A tombstone does not say which deletion has made it. So it proves the first, if all bind."""
        stored = [one for one in self.writes if one.value is None and one.is_stored and not one.is_gone]
        later = [one for one in stored if one.ended >= sent]
        return later[:1] if all([one.binds for one in later]) else []


@define(eq=False)
class History:
    """All registers."""

    registers: list[Register] = field(factory=list)
    _clock: Iterator[int] = field(factory=lambda: count(1))

    def tick(self) -> int:
        """A time that is later than all before."""
        return next(self._clock)

    def add(self, name: str) -> Register:
        """A register that is absent so far."""
        self.registers.append(register := Register(name))
        return register

    def begin(self, register: Register, value: object) -> Write:
        """Note a write that is about to be sent."""
        register.writes.append(write := Write(value, self.tick()))
        return write

    def confirm(self, write: Write) -> None:
        """Note that a quorum has a write."""
        if write.known == inf:
            write.known = self.tick()
            write.ended = min(write.ended, write.known)

    def settle(self, register: Register, found: Write, *, has_stray_copy: bool = False) -> None:
        """Note that all replicas have this write as the last one.

        If a node that is no replica has a record of the key, a lost write may return from there."""
        now = self.tick()
        for write in register.writes:
            write.ended = min(write.ended, now)
            if write is found or (write.binds and write.ended < found.sent):
                write.known, write.is_lost, write.is_gone = min(write.known, now), False, False
            elif (write.is_lost or write.ended >= found.sent) and write.sent:
                write.is_lost = True
                if not (has_stray_copy and write.known < inf):
                    write.is_gone |= write.value != found.value  # it may be any of several deletions

    def binding(self) -> list[Write]:
        """The writes that bind now."""
        return [write for register in self.registers for write in register.writes if write.binds]

    def bring_back(self, taken: float) -> None:
        """Note that a node has a copy from that time, which may have writes that the cluster has lost."""
        for register in self.registers:
            for write in register.writes:
                if write.is_gone and write.sent < taken:
                    write.is_gone, write.is_lost = False, True
