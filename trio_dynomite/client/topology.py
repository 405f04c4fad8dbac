"""The topology: a table that maps each key to its nodes, and the ways to build it.

The table consists of places. With Redis Cluster's slots a place is a slot, and on a ring of tokens it is a
range. A single server has one place. A topology is immutable: a change creates a new one.
"""

import json
from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import partial
from typing import Any

from attrs import field, frozen

from trio_dynomite.client.errors import DataError
from trio_dynomite.model import Node
from trio_dynomite.topology.partitioner import SLOT_COUNT, make, redis_slot
from trio_dynomite.topology.ring import Ring

__all__ = ["Address", "Topology", "of_tokens"]

Address = tuple[str, int]
"""Host and port. For a Unix socket, its path and 0."""


@frozen
class Location:
    """The location of a node."""

    datacenter: str = ""
    rack: str = ""


NOWHERE = Location()


@frozen(kw_only=True)
class Topology:
    """The nodes of each key. `of_tokens` makes one, for a client's setting `topology`.

    Example:
        >>> from trio_dynomite.client.topology import of_tokens
        >>> row = {"token": "0", "hostname": "db1", "port": 8102, "rack": "a", "dc": "east"}
        >>> of_tokens([row]).nodes_of(b"key")
        (('db1', 8102),)
    """

    ranges: tuple[tuple[int, tuple[Address, ...]], ...]
    """Runs of places with the same nodes: their count, and the nodes, primary first."""
    place_of: Callable[[bytes], int] = field(eq=False, repr=False)
    """Maps a key to its place."""
    locations: Mapping[Address, Location] = field(factory=dict)
    """The location of the nodes, where it is known."""
    bounds: tuple[int, ...] = field(default=(), repr=False)
    """The last token of each range, on a ring of tokens."""
    forwards: bool = False
    """Every node accepts every command, as with trio-dynomite and Dynomite."""
    nodes: tuple[Address, ...] = field(init=False, eq=False)

    @nodes.default
    def _nodes(self) -> tuple[Address, ...]:
        return tuple(dict.fromkeys(node for _, nodes in self.ranges for node in nodes))

    @property
    def redirects(self) -> bool:
        """Whether the servers answer commands on other servers' keys with MOVED."""
        return self.place_of is redis_slot and not self.forwards

    def nodes_of(self, key: bytes) -> tuple[Address, ...]:
        """The nodes that have a key, the primary first."""
        return self.nodes_at(self.place_of(key))

    def nodes_at(self, place: int) -> tuple[Address, ...]:
        """The nodes of a place, the primary first."""
        for count, nodes in self.ranges:
            place -= count
            if place < 0:
                return nodes
        return ()


def single(address: Address) -> Topology:
    """A single server."""
    return Topology(ranges=((1, (address,)),), place_of=_first)


def interchangeable(addresses: Sequence[Address]) -> Topology:
    """Nodes that forward commands, when the owners of keys are unknown."""
    return Topology(ranges=((1, tuple(addresses)),), place_of=_first, forwards=True)


def _first(key: bytes) -> int:
    return 0


def of_slots(reply: Sequence[Any], asked: Address, info: str = "") -> Topology:
    """Build a topology from a node's replies to CLUSTER SLOTS and INFO dynomite. The latter is empty on a
    Redis Cluster."""
    locations = locations_in(info)
    ranges: list[tuple[int, tuple[Address, ...]]] = []
    known: dict[Address, Location] = {}
    begin = 0
    for first, last, *rows in sorted(reply, key=lambda row: int(row[0])):
        if first > begin:
            ranges.append((first - begin, ()))
        nodes = []
        if locations and len(rows) > 1 and _text(rows[0][2]) not in locations:
            # A primary has a separate port for clients of Redis Cluster, where commands on all keys cover
            # only its own share. It is listed again as the last replica, with the port where they cover every
            # key.
            rows = [rows[-1], *rows[1:-1]]
        for row in rows:
            host = _text(row[0])
            address = (asked[0] if host in ("", "?") else host, int(row[1]))
            nodes.append(address)
            if len(row) > 2 and (location := locations.get(_text(row[2]))) is not None:
                known[address] = location
        ranges.append((last + 1 - first, tuple(nodes)))
        begin = last + 1
    if begin < SLOT_COUNT:
        ranges.append((SLOT_COUNT - begin, ()))
    return Topology(ranges=tuple(ranges), place_of=redis_slot, locations=known, forwards=bool(info))


def _members(info: str) -> dict[str, dict[str, str]]:
    """The facts of each node in a reply to INFO dynomite, the answering one first."""
    lines = dict(line.split(":", 1) for line in info.splitlines() if ":" in line)
    found = {lines["node"]: lines} if "node" in lines else {}
    for name, line in lines.items():
        if name.startswith("peer_"):
            found[name.removeprefix("peer_")] = dict(
                one.split("=", 1) for one in line.split(",") if "=" in one
            )
    return found


