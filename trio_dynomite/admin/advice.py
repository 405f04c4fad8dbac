"""What each trouble that a node reports (`server/report/troubles.py`) means, and what to do about it."""

import shlex
from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import Any

from attrs import astuple, evolve, frozen

from trio_dynomite.admin import words
from trio_dynomite.cluster.bootstrap.creation import FORBIDDEN, INCOMPLETE
from trio_dynomite.config.kinds import MEMORY, REDIS, ROCKSDB, SERVED
from trio_dynomite.model import PROXY
from trio_dynomite.server.report.troubles import Trouble
from trio_dynomite.topology.homes import UNCHOSEN

CRITICAL, WARNING, NOTICE = "critical", "warning", "notice"
SYSTEMD, KUBERNETES = "systemd", "kubernetes"
"""The platforms that start nodes in their own way."""
_DAYS_TO_ACT = 3
"""A certificate that expires within this many days is critical."""
_PASSED_OVER = "Until then, writes of its keys get MISCONF, unless other replicas have room."
_MORE_DISK = "Equal racks fill together. Free some space, grow the disks, or add nodes."
_MORE_MEMORY = "Delete keys, raise {memory_limit}, or add nodes."
_CHECK_DISK = "Check the free space, permissions and health of its disk."
_IF_LOST = "If one is lost, take it out of the cluster; the command `remove` needs --force for that."
_LOG = "Its log has the details."


@frozen
class Advice:
    """The texts of a problem. In `ADVICE`, names in braces are those of `_facts`."""

    severity: str
    text: str
    detail: str
    advice: str
    command: str | tuple[str, ...] = ""
    """A tuple has the arguments of `trio-dynomite`."""


