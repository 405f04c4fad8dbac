"""Reload the configuration of a running node, and apply what can change, like CONFIG SET and ACL SETUSER.

Only differences to the file as it was read last are applied. Other changes by CONFIG SET stay.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from math import ceil
from typing import TYPE_CHECKING, Any

from attrs import evolve, frozen

from trio_dynomite.config import units
from trio_dynomite.config.changes import Change, changes
from trio_dynomite.data.stamp import cutoff_at
from trio_dynomite.server.answers.config.parameters import prepare
from trio_dynomite.server.permission import after_change

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.roster import Roster
    from trio_dynomite.config import Access, Settings
    from trio_dynomite.server.server import Server

_ACCESS = ("access.requirepass", "access.users")
_ADMIN = ("admin.token", "admin.tokens", "admin.open_reads", "admin.open_changes")
"""The admin port looks at them with every request."""


@frozen
class Parameter:
    """A parameter of CONFIG SET with its setting."""

    name: str
    worded: Callable[[Any], object]
    """Its value, of the setting's."""
    written: Callable[[str], str | int]
    """Converts the parameter's value to the setting's."""


def _milliseconds(seconds: float) -> int:
    return round(seconds * 1000)


PARAMETERS: Mapping[str, Parameter] = {
    "consistency.read": Parameter("read-consistency", lambda level: level.name, str),
    "consistency.write": Parameter("write-consistency", lambda level: level.name, str),
    "limits.client_input": Parameter("client-query-buffer-limit", int, units.written_size),
    "limits.clients": Parameter("maxclients", int, int),
    "limits.max_memory": Parameter("maxmemory", int, units.written_size),
    "limits.max_memory_policy": Parameter("maxmemory-policy", str, str),
    "timeouts.idle": Parameter("timeout", ceil, lambda value: units.written_ms(int(value) * 1000)),
    "timeouts.keepalive": Parameter("tcp-keepalive", ceil, lambda value: units.written_ms(int(value) * 1000)),
    "timeouts.request": Parameter("request-timeout", _milliseconds, units.written_ms),
}
"""The parameters by setting."""


def put_in_force(server: Server, before: Settings, now: Settings) -> list[tuple[Change, str]]:
    """Apply what can change, and return all differences with the reason why each is not in effect, or ""."""
    outcomes = []
    _change_access(server, now.access)
    for change in changes(before, now):
        if change.setting in _ACCESS:
            why = ""
        elif change.setting in _ADMIN:
            _, _, name = change.setting.partition(".")
            admin = evolve(server.settings.admin, **{name: change.now})
            server.settings, why = evolve(server.settings, admin=admin), ""
        elif change.setting in PARAMETERS:
            why = _set_parameter(server, change)
        else:
            why = "it takes effect when the node is started again"
        outcomes.append((change, why))
    return outcomes


def _set_parameter(server: Server, change: Change) -> str:
    parameter = PARAMETERS[change.setting]
    try:
        prepare(server, parameter.name, str(parameter.worded(change.now)).encode())()
    except ValueError as why:
        return str(why)
    return ""


def _change_access(server: Server, now: Access) -> None:
    """Apply the file's users if they have changed."""
    if server.users.have_changed(now.definitions):
        after_change(server, server.users.reconfigure(now.definitions, _stamp(server.engine.roster)))
        server.share_users(lambda: None)


def _stamp(roster: Roster) -> int:
    """Return a timestamp of this moment. The clock of timestamps stands still until the node has served."""
    stamp = roster.keyspace.clock.next()
    if roster.has_served:
        return stamp
    now_ms = roster.clocks.stamp_ms(roster.turn.now_ms, roster.turn.mono_s)
    return max(stamp, cutoff_at(now_ms) | roster.node.id)
