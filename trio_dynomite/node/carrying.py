"""Keep what was changed at run time when a node has lost its storage server, and begins a new run."""

from contextlib import suppress
from typing import TYPE_CHECKING

from trio_dynomite.commands.scripting.shared import is_data
from trio_dynomite.model import NodeState
from trio_dynomite.server.answers.config.parameters import parameters, prepare

if TYPE_CHECKING:
    from trio_dynomite.node.process import NodeProcess
    from trio_dynomite.server.server import Server

_STAMPED = ("notify-keyspace-events", "requirepass")
"""The parameters that `_carry_shared` keeps. Setting them again would give them new timestamps."""


def carry_over(before: NodeProcess, node: NodeProcess) -> None:
    """Give a node that has not started what clients and operators have changed in the run before it."""
    old, has_caught_up = before.coordinator.store, before.coordinator.own.data.has_recovered
    start = old.start.next_run(old.write_counter, old.metadata.members, has_caught_up=has_caught_up)
    store = node.coordinator.store
    store.start = start.beside(store.start.other_data, is_newer=store.start.is_superseded)
    _carry_shared(before.server, node.server)
    _carry_parameters(before.server, node.server)
    if (pause := before.server.pause).is_on:
        node.server.pause.begin(pause.until_s - node.coordinator.turn.mono_s, is_for_all=pause.is_for_all)
    node.admin.was_drained = before.admin.was_drained or before.coordinator.own.state is NodeState.STANDBY


def _carry_shared(before: Server, server: Server) -> None:
    """Keep the timestamps of what all nodes share, so that it loses against changes missed meanwhile."""
    server.connections.users, events = before.users, before.notifications
    if events.since:
        server.notifications.want(events.letters, events.since)
    # Libraries are data: they come from the store.
    scripts = {name: one for name, one in before.scripts.shared.entries.items() if not is_data(name)}
    server.scripts.merge(scripts)
    stamps = [server.users.history.newest, events.since, *[since for since, _ in scripts.values()]]
    server.coordinator.keyspace.clock.observe(max(stamps))


def _carry_parameters(before: Server, server: Server) -> None:
    fresh = parameters(server)
    for name, value in parameters(before).items():
        if name not in _STAMPED and value != fresh.get(name):
            with suppress(ValueError):  # CONFIG SET cannot have changed it
                prepare(server, name, value)()