ADVICE: Mapping[str, Advice] = MappingProxyType(
    {
        # The node
        "clock_off": Advice(
            WARNING,
            "The clock of {name} is off",
            "It is {offset} most others, so it accepts writes, but is never primary and serves no reads.",
            "Set it, and see why time synchronisation does not work there:",
            "chronyc tracking",
        ),
        "data_missing": Advice(
            WARNING,
            "{name} waits for data that it lacks",
            "{reason}",
            "Start the nodes that have it, and mount their disks. If it is lost, give it up:",
            ("accept-loss",),
        ),
        "no_quorum": Advice(
            WARNING,
            "{name} does not count for quorums",
            "{reason}",
            "Start or reconnect the other nodes, and mount their disks. If their data is lost, give it up:",
            ("accept-loss",),
        ),
        "replicas_deleted": Advice(
            WARNING,
            "{name} may lack writes of nodes that were deleted",
            "These nodes are down, and may have keys or quorum writes that no other has ({raw_reason}). So"
            " they stay in the ring. Until you decide, requests that need them fail, and tombstones grow.",
            "To get these, start them with their former file. To give them up:",
            ("accept-loss",),
        ),
        "writes_in_doubt": Advice(
            CRITICAL,
            "{name} has writes of unknown outcome, and requests wait for it",
            "{reason}",
            f"Start or reconnect these replicas. {_IF_LOST}",
        ),
        "members_unknown": Advice(
            WARNING,
            "{name} has not found its cluster",
            "Its seeds are missing or silent, or refuse it. It may have the only copy of its writes.",
            "Start the other nodes, or correct cluster.seeds.",
        ),
        "seeds_lack_others": Advice(
            NOTICE,
            "{name} is its own only seed",
            "If its machine is replaced, and it starts before the others, it creates a second cluster.",
            "Add nodes of other machines to its seeds. If they are in its cluster.toml, restart it then.",
        ),
        "loss_accepted": Advice(
            WARNING,
            "{name} runs with storage.accept_loss",
            "If it starts without some of its data, those keys read as absent.",
            "Once it serves, restart it without the setting.",
        ),
        "certificate_expires": Advice(
            WARNING,
            "A certificate of {name} {expires}",
            "Then clients and other nodes refuse to connect to it with TLS.",
            "The command `certs` shows which one. To replace the node's own, without a restart:",
            ("certs", "node", "{name}", "--renew"),
        ),
        "certificates_unused": Advice(
            WARNING,
            "{name} cannot use its new certificates",
            "{reason} It keeps the old ones, but would not start again.",
            "Correct the files; the node reads them again by itself.",
        ),
        "certificate_lacks_host": Advice(
            NOTICE,
            "The certificate of {name} lacks its address",
            "Clients that connect to {raw_reason} and verify the certificate refuse it.",
            "Make a new one where the key of the CA is, and copy it to the node, which needs no restart:",
            ("certs", "node", "{name}", "--host", "{raw_reason}", "--renew"),
        ),
        "reload_failed": Advice(
            WARNING,
            "{name} has refused its changed configuration",
            "{reason}",
            f"{_LOG} Restart it if the edit needs that. Otherwise correct the file, and send SIGHUP again.",
        ),
        "parameters_ignored": Advice(
            NOTICE,
            "{name} is not as safe as a client has asked with CONFIG SET",
            "{reason}",
            "This notice ends when the parameter is set back, or the node restarts.",
        ),
        "events_overridden": Advice(
            NOTICE,
            "{name} publishes fewer key-space events than its file asks for",
            "All nodes share notify-keyspace-events, and its last change in the running cluster wins.",
            "Correct notifications.keyspace_events, or give all nodes the file's value:",
            "CONFIG SET notify-keyspace-events {raw_reason}",
        ),
        "name_conflicts": Advice(
            WARNING,
            "{name} has seen two nodes with one name",
            "The cluster ignores the newer one, so writes to that one may reach no replica.",
            "Stop or rename one of them. The log has its address, at gossip.conflict.",
        ),
        "name_taken": Advice(
            WARNING,
            "Another node has the name {name}",
            "This one has stopped gossiping, so its writes may reach no replica.",
            "Rename it, or stop the other one. Then restart it.",
        ),
        "shard_port_closed": Advice(
            WARNING,
            "{name} cannot open its shard_port",
            "{reason} Cluster clients use its client_port, and count keys more than once.",
            "Stop the other program, and restart the node. Or set another shard_port in every copy of the"
            " file, and restart all nodes, one at a time.",
        ),
        "admin_port_closed": Advice(
            WARNING,
            "{name} cannot open its admin port",
            "{reason} It serves no health checks and no metrics there.",
            "Set another port, or stop the other program.",
        ),
        "internal_errors": Advice(
            WARNING,
            "{name} has had {count} internal error{s}",
            "Each has failed a command or closed a connection.",
            f"This is a bug: please report it. {_LOG}",
        ),
        "job_fails": Advice(
            WARNING,
            "A side job of {name} fails",
            "Failed: {raw_reason}. The node goes on serving, and tries again unless a client got the error.",
            'Its log has the cause, at "a side job has failed". If that is a bug, please report it.',
        ),
        # Clients
        "node_busy": Advice(
            NOTICE,
            "Some requests wait",
            "A node is busy with a long command or transaction. They continue when it has finished.",
            "If this happens often, look for the command on each node:",
            "SLOWLOG GET",
        ),
        "requests_fail": Advice(
            WARNING,
            "Requests fail on {name}",
            "{share} of the last minute, though every key can be reached.",
            "See which errors clients get:",
            "INFO errorstats",
        ),
        "clients_refused": Advice(
            WARNING,
            "{name} has refused {count} client{s}",
            "It had as many connections as limits.clients allows.",
            "Raise the limit, or see who holds them:",
            "CLIENT LIST",
        ),
        "accept_failed": Advice(
            WARNING,
            "{name} could not accept connections",
            "The system had no file descriptor or memory for them, so clients and peers had to wait.",
            "Raise ulimit -n and fs.file-max, or lower limits.clients.",
        ),
        "scripts_stopped": Advice(
            WARNING,
            "{name} has stopped {count} script{s}",
            "They ran longer than timeouts.script, or Lua had no memory left. Their writes were undone.",
            "Divide their work, or raise the limit. Functions may keep memory between their calls.",
        ),
        "clients_cut_off": Advice(
            WARNING,
            "{name} has disconnected {count} client{s}",
            "They left too many messages or replies unread, or sent more than limits.client_input.",
            "Let subscribers read faster, or raise the limit:",
            "CONFIG GET client-*-buffer-limit",
        ),
        "flush_failed": Advice(
            WARNING,
            "{name} could not run {count} delayed flush_all command{s}",
            "The client was told OK, but some or all keys are still there.",
            f"{_LOG} Repeat flush_all.",
        ),
        "reports_missing": Advice(
            WARNING,
            "{name} has no current report from {nodes}",
            "Problems there are not shown. The network may be congested, or the nodes overloaded.",
            "Ask one of those nodes, or try again.",
        ),
        "users_differ": Advice(
            WARNING,
            "{name} has other users or passwords than {nodes}",
            "Their files differ in [access], so a login may work on only some nodes.",
            "Give all nodes the same file, and send them SIGHUP. To compare them:",
            "ACL LIST",
        ),
        "users_unstored": Advice(
            WARNING,
            "{name} cannot store its users",
            "{reason}. A restart of all nodes may bring revoked passwords back.",
            "Make room in storage.path, and let the node write there. It tries again by itself.",
        ),
        "functions_missing": Advice(
            WARNING,
            "{name} lacks functions",
            "{reason} So FCALL fails on this node, and for its keys.",
            "The node tries again when a function is called. Or replace the library with a smaller one:",
            "FUNCTION LOAD REPLACE",
        ),
        # Storage
        "disk_full": Advice(
            WARNING,
            "The disk of {name} is full",
            "{reason}",
            f"Free some space, and the node recovers by itself. {_PASSED_OVER}",
        ),
        "disk_nearly_full": Advice(
            WARNING,
            "The disk of {name} is nearly full",
            "It is {share} full. With less than storage.reserve free, writes get MISCONF.",
            _MORE_DISK,
        ),
        "storage_fails": Advice(
            WARNING,
            "{name} cannot write to its storage",
            "{reason}",
            f"{_LOG} It recovers by itself when the storage works again. {_PASSED_OVER}",
        ),
        "disk_damaged": Advice(
            WARNING,
            "{name} cannot read some of its data",
            "{reason} Requests for these keys fail there, and repair does not replace them.",
            "Check its disk. Restart it with an empty directory if other replicas serve, or with a backup.",
        ),
        "disk_lost_data": Advice(
            WARNING,
            "The files of {name} have lost data",
            "A power failure, damage or a deleted file has cost it writes. It copies them from any replicas.",
            "Check its disk, and that nothing deletes its files *.log. Import a backup if keys are missing.",
        ),
        "writes_unsaved": Advice(
            NOTICE,
            "{name} may have lost its latest writes",
            "Like most replicas of its keys, it has started from a backup, after a crash, or on a storage"
            " server that has restarted.",
            "To prevent that, keep the default storage, or add racks.",
        ),
        "members_unstored": Advice(
            WARNING,
            "{name} cannot use its file of members",
            "{reason} After a restart, it knows only the nodes of its settings and of any snapshot.",
            f"{_CHECK_DISK} The next snapshot writes the file again, and so does a restart.",
        ),
        "cluster_unrecorded": Advice(
            WARNING,
            "{name} cannot record that its cluster exists",
            "{reason} Without that record, nodes whose data is not mounted may begin an empty cluster.",
            "Make room on that disk, or delete the file if it is damaged. Then restart the node.",
        ),
        "server_lost_data": Advice(
            WARNING,
            "The storage server of {name} has lost data",
            "It was restarted or flushed, and most replicas of its keys were behind, so writes may be gone.",
            "Import a backup if keys are missing. To keep data, turn on the servers' append-only files, or"
            " add racks.",
        ),
        "eviction_refused": Advice(
            WARNING,
            "{name} cannot choose the keys that its storage server evicts",
            "The server refuses the script for that, and evicts keys without telling the replicas.",
            "Permit EVAL_RO, SCAN, OBJECT and MEMORY USAGE on the server.",
        ),
        "memory_full": Advice(
            WARNING,
            "The memory of {name} is full",
            "{reason}",
            f"{_MORE_MEMORY} Until then, writes get OOM, unless other replicas have room.",
        ),
        "memory_nearly_full": Advice(
            WARNING,
            "The memory of {name} is nearly full",
            "Its keys take {share} of limits.max_memory; beyond, writes get OOM.",
            "Raise the limit, or add nodes. To evict old keys, run this on one node, and then CONFIG REWRITE"
            " on each machine:",
            "CONFIG SET maxmemory-policy allkeys-lru",
        ),
        "indexes_nearly_full": Advice(
            WARNING,
            "The memory for the indexes of {name} is nearly full",
            "They take {share} of their limit; beyond, writes get OOM.",
            "Raise limits.max_memory, drop an index, or add nodes.",
        ),
        "index_too_large": Advice(
            WARNING,
            "{name} has no memory for an index",
            "It has given up building {raw_reason}, so searches that reach it get OOM.",
            "Raise limits.max_memory. Or drop the index, and create it again with fewer fields or documents.",
        ),
        "index_unusable": Advice(
            WARNING,
            "{name} cannot use {count} stored index definition{s}",
            "Searches that need {name} get an error ({raw_reason}).",
            "Upgrade it or install the library, and restart it. Or drop the index:",
            "FT.DROPINDEX",
        ),
        "policies_differ": Advice(
            NOTICE,
            "Replicas of the same keys have different eviction policies",
            "They have {raw_reason}. The policy of a key's primary counts, so a failover can change it.",
            "Run this on one node. To keep the policy after restarts, run CONFIG REWRITE on each machine:",
            "CONFIG SET maxmemory-policy POLICY",
        ),
        "memory_limits_differ": Advice(
            NOTICE,
            "Replicas of the same keys have different memory limits",
            "They have {raw_reason}. A replica exceeds its own limit if the primary has more room.",
            "Give each rack the same total. Run this on each node, and CONFIG REWRITE on each machine:",
            "CONFIG SET maxmemory SIZE",
        ),
        "server_nearly_full": Advice(
            WARNING,
            "The storage server of {name} is nearly full",
            "It takes {share} of its maxmemory; beyond 15/16, writes get OOM.",
            "Delete keys, add nodes, or raise redis.memory or an external server's maxmemory.",
        ),
        "out_of_memory": Advice(
            WARNING,
            "{name} has refused {count} write{s} for lack of memory",
            "Clients got OOM, since the memory was full and no key could be evicted.",
            _MORE_MEMORY,
        ),
        "server_refuses": Advice(
            WARNING,
            "The storage server of {name} has refused {count} write{s}",
            "It is full or cannot write, so clients get its error, or this replica lacks the keys.",
            "Give the server more memory, or let it evict keys (redis.memory_policy). With memcached, keep"
            " memcached.item_size within its -I.",
        ),
        "digests_drifted": Advice(
            WARNING,
            "{name} has corrected {count} digest{s}",
            "Its data did not match its checksums: that is faulty memory, or a bug.",
            "Check the machine's memory, and report digest.drifted from its log.",
        ),
        # Snapshots and backups
        "snapshot_fails": Advice(
            WARNING,
            "{name} cannot write its snapshot",
            "{reason} A restart loses its writes since the last one.",
            f"{_CHECK_DISK} Then try again:",
            ("backup", "--node", "{name}"),
        ),
        "snapshot_lacks_room": Advice(
            WARNING,
            "{name} has no room for its next snapshot",
            "{reason} Then a restart loses its writes since the last one.",
            "Free some space on its disk.",
        ),
        "snapshot_old": Advice(
            WARNING,
            "{name} has made no snapshot for {span}",
            "That is much longer than storage.snapshot_every. A restart loses its writes since then.",
            "Check whether its disk is slow or hangs.",
        ),
        "snapshot_damaged": Advice(
            WARNING,
            "{name} could not read a snapshot",
            "It started without that data, and has only what other replicas had.",
            "See snapshot.refused in its log. If no data is missing, delete the file:",
            "rm {path}",
        ),
        "backup_fails": Advice(
            WARNING,
            "The last backup of {name} has failed",
            "{reason}",
            f"{_CHECK_DISK} Then try again:",
            ("backup", "--node", "{name}"),
        ),
        "backup_old": Advice(
            WARNING,
            "{name} has made no backup for {span}",
            "That is longer than rocksdb.backup_max_age, or twice rocksdb.backup_every.",
            "See why backups no longer run, and make one:",
            ("backup", "--node", "{name}"),
        ),
        "cluster_backup_fails": Advice(
            WARNING,
            "The last backup of the cluster has failed",
            "Its error was: {raw_reason}.",
            "With a schedule, {name} tries again each minute. To try now:",
            ("backup",),
        ),
        "cluster_backup_old": Advice(
            WARNING,
            "The cluster has no recent backup",
            "The time without one exceeds {raw_reason}.",
            "See why backups no longer run, and make one:",
            ("backup",),
        ),
        "destination_missing": Advice(
            WARNING,
            "Backups of the cluster have no destination",
            "So it makes none. Any backups of the nodes themselves are lost with their machines.",
            "Set backup.destination on all nodes, and restart each in turn. Or delete backup.every.",
        ),
        "destination_awaited": Advice(
            NOTICE,
            "A backup waits for its destination",
            "{raw_reason}.",
            "It goes on by itself when the destination answers.",
        ),
        "restore_unfinished": Advice(
            WARNING,
            "The restore of {raw_reason} has not finished",
            "Keys are missing until it has, and the cluster makes no backups.",
            "If `restore --cluster` no longer runs, run it again. To keep the cluster as it is:",
            "DEL trio-dynomite:restoring",
        ),
        # Replicas
        "link_down": Advice(
            WARNING,
            "{name} cannot reach {nodes}",
            "Other nodes can, so requests may fail or be slow on only some nodes.",
            "Check the network and the firewalls between them, at peer_port.",
        ),
        "nodes_refuse": Advice(
            WARNING,
            "A refusal separates {name} from {nodes}",
            "{raw_reason}.",
            "Compare their versions, files and secrets. If they are two clusters, one side may have the only"
            " copy of your keys: read docs/runbooks.md before you empty a node.",
        ),
        "node_unknown": Advice(
            NOTICE,
            "{nodes} {are} running, but cannot accept {name} yet",
            "{name} is new, and sees only a part of the cluster until the edit of [[nodes]] takes effect.",
            "Ask a node that was there before for its status.",
        ),
        "peers_behind": Advice(
            WARNING,
            "{nodes} {are} {span} behind {name}",
            "Reads there return older values, and newer writes have fewer copies.",
            "If {name} has writes of unknown outcome, solve that first. Otherwise, the network or the storage"
            " there is too slow for the writes: check both, or write less.",
        ),
        "writes_discarded": Advice(
            WARNING,
            "Writes were discarded in {count} conflict{s} on {name}",
            "Two primaries have changed a key concurrently, in ways that cannot be merged.",
            "Its log names a key. Write such keys at DC_QUORUM. This ends five minutes after the last one.",
        ),
        "homes_unchosen": Advice(
            NOTICE,
            "Keys can lose writes between datacenters",
            UNCHOSEN,
            "If all your data merges (docs/datacenters.md), give the home `none`. Otherwise:",
            ("home", "{datacenter}"),
        ),
        "homes_differ": Advice(
            WARNING,
            "{name} has other homes of keys than {nodes}",
            "Their files differ in [homes], so a key can be written in two datacenters, and lose writes.",
            "Give all nodes the same file, and restart them. Or set the homes with the command `home`.",
        ),
        "homes_unsaved": Advice(
            WARNING,
            "{name} cannot save the homes of keys",
            "{reason} It stores no data either, so the former homes return when all nodes restart.",
            "Put the rules into [homes] of its file, and send it SIGHUP. To see them:",
            ("home",),
        ),
        "home_unknown": Advice(
            CRITICAL,
            "The home {raw_reason} has no nodes",
            "Its keys cannot be written.",
            "Start its nodes. If there is no such datacenter, give its keys another home:",
            ("home", "{datacenter}", "--from", "{raw_reason}"),
        ),
        "home_move_stuck": Advice(
            WARNING,
            "{name} reports a stuck move of a home",
            "Writes of its keys wait, and then fail, since {raw_reason}.",
            "It goes on when that is solved. To end it now, give the keys their former home with the command"
            " `home`, and add --force if the datacenters cannot reach each other.",
        ),
        "home_taken": Advice(
            NOTICE,
            "The keys of {raw_reason} were taken over",
            "Its nodes roll back their unsent writes of these keys when they return.",
            "This ends when all nodes of the cluster run. Give up lost ones with `remove --force`.",
        ),
        "hints_unstored": Advice(
            WARNING,
            "{name} cannot store its hints",
            "{reason} They are only in memory, so replicas take longer to catch up after its restart.",
            _CHECK_DISK,
        ),
        "hints_lost": Advice(
            NOTICE,
            "{name} dropped hints for {nodes}",
            "There were too many, or they were kept for too long.",
            "Anti-entropy repairs the missed writes when the nodes are reachable again.",
        ),
        "slots_moving": Advice(
            NOTICE,
            "{name} reports that slots are moving",
            "{reason} Their owners serve them until the new ones have copied them.",
            "To follow it (--cancel ends it):",
            ("rebalance", "--wait"),
        ),
        "nodes_leaving": Advice(
            NOTICE,
            "{nodes} {are} leaving, and must keep running",
            "Requests can fail if a deleted node stops before it has handed its keys over.",
            "Wait until `status` says that you can stop {them}.",
        ),
        "nodes_left": Advice(
            NOTICE,
            "{nodes} {have} left, and can be stopped",
            "A node that has left owns no keys, and only forwards requests.",
            "Move the clients to other nodes, and stop {them}.",
        ),
        "move_stuck": Advice(
            WARNING,
            "{name} reports a stuck move of slots",
            "{raw_reason}.",
            "The move continues once that is solved. To leave the slots where they are:",
            ("rebalance", "--cancel"),
        ),
        "share_refused": Advice(
            WARNING,
            "{name} has got no slots",
            "{reason}",
            "It asks again by itself, and forwards its clients' requests meanwhile.",
        ),
        "tokens_pending": Advice(
            WARNING,
            "{name} cannot take its tokens",
            "{reason}",
            "It takes them once that is solved. The present owners serve its keys meanwhile.",
        ),
        "rings_differ": Advice(
            WARNING,
            "{everybody} have different rings or lists",
            "They know different nodes or tokens, or an edit of [[nodes]] has not reached all of them.",
            "Give all of them the same file, and send them SIGHUP or restart them. To see the ring of each:",
            "CLUSTER NODES",
        ),
        "tombstones_held": Advice(
            NOTICE,
            "{name} cannot collect tombstones",
            "{nodes} must receive the deletions first. Until then, tombstones use memory.",
            "Start {them}, or take {them} out of the cluster permanently.",
        ),
    }
)
"""By the kind of trouble."""
_WITHOUT_PLANNER = MappingProxyType(
    {
        "slots_moving": "To leave the slots where they are, undo the change.",
        "move_stuck": "It continues once that is solved. To leave the slots where they are, undo the change.",
    }
)
"""The advice if the files give the ring, so that `rebalance` would be refused."""
_ON_DISK = MappingProxyType(
    {
        ROCKSDB: "Old backups in rocksdb.backup_path may take much; deleted keys make room only later.",
        REDIS: "Its Redis needs room for a second append-only file while it rewrites that.",
        KUBERNETES: "docs/containers.md says how to grow the volumes.",
    }
)
"""More advice on a full disk, by engine and by platform."""
_SNAPSHOT_ROOM = evolve(
    ADVICE["disk_nearly_full"],
    detail="It is {share} full. Writes go on, but without room for one more snapshot, none is written.",
)
"""For a node with its data in memory."""
_DISCARDED_FAR = evolve(
    ADVICE["writes_discarded"],
    detail="Two datacenters have changed a key with the prefix {raw_reason} in ways that cannot be merged.",
    advice="Give such keys a home datacenter:",
    command=("home", "{datacenter}", "--prefix={raw_reason}"),
)
_UNCREATED = {
    FORBIDDEN: evolve(
        ADVICE["data_missing"], advice="Only if there is no data to keep:", command=("create",)
    ),
    INCOMPLETE: evolve(
        ADVICE["data_missing"], text="{name} waits for the other nodes", advice="", command=""
    ),
}
"""For a node that has met no cluster, by how its reason begins."""
_OF_PROXIES = {
    "clock_off": evolve(
        ADVICE["clock_off"],
        severity=NOTICE,
        detail="It is {offset} the nodes. The proxy uses their time, but programs on its machine may not.",
    ),
    "certificate_expires": evolve(
        ADVICE["certificate_expires"],
        detail="Then the nodes refuse its new connections, such as those after their restart.",
        advice="Make a new one, and copy it to each proxy, which needs no restart:",
        command=("certs", "node", PROXY, "--renew"),
    ),
    "certificates_unused": evolve(
        ADVICE["certificates_unused"], advice="Correct the files; the proxy reads them again by itself."
    ),
    "link_down": evolve(ADVICE["link_down"], detail="So its clients' requests may fail or be slow{because}."),
    "requests_fail": evolve(ADVICE["requests_fail"], advice="See at the proxy which errors clients get:"),
    "clients_refused": evolve(
        ADVICE["clients_refused"], advice="Raise that or the proxy's ulimit -n, or see there who holds them:"
    ),
}
"""Where the texts for a proxy differ."""


