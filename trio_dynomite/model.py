"""Values that all parts share: consistency levels, node states, a node's identity.

Values only; nothing here decides anything.
"""

import enum
from collections.abc import Mapping

import xxhash
from attrs import field, frozen

PROXY = "proxy"
"""The name in the certificates of proxies, with which their own names begin."""
_ID_MAX = 0xFFFF_FF00
Replicas = tuple[tuple[str, tuple[str, ...]], ...]
"""Each datacenter, with the names of its replicas."""
PreviousRange = tuple[int, int, Replicas]
"""A range of an earlier ring: its first slot, its last slot and its replicas."""


class Level(enum.IntEnum):
    """How many replicas must have a write, or agree on a read, before the client is answered.

    The names are Dynomite's (rows K1 to K4); what each waits for is `docs/consistency.md`.
    """

    DC_ONE = 0
    DC_QUORUM = 1
    DC_SAFE_QUORUM = 2
    DC_EACH_SAFE_QUORUM = 3


class NodeState(enum.IntEnum):
    """The state of a node. Names and numbers are Dynomite's (`dyn_core.h`)."""

    INIT = 0
    STANDBY = 1
    """It stops, in order."""
    WRITES_ONLY = 2
    """It accepts writes but is never primary: it started empty and copies data, or its clock is wrong."""
    RESUMING = 3
    """It started with the records of an earlier run, and copies what has changed since."""
    NORMAL = 4
    JOINING = 7
    """It has started, and has not found a peer to copy from yet."""
    DOWN = 8
    RESET = 11
    UNKNOWN = 12

    @property
    def is_warming(self) -> bool:
        """Whether the node still lacks data, and therefore serves no reads."""
        return self in (NodeState.JOINING, NodeState.WRITES_ONLY, NodeState.RESUMING)


@frozen(kw_only=True)
class Capabilities:
    """The abilities of a storage engine. Code checks these instead of the engine's name."""

    is_in_memory: bool = False
    """Its records take a node's own memory: a limit of memory has a meaning, and so have snapshots."""
    is_remote: bool = False
    """Its records are elsewhere: they are fetched before a command runs, and written after the turn."""
    is_scannable: bool = True
    """It can list its keys, which anti-entropy, initial sync and SCAN need."""
    has_stamps: bool = True
    """It keeps what is known of a key beside its value; else commands only pass through."""
    has_types: bool = True
    """It keeps more than strings."""
    outlives_node: bool = False
    """Its records are there when a node starts again, whatever the settings."""


ENGINES: Mapping[str, Capabilities] = {
    "memory": Capabilities(is_in_memory=True),
    "rocksdb": Capabilities(outlives_node=True),
    "redis": Capabilities(is_remote=True),
    "memcached": Capabilities(is_remote=True, is_scannable=False, has_types=False),
}
"""The engines by the names that they have in settings."""

PASSTHROUGH = Capabilities(is_remote=True, is_scannable=False, has_stamps=False)
"""Of a Redis without timestamps (`redis.stamps = false`)."""


def node_id(name: str) -> int:
    """The number of at most 32 bits under which node `name` stamps its writes; the same everywhere.

    Never 0, which marks a GC horizon (`data/stamp.py`), nor so high that the next few numbers have more
    bits."""
    return int(min(max(xxhash.xxh32_intdigest(name.encode()), 1), _ID_MAX))


@frozen(kw_only=True)
class Endpoint:
    """Where a server listens: a host and port, or the path of a Unix socket."""

    host: str = ""
    port: int = 0
    path: str = ""

    def __str__(self) -> str:
        if self.path:
            return f"unix:{self.path}"
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


@frozen(kw_only=True)
class Node:
    """One member of the cluster, as all nodes know it."""

    name: str
    datacenter: str
    rack: str
    tokens: tuple[int, ...]
    host: str
    client_port: int
    peer_port: int
    admin_port: int
    memcached_port: int = 0
    """Where it speaks memcached's protocol; 0: nowhere."""
    shard_port: int = 0
    """Where it answers Redis Cluster's clients for its own shard; 0: nowhere."""
    client_tls_port: int = 0
    shard_tls_port: int = 0
    """The same two with TLS."""
    id: int = field()

    @id.default
    def _id(self) -> int:
        return node_id(self.name)

    @property
    def place(self) -> tuple[str, str]:
        """Its datacenter and its rack."""
        return self.datacenter, self.rack

    @property
    def cluster_id(self) -> str:
        """The 40 hexadecimal digits that Redis Cluster clients know a node by."""
        return xxhash.xxh128_hexdigest(self.name.encode()) + f"{self.id:08x}"

    @property
    def primary_id(self) -> str:
        """Likewise, at its `shard_port`."""
        return xxhash.xxh128_hexdigest(b"primary " + self.name.encode()) + f"{self.id:08x}"
