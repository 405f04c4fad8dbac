"""All settings with their defaults, and the values that follow from them.

One frozen class a section of `cluster.toml`, one attribute a key. Every duration is in seconds and every
size in bytes, whatever the file wrote. `kinds` says what each annotation accepts; `checks` says what must
hold between settings.
"""

from collections import defaultdict
from collections.abc import Callable

from attrs import evolve, field, frozen

from trio_dynomite.access.words import ALL_RIGHTS, DEFAULT
from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.admin import Admin
from trio_dynomite.config.backup import Backup
from trio_dynomite.config.gossip import Gossip
from trio_dynomite.config.homes import Homes
from trio_dynomite.config.nodes import PORTS, NodeSettings, implied_shard_port, listening_address
from trio_dynomite.config.observing import Latency, Notifications
from trio_dynomite.config.rocksdb import RocksDB
from trio_dynomite.config.security import ALL, NONE, Peers, Tls, Use
from trio_dynomite.config.sentinel import Sentinel
from trio_dynomite.config.servers import Memcached, Redis
from trio_dynomite.model import ENGINES, Level, Node
from trio_dynomite.topology.partitioner import SLOT_COUNT

HASH_SPACE = 2**32
_ALONE_MAX, _REPLICATED_MAX = 512 * 2**20, 100 * 2**20
"""Bytes of a string on one node, which are Redis's, and of one that others have to get."""


@frozen(kw_only=True)
class Cluster:
    """`[cluster]`: what all nodes must agree on."""

    name: kinds.Name = "trio-dynomite"
    """Nodes of clusters with another name are refused."""
    partitioner: kinds.Partitioner = "slots"
    """How a key finds its place on the ring: Redis Cluster's slots, or one of Dynomite's hashes."""
    hash_tag: kinds.HashTag = "{}"
    """The two characters around the part of a key that is hashed; "" hashes whole keys."""
    primaries: kinds.Primaries | None = None
    """Where the primaries are: spread over all racks, in one, or in one while no rack has several nodes.
    None: where the running cluster has them, and otherwise the last of these."""
    databases: kinds.Count = 16
    """How many numbered databases clients may SELECT; 1: only database 0."""
    seeds: kinds.Seeds | None = None
    """The nodes to ask for the members of the cluster; None: the file lists all nodes."""
    base_port: kinds.Port | None = None
    """From which nodes have the ports that they do not give (`ports.py`)."""
    processes: kinds.Processes = 1
    """How many nodes each `[[nodes]]` table stands for (`processes.py`)."""

    @property
    def spreads(self) -> bool | None:
        """Whether primaries are spread over all racks; None: the ring decides."""
        return kinds.PRIMARIES[self.primaries or kinds.AUTO]

    @property
    def may_be_planned(self) -> bool:
        """Whether the planner can place nodes."""
        return self.seeds is not None and self.partitioner == kinds.SLOTS

    @property
    def token_max(self) -> int:
        """The largest token on this ring."""
        return (SLOT_COUNT if self.partitioner == kinds.SLOTS else HASH_SPACE) - 1


@frozen(kw_only=True)
class Consistency:
    """`[consistency]`: the levels of connections that ask for none (Dynomite rows K1 to K4)."""

    read: Level = Level.DC_QUORUM
    write: Level = Level.DC_QUORUM
    close_on_unknown: bool = False
    """Whether a connection is closed in place of the error UNKNOWN, as at a failover of Redis."""


@frozen(kw_only=True)
class Storage:
    """`[storage]`: where a node keeps its records."""

    engine: kinds.Engine = kinds.ROCKSDB
    path: kinds.Folder = "data"
    """The directory of engines on disk, in which each node has one of its own name."""
    reserve: kinds.BytesOrZero = 128 * 2**20
    """Bytes of that disk that stay free: a node refuses writes while there are fewer."""
    warn_below: kinds.BytesOrZero | None = None
    """`status` warns while that disk has fewer free bytes; None: a fifth of it, or a tenth of a large one."""
    snapshot_every: kinds.SecondsOrZero = 0.0
    """Between two snapshots of the memory engine; 0: none."""
    cache: kinds.Bytes = 64 * 2**20
    """Memory for records that were used lately, where they are on a server."""
    accept_loss: bool = False
    """Whether a starting node serves its ranges although it cannot copy them."""