def advice_for(
    name: str,
    trouble: Trouble,
    *,
    datacenter: str = "",
    follows_files: bool = False,
    engine: str | None = None,
    platform: str = "",
    is_proxy: bool = False,
) -> Advice:
    """Return the texts for a trouble of the node or proxy `name`. Its kind must be in `ADVICE`.

    `datacenter` is the one to suggest as a home."""
    limit = "the memory of its storage server" if engine in SERVED else "limits.max_memory"
    facts = _facts(name, trouble) | {"datacenter": datacenter, "memory_limit": limit}
    texts = _DISCARDED_FAR if trouble.kind == "writes_discarded" and trouble.reason else ADVICE[trouble.kind]
    if is_proxy:
        texts = _OF_PROXIES.get(trouble.kind, texts)
    if trouble.kind == "disk_nearly_full" and engine == MEMORY:
        texts = _SNAPSHOT_ROOM
    if trouble.kind == "data_missing":
        texts = next((one for start, one in _UNCREATED.items() if trouble.reason.startswith(start)), texts)
    advice = Advice(*[_filled(part, facts) for part in astuple(texts)])
    if trouble.kind in ("disk_full", "disk_nearly_full"):
        more = [_ON_DISK.get(one or "") for one in (engine, platform)]
        return evolve(advice, advice=" ".join(filter(None, [advice.advice, *more])))
    if follows_files and trouble.kind in _WITHOUT_PLANNER:
        return evolve(advice, advice=_WITHOUT_PLANNER[trouble.kind], command="")
    is_urgent = trouble.kind == "certificate_expires" and trouble.figure <= _DAYS_TO_ACT
    return evolve(advice, severity=CRITICAL) if is_urgent else advice


