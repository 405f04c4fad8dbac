"""A queue of frames for nodes whose storage is on a server.

A frame waits until the records of its keys are cached. Later frames wait behind it, so the order stays.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import TYPE_CHECKING, cast

from attrs import define, field

from trio_dynomite.data.effect import FIELDS, Flat
from trio_dynomite.protocol.messages import Deltas, Digest, Effects, Fetch, Fields, Gap, Records, Slots

if TYPE_CHECKING:
    from trio_dynomite.protocol.pipe import Pipe
    from trio_dynomite.storage.remote.store import RemoteStore
    from trio_dynomite.storage.store import Store

_LINE_MAX = 64
"""With more waiting frames, nothing is read from the peer."""


@define(eq=False)
class FrameQueue:
    """The waiting frames of one connection."""

    store: RemoteStore
    pipe: Pipe
    handle: Callable[[Fields], None]
    _frames: deque[Fields] = field(factory=deque)

    def take(self, message: Fields) -> None:
        """Handle a frame, now or after the ones before it."""
        missing = self.store.missing(keys_of(message))
        if not missing and not self._frames:
            self.handle(message)
            return
        self._frames.append(message)
        if missing:
            self.store.fetch(missing, self._go_on)
        if len(self._frames) > _LINE_MAX:
            self.pipe.hold(True)

    def _go_on(self) -> None:
        while self._frames:
            missing = self.store.missing(keys_of(self._frames[0]))
            if missing:
                # They are being fetched, or were evicted again.
                self.store.fetch(missing, self._go_on)
                return
            self.handle(self._frames.popleft())
        self.pipe.hold(False)


def frame_queue_of(store: Store, pipe: Pipe, handle: Callable[[Fields], None]) -> FrameQueue | None:
    """The queue for a connection; None if all records are in the node."""
    able = store.capabilities
    if not (able.is_remote and able.has_stamps):
        return None
    return FrameQueue(cast("RemoteStore", store), pipe, handle)


def keys_of(message: Fields) -> list[bytes]:
    """The keys whose records are needed to handle a frame."""
    if isinstance(message, Effects | Slots):
        return _keys_of_records(message.effects)
    if isinstance(message, Records):
        return _keys_of_records(message.effects) + [delta.key for delta in message.deltas]
    if isinstance(message, Deltas):
        return [delta.key for delta in message.deltas]
    if isinstance(message, Fetch | Gap):
        return message.keys + [lack.key for lack in message.lacks]
    if isinstance(message, Digest):
        return [key for asked in message.keys for key in ([asked] if isinstance(asked, bytes) else asked)]
    return []


def _keys_of_records(effects: Flat) -> list[bytes]:
    """The keys of effects; a flush has none."""
    return [key for key in effects[2::FIELDS] if key]