@frozen(kw_only=True)
class Timeouts:
    """`[timeouts]`, all in seconds."""

    request: kinds.Seconds = 4.0
    """A client request that is not answered by then is answered with an error. The default outlasts a
    failover, which takes a little more than `down_after`, and ends before the 5 s that many clients wait."""
    connect: kinds.Seconds = 1.0
    """Each round trip of an attempt to connect to a peer."""
    heartbeat: kinds.Seconds = 0.2
    """Time between two heartbeats to a peer."""
    down_after: kinds.Seconds = 2.0
    """A peer silent for this long is down."""
    peer_idle: kinds.Seconds = 30.0
    """The connection to a node without common slots closes after this time without a request."""
    max_clock_drift: kinds.Seconds = 1.0
    """A node whose clock differs more from most others is not primary and serves no reads."""
    script: kinds.Seconds = 5.0
    """A script that runs longer is stopped: nothing else happens on its node meanwhile."""
    stop: kinds.SecondsOrZero = 3.0
    """How long a stopping node may finish what it began."""
    idle: kinds.SecondsOrZero = 0.0
    """A client that is idle for this time is disconnected (Redis: timeout); 0: never."""
    keepalive: kinds.SecondsOrZero = 300.0
    """When the system asks a silent client whether it is there (Redis: tcp-keepalive); 0: never."""
    warm_up: kinds.SecondsOrZero = 10.0
    """How long a node that starts empty looks for replicas to copy from before it serves anyway."""


@frozen(kw_only=True)
class Limits:
    """`[limits]`: where a node says no, or waits, instead of growing."""

    clients: kinds.Count = 10_000
    """Client connections."""
    bulk: kinds.Bytes | None = None
    """Bytes of one argument (Redis: proto-max-bulk-len); None: as many as the cluster can replicate in
    time."""
    multibulk: kinds.Count = 1_048_576
    """Arguments of one command."""
    inline: kinds.Bytes = 64 * 2**10
    """Bytes of one inline command."""
    item_size: kinds.Bytes = 2**20
    """Bytes of an item of memcached's clients, with its key and what it costs memcached besides (its -I)."""
    client_input: kinds.Bytes = 2**30
    """Bytes of a client's unfinished command or transaction (Redis: client-query-buffer-limit)."""
    client_names: kinds.Bytes = 64 * 2**20
    """Bytes of the names that a client has kept: channels, patterns, watched keys, with 100 for each."""
    scripts: kinds.Bytes = 64 * 2**20
    """Bytes of the sources of SCRIPT LOAD and of functions, with 1000 for each."""
    users: kinds.Count = 10_000
    """Users that there may be, those of the configuration among them."""
    client_output: kinds.Bytes = 64 * 2**20
    """Unsent reply bytes of a client above which its next commands wait."""
    client_messages: kinds.OutputLimits = "normal 32mb 8mb 60 replica 256mb 64mb 60 pubsub 32mb 8mb 60"
    """Unread messages above which a client is disconnected (Redis: client-output-buffer-limit)."""
    tracked_keys: kinds.Int64 = 1_000_000
    """Keys that are tracked for clients' caches (Redis: tracking-table-max-keys); 0: no limit."""
    acl_log_entries: kinds.Int64 = 128
    """Denials that ACL LOG keeps (Redis: acllog-max-len)."""
    requests_in_flight: kinds.Count = 100_000
    """Requests that a node works on at once."""
    request_bytes: kinds.Bytes = 256 * 2**20
    """Bytes of requests that wait for another node, and of replies that wait for its word."""
    peer_output: kinds.Bytes = 256 * 2**20
    """Unsent bytes to one peer."""
    hints: kinds.Bytes = 256 * 2**20
    """Bytes of effects kept for all peers that are away."""
    hints_per_peer: kinds.Bytes = 128 * 2**20
    """Bytes of effects kept for one peer that is away."""
    max_memory: kinds.BytesOrZero = 0
    """Bytes that a node's keys and indexes may take (Redis: maxmemory); with RocksDB, only its indexes."""
    max_memory_policy: kinds.Policy = "noeviction"
    """Which keys go when they take more (Redis: maxmemory-policy)."""
    max_memory_samples: kinds.Samples = 5
    """Keys that are compared for each eviction (Redis: maxmemory-samples)."""
    lfu_log_factor: kinds.Int32 = 10
    lfu_decay_minutes: kinds.Int32 = 1


