"""An operator who reads only `status` misses nothing: each warning of a node has a problem, or a reason."""

import ast
import re

from tests.tidy.source import Module, modules, sample
from trio_dynomite.admin.advice import ADVICE
from trio_dynomite.node.events import WARNINGS

PROBLEMS = {
    "admin_port_closed": ["no admin port yet: it is tried again from time to time"],
    "backup_fails": ["backup.failed"],
    "certificate_expires": ["a certificate has expired", "a certificate expires soon"],
    "certificates_unused": ["new certificates are not used, the old ones stay"],
    "cluster_backup_fails": ["cluster_backup.failed"],
    "cluster_unrecorded": ["cluster.unrecorded"],
    "clock_off": ["clock.off", "proxy.clock_off"],
    "data_missing": ["data.missing"],
    "digests_drifted": ["digest.drifted"],
    "disk_damaged": ["disk.damaged"],
    "disk_lost_data": ["disk.lost_data"],
    "disk_full": ["disk.full"],
    "eviction_refused": ["eviction.refused"],
    "flush_failed": ["memcached.flush_failed"],
    "hints_lost": ["hints.damaged"],
    "hints_unstored": ["hints.log_failed"],
    "home_taken": ["home.given_way"],
    "internal_errors": [
        "command.failed",
        "a connection was closed by a mistake in the node",
        "a connection was closed by a mistake in the proxy",
    ],
    "job_fails": ["a side job has failed"],
    "loss_accepted": ["data.given_up"],
    "index_too_large": ["index.given_up"],
    "index_unusable": ["index.unusable"],
    "members_unknown": ["members.alone"],
    "members_unstored": ["members.file_failed"],
    "memory_full": ["memory.full"],
    "name_conflicts": ["gossip.conflict"],
    "name_taken": ["gossip.refused"],
    "no_quorum": ["quorum.refused"],
    "nodes_refuse": ["peer.refused", "peer.refuses", "peer.unproven"],
    "reload_failed": ["configuration not read again: all stays as it is"],
    "shard_port_closed": ["cluster clients are served at client_port: set shard_port"],
    "share_refused": ["plan.refused"],
    "snapshot_damaged": ["snapshot.refused"],
    "replicas_deleted": ["data.unread"],
    "snapshot_fails": ["snapshot.failed"],
    "storage_fails": [
        "storage server not connected",
        "storage server crashed",
        "storage server keeps crashing",
        "storage server takes no connection",
        "the storage server is lost; the node waits for it",
    ],
    "tokens_pending": ["tokens.pending"],
    "tombstones_held": ["collection.held"],
    "writes_discarded": ["write.discarded"],
    "writes_in_doubt": ["doubt.waiting"],
}
"""For each kind of problem, the warnings that it stands for."""
REASONS = {
    "Any stranger can cause it. A member that it keeps out is down.": [
        "admin.wrong_token",
        "client.tls_failed",
        "peer.protocol_error",
    ],
    "A bucket may forbid that on purpose, and the new backup is complete.": ["cluster_backup.not_pruned"],
    "The process ends, and its exit code says so.": [
        "snapshot.given_up",
        "stop.unsent",
        "stopped before it had finished",
    ],
    "Whoever asked gets the error, and neither clients nor data are affected.": [
        "a request to the admin port failed",
    ],
    "It marks a gap in the log, and matters only to its reader. INFO counts the lines.": [
        "log lines were dropped: nobody read them, or the disk is full"
    ],
    "A proxy that reaches no node can tell none. Its own log and /readyz say so.": [
        "no node answers; the proxy keeps asking",
    ],
    "A cache may have no disk. That matters only for a new secret, whose procedure says what to do.": [
        "the CA is not stored"
    ],
    "It is a normal step of a change that needs a restart.": ["setting not changed"],
}
"""Why the other warnings are no problem of `status`."""
_WARNS = re.compile(r"\.(warning|exception|critical)$|(log|logger|^)\.error$")


def warnings_of(module: Module) -> set[str]:
    """Return the texts of the warnings and errors that a module logs; for a variable, where it is logged."""
    found: set[str] = set()
    for call in module.nodes():
        if isinstance(call, ast.Call) and _WARNS.search(module.full_name(call.func)):
            texts = [getattr(node, "value", None) for node in ast.walk(call.args[0])]
            found |= {text for text in texts if isinstance(text, str)} or {f"a variable in {module.name}"}
    return found


def logged_directly() -> set[str]:
    """Return the warnings that a node logs without `node.events`, which has `WARNINGS`."""
    of_nodes = [module for module in modules() if module.part not in ("cli", "client", "testing")]
    return {text for module in of_nodes if module.name != "node.events" for text in warnings_of(module)}


def test_a_warning_is_found_with_any_logger_and_any_text() -> None:
    code = "log.error('a' if x else 'b'); get_logger().warning('c'); self._log.warning(text); log.info('d')"
    assert warnings_of(sample(code)) == {"a", "b", "c", "a variable in sample"}


def test_each_warning_has_a_problem_or_a_reason() -> None:
    listed = [event for events in (*PROBLEMS.values(), *REASONS.values()) for event in events]
    assert sorted(listed) == sorted(WARNINGS.keys() | logged_directly())


def test_each_problem_of_a_warning_has_advice_and_is_reported() -> None:
    texts = {
        node.value
        for module in modules()
        if module.name != "admin.advice"
        for node in module.nodes()
        if isinstance(node, ast.Constant)
    }
    kinds = texts | {f"{what}_fails" for what in ("snapshot", "backup") if what in texts}
    assert PROBLEMS.keys() <= ADVICE.keys() & kinds
