"""SENTINEL: the subcommands with which clients find a node (`server/sentinel.py`).

Source: https://redis.io/docs/latest/develop/reference/sentinel-clients/
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL_ARRAY, array, bulk, bulk_array, mapping, simple
from trio_dynomite.server.answers.answer import Answer, help_answer
from trio_dynomite.server.answers.cluster.shards import as_replica

if TYPE_CHECKING:
    from trio_dynomite.model import Node
    from trio_dynomite.server.session import Session

_HELP = (
    "CKQUORUM <master-name>",
    "    Check whether a majority of the nodes of this datacenter serve.",
    "GET-MASTER-ADDR-BY-NAME <master-name>",
    "    Return the host and port of the node that clients should use.",
    "MASTER <master-name>",
    "    Show the state of that node.",
    "MASTERS",
    "    Show that state for the names 'mymaster' and cluster.name.",
    "MYID",
    "    Return the ID of this node.",
    "REPLICAS <master-name>",
    "    Show the other serving nodes of this datacenter.",
    "SENTINELS <master-name>",
    "    Show the other serving nodes of this datacenter that answer SENTINEL.",
)
_SYNONYMS = {
    b"get-primary-addr-by-name": b"get-master-addr-by-name",
    b"primary": b"master",
    b"primaries": b"masters",
    b"slaves": b"replicas",
}
_NO_NODE = "ERR no node of this datacenter serves"


def sentinel(session: Session, args: list[bytes]) -> bytes | None:
    """SENTINEL subcommand [master-name]. Every name means this cluster."""
    word = args[1].lower()
    found = _SUBCOMMANDS.get(_SYNONYMS.get(word, word))
    if found is None:
        raise CommandError(f"ERR unknown subcommand '{quoted(args[1])}'. Try SENTINEL HELP.")
    arity, answer = found
    if len(args) != arity:
        raise CommandError(wrong_arity(f"sentinel|{word.decode()}"))
    for name in args[2:]:
        session.server.sentinel.note_name(name)
    return answer(session, args)


def _address(session: Session, args: list[bytes]) -> bytes:
    node = session.server.sentinel.master
    if node is None:
        return NULL_ARRAY[session.resp]
    return bulk_array([node.host.encode(), b"%d" % _port(session, node)])


def _master(session: Session, args: list[bytes]) -> bytes:
    return _master_state(session, args[2])


def _masters(session: Session, args: list[bytes]) -> bytes:
    return array([_master_state(session, name) for name in session.server.sentinel.listed_names])


def _master_state(session: Session, name: bytes) -> bytes:
    found = session.server.sentinel
    if found.master is None:
        raise CommandError(_NO_NODE)
    serving = found.serving()
    more = {
        "role-reported": "master",
        "down-after-milliseconds": round(session.server.settings.timeouts.down_after * 1000),
        "num-slaves": len(serving) - 1,
        "num-other-sentinels": len(found.others()),
        "quorum": found.quorum,
    }
    return _state(session, name, found.master, "s_down,master" if found.is_cut_off else "master", more)


def _replicas(session: Session, args: list[bytes]) -> bytes:
    master = session.server.sentinel.master
    if master is None:
        raise CommandError(_NO_NODE)
    more = {"master-link-status": "ok", "master-host": master.host, "master-port": _port(session, master)}
    nodes = [node for node in session.server.sentinel.serving() if node.name != master.name]
    names = [f"{node.host}:{_port(session, node)}".encode() for node in nodes]
    return array([_state(session, *named, "slave", more) for named in zip(names, nodes, strict=True)])


def _sentinels(session: Session, args: list[bytes]) -> bytes:
    nodes = session.server.sentinel.others()
    return array([_state(session, node.cluster_id.encode(), node, "sentinel", {}) for node in nodes])


def _check_quorum(session: Session, args: list[bytes]) -> bytes:
    usable, quorum = len(session.server.sentinel.serving()), session.server.sentinel.quorum
    if usable < quorum:
        raise CommandError(f"NOQUORUM {usable} usable Sentinels. A majority of this datacenter is {quorum}")
    return simple(f"OK {usable} usable Sentinels. Quorum and failover authorization can be reached")


def _state(session: Session, name: bytes, node: Node, flags: str, more: Mapping[str, object]) -> bytes:
    fields = {"ip": node.host, "port": _port(session, node), "runid": node.cluster_id, "flags": flags, **more}
    pairs = [(b"name", name), *[(key.encode(), str(value).encode()) for key, value in fields.items()]]
    return mapping([(bulk(key), bulk(value)) for key, value in pairs], session.resp)


def _port(session: Session, node: Node) -> int:
    return as_replica(node).reached(with_tls=session.is_secure)


_SUBCOMMANDS: Mapping[bytes, tuple[int, Answer]] = {
    b"get-master-addr-by-name": (3, _address),
    b"master": (3, _master),
    b"masters": (2, _masters),
    b"replicas": (3, _replicas),
    b"sentinels": (3, _sentinels),
    b"ckquorum": (3, _check_quorum),
    b"myid": (2, lambda session, args: bulk(session.server.engine.node.cluster_id.encode())),
    b"help": (2, help_answer("SENTINEL", _HELP)),
}
