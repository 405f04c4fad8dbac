"""The commit log: a hidden list with the committed effects that their participants may still lack.

A commit appends one element. So it is whole or absent wherever the list goes, with any number of racks.
Effects are idempotent, and may stay here after they were merged.
"""

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.coordinator.locks.groups import on_single_keys
from trio_dynomite.coordinator.locks.messages import Effect, Outcome, Post, bodies_of, effects_of
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.storage.keyspace import StoreKeyspace
from trio_dynomite.storage.reads import NOT_READ

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.storage.sequences import ListView

_SLACK = 200
"""The commit log is rewritten when it is this much longer than twice the effects that are still needed."""


def effects_in(elements: Iterable[bytes]) -> Iterator[Effect]:
    """Decode the elements of a commit log, as effects on keys."""
    return on_single_keys(_decoded(elements))


def _decoded(elements: Iterable[bytes]) -> list[Effect]:
    return effects_of([body for element in elements for body in decode_body(element)])


@define(eq=False)
class CommitLog:
    """The commit log in one term of its primary. Its record must be in memory."""

    post: Post
    replica_set: ReplicaSet
    _size: int = 0
    """Its effects and elements."""

    def take_over(self, then: Outcome) -> list[Effect]:
        """Return the effects in the commit log. They are committed once `then` is called without an error."""
        self.post.roster.keyspace.looked = NOT_READ
        found = _decoded(self._elements())
        self._write(found, then, replaces=True)
        return found

    def commit(
        self, new: list[Effect], count: int, needed: Callable[[], list[Effect]], then: Outcome
    ) -> None:
        """Add effects. `needed` returns the `count` effects that are not merged yet, with the new ones."""
        if count == len(new) or self._size > 2 * count + _SLACK:
            self._write(new if count == len(new) else needed(), then, replaces=True)
        else:
            self._write(new, then, replaces=False)

    def clear(self, then: Outcome) -> None:
        """Delete the commit log: all effects are merged."""

        def change() -> None:
            StoreKeyspace.delete(self.post.roster.keyspace, self.post.commit_log)

        self.post.write(self.replica_set, change, then, for_all=False)

    def _elements(self) -> ListView:
        """Not the native core's view, whose writes the index of hidden records does not see."""
        return StoreKeyspace.list_at(self.post.roster.keyspace, self.post.commit_log)

    def _write(self, effects: list[Effect], then: Outcome, *, replaces: bool) -> None:
        def change() -> None:
            elements = self._elements()
            elements.push([encode_body(bodies_of(effects))], left=False)
            if replaces:
                elements.keep(len(elements) - 1, len(elements))

        self._size = 1 + len(effects) + (0 if replaces else self._size)
        self.post.write(self.replica_set, change, then, for_all=False)
