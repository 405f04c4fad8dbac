"""Checks between settings: within a section, between nodes, and along the ring.

Each check gets the sections that could be read and yields all mistakes. Nodes have their index in the file,
because invalid ones are missing.
"""

import sys
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from importlib.util import find_spec
from shlex import quote

from trio_dynomite.access.words import DEFAULT
from trio_dynomite.config import kinds
from trio_dynomite.config.addresses import is_loopback, is_wildcard
from trio_dynomite.config.gossip import Gossip
from trio_dynomite.config.homes import Homes
from trio_dynomite.config.nodes import PORTS, NodeSettings, listening_address
from trio_dynomite.config.rocksdb import RocksDB
from trio_dynomite.config.security import MAKE_SECRET, NO_SECRET, NONE, Peers
from trio_dynomite.config.servers import Memcached, Redis, check_memcached, check_redis
from trio_dynomite.config.settings import (
    Access,
    Cluster,
    Consistency,
    Limits,
    Repair,
    Settings,
    Storage,
    Timeouts,
)
from trio_dynomite.config.sources import Problem
from trio_dynomite.errors import ConfigError, ConfigProblem
from trio_dynomite.membership.seeds import DnsSeeds, HttpSeeds
from trio_dynomite.model import Level, node_id
from trio_dynomite.topology import homes
from trio_dynomite.topology.cluster_map import WEIGHT_MAX

Numbered = Sequence[tuple[int, NodeSettings]]
_PLAIN_LEVELS = {"read": (Level.DC_ONE,), "write": (Level.DC_ONE, Level.DC_QUORUM)}


def check_cluster(cluster: Cluster) -> Iterator[Problem]:
    """Check that slots use `{}` as hash tag, because Redis Cluster clients compute slots with it."""
    if cluster.partitioner == kinds.SLOTS and cluster.hash_tag != "{}":
        yield ("cluster", "hash_tag"), f'must be "{{}}" with partitioner "slots", not "{cluster.hash_tag}"'


def check_timeouts(timeouts: Timeouts) -> Iterator[Problem]:
    """Check that a peer can send a heartbeat before it is declared down."""
    if timeouts.down_after <= timeouts.heartbeat:
        yield (
            ("timeouts", "down_after"),
            f"must be longer than timeouts.heartbeat ({timeouts.heartbeat:g}s), not {timeouts.down_after:g}s",
        )


def check_gossip(gossip: Gossip) -> Iterator[Problem]:
    """Check the time for indirect probes, and the size of datagrams."""
    if gossip.probe_timeout >= gossip.interval:
        yield (
            ("gossip", "probe_timeout"),
            f"must be shorter than gossip.interval ({gossip.interval:g}s), not {gossip.probe_timeout:g}s",
        )
    if not 512 <= gossip.datagram <= 60_000:
        yield ("gossip", "datagram"), f"must be from 512 to 60000 bytes, not {gossip.datagram}"


def check_storage(storage: Storage, nodes: Numbered = ()) -> Iterator[Problem]:
    """Check that the storage engines fit together."""
    engines = _engines(storage, nodes)
    if kinds.MEMCACHED in engines and len(engines) > 1:
        why = "memcached keeps strings only, and others could not rely on it: all nodes use it, or none"
        yield ("storage", "engine"), why
    if storage.snapshot_every and kinds.MEMORY not in engines:
        yield ("storage", "snapshot_every"), f"{_must_be_zero(engines)}: snapshots are of what is in memory"


def check_backups(
    rocksdb: RocksDB, storage: Storage, redis: Redis, nodes: Numbered = ()
) -> Iterator[Problem]:
    """Check that some node makes the backups that are scheduled."""
    engines, where = _engines(storage, nodes), ("rocksdb", "backup_every")
    copies = kinds.REDIS in engines and redis.stamps
    if rocksdb.backup_every and not copies and kinds.ROCKSDB not in engines:
        how = (
            "set storage.snapshot_every" if kinds.MEMORY in engines else "use the storage server's own tools"
        )
        why = "only RocksDB and Redis with timestamps have such backups"
        yield where, f"{_must_be_zero(engines)}: {why}; {how}"


def _must_be_zero(engines: set[str]) -> str:
    return f"must be 0 with storage.engine {' and '.join(map(repr, sorted(engines)))}"


def _engines(storage: Storage, nodes: Numbered) -> set[str]:
    """Return the storage engines in use."""
    return {node.storage or storage.engine for _, node in nodes} or {storage.engine}


