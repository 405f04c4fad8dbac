"""The level of each log event of a node's parts, and what an operator should do about it.

The parts are pure: they only name an event and its facts. `docs/monitoring.md` lists all events.
"""

from trio_dynomite.logs import get_logger
from trio_dynomite.wording import REPLACE_DATA

_COMPARE = "compare [cluster], [peers], the nodes and the certificates on both ends (docs/runbooks.md)"
_CHECK_DISK = "check the free space, permissions and health of the disk"
_CHECK_SERVER = "read the storage server's own log"
_REPORT = "this is a bug: please report this line"

WARNINGS = {
    "peer.refused": f"if the caller is a node of yours, {_COMPARE}",
    "peer.refuses": _COMPARE,
    "peer.unproven": "give both nodes the same peers.secret, and certificates of the same CA",
    "peer.protocol_error": f"if the caller is a node of yours, {_REPORT}",
    "gossip.conflict": "two nodes have this name: rename one",
    "gossip.refused": "another node has this node's name: rename one",
    "client.tls_failed": "check the client's TLS version, its certificate, and that it trusts tls.ca",
    "clock.off": "set this machine's clock; until then, the node serves no reads",
    "proxy.clock_off": "set this machine's clock; the proxy uses the nodes' time, but programs may not",
    "collection.held": "start these nodes, or remove them with CLUSTER FORGET; see status for deleted ones",
    "members.alone": "start the other nodes, or correct cluster.seeds; until then, tombstones stay",
    "tokens.pending": "the node goes on by itself afterwards; until then, it owns no slots",
    "plan.refused": "the node asks again by itself; until then, no slots move",
    "data.missing": "see `trio-dynomite status`, and docs/runbooks.md",
    "quorum.refused": "start the other nodes; if they are lost, see docs/runbooks.md",
    "doubt.waiting": "start or reconnect these replicas; if they are lost, see docs/runbooks.md",
    "data.unread": "to get the writes that only these deleted nodes have, start them with their former file",
    "data.given_up": "import a backup if keys are missing; remove storage.accept_loss if it is set",
    "stop.unsent": "use `trio-dynomite drain` before a stop, raise timeouts.stop, or turn snapshots on",
    "cluster.unrecorded": "make room, or delete the file if it is damaged; then restart the node",
    "members.file_failed": _CHECK_DISK,
    "digest.drifted": "check this machine's memory, and report this line",
    "write.discarded": "write such keys at DC_QUORUM, and give them a home if there are several datacenters",
    "home.given_way": "see whether the application needs these writes; they are gone",
    "command.failed": _REPORT,
    "disk.full": _CHECK_DISK,
    "disk.damaged": REPLACE_DATA,
    "disk.lost_data": "check the disk; restore a backup unless other replicas have the data",
    "memory.full": "delete keys, or raise the limit: redis.memory, or for indexes limits.max_memory",
    "index.given_up": "raise limits.max_memory, or drop the index and create a smaller one",
    "index.unusable": "upgrade this node or install the library, and restart it; or drop the index",
    "eviction.refused": "permit EVAL_RO, SCAN, OBJECT and MEMORY USAGE on the storage server",
    "hints.damaged": _CHECK_DISK,
    "hints.log_failed": _CHECK_DISK,
    "snapshot.failed": _CHECK_DISK,
    "snapshot.given_up": "send only one signal to stop a node",
    "snapshot.refused": "check cluster.partitioner and the disk",
    "backup.failed": _CHECK_DISK,
    "cluster_backup.failed": "check the destination and the nodes, and run `trio-dynomite backup`",
    "cluster_backup.not_pruned": "permit the nodes to delete objects, or delete old backups yourself",
    "memcached.flush_failed": "repeat flush_all",
    "storage server not connected": "check that the server runs, and its address and password",
    "storage server crashed": _CHECK_SERVER,
    "storage server keeps crashing": _CHECK_SERVER,
    "storage server takes no connection": _CHECK_SERVER,
}
"""The events that need an operator, with the next step."""

_log = get_logger()


def log_event(event: str, **facts: object) -> None:
    """Log an event: as a warning with the next step if it needs an operator, otherwise as information."""
    if event in WARNINGS:
        _log.warning(event, **facts, todo=WARNINGS[event])
    else:
        _log.info(event, **facts)