@frozen(kw_only=True)
class Hints:
    """`[hints]`: what peers that are away have missed. Its size is in `[limits]`."""

    durable: kinds.Flag | None = None
    """Are hints in files, too? None: if the records are."""
    path: kinds.Folder | None = None
    """The directory of those files, in which each node has one of its own name; None: that of the records."""
    max_window: kinds.SecondsOrZero = 3 * 3600.0
    """A peer that is away for longer gets no more hints; 0: however long."""
    rate: kinds.Bytes = 16 * 2**20
    """Bytes of hints a second that one node delivers, about."""


@frozen(kw_only=True)
class Repair:
    """`[repair]`: how replicas are kept alike."""

    interval: kinds.SecondsOrZero = 2.0
    """Between two comparisons of a node with its peers, one after the other; 0: none, so tombstones stay."""
    rate: kinds.Bytes = 16 * 2**20
    """Bytes a second that these may send and receive on one node, about."""
    move_rate: kinds.Bytes = 32 * 2**20
    """Bytes a second at which a node copies the slots that it is going to own."""
    read_chance: kinds.Chance = 0.0
    """Of a read at DC_ONE: that the replicas are compared afterwards."""
    tombstone_grace: kinds.SecondsOrZero = 600.0
    """The minimum time that tombstones are kept; 0 keeps them forever."""


@frozen(kw_only=True)
class UserSettings:
    """One `[[access.users]]` table."""

    name: kinds.UserName
    rules: kinds.Rules = field(default=(), repr=False)
    """The user's permissions, as after ACL SETUSER."""
    password: kinds.Password | None = field(default=None, repr=False)
    """A password beside those in the rules; unlike them it may come from a file or the environment."""


@frozen(kw_only=True)
class Access:
    """`[access]`: who may do what. What ACL SETUSER changes comes on top of it."""

    requirepass: kinds.Password | None = field(default=None, repr=False)
    """The password of the default user; without it, every client has all rights."""
    users: tuple[UserSettings, ...] = ()
    allow_unprotected: kinds.Flag = False
    """Whether nodes may listen beyond their machine without a password."""

    @property
    def definitions(self) -> list[tuple[bytes, list[bytes]]]:
        """Name and rules of every user."""
        definitions = [
            (user.name.encode(), [*user.rules, *_password_rule(user.password)]) for user in self.users
        ]
        if self.requirepass is None:
            return definitions
        return [*definitions, (DEFAULT, [*ALL_RIGHTS, *_password_rule(self.requirepass)])]


