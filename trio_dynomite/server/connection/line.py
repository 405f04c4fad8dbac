"""Describe a client in one line, as in CLIENT LIST, CLIENT INFO and ACL LOG."""

from typing import TYPE_CHECKING

from trio_dynomite.protocol.replies import text_of
from trio_dynomite.server.modes import MONITORING, MULTI, SUBSCRIBED, TRACKING

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection

FLAGS = frozenset("OSMPxbtRBdcuAUreTIiEN")
"""Valkey's flags. No client here has some of them."""


def flags(connection: Connection) -> str:
    """Return the flags of a connection in CLIENT LIST: a letter each, or N."""
    tracking = connection.state.tracking
    is_set = {
        "O": connection.state.modes & MONITORING,
        "P": connection.state.modes & SUBSCRIBED,
        "x": connection.state.modes & MULTI,
        "b": connection.is_blocked,
        "t": connection.state.modes & TRACKING,
        "R": tracking is not None and tracking.is_broken,
        "B": tracking is not None and tracking.prefixes is not None,
        "c": connection.is_closing,
        "e": connection.state.no_evict,
        "T": connection.state.no_touch,
    }
    return "".join([letter for letter, is_true in is_set.items() if is_true]) or "N"


def client_line(connection: Connection) -> str:
    """Describe a connection. Memory that is not measured is 0."""
    now_s = connection.shared.coordinator.turn.mono_s
    unsent = connection.pipe.unsent
    fields: dict[str, object] = {
        "id": connection.state.id,
        "addr": connection.state.address,
        "laddr": connection.state.local_address,
        "fd": getattr(connection.pipe, "fd", -1),
        "name": connection.state.name.decode(),
        "age": int(now_s - connection.state.created_s),
        "idle": int(now_s - connection.state.last_active_s),
        "flags": flags(connection),
        "capa": connection.state.capabilities.decode(),
        "db": connection.state.database,
        "sub": len(connection.state.subscriptions.channels),
        "psub": len(connection.state.subscriptions.patterns),
        "ssub": len(connection.state.subscriptions.shards),
        "multi": -1 if connection.state.transaction is None else len(connection.state.transaction.requests),
        "watch": len(connection.state.watched),
        "qbuf": connection.backlog.size,
        "qbuf-free": 0,
        "argv-mem": 0,
        "multi-mem": 0,
        "rbs": 0,
        "rbp": 0,
        "obl": 0,
        "oll": int(unsent > 0),
        "omem": unsent,
        "tot-mem": unsent + connection.backlog.size,
        "events": "rw" if unsent else "r",
        "cmd": connection.state.last_command,
        "user": text_of(connection.state.user.name),
        "redir": -1 if connection.state.tracking is None else connection.state.tracking.redirect,
        "resp": connection.resp,
        "lib-name": connection.state.library.decode(),
        "lib-ver": connection.state.library_version.decode(),
        "tot-cmds": connection.state.commands,
    }
    return " ".join([f"{name}={value}" for name, value in fields.items()])
