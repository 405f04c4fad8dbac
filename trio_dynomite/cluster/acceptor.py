"""The answering end of a peer's connection: merges its effects, serves its requests, sends records."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec.structs import asdict

from trio_dynomite.cluster.links.frame_queue import FrameQueue, keys_of
from trio_dynomite.cluster.links.joint_frames import JointFrames
from trio_dynomite.cluster.links.link import LENT, UNREADABLE
from trio_dynomite.cluster.links.long_frames import reader_in_steps
from trio_dynomite.cluster.links.packed import entries_reader, raw, size_of
from trio_dynomite.cluster.links.versions import why_too_old
from trio_dynomite.cluster.recovery.parts import Parts
from trio_dynomite.cluster.recovery.sync_pages import SyncPage, parts_asked, shorten
from trio_dynomite.cluster.replication.deltas import deltas_for
from trio_dynomite.cluster.replication.gaps import Gaps
from trio_dynomite.data.stamp import NODE_BITS
from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import ProtocolError, UnreadableError
from trio_dynomite.membership.member import decode_member
from trio_dynomite.protocol.frames import (
    FRAME_MAX,
    GUARDED,
    HELLO_MAX,
    JOINT,
    MISTAKES,
    NOT_AGREED,
    FrameReader,
    Kind,
)
from trio_dynomite.protocol.messages import (
    Ack,
    AnswerEntry,
    Answers,
    AskMembers,
    Busy,
    Claim,
    Deltas,
    Digest,
    Digests,
    Effects,
    Fetch,
    Fields,
    Gap,
    Goodbye,
    GroupEntry,
    Groups,
    Guard,
    Hello,
    MemberList,
    Ping,
    Pong,
    Records,
    Refuse,
    Result,
    Results,
    Run,
    Slots,
    SyncSlots,
    Welcome,
    read_request,
    report_in,
)
from trio_dynomite.wording import reason_of

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.protocol.pipe import PeerPipe


@define(eq=False)
class Answer:
    """The answer to a peer's request."""

    acceptor: Acceptor
    number: int
    clock: int = 0
    """The clock of the newest effect of the request; 0 if it has none."""

    def made(self, before: int) -> None:
        """Note the request's last effect; `before` is the newest timestamp before it ran."""
        last = self.acceptor.roster.keyspace.clock.last
        if last != before:
            self.clock = last >> NODE_BITS

    def done(self, reply: Any) -> None:
        """Send the reply; None means that the request was not executed here."""
        self.acceptor.writing.discard(self)
        self.acceptor.result(self.number, reply, self.clock)


