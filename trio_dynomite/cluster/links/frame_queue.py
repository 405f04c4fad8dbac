"""A queue of the frames that cannot be handled when they arrive.

If not all records are in memory, a frame waits until those of its keys are cached, and a frame with writes
until storage keeps up. A frame with a large collection waits while it is decoded (`long_frames.py`). Later
frames wait behind it, so the order stays. Only heartbeats pass, if the wait is for a congested disk, or for a
large collection that is decoded or read.
"""

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.data.uses import Uses
from trio_dynomite.errors import UnreadableError
from trio_dynomite.native.frames import UsualFrames
from trio_dynomite.protocol.frames import MISTAKES, UNREAD, FrameReader
from trio_dynomite.protocol.messages import (
    Deltas,
    Digest,
    Effects,
    Fetch,
    Fields,
    Gap,
    Groups,
    Records,
    Report,
    Slots,
)
from trio_dynomite.storage.in_core import InCore

if TYPE_CHECKING:
    from trio_dynomite.protocol.frames import FrameSteps
    from trio_dynomite.protocol.messages import GroupEntry
    from trio_dynomite.protocol.pipe import Pipe
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn

_LINE_MAX = 64
"""With more waiting frames, nothing is read from the peer."""
_PASSED_BYTES = 32 << 20
"""The same while heartbeats pass, since that wait lasts longer than a peer waits for a heartbeat."""
_WITH_KEYS = (Effects, Groups, Digest)
"""Of the usual frames."""
_WRITING = (Effects, Groups, Slots, Records, Deltas)
Handlers = dict[type[Fields], Callable[[Any], None]]


@define(eq=False)
class _Frame:
    message: Fields | None
    """None until it is decoded."""
    is_here: bool = False
    """Whether its records have come."""


