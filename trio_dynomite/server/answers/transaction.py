"""MULTI, EXEC, DISCARD, WATCH, UNWATCH (https://valkey.io/topics/transactions, `multi.c`)."""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.multi_key import atomic
from trio_dynomite.coordinator.requests.internal_commands import VERSIONS
from trio_dynomite.coordinator.requests.primary_reads import UNCONFIRMED
from trio_dynomite.coordinator.requests.versions import versions_in
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, is_error
from trio_dynomite.server import transaction
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.deferred import finished_by
from trio_dynomite.server.modes import MONITORED
from trio_dynomite.server.names import refuse_too_many

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import Request
    from trio_dynomite.server.session import Session

UNSEEN = -1
"""In place of the version of a key whose WATCH has failed. Many clients do not look at that reply."""


def multi(session: Session, args: list[bytes]) -> bytes:
    """MULTI."""
    transaction.begin(session.connection)
    return OK


def exec_(session: Session, args: list[bytes]) -> bytes | None:
    """EXEC: run the queued commands and reply with their replies, or null if a watched key has changed."""
    if session.state.transaction is None:
        raise CommandError("ERR EXEC without MULTI")
    watched = list(session.state.watched.items())
    queued = transaction.discard(session.connection)
    if queued is None or queued.is_dirty:
        raise CommandError("EXECABORT Transaction discarded because of previous errors.")
    if any([version == UNSEEN for _, version in watched]):
        raise CommandError("EXECABORT Transaction discarded because of: WATCH has failed")
    _show(session, [*queued.requests, (lookup(args), args)])
    return transaction.run(session, queued.requests, watched)


def _show(session: Session, requests: list[Request]) -> None:
    """Show the queued commands to MONITOR when they run, and EXEC after them."""
    if session.server.connections.modes & MONITORED:
        for request, database in zip(
            requests, session.server.databases.of_each(session.state.database, requests), strict=True
        ):
            session.server.monitors.show(session.state.address, *request, database)


def discard(session: Session, args: list[bytes]) -> bytes:
    """DISCARD: drop the queued commands and the watched keys."""
    if session.state.transaction is None:
        raise CommandError("ERR DISCARD without MULTI")
    transaction.discard(session.connection)
    return OK


def watch(session: Session, args: list[bytes]) -> bytes | None:
    """WATCH key [key…]: wait for the versions of the keys, because later reads must not be older."""
    connection = session.connection
    if not (keys := unwatched(session, args)):
        return OK

    def noted(reply: bytes) -> bytes:
        if is_error(reply):
            transaction.note_versions(session.state, keys, [UNSEEN] * len(keys))
            return UNCONFIRMED if reply.startswith(b"-UNKNOWN") else reply
        transaction.note_versions(session.state, keys, versions_in(reply))
        return OK

    router = session.server.homes.router(connection, [VERSIONS], keys)
    return finished_by(connection, lambda: atomic.versions(router, keys, connection), noted)


def unwatched(session: Session, args: list[bytes]) -> list[bytes]:
    """Return the names in a WATCH that have no version yet. Raises CommandError if they are too many."""
    names = dict.fromkeys([name_of(session.state.database, key) for key in args[1:]])
    if keys := [name for name in names if session.state.watched.get(name, UNSEEN) == UNSEEN]:
        refuse_too_many(session.state, keys, session.server.settings.limits.client_names)
    return keys


def unwatch(session: Session, args: list[bytes]) -> bytes:
    """UNWATCH."""
    transaction.unwatch(session.connection)
    return OK


ANSWERS: Mapping[str, Answer] = {
    "multi": multi,
    "exec": exec_,
    "discard": discard,
    "watch": watch,
    "unwatch": unwatch,
}