@define(eq=False, repr=False)
class Acceptor:
    """One peer's connection to this node."""

    roster: Roster
    pipe: PeerPipe
    caller: str = ""
    """The address from which it was opened."""
    peer: Peer | None = None
    """The peer, after its HELLO."""
    run: int = 0
    """The peer's run id (`map/identity.py`)."""
    why_not: Callable[[str, str, tuple[str, str]], str | None] = lambda name, host, place: None
    """Checks a caller's name, host, and (datacenter, rack) against its certificate. Returns what is wrong."""
    is_closed: bool = False
    pinged_s: float = 0.0
    """Monotonic time of its last ping."""
    _alive_s: float = 0.0
    """When this node last showed the peer that it is alive."""
    _reader: FrameReader = field(init=False)
    _parts: Parts | None = None
    """Of the huge slot that the peer's sync is reading."""
    _frames: int = 0
    """Number of received EFFECTS and RELAY frames."""
    _acked: int = 0
    _guard: Guard | None = None
    """Of the next frame with effects."""
    _gaps: Gaps = field(init=False)
    _joint: JointFrames = field(init=False)
    _rejected: list[int] = field(factory=list)
    """Frames to reject in the next acknowledgement: their sender is not primary in this node's view."""
    refused: dict[int, int] = field(factory=dict)
    """Lane → its number of retries when a request of it was last refused here."""
    passed_on: dict[int, Any] = field(factory=dict)
    """Lane → what of it this node holds, or passes on (`coordinator.requests.lanes.Lanes`)."""
    writing: set[Answer] = field(factory=set)
    """Requests that may have written, and whose answers come in a later turn."""
    _results: list[Result] = field(factory=list)
    _answers: list[AnswerEntry] = field(factory=list)
    _line: FrameQueue = field(init=False)
    _result_bytes: int = 0
    """Bytes of both, plus the output that was unsent when the last requests arrived."""

    def __attrs_post_init__(self) -> None:
        store, turn = self.roster.store, self.roster.turn
        self._gaps, self._joint = Gaps(self.roster.keyspace), JointFrames(store)
        self._line = FrameQueue(
            store,
            turn,
            self.pipe,
            read_request,
            self._handle,
            self._broke,
            self._keys_of_groups,
            self._uses_of_groups,
        )
        self._reader = FrameReader(HELLO_MAX, store.read_effects, entries_reader(), reader_in_steps(store))

    def received(self, data: bytes) -> None:
        """Process bytes from the peer."""
        if self.roster.store.health.has_unstored and not self.roster.coordinator.takes(len(data)):
            self._end(Goodbye("my disk is full, and I hold all that I may until there is room"))
            return
        try:
            for kind, fields in self._reader.feed(data):
                if self.peer is None and kind not in (Kind.HELLO, Kind.MEMBERS):
                    raise ProtocolError("the first frame must be HELLO")
                if self.is_closed:
                    return
                self._line.receive(kind, fields)
            self._line.received(len(data))
        except MISTAKES as mistake:
            self._broke(mistake)
        else:
            self._show_progress()

    def _show_progress(self) -> None:
        """Repeat the last acknowledgement while a long frame arrives, since pings wait behind it.

        On a slow line, the peer cannot see that its bytes are read: buffers on the way hold megabytes.
        A node whose storage hangs stays silent, so that its peers take over."""
        now_s = self.roster.turn.mono_s
        is_due = now_s - self._alive_s > self.roster.settings.down_after_s / 4
        if is_due and self.peer is not None and not self._line.holds_heartbeats:
            self._alive_s = now_s
            self._write(Ack(self._acked, []))

    def _keys_of_groups(self, groups: list[GroupEntry]) -> list[bytes]:
        return self.roster.coordinator.keys_to_fetch(groups)

    def _uses_of_groups(self, groups: list[GroupEntry]) -> Uses:
        return self.roster.coordinator.uses_to_fetch(groups)

    def _handle(self, message: Fields) -> None:
        if not self.is_closed:
            _HANDLERS[type(message)](self, message)
        elif isinstance(message, Effects) and not GUARDED <= message.token < NOT_AGREED:
            # It had to wait. Clients have their replies, and a peer that has stopped sends no hints.
            self.roster.replica.merge_effects(message.origin, message.effects)
            self.roster.coordinator.merged(message.origin, message.effects, 0, relay=message.relay)

    def _broke(self, mistake: Exception) -> None:
        refusals = self.roster.strangers.refusals
        refusals.log("peer.protocol_error", peer=self.name, address=self.caller, error=repr(mistake))
        self._end(Goodbye(f"you broke the peer protocol: {reason_of(mistake)}"))

    @property
    def name(self) -> str:
        """The peer's name, or a question mark before its HELLO."""
        return self.peer.name if self.peer else "?"

    @property
    def is_building(self) -> bool:
        """Whether a frame with a large collection is being decoded."""
        return self._line.undecoded > 0

    def _on_groups(self, groups: Groups) -> None:
        self._result_bytes += self.pipe.unsent
        self.roster.coordinator.serve_groups(self, groups.entries)

    def _on_run(self, run: Run) -> None:
        self._result_bytes += self.pipe.unsent
        self.roster.coordinator.serve(self, run.entries)

    def _on_digest(self, asked: Digest) -> None:
        assert self.peer is not None
        digests = list(map(self.roster.replica.digest_of, asked.keys))
        if self.roster.store.health.has_unstored:
            for at, keys in enumerate(asked.keys):
                if self.roster.store.is_unstored([keys] if isinstance(keys, bytes) else keys):
                    digests[at] = UNREADABLE
        for at in self.roster.coordinator.lent_among(self.peer, asked.keys):
            digests[at] = LENT
        self.pipe.write(Digests(digests).encoded())

    def _on_fetch(self, fetch: Fetch) -> None:
        roster = self.roster
        deltas = deltas_for(roster.store, fetch.lacks, roster.replica.record_of)
        answer = Records(fetch.number, roster.replica.records_of(fetch.keys), deltas)
        roster.coordinator.hold_keys(
            keys_of(fetch), partial(self._write, answer), partial(self._again, fetch)
        )

    def _write(self, message: Ack | Records | Slots) -> None:
        if not self.is_closed:
            self.pipe.write(message.encoded())

    def _again(self, message: Fields) -> None:
        """Process a frame once more, later than it has come."""
        self._line.take(message)

    def _on_goodbye(self, goodbye: Goodbye) -> None:
        self.pipe.close(f"{self.name} said: {goodbye.reason}")

    def _on_sync(self, asked: SyncSlots) -> None:
        self._parts = parts_asked(self.roster.store, asked, self._parts)
        assert self.peer is not None
        self.roster.delivery.before_sync(self.peer, partial(self._make_page, asked, self._parts))

    def _read_late(self, step: Callable[[], None]) -> None:
        with self.roster.store.beside_damage(lambda: self.pipe.close("a slot cannot be read from the disk")):
            step()

    def _make_page(self, asked: SyncSlots, parts: Parts | None) -> None:
        peer = self.peer
        assert peer is not None
        if parts is not None and not parts.sort():
            self.roster.turn.soon(partial(self._read_late, lambda: self._make_page(asked, parts)))
            return
        making = SyncPage(self.roster.store, self.roster.own, asked, peer.compares_parts, parts)
        if parts is not None and asked.known[0].differing == [parts.count - 1]:
            self._parts = None

        def send() -> None:
            page = making.answer()
            if asked.wants_cutoffs:
                page.equal_cutoffs = making.equal_cutoffs(page.compared, self.roster.replica.regained)
            self._send_slots(asked, page)

        making.slots(is_far=self.roster.is_far(peer)).open(lambda _: self._read_late(send))

    def _send_slots(self, asked: SyncSlots, page: Slots) -> None:
        if self.is_closed:
            return
        if asked.slots and not page.compared:  # other slots differ by now
            self._on_sync(asked)
        else:
            assert self.peer is not None
            page.latecomers = tuple(self.roster.latecomers.entries())
            page.unknown_until = dict(page.latecomers).get(self.peer.name, b"")
            page.held, page.held_ms = self.roster.holdings.held, self.roster.holdings.held_ms
            page.is_no_source = self.roster.holdings.is_no_source(self.peer.ring)
            self.peer.synced_view = self.roster.own.view_number
            self.roster.coordinator.hold_page(
                self.peer, page, partial(self._write_page, page), partial(self._again, asked)
            )

    def _write_page(self, page: Slots) -> None:
        shorten(page)
        self._write(page)

    def _on_guard(self, guard: Guard) -> None:
        self._guard = guard

    def _on_effects(self, sent: Effects) -> None:
        sent.guard, self._guard = self._guard, None
        is_joint = GUARDED | JOINT <= sent.token < NOT_AGREED
        if not is_joint and not self._joint.held:
            self._merge(sent)
            return
        if gaps := self._joint.add_effects(sent, is_joint=is_joint):
            self._ask(self._gaps.found(gaps, self._frames + 1))
            if wholes := [key for key in gaps if key in self._joint.unfinished]:
                self._ask(Gap(wholes))
        self._merge_held()

    def _on_deltas(self, sent: Deltas) -> None:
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
            if self.is_closed:
                return
            if isinstance(sent, Effects):
                self._merge(sent)
            else:
                self._fill(sent)

    def _is_dropped(self, sent: Effects) -> bool:
        return GUARDED <= sent.token < NOT_AGREED and not self._counts(sent.token & JOINT - 1, sent)

    def _counts(self, token: int, sent: Effects) -> bool:
        return token in (0, self.roster.own.view_number) or self.roster.coordinator.counts(
            token, sent.effects
        )

    def _merge(self, sent: Effects) -> None:
        assert self.peer is not None
        self._frames += 1
        roster, origin, effects, token = self.roster, sent.origin, sent.effects, sent.token
        is_guarded = GUARDED <= token < NOT_AGREED
        if is_guarded:
            token &= JOINT - 1
        counts = token == roster.own.view_number or self._counts(token, sent)
        if not counts:
            self._rejected.append(self._frames)
            if is_guarded:
                self._drop()
                return
        gaps = roster.replica.merge_effects(origin, effects)
        roster.coordinator.merged(origin, effects, token, relay=sent.relay)
        if is_guarded:
            roster.coordinator.accepted(self.peer, token, sent, has_gaps=bool(gaps) or self._gaps.are_open)
        elif counts and token:
            roster.coordinator.accepted_unguarded(effects)
        self._gaps.merged(effects)
        if gaps:
            self._ask(self._gaps.found(gaps, self._frames))
        self.roster.unflushed_acceptors.append(self)

    def _drop(self) -> None:
        """Do not merge a guarded frame, nor any record that fills a gap and has a part of its writes."""
        if self._gaps.are_open:
            self.pipe.close("a former primary's records were expected")
        else:
            self._acknowledge()  # before the next question
            self.roster.unflushed_acceptors.append(self)

    def _fill(self, sent: Deltas) -> None:
        assert self.peer is not None
        try:
            self._ask(self._gaps.fill(sent.deltas, partial(self.roster.delivery.pass_on, self.peer)))
        except UnreadableError as error:  # as in `Replica.merge_effects`
            self.roster.store.abandon_turn(error)
            raise
        self.roster.unflushed_acceptors.append(self)

    def _ask(self, gap: Gap | None) -> None:
        if gap is not None:
            self.pipe.write(gap.encoded())

    def _on_ping(self, ping: Ping) -> None:
        assert self.peer is not None
        self._alive_s = self.pinged_s = self.peer.pinged_s = self.roster.turn.mono_s
        self.roster.rhythm.pinged_s = self.pinged_s
        self.roster.peer_reported(self.peer, ping, ping.accepts)
        if ping.stamp_ms:
            self.roster.follow_stamps(ping.stamp_ms)
        if ping.identity is not None:
            self.roster.identity.hear(self, Claim.read(ping.identity))
        accepts = self.roster.coordinator.accepts(self.peer)
        self.pipe.write(Pong.of(self.roster.report(self.peer), accepts).encoded())

    def _on_hello(self, hello: Hello) -> None:
        roster, name, datacenter, rack = self.roster, hello.name, hello.datacenter, hello.rack
        members, claim = [] if hello.member is None else [hello.member], Claim.read(hello.identity)
        if claim.run and claim.run == roster.identity.run:  # it has the former address of a peer
            self._end(Goodbye(f"its address leads to {name} itself"))
            return
        refusal = self._why_stranger(hello, members, claim)
        if refusal is None and (lie := self._why_not_it(name, (datacenter, rack), members)) is not None:
            refusal = Refuse(lie)
        if refusal is None:
            reason = roster.members.introduce(members) or roster.members.why_refuse(name, datacenter, rack)
            if reason:
                refusal = Refuse(reason)
        if refusal is not None:
            self._refuse(name, refusal)
            return
        self.peer, self.run = roster.peers[name], claim.run
        self.peer.called_from, self._alive_s = self.caller, roster.turn.mono_s
        self._gaps.is_far = roster.is_far(self.peer)
        roster.introduced(self)
        self._reader.frame_max = FRAME_MAX
        report = report_in(hello)
        identity = roster.identity.welcome(self.peer, claim)
        roster.coordinator.peer_heard(self.peer, report)
        welcome = Welcome(roster.node.name, identity=identity, **asdict(roster.report(self.peer)))
        self.pipe.write(welcome.encoded())
        roster.peer_reported(self.peer, report)
        roster.peer_called(self.peer)

    def _on_members(self, asked: AskMembers) -> None:
        """Answer a node that asks for the members."""
        roster, members = self.roster, asked.members
        refusal = self._why_stranger(asked, members, Claim.read(asked.identity))
        if refusal is None and (lie := self._why_not_it(None, ("", ""), members)) is not None:
            refusal = Refuse(lie)
        if refusal is None and (reason := roster.members.introduce(members, asks=True)) is not None:
            refusal = Refuse(reason)
        if refusal is not None:
            self._refuse("?", refusal)
            return
        packed, identity = roster.members.packed(), roster.identity.claim()
        self.pipe.write(MemberList(roster.node.name, packed, identity, roster.members.plans.packed).encoded())
        self.pipe.close_when_sent()

    def _why_stranger(self, caller: Hello | AskMembers, members: list[bytes], claim: Claim) -> Refuse | None:
        """Why a caller belongs to another cluster, is too old, or is not the node of that name; else None."""
        roster = self.roster
        reason = roster.members.why_foreign(caller.protocol, caller.cluster, caller.fingerprint)
        reason = reason or why_too_old(caller)
        return Refuse(reason) if reason else roster.identity.why_refuse(members, claim)

    def _why_not_it(self, name: str | None, place: tuple[str, str], members: list[bytes]) -> str | None:
        """Why the caller's data does not match its certificate; None if it does."""
        claimed = [decode_member(packed) for packed in members]
        if not claimed:
            peer = self.roster.peers.get(name or "")
            return self.why_not(name or "?", "" if peer is None else peer.node.host, place)
        if name not in (None, claimed[0].name):
            return f"you say that you are {name}, and that you are {claimed[0].name}"
        known = self.roster.members.known
        # The known host counts, because a caller can claim to have moved to any address.
        reasons = (
            self.why_not(one.name, known.get(one.name, one).host, (one.datacenter, one.rack))
            for one in claimed
        )
        return next((reason for reason in reasons if reason is not None), None)

    def _refuse(self, name: str, refusal: Refuse) -> None:
        refusals = self.roster.strangers.refusals
        refusals.log("peer.refused", peer=name, address=self.caller, reason=refusal.reason)
        self._end(refusal)

    def send_report(self) -> None:
        """Report the new ring; later answers are based on it."""
        if self.peer is not None and not self.is_closed:
            self.pipe.write(self.roster.report(self.peer).encoded())

    def send_busy(self) -> None:
        """Tell the peer during a long script that this node is alive."""
        if self.pinged_s:  # so it has the WELCOME
            self.pipe.send_ahead(Busy().encoded())

    @property
    def is_full(self) -> bool:
        """Whether too many replies are unsent to serve more requests."""
        return self._result_bytes > self.roster.settings.peer_output_max

    def result(self, number: int, reply: Any, clock: int) -> None:
        """Queue the reply to a command."""
        if not self.is_closed:
            self._results.append(Result(number, reply, clock))
            self._result_bytes += len(reply) if reply.__class__ is bytes else 0
            self.roster.unflushed_acceptors.append(self)

    def answer(self, number: int, replies: Sequence[bytes] | None, clock: int) -> None:
        """Queue the replies to a group of requests; None: they were not executed here."""
        if not self.is_closed:
            self._answers.append(AnswerEntry(number, clock, None if replies is None else raw(replies)))
            self._result_bytes += 0 if replies is None else size_of(replies)
            self.roster.unflushed_acceptors.append(self)

    def flush(self) -> None:
        """Send what the turn collected."""
        if self.is_closed:
            return
        if self._answers:
            self.pipe.write(Answers(self._answers).encoded())
            self._answers = []
            self._result_bytes = 0
        self._acknowledge()
        if self._results:
            self.pipe.write(Results(self._results).encoded())
            self._results = []
            self._result_bytes = 0

    def withhold(self) -> None:
        """Close the connection if it has replies to send, now or later: writes could not be stored."""
        if (self._answers or self._results or self.writing or self.pipe.unsent) and not self.is_closed:
            self.pipe.close("a write could not be stored")

    def _acknowledge(self) -> None:
        complete = self._gaps.complete_frames(self._frames)
        if self._acked < complete and not self.roster.store.health.has_unstored:
            self._acked = complete
            self.pipe.write(Ack(complete, self._rejected).encoded())
            self._rejected = [frame for frame in self._rejected if frame > complete]

    def _end(self, last: Refuse | Goodbye) -> None:
        self.pipe.write(last.encoded())
        self.pipe.close_when_sent()

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Forget the connection. Of the frames that still wait, only unguarded effects are merged."""
        self.is_closed = True
        self._joint.clear()
        self.roster.acceptor_closed(self)
        self.roster.coordinator.caller_gone(self)


_HANDLERS: dict[type[Fields], Callable[[Acceptor, Any], None]] = {
    Effects: Acceptor._on_effects,
    Guard: Acceptor._on_guard,
    Groups: Acceptor._on_groups,
    Run: Acceptor._on_run,
    Digest: Acceptor._on_digest,
    Deltas: Acceptor._on_deltas,
    Fetch: Acceptor._on_fetch,
    SyncSlots: Acceptor._on_sync,
    Ping: Acceptor._on_ping,
    Hello: Acceptor._on_hello,
    AskMembers: Acceptor._on_members,
    Goodbye: Acceptor._on_goodbye,
}