def locations_in(info: str) -> dict[str, Location]:
    """The location of each cluster id in a reply to INFO dynomite, the answering node first."""
    return {
        _cluster_id(name): Location(facts.get("datacenter", ""), facts.get("rack", ""))
        for name, facts in _members(info).items()
    }


def is_cut_off(info: str) -> bool:
    """Whether the node with this reply to INFO dynomite says so, or takes most of its datacenter for down."""
    members = list(_members(info).values())
    if members and members[0].get("is_cut_off") == "1":
        return True
    near = [one.get("liveness") for one in members if one.get("datacenter") == members[0].get("datacenter")]
    return 2 * near.count("down") > len(near)


def _cluster_id(name: str) -> str:
    return _node(name, "", "", (), ("", 0)).cluster_id


def _node(name: str, datacenter: str, rack: str, tokens: tuple[int, ...], address: Address) -> Node:
    return Node(
        name=name,
        datacenter=datacenter,
        rack=rack,
        tokens=tokens,
        host=address[0],
        client_port=address[1],
        peer_port=0,
        admin_port=0,
    )


def of_tokens(
    described: str | bytes | Sequence[Any] | Mapping[str, Any],
    *,
    partitioner: str = "murmur",
    hash_tag: str = "",
    datacenter: str = "",
    port: int = 8102,
    tls: bool = False,
) -> Topology:
    """Build a topology from a token map: the reply of `cluster_describe`, from Dynomite or from its manager.

    The manager returns a list of `{"token", "hostname" or "ip", "port", "rack" or "zone", "dc"}`. Dynomite
    returns a tree of datacenters, racks and servers. That contains only the ports for peers, so `port` is
    used for clients.

    Args:
        described: The map, as text or decoded.
        partitioner: The cluster's hash function. "murmur" is Murmur1, the default of Dynomite and Dyno.
        hash_tag: Two characters, unless the map contains them.
        datacenter: The datacenter of the primaries; by default that of the first node.
        tls: Use the ports for TLS, and prefer host names, which certificates contain, to addresses.

    Raises:
        DataError: The map contains no nodes.
    """
    data: Any = json.loads(described) if isinstance(described, str | bytes) else described
    rows = list(_servers(data, port) if isinstance(data, Mapping) else _hosts(data, port, tls=tls))
    if not rows:
        raise DataError("the token map contains no nodes")
    tag = next((row["hashtag"] for row in data if row.get("hashtag")), "") if isinstance(data, list) else ""
    hashing = make(partitioner, tag or hash_tag)
    addresses = {node.name: (node.host, node.client_port) for node in rows}
    ring = Ring.of(rows, hashing)
    home = datacenter or rows[0].datacenter
    bounds = tuple(part.last for part in ring.ranges)
    return Topology(
        ranges=tuple(
            (1, tuple(addresses[name] for name in _home_first(part.placement.replicas, home)))
            for part in ring.ranges
        ),
        place_of=partial(_range_of, bounds, hashing.position),
        bounds=bounds,
        locations={addresses[node.name]: Location(node.datacenter, node.rack) for node in rows},
        forwards=True,
    )


def _home_first(replicas: Iterable[tuple[str, tuple[str, ...]]], home: str) -> list[str]:
    ordered = sorted(replicas, key=lambda replica: replica[0] != home)
    return [name for _, names in ordered for name in names]


def _range_of(bounds: Sequence[int], position: Callable[[bytes], int], key: bytes) -> int:
    return bisect_left(bounds, position(key))


def _hosts(rows: Iterable[Any], port: int, *, tls: bool) -> Iterable[Node]:
    """The nodes in the manager's list, which has one row for each token. Dyno's token map suppliers use it,
    too."""
    found: dict[str, Node] = {}
    for row in rows:
        names = [row.get("ip"), row.get("hostname")]
        host = next(str(name) for name in (reversed(names) if tls else names) if name)
        # A node's ports for Dyno list only its own keys, so those of plain clients come first.
        fields = ("client_tls_port", "secure_port", "port") if tls else ("client_port", "port")
        address = (host, int(next(filter(None, map(row.get, fields)), port)))
        rack = str(row.get("zone") or row.get("rack") or "")
        name, token = f"{address[0]}:{address[1]}", int(row["token"])
        known = found.get(name)
        tokens = (token,) if known is None else (*known.tokens, token)
        found[name] = _node(name, str(row.get("dc", "")), rack, tokens, address)
    return found.values()


def _servers(tree: Mapping[str, Any], port: int) -> Iterable[Node]:
    """The nodes in Dynomite's own tree."""
    for datacenter in tree["dcs"]:
        for rack in datacenter["racks"]:
            for server in rack["servers"]:
                address = (str(server.get("host") or server["name"]), port)
                name = f"{address[0]}:{server.get('port', port)}:{server['token']}"
                yield _node(name, datacenter["name"], rack["name"], (int(server["token"]),), address)


def _text(word: Any) -> str:
    return word.decode() if isinstance(word, bytes) else str(word)
