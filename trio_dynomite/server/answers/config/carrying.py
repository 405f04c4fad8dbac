"""Keep what was changed at run time when a node begins anew in its process, after losing its storage server."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from trio_dynomite.server.answers.config.parameters import SHARED, parameters, prepare
from trio_dynomite.server.permission import share

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server


def carry_over(before: Server, server: Server) -> None:
    """Give a new server the users and parameters of the one before it."""
    # What all nodes share keeps its timestamps, so that it loses against changes that the node has missed.
    server.users, events = before.users, before.notifications
    share(server)
    if events.since:
        server.notifications.want(events.letters, events.since)
    server.engine.keyspace.clock.observe(max(server.users.newest, events.since))
    fresh = parameters(server)
    for name, value in parameters(before).items():
        if name not in SHARED and value != fresh.get(name):
            with suppress(ValueError):  # CONFIG SET cannot have changed it
                prepare(server, name, value)()
