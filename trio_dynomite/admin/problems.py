"""Describe a cluster's problems, and what to do about them. No I/O.

They are found in the document and the nodes' reports. Dashboard, command line and alerts share these texts.
"""

import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from math import inf
from typing import Any

import msgspec
from attrs import astuple, evolve, frozen

from trio_dynomite import __version__
from trio_dynomite.admin import words
from trio_dynomite.admin.advice import (
    ADVICE,
    CRITICAL,
    KUBERNETES,
    NOTICE,
    SYSTEMD,
    WARNING,
    Advice,
    advice_for,
    sentence,
)
from trio_dynomite.model import Level
from trio_dynomite.server.report.troubles import Trouble
from trio_dynomite.wording import counted

_ORDER = (CRITICAL, WARNING, NOTICE)
_SYNCING = frozenset({"WRITES_ONLY", "RESUMING"})
_GRACE_S = {
    "move_stuck": 5.0,
    "home_move_stuck": 5.0,
    "link_down": 10.0,
    "rings_differ": 30.0,
    "tombstones_held": 86_400.0,
}
"""These problems are reported only after this many seconds."""
_OF_HOMES = frozenset({"homes_unchosen", "home_unknown", "home_move_stuck", "home_taken"})
_OF_BACKUPS = frozenset({"destination_missing", "restore_unfinished"})
_SHARED = _OF_HOMES.union(
    _OF_BACKUPS,
    {"rings_differ", "peers_behind", "slots_moving", "move_stuck", "nodes_refuse", "node_busy"},
)
"""Several nodes report the same problem: the worst is shown."""
_DEPARTURES = frozenset({"nodes_leaving", "nodes_left"})
"""The reports of each of these kinds are joined into one."""
_OF_OTHERS = _DEPARTURES.union(
    _OF_HOMES,
    _OF_BACKUPS,
    {"reports_missing", "hints_lost", "tombstones_held", "peers_behind", "slots_moving", "move_stuck"},
    {"policies_differ", "memory_limits_differ", "node_busy"},
)
"""These are not about the node that reports them."""
_INCOMPLETE = frozenset({"no_quorum", "writes_in_doubt", "data_missing"})
_STORAGE = frozenset({"disk_full", "storage_fails", "memory_full"})
_JOINING_S = 60.0
"""A node that has found no other to copy from after this time needs an operator."""
_TAKEOVER_S = 5.0
"""If writes still fail this long after a node has failed, no takeover will help."""
_NAMES_MAX = 5

_UNREACHABLE = "The nodes are down, or the network to them is. In that case they still serve their clients."
_NO_ROOM = "Replicas cannot store them, so clients get MISCONF, OOM or NOREPLICAS. Most reads continue."
_TAKEOVER = "Another node is becoming primary for these keys. That takes about two seconds; reads continue."
_COPYING = "Their new primary first copies what it lacks. Writes fail if that exceeds timeouts.request."

Document = Mapping[str, Any]
Problem = dict[str, Any]


@frozen
class Settings:
    """What the texts need to know of the configuration and the cluster map."""

    hint_window_s: float = 0.0
    """How long hints are kept for a node that is down; 0 keeps them forever."""
    listed: frozenset[str] = frozenset()
    """The nodes that the cluster's file is known to list. Others may have their own, from `join`."""
    has_storage_servers: bool = False
    """A node that has lost its server closes its ports, so its peers cannot tell it from one that ended."""
    follows_files: bool = False
    """The files give the ring, and not the planner."""
    leaving: frozenset[str] = frozenset()
    """The nodes that the cluster map or an edited file is removing."""
    hanging: frozenset[str] = frozenset()
    """The nodes that have fallen silent without closing their ports, so that they may still run."""
    former_homes: frozenset[str] = frozenset()
    """The datacenters whose keys were taken over, until all nodes have finished the demotion."""
    platform: str = ""
    """What has started the node that answers, and probably the others."""


