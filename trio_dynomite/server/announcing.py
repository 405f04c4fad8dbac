"""Find out what a session's requests write and announce (`coordinator/requests/announcements.py`)."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import TYPE_CHECKING

from trio_dynomite.commands.row import ANNOUNCING, MESSAGE, Row, Spread
from trio_dynomite.data.databases import name_of
from trio_dynomite.server.lua import RUNS_SCRIPTS

if TYPE_CHECKING:
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

Requests = Sequence[tuple[Row, list[bytes]]]

_MAY_ANNOUNCE = re.compile(
    rb"""call(?!\s*\(\s*["'](?!(?:%b)["'])\w+["']\s*[,)])""" % "|".join(ANNOUNCING).encode(), re.IGNORECASE
)
"""Finds any use of `redis.call` or `pcall`, except with the literal name of a command that announces nothing.
"""


def announces(server: Server, row: Row, args: list[bytes]) -> int:
    """Return `Row.announces` of a request. A script that may push or publish counts as a message."""
    if row.name not in RUNS_SCRIPTS or not row.write:
        return row.announces
    source = server.scripts.source_of(row.name, args[1])
    return MESSAGE if source is None or _MAY_ANNOUNCE.search(source) else 0


def must_wait(session: Session, requests: Requests) -> bool:
    """Whether requests that run together must wait for the earlier writes of their session."""
    kinds = 0
    for row, args in requests:
        kinds |= announces(session.server, row, args)
    return bool(kinds) and session.unanswered.hold(kinds, _route_of(session.server, requests))


def note(session: Session, requests: Requests) -> None:
    """Note requests that have run together, and whose reply comes later."""
    kinds = 0
    for row, _ in requests:
        kinds |= row.write_kind if row.write else 0
    if kinds:
        session.unanswered.add(kinds, _route_of(session.server, requests))


def _route_of(server: Server, requests: Requests) -> Route | None:
    """Return the route of all that the requests use; None if there may be several."""
    table = server.engine.table
    if any([row.spread is Spread.SESSION for row, _ in requests]):
        return None
    if len(table.routes) == 1:
        return table.routes[0]
    if any([row.name in RUNS_SCRIPTS for row, _ in requests]):
        return None  # it may use keys that it does not declare
    routes = {table.of_key(name_of(0, key)) for row, args in requests for key in row.keys(args)}
    return routes.pop() if len(routes) == 1 else None
