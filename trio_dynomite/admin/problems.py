"""Describe a cluster's problems, and what to do about them. No I/O.

They are found in the document and the nodes' reports. Dashboard, command line and alerts share these texts.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Any

from attrs import frozen

from trio_dynomite.admin import words
from trio_dynomite.model import Level
from trio_dynomite.server.report.troubles import Trouble

CRITICAL, WARNING, NOTICE = "critical", "warning", "notice"
STATUS = {CRITICAL: "critical", WARNING: "warning"}
"""By the worst severity; notices go away by themselves, and all is ok."""
_ORDER = (CRITICAL, WARNING, NOTICE)
_SYNCING = frozenset({"JOINING", "WRITES_ONLY", "RESUMING"})
_GRACE_S = {"rings_differ": 30.0, "tombstones_held": 86_400.0}
"""These problems are reported only after this many seconds."""

_DAYS_TO_ACT = 3
"""A certificate that expires within this many days is critical."""

_UNREACHABLE = "The nodes are down, or the network to them is. In that case they still serve their clients."
_TAKEOVER = "Another node is becoming primary for these keys. That takes about two seconds; reads continue."

Document = Mapping[str, Any]
Problem = dict[str, Any]


@frozen
class Settings:
    """What the texts need to know of the configuration."""

    hint_window_s: float = 0.0
    """How long hints are kept for a node that is down; 0 keeps them forever."""


def status_of(problems: Sequence[Problem]) -> str:
    """`ok`, `warning` or `critical`: the worst of them."""
    severities = {problem["severity"] for problem in problems}
    return next((STATUS[each] for each in (CRITICAL, WARNING) if each in severities), "ok")


def find_problems(
    document: Document, troubles: Mapping[str, Sequence[Trouble]], settings: Settings
) -> list[Problem]:
    """All that is wrong, the worst first; of the same severity what began last."""
    found = [
        *_unavailable(document),
        *_unreachable(document, settings),
        *_syncing(document),
        *_troubles(document, troubles),
    ]
    return sorted(found, key=lambda problem: (_ORDER.index(problem["severity"]), -problem["since"]))


def _problem(
    kind: str,
    severity: str,
    nodes: Iterable[str],
    since: float,
    text: str,
    detail: str,
    advice: str = "",
    command: str = "",
) -> Problem:
    return {
        "kind": kind,
        "severity": severity,
        "nodes": list(nodes),
        "since": round(since, 1),
        "text": text,
        "detail": detail,
        "advice": advice,
        "command": command,
    }


# Unavailable keys


def _unavailable(document: Document) -> Iterator[Problem]:
    nodes = {node["name"]: node for node in document["nodes"]}
    for datacenter in document["datacenters"]:
        lost = [part for part in datacenter["ranges"] if not (part["is_readable"] and part["is_writable"])]
        if not lost:
            continue
        names = dict.fromkeys(name for part in lost for name in part["replicas"])
        missing = [name for name in names if not _serves(nodes[name])]
        since = max([nodes[name]["since"] for name in missing], default=document["time"])
        where = f" in {datacenter['name']}" if len(document["datacenters"]) > 1 else ""
        needed = max(datacenter["read_replicas_needed"], datacenter["write_replicas_needed"])
        here = [node for node in nodes.values() if node["datacenter"] == datacenter["name"]]
        if where and not any([node["liveness"] == "up" for node in here]):
            text, details = f"No node{where} can be reached", (_UNREACHABLE, *_start(missing))
        elif all([part["is_readable"] and part["serving"] >= needed for part in lost]):
            text, details = f"Some writes wait{where}", (_TAKEOVER, "", "")
        else:
            text = f"Clients{where} get NOREPLICAS"
            details = _needs(datacenter, lost, nodes.values()), *_way_out(datacenter, missing, lost)
        yield _problem("keys_unavailable", CRITICAL, missing, since, text, *details)


def _serves(node: Mapping[str, Any]) -> bool:
    return bool(node["liveness"] == "up" and node["state"] == "NORMAL")


def _needs(
    datacenter: Mapping[str, Any], lost: Sequence[Mapping[str, Any]], nodes: Iterable[Mapping[str, Any]]
) -> str:
    """How many requests fail, the level that is out of reach, and what it needs."""
    here = [node for node in nodes if node["datacenter"] == datacenter["name"]]
    failing = sum([node["failed_per_second"] or 0 for node in here])
    rate = f"{_count(failing)} requests a second. " if failing else ""
    which = "read" if not all([part["is_readable"] for part in lost]) else "write"
    level, needed = datacenter[f"{which}_consistency"], datacenter[f"{which}_replicas_needed"]
    copies = max([len(part["replicas"]) for part in lost])
    if copies == 1:
        return f"{rate}There is one replica of these keys."
    return f"{rate}{level} needs {needed} of {copies} replicas."


def _start(missing: Sequence[str]) -> tuple[str, str]:
    return f"Ask one of them. If none answers, start {words.names(missing, 'and')}.", ""


def _way_out(
    datacenter: Mapping[str, Any], missing: Sequence[str], lost: Sequence[Mapping[str, Any]]
) -> tuple[str, str]:
    """Advice and a command."""
    start = f"Start {words.names(missing, 'or')}." if missing else "See which nodes are reached from there."
    levels = datacenter["read_consistency"], datacenter["write_consistency"]
    if levels == (Level.DC_ONE.name, Level.DC_ONE.name) or not all([part["serving"] for part in lost]):
        return start, ""
    one = Level.DC_ONE.name
    return (
        f"{start} Or accept a single replica until then, on every node there:",
        f"CONFIG SET read-consistency {one} write-consistency {one}",
    )


# Nodes that are down or syncing


def _unreachable(document: Document, settings: Settings) -> Iterator[Problem]:
    racks: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
    for node in document["nodes"]:
        racks.setdefault((node["datacenter"], node["rack"]), []).append(node)
    for (datacenter, rack), nodes in racks.items():
        downs = [node for node in nodes if node["liveness"] == "down"]
        if len(downs) == len(nodes) > 1:
            yield _down(document, downs, f"Rack {rack} in {datacenter} is down", settings)
        else:
            for node in downs:
                yield _down(document, [node], f"{node['name']} is down", settings)
        for node in nodes:
            if node["liveness"] == "limbo":
                yield _silent(node)


def _down(document: Document, nodes: Sequence[Mapping[str, Any]], text: str, settings: Settings) -> Problem:
    names = [node["name"] for node in nodes]
    since = max([node["since"] for node in nodes])
    reasons = list(dict.fromkeys(_sentence(node["reason"]) for node in nodes if node["reason"]))
    kept = sum([hint["hints"] for hint in document["hints"] if hint["peer"] in names])
    whom = "it" if len(names) == 1 else "them"
    if kept:
        until = f" until {_clock(since + settings.hint_window_s)}" if settings.hint_window_s else ""
        reasons.append(f"{_count(kept)} hint{'s are' if kept != 1 else ' is'} kept for {whom}{until}.")
    advice = "Start it under the same name, and it syncs with its peers:"
    if len(names) > 1:
        advice = "Start them under the same names, and they sync with their peers:"
    command = f"trio-dynomite cluster.toml --node {names[0]}"
    return _problem("node_down", WARNING, names, since, text, " ".join(reasons), advice, command)


def _silent(node: Mapping[str, Any]) -> Problem:
    return _problem(
        "node_silent",
        WARNING,
        [node["name"]],
        node["since"],
        f"{node['name']} does not answer",
        _sentence(node["reason"]),
        "Unless it reconnects, other nodes take over within seconds.",
    )


def _syncing(document: Document) -> Iterator[Problem]:
    for node in document["nodes"]:
        if node["liveness"] == "up" and node["state"] in _SYNCING and not node["clock_is_off"]:
            is_alone = node["state"] == "JOINING"
            yield _problem(
                "node_warming",
                NOTICE,
                [node["name"]],
                node["since"],
                f"{node['name']} {'is joining' if is_alone else 'is syncing'}",
                "It has found no node yet to copy from."
                if is_alone
                else "It accepts writes, and serves reads after its initial sync.",
            )


# Problems that nodes report


def _troubles(document: Document, troubles: Mapping[str, Sequence[Trouble]]) -> Iterator[Problem]:
    can_all = all([each["readable_ratio"] == each["writable_ratio"] == 1 for each in document["datacenters"]])
    has_rings = False
    for name, reported in troubles.items():
        for trouble in reported:
            if document["time"] - trouble.since < _GRACE_S.get(trouble.kind, 0.0):
                continue
            if trouble.kind == "requests_fail" and not can_all:
                continue  # keys_unavailable reports it, with its cause
            if trouble.kind == "rings_differ":
                if has_rings:
                    continue  # each side says so of the other
                has_rings = True
            if (make := _TEXTS.get(trouble.kind)) is not None:
                yield make(name, trouble)


def _clock_off(name: str, trouble: Trouble) -> Problem:
    by = f"{abs(trouble.figure):.1f} s {'behind' if trouble.figure < 0 else 'ahead of'}"
    return _problem(
        "clock_off",
        WARNING,
        [name],
        trouble.since,
        f"The clock of {name} is off",
        f"It is {by} most others, so the node accepts writes, but is never primary and serves no reads.",
        "Set it, and see why time synchronisation does not work there:",
        "chronyc tracking",
    )


def _storage_fails(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "storage_fails",
        WARNING,
        [name],
        trouble.since,
        f"{name} cannot write to its storage",
        _sentence(trouble.reason),
        "It refuses writes until that is fixed. See its log for details.",
    )


def _disk_full(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "disk_full",
        WARNING,
        [name],
        trouble.since,
        f"The disk of {name} is full",
        _sentence(trouble.reason),
        "Free some space. The node refuses writes until then, and recovers by itself.",
    )


def _hints_lost(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "hints_lost",
        NOTICE,
        trouble.nodes,
        trouble.since,
        f"{name} dropped hints for {words.names(trouble.nodes)}",
        "There were too many, or they were kept for too long.",
        "Anti-entropy repairs the missed writes when the nodes are reachable again.",
    )


def _rings_differ(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "rings_differ",
        WARNING,
        [name, *trouble.nodes],
        trouble.since,
        f"{words.names([name, *trouble.nodes])} have different rings",
        "They know different nodes, or different tokens.",
        "Give all of them the same configuration. To see the ring of each:",
        "CLUSTER NODES",
    )


def _tombstones_held(name: str, trouble: Trouble) -> Problem:
    whom = "it" if len(trouble.nodes) == 1 else "them"
    return _problem(
        "tombstones_held",
        NOTICE,
        trouble.nodes,
        trouble.since,
        f"{name} cannot collect tombstones",
        f"{words.names(trouble.nodes)} must receive the deletions first. Until then, tombstones use memory.",
        f"Start {whom}, or take {whom} out of the cluster permanently.",
    )


def _memory_nearly_full(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "memory_nearly_full",
        WARNING,
        [name],
        trouble.since,
        f"The memory of {name} is nearly full",
        f"Its keys take {trouble.figure:.0%} of limits.max_memory; beyond, writes are refused.",
        "Raise the limit, add nodes, or let old keys be evicted:",
        "CONFIG SET maxmemory-policy allkeys-lru",
    )


def _certificate_expires(name: str, trouble: Trouble) -> Problem:
    days = int(trouble.figure)
    when = "has expired" if trouble.figure <= 0 else f"expires in {words.many(days, 'day')}"
    return _problem(
        "certificate_expires",
        CRITICAL if trouble.figure <= _DAYS_TO_ACT else WARNING,
        [name],
        trouble.since,
        f"A certificate of {name} {when}",
        "Then clients and other nodes refuse to connect to it with TLS.",
        "`trio-dynomite certs` shows which one. To replace the node's own, without a restart:",
        f"trio-dynomite certs node {name} --renew",
    )


def _requests_fail(name: str, trouble: Trouble) -> Problem:
    return _problem(
        "requests_fail",
        WARNING,
        [name],
        trouble.since,
        f"Requests fail on {name}",
        f"{_share(trouble.figure)} of the last minute, though every key can be reached.",
        "See which errors clients get:",
        "INFO errorstats",
    )


_TEXTS = {
    "clock_off": _clock_off,
    "storage_fails": _storage_fails,
    "disk_full": _disk_full,
    "hints_lost": _hints_lost,
    "rings_differ": _rings_differ,
    "tombstones_held": _tombstones_held,
    "certificate_expires": _certificate_expires,
    "memory_nearly_full": _memory_nearly_full,
    "requests_fail": _requests_fail,
}


# Words


def _count(number: float) -> str:
    return f"{number:,.0f}" if number >= 10 or number == int(number) else f"{number:.1f}"


def _share(ratio: float) -> str:
    return f"{ratio:.0%}" if ratio >= 0.01 else f"{ratio * 1000:.0f} in 1,000"


def _sentence(text: str) -> str:
    return text and f"{text[0].upper()}{text[1:].rstrip('.')}."


def _clock(time: float) -> str:
    """The time of a day, as the log has it."""
    return datetime.fromtimestamp(time, UTC).strftime("%H:%M")
