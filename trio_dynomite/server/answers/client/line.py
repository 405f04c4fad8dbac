"""Describe a client in one line, as in CLIENT LIST, CLIENT INFO and ACL LOG."""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.protocol.replies import text_of
from trio_dynomite.server.modes import MONITORING, MULTI, SUBSCRIBED, TRACKING

if TYPE_CHECKING:
    from trio_dynomite.server.paced import Paced
    from trio_dynomite.server.session import Session

FLAGS = frozenset("OSMPxbtRBdcuAUreTIiEN")
"""Valkey's flags. No client here has some of them."""


def flags(session: Paced) -> str:
    """Return the flags of a connection in CLIENT LIST: a letter each, or N."""
    redis = session.server.sessions.get(session.id)
    tracking = None if redis is None else redis.tracking
    is_set = {
        "O": session.modes & MONITORING,
        "P": session.modes & SUBSCRIBED,
        "x": session.modes & MULTI,
        "b": session.is_blocked,
        "t": session.modes & TRACKING,
        "R": tracking is not None and tracking.is_broken,
        "B": tracking is not None and tracking.prefixes is not None,
        "c": session.is_closing,
        "e": redis is not None and redis.no_evict,
        "T": redis is not None and redis.no_touch,
    }
    return "".join([letter for letter, is_true in is_set.items() if is_true]) or "N"


def client_line(session: Paced) -> str:
    """Describe a connection. Memory that is not measured is 0."""
    now_s = session.server.coordinator.turn.mono_s
    unsent = session.pipe.unsent
    fields: dict[str, object] = {
        "id": session.id,
        "addr": session.address,
        "laddr": session.local_address,
        "fd": getattr(session.pipe, "fd", -1),
        "name": session.name.decode(),
        "age": int(now_s - session.created_s),
        "idle": int(now_s - session.last_active_s),
        "flags": flags(session),
        "capa": "",
        "db": session.database,
        "sub": 0,
        "psub": 0,
        "ssub": 0,
        "multi": -1,
        "watch": 0,
        "qbuf": session.backlog_bytes,
        "qbuf-free": 0,
        "argv-mem": 0,
        "multi-mem": 0,
        "rbs": 0,
        "rbp": 0,
        "obl": 0,
        "oll": int(unsent > 0),
        "omem": unsent,
        "tot-mem": unsent + session.backlog_bytes,
        "events": "rw" if unsent else "r",
        "cmd": session.last_command,
        "user": text_of(session.user.name),
        "redir": -1,
        "resp": 2,
        "lib-name": "",
        "lib-ver": "",
        "tot-cmds": session.commands,
    }
    if (redis := session.server.sessions.get(session.id)) is not None:
        fields |= _only_of_redis(redis)
    return " ".join([f"{name}={value}" for name, value in fields.items()])


def _only_of_redis(session: Session) -> dict[str, object]:
    """Return the fields that a client of memcached cannot change."""
    return {
        "capa": session.capabilities.decode(),
        "sub": len(session.subscriptions.channels),
        "psub": len(session.subscriptions.patterns),
        "ssub": len(session.subscriptions.shards),
        "multi": -1 if session.transaction is None else len(session.transaction.requests),
        "watch": len(session.watched),
        "redir": -1 if session.tracking is None else session.tracking.redirect,
        "resp": session.resp,
        "lib-name": session.library.decode(),
        "lib-ver": session.library_version.decode(),
    }