def check_servers(storage: Storage, redis: Redis, memcached: Memcached, nodes: Numbered) -> Iterator[Problem]:
    """Check that each node has its own storage server."""
    engines = {index: node.storage or storage.engine for index, node in nodes}
    is_external = redis.address is not None or any(
        node.storage_address and engines[index] == kinds.REDIS for index, node in nodes
    )
    yield from check_redis(redis, is_external=is_external)
    is_managed = memcached.address is None and any(
        node.storage_address is None and engines[index] == kinds.MEMCACHED for index, node in nodes
    )
    yield from check_memcached(memcached, is_managed=is_managed)
    common = {kinds.REDIS: redis.address, kinds.MEMCACHED: memcached.address}
    taken: dict[tuple[str, str], str] = {}
    for index, node in nodes:
        if engines[index] not in common:
            if node.storage_address is not None:
                yield ("nodes", index, "storage_address"), f"means nothing with storage {engines[index]!r}"
            continue
        address = node.storage_address or common[engines[index]]
        if address is None:
            continue
        # A loopback address is a different server on each machine.
        is_local = bool(address.path) or is_loopback(address.host)
        other = taken.setdefault((str(address), listening_address(node) if is_local else ""), node.name)
        if other != node.name:
            yield (
                ("nodes", index, "storage_address"),
                f"{address} is the server of {other!r} too: each node needs one of its own",
            )


def check_plain(
    redis: Redis, storage: Storage, consistency: Consistency, nodes: Numbered
) -> Iterator[Problem]:
    """Check the levels of a plain cache."""
    if redis.stamps:
        return
    if _engines(storage, nodes) != {kinds.REDIS}:
        yield ("redis", "stamps"), 'may be false only if storage is "redis" for all nodes'
    for kind in _PLAIN_LEVELS:
        if why := why_not_plain(kind, getattr(consistency, kind)):
            yield ("consistency", kind), why


def why_not_plain(kind: str, level: Level) -> str:
    """Why a plain cache, which cannot compare replicas, cannot "read" or "write" at a level; "" if it can."""
    able = _PLAIN_LEVELS[kind]
    words = " or ".join([each.name for each in able])
    return "" if level in able else f"must be {words} with redis.stamps = false, not {level.name}"


def check_homes(
    section: Homes, cluster: Cluster, redis: Redis, storage: Storage, nodes: Numbered
) -> Iterator[Problem]:
    """Check that homes are datacenters, as far as the file lists them, and that the storage can have any."""
    rules, known = section.rules, [*sorted({node.datacenter for _, node in nodes}), homes.NO_HOME]
    if rules.datacenters and (why := why_no_homes(_engines(storage, nodes), has_stamps=redis.stamps)):
        yield ("homes",), why
    for scope, home in rules.rules():
        key = "default" if scope is None else "databases" if isinstance(scope, int) else "prefixes"
        if cluster.seeds is None and nodes and home not in known:
            yield ("homes", key), f"must name {kinds.listed(known)}, not {home!r}"
        if isinstance(scope, int) and scope >= cluster.databases:
            yield ("homes", key), f"names database {scope}, but cluster.databases is {cluster.databases}"


def why_no_homes(engines: set[str], *, has_stamps: bool) -> str:
    """Return why keys cannot have a home with this storage; "" if they can."""
    if kinds.MEMCACHED in engines or (kinds.REDIS in engines and not has_stamps):
        return "memcached and a pass-through cache cannot hand keys over, so their keys can have no home"
    return ""


def lacks_homes(settings: Settings, rules: homes.Homes, datacenters: Collection[str]) -> bool:
    """Whether the operator of several datacenters has yet to choose the default home."""
    is_able = not why_no_homes({settings.storage.engine}, has_stamps=settings.redis.stamps)
    return is_able and len(datacenters) > 1 and not rules.default


def homes_warning(settings: Settings) -> str | None:
    """Warn if the file names a home in which it lists no node."""
    unknown = settings.homes.rules.datacenters - {node.datacenter for node in settings.nodes}
    if not unknown or any([node.joins for node in settings.nodes]):  # such a file lists only its own node
        return None
    return (
        f"[homes] names {min(unknown)!r}, but no node of this file is in that datacenter. Its keys cannot"
        " be written unless other nodes are."
    )


def check_rocksdb(rocksdb: RocksDB) -> Iterator[Problem]:
    """Check that write buffers leave room in the cache."""
    least = 2 * rocksdb.write_buffer * rocksdb.write_buffers
    if rocksdb.cache < least:
        yield (
            ("rocksdb", "cache"),
            f"must be twice rocksdb.write_buffer times rocksdb.write_buffers ({least} bytes) or more, not"
            f" {rocksdb.cache}: the buffers are in it",
        )