def status_of(problems: Sequence[Problem]) -> str:
    """`ok`, `warning` or `critical`: the worst of them. With only notices, all is ok."""
    severities = {problem["severity"] for problem in problems}
    return next((each for each in (CRITICAL, WARNING) if each in severities), "ok")


def find_problems(
    document: Document,
    troubles: Mapping[str, Sequence[Trouble]],
    settings: Settings,
    of_proxies: Mapping[str, Sequence[Trouble]] | None = None,
) -> list[Problem]:
    """All that is wrong, the worst first; of the same severity what began last."""
    own = next(node for node in document["nodes"] if node["name"] == document["answered_by"])
    if own["state"] == "INIT":
        missing = [_uninformed(own, "It has not opened its storage.", is_alone=len(document["nodes"]) == 1)]
    elif own["state"] == "JOINING" and _refusing(document, troubles):
        refused = _uninformed(own, "Running nodes have not accepted it.", is_alone=False)
        missing = [refused, *_unreachable(document, troubles, settings)]
    else:
        missing = [*_unavailable(document, troubles, settings), *_unreachable(document, troubles, settings)]
    found = [
        *missing,
        *_not_serving(document, troubles),
        *_troubles(document, troubles, settings),
        *_of_proxies(document, of_proxies or {}),
        *_mixed_versions(document),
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
    command: str | Sequence[str] = "",
) -> Problem:
    """`command` is a text, or arguments of `trio-dynomite`, to which the command line adds options."""
    is_text = isinstance(command, str)
    return {
        "kind": kind,
        "severity": severity,
        "nodes": list(nodes),
        "since": round(since, 1),
        "text": text,
        "detail": detail,
        "advice": advice,
        "command": command if is_text else shlex.join(["trio-dynomite", *command]),
        "arguments": [] if is_text else [*command],
    }


# Unavailable keys


def _uninformed(own: Mapping[str, Any], detail: str, *, is_alone: bool) -> Problem:
    """The node that answers has reached no peer yet, so it cannot tell what their clients get."""
    text = f"{own['name']} serves no clients"
    advice = "" if is_alone else "Until then, it knows nothing of the other nodes, which may serve. Ask them."
    return _problem("keys_unavailable", CRITICAL, [own["name"]], own["since"], text, detail, advice)


def _is_takeover(datacenter: Document, lost: Sequence[Document], lasted_s: float) -> bool:
    """Whether these ranges have enough replicas, and their new primaries are not overdue yet."""
    needed = max(datacenter["read_replicas_needed"], datacenter["write_replicas_needed"])
    return lasted_s < _TAKEOVER_S and all([one["is_readable"] and one["serving"] >= needed for one in lost])


