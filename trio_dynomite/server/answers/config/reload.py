"""Reload the configuration of a running node, and apply what can change, like CONFIG SET and ACL SETUSER.

Only differences to the file as it was read last are applied. Other changes by CONFIG SET stay.
"""

from typing import TYPE_CHECKING

from attrs import evolve

from trio_dynomite.cluster.cluster import Cluster
from trio_dynomite.config import Settings
from trio_dynomite.config.changes import Change, changes
from trio_dynomite.data.stamp import horizon_at
from trio_dynomite.server.answers.config.kept import (
    EVENTS,
    PARAMETERS,
    SET_AT_START,
    Parameter,
    parameters_of,
    why_fixed,
    worded,
)
from trio_dynomite.server.answers.config.parameters import prepare
from trio_dynomite.server.answers.config.safety import ALWAYS, sync_setting
from trio_dynomite.server.answers.config.safety_parameters import APPENDFSYNC, appendfsync_of, without_effect
from trio_dynomite.server.notifications import parse_classes

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

_ACCESS = ("access.requirepass", "access.users")
_ADMIN = ("admin.token", "admin.tokens", "admin.open_reads", "admin.open_changes")
"""The admin port looks at them with every request."""
_SINCE_START = 1
"""The timestamp of the file's classes of events. They reach a node whose file has none, and lose against
every change in the running cluster."""


def start(server: Server) -> None:
    """Give a new server the parameters that it is not built with, and report those that it cannot honour."""
    server.troubles.reasons["parameters_ignored"] = lambda: " ".join(without_effect(server))
    settings = server.settings
    defaults = Settings(nodes=settings.nodes)
    for setting, parameter in SET_AT_START.items():
        if (value := worded(settings, setting)) == worded(defaults, setting) or why_fixed(
            settings, parameter.name
        ):
            continue
        if setting == EVENTS:
            server.notifications.want(parse_classes(value.encode()), _SINCE_START)
        else:
            prepare(server, parameter.name, value.encode())()


def missing_events(server: Server, settings: Settings) -> str:
    """Return the file's classes of events if the cluster's shared value lacks some of them, or ""."""
    wanted = worded(settings, EVENTS)
    return "" if parse_classes(wanted.encode()) <= server.notifications.letters else wanted


def put_in_force(server: Server, before: Settings, now: Settings) -> list[tuple[Change, str]]:
    """Apply what can change, and return all differences with the reason why each is not in effect, or ""."""
    outcomes, syncs, parameters = [], sync_setting(server.settings), parameters_of(server.settings)
    server.shared_users.read(now.access.definitions, _stamp(server.coordinator.cluster))
    for change in changes(before, now):
        if change.setting in _ACCESS:
            why = ""
        elif change.setting.startswith("homes."):
            is_same = now.homes.rules == server.coordinator.homes.routing.homing.now
            why = "" if is_same else "change the homes of a running cluster with the command `home`"
        elif change.setting in _ADMIN:
            _, _, name = change.setting.partition(".")
            admin = evolve(server.settings.admin, **{name: change.now})
            server.settings, why = evolve(server.settings, admin=admin), ""
        elif change.setting == EVENTS:
            server.notifications.want(parse_classes(change.now.encode()), _stamp(server.coordinator.cluster))
            server.notifications.share(lambda: None)
            why = ""
        elif change.setting in parameters:
            why = _set_parameter(server, parameters[change.setting], change)
        elif change.setting in PARAMETERS:
            why = ""  # it is for nodes with other storage
        elif syncs and change.setting == syncs[0] and change.now in (ALWAYS, syncs[1]):
            prepare(server, APPENDFSYNC, appendfsync_of(change.now).encode())()
            why = ""
        else:
            why = "it takes effect when the node is started again"
        outcomes.append((change, why))
    return outcomes


def _set_parameter(server: Server, parameter: Parameter, change: Change) -> str:
    try:
        prepare(server, parameter.name, str(parameter.worded(change.now)).encode())()
    except ValueError as why:
        return str(why)
    return ""


def _stamp(cluster: Cluster) -> int:
    """Return a timestamp of this moment. The clock of timestamps stands still until the node has served."""
    roster = cluster.roster
    stamp = roster.keyspace.clock.next()
    if roster.has_served:
        return stamp
    now_ms = cluster.clocks.stamp_ms(roster.turn.now_ms, roster.turn.mono_s)
    return max(stamp, horizon_at(now_ms) | roster.node.id)
