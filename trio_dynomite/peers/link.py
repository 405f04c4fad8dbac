"""A link: this node's requests and effects to one peer, and the peer's answers. No sockets, no clock.

The opening node sends HELLO and then requests; the other end (`acceptor`) answers. Requests are pipelined.
Each turn sends at most one frame of each kind. Effects are acknowledged by a running count of frames, so the
oldest unacknowledged batch is always acknowledged first. When the link ends, everything pending is resolved
in the same turn: requests fail, effects become hints.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from attrs import define, field
from msgspec import Raw

from trio_dynomite.data.effect import Flat
from trio_dynomite.membership.member import encode_member
from trio_dynomite.model import Level
from trio_dynomite.peers.clocks import Offset
from trio_dynomite.peers.frame_queue import FrameQueue, frame_queue_of
from trio_dynomite.peers.identity import REPORT_FIELDS, claim_in
from trio_dynomite.peers.packed import entries_reader, raw
from trio_dynomite.protocol.frames import (
    MISTAKES,
    PROTOCOL,
    FrameReader,
    Kind,
    effects_head,
    encode,
)

if TYPE_CHECKING:
    from trio_dynomite.peers.batch import Batch
    from trio_dynomite.peers.peer import Peer
    from trio_dynomite.peers.roster import Roster
    from trio_dynomite.protocol.pipe import LinkPipe

_LONG_BYTES = 1 << 20
LATE_S = 0.1
"""If a digest takes longer, other replicas are asked instead."""
LATE = -1
_REPORT = 5
"""Fields of a report that all versions of the protocol have."""
LOST = object()
"""The answer to a request whose link has ended."""
Answer = Callable[..., None]
"""Called with the answer to a request or LOST; for a command also with the clock of its effects."""
Group = tuple[Level, Level, int, Any, int, int, bool]
"""Requests of one client on one route: read level, write level, protocol, requests, lane, again, may wait."""


@define
class Asked:
    """A pending request to a peer."""

    answer: Answer
    until_s: float = 0.0
    """The monotonic time until which the peer may execute it; 0 for requests that change nothing."""
    may_be_passed_on: bool = False


DigestAnswer = Callable[[int | None, int], None]
"""Called with the peer's digest, and this node's at the time of the question. Instead of the first: LATE if
the digest is delayed, None if the link has ended."""


@define
class Questions:
    """A pending DIGEST frame."""

    answers: list[DigestAnswer]
    ours: list[int]
    asked_s: float
    is_late: bool = False
    """The callbacks have been called with LATE."""


@define(eq=False)
class Link:
    """The opening end of a connection to a peer."""

    roster: Roster
    peer: Peer
    pipe: LinkPipe
    is_open: bool = False
    """The peer has accepted this node."""
    is_closed: bool = False
    was_welcome: bool = False
    on_closed: Callable[[], None] = lambda: None
    """Called when everything pending is resolved."""
    founders: frozenset[int] = frozenset()
    """The founders of the cluster as last sent on this link (`identity.py`)."""
    heard_s: float = 0.0
    """Monotonic time at which the peer last sent anything, or read a part of a long frame."""
    ponged_s: float = 0.0
    """Monotonic time of its last answer to a ping."""
    unacked_bytes: int = 0
    received_bytes: int = 0
    _room_made: int = 0
    """Its value at the last check."""
    _asked_s: deque[float] = field(factory=deque)
    """When the unanswered HELLO and pings were sent."""
    _reader: FrameReader = field(factory=lambda: FrameReader(read_entries=entries_reader()))
    _unacked: deque[tuple[Batch, Flat, int, int]] = field(factory=deque)
    """(batch, effects, origin, bytes) of unacknowledged frames."""
    _acked: int = 0
    _asked: dict[int, Asked] = field(factory=dict)
    _next_id: int = 1
    _runs: list[Any] = field(factory=list)
    _groups: list[Any] = field(factory=list)
    _questions: list[tuple[Any, DigestAnswer, int | None]] = field(factory=list)
    """This turn's questions for digests: keys, callback, and this node's digest if known."""
    _digests: deque[Questions] = field(factory=deque)
    _line: FrameQueue | None = field(init=False)
    """Waiting frames, if storage is on a server."""

    def __attrs_post_init__(self) -> None:
        self._line = frame_queue_of(self.roster.store, self.pipe, self._handle_late)

    def start(self) -> None:
        """Send HELLO."""
        roster, node, report = self.roster, self.roster.node, self.roster.report()
        self.heard_s, self.founders = roster.turn.mono_s, roster.identity.founders
        self._asked_s.append(roster.turn.mono_s)
        self.pipe.write(
            encode(
                Kind.HELLO,
                PROTOCOL,
                roster.settings.cluster,
                roster.settings.fingerprint,
                node.name,
                node.datacenter,
                node.rack,
                *report[:_REPORT],
                encode_member(roster.members.own),
                *report[_REPORT:],
                *roster.identity.claim(),
            )
        )

    # Requests

    def send_effects(
        self, body: bytes, batch: Batch, origin: int, effects: Flat, *, relay: bool = False, token: int = 0
    ) -> None:
        """Send an encoded [origin, effects]; `batch` is notified of its acknowledgement or loss."""
        head = effects_head(Kind.RELAY if relay else Kind.EFFECTS, token, len(body))
        if len(body) > _LONG_BYTES:  # without copying the body
            self.pipe.write(head)
            self.pipe.write(body)
        else:
            self.pipe.write(head + body)
        self._unacked.append((batch, effects, origin, len(body)))
        self.unacked_bytes += len(body)
        batch.outstanding += 1

    @property
    def has_unacknowledged(self) -> bool:
        """Whether there are unacknowledged effects."""
        return bool(self._unacked)

    @property
    def oldest_bytes(self) -> int:
        """Bytes of the oldest unacknowledged frame, which may be long."""
        return self._unacked[0][3] if self._unacked else 0

    def look_at_pipe(self) -> None:
        """Count reading a long frame as a heartbeat, since pings wait behind that frame."""
        if self.pipe.room_made != self._room_made:
            self._room_made = self.pipe.room_made
            self.heard_s = self.roster.turn.mono_s

    def serve(self, group: Group, answer: Answer, until_s: float, *, writes: bool) -> None:
        """Have the peer serve requests until a monotonic time of this node; `answer` gets their replies.

        `writes`: one of them is a write."""
        read_level, write_level, resp, requests, lane, again, may_wait = group
        number = self._ask(answer, until_s if writes else 0.0, may_be_passed_on=may_wait)
        until_ms, levels = self.peer.clock.at(until_s), (int(read_level), int(write_level))
        self._groups.append([number, until_ms, *levels, resp, 0, raw(requests), lane, again, may_wait])
        self.roster.unflushed_links.append(self)

    def run(self, fields: list[Any], answer: Answer, until_s: float = 0.0) -> None:
        """Have the peer serve a command: [read level, write level, protocol, scope, args].

        `until_s` is the monotonic time until which it may be executed; 0: no limit."""
        self._runs.append([self._ask(answer, until_s), *fields])
        self.roster.unflushed_links.append(self)

    def ask_digest(
        self, keys: bytes | list[bytes] | Raw, answer: DigestAnswer, ours: int | None = None
    ) -> None:
        """Ask for the digest of a key, or the joint digest of several.

        `ours` is this node's digest at the end of this turn, if known."""
        if self.is_closed:
            self.roster.turn.soon(lambda: answer(None, 0))
            return
        self._questions.append((keys, answer, ours))
        self.roster.unflushed_links.append(self)

    def fetch(self, keys: list[bytes], answer: Answer) -> None:
        """Ask for the peer's records of some keys."""
        self.pipe.write(encode(Kind.FETCH, self._ask(answer), keys))

    def sync(self, slots: list[int], digests: list[int], answer: Answer) -> None:
        """Ask for the peer's records in the slots whose digests differ."""
        self.pipe.write(encode(Kind.SYNC, self._ask(answer), slots, digests))

    def ping(self) -> None:
        """Send a heartbeat with this node's report."""
        self._asked_s.append(self.roster.turn.mono_s)
        news = self.roster.identity.news(self)
        self.pipe.write(encode(Kind.PING, *self.roster.report(), *news))

    def flush(self) -> None:
        """Send what the turn collected."""
        if self._groups:
            self.pipe.write(encode(Kind.GROUPS, self._groups))
            self._groups = []
        if self._runs:
            self.pipe.write(encode(Kind.RUN, self._runs))
            self._runs = []
        if self._questions:
            questions, self._questions = self._questions, []
            self.pipe.write(encode(Kind.DIGEST, [keys for keys, _, _ in questions]))
            # This turn's effects were sent before, so the peer's digests will include them, too.
            digest_of = self.roster.replica.digest_of
            ours = [digest_of(keys) if known is None else known for keys, _, known in questions]
            self._digests.append(
                Questions([answer for _, answer, _ in questions], ours, self.roster.turn.mono_s)
            )

    def _ask(self, answer: Answer, until_s: float = 0.0, *, may_be_passed_on: bool = False) -> int:
        number = self._next_id
        self._next_id = number + 1
        if self.is_closed:  # it has ended since the last answer
            self.roster.turn.soon(lambda: answer(LOST))
        else:
            self._asked[number] = Asked(answer, until_s, may_be_passed_on)
        return number

    # Answers

    def received(self, data: bytes) -> None:
        """Process bytes from the peer."""
        self.heard_s = self.roster.turn.mono_s
        self.received_bytes += len(data)
        handle = self._handle if self._line is None else self._line.take
        try:
            for kind, fields in self._reader.feed(data):
                handle(kind, fields)
        except MISTAKES as error:
            self.close(f"{self.peer.name} broke the peer protocol: {error!r}")

    def _handle_late(self, kind: int, fields: list[Any]) -> None:
        """Process a frame that had to wait."""
        try:
            self._handle(kind, fields)
        except MISTAKES as error:
            self.close(f"{self.peer.name} broke the peer protocol: {error!r}")

    def _handle(self, kind: int, fields: list[Any]) -> None:
        if self.is_closed:
            return
        if kind == Kind.ACK:
            self._on_ack(fields[0], fields[1])
        elif kind == Kind.ANSWERS:
            # Requests that were not executed come first: later ones on the same lane must not overtake them.
            for number, clock, replies in sorted(fields[0], key=_is_done):
                self._asked.pop(number, _NOBODY).answer(replies, clock)
        elif kind == Kind.RESULTS:
            for number, reply, clock in fields[0]:
                self._asked.pop(number, _NOBODY).answer(reply, clock)
        elif kind == Kind.DIGESTS:
            asked = self._digests.popleft()
            for answer, ours, theirs in zip(asked.answers, asked.ours, fields[0], strict=True):
                answer(theirs, ours)
        elif kind in (Kind.RECORDS, Kind.SLOTS):
            self._answer(fields[0], fields[1:])
        elif kind == Kind.GAP:
            self.roster.replica.fill_gaps(self, fields[0])
        elif kind == Kind.PONG:
            self.ponged_s, asked_s = self.roster.turn.mono_s, self._asked_s.popleft()
            self.roster.renew_lease(self.peer, asked_s)
            self.roster.peer_reported(self.peer, *fields, asked_s=asked_s)
        elif kind == Kind.REPORT:
            self.roster.peer_reported(self.peer, *fields)
        elif kind == Kind.WELCOME:
            self._on_welcome(fields)
        elif kind in (Kind.REFUSE, Kind.GOODBYE):
            if kind == Kind.REFUSE:
                self.roster.identity.refused(self.peer, *fields)
            self.close(f"{self.peer.name} said: {fields[0]}")

    def _on_welcome(self, fields: list[Any]) -> None:
        name, *report = fields
        if name != self.peer.name:
            self.close(f"expected {self.peer.name} there, found {name}")
            return
        roster, claim = self.roster, claim_in(report[REPORT_FIELDS:])
        if (foreign := roster.identity.why_foreign(claim, is_expected=True)) is not None:
            self.close(foreign)
            return
        self.is_open = self.was_welcome = True
        self.peer.clock = Offset()  # it may be another process
        asked_s = self._asked_s.popleft()
        roster.renew_lease(self.peer, asked_s)
        roster.peer_reported(self.peer, *report[:REPORT_FIELDS], asked_s=asked_s)
        roster.link_opened(self.peer)
        roster.identity.met(self.peer, claim)

    def _on_ack(self, frames: int, rejected: list[int]) -> None:
        while self._acked < frames:
            self._acked += 1
            batch, _, _, size = self._unacked.popleft()
            self.unacked_bytes -= size
            if rejected and self._acked in rejected:
                # It merged them, but may have followed another primary that did not have them.
                self.roster.disagree(self.peer)
                batch.lost()
            else:
                batch.acked()

    def _answer(self, number: int, value: Any) -> None:
        self._asked.pop(number, _NOBODY).answer(value)

    def give_up_waiting(self) -> None:
        """Report an unknown outcome to all requests that wait for this peer's acknowledgement."""
        for batch, *_ in self._unacked:
            batch.expire()

    # The end

    def close(self, reason: str) -> None:
        """End the link. Data that the peer has not received yet is discarded."""
        self.pipe.abort(reason)

    def drained(self) -> None:
        """Nothing waits for room here."""

    def closed(self, reason: str) -> None:
        """Resolve everything pending after the connection has ended."""
        if self.is_closed:
            return
        self.is_closed, self.is_open = True, False
        self.roster.link_lost(self.peer, self, reason)
        lost = list(self._unacked)
        self._unacked.clear()
        for batch, effects, origin, _ in lost:
            if not batch.is_hinted:
                self.peer.hints.append(origin, effects)
            batch.lost()
        asked, self._asked = self._asked, {}
        self.peer.unanswered += asked.values()
        self.peer.fail_unanswered(self.roster.turn.mono_s)
        self.forget_digests()
        self.on_closed()

    @property
    def is_late(self) -> bool:
        """Whether a digest is overdue, because the peer or the network is slow."""
        return bool(self._digests) and self.roster.turn.mono_s - self._digests[0].asked_s > LATE_S

    def look_at_digests(self) -> None:
        """Call the callbacks of overdue digests with LATE."""
        for asked in list(self._digests) if self.is_late else ():
            if not asked.is_late and self.roster.turn.mono_s - asked.asked_s > LATE_S:
                asked.is_late = True
                for answer in asked.answers:
                    answer(LATE, 0)

    def forget_digests(self) -> None:
        """Fail all pending questions for digests, and ignore their answers."""
        asked = [answer for sent in self._digests for answer in sent.answers]
        asked += [answer for _, answer, _ in self._questions]
        for sent in self._digests:
            sent.answers = [_unheard] * len(sent.answers)
        self._questions = []
        for digest_answer in asked:
            digest_answer(None, 0)


def _nobody(*answer: Any) -> None:
    """Ignore the answer."""


_NOBODY = Asked(_nobody)


def _is_done(answer: list[Any]) -> bool:
    """Whether the requests of an ANSWERS entry were executed."""
    return answer[2] is not None


def _unheard(theirs: int | None, ours: int) -> None:
    """Ignore the digest."""