def check_seeds(cluster: Cluster) -> Iterator[Problem]:
    """Check that the package for this source of seeds is installed."""
    needed = {DnsSeeds: "dns", HttpSeeds: "h11"}.get(type(cluster.seeds))
    if needed is not None and find_spec(needed) is None:
        how = install_command({"dns": "dnspython"}.get(needed, needed))
        yield ("cluster", "seeds"), f"needs a package that is not installed: {how}"


def check_rocksdict(settings: Settings, file: str) -> None:
    """Raise ConfigError if the nodes need RocksDB, and lack it. A client that reads the file does not."""
    uses_rocksdb = kinds.ROCKSDB in map(settings.engine_of, settings.nodes) or settings.rocksdb.backup_every
    if uses_rocksdb and (why := lack_of_rocksdict("RocksDB")):
        raise ConfigError(file, (ConfigProblem("storage.engine", why),))


def lack_of_rocksdict(what: str) -> str:
    """Return the message that `what` cannot do without this package; "" if it is installed."""
    if find_spec("rocksdict") is not None:
        return ""
    return f"{what} needs the package rocksdict, which is not installed: {install_command('rocksdict')}"


def install_command(package: str) -> str:
    """Return the command that installs a package for this Python."""
    command = f"{quote(sys.executable)} -m pip install {package}"
    if package == "rocksdict" and sys.version_info >= (3, 15):  # it has no source package
        return f"{command}  # if pip finds no version, install trio-dynomite with Python 3.14"
    return command


def check_memory(storage: Storage, limits: Limits, nodes: Numbered = ()) -> Iterator[Problem]:
    """Check that `max_memory` is only set for nodes that have keys or indexes in their own memory."""
    engines = _engines(storage, nodes)
    if limits.max_memory and engines.issubset(kinds.SERVED):
        yield ("limits", "max_memory"), f"{_must_be_zero(engines)}: it is about data in a node's own memory"


def check_repair(repair: Repair, storage: Storage, nodes: Numbered = ()) -> Iterator[Problem]:
    """Check that `read_chance` is only set for storage in the node."""
    engines = _engines(storage, nodes)
    if repair.read_chance and engines.issubset(kinds.SERVED):
        yield (
            ("repair", "read_chance"),
            f"{_must_be_zero(engines)}: it is about records that a node has itself",
        )


def why_secret(access: Access, nodes: Sequence[NodeSettings]) -> str:
    """Return why these nodes must be able to tell peers from strangers; "" if they need not."""
    if any([node.is_reachable for node in nodes]):
        return "other machines can reach the nodes"
    restricts_default = any([name == DEFAULT for name, _ in access.definitions])
    return "clients need a password" if restricts_default else ""


def check_secret(peers: Peers, access: Access, cluster: Cluster, nodes: Numbered) -> Iterator[Problem]:
    """Check that strangers cannot join a cluster that has something to protect. A single node admits none."""
    is_alone = len(nodes) <= 1 and cluster.seeds is None
    if peers.secret is not None or not peers.strict or is_alone or peers.tls not in (None, NONE):
        return  # in the last case, `check_peers` misses it
    if why := why_secret(access, [node for _, node in nodes]):
        yield (
            ("peers", "secret"),
            f"missing, while {why}: any program could join, and read and change all data. Make a secret with"
            f" (umask 077; {MAKE_SECRET} > cluster.secret), and on all machines set"
            ' peers.secret = { file = "cluster.secret" }. If the cluster already runs without one, first set'
            f"  {NO_SECRET}",
        )


def check_nodes(nodes: Numbered) -> Iterator[Problem]:
    """Check that names and addresses are unique, and that nodes can be reached."""
    yield from _unique_names(nodes)
    yield from _unique_ports(nodes)
    for index, node in nodes:
        if is_wildcard(node.announced):
            yield (
                ("nodes", index, "announce_host" if node.announce_host else "host"),
                f"nobody can connect to {node.announced}: give announce_host, the address to reach it by",
            )


def check_tokens(nodes: Numbered, cluster: Cluster) -> Iterator[Problem]:
    """Check that tokens are on the ring, and that either all nodes of a rack have some or none."""
    racks: dict[tuple[str, str], list[tuple[int, NodeSettings]]] = defaultdict(list)
    for index, node in nodes:
        racks[node.place].append((index, node))
        yield from _tokens_in_range(index, node, cluster)
        yield from _planned_only(index, node, cluster)
    for (datacenter, rack), members in racks.items():
        yield from _unique_tokens(members)
        if cluster.may_be_planned:
            continue
        if cluster.seeds is not None and len(members) > 1:
            yield from _tokens_missing(members)
            continue
        giving = [node.name for _, node in members if node.tokens is not None]
        for index, node in members:
            if giving and node.tokens is None:
                yield (
                    ("nodes", index, "tokens"),
                    f"missing, while {giving[0]!r} of the same rack ({datacenter}/{rack}) gives its own; "
                    "give all or none",
                )


