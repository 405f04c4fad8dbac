"""Hold the messages of scripts until the earlier writes of their route can be read.

A message follows these writes on each connection to a replica. After quorum writes, it also waits until a
majority has them, and is dropped if their outcome is unknown. The messages of one route keep their order.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.batch import Batch
    from trio_dynomite.coordinator.routing.routes import Route


@define(eq=False)
class _Held:
    """A message, and the batch with the last write before it."""

    route: Route
    batch: Batch
    publish: Callable[[], None]
    is_new: bool = True
    """Whether it is of this turn. Only its end shows whether the batch has a quorum write."""
    has_failed: bool = False

    @property
    def lacks_majority(self) -> bool:
        """Whether the batch has a quorum write that is not acknowledged."""
        return bool(self.batch.guarded) and self.batch.acks < self.route.others_needed

    def done(self, reply: bytes) -> None:
        """Note that a majority has the batch, or by an error that none has acknowledged it."""
        self.has_failed = bool(reply)


@define(eq=False)
class HeldMessages:
    """The messages that wait on one node."""

    waiting: list[_Held] = field(factory=list)

    def add(self, route: Route | None, publish: Callable[[], None]) -> None:
        """Call `publish` after the writes that `route` has had so far."""
        if route is None or route.is_alone:
            publish()
            return
        batch = next((one for one in (route.direct, route.batch) if one.effects), route.sent)
        batch.is_urgent = True
        self.waiting.append(_Held(route, batch, publish))

    def publish(self) -> None:
        """Publish what may leave. The batches of the waiting messages must have been sent."""
        waiting, self.waiting = self.waiting, []
        held_up: set[Route] = set()
        for held in waiting:
            if held.is_new and held.lacks_majority:
                held.has_failed = not held.batch.outstanding
                held.batch.waiting.append((held.route.others_needed, held, b""))
            held.is_new = False
            if held.has_failed:
                continue
            if held.lacks_majority or held.route in held_up:
                held_up.add(held.route)
                self.waiting.append(held)
            else:
                held.publish()
