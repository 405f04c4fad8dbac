"""A node asks only one peer at a time for a large value that may come whole.

A returning node finds the same difference by a gap and by a sync with each peer. Those that wait for the
first answer then need only the patches since.

This only saves bytes, so no wait may last. A peer can hold its answer until a write is committed, and that
may need the gap which waits here.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.data.long_string import LONG
from trio_dynomite.data.record import VALUE, is_long_string

if TYPE_CHECKING:
    from trio_dynomite.storage.store import Store
    from trio_dynomite.turn import Turn


@define(eq=False)
class _Question:
    asker: Asker
    heard_s: float
    """When it was asked, or more of a long frame had arrived."""
    arrived: int = 0
    waiting: list[Callable[[], None]] = field(factory=list)


@define(eq=False)
class Copying:
    """The open questions of one node, by key."""

    store: Store
    turn: Turn
    questions: dict[bytes, _Question] = field(factory=dict)

    def tick(self, patience_s: float) -> None:
        """Wait no longer for the answers that have not begun in this time, or have stopped."""
        for key, question in list(self.questions.items()):
            before, question.arrived = question.arrived, question.asker.arrived()
            if before != question.arrived > LONG:
                question.heard_s = self.turn.mono_s
            elif self.turn.mono_s - question.heard_s > patience_s:
                question.asker.answered([key])


@define(eq=False)
class Asker:
    """Asks on one connection."""

    copying: Copying
    arrived: Callable[[], int]
    """Returns the bytes of the frame that is arriving there."""

    def may_ask(self, keys: list[bytes], again: Callable[[], None]) -> bool:
        """Note a question for keys whose records are in memory. False: wait until `again` is called."""
        store, questions = self.copying.store, self.copying.questions
        for key in keys:
            if key in questions and questions[key].asker is not self:
                questions[key].waiting.append(again)
                return False
        for key in keys:
            record = store.get(store.slot_of(key), key)
            if key not in questions and (record[VALUE] is None or is_long_string(record)):
                questions[key] = _Question(self, self.copying.turn.mono_s)
        return True

    def answered(self, keys: Iterable[bytes]) -> None:
        """Let others ask for these keys."""
        questions = self.copying.questions
        for key in keys:
            if key in questions and questions[key].asker is self:
                for again in questions.pop(key).waiting:
                    self.copying.turn.soon(again)
