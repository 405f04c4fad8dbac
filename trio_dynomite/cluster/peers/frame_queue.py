"""A queue of frames for nodes whose records are not all in memory.

A frame waits until the records of its keys are cached, and a frame with writes until storage keeps up. Later
frames wait behind it, so the order stays. Only heartbeats pass frames that wait for a congested disk.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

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

if TYPE_CHECKING:
    from trio_dynomite.protocol.messages import GroupEntry
    from trio_dynomite.protocol.pipe import Pipe
    from trio_dynomite.storage.store import Store

_LINE_MAX = 64
"""With more waiting frames, nothing is read from the peer."""
_CONGESTED_BYTES = 32 << 20
"""The same during a congestion, which lasts longer than a peer waits for a heartbeat."""
_WRITING = (Effects, Groups, Slots, Records, Deltas)


@define(eq=False)
class _Frame:
    message: Fields
    is_here: bool = False
    """Whether its records have come."""


@define(eq=False)
class FrameQueue:
    """The waiting frames of one connection."""

    store: Store
    pipe: Pipe
    handle: Callable[[Fields], None]
    keys_of_groups: Callable[[list[GroupEntry]], list[bytes]]
    _frames: deque[_Frame] = field(factory=deque)
    _bytes: int = 0
    """What was received since the queue was empty."""
    _heartbeats: int = 0
    """How many of the frames are heartbeats."""
    _is_holding: bool = False

    def take(self, message: Fields) -> None:
        """Handle a frame, now or after the ones before it."""
        frame = _Frame(message)
        frame.is_here = self.store.when_here(self._keys_of(message), partial(self._arrived, frame))
        if frame.is_here and not self._frames and self._may_write(message):
            self.handle(message)
            return
        self._frames.append(frame)
        self._heartbeats += isinstance(message, Report)
        if self.store.is_congested:
            self._pass_heartbeats()

    def received(self, size: int) -> None:
        """Note that the frames in so many bytes were taken. Stop reading if too much waits."""
        if self._frames:
            self._bytes += size
            is_congested = self.store.is_congested
            if self._bytes > _CONGESTED_BYTES if is_congested else len(self._frames) > _LINE_MAX:
                self._is_holding = True
                self.pipe.hold(True)

    def _keys_of(self, message: Fields) -> list[bytes]:
        if isinstance(message, Effects | Slots):
            return self.store.missing_in(message.effects)
        if isinstance(message, Records):
            return self.store.missing_in(message.effects) + [delta.key for delta in message.deltas]
        return self.keys_of_groups(message.entries) if isinstance(message, Groups) else keys_of(message)

    def _may_write(self, message: Fields) -> bool:
        return not isinstance(message, _WRITING) or self.store.when_writable(self._go_on)

    def _pass_heartbeats(self) -> None:
        if self._heartbeats:
            frames, self._heartbeats = self._frames, 0
            self._frames = deque([frame for frame in frames if not isinstance(frame.message, Report)])
            for frame in frames:
                if isinstance(frame.message, Report):
                    self.handle(frame.message)

    def _arrived(self, frame: _Frame) -> None:
        frame.is_here = True
        self._go_on()

    def _go_on(self) -> None:
        store = self.store
        while self._frames:
            message = self._frames[0].message
            if not (self._frames[0].is_here and self._may_write(message)):
                return
            # They may have left the cache again, and a turn cannot wait for a server.
            if store.capabilities.is_remote and not store.when_here(self._keys_of(message), self._go_on):
                return
            self._heartbeats -= isinstance(message, Report)
            try:
                self.handle(self._frames.popleft().message)
            except Exception:
                self.pipe.close("internal error")  # the next acknowledgement would include this frame
                raise
        self._bytes = 0
        if self._is_holding:
            self._is_holding = False
            self.pipe.hold(False)


def frame_queue_of(
    store: Store,
    pipe: Pipe,
    handle: Callable[[Fields], None],
    keys_of_groups: Callable[[list[GroupEntry]], list[bytes]] = lambda groups: [],
) -> FrameQueue | None:
    """The queue for a connection; None if all records are in memory."""
    able = store.capabilities
    return (
        None if able.is_in_memory or not able.has_stamps else FrameQueue(store, pipe, handle, keys_of_groups)
    )


def keys_of(message: Fields) -> list[bytes]:
    """The keys whose records are needed to handle a frame without effects or requests."""
    if isinstance(message, Deltas):
        return [delta.key for delta in message.deltas]
    if isinstance(message, Fetch | Gap):
        return message.keys + [lack.key for lack in message.lacks]
    if isinstance(message, Digest):
        return [key for asked in message.keys for key in ([asked] if isinstance(asked, bytes) else asked)]
    return []
