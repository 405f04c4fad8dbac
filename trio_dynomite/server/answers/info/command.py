"""INFO: describe a node to people and to tools for Redis (https://valkey.io/commands/info).

`node.py` and `counts.py` have a function for each section. A new field belongs there.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite.protocol.replies import verbatim
from trio_dynomite.server.answers.answer import mode_of
from trio_dynomite.server.answers.info import counts, node
from trio_dynomite.server.answers.info.layout import section, titles
from trio_dynomite.server.answers.modules import module_fields
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

SECTIONS: Mapping[str, Callable[[Server], node.Fields]] = {
    "Server": node.server_fields,
    "Clients": node.client_fields,
    "Memory": node.memory_fields,
    "Persistence": node.persistence_fields,
    "Stats": counts.count_fields,
    "Replication": node.replication_fields,
    "CPU": node.cpu_fields,
    "Modules": module_fields,
    "Search": node.search_fields,
    "Commandstats": counts.command_fields,
    "Errorstats": counts.error_fields,
    "Latencystats": counts.latency_fields,
    "Cluster": node.cluster_fields,
    "Keyspace": node.keyspace_fields,
    "Dynomite": node.dynomite_fields,
}
"""The sections by title, in order."""


def info(session: Session, args: list[bytes]) -> bytes | None:
    """INFO [section…]: reply with these sections, in their own order; unknown ones are ignored."""
    wanted = titles(args, SECTIONS)

    def finish() -> bytes:
        parts = [section(title, _fields(session, title)) for title in wanted]
        return verbatim("\r\n".join(parts).encode(), session.connection.resp)

    if "Keyspace" not in wanted:
        return finish()
    return reply_of(session.connection, lambda done: session.server.census.ask(lambda: done(finish())))


def info_for_script(server: Server, args: list[bytes], resp: int) -> bytes:
    """INFO in a script, which cannot wait for the other nodes to count their keys."""
    parts = [
        section(title, SECTIONS[title](server)) for title in titles(args, SECTIONS) if title != "Keyspace"
    ]
    return verbatim("\r\n".join(parts).encode(), resp)


def _fields(session: Session, title: str) -> node.Fields:
    """Return the fields of a section. A client of one shard gets the keys of that shard only."""
    server = session.server
    if not session.state.is_at_shard_port:
        return SECTIONS[title](server)
    if title == "Keyspace" and server.is_cluster:
        return node.keyspace_fields(server, server.shares.has)
    found = SECTIONS[title](server)
    if title == "Server":
        own, mode = server.coordinator.node, mode_of(session)
        found |= {"redis_mode": mode, "server_mode": mode, "tcp_port": own.shard_port, "shard_of": own.name}
    return found