def _unavailable(
    document: Document, troubles: Mapping[str, Sequence[Trouble]], settings: Settings
) -> Iterator[Problem]:
    nodes, refusing = {node["name"]: node for node in document["nodes"]}, _refusing(document, troubles)
    for datacenter in document["datacenters"]:
        lost = [part for part in datacenter["ranges"] if not (part["is_readable"] and part["is_writable"])]
        if not lost:
            continue
        names = dict.fromkeys(name for part in lost for name in part["replicas"])
        needs_all = datacenter["write_consistency"] == Level.DC_EACH_SAFE_QUORUM.name
        far = [name for name in nodes if needs_all and nodes[name]["datacenter"] != datacenter["name"]]
        missing = [name for name in (*names, *far) if not _serves(nodes[name])]
        full = {name: one.since for name in names for one in troubles.get(name, ()) if one.kind in _STORAGE}
        reported = [one for name in names for one in troubles.get(name, ())]
        splits = ("rings_differ", "link_down") if _is_cut(reported, nodes) else ("rings_differ",)
        begun = [one.since for one in reported if one.kind in splits or one.kind in _INCOMPLETE]
        first = min(begun, default=document["time"])
        since = max([*(nodes[name]["since"] for name in missing), *full.values()], default=first)
        where = f" in {datacenter['name']}" if len(document["datacenters"]) > 1 else ""
        here = [node for node in nodes.values() if node["datacenter"] == datacenter["name"]]
        is_whole = _INCOMPLETE.isdisjoint([one.kind for one in reported])
        may_be_takeover = is_whole and not _is_cut(reported, nodes)
        is_lost = bool(where) and not any([node["liveness"] == "up" for node in here])
        if is_lost:
            advice = f"Ask one of them. If none answers, start {words.names(missing)}."
            text, details = f"No node{where} can be reached", (_UNREACHABLE, advice, "")
        elif full and all([part["is_readable"] for part in lost]):
            missing = list(dict.fromkeys([*full, *missing]))
            text, details = f"Writes fail{where}", (_NO_ROOM, f"Make room on {words.names(list(full))}.", "")
        elif may_be_takeover and _is_takeover(datacenter, lost, document["time"] - since):
            text, details = f"Some writes wait{where}", (_TAKEOVER if missing else _COPYING, "", "")
        else:
            text = f"Clients{where} get NOREPLICAS"
            way_out = _way_out(
                datacenter, [nodes[name] for name in missing], lost, refusing, is_whole, settings
            )
            details = _needs(datacenter, lost, nodes.values()), *way_out
        yield _problem("keys_unavailable", CRITICAL, missing, since, text, *details)
        if datacenter["is_home"] and where and (is_lost or document["time"] - since >= _TAKEOVER_S):
            yield _home_lost(document, datacenter["name"], missing, since, settings)


def _home_lost(
    document: Document, home: str, missing: Sequence[str], since: float, settings: Settings
) -> Problem:
    return _problem(
        "home_unavailable",
        CRITICAL,
        missing,
        since,
        f"The home {home} is unavailable",
        "So writes and quorum reads of its keys fail in the other datacenters, too.",
        *_takeover(document, home, settings),
    )


def _takeover(document: Document, home: str, settings: Settings) -> tuple[str, Sequence[str]]:
    """Advice and a command. Both sides of a cut report the other as lost, and only one may act on that."""
    others = [one for one in document["datacenters"] if one["writable_ratio"] == 1]
    heir = next((one for one in others if one["name"] not in settings.former_homes), None)
    if not others:
        return "", ""
    if heir is None:
        return (
            f"Reconnect or start {home}. Take its keys over only if it is lost for good: {others[0]['name']}"
            " may still have to give way after a takeover, so writes could return that were given up.",
            "",
        )
    advice = f"If {home} is lost, take its keys over. Writes that it has not sent yet are lost:"
    if heir["is_home"]:
        advice = (
            f"Take over on one side only: {home} may only be cut off, and have taken the keys of"
            f" {heir['name']}. In that case, reconnect it. {advice}"
        )
    return advice, ("home", heir["name"], "--from", home, "--force")


def _is_cut(reported: Iterable[Trouble], nodes: Mapping[str, Mapping[str, Any]]) -> bool:
    """Whether a replica cannot reach a node that runs."""
    unreached = [name for one in reported if one.kind == "link_down" for name in one.nodes]
    return any([nodes[name]["liveness"] == "up" for name in unreached if name in nodes])


def _serves(node: Mapping[str, Any]) -> bool:
    return bool(node["liveness"] == "up" and node["state"] == "NORMAL")


def _needs(
    datacenter: Mapping[str, Any], lost: Sequence[Mapping[str, Any]], nodes: Iterable[Mapping[str, Any]]
) -> str:
    """How many requests fail, the level that is out of reach, and what it needs."""
    here = [node for node in nodes if node["datacenter"] == datacenter["name"]]
    failing = sum([node["failed_per_second"] or 0 for node in here])
    rate = f"{_count(failing)} request{'' if failing == 1 else 's'} a second. " if failing else ""
    which = "read" if not all([part["is_readable"] for part in lost]) else "write"
    level, needed = datacenter[f"{which}_consistency"], datacenter[f"{which}_replicas_needed"]
    copies = max([len(part["replicas"]) for part in lost])
    if copies == 1:
        return f"{rate}There is one replica of these keys."
    return f"{rate}{level} needs {needed} of {copies} replicas."


