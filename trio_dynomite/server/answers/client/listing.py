"""CLIENT LIST and CLIENT KILL.

A `client_port` stands for the whole cluster, so it lists the clients of all nodes. Only a kill that names ids
reaches other nodes: `CLIENT KILL TYPE normal` is how operators clear a single one.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import KillClients, ListClients
from trio_dynomite.protocol.replies import OK, bytes_of, integer, verbatim
from trio_dynomite.server.answers.client.filters import parse_filters
from trio_dynomite.server.answers.client.line import client_line
from trio_dynomite.server.deferred import ask_peers

if TYPE_CHECKING:
    from trio_dynomite.server.paced import Paced
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session


def listen(server: Server) -> None:
    """Answer the other nodes. A filter that is wrong only here, such as an unknown user, matches nobody."""

    def matching(words: list[bytes]) -> list[Paced]:
        try:
            return parse_filters(server, words).among(server)
        except CommandError:
            return []

    server.coordinator.broadcasts.listen(ListClients, lambda call: _lines(matching(call.filters)))
    server.coordinator.broadcasts.listen(KillClients, lambda call: _kill(matching(call.filters)))


def client_list(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT LIST [filters]. Cluster clients ask every primary, so a `shard_port` lists only its own node."""
    server, resp = session.server, session.resp
    filters = parse_filters(server, args[2:])
    found = filters.among(server, but=session if filters.skips_me else None)
    own = _lines(found)
    if session.is_at_shard_port or filters.are_all_in(found):
        return verbatim(own, resp)
    send, call = server.coordinator.broadcasts.send_all, ListClients(args[2:])
    return ask_peers(session, send, call, lambda others: verbatim(b"".join([own, *others]), resp))


def client_kill(session: Session, args: list[bytes]) -> bytes | None:
    """CLIENT KILL address, or CLIENT KILL filters."""
    server = session.server
    if len(args) == 3:
        if not _kill(parse_filters(server, [b"ADDR", args[2]]).among(server), session):
            raise CommandError("ERR No such client")
        return OK
    filters = parse_filters(server, args[2:], skips_me=True)
    found = filters.among(server, but=session if filters.skips_me else None)
    own = _kill(found, session)
    if not filters.ids or filters.are_all_in(found):
        return integer(own)
    send, call = server.coordinator.broadcasts.send_all, KillClients(args[2:])
    return ask_peers(session, send, call, lambda others: integer(own + sum(others)))


def _lines(clients: list[Paced]) -> bytes:
    return bytes_of("".join([client_line(client) + "\n" for client in clients]))


def _kill(victims: list[Paced], killer: Session | None = None) -> int:
    for victim in victims:
        if victim is killer:
            victim.is_closing = True
        else:
            victim.pipe.close("killed by CLIENT KILL")
    return len(victims)