@define(eq=False)
class FrameQueue:
    """The waiting frames of one connection."""

    store: Store
    turn: Turn
    pipe: Pipe
    read: Callable[[int, list[Any]], Fields | None]
    """Makes the message of a frame; None if its kind is unknown."""
    handle: Callable[[Fields], None]
    on_mistake: Callable[[Exception], None]
    """Ends the connection after a malformed frame."""
    keys_of_groups: Callable[[list[GroupEntry]], list[bytes]] = lambda groups: []
    uses_of_groups: Callable[[list[GroupEntry]], Uses] = lambda groups: ()
    reader: FrameReader = field(factory=FrameReader)
    feed: Callable[[bytes], bool] = field(init=False)
    """Takes bytes from the peer, and stops reading if too much waits. May raise one of `MISTAKES`.

    Returns whether `reader` has got some of them, as it does of any long frame."""
    is_closed: bool = False
    """If so, it takes no more frames."""
    _fetches: bool = field(init=False)
    """Whether some records are not in memory."""
    undecoded: int = 0
    """How many of the frames are still being decoded."""
    _frames: deque[_Frame] = field(factory=deque)
    _bytes: int = 0
    """What was received since the queue was empty."""
    _heartbeats: int = 0
    """How many of the frames are heartbeats."""
    _is_holding: bool = False
    _awaits_store: bool = False
    """Whether the store will wake the first frame. A second wait would be repeated for all frames."""

    def __attrs_post_init__(self) -> None:
        self._fetches = self.store.fetches and self.store.capabilities.has_stamps
        self.feed = lambda data: self.feed_rest(data, len(data))

    def let_core_read(self, handlers: Handlers) -> None:
        """Let the native core give these usual frames to their handlers, if the store merges its effects."""
        if self._fetches:
            handlers = handlers | {
                form: partial(self._when_here, handlers[form]) for form in _WITH_KEYS if form in handlers
            }
        if isinstance(self.store, InCore):
            self.feed = UsualFrames(self, handlers).feed

    def _when_here(self, handle: Callable[[Fields], None], message: Fields) -> None:
        if (keys := self._keys_of(message)) or self.store.is_congested:
            self.take(message, keys)
        else:
            handle(message)

    @property
    def _is_slow(self) -> bool:
        return self.store.is_slow or self.undecoded > 0

    @property
    def holds_heartbeats(self) -> bool:
        """Whether a heartbeat has arrived, and waits for storage."""
        return self._heartbeats > 0

    def feed_rest(self, rest: bytes, size: int) -> bool:
        """As `feed`, for the end of `size` bytes whose first frames the core has read."""
        if rest:
            for kind, fields in self.reader.feed(rest):
                if self.is_closed:
                    return False
                self.receive(kind, fields)
        if self._frames:
            self._bytes += size
            if self._bytes > _PASSED_BYTES if self._is_slow else len(self._frames) > _LINE_MAX:
                self._is_holding = True
                self.pipe.hold(True)
        return bool(rest)

    def receive(self, kind: int, fields: list[Any]) -> None:
        """Handle a frame that has arrived, now or after the ones before it. May raise one of `MISTAKES`."""
        message = self.read(kind, fields)
        if message is None:
            if kind == UNREAD:
                self._frames.append(frame := _Frame(None))
                self.undecoded += 1
                self.turn.soon(partial(self._decode, frame, fields[0]))
        elif self._fetches or self._frames:
            self.take(message)
        else:
            self.handle(message)

    def take(self, message: Fields, keys: list[bytes] | None = None) -> None:
        """The same with a decoded frame, whose missing `keys` may be known. A mistake ends the connection."""
        frame = _Frame(message)
        frame.is_here = self._fetch(frame, keys)
        if frame.is_here and not self._frames and self._may_write(message):
            self._handle(message)
            return
        self._frames.append(frame)
        self._heartbeats += isinstance(message, Report)
        if self._is_slow:
            self._pass_heartbeats()

    def _fetch(self, frame: _Frame, keys: list[bytes] | None = None) -> bool:
        """Whether a frame has its records. If not, they are fetched."""
        if not self._fetches or (message := frame.message) is None:
            return True
        return self.store.when_here(
            keys or self._keys_of(message), partial(self._arrived, frame), self._uses_of(message)
        )

    def _handle(self, message: Fields) -> None:
        try:
            self.handle(message)
        except MISTAKES as mistake:
            self.on_mistake(mistake)

    def _decode(self, frame: _Frame, steps: FrameSteps) -> None:
        if not self.undecoded:  # the connection has ended
            return
        try:
            try:
                if frame is self._frames[0]:
                    next(steps)
            except StopIteration as end:
                frame.message = self.read(*end.value)
                is_here = self._fetch(frame)
            else:
                self.turn.soon(partial(self._decode, frame, steps))
                return
        except MISTAKES as mistake:
            self.stop()
            self.on_mistake(mistake)
            return
        self.undecoded -= 1
        if is_here:
            self._arrived(frame)

    def stop(self) -> None:
        """Decode no more: the connection ends."""
        self.undecoded = 0

    def _keys_of(self, message: Fields) -> list[bytes]:
        if isinstance(message, Digest):
            return self.store.missing_among(message.keys)
        if isinstance(message, Groups):
            return self.keys_of_groups(message.entries)
        if isinstance(message, (Effects, Slots)):
            return self.store.missing_in(message.effects)
        if isinstance(message, Records):
            return self.store.missing_in(message.effects) + [delta.key for delta in message.deltas]
        return keys_of(message)

    def _uses_of(self, message: Fields) -> Uses:
        if isinstance(message, Effects):
            return self.store.uses_in(message.effects)
        return self.uses_of_groups(message.entries) if isinstance(message, Groups) else ()

    def _may_write(self, message: Fields) -> bool:
        self._awaits_store = isinstance(message, _WRITING) and not self.store.when_writable(self._woken)
        return not self._awaits_store

    def _pass_heartbeats(self) -> None:
        if self._heartbeats:
            frames, self._heartbeats = self._frames, 0
            self._frames = deque([frame for frame in frames if not isinstance(frame.message, Report)])
            for frame in frames:
                if isinstance(frame.message, Report):
                    self._handle(frame.message)

    def _arrived(self, frame: _Frame) -> None:
        frame.is_here = True
        self._go_on()

    def _woken(self) -> None:
        self._awaits_store = False
        self._go_on()

    def _go_on(self) -> None:
        if self._awaits_store:
            return
        store = self.store
        while self._frames:
            message = self._frames[0].message
            if message is None or not (self._frames[0].is_here and self._may_write(message)):
                return
            # They may have left the cache again, and a turn cannot wait for a server. Only requests can.
            if not (isinstance(message, Groups) or store.when_readable(self._keys_of(message), self._woken)):
                self._awaits_store = True
                return
            self._heartbeats -= isinstance(message, Report)
            try:
                self._frames.popleft()
                self._handle(message)
            except Exception as error:
                self.pipe.close("internal error")  # the next acknowledgement would include this frame
                if not isinstance(error, UnreadableError):
                    raise
                store.health.on_unreadable(error)
                return
        self._bytes = 0
        if self._is_holding:
            self._is_holding = False
            self.pipe.hold(False)


def keys_of(message: Fields) -> list[bytes]:
    """The keys whose records are needed to handle a frame without effects or requests."""
    if isinstance(message, Deltas):
        return [delta.key for delta in message.deltas]
    if isinstance(message, Fetch | Gap):
        return message.keys + [lack.key for lack in message.lacks]
    return []
