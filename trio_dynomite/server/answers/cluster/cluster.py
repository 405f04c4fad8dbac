"""CLUSTER: the commands of Redis Cluster clients, which use them to find the node of a key.

With one of Dynomite's hashes, clients cannot compute the position of a key, so all of this is refused.
Source: https://valkey.io/commands/cluster-slots and its neighbours, `cluster.c`.
"""

import ipaddress
from collections.abc import Mapping
from functools import cache
from typing import TYPE_CHECKING, NamedTuple

import xxhash

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.refusals import CLUSTER_DISABLED, quoted
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level, Node
from trio_dynomite.protocol.replies import EMPTY_ARRAY, array, bulk, bulk_array, integer, mapping, verbatim
from trio_dynomite.server import libraries
from trio_dynomite.server.answers.answer import Answer, ok, refused
from trio_dynomite.server.answers.cluster import members
from trio_dynomite.server.answers.cluster.repair import repair
from trio_dynomite.server.answers.cluster.shards import (
    Beyond,
    Endpoint,
    Shard,
    as_primary,
    as_replica,
    endpoints,
    flag_of,
    health_of,
    is_down,
    peer_of,
    primaries_of_replicas,
    replication_offset,
    shards,
    slot_map,
    slots_served,
)
from trio_dynomite.server.answers.cluster.slots import count_keys, get_keys, slot_stats
from trio_dynomite.topology.partitioner import SLOT_COUNT, redis_slot

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.session import Session


def _beyond(session: Session) -> Beyond:
    return session.server.majority.beyond if session.server.must_leave(session.connection) else None


def _endpoints(nodes: list[Node], session: Session) -> list[Endpoint]:
    """Return those in the primary's datacenter. A client may ask any node that it knows for the slots, and
    would then move to that one's datacenter. Ours tells them apart."""
    if not libraries.is_ours(session.state.library):
        nodes = [node for node in nodes if node.datacenter == nodes[0].datacenter]
    return endpoints(nodes, session.server.coordinator.roster)


