"""Check whether a command may run now, in the order of Redis's checks.

Only commands of sessions or nodes in some mode (`modes.py`) need this.
"""

from typing import TYPE_CHECKING

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.requests.announcements import depends, of_requests
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError, TooMuchInputError
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import QUEUED, error
from trio_dynomite.server.answers.cluster.shards import as_primary
from trio_dynomite.server.modes import ABANDONED, GATED, MONITORING, MULTI, REDIRECTED, SUBSCRIBED
from trio_dynomite.server.permission import must_log_in, refusal
from trio_dynomite.server.tracking import end_caching
from trio_dynomite.server.transaction import discard
from trio_dynomite.topology.partitioner import redis_slot

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.connection.state import ClientState
    from trio_dynomite.server.server import Server

_WHILE_SUBSCRIBED = ("ping", "quit", "reset")
LATE = "LATE the deadline of this connection has passed; nothing was written"


def writes(state: ClientState, spec: CommandSpec) -> int:
    """Return the kinds of a command's writes; 0 if it has none. EXEC has those of the queued commands."""
    if spec.runs_queue:
        return 0 if state.transaction is None else state.transaction.writes
    return spec.write_kind


def stands_in_the_way(
    server: Server, connection: Connection, spec: CommandSpec, args: list[bytes], modes: int
) -> bytes | None:
    """Return the reply to a command that must not run now; None if it may."""
    connection.state.last_command = spec.name  # also if it is queued or refused: ACL LOG shows it
    if modes & MULTI and "no_multi" in spec.flags:
        return refuse(connection, spec, f"ERR Command '{spec.name}' not allowed inside a transaction")
    # Access control comes first: a client must not queue what it may not run.
    if modes & GATED and (why := refusal(connection, spec, args)) is not None:
        return refuse(connection, spec, why)
    if (
        modes & SUBSCRIBED
        and connection.resp == 2
        and not (spec.subscribes or spec.name in _WHILE_SUBSCRIBED)
    ):
        return refuse(
            connection,
            spec,
            f"ERR Can't execute '{spec.name}': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET"
            " are allowed in this context",
        )
    if modes & MONITORING and spec.flags & {"readonly", "write"}:
        return refuse(connection, spec, "ERR Replica can't interact with the keyspace")
    if modes & REDIRECTED and (moved := _redirection(server, connection, spec, args)):
        return refuse(connection, spec, moved)
    if modes & MULTI and spec.is_queued:
        return _queue(server, connection, spec, args)
    if modes & ABANDONED and "readonly" in spec.flags:
        return b""
    if (skipping := connection.skipping) is not None:
        queued = connection.state.transaction
        requests = queued.requests if queued is not None and spec.runs_queue else [(spec, args)]
        if depends(of_requests(server.coordinator.router, requests), skipping.kinds):
            # Some clients send a script only once.
            for skipped, its_args in requests:
                if server.scripts.is_new(skipped, its_args):
                    server.scripts.add(its_args)
            return refuse(connection, spec, skipping.refusal)
    return None


def _redirection(server: Server, connection: Connection, spec: CommandSpec, args: list[bytes]) -> str:
    """Return MOVED for a request that needs the majority, from which this node is cut off; else ""."""
    if not server.must_leave(connection) or (
        connection.read_level is Level.DC_ONE and not (spec.write or spec.publishes)
    ):
        return ""
    if (
        connection.skipping is not None
    ):  # on another node, a push would announce the write that has failed here
        return ""
    try:
        keys = args[1:2] if spec.publishes else spec.keys(args)
    except CommandError:
        return ""
    if not keys:
        return ""
    coordinator, name = server.coordinator, name_of(0, keys[0])
    node = server.majority.beyond(coordinator.table.of_key(name))[0]
    port = as_primary(node, coordinator.roster).reached(with_tls=connection.state.is_secure)
    return f"MOVED {redis_slot(name)} {node.host}:{port}"


def _queue(server: Server, connection: Connection, spec: CommandSpec, args: list[bytes]) -> bytes:
    transaction = connection.state.transaction
    assert transaction is not None
    if len(transaction.requests) >= server.settings.limits.multibulk:
        return refuse(connection, spec, "ERR too many commands in a transaction (limits.multibulk)")
    transaction.add(spec, args)
    transaction.database = server.databases.after(transaction.database, spec, args)
    limit = server.limits.unfinished
    if transaction.size > limit:
        discard(connection)
        connection.end_after_reply()
        connection.shared.statistics.too_much_input += 1
        return refuse(connection, spec, f"ERR {TooMuchInputError(limit)}")
    return QUEUED


def refuse_malformed(connection: Connection, args: list[bytes], text: str) -> bytes:
    """Return the error for an unknown or unavailable command, or a wrong number of arguments. Clients that
    have not logged in get another error instead."""
    spec = find(args)
    if connection.state.modes & GATED:
        text = must_log_in(connection, spec, args) or text
    return refuse(connection, spec, text)


def refuse(connection: Connection, spec: CommandSpec | None, text: str) -> bytes:
    """Return the error for a request that is refused before it runs. In a transaction, EXEC will then refuse
    everything."""
    if spec is not None and spec.runs_queue:
        discard(connection)
        text = "EXECABORT Transaction discarded because of: " + text.removeprefix("ERR ")
    elif connection.state.transaction is not None:
        connection.state.transaction.is_dirty = True
    end_caching(connection)
    connection.shared.statistics.tallies.rejected(None if spec is None else spec.name, text)
    return error(text)
