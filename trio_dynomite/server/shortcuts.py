"""Commands on a session that the native core has answered between its own requests, which saves them a turn.

These are WATCH, UNWATCH, PUBLISH, and a transaction that arrives in pieces, up to its EXEC. Only what needs
no other node and cannot fail is answered here. Anything else changes nothing, and takes the usual way.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.requests.internal_commands import VERSIONS
from trio_dynomite.coordinator.requests.versions import version
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, QUEUED, integer
from trio_dynomite.server.answers import transaction
from trio_dynomite.server.core_commands import is_on_keys
from trio_dynomite.server.modes import MONITORED, MULTI, PAUSED

if TYPE_CHECKING:
    from trio_dynomite.native.clients import Client
    from trio_dynomite.server.session import Session


def answer(session: Session, client: Client, args: list[bytes]) -> bytes | None:
    """Return the reply to a request, or None if it must take the usual way."""
    if session.modes & ~MULTI or session.server.modes & (MONITORED | PAUSED):
        return None
    try:
        if session.transaction is not None:
            return _queue(session, args)
        reply = _ANSWERS[args[0].lower()](session, args)
    except CommandError:
        return None
    session.describe_modes(client)
    return reply


def _queue(session: Session, args: list[bytes]) -> bytes | None:
    spec, queued, server = lookup(args), session.transaction, session.server
    assert queued is not None
    size = queued.size_of(args)
    is_near_limit = (
        len(queued.requests) >= server.settings.limits.multibulk
        or queued.size + size > server.limits.unfinished
    )
    if is_near_limit or session.is_late or session.lacks_reserve(queued.size + size) or not is_on_keys(spec):
        return None
    queued.add(spec, args, size)
    return QUEUED


def _watch(session: Session, args: list[bytes]) -> bytes | None:
    coordinator, level = session.server.coordinator, session.write_level
    keys, keyspace = transaction.unwatched(session, args), coordinator.keyspace
    if keyspace.wants_events or not (keyspace.store.capabilities.is_in_memory and keys):
        return None
    router = session.server.homes.router(session, [VERSIONS], keys)
    replica_sets = router.table.of_keys(keys)
    for one in replica_sets:
        is_current = one.acks[level] == 0 or coordinator.quorums.is_leased(one, VERSIONS, level)
        if not (one.is_ready and is_current):
            return None
    if not coordinator.router.are_free(keys):
        return None
    session.lanes.watch(replica_sets)
    transaction.note_versions(session, keys, [version(keyspace, key) for key in keys])
    return OK


def _publish(session: Session, args: list[bytes]) -> bytes | None:
    server = session.server
    if server.coordinator.messages.waiting or session.is_cut_off or not server.audience.is_only_here:
        return None
    return integer(server.pubsub.publish(args[1], args[2]))


_ANSWERS: Mapping[bytes, Callable[[Session, list[bytes]], bytes | None]] = {
    b"multi": transaction.multi,
    b"publish": _publish,
    b"unwatch": transaction.unwatch,
    b"watch": _watch,
}