def _way_out(
    datacenter: Mapping[str, Any],
    missing: Sequence[Mapping[str, Any]],
    lost: Sequence[Mapping[str, Any]],
    refusing: set[str],
    is_whole: bool,
    settings: Settings,
) -> tuple[str, str]:
    """Advice and a command. `is_whole`: no replica says that it may lack writes, or has unresolved ones."""
    if stopped := [one["name"] for one in missing if one["liveness"] != "up" and one["name"] not in refusing]:
        verb = "Resume, reconnect or start" if settings.hanging.intersection(stopped) else "Start"
        start = f"{verb} {words.names(stopped, 'or')}."
    elif running := [node["name"] for node in missing]:
        start = f"Solve the problem of {words.names(running, 'or')}."
    elif not is_whole:
        start = "Some replicas may lack writes: solve the other problems first."
    else:
        start = "See which nodes are reached from there."
    levels = datacenter["read_consistency"], datacenter["write_consistency"]
    is_one_enough = is_whole and all([part["serving"] for part in lost])
    if levels == (Level.DC_ONE.name, Level.DC_ONE.name) or not is_one_enough:
        return start, ""
    one = Level.DC_ONE.name
    return (
        f"{start} Or accept a single replica until then, on every node there:",
        f"CONFIG SET read-consistency {one} write-consistency {one}",
    )


# Nodes that do not serve


def _refusing(document: Document, troubles: Mapping[str, Sequence[Trouble]]) -> set[str]:
    """Nodes that count as down here, although they run. Their refusal is reported instead."""
    own = troubles.get(document["answered_by"], ())
    return {name for one in own if one.kind in ("nodes_refuse", "node_unknown") for name in one.nodes}


def _unreachable(
    document: Document, troubles: Mapping[str, Sequence[Trouble]], settings: Settings
) -> Iterator[Problem]:
    refusing = _refusing(document, troubles)
    racks: dict[tuple[str, str], list[Mapping[str, Any]]] = {}
    for node in document["nodes"]:
        racks.setdefault((node["datacenter"], node["rack"]), []).append(node)
    for (datacenter, rack), nodes in racks.items():
        downs = [node for node in nodes if node["liveness"] == "down" and node["name"] not in refusing]
        if len(downs) == len(nodes) > 1:
            yield _down(document, downs, f"Rack {rack} in {datacenter} is down", settings)
        else:
            for node in downs:
                yield _down(document, [node], f"{node['name']} is down", settings)
        for node in nodes:
            if node["liveness"] == "limbo" and node["name"] not in refusing:
                yield _silent(node)


def _down(document: Document, nodes: Sequence[Mapping[str, Any]], text: str, settings: Settings) -> Problem:
    names = [node["name"] for node in nodes]
    since = max([node["since"] for node in nodes])
    reasons = list(dict.fromkeys(sentence(node["reason"]) for node in nodes if node["reason"]))
    kept = sum([hint["hints"] for hint in document["hints"] if hint["peer"] in names])
    whom = "it" if len(names) == 1 else "them"
    if kept:
        until = f" until {_clock(since + settings.hint_window_s)}" if settings.hint_window_s else ""
        reasons.append(f"{_count(kept)} hint{'s are' if kept != 1 else ' is'} kept for {whom}{until}.")
    if settings.leaving.issuperset(names):
        advice = f"It is being removed. Start {whom} only if the move gets stuck, or keys are unavailable."
        return _problem("node_down", WARNING, names, since, text, " ".join(reasons), advice)
    start = "Start"
    if settings.hanging.intersection(names):
        start = "A silent node may be paused, overloaded or cut off: check its machine. Otherwise, start"
    elif settings.has_storage_servers:
        start = "A node that still runs may be waiting for its storage server: see its log. Otherwise, start"
    advice = f"{start} it under the same name, and it syncs with its peers:"
    if len(names) > 1:
        advice = f"{start} them under the same names, and they sync with their peers:"
    command: str | list[str] = ["--node", names[0]]
    if settings.platform == KUBERNETES:
        advice = "Kubernetes starts a pod again by itself. See why it has not:"
        command = f"kubectl describe pod {names[0]}"
    elif settings.platform == SYSTEMD:
        advice = f"{advice[:-1]}. On its machine, run:"
        command = f"systemctl restart trio-dynomite@{names[0]}"
    elif names[0] not in settings.listed:
        command = ["FILE", *command]
        advice = f"{advice[:-1]}. FILE is cluster.toml, or the file that join or replace wrote:"
    return _problem("node_down", WARNING, names, since, text, " ".join(reasons), advice, command)