def _filled(part: str | Sequence[str], facts: Mapping[str, str]) -> Any:
    return (
        part.format_map(facts) if isinstance(part, str) else tuple([word.format_map(facts) for word in part])
    )


def _facts(name: str, trouble: Trouble) -> dict[str, str]:
    figure, is_one = trouble.figure, len(trouble.nodes) == 1
    return {
        "name": name,
        "nodes": words.names(trouble.nodes),
        "everybody": words.names([name, *trouble.nodes]),
        "them": "it" if is_one else "them",
        "are": "is" if is_one else "are",
        "have": "has" if is_one else "have",
        "reason": sentence(trouble.reason),
        "raw_reason": trouble.reason,
        "because": trouble.reason and f": {trouble.reason}",
        "path": shlex.quote(trouble.reason),
        "count": f"{figure:,.0f}",
        "s": "" if figure == 1 else "s",
        "span": words.span(abs(figure)),
        "share": f"{figure:.0%}" if figure >= 0.01 else f"{figure * 1000:.0f} in 1,000",
        "offset": f"{abs(figure):.1f} s {'behind' if figure < 0 else 'ahead of'}",
        "expires": "has expired" if figure <= 0 else f"expires in {words.many(int(figure), 'day')}",
    }


def sentence(text: str) -> str:
    """Return a reason as a sentence."""
    return text and f"{text[0].upper()}{text[1:].rstrip('.')}."
