"""Requests whose reply waits for a comparison of replicas.

These are quorum reads, writes that changed nothing, and writes at `DC_SAFE_QUORUM` and `DC_EACH_SAFE_QUORUM`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.commands.row import Row
from trio_dynomite.coordinator.forwarding import forward
from trio_dynomite.coordinator.replication.comparison import Comparison
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL
from trio_dynomite.coordinator.requests.request import Request
from trio_dynomite.model import Level
from trio_dynomite.peers.batch import nothing_done
from trio_dynomite.peers.link import LOST, NO_LANE, Link
from trio_dynomite.protocol.replies import error, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.engine import Engine
    from trio_dynomite.coordinator.requests.lanes import Lanes
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.routes import Route


@define(eq=False)
class QuorumRead(Comparison):
    """A read whose reply must agree with a quorum."""

    row: Row = field(kw_only=True)
    args: list[bytes] = field(kw_only=True)
    resp: int = field(kw_only=True)
    lanes: Lanes | None = field(kw_only=True)
    seen: int = 0
    """The digest of the records that the reply was made from."""
    has_asked_primary: bool = False

    @classmethod
    def start(cls, engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Read here, and ask the other replicas."""
        keys = row.keys(args)
        read = cls(
            engine, route, caller.read_level, keys, row=row, args=args, resp=caller.resp, lanes=caller.lanes
        )
        read.reply = read.answer()
        compared = route.compared(read.level)
        if not compared:
            return read.reply
        read.begin(caller.wait(route), compared)
        return None

    def answer(self) -> bytes:
        """Run the command on this node's records."""
        reply = self.engine.executor.execute(self.row, self.args, self.resp, self.route)
        self.seen = self.engine.replica.digest_of(self._what)
        return reply

    def leave_to_primary(self, link: Link) -> None:
        """Have the primary serve the read at the same level, unless that has failed before."""
        # An internal command such as PROBE must bring this node's copy up to date.
        if self.has_asked_primary or self.args[0] in INTERNAL:
            self._repair()
            return
        self.has_asked_primary = True
        self.engine.counters.forwarded += 1
        self.engine.written_keys.read_elsewhere(self.row, self.args)
        terms = (self.level, self.level, self.resp)
        link.serve(terms, [self.args], NO_LANE, self._primary_answered, self.deadline_s, writes=False)

    def _primary_answered(self, replies: Any, clock: int = 0) -> None:
        if self.is_over:
            return
        if replies is not LOST and replies is not None and not is_error(replies[0]):
            self._finish(replies[0])
        elif self.route.serves and not self.route.is_changing:
            self._compare_again()
        else:
            self.try_again(f"{self.level.name}: the ring has changed meanwhile")

    def try_again(self, reason: str) -> None:
        """Route the read again."""
        self._end()
        terms = (self.level, self.level, self.resp, self.lanes)
        again = Request(self.engine, self.row, self.args, *terms, self.waiter)
        self.engine.parking.call(lambda: forward.wait(self.engine, self.route, self.row, self.args, again))

    def is_reply_of(self, digest: int) -> bool:
        """Compare with the digest at the time of the read. Writes later in that turn are in the digest, not
        in the reply."""
        return digest == self.seen

    def failure(self, reason: str) -> bytes:
        """Return an error: nothing was changed."""
        return error(f"TIMEOUT {reason}")


def nobody_to_compare_with(level: Level) -> str:
    """Return why a write at this level is refused."""
    return f"{level.name} needs replicas that serve reads to compare with"


def confirm(
    engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller, reply: bytes
) -> bytes | None:
    """Compare replicas before answering a write that changed nothing (DEL, SETNX, a transaction that only
    reads).

    They are asked even if they have acknowledged everything: this machine may have been paused, with its
    clocks, and another node may be primary by now."""
    if engine.keyspace.may_block:
        return reply
    if route.read_shortfall[caller.write_level] is not None:
        return nothing_done(nobody_to_compare_with(caller.write_level))
    compared = route.compared(caller.write_level)
    if not compared:
        return reply
    if (full := engine.over_limit(caller)) is not None:
        return full
    confirmation = Confirmation(engine, route, caller.write_level, row.keys(args), term=route.term)
    confirmation.reply = reply
    confirmation.begin(caller.wait(), compared)
    return None


@define(eq=False)
class WriteReply(Comparison):
    """The reply of a write that ran here. It is valid while this node stays primary."""

    term: int = field(kw_only=True)
    """The route's `term` when the write ran."""

    def answer(self) -> bytes:
        """Return the reply of the write."""
        return self.reply

    def is_reply_of(self, digest: int) -> bool:
        """Accept any digest: later writes make no difference."""
        return True

    def _if_still_primary(self, reply: bytes) -> bytes:
        if self.route.is_ready and self.route.term == self.term:
            return reply
        return self.failure(f"{self.level.name}: another node may have been primary meanwhile")


@define(eq=False)
class Confirmation(WriteReply):
    """The reply of a write that changed nothing."""

    def _finish(self, reply: bytes) -> None:
        """Answer. If a replica differed, check that no other node was primary meanwhile.

        The command cannot run again, because the client's later commands may have run."""
        super()._finish(self._if_still_primary(reply) if self.differing else reply)

    def failure(self, reason: str) -> bytes:
        """Return an error: nothing was changed."""
        return nothing_done(reason)


@define(eq=False)
class VerifiedWrite(WriteReply):
    """A write whose reply means that a quorum (in each datacenter) has equal records."""

    @classmethod
    def start(cls, engine: Engine, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Execute the write, send its effects to the replicas that the level needs, and compare."""
        if route.read_shortfall[caller.write_level] is not None:
            return nothing_done(nobody_to_compare_with(caller.write_level))
        everywhere = caller.write_level == Level.DC_EACH_SAFE_QUORUM
        batch = route.direct if everywhere else route.batch
        reply = engine.executor.execute(row, args, caller.resp, route, batch)
        if not reply:
            return reply
        if not batch.effects:
            return confirm(engine, route, row, args, caller, reply)
        write = cls(engine, route, caller.write_level, row.keys(args), term=route.term)
        compared = route.compared(write.level)
        if not compared:
            return reply
        write.reply = reply
        write.begin(caller.wait(), compared)
        return None

    def failure(self, reason: str) -> bytes:
        """Return an error: the write was executed on this node at least."""
        return error(f"UNKNOWN {reason}; the write may be kept")

    def _finish(self, reply: bytes) -> None:
        """Answer, if no other node was primary meanwhile: equal records could be those of the other one."""
        super()._finish(self._if_still_primary(reply))
