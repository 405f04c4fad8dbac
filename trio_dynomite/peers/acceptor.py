"""The answering end of a peer's connection: merges its effects, serves its requests, sends records."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.effect import FIELDS, RECORD
from trio_dynomite.data.stamp import NODE_BITS, pack
from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.member import decode_member
from trio_dynomite.peers.frame_queue import FrameQueue, frame_queue_of
from trio_dynomite.peers.identity import REPORT_FIELDS, Claim, Refusal, claim_in
from trio_dynomite.peers.packed import entries_reader, raw, size_of
from trio_dynomite.protocol.frames import FRAME_MAX, HELLO_MAX, MISTAKES, FrameReader, Kind, encode

if TYPE_CHECKING:
    from trio_dynomite.peers.peer import Peer
    from trio_dynomite.peers.roster import Roster
    from trio_dynomite.protocol.pipe import Pipe


_EFFECTS, _RELAY = int(Kind.EFFECTS), int(Kind.RELAY)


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
        self.acceptor.result(self.number, reply, self.clock)


@define(eq=False)
class Acceptor:
    """One peer's connection to this node."""

    roster: Roster
    pipe: Pipe
    caller: str = ""
    """The address from which it was opened."""
    peer: Peer | None = None
    """The peer, after its HELLO."""
    run: int = 0
    """The peer's run id (`identity.py`)."""
    why_not: Callable[[str, str, tuple[str, str]], str | None] = lambda name, host, place: None
    """Checks a caller's name, host, and (datacenter, rack) against its certificate. Returns what is wrong."""
    is_closed: bool = False
    pinged_s: float = 0.0
    """Monotonic time of its last ping."""
    _reader: FrameReader = field(init=False)
    _frames: int = 0
    """Number of received EFFECTS and RELAY frames."""
    _acked: int = 0
    _gaps: set[bytes] = field(factory=set)
    """Keys whose records this node has requested. Nothing is acknowledged before they arrive."""
    _rejected: list[int] = field(factory=list)
    """Frames to reject in the next acknowledgement: their sender is not primary in this node's view."""
    refused: dict[int, int] = field(factory=dict)
    """Lane → its number of retries when a request of it was last refused here."""
    passed_on: dict[int, Any] = field(factory=dict)
    """Lane → what of it this node holds, or passes on (`coordinator.requests.lanes.Lanes`)."""
    _results: list[Any] = field(factory=list)
    _answers: list[Any] = field(factory=list)
    _line: FrameQueue | None = field(init=False)
    """Waiting frames, if storage is on a server."""
    _result_bytes: int = 0
    """Bytes of both, plus the output that was unsent when the last requests arrived."""

    def __attrs_post_init__(self) -> None:
        self._line = frame_queue_of(self.roster.store, self.pipe, self._handle_late)
        self._reader = FrameReader(HELLO_MAX, self.roster.store.read_effects, entries_reader())

    def received(self, data: bytes) -> None:
        """Process bytes from the peer."""
        if self.roster.store.is_behind and not self.roster.coordinator.takes(len(data)):
            self._end(Kind.GOODBYE, "my disk is full, and I hold all that I may until there is room")
            return
        try:
            for kind, fields in self._reader.feed(data):
                if self.peer is None and kind not in (Kind.HELLO, Kind.MEMBERS):
                    raise ProtocolError("the first frame must be HELLO")
                if self.is_closed:
                    return
                if self._line is None:
                    self._handle(kind, fields)
                else:
                    self._line.take(kind, fields)
        except MISTAKES as mistake:
            self._broke(mistake)

    def _handle_late(self, kind: int, fields: list[Any]) -> None:
        """Process a frame that had to wait."""
        try:
            if not self.is_closed:
                self._handle(kind, fields)
        except MISTAKES as mistake:
            self._broke(mistake)

    def _broke(self, mistake: Exception) -> None:
        refusals = self.roster.strangers.refusals
        refusals.log("peer.protocol_error", peer=self.name, address=self.caller, error=repr(mistake))
        self._end(Kind.GOODBYE, f"you broke the peer protocol: {mistake!r}")

    @property
    def name(self) -> str:
        """The peer's name, or a question mark before its HELLO."""
        return self.peer.name if self.peer else "?"

    def _handle(self, kind: int, fields: list[Any]) -> None:
        if kind == _EFFECTS or kind == _RELAY:  # noqa: SIM109 - on the hot path
            self._on_effects(fields[0], fields[1], fields[-1], relay=kind == _RELAY)
        elif kind == Kind.GROUPS:
            self._result_bytes += self.pipe.unsent
            self.roster.coordinator.serve_groups(self, fields[0])
        elif kind == Kind.RUN:
            self._result_bytes += self.pipe.unsent
            self.roster.coordinator.serve(self, fields[0])
        elif kind == Kind.DIGEST:
            self.pipe.write(encode(Kind.DIGESTS, [self.roster.replica.digest_of(keys) for keys in fields[0]]))
        elif kind == Kind.FETCH:
            self.pipe.write(encode(Kind.RECORDS, fields[0], self.roster.replica.records_of(fields[1])))
        elif kind == Kind.SYNC:
            self._on_sync(*fields)
        elif kind == Kind.PING:
            self._on_ping(fields)
        elif kind == Kind.HELLO:
            self._on_hello(fields)
        elif kind == Kind.MEMBERS:
            self._on_members(fields)
        elif kind == Kind.GOODBYE:
            self.pipe.close(f"{self.name} said: {fields[0]}")

    def _on_sync(self, number: int, slots: list[int], digests: list[int]) -> None:
        replica = self.roster.replica
        differ = replica.first_that_differ(slots, digests)
        if not self.roster.store.when_open(differ, lambda: self._send_slots(number, slots, digests)):
            return
        self._send_slots(number, slots, digests)

    def _send_slots(self, number: int, slots: list[int], digests: list[int]) -> None:
        page = self.roster.replica.slots_that_differ(slots, digests)
        if self.is_closed:
            return
        if slots and not page[0]:  # other slots differ by now
            self._on_sync(number, slots, digests)
        else:
            if self.peer is not None and self.peer.unknown_until:
                page.append(pack(self.peer.unknown_until))
            self.pipe.write(encode(Kind.SLOTS, number, *page))
            if self.peer is not None:
                self.peer.synced_view = self.roster.own.view_number

    def _on_effects(self, origin: int, effects: list[Any], token: int, *, relay: bool) -> None:
        self._frames += 1
        roster = self.roster
        if token and token != roster.own.view_number and not roster.coordinator.counts(token, effects):
            self._rejected.append(self._frames)
        gaps = roster.replica.merge_effects(origin, effects)
        roster.coordinator.merged(origin, effects, token, relay=relay)
        if self._gaps:
            self._gaps.difference_update(_keys_of_records(effects))
        if gaps:
            missing = list(dict.fromkeys(gaps))
            self._gaps.update(missing)
            self.pipe.write(encode(Kind.GAP, missing))
        self.roster.unflushed_acceptors.append(self)

    def _on_ping(self, fields: list[Any]) -> None:
        assert self.peer is not None
        self.pinged_s = self.roster.turn.mono_s
        self.roster.peer_reported(self.peer, *fields[:REPORT_FIELDS])
        if len(fields) > REPORT_FIELDS:
            self.roster.identity.hear(self, claim_in(fields[REPORT_FIELDS:]))
        self.pipe.write(encode(Kind.PONG, *self.roster.report()))

    def _on_hello(self, fields: list[Any]) -> None:
        protocol, cluster, fingerprint, name, datacenter, rack, *theirs = fields[:11]
        roster = self.roster
        members, claim = fields[11:12], claim_in(fields[14:15])
        refusal = self._why_stranger((protocol, cluster, fingerprint), members, claim)
        if refusal is None and (lie := self._why_not_it(name, (datacenter, rack), members)) is not None:
            refusal = (lie,)
        if refusal is None:
            reason = roster.members.introduce(members) or roster.members.why_refuse(name, datacenter, rack)
            refusal = (reason,) if reason else None
        if refusal is not None:
            self._refuse(name, *refusal)
            return
        self.peer, self.run = roster.peers[name], claim.run
        self.peer.called_from = self.caller
        roster.introduced(self)
        roster.identity.join(claim.founders)
        self._reader.frame_max = FRAME_MAX
        report = self.roster.report()
        self.pipe.write(encode(Kind.WELCOME, self.roster.node.name, *report, *roster.identity.claim()))
        roster.peer_reported(self.peer, *theirs, *fields[12:14])
        roster.peer_called(self.peer)

    def _on_members(self, fields: list[Any]) -> None:
        """Answer a node that asks for the members."""
        protocol, cluster, fingerprint, members = fields[:4]
        roster = self.roster
        refusal = self._why_stranger((protocol, cluster, fingerprint), members, claim_in(fields[4:5]))
        if refusal is None and (lie := self._why_not_it(None, ("", ""), members)) is not None:
            refusal = (lie,)
        if refusal is None and (reason := roster.members.introduce(members, asks=True)) is not None:
            refusal = (reason,)
        if refusal is not None:
            self._refuse("?", *refusal)
            return
        packed, identity = roster.members.packed(), roster.identity.claim()
        self.pipe.write(encode(Kind.MEMBERS, self.roster.node.name, packed, *identity))
        self.pipe.close_when_sent()

    def _why_stranger(
        self, cluster: tuple[int, str, str], members: list[bytes], claim: Claim
    ) -> Refusal | None:
        """Why a caller belongs to another cluster, or is not the node of that name; None if it is fine."""
        roster = self.roster
        reason = roster.members.why_foreign(*cluster)
        return (reason,) if reason else roster.identity.why_refuse(members, claim)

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

    def _refuse(self, name: str, reason: str, *code: int) -> None:
        refusals = self.roster.strangers.refusals
        refusals.log("peer.refused", peer=str(name), address=self.caller, reason=reason)
        self._end(Kind.REFUSE, reason, *code)

    def send_report(self) -> None:
        """Report the new ring; later answers are based on it."""
        if self.peer is not None and not self.is_closed:
            self.pipe.write(encode(Kind.REPORT, *self.roster.report()))

    @property
    def is_full(self) -> bool:
        """Whether too many replies are unsent to serve more requests."""
        return self._result_bytes > self.roster.settings.peer_output_max

    def result(self, number: int, reply: Any, clock: int) -> None:
        """Queue the reply to a command."""
        if not self.is_closed:
            self._results.append((number, reply, clock))
            self._result_bytes += len(reply) if reply.__class__ is bytes else 0
            self.roster.unflushed_acceptors.append(self)

    def answer(self, number: int, replies: Sequence[bytes] | None, clock: int) -> None:
        """Queue the replies to a group of requests; None: they were not executed here."""
        if not self.is_closed:
            self._answers.append((number, clock, None if replies is None else raw(replies)))
            self._result_bytes += 0 if replies is None else size_of(replies)
            self.roster.unflushed_acceptors.append(self)

    def flush(self) -> None:
        """Send what the turn collected."""
        if self.is_closed:
            return
        if self._answers:
            self.pipe.write(encode(Kind.ANSWERS, self._answers))
            self._answers = []
            self._result_bytes = 0
        if not self._gaps and self._acked < self._frames and not self.roster.store.is_behind:
            self._acked = self._frames
            self.pipe.write(encode(Kind.ACK, self._acked, self._rejected))
            self._rejected = []
        if self._results:
            self.pipe.write(encode(Kind.RESULTS, self._results))
            self._results = []
            self._result_bytes = 0

    def _end(self, kind: Kind, reason: str, *code: int) -> None:
        self.pipe.write(encode(kind, reason, *code))
        self.pipe.close_when_sent()

    def drained(self) -> None:
        """Do nothing: output is not limited here."""

    def closed(self, reason: str) -> None:
        """Forget the connection."""
        self.is_closed = True
        self.roster.acceptor_closed(self)
        self.roster.coordinator.caller_gone(self)


def _keys_of_records(effects: list[Any]) -> set[bytes]:
    """The keys whose whole records are among the effects."""
    return {effects[at + 2] for at in range(0, len(effects), FIELDS) if effects[at] == RECORD}