def _silent(node: Mapping[str, Any]) -> Problem:
    return _problem(
        "node_silent",
        WARNING,
        [node["name"]],
        node["since"],
        f"{node['name']} does not answer",
        sentence(node["reason"]),
        "Unless it reconnects, other nodes take over within seconds.",
    )


def _not_serving(document: Document, troubles: Mapping[str, Sequence[Trouble]]) -> Iterator[Problem]:
    for node in document["nodes"]:
        name, state, since = node["name"], node["state"], node["since"]
        is_explained = node["clock_is_off"] or any(
            one.kind == "data_missing" for one in troubles.get(name, ())
        )
        if node["liveness"] != "up" or is_explained:
            continue
        if state == "STANDBY":
            detail = "It serves no keys, so each of them has one replica less."
            advice = "If it is not about to stop, let it serve again:"
            command = ("drain", name, "--undo")
            yield _problem(
                "node_drained", WARNING, [name], since, f"{name} is drained", detail, advice, command
            )
        elif state == "JOINING":
            is_stuck = _lasted(document, node) > _JOINING_S
            severity, advice = (WARNING, "Start or reconnect its peers.") if is_stuck else (NOTICE, "")
            detail = "It has found no node yet to copy from."
            yield _problem("node_warming", severity, [name], since, f"{name} is joining", detail, advice)
        elif state in _SYNCING:
            detail = "It accepts writes, and serves reads after its initial sync."
            yield _problem("node_warming", NOTICE, [name], since, f"{name} is syncing", detail)


def _mixed_versions(document: Document) -> Iterator[Problem]:
    """Only nodes that are up count: one that is down may come back with another version."""
    known = [node for node in document["nodes"] if node["liveness"] == "up" and node["version"]]
    groups: dict[str, list[str]] = {}
    for node in known:
        groups.setdefault(node["version"], []).append(node["name"])
    if len(groups) < 2:
        return
    parts = [
        f"{version} on {words.names(names) if len(names) <= _NAMES_MAX else words.many(len(names), 'node')}"
        for version, names in sorted(groups.items())
    ]
    yield _problem(
        "versions_differ",
        NOTICE,
        [node["name"] for node in known if node["version"] != __version__],
        max([node["since"] for node in known]),
        "Nodes run different versions",
        f"{'; '.join(parts)}.",
        "Finish the upgrade, one node at a time. Some new features wait until all nodes have them.",
    )


# Problems that nodes report


