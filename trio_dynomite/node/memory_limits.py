"""Fit a node's limits to the memory that its process may use. Only a real process has these.

One request may take a share of the memory that is free. Whatever holds memory, whether keys, indexes or other
requests, thus lowers the limits of all that follow.
"""

from functools import partial

from trio_dynomite.commands.repeats import UNCOUNTED
from trio_dynomite.commands.scripting.machine import Growth
from trio_dynomite.config import Settings
from trio_dynomite.node.raw import RawNode
from trio_dynomite.server.statistics.memory import cap_bytes, free_bytes, machine_bytes, resident_bytes
from trio_dynomite.storage.keyspace import StoreKeyspace

_COPIES = 8
"""Values are copied several times until they are stored or sent, and other requests need memory, too."""
_STRING_LEAST = 100 << 20
"""The default of a cluster, whose nodes must agree."""
_UNREAD_REPLIES = 3


def fit_to_memory(node: RawNode, name: str) -> None:
    """Limit the indexes, the strings that commands make, and what one request reads and writes."""
    settings = node.server.settings
    eviction, keyspace = node.coordinator.eviction, node.coordinator.keyspace
    eviction.index_limit = eviction.index_limit or _index_limit(settings, name)
    if settings.limits.bulk is None:
        keyspace.string_max = min(keyspace.string_max, max(cap_bytes() // _COPIES, _STRING_LEAST))
    follow_free_memory(node)
    # What waits for a disk is copied again at the commit. It also counts if it only reuses freed memory.
    node.server.scripts.growth = Growth(
        lambda: keyspace.copied_max, lambda: resident_bytes() + keyspace.store.cached_bytes
    )


def follow_free_memory(node: RawNode) -> None:
    """Give each request of a node or proxy its share, now and at every tick."""
    node.fit_limits = partial(_share, node.coordinator.keyspace)
    node.fit_limits()


def _share(keyspace: StoreKeyspace) -> None:
    keyspace.reply_max = keyspace.copied_max = max(free_bytes() // _COPIES, UNCOUNTED)


def unread_max(keyspace: StoreKeyspace, each_max: int) -> int:
    """Return the bytes of replies that all clients together may leave unread, if one may leave these."""
    return _UNREAD_REPLIES * max(keyspace.reply_max, each_max)


def _index_limit(settings: Settings, name: str) -> int:
    """Without a limit, the nodes of a machine share half of its memory for their indexes."""
    hosts = [node.announced for node in settings.nodes if node.name == name]
    return machine_bytes() // 2 // max(1, sum([node.announced in hosts for node in settings.nodes]))