def slots(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER SLOTS: for each range of slots, the primary and then the other live replicas."""
    coordinator = session.server.coordinator
    encoded = cache(lambda endpoint: _slots_node(endpoint, session))
    return array(
        [
            array([integer(first), integer(last), *map(encoded, _endpoints(nodes, session))])
            for first, last, nodes in slot_map(coordinator.table, coordinator.roster, _beyond(session))
        ]
    )


def _slots_node(endpoint: Endpoint, session: Session) -> bytes:
    node = endpoint.node
    metadata = [] if _is_address(node.host) else [(bulk(b"hostname"), bulk(node.host.encode()))]
    return array(
        [
            bulk(node.host.encode()),
            integer(endpoint.reached(with_tls=session.state.is_secure)),
            bulk(endpoint.id.encode()),
            mapping(metadata, session.connection.resp),
        ]
    )


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def answer_shards(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER SHARDS: for each primary, its slots and their replicas.

    A node with two endpoints is a replica of only one shard, as in CLUSTER NODES, because clients that find
    it in several use the last one.
    """
    coordinator = session.server.coordinator
    found = shards(coordinator.table, coordinator.roster, _beyond(session))
    followed = primaries_of_replicas(found, coordinator.roster)
    return array([_shard(shard, followed, session) for shard in found])


def _shard(shard: Shard, followed: dict[str, Endpoint], session: Session) -> bytes:
    resp = session.connection.resp
    bounds = [integer(bound) for run in shard.slots for bound in run]
    primary, *replicas = _endpoints([shard.primary, *shard.replicas.values()], session)
    replicas = [one for one in replicas if followed.get(one.node.name, primary) == primary]
    nodes = [_shard_node(primary, b"master", session)]
    nodes += [_shard_node(replica, b"replica", session) for replica in replicas]
    pairs = [
        (bulk(b"slots"), array(bounds)),
        (bulk(b"nodes"), array(nodes)),
        (bulk(b"id"), bulk(shard_id(shard.primary).encode())),
    ]
    return mapping(pairs, resp)


def _shard_node(endpoint: Endpoint, role: bytes, session: Session) -> bytes:
    connection = session.connection
    node, coordinator, resp = endpoint.node, session.server.coordinator, connection.resp
    health = "online" if session.server.must_leave(connection) else health_of(node, coordinator.roster)
    host = bulk(node.host.encode())
    facts = [
        (b"id", bulk(endpoint.id.encode())),
        (b"port", integer(endpoint.port)),
        *([(b"tls-port", integer(endpoint.tls_port))] if endpoint.tls_port else []),
        (b"ip", host),
        (b"endpoint", host),
        *([] if _is_address(node.host) else [(b"hostname", host)]),
        (b"role", bulk(role)),
        (b"replication-offset", integer(replication_offset(coordinator.roster))),
        (b"health", bulk(health.encode())),
        (b"availability-zone", bulk(node.rack.encode())),
    ]
    return mapping([(bulk(name), value) for name, value in facts], resp)


def shard_id(primary: Node) -> str:
    """Return the 40 hexadecimal digits that identify the shard of a primary."""
    return xxhash.xxh128_hexdigest(b"shard of " + primary.name.encode()) + f"{primary.id:08x}"


def nodes(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER NODES: a line for each node as a replica, and one as a primary, with its slots."""
    listed = _listed(session)
    if libraries.probes_for_mode(session.state.library, session.state.name):
        if not session.state.is_at_shard_port:
            raise CommandError(f"{CLUSTER_DISABLED} for StackExchange.Redis at this port; use shard_port")
        listed = [one for one in listed if one.primary is None]
    return verbatim(
        "".join([_node_line(one, session) + "\n" for one in listed]).encode(), session.connection.resp
    )


def replicas(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER REPLICAS node-id: the lines of CLUSTER NODES that name this primary."""
    listed = _listed(session)
    asked = next((one for one in listed if one.endpoint.id.encode() == args[2]), None)
    if asked is None:
        raise CommandError(f"ERR Unknown node {quoted(args[2])}")
    if asked.primary is not None:
        raise CommandError("ERR The specified node is not a master")
    return bulk_array([_node_line(one, session).encode() for one in listed if one.primary == asked.endpoint])


class _Listed(NamedTuple):
    """A line of CLUSTER NODES."""

    endpoint: Endpoint
    primary: Endpoint | None
    slots: list[tuple[int, int]]


def _listed(session: Session) -> list[_Listed]:
    roster, table = session.server.coordinator.roster, session.server.coordinator.table
    found, members = shards(table, roster, _beyond(session)), table.ring.nodes
    led = {shard.primary.name: shard.slots for shard in found}
    followed = primaries_of_replicas(found, roster)
    return [
        *[_Listed(as_replica(members[name]), primary, []) for name, primary in followed.items()],
        *[_Listed(as_primary(node, roster), None, led.get(name, [])) for name, node in members.items()],
    ]


def _endpoint(session: Session) -> Endpoint:
    """Return the endpoint of this node that the client is connected to."""
    coordinator = session.server.coordinator
    return (
        as_primary(coordinator.node, coordinator.roster)
        if session.state.is_at_shard_port
        else as_replica(coordinator.node)
    )


def _node_line(listed: _Listed, session: Session) -> str:
    (endpoint, primary, led), me = listed, _endpoint(session)
    node, coordinator = endpoint.node, session.server.coordinator
    peer, flag = peer_of(node, coordinator.roster), flag_of(node, coordinator.roster)
    hostname = "" if _is_address(node.host) else f",{node.host}"
    role = "master" if primary is None else "slave"
    words = [
        endpoint.id,
        f"{node.host}:{endpoint.reached(with_tls=session.state.is_secure)}@{node.peer_port}{hostname}",
        ",".join(filter(None, ["myself" if endpoint.id == me.id else "", role, flag])),
        f"{'-' if primary is None else primary.id} 0 {_heard_ms(peer, coordinator)}",
        str(coordinator.table.ring.generation),
        "connected" if peer is None or peer.is_up else "disconnected",
        *(str(first) if first == last else f"{first}-{last}" for first, last in led),
    ]
    return " ".join(words)


def _heard_ms(peer: Peer | None, coordinator: Coordinator) -> int:
    """Return when a peer was last heard, in Unix milliseconds; 0 if it is disconnected."""
    if peer is None or peer.link is None or not peer.is_open:
        return 0
    return coordinator.turn.now_ms - round((coordinator.turn.mono_s - peer.link.heard_s) * 1000)


def info(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER INFO: the state is ok while every slot has a live replica in this datacenter, unless the
    client must leave, or cannot even read for lack of a majority."""
    connection = session.connection
    coordinator = session.server.coordinator
    needs_majority = Level.DC_ONE not in (connection.read_level, connection.write_level)
    is_useless = session.server.must_leave(connection) or (needs_majority and session.server.majority.is_lost)
    ring, served = coordinator.table.ring, 0 if is_useless else slots_served(coordinator.table)
    flags = [flag_of(node, coordinator.roster) for node in ring.nodes.values()]
    facts = {
        "cluster_state": "ok" if served == SLOT_COUNT else "fail",
        "cluster_slots_assigned": SLOT_COUNT,
        "cluster_slots_ok": served,
        "cluster_slots_pfail": 0,
        "cluster_slots_fail": SLOT_COUNT - served,
        "cluster_nodes_pfail": flags.count("fail?"),
        "cluster_nodes_fail": flags.count("fail"),
        "cluster_known_nodes": len(ring.nodes),
        "cluster_size": len(shards(coordinator.table, coordinator.roster)),
        "cluster_current_epoch": ring.generation,
        "cluster_my_epoch": ring.generation,
    }
    text = "".join([f"{name}:{value}\r\n" for name, value in facts.items()])
    return verbatim(text.encode(), connection.resp)


def my_id(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER MYID."""
    return bulk(_endpoint(session).id.encode())


def my_shard_id(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER MYSHARDID: the shard of which this node is the preferred primary."""
    return bulk(shard_id(session.server.coordinator.node).encode())


def key_slot(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER KEYSLOT key."""
    return integer(redis_slot(name_of(0, args[2])))


def failure_reports(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER COUNT-FAILURE-REPORTS node-id. Every node judges for itself: 1 when this one has, else 0."""
    coordinator = session.server.coordinator
    for node in coordinator.table.ring.nodes.values():
        if args[2] in (node.cluster_id.encode(), node.primary_id.encode()):
            return integer(is_down(node, coordinator.roster))
    raise CommandError(f"ERR Unknown node {quoted(args[2])}")


def links(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER LINKS: the connections that this node opened to its peers, and they to it."""
    coordinator, resp = session.server.coordinator, session.connection.resp
    peers = [peer for peer in coordinator.roster.peers.values() if peer.is_open]
    out = [
        _link(b"to", peer, peer.link.pipe.unsent, coordinator, resp)
        for peer in peers
        if peer.link is not None
    ]
    into = [
        _link(b"from", acceptor.peer, acceptor.pipe.unsent, coordinator, resp)
        for acceptor in coordinator.roster.acceptors
        if not acceptor.is_of_proxy
    ]
    return array([*out, *into])


def _link(direction: bytes, peer: Peer, unsent: int, coordinator: Coordinator, resp: int) -> bytes:
    created_ms = coordinator.turn.now_ms - round((coordinator.turn.mono_s - peer.presence.since_s) * 1000)
    facts = [
        (b"direction", bulk(direction)),
        (b"node", bulk(peer.node.cluster_id.encode())),
        (b"create-time", integer(created_ms)),
        (b"events", bulk(b"rw" if unsent else b"r")),
        (b"send-buffer-allocated", integer(unsent)),
        (b"send-buffer-used", integer(unsent)),
    ]
    return mapping([(bulk(name), value) for name, value in facts], resp)


def _if_cluster(answer: Answer) -> Answer:
    def answer_if_cluster(session: Session, args: list[bytes]) -> bytes | None:
        if not session.server.is_cluster:
            raise CommandError(CLUSTER_DISABLED)
        return answer(session, args)

    return answer_if_cluster


_REFUSED: Mapping[str, str] = {
    **dict.fromkeys(
        [
            *("addslots", "addslotsrange", "delslots", "delslotsrange", "flushslots", "setslot"),
            *("migrateslots", "cancelslotmigrations", "syncslots", "bumpepoch", "set-config-epoch"),
        ],
        "nodes move slots by themselves; use trio-dynomite join, remove or rebalance",
    ),
    "failover": "replicas take over by themselves; to move the primaries off a node, use trio-dynomite drain",
    "flushslot": "use CLUSTERSCAN with SLOT, and DEL",
    "replicate": "every rack has a replica of each key; to add one, add a rack",
    "reset": "to take a node out of the cluster, use trio-dynomite remove",
}

_IN_A_CLUSTER: Mapping[str, Answer] = {
    "count-failure-reports": failure_reports,
    "countkeysinslot": count_keys,
    "getkeysinslot": get_keys,
    "help": documented_help,
    "info": info,
    "keyslot": key_slot,
    "links": links,
    "myid": my_id,
    "myshardid": my_shard_id,
    "nodes": nodes,
    "replicas": replicas,
    "shards": answer_shards,
    "slaves": replicas,
    "slot-stats": slot_stats,
    "slots": slots,
    "getslotmigrations": lambda session, args: EMPTY_ARRAY,
    "saveconfig": ok,
    **{name: refused(f"CLUSTER {name.upper()} is not supported: {why}") for name, why in _REFUSED.items()},
}

ANSWERS: Mapping[str, Answer] = {
    **{f"cluster|{name}": _if_cluster(answer) for name, answer in _IN_A_CLUSTER.items()},
    # Operators need these with every partitioner.
    "cluster|forget": members.forget,
    "cluster|meet": members.meet,
    "cluster|repair": repair,
}
