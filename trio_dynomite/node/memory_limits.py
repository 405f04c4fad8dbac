"""Fit a node's limits to the memory that its process may use. Only a real process has these."""

from trio_dynomite.commands.scripting.machine import Growth
from trio_dynomite.config import Settings
from trio_dynomite.node.raw import RawNode
from trio_dynomite.server.statistics.memory import cap_bytes, machine_bytes, resident_bytes

_COPIES = 8
"""Values are copied several times until they are stored or sent, and the node needs memory, too."""
_STRING_LEAST = 100 << 20
"""The default of a cluster, whose nodes must agree."""
_UNREAD_REPLIES = 3


def fit_to_memory(node: RawNode, name: str) -> None:
    """Limit the indexes, the strings that commands make, and what one request reads and writes."""
    settings, scripts = node.server.settings, node.server.scripts
    eviction, keyspace = node.coordinator.eviction, node.coordinator.keyspace
    eviction.index_limit = eviction.index_limit or _index_limit(settings, name)
    if settings.limits.bulk is None:
        keyspace.string_max = min(keyspace.string_max, max(cap_bytes() // _COPIES, _STRING_LEAST))
    keyspace.copied_max = max(min(cap_bytes(), machine_bytes()) // _COPIES, scripts.memory_max)
    keyspace.reply_max = reply_max()
    # What waits for a disk is copied again at the commit. It also counts if it only reuses freed memory.
    scripts.growth = Growth(keyspace.copied_max, lambda: resident_bytes() + keyspace.store.cached_bytes)


def reply_max() -> int:
    """Return the bytes that a reply with several values may have."""
    # Under a cap, memory that is only reserved counts, too.
    return max(min(cap_bytes() // 2, machine_bytes()) // _COPIES, _STRING_LEAST)


def unread_max(each_max: int) -> int:
    """Return the bytes of replies that all clients together may leave unread, if one may leave these."""
    return _UNREAD_REPLIES * max(reply_max(), each_max)


def _index_limit(settings: Settings, name: str) -> int:
    """Without a limit, the nodes of a machine share half of its memory for their indexes."""
    hosts = [node.announced for node in settings.nodes if node.name == name]
    return machine_bytes() // 2 // max(1, sum([node.announced in hosts for node in settings.nodes]))
