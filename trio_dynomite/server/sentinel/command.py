"""SENTINEL: the subcommands with which clients find a node, at `client_port` and at `sentinel_port`.

Source: https://redis.io/docs/latest/develop/reference/sentinel-clients/
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from attrs import frozen

from trio_dynomite.commands.help import help_reply
from trio_dynomite.commands.refusals import quoted, wrong_arity
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL_ARRAY, array, bulk, bulk_array, mapping, simple
from trio_dynomite.server import libraries
from trio_dynomite.server.answers.cluster.shards import as_replica

if TYPE_CHECKING:
    from trio_dynomite.model import Node
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

_HELP = (
    "CKQUORUM <master-name>",
    "    Check whether a majority of the nodes of this datacenter serve.",
    "GET-MASTER-ADDR-BY-NAME <master-name>",
    "    Return the host and port of the node that clients should use.",
    "MASTER <master-name>",
    "    Show the state of that node.",
    "MASTERS",
    "    Show that state for each of sentinel.names.",
    "MYID",
    "    Return the ID of this node.",
    "REPLICAS <master-name>",
    "    Return an empty list, since every node is a master. Lettuce and node-redis get the other nodes.",
    "SENTINELS <master-name>",
    "    Show the other serving nodes of this datacenter that have a port like this one.",
)
_SYNONYMS = {
    b"get-primary-addr-by-name": b"get-master-addr-by-name",
    b"primary": b"master",
    b"primaries": b"masters",
    b"slaves": b"replicas",
}
_NO_NODE = "ERR no node of this datacenter serves"


@frozen
class Asker:
    """The connection on which a question has come."""

    server: Server
    resp: int
    is_secure: bool
    library: bytes
    sentinel_port_of: Callable[[str], int] | None = None
    """At a `sentinel_port`: returns that of another node, or 0."""

    def port_of(self, node: Node) -> int:
        """Return the port at which this client finds the data on `node`."""
        return as_replica(node).reached(with_tls=self.is_secure)

    def replicas(self, master: Node) -> list[Node]:
        """Return the nodes that this client may take for replicas."""
        if not libraries.trusts_listed_replicas(self.library):
            return []
        return [node for node in self.server.sentinel.serving() if node.name != master.name]

    def sentinels(self) -> list[tuple[Node, int]]:
        """Return the other Sentinels with their ports. Clients send them the same password as this one."""
        others = self.server.sentinel.others()
        if self.sentinel_port_of is not None:
            ports = [(node, self.sentinel_port_of(node.name)) for node in others]
            return [(node, port) for node, port in ports if port]
        return [(node, self.port_of(node)) for node in others]


def sentinel(session: Session, args: list[bytes]) -> bytes:
    """SENTINEL subcommand [master-name], at a port with data. There, every name means this cluster."""
    state = session.state
    if libraries.probes_for_mode(state.library, state.name):
        raise CommandError("ERR this port is no Sentinel for StackExchange.Redis; use sentinel_port")
    return answer(Asker(session.server, session.connection.resp, state.is_secure, state.library), args)


def answer(asker: Asker, args: list[bytes]) -> bytes:
    """Answer SENTINEL. Raises CommandError."""
    word = args[1].lower()
    subcommand = _SYNONYMS.get(word, word)
    if subcommand not in _SUBCOMMANDS:
        raise CommandError(f"ERR unknown subcommand '{quoted(args[1])}'. Try SENTINEL HELP.")
    arity, reply = _SUBCOMMANDS[subcommand]
    if len(args) != arity:
        raise CommandError(wrong_arity(f"sentinel|{word.decode()}"))
    for name in args[2:]:
        if asker.sentinel_port_of is None:
            asker.server.sentinel.note_name(name)
        elif name not in asker.server.sentinel.listed_names:
            if reply is _address:
                return NULL_ARRAY[asker.resp]
            raise CommandError("ERR No such master with that name; add it to sentinel.names")
    return reply(asker, *args[2:])


def _address(asker: Asker, name: bytes) -> bytes:
    node = asker.server.sentinel.master
    if node is None:
        return NULL_ARRAY[asker.resp]
    return bulk_array([node.host.encode(), b"%d" % asker.port_of(node)])


def _chosen(asker: Asker) -> Node:
    if (master := asker.server.sentinel.master) is None:
        raise CommandError(_NO_NODE)
    return master


def _masters(asker: Asker) -> bytes:
    return array([_master(asker, name) for name in asker.server.sentinel.listed_names])


def _master(asker: Asker, name: bytes) -> bytes:
    found, master = asker.server.sentinel, _chosen(asker)
    must_guess = found.majority.is_cut_off and libraries.waits_for_one_sentinel(asker.library)
    more = {
        "flags": "s_down,master" if found.is_in_minority and not must_guess else "master",
        "role-reported": "master",
        "down-after-milliseconds": round(asker.server.settings.timeouts.down_after * 1000),
        "num-slaves": len(asker.replicas(master)),
        "num-other-sentinels": len(asker.sentinels()),
        "quorum": found.quorum,
    }
    return _state(asker, name, master, asker.port_of(master), more)


def _replicas(asker: Asker, name: bytes) -> bytes:
    master = _chosen(asker)
    link = {"master-link-status": "ok", "master-host": master.host, "master-port": asker.port_of(master)}

    def state(node: Node) -> bytes:
        port = asker.port_of(node)
        return _state(asker, f"{node.host}:{port}".encode(), node, port, {"flags": "slave", **link})

    return array([*map(state, asker.replicas(master))])


def _sentinels(asker: Asker, name: bytes) -> bytes:
    flags = {"flags": "sentinel"}
    found = asker.sentinels()
    return array([_state(asker, node.cluster_id.encode(), node, port, flags) for node, port in found])


def _check_quorum(asker: Asker, name: bytes) -> bytes:
    usable, quorum = len(asker.server.sentinel.serving()), asker.server.sentinel.quorum
    if usable < quorum:
        raise CommandError(f"NOQUORUM {usable} usable Sentinels. A majority of this datacenter is {quorum}")
    return simple(f"OK {usable} usable Sentinels. Quorum and failover authorization can be reached")


def _state(asker: Asker, name: bytes, node: Node, port: int, more: Mapping[str, object]) -> bytes:
    """Describe a node. Predis finds the fields up to the flags by their positions."""
    fields = {"ip": node.host, "port": port, "runid": node.cluster_id, **more}
    pairs = [(b"name", name), *[(key.encode(), str(value).encode()) for key, value in fields.items()]]
    return mapping([(bulk(key), bulk(value)) for key, value in pairs], asker.resp)


_SUBCOMMANDS: Mapping[bytes, tuple[int, Callable[..., bytes]]] = {
    b"get-master-addr-by-name": (3, _address),
    b"master": (3, _master),
    b"masters": (2, _masters),
    b"replicas": (3, _replicas),
    b"sentinels": (3, _sentinels),
    b"ckquorum": (3, _check_quorum),
    b"myid": (2, lambda asker: bulk(asker.server.coordinator.node.cluster_id.encode())),
    b"help": (2, lambda asker: help_reply("SENTINEL", _HELP)),
}
