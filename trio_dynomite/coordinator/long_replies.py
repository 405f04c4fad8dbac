"""Encode long replies (`commands/long_replies.py`) in slices: one piece in a turn, the oldest reply first."""

from collections import deque
from collections.abc import Callable
from io import BytesIO
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.repeats import TOO_LONG
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol import replies

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.long_replies import Pieces
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.turn import Turn

_ELEMENT_BYTES = 8
"""What a waiting reply holds for each element: its address."""


@define(eq=False)
class LongReplies:
    """The unfinished replies of one node."""

    turn: Turn
    load: Load
    keyspace: StoreKeyspace
    on_bug: Callable[[str, Exception], bytes]
    """Reports an exception in our code, and returns the reply."""
    _waiting: deque[tuple[Pieces, Waiter]] = field(factory=deque, init=False)
    _encoded: BytesIO = field(factory=BytesIO, init=False)
    """The pieces of the first one so far. Joining them at the end would be a pause of its own."""

    def is_encoding(self) -> bool:
        """Whether any reply is unfinished."""
        return bool(self._waiting)

    def finish(self, pieces: Pieces, waiter: Waiter) -> None:
        """Give `waiter` the reply that these pieces make."""
        if not self._waiting:
            self.turn.soon(self._slice)
        self._waiting.append((pieces, waiter))
        self.load.begin(pieces[0] * _ELEMENT_BYTES)

    def _slice(self) -> None:
        (_, pieces), _ = self._waiting[0]
        try:
            self._encoded.write(next(pieces))
        except StopIteration:
            self._answer(self._encoded.getvalue())
        except CommandError, MemoryError:
            self._answer(replies.error(TOO_LONG))
        except Exception as error:
            self._answer(self.on_bug("a long reply", error))
        else:
            if self._encoded.tell() > self.keyspace.reply_max:
                self._answer(replies.error(TOO_LONG))
            else:
                self.turn.soon(self._slice)

    def _answer(self, reply: bytes) -> None:
        self._encoded = BytesIO()
        (count, _), waiter = self._waiting.popleft()
        if self._waiting:
            self.turn.soon(self._slice)
        self.load.end(count * _ELEMENT_BYTES)
        waiter.done(reply)
