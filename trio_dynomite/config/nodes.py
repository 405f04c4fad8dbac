"""`[[nodes]]`: where each node is, and the addresses that it listens on."""

from attrs import frozen

from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.servers import Address

PORTS = (
    *("client_port", "peer_port", "admin_port", "memcached_port", "shard_port", "sentinel_port"),
    *("client_tls_port", "memcached_tls_port", "admin_tls_port"),
)
ABOVE = 10_000
"""How far `shard_port` is above `client_port`, as the bus port of a Redis Cluster is."""


@frozen(kw_only=True)
class NodeSettings:
    """One `[[nodes]]` table: a node and the addresses it listens on."""

    name: kinds.Name
    datacenter: kinds.Name = "dc1"
    rack: kinds.Name
    tokens: kinds.Tokens | None = None
    """None: with seeds, the planner gives it a share; without, its rack is divided evenly in file order."""
    weight: kinds.Count = 1
    """Its share of its rack, relative to the others, when it joins."""
    joins: kinds.Flag = False
    """Whether it always asks the planner for its share, and never begins a cluster or a rack."""
    replaces: kinds.Name | None = None
    """The node whose slots it takes when it joins."""
    host: kinds.Host = "127.0.0.1"
    """The address to listen on."""
    client_port: kinds.Port
    peer_port: kinds.Port
    admin_port: kinds.PortOrZero = 0
    """HTTP; 0: none."""
    memcached_port: kinds.PortOrZero = 0
    """Where memcached's clients are served; 0: nowhere."""
    shard_port: kinds.PortOrZero | None = None
    """Where Redis Cluster's clients and Dyno find this node; 0: at `client_port`; None: 10000 above it, but
    with Dynomite's partitioners only if no other machine can reach the node."""
    sentinel_port: kinds.PortOrZero = 0
    """Where the node is only a Sentinel; 0: nowhere."""
    client_tls_port: kinds.PortOrZero = 0
    """Where Redis clients are served with TLS, beside `client_port`; 0: nowhere."""
    memcached_tls_port: kinds.PortOrZero = 0
    admin_tls_port: kinds.PortOrZero = 0
    announce_host: kinds.Host | None = None
    """The address announced to peers and clients, if it is not `host`."""
    announce_client_port: kinds.Port | None = None
    """The port announced to clients, if it is not `client_port`: behind `docker -p`, or NAT."""
    announce_peer_port: kinds.Port | None = None
    """The same for peers."""
    storage: kinds.Engine | None = None
    """The engine of this node, where it is not `storage.engine`."""
    storage_address: Address | None = None
    """Of this node's external server, where it is not the one of `[redis]` or `[memcached]`."""

    @property
    def announced(self) -> str:
        """The address under which others reach this node."""
        return self.announce_host or self.host

    @property
    def is_reachable(self) -> bool:
        """Whether other machines can reach it."""
        return not (is_loopback(self.host) and is_loopback(self.announced))

    @property
    def may_be_first(self) -> bool:
        """Whether it may own slots before the planner has given it any."""
        return not self.joins and self.replaces is None

    @property
    def place(self) -> tuple[str, str]:
        """Datacenter and rack; rack names are unique within a datacenter only, as in Dynomite."""
        return self.datacenter, self.rack


def implied_shard_port(client_port: int) -> int:
    """The `shard_port` of a node that gives none."""
    return client_port + (ABOVE if client_port + ABOVE < 1 << 16 else -ABOVE)


def listening_address(node: NodeSettings) -> str:
    """The address that identifies the machine of `node`: `host`, unless that means every address."""
    return node.announced if is_wildcard(node.host) else node.host
