"""`docs/problems.md` has every kind of problem, with the texts that `status` shows."""

import inspect
import re
import textwrap

from tests.tidy import pages
from tests.tidy.source import ROOT
from trio_dynomite.admin import advice, problems
from trio_dynomite.server.report.troubles import incident_totals

PLACEHOLDERS = {
    "memory_limit": "LIMIT",
    "name": "NODE",
    "nodes": "OTHER",
    "everybody": "NODE and OTHER",
    "them": "it",
    "are": "is",
    "have": "has",
    "reason": "REASON.",
    "path": "PATH",
    "datacenter": "DATACENTER",
    "count": "N",
    "s": "s",
    "span": "TIME",
    "share": "N %",
    "offset": "N s behind or ahead of",
    "expires": "expires in N days",
}

RAW_REASONS = {
    "replicas_deleted": "NODES",
    "certificate_lacks_host": "HOST",
    "events_overridden": "FLAGS",
    "job_fails": "JOB",
    "policies_differ": "POLICIES",
    "memory_limits_differ": "LIMITS",
    "cluster_backup_old": "LIMIT",
    "restore_unfinished": "BACKUP",
    "home_unknown": "HOME",
    "home_taken": "DATACENTER",
}
"""What `raw_reason` stands for, where it is no explanation."""

GUIDES = {
    "runbooks.md#a-clock-is-wrong": "clock_off",
    "runbooks.md#a-node-does-not-become-ready": "data_missing",
    "runbooks.md#accept-a-loss-of-data": "loss_accepted",
    "runbooks.md#a-restarted-node-does-not-count-for-quorums": "no_quorum",
    "runbooks.md#writes-are-in-doubt": "writes_in_doubt",
    "runbooks.md#a-certificate-expires": "certificate_expires",
    "runbooks.md#nodes-refuse-each-other": "nodes_refuse rings_differ name_conflicts name_taken",
    "runbooks.md#a-side-job-fails": "job_fails",
    "security.md#change-users-while-the-cluster-runs": "users_unstored",
    "runbooks.md#a-port-is-taken": "shard_port_closed admin_port_closed",
    "runbooks.md#clients-get-unknown-or-timeout": "requests_fail",
    "runbooks.md#a-disk-is-full": "disk_full disk_nearly_full",
    "runbooks.md#a-nodes-files-are-damaged": "disk_damaged",
    "storage.md#memory-of-indexes": "indexes_nearly_full index_too_large",
    "runbooks.md#memory-grows": "memory_full memory_nearly_full out_of_memory",
    "commands.md#parameters-of-eviction": "policies_differ memory_limits_differ",
    "runbooks.md#replicas-are-behind": "peers_behind",
    "runbooks.md#writes-are-discarded": "writes_discarded",
    "datacenters.md#choose-homes": "homes_unchosen homes_differ homes_unsaved",
    "datacenters.md#move-a-home": "home_move_stuck",
    "datacenters.md#when-a-datacenter-is-cut-off-or-lost": "home_taken",
    "runbooks.md#tombstones-grow": "tombstones_held",
    "commands.md#parameters-that-promise-safety": "parameters_ignored",
    "deployment.md#keyspace-notifications": "events_overridden",
    "deployment.md#create-a-cluster": "cluster_unrecorded",
    "storage.md#lost-files": "disk_lost_data",
    "storage.md#snapshots": "snapshot_damaged",
    "storage-servers.md#when-a-server-fails-or-is-full": "server_nearly_full server_lost_data",
    "storage-servers.md#eviction": "eviction_refused",
    "backups.md#make-backups": "cluster_backup_fails cluster_backup_old destination_missing",
    "backups.md#choose-a-destination": "destination_awaited",
    "backups.md#restore-a-cluster": "restore_unfinished",
    "backups.md#backups-on-a-nodes-own-machine": "backup_fails backup_old",
    "growing.md#seeds": "members_unknown seeds_lack_others",
    "growing.md#if-a-move-is-stuck": "move_stuck",
    "tokens.md#change-a-ring-with-tokens": "tokens_pending",
    "tokens.md#edit-the-node-list": "nodes_leaving nodes_left node_unknown",
    "tokens.md#if-a-node-waits-after-an-edit": "replicas_deleted",
}
"""The sections that say more, each with its kinds."""


def paragraph(text: str) -> str:
    return textwrap.fill(text, 120, break_on_hyphens=False, break_long_words=False)


def entry(kind: str) -> str:
    one = advice.ADVICE[kind]
    is_incident = f'"{kind}":' in inspect.getsource(incident_totals)
    severity = one.severity.capitalize() + ", and an incident" * is_incident
    guides = [f" See [the guide]({link})." for link, kinds in GUIDES.items() if kind in kinds.split()]
    command = one.command if isinstance(one.command, str) else " ".join(["trio-dynomite", *one.command])
    texts = [f"{severity}. **{one.text}.** {one.detail}{''.join(guides)}", one.advice]
    facts = PLACEHOLDERS | {"raw_reason": RAW_REASONS.get(kind, "REASON")}
    parts = [f"### `{kind}`", *[paragraph(text.format_map(facts)) for text in texts]]
    return "\n\n".join([*parts, f"```text\n{command.format_map(facts)}\n```"] if command else parts)


def test_page_has_the_advice_for_every_problem_of_a_node() -> None:
    """The comments in `ADVICE` are the headings."""
    found = re.findall(r'^ {8}(?:# (.+)|"(\w+)": Advice)', inspect.getsource(advice), re.MULTILINE)
    assert [kind for _, kind in found if kind] == [*advice.ADVICE]
    assert {kind for kinds in GUIDES.values() for kind in kinds.split()} <= {*advice.ADVICE}
    assert all("{raw_reason}" in repr(advice.ADVICE[kind]) for kind in RAW_REASONS)
    parts = [entry(kind) if kind else f"## {heading}" for heading, kind in found]
    pages.check("problems.md", "problems", "\n" + "\n\n".join(parts) + "\n\n")


def test_page_has_every_problem_of_the_cluster() -> None:
    kinds = re.findall(r'_problem\(\s*"(\w+)"', inspect.getsource(problems))
    page = (ROOT / "docs/problems.md").read_text(encoding="utf-8")
    assert kinds
    assert [kind for kind in kinds if f"### `{kind}`" not in page] == []