def _planned_only(index: int, node: NodeSettings, cluster: Cluster) -> Iterator[Problem]:
    """Check the settings that only the planner reads."""
    given = {"weight": node.weight != 1, "joins": node.joins, "replaces": node.replaces is not None}
    for name in [name for name, is_given in given.items() if is_given]:
        if not cluster.may_be_planned:
            yield ("nodes", index, name), 'needs cluster.seeds and the partitioner "slots"'
        elif node.tokens is not None:
            yield ("nodes", index, name), "is for nodes without tokens"
    if node.weight > WEIGHT_MAX:
        yield ("nodes", index, "weight"), f"must be from 1 to {WEIGHT_MAX}, not {node.weight}"


def _tokens_missing(members: Numbered) -> Iterator[Problem]:
    """Require tokens of Dynomite's partitioners for racks with several nodes, because with seeds a node does
    not know how many there are."""
    for index, node in members:
        if node.tokens is None:
            others = ", ".join([other.name for _, other in members if other is not node])
            yield (
                ("nodes", index, "tokens"),
                f"missing: with cluster.seeds, nodes that share a rack ({others} is in it) must give tokens",
            )


def _unique_names(nodes: Numbered) -> Iterator[Problem]:
    by_name: dict[str, int] = {}
    by_id: dict[int, str] = {}
    for index, node in nodes:
        first = by_name.setdefault(node.name, index)
        if first != index:
            yield ("nodes", index, "name"), f"{node.name!r} is the name of nodes[{first}] too"
        other = by_id.setdefault(node_id(node.name), node.name)
        if other != node.name:
            yield (
                ("nodes", index, "name"),
                f"{node.name!r} has the same 32-bit id as {other!r} by bad luck; choose another name",
            )


def _unique_ports(nodes: Numbered) -> Iterator[Problem]:
    taken: dict[tuple[str, int], str] = {}
    for index, node in nodes:
        for setting in PORTS:
            clashes = []
            for address, port in _endpoints(node, setting):
                owner = taken.setdefault((address, port), f"nodes[{index}].{setting}")
                if owner != f"nodes[{index}].{setting}":
                    clashes.append(f"{address}:{port} is taken by {owner}")
            if clashes:
                yield ("nodes", index, setting), clashes[0]


def _endpoints(node: NodeSettings, setting: str) -> Iterable[tuple[str, int]]:
    """The addresses that must be unique: where a port listens, and where others reach it."""
    port: int | None = getattr(node, setting)
    if not port:
        return ()
    if node.announce_client_port is None and node.announce_peer_port is None:
        hosts = [node.announced] if is_wildcard(node.host) else [node.host, node.announced]
        return dict.fromkeys((_plain_host(host), port) for host in hosts)
    # Containers can all listen at the same port if the announced ones differ.
    listens = [] if is_wildcard(node.host) else [(_plain_host(node.host), port)]
    announced = {
        "client_port": node.announce_client_port or port,
        "peer_port": node.announce_peer_port or port,
        "shard_port": port,
        "sentinel_port": port,
    }
    found = [(_plain_host(node.announced), announced[setting])] if setting in announced else []
    return dict.fromkeys([*listens, *found])


def _plain_host(host: str) -> str:
    return "127.0.0.1" if host.lower() == "localhost" else host.lower()


def _tokens_in_range(index: int, node: NodeSettings, cluster: Cluster) -> Iterator[Problem]:
    if node.tokens == ():
        yield ("nodes", index, "tokens"), "must not be empty; leave it out to spread the rack evenly"
    for at, token in enumerate(node.tokens or ()):
        if not 0 <= token <= cluster.token_max:
            allowed = f"from 0 to {cluster.token_max} with partitioner {cluster.partitioner!r}"
            yield ("nodes", index, "tokens", at), f"must be {allowed}, not {token}"


def _unique_tokens(members: Numbered) -> Iterator[Problem]:
    owners: dict[int, str] = {}
    for index, node in members:
        for at, token in enumerate(node.tokens or ()):
            if token in owners:
                yield (
                    ("nodes", index, "tokens", at),
                    f"{token} is a token of {owners[token]!r} in the same rack too",
                )
            owners.setdefault(token, node.name)