def _troubles(
    document: Document, troubles: Mapping[str, Sequence[Trouble]], settings: Settings
) -> Iterator[Problem]:
    can_all = _has_all_keys(document)
    can_all &= "home_unknown" not in [one.kind for reported in troubles.values() for one in reported]
    up = {node["name"]: node for node in document["nodes"] if node["liveness"] == "up"}
    found = [(name, trouble) for name, reported in troubles.items() for trouble in reported]
    found = [*[one for one in found if one[1].kind not in _DEPARTURES], *_departures(found, up)]
    here, shown = document["datacenters"][0]["name"], set[str]()
    for name, reported in sorted(found, key=lambda one: -one[1].figure):
        kind, trouble = reported.kind, reported
        if kind not in ADVICE or document["time"] - trouble.since < _GRACE_S.get(kind, -inf):
            continue
        if kind == "requests_fail" and not can_all:
            continue  # keys_unavailable reports it, with its cause
        if kind == "node_unknown" and name != document["answered_by"]:
            continue  # it only explains that node's own view
        if kind == "link_down":  # node_down reports the others
            older = [
                peer for peer in trouble.nodes if peer in up and _lasted(document, up[peer]) > _GRACE_S[kind]
            ]
            trouble = msgspec.structs.replace(trouble, nodes=older)
            if not older:
                continue
        if kind in _SHARED and kind in shown:
            continue
        shown.add(kind)
        advice = advice_for(
            name,
            trouble,
            datacenter=here,
            follows_files=settings.follows_files,
            engine=up[name].get("engine") if name in up else None,
            platform=settings.platform,
        )
        severity, *texts = astuple(advice)
        nodes = trouble.nodes if kind in _OF_OTHERS else [name, *trouble.nodes]
        yield _problem(kind, severity, nodes, trouble.since, *texts)


def _has_all_keys(document: Document) -> bool:
    return all([each["readable_ratio"] == each["writable_ratio"] == 1 for each in document["datacenters"]])


def _of_proxies(document: Document, troubles: Mapping[str, Sequence[Trouble]]) -> Iterator[Problem]:
    """Leave out what only follows from a problem of the nodes."""
    up = [node for node in document["nodes"] if node["liveness"] == "up"]
    settled = {node["name"] for node in up if _lasted(document, node) > _GRACE_S["link_down"]}
    found: list[tuple[str, Trouble]] = []
    for name, reported in troubles.items():
        for trouble in reported:
            if trouble.kind == "link_down":
                if nodes := [node for node in trouble.nodes if node in settled]:
                    found.append((name, msgspec.structs.replace(trouble, nodes=nodes)))
            elif trouble.kind != "requests_fail" or _has_all_keys(document):
                found.append((name, trouble))
    return problems_of_proxies(found, document["time"])


def problems_of_proxies(found: Iterable[tuple[str, Trouble]], now: float) -> Iterator[Problem]:
    """One problem of each kind, with the worst proxy. Hundreds may share a certificate, or a network."""
    by_kind: dict[str, list[tuple[Advice, Trouble]]] = {}
    for name, trouble in sorted(found, key=lambda one: (one[1].since, one[0])):
        if trouble.kind in ADVICE and now - trouble.since >= _GRACE_S.get(trouble.kind, -inf):
            by_kind.setdefault(trouble.kind, []).append((advice_for(name, trouble, is_proxy=True), trouble))
    for kind, each in by_kind.items():
        advice, trouble = min(each, key=lambda one: _ORDER.index(one[0].severity))
        if others := len(each) - 1:
            more = f"{counted(others, 'other proxy has', 'other proxies have')} this problem, too."
            advice = evolve(advice, detail=f"{advice.detail} {more}")
        severity, *texts = astuple(advice)
        yield _problem(kind, severity, [], trouble.since, *texts)


def _departures(found: Sequence[tuple[str, Trouble]], up: Iterable[str]) -> Iterator[tuple[str, Trouble]]:
    """Name each deleted node that runs once. It must keep running as long as any node says so."""
    unnamed = set(up)
    for kind in ("nodes_leaving", "nodes_left"):
        reported = [one for _, one in found if one.kind == kind]
        if names := sorted(unnamed & {name for one in reported for name in one.nodes}):
            unnamed.difference_update(names)
            yield names[0], Trouble(kind, min([one.since for one in reported]), names)


def _lasted(document: Document, node: Mapping[str, Any]) -> float:
    """The seconds since a node's liveness or state last changed."""
    return float(document["time"] - node["since"])


# Words


def _count(number: float) -> str:
    return f"{number:,.0f}" if number >= 10 or number == int(number) else f"{number:.1f}"


def _clock(time: float) -> str:
    """The time of a day, as the log has it."""
    return datetime.fromtimestamp(time, UTC).strftime("%H:%M")
