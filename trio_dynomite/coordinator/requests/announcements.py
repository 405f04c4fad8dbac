"""Decide whether a push or a message must wait for the earlier writes of its connection.

Another client acts on an **announcement**, so what was written before must be readable by then. Requests on
different routes run in parallel, so an announcement waits until the earlier writes have their replies.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.commands.row import MESSAGE, TO_STREAM

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.routes import Route


@define
class Unanswered:
    """The writes of one connection since it last had all its replies, without those answered immediately."""

    kinds: int = 0
    """Their `Row.write_kind`, combined."""
    route: Route | None = None
    """The route of all of them; None if they have several."""

    def add(self, kind: int, route: Route | None) -> None:
        """Note a write whose reply comes later."""
        self.route = route if self.route is route or not self.kinds else None
        self.kinds |= kind

    def hold(self, announces: int, route: Route | None) -> bool:
        """Whether an announcement must wait.

        Pushes of one kind do not wait for each other. On one route, all replicas keep the order anyway, and
        the reply to a pop waits for the copy on its node. That of XREAD does not, and a script may call XADD.
        """
        if not announces or not self.kinds & ~(MESSAGE if announces & MESSAGE else announces):
            return False
        if route is None or route is not self.route:
            return True
        return bool(announces & (TO_STREAM | MESSAGE)) and not route.is_primary
