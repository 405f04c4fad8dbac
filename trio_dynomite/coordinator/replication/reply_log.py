"""A node's reply records of each primary, itself included. They stay encoded until an outcome query."""

from bisect import bisect_left
from collections import deque
from collections.abc import Container, Iterator
from itertools import takewhile
from math import inf
from operator import attrgetter, itemgetter

from attrs import define, field

from trio_dynomite.coordinator.requests.request_id import RECORDS_BYTES
from trio_dynomite.protocol.calls import AskMessages, FoundReplies, KeptMessages
from trio_dynomite.protocol.frames import decode_array
from trio_dynomite.protocol.messages import ReplyRecords
from trio_dynomite.turn import Turn

MESSAGES = -1
"""In place of a sender: the records of messages. Each has its number, the primary's run, and its words."""
_BYTES_MAX = RECORDS_BYTES
"""For each primary. The sender with the most records loses its oldest. So the last records between two nodes
that have lost each other stay, however busy the others are."""
_BYTES_A_FRAME = 400
"""What Python needs beside the records."""
_size_of, _place_of = attrgetter("size"), itemgetter(0, 1)


@define(eq=False)
class _Sent:
    """The records of one sender's request ids."""

    sender: int
    frames: deque[tuple[float, ReplyRecords]] = field(factory=deque)
    size: int = 0
    dropped_s: float = -inf

    def drop_oldest(self) -> int:
        self.dropped_s, frame = self.frames.popleft()
        size = len(frame.parts.pop(self.sender)) + _BYTES_A_FRAME
        self.size -= size
        return size


@define(eq=False)
class _Messages(_Sent):
    """The records of messages."""

    dropped: bytes = b""
    """Those of the last frame that was dropped."""
    _decoded: list[tuple[int, int, list[bytes], float, ReplyRecords]] = field(factory=list)
    """Run, number, words, time and frame. Every node with subscribers asks for the same."""
    _decoded_until: ReplyRecords | None = None

    def drop_oldest(self) -> int:
        self.dropped = self.frames[0][1].parts[MESSAGES]
        if self.frames[0][1] is self._decoded_until:
            self._decoded, self._decoded_until = [], None
        return _Sent.drop_oldest(self)

    def find(self, run: int, first: int) -> list[tuple[int, int, list[bytes], float, ReplyRecords]]:
        if self.frames and self.frames[-1][1] is not self._decoded_until:
            self._decoded_until = self.frames[-1][1]
            self._decoded = [
                (of_run, number, words, at_s, frame)
                for at_s, frame in self.frames
                for number, of_run, words in decode_array(frame.parts[MESSAGES])
            ]
            self._decoded.sort(key=_place_of)
        start, end = (bisect_left(self._decoded, at, key=_place_of) for at in ((run, first), (run + 1, 0)))
        return self._decoded[start:end]


@define(eq=False)
class _Log:
    """The records of one primary. All times are monotonic."""

    since_s: float
    """All writes that this node got from the primary after this time came with their records."""
    offered_s: float = -inf
    """When another replica last gave it writes of the primary."""
    rolled_back_s: float = -inf
    senders: dict[int, _Sent] = field(factory=dict)
    size: int = 0

    def of(self, sender: int) -> _Sent:
        return self.senders.get(sender) or self.senders.setdefault(
            sender, _Messages(sender) if sender == MESSAGES else _Sent(sender)
        )

    def find(
        self, sender: int, request_ids: Container[int], after_s: float
    ) -> Iterator[tuple[int, int, list[bytes], bool]]:
        for at_s, frame in takewhile(lambda one: one[0] >= after_s, reversed(self.of(sender).frames)):
            for request_id, at, replies in decode_array(frame.parts[sender]):
                if request_id in request_ids:
                    yield request_id, at, replies, at_s > self.rolled_back_s and not frame.has_gaps


@define(eq=False)
class ReplyLog:
    """The reply records of one node."""

    turn: Turn
    began_s: float = inf
    """When this run began to take frames."""
    _logs: dict[int, _Log] = field(factory=dict)

    def _of(self, primary: int) -> _Log:
        return self._logs.get(primary) or self._logs.setdefault(primary, _Log(-inf))

    def add(self, primary: int, frame: ReplyRecords) -> None:
        """Keep the records of a quorum frame that this node has sent or merged."""
        log = self._of(primary)
        while log.size > _BYTES_MAX:
            log.size -= max(log.senders.values(), key=_size_of).drop_oldest()
        for sender, part in frame.parts.items():
            sent, size = log.of(sender), len(part) + _BYTES_A_FRAME
            sent.frames.append((self.turn.mono_s, frame))
            sent.size, log.size = sent.size + size, log.size + size

    def note_offer(self, primary: int, replies: list[dict[int, bytes]] | None, *, is_its_own: bool) -> None:
        """Note that this node has accepted unresolved writes, from their primary or from another replica."""
        if replies is not None:
            for parts in replies:
                self.add(primary, ReplyRecords(parts))
        elif is_its_own:
            self._of(primary).since_s = self.turn.mono_s
        else:
            self._of(primary).offered_s = self.turn.mono_s

    def note_rollback(self, primary: int) -> None:
        """Note that some writes of this primary so far are gone."""
        self._of(primary).rolled_back_s = self.turn.mono_s

    def drop_before(self, then_s: float) -> None:
        """Forget the records for which no request waits any more."""
        for log in self._logs.values():
            for sender, sent in list(log.senders.items()):
                while sent.frames and sent.frames[0][0] < then_s:
                    log.size -= sent.drop_oldest()
                if not sent.frames and sent.dropped_s < then_s and sender != MESSAGES:  # proxies come and go
                    log.since_s = max(log.since_s, log.senders.pop(sender).dropped_s)

    def found_replies(
        self, primary: int, sender: int, request_ids: Container[int], within_s: float
    ) -> FoundReplies:
        """Return what the frames of the last seconds say about some request ids."""
        log, now_s = self._of(primary), self.turn.mono_s
        since_s = max(self.began_s, log.since_s, log.of(sender).dropped_s, now_s - within_s)
        records = list(log.find(sender, request_ids, now_s - within_s))
        return FoundReplies(records, now_s - since_s, now_s - log.offered_s)

    def messages(self, primary: int, call: AskMessages) -> KeptMessages:
        """Return what the frames of the last seconds have of some messages."""
        log, now_s = self._of(primary), self.turn.mono_s
        kept, after_s, since_s = log.of(MESSAGES), now_s - call.within_s, max(self.began_s, log.since_s)
        assert isinstance(kept, _Messages)
        records = [
            (number, words if at_s > log.rolled_back_s and not frame.has_gaps else [])
            for _, number, words, at_s, frame in kept.find(call.run, call.first)
            if at_s >= after_s
        ]
        # Numbers grow, so whoever has had the last ones that were dropped lacks none before them.
        for number, run, _ in decode_array(kept.dropped) if kept.dropped_s >= after_s else ():
            if run != call.run:
                since_s = max(since_s, kept.dropped_s)
            elif number >= call.first:
                records.append((number, []))
        return KeptMessages(records, now_s - since_s)
