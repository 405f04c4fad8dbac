"""MEMORY: report the memory of a node.

Python reports no more about a process's memory than the system, so Redis's more detailed figures are missing.
Source: https://valkey.io/commands/memory-stats
"""

import gc
from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.help import documented_help
from trio_dynomite.protocol.replies import OK, bulk, integer, mapping, verbatim
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.statistics.memory import peak_bytes, resident_bytes

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_HIGH_PEAK = 1.5


def memory_stats(session: Session, args: list[bytes]) -> bytes:
    """MEMORY STATS."""
    connection = session.connection
    server = session.server
    store = server.coordinator.store
    total, peak = resident_bytes(), peak_bytes()
    keys = store.key_count(0, len(store.records) - 1)
    unread = sum([other.pipe.unsent for other in server.connections.by_id.values()])
    numbers = {
        "peak.allocated": peak,
        "total.allocated": total,
        "clients.normal": unread,
        "cluster.links": sum(
            [
                peer.link.unacked_bytes
                for peer in server.coordinator.roster.peers.values()
                if peer.link is not None
            ]
        ),
        "keys.count": keys,
        "keys.bytes-per-key": total // keys if keys else 0,
        "dataset.bytes": total,
    }
    pairs = [(bulk(name.encode()), integer(number)) for name, number in numbers.items()]
    share = f"{100 * total / max(total, peak):.4f}".encode()
    pairs.append((bulk(b"peak.percentage"), b",%b\r\n" % share if connection.resp == 3 else bulk(share)))
    return mapping(pairs, connection.resp)


def memory_doctor(session: Session, args: list[bytes]) -> bytes:
    """MEMORY DOCTOR: examine the peak."""
    total, peak = resident_bytes(), peak_bytes()
    text = f"This node takes {total >> 20} MB of memory, and has taken up to {peak >> 20} MB.\n"
    if peak > total * _HIGH_PEAK:
        text += "The peak was far above today's use. Leave room for it when you size the machine.\n"
    else:
        text += "The peak is no cause for concern.\n"
    return verbatim(text.encode(), session.connection.resp)


def memory_malloc_stats(session: Session, args: list[bytes]) -> bytes:
    """MEMORY MALLOC-STATS: Python's allocator has no statistics."""
    return verbatim(b"This node's allocator keeps no statistics. See MEMORY STATS.", session.connection.resp)


def memory_purge(session: Session, args: list[bytes]) -> bytes:
    """MEMORY PURGE: run the garbage collector, which blocks this node meanwhile."""
    gc.collect()
    return OK


ANSWERS: Mapping[str, Answer] = {
    "memory|doctor": memory_doctor,
    "memory|help": documented_help,
    "memory|malloc-stats": memory_malloc_stats,
    "memory|purge": memory_purge,
    "memory|stats": memory_stats,
}
