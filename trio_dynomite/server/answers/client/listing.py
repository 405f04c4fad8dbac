"""CLIENT LIST, KILL and UNBLOCK.

A `client_port` stands for the whole cluster, so it lists the clients of all nodes. A command that names a
client, by its id or address, finds it on any node. Other kills concern one node: `CLIENT KILL TYPE normal` is
how operators clear it.
"""

from functools import partial
from typing import TYPE_CHECKING

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.coordinator.blocking.blocking import UNBLOCKED
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import KillClients, ListClients, UnblockClient
from trio_dynomite.protocol.replies import OK, bytes_of, error, integer, verbatim
from trio_dynomite.server.answers.client.filters import parse_filters
from trio_dynomite.server.connection.line import client_line
from trio_dynomite.server.deferred import ask_peers

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Connection
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_NO_CLIENT = "ERR No such client"


def listen(server: Server) -> None:
    """Answer the other nodes. A filter that is wrong only here, such as an unknown user, matches nobody."""

    def matching(words: list[bytes]) -> list[Connection]:
        try:
            return parse_filters(server, words).among(server)
        except CommandError:
            return []

    server.coordinator.broadcasts.listen(ListClients, lambda call: _lines(matching(call.filters)))
    server.coordinator.broadcasts.listen(KillClients, lambda call: _kill(matching(call.filters)))
    server.coordinator.broadcasts.listen(UnblockClient, partial(_unblock, server))


def client_list(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT LIST [filters]. Cluster clients ask every primary, so a `shard_port` lists only its own node."""
    server, resp = session.server, session.connection.resp
    filters = parse_filters(server, args[2:])
    found = filters.among(server, but=session.connection if filters.skips_me else None)
    own = _lines(found)
    if (session.state.is_at_shard_port and not filters.ids) or filters.are_all_in(found):
        return verbatim(own, resp)
    send, call = server.coordinator.broadcasts.send_all, ListClients(args[2:])
    return ask_peers(session.connection, send, call, lambda others: verbatim(b"".join([own, *others]), resp))


def client_kill(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT KILL address, or CLIENT KILL filters."""
    connection = session.connection
    server, send = session.server, session.server.coordinator.broadcasts.send_all
    if len(args) == 3:
        words = [b"ADDR", args[2]]
        if _kill(parse_filters(server, words).among(server), connection):
            return OK
        return ask_peers(connection, send, KillClients(words), partial(_killed_any, server))
    filters = parse_filters(server, args[2:], skips_me=True)
    found = filters.among(server, but=connection if filters.skips_me else None)
    own = _kill(found, connection)
    may_be_elsewhere = (
        not filters.are_all_in(found) if filters.ids else b"ADDR" in filters.by_option and not own
    )
    if not may_be_elsewhere:
        return integer(own)
    return ask_peers(connection, send, KillClients(args[2:]), lambda others: integer(own + sum(others)))


def _killed_any(server: Server, counts: list[int]) -> bytes:
    if any(counts):
        return OK
    server.statistics.tallies.failed("client|kill", _NO_CLIENT)
    return error(_NO_CLIENT)


def client_unblock(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT UNBLOCK id [TIMEOUT|ERROR]: 1 when that client was blocked by its command."""
    server, reason = session.server, args[3].lower() if len(args) > 3 else b"timeout"
    if reason not in (b"timeout", b"error"):
        raise CommandError("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
    call = UnblockClient(integer_argument(args[2]), reason == b"error")
    if call.client in server.connections.by_id:
        return integer(_unblock(server, call))
    return ask_peers(
        session.connection, server.coordinator.broadcasts.send_all, call, lambda others: integer(any(others))
    )


def _unblock(server: Server, call: UnblockClient) -> bool:
    target, coordinator = server.connections.of_redis.get(call.client), server.coordinator
    is_unblocked = target is not None and (
        coordinator.blocking.unblock(target, as_error=call.as_error)
        or coordinator.acknowledgements.end(target, UNBLOCKED if call.as_error else None)
    )
    if target is not None and is_unblocked and call.as_error:
        server.statistics.tallies.failed(target.state.last_command, "UNBLOCKED")
    return is_unblocked


def _lines(clients: list[Connection]) -> bytes:
    return bytes_of("".join([client_line(client) + "\n" for client in clients]))


def _kill(victims: list[Connection], killer: Connection | None = None) -> int:
    for victim in victims:
        if victim is killer:
            victim.end_after_reply()
        else:
            victim.pipe.close("killed by CLIENT KILL")
    return len(victims)
