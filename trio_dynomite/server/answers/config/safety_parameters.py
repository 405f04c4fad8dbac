"""CONFIG SET of the parameters that promise safety (`safety.py`), and those that have no effect on a node."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.config.checks import why_not_plain
from trio_dynomite.model import Level
from trio_dynomite.server.answers.answer import one_of
from trio_dynomite.server.answers.config.inert_parameters import check
from trio_dynomite.server.answers.config.safety import (
    ALWAYS,
    PROMISES,
    QUORUMS,
    SECOND_NAMES,
    SYNCS,
    Setup,
    sync_setting,
    unkept,
)

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

Act = Callable[[], None]

APPENDFSYNC = "appendfsync"


def appendfsync_of(value: str) -> str:
    """Return Redis's word for the value of a `sync_setting`."""
    return "no" if value == "none" else value


def immutable(setting: str | None) -> str:
    """Return Redis's refusal of a parameter that is fixed while a node runs, with the way to change it."""
    how = f"; change {setting} in the configuration, and restart the node" if setting else ""
    return f"can't set immutable config{how}"


def set_level(server: Server, kind: str, level: Level) -> None:
    """Set the node's level for "read" or "write"."""
    server.raised_levels.discard(kind)
    levels = {"read": server.read_level, "write": server.write_level, kind: level}
    server.set_levels(levels["read"], levels["write"])


def _want_quorum(server: Server, kind: str, *, is_wanted: bool) -> None:
    """Raise a level from DC_ONE, or undo that. A level that was chosen by its own name is never lowered."""
    level = server.read_level if kind == "read" else server.write_level
    is_possible = not (server.settings.is_passthrough and why_not_plain(kind, Level.DC_QUORUM))
    if is_wanted and is_possible and level is Level.DC_ONE:
        set_level(server, kind, Level.DC_QUORUM)
        server.raised_levels.add(kind)
    elif not is_wanted and kind in server.raised_levels:
        set_level(server, kind, Level.DC_ONE)


def _set_promise(name: str, server: Server, value: bytes) -> Act:
    kept = check(name, value)
    names = [name, *[second for second, first in SECOND_NAMES.items() if first == name]]

    def act() -> None:
        server.config.update(dict.fromkeys(names, kept))
        if name in QUORUMS:
            kind, asks = QUORUMS[name]
            _want_quorum(server, kind, is_wanted=asks(kept.decode()))

    return act


def _set_sync(server: Server, value: bytes) -> Act:
    """A node never syncs less often than at its start, because its note of that run promises as much."""
    word, setting = one_of(value.decode("latin-1").lower(), SYNCS), sync_setting(server.settings)
    at_start = setting and appendfsync_of(setting[1])
    if setting is not None and word not in (ALWAYS, at_start):
        raise ValueError(immutable(setting[0]))

    def act() -> None:
        server.config[APPENDFSYNC] = word.encode()
        if at_start not in (None, ALWAYS):
            server.coordinator.store.sync_each_write(is_on=word == ALWAYS)

    return act


SAFETY_SETTERS: Mapping[str, Callable[[Server, bytes], Act]] = {
    **{name: partial(_set_promise, SECOND_NAMES.get(name, name)) for name in (*PROMISES, *SECOND_NAMES)},
    APPENDFSYNC: _set_sync,
}
"""By name: validates a value and returns the function that sets it."""


def without_effect(server: Server) -> list[str]:
    """Describe the parameters that clients have set, and that promise more than this node does."""
    values = {name: value.decode(errors="replace") for name, value in server.config.items()}
    if PROMISES.isdisjoint(values):
        return []
    racks = min([len(replica_set.order) for replica_set in server.coordinator.table.replica_sets], default=1)
    return unkept(values, Setup(server.settings, server.read_level, server.write_level, racks))
