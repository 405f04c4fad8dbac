"""Commands on a session that the native core has answered between its own requests, which saves them a turn.

These are WATCH, UNWATCH, PUBLISH, and a transaction that arrives in pieces. Only what needs no other node and
cannot fail is answered here. Anything else changes nothing, and takes the usual way. At EXEC, the core takes
the transaction from the session, and runs it like one that has arrived whole.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.requests.internal_commands import VERSIONS
from trio_dynomite.coordinator.requests.versions import has_changed, version
from trio_dynomite.errors import CommandError, UnreadableError
from trio_dynomite.protocol.replies import OK, QUEUED, integer
from trio_dynomite.server.answers import transaction
from trio_dynomite.server.connection.reserve import Reserve
from trio_dynomite.server.core_commands import is_on_keys
from trio_dynomite.server.modes import MONITORED, MULTI, PAUSED
from trio_dynomite.server.transaction import discard, note_versions

if TYPE_CHECKING:
    from trio_dynomite.native.clients import Client
    from trio_dynomite.server.session import Session

_SPECIAL, _OBSERVED = ~MULTI, MONITORED | PAUSED


def answer(session: Session, client: Client, args: list[bytes]) -> bytes | None:
    """Return the reply to a request, or None if it must take the usual way."""
    if session.state.modes & _SPECIAL or session.server.connections.modes & _OBSERVED:
        return None
    try:
        if session.state.transaction is not None:
            return _queue(session, args)
        reply = _ANSWERS[args[0].lower()](session, args)
    except CommandError, UnreadableError:
        return None
    session.describe_modes(client)
    return reply


def may_execute(session: Session) -> bool:
    """Whether the core may run the session's transaction, if its keys and commands allow that."""
    if session.state.modes & _SPECIAL or session.server.connections.modes & _OBSERVED:
        return False
    queued = session.state.transaction
    is_usual = queued is None or not (queued.is_dirty or queued.is_long())
    return is_usual and transaction.UNSEEN not in session.state.watched.values()


def hand_over(session: Session, client: Client) -> bool:
    """End the transaction in the session, since the core runs it now. False: a watched key has changed."""
    keyspace = session.server.coordinator.keyspace
    try:
        for key, seen in session.state.watched.items():
            if has_changed(keyspace, key, seen):
                return False
    except UnreadableError:
        return False
    discard(session.connection)
    client.is_watching = client.is_queueing = False
    return True


def _queue(session: Session, args: list[bytes]) -> bytes | None:
    spec, queued, server = lookup(args), session.state.transaction, session.server
    assert queued is not None
    size = queued.size_of(args)
    is_near_limit = (
        len(queued.requests) >= server.settings.limits.multibulk
        or queued.size + size > server.limits.unfinished
    )
    lacks_reserve = queued.is_long(size) and not isinstance(
        session.connection.pipe, Reserve
    )  # the native loop would send it
    if is_near_limit or session.is_late or lacks_reserve or not is_on_keys(spec):
        return None
    queued.add(spec, args, size)
    return QUEUED


def _watch(session: Session, args: list[bytes]) -> bytes | None:
    coordinator, level = session.server.coordinator, session.connection.write_level
    keys, keyspace = transaction.unwatched(session, args), coordinator.keyspace
    if keyspace.wants_events or coordinator.router.backend.holds_any or not keys:
        return None
    router = session.server.homes.router(session.connection, [VERSIONS], keys)
    replica_sets = router.table.of_keys(keys)
    for one in replica_sets:
        is_current = one.acks[level] == 0 or coordinator.quorums.is_leased(one, VERSIONS, level)
        if not (one.is_ready and is_current):
            return None
    if not (coordinator.router.are_free(keys) and keyspace.store.when_here(keys, lambda: None)):
        return None
    note_versions(session.state, keys, [version(keyspace, key) for key in keys])
    session.connection.lanes.watch(replica_sets)
    return OK


def _publish(session: Session, args: list[bytes]) -> bytes | None:
    server = session.server
    if (
        server.coordinator.messages.waiting
        or server.is_cut_off(session.connection)
        or not server.audience.sender.is_only_here
    ):
        return None
    return integer(server.pubsub.publish(args[1], args[2]))


_ANSWERS: Mapping[bytes, Callable[[Session, list[bytes]], bytes | None]] = {
    b"multi": transaction.multi,
    b"publish": _publish,
    b"unwatch": transaction.unwatch,
    b"watch": _watch,
}
