"""The effects that arrive on one connection: merge them, and acknowledge them in order.

1. A frame is acknowledged when it is stored, and it and all earlier ones have no gaps (`gaps.py`).
2. A frame from a node that is not primary in this node's view is rejected. If it has quorum writes, it is not
   merged either.
"""

from collections import deque
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.joint_frames import JointFrames
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.gaps import Gaps
from trio_dynomite.errors import UnreadableError
from trio_dynomite.native.frames import framed
from trio_dynomite.protocol.frames import JOINT, NOT_AGREED, QUORUM_FRAME
from trio_dynomite.protocol.messages import Ack, Deltas, Effects, Gap, Guard, ReplyRecords

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster


@define(eq=False, repr=False)
class Inflow:
    """The effects from one peer."""

    roster: Roster
    delivery: Delivery
    acceptor: Acceptor
    _frames: int = 0
    """Number of received EFFECTS and RELAY frames."""
    _acked: int = 0
    _guard: Guard | None = None
    _replies: ReplyRecords | None = None
    """Both belong to the next frame with effects."""
    _incomplete: deque[tuple[int, ReplyRecords]] = field(factory=deque)
    """The frames with reply records that have gaps, or follow one."""
    _gaps: Gaps = field(init=False)
    _joint: JointFrames = field(init=False)
    _rejected: list[int] = field(factory=list)
    """Frames to reject in the next acknowledgement: their sender is not primary in this node's view."""

    def __attrs_post_init__(self) -> None:
        roster, peer = self.roster, self.acceptor.peer
        asker = roster.asker(peer, lambda: len(self.acceptor.frames.reader.rest))
        self._gaps = Gaps(roster.keyspace, roster.is_far(peer), asker, ask_late=self._ask)
        self._joint, self.acceptor.acknowledge = JointFrames(roster.store), self._acknowledge

    def on_guard(self, guard: Guard) -> None:
        """Note what belongs to the next frame."""
        self._guard = guard

    def on_replies(self, replies: ReplyRecords) -> None:
        """The same."""
        self._replies = replies

    def on_effects(self, sent: Effects) -> None:
        """Merge a frame, or hold it until its transaction is complete."""
        sent.guard, self._guard = self._guard, None
        sent.replies, self._replies = self._replies, None
        is_joint = QUORUM_FRAME | JOINT <= sent.view_number < NOT_AGREED
        if not (
            self._joint.held or (is_joint and self._joint.store.may_have_gaps(sent.origin, sent.effects))
        ):
            self._merge(sent)
            return
        if gaps := self._joint.add_effects(sent, is_joint=is_joint):
            self._ask(self._gaps.found(gaps, self._frames + 1))
            if wholes := [key for key in gaps if key in self._joint.unfinished]:
                self._ask(Gap(wholes))
        self._merge_held()

    def on_deltas(self, sent: Deltas) -> None:
        """Fill gaps."""
        if not self._joint.held:
            self._fill(sent)
            return
        rest, question = self._gaps.advance(sent.deltas)
        self._ask(question)
        if wholes := self._joint.add_deltas(Deltas(rest), self._gaps.is_filled_by):
            self._ask(Gap(wholes))
        self._merge_held()

    def _merge_held(self) -> None:
        held = self._joint.take()
        # Frames may build on elements that an earlier step has read. But deltas have the writes of frames.
        if not any([self._is_dropped(sent) for sent in held if isinstance(sent, Effects)]):
            held.sort(key=lambda sent: isinstance(sent, Effects))
        for sent in held:
            if self.acceptor.is_closed:
                return
            if isinstance(sent, Effects):
                self._merge(sent)
            else:
                self._fill(sent)

    def _is_dropped(self, sent: Effects) -> bool:
        return QUORUM_FRAME <= sent.view_number < NOT_AGREED and not self._counts(
            sent.view_number & JOINT - 1, sent
        )

    def _counts(self, view_number: int, sent: Effects) -> bool:
        return view_number in (0, self.roster.own.view_number) or self.roster.coordinator.receiver.counts(
            view_number, sent.effects
        )

    def _merge(self, sent: Effects) -> None:
        self._frames += 1
        roster, origin, effects, view_number = self.roster, sent.origin, sent.effects, sent.view_number
        is_quorum_frame = QUORUM_FRAME <= view_number < NOT_AGREED
        if is_quorum_frame:
            view_number &= JOINT - 1
        counts = view_number == roster.own.view_number or self._counts(view_number, sent)
        if not counts:
            self._rejected.append(self._frames)
            if is_quorum_frame:
                self._drop()
                return
        gaps = roster.replica.merge_effects(origin, effects)
        roster.coordinator.receiver.merged(origin, effects, view_number, relay=sent.relay)
        if is_quorum_frame:
            has_gaps = bool(gaps) or self._gaps.are_open
            if has_gaps and sent.replies is not None:
                sent.replies.has_gaps = True
                self._incomplete.append((self._frames, sent.replies))
            roster.coordinator.receiver.accepted(self.acceptor.peer, view_number, sent, has_gaps=has_gaps)
        elif counts and view_number:
            roster.coordinator.receiver.accepted_non_quorum(effects)
        self._gaps.merged(effects)
        if gaps:
            self._ask(self._gaps.found(gaps, self._frames))
        self.roster.unflushed_acceptors.append(self.acceptor)

    def _drop(self) -> None:
        """Do not merge a quorum frame, nor any record that fills a gap and has a part of its writes."""
        if self._gaps.are_open:
            self.acceptor.pipe.close("a former primary's records were expected")
        else:
            self._acknowledge()  # before the next question
            self.roster.unflushed_acceptors.append(self.acceptor)

    def _fill(self, sent: Deltas) -> None:
        try:
            self._ask(self._gaps.fill(sent.deltas, partial(self.delivery.pass_on, self.acceptor.peer)))
        except UnreadableError as error:  # as in `Replica.merge_effects`
            self.roster.store.abandon_turn(error)
            raise
        self.roster.unflushed_acceptors.append(self.acceptor)

    def _ask(self, gap: Gap | None) -> None:
        if gap is not None:
            self.acceptor.pipe.write(gap.encoded())

    def _acknowledge(self) -> None:
        if self._acked == self._frames:
            return
        complete = self._gaps.complete_frames(self._frames)
        while self._incomplete and self._incomplete[0][0] <= complete:
            self._incomplete.popleft()[1].has_gaps = False
        if self._acked < complete and not self.roster.store.health.has_unstored:
            self._acked = complete
            self.acceptor.pipe.write(framed(Ack(complete, self._rejected)))
            if self._rejected:
                self._rejected = [frame for frame in self._rejected if frame > complete]

    def acknowledge_again(self) -> None:
        """Repeat the last acknowledgement, as a sign of life."""
        self.acceptor.write(Ack(self._acked, []))

    def closed(self) -> None:
        """Drop the transactions that are not complete."""
        self._joint.clear()
        self._gaps.close()

    def on_late_effects(self, sent: Effects) -> None:
        """Merge a frame that has waited until the connection has ended, unless it has quorum writes.

        Clients have their replies, and a peer that has stopped sends no hints."""
        if not QUORUM_FRAME <= sent.view_number < NOT_AGREED:
            self.roster.replica.merge_effects(sent.origin, sent.effects)
            self.roster.coordinator.receiver.merged(sent.origin, sent.effects, 0, relay=sent.relay)