@frozen(kw_only=True)
class Settings:
    """Everything that is set, checked."""

    cluster: Cluster = field(factory=Cluster)
    consistency: Consistency = field(factory=Consistency)
    homes: Homes = field(factory=Homes)
    storage: Storage = field(factory=Storage)
    redis: Redis = field(factory=Redis)
    memcached: Memcached = field(factory=Memcached)
    rocksdb: RocksDB = field(factory=RocksDB)
    backup: Backup = field(factory=Backup)
    timeouts: Timeouts = field(factory=Timeouts)
    limits: Limits = field(factory=Limits)
    notifications: Notifications = field(factory=Notifications)
    latency: Latency = field(factory=Latency)
    hints: Hints = field(factory=Hints)
    repair: Repair = field(factory=Repair)
    gossip: Gossip = field(factory=Gossip)
    peers: Peers = field(factory=Peers)
    tls: Tls = field(factory=Tls)
    access: Access = field(factory=Access)
    sentinel: Sentinel = field(factory=Sentinel)
    admin: Admin = field(factory=Admin)
    nodes: tuple[NodeSettings, ...]

    @property
    def members(self) -> tuple[Node, ...]:
        """The cluster's nodes, in file order, each with its tokens."""
        racks: dict[tuple[str, str], list[NodeSettings]] = defaultdict(list)
        for node in self.nodes:
            racks[node.place].append(node)
        return tuple(self._member(node, racks[node.place]) for node in self.nodes)

    @property
    def hints_are_durable(self) -> bool:
        """Whether hints are kept in files.

        They are of use as long as the records that they are about: a node that starts empty owes nothing."""
        durable = self.hints.durable
        return self.records_outlive_node if durable is None else durable

    @property
    def string_max(self) -> int:
        """Bytes of the longest string."""
        if self.limits.bulk is not None:
            return self.limits.bulk
        return _ALONE_MAX if self.is_alone else _REPLICATED_MAX

    @property
    def is_passthrough(self) -> bool:
        """Whether commands only pass through to a server, which keeps values without timestamps."""
        return self.storage.engine == kinds.REDIS and not self.redis.stamps

    @property
    def is_alone(self) -> bool:
        """Whether the cluster is a single node, which no other can join."""
        return len(self.nodes) == 1 and self.cluster.seeds is None

    @property
    def peer_tls(self) -> str:
        """The `peers.tls` that is in force."""
        has_machines = self.peers.secret is not None and any([node.is_reachable for node in self.nodes])
        return self.peers.tls or (ALL if has_machines else NONE)

    @property
    def encrypts_gossip(self) -> bool:
        """The `gossip.encrypt` that is in force."""
        return self.peer_tls != NONE if self.gossip.encrypt is None else self.gossip.encrypt

    def tls_at(self, node: NodeSettings, port: str) -> Use:
        """Who needs TLS at a node's "client_port", or another of `security.PORTS`."""
        if port == "admin_port":
            return self.tls.use(port, by_default=not is_loopback(self.admin.host))
        # With certificates for its peers, a node on loopback can serve clients that are set up for others.
        return self.tls.use(port, by_default=node.is_reachable or self.peer_tls != NONE)

    def is_reachable(self, name: str) -> bool:
        """Whether other machines can reach any port of node `name`."""
        node = self.node(name)
        return node.is_reachable or (bool(node.admin_port) and not is_loopback(self.admin.host))

    def uses_tls(self, name: str) -> bool:
        """Whether node `name` needs a certificate."""
        return self.serves_tls(name) or self.peer_tls != NONE

    def serves_tls(self, name: str) -> bool:
        """Whether node `name` shows it to others than its peers."""
        node, ports = self.node(name), self.tls.ports
        has_second = node.client_tls_port or node.memcached_tls_port or node.admin_tls_port
        return bool(has_second or (self.is_reachable(name) if ports is None else ports))

    def hosts_of(self, name: str) -> list[str]:
        """The names and addresses for the certificate of node `name`."""
        node = self.node(name)
        return self.tls.hosts_with(node.announced, node.host, self.admin.host)

    @property
    def records_outlive_node(self) -> bool:
        """Whether records survive a restart of the node."""
        engine = self.storage.engine
        if self.is_passthrough:
            return False
        if engine == kinds.REDIS:
            return self.redis.address is not None or self.redis.append_only != "no"
        return ENGINES[engine].outlives_node

    @property
    def durable_nodes(self) -> frozenset[str]:
        """The names of the nodes whose records are there when they start again."""
        each = [(node.name, self.of_node(node.name)) for node in self.nodes]
        return frozenset(name for name, own in each if own.records_outlive_node or own.storage.snapshot_every)

    @property
    def memory_policy(self) -> str:
        """The `maxmemory-policy` of a node's storage. That of an external Redis is known only to it."""
        if self.storage.engine == kinds.REDIS:
            return self.redis.memory_policy
        return "allkeys-lru" if self.storage.engine == kinds.MEMCACHED else self.limits.max_memory_policy

    def of_node(self, name: str) -> Settings:
        """As they are for node `name`, with its own engine and server. Raises KeyError."""
        node = self.node(name)
        storage, limits = evolve(self.storage, engine=self.engine_of(node)), self.limits
        if storage.engine != kinds.MEMORY:
            storage = evolve(storage, snapshot_every=0.0)
        if storage.engine in kinds.SERVED:
            limits = evolve(limits, max_memory=0)
        address = node.storage_address
        redis, memcached = self.redis, self.memcached
        if address is not None:
            redis, memcached = evolve(redis, address=address), evolve(memcached, address=address)
        tls = self.tls.of_node(name)
        return evolve(self, storage=storage, limits=limits, redis=redis, memcached=memcached, tls=tls)

    def engine_of(self, node: NodeSettings) -> str:
        """The engine of a node."""
        return node.storage or self.storage.engine

    def node(self, name: str) -> NodeSettings:
        """The settings of node `name`. Raises KeyError."""
        for node in self.nodes:
            if node.name == name:
                return node
        raise KeyError(name)

    def local_nodes(self, is_own_address: Callable[[str], bool]) -> tuple[NodeSettings, ...]:
        """The nodes that belong on this machine, given which other addresses are its own."""
        return tuple(
            node for node in self.nodes if is_loopback(at := listening_address(node)) or is_own_address(at)
        )

    def _shard_port(self, node: NodeSettings) -> int:
        if node.shard_port is not None:
            return node.shard_port
        if node.announce_client_port is not None:
            return 0  # its address for clients is unknown
        if self.cluster.partitioner != kinds.SLOTS and node.is_reachable:
            return 0  # Dyno would move to it, but firewalls may know only `client_port`
        return self._implied_port(node.client_port)

    def _implied_port(self, port: int) -> int:
        """The port of shards that goes with a port of clients, or 0 where another has it."""
        implied = implied_shard_port(port)
        taken = {getattr(other, name) for other in self.nodes for name in PORTS}
        return 0 if implied in taken else implied

    def _tls_ports(self, node: NodeSettings, client_port: int, shard_port: int) -> tuple[int, int]:
        """Where Redis clients find a node, and its shard, with TLS."""
        own = node.client_tls_port
        if not own and self.tls_at(node, "client_port") is not Use.NEVER:
            return client_port, shard_port
        return own, self._implied_port(own) if own and shard_port else 0

    def _member(self, node: NodeSettings, rack: list[NodeSettings]) -> Node:
        tokens = node.tokens
        if tokens is None and self.cluster.may_be_planned:
            # Its place must not depend on later nodes of the file, which may never have run.
            first = next((one for one in rack if one.tokens), None) or next(
                (o for o in rack if o.may_be_first), None
            )
            tokens = (self.cluster.token_max,) if node is first else ()
        elif tokens is None:
            tokens = (even_token(self.cluster, rack.index(node), len(rack)),)
        client_port, shard_port = node.announce_client_port or node.client_port, self._shard_port(node)
        client_tls_port, shard_tls_port = self._tls_ports(node, client_port, shard_port)
        return Node(
            name=node.name,
            datacenter=node.datacenter,
            rack=node.rack,
            tokens=tokens,
            host=node.announced,
            client_port=client_port,
            peer_port=node.announce_peer_port or node.peer_port,
            admin_port=node.admin_port,
            memcached_port=node.memcached_port,
            shard_port=shard_port,
            client_tls_port=client_tls_port,
            shard_tls_port=shard_tls_port,
        )


def _password_rule(password: bytes | None) -> list[bytes]:
    return [] if password is None else [b"#" + password]


def even_token(cluster: Cluster, index: int, count: int) -> int:
    """The token of node `index` of a rack of `count` nodes that share the ring evenly.

    With slots a token is the last slot a node owns; with hashes it is spaced as by Dynomite's own
    `generate_yamls.py`.
    """
    if cluster.partitioner == kinds.SLOTS:
        return SLOT_COUNT * (index + 1) // count - 1
    return HASH_SPACE // count * index
