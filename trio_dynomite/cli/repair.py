"""`trio-dynomite repair`: what is being compared and copied. `repair now` begins it at once."""

import sys
import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable
from functools import partial

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, sign, state_phrase
from trio_dynomite.cli._http import cluster, fetch
from trio_dynomite.cli._lines import paragraph
from trio_dynomite.cli._nodes import admin_token
from trio_dynomite.cli._problems import job_lines
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, FAILED, MISUSE, RefusedError
from trio_dynomite.cli._style import SERVES, Style

SUMMARY = "show running syncs and comparisons, or compare all replicas now"

FIELDS = ("kind", "node", "peers", "began", "slots", "slots_left", "records", "bytes", "remaining_seconds")
_NOW = "now"
_POLL_S = 1.0
_SILENT_S = 10.0
"""How long to wait for nodes without a report."""
_QUIET_S = 10.0
"""A round is over after this time without a result or the progress of a comparison."""
_COMPARISONS = 3
"""So many of each pair may extend a round. Those in the background never stop."""
_ROUNDS = 3
_PAIRS_SHOWN = 5

Pair = tuple[str, str]


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.usage = "%(prog)s [now [FIRST LAST]] [FILE] [options]"
    parser.add_argument(
        "words",
        metavar="now",
        nargs="*",
        help="compare all replicas now, or only their slots from FIRST to LAST",
    )
    _options.add(parser, "trio-dynomite repair now", has_file=False)


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    is_now, slots, options.file = parse(options.words)
    if is_now:
        return _compare(options, slots)
    _, document = cluster(options)
    _show(options, document)
    return DONE


def _show(options: Namespace, document: Document) -> None:
    nodes = [{name: node[name] for name in ("name", "agreed_seconds")} for node in document["nodes"]]
    facts = {"time": document["time"], "work": document["work"], "nodes": nodes}
    _options.show(options, facts, partial(lines, document), FIELDS, document["work"])


def parse(typed: list[str]) -> tuple[bool, tuple[int, int] | None, str]:
    """Whether to begin, with which slots, and the cluster's file, of `now FIRST LAST FILE`."""
    rest = list(typed)
    is_now = bool(rest) and rest[0] == _NOW
    slots = None
    if is_now:
        rest.pop(0)
        if len(rest) > 1 and all(each.isascii() and each.isdigit() for each in rest[:2]):
            slots = int(rest.pop(0)), int(rest.pop(0))
    if len(rest) > 1:
        raise RefusedError(f"repair {' '.join(typed)}: must be repair [now [FIRST LAST]] [FILE]", MISUSE)
    return is_now, slots, rest[0] if rest else _options.FILE


def _compare(options: Namespace, slots: tuple[int, int] | None) -> int:
    place, document = cluster(options)
    body = {} if slots is None else dict(zip(("first", "last"), slots, strict=True))

    def ask() -> None:
        fetch(place, "/api/repair", body, admin_token(options))

    ask()
    if slots is not None:
        if _options.is_for_people(options):
            _options.write([f"Every node compares slots {slots[0]} to {slots[1]} now."])
        return DONE
    document, late = _wait(options, document["time"], ask)
    _show(options, document)
    for node in document["nodes"]:
        if sign(node) != SERVES:
            sys.stderr.write(f"{node['name']} was not compared: it {state_phrase(node)}.\n")
    if late:
        raise RefusedError(f"not found equal in {_ROUNDS} rounds: {_pairs(late)}", FAILED)
    # Comparisons also count what a node holds in memory.
    serving = [node for node in document["nodes"] if sign(node) == SERVES]
    if names := [node["name"] for node in serving if not node["stores"]]:
        said = f"{words.names(names)} cannot store, and may have the last writes only in memory: see status"
        raise RefusedError(said, FAILED)
    return DONE


def _wait(options: Namespace, began: float, ask: Callable[[], None]) -> tuple[Document, list[Pair]]:
    """Wait until all serving replicas have each other's writes from before `began`. Return those that do not.

    A comparison can break off, so they are asked again."""
    first_s = quiet_s = time.monotonic()
    fewest = sys.maxsize
    rounds, seen = 1, dict[Pair, tuple[int, int]]()
    with Progress("Interrupted: the nodes continue comparing.") as progress:
        while True:
            _, document = cluster(options)
            now_s = time.monotonic()
            late = unequal(document, began, has_silent=now_s - first_s < _SILENT_S)
            jobs = [job for job in document["work"] if job["kind"] == "comparison"]
            if _have_advanced(jobs, seen) or len(late) < fewest:
                quiet_s, fewest = now_s, min(fewest, len(late))
            is_stuck = now_s - quiet_s >= _QUIET_S
            if not late or (is_stuck and rounds == _ROUNDS):
                return document, late
            if is_stuck:
                ask()
                quiet_s, rounds, seen = now_s, rounds + 1, {}
            left = [job["remaining_seconds"] for job in jobs if job["remaining_seconds"] is not None]
            text = f"Waiting for {_pairs(late)}{f', {words.span(max(left))} left' if left else ''}"
            unresolved = [one["text"] for one in document["problems"] if one["kind"] == "writes_in_doubt"]
            progress.say(
                f"{text}. {unresolved[0]}: see status" if unresolved else text, logged_every_s=_QUIET_S
            )
            time.sleep(_POLL_S)


def _have_advanced(jobs: list[Document], seen: dict[Pair, tuple[int, int]]) -> bool:
    """Whether a comparison has come closer to its end. `seen` has the number of each pair's comparisons,
    and the slots that were left of the last."""
    has_advanced = False
    for job in jobs:
        pair, left = (job["node"], job["peers"][0]), job["slots_left"]
        count, before = seen.get(pair, (0, -1))
        count += left > before
        has_advanced |= left != before and count <= _COMPARISONS
        seen[pair] = count, left
    return has_advanced


def unequal(document: Document, began: float, *, has_silent: bool = True) -> list[Pair]:
    """The serving nodes that may lack what a serving replica had at `began`, each with that replica.

    Those without a report are among them with `has_silent`."""
    serving = {node["name"]: node for node in document["nodes"] if sign(node) == SERVES}
    late = []
    for name, node in serving.items():
        if node["heard_seconds"] is None and not has_silent:
            continue
        replicas = node.get("replicas")
        if replicas is None:  # it has no report, or only one figure for all replicas
            replicas = [{**node, "peer": peer} for peer in serving if peer != name]
        for one in replicas:
            agreed = one.get("copied_seconds", one["agreed_seconds"])
            is_old = agreed is None or document["time"] - (node["heard_seconds"] or 0) - agreed < began
            if is_old and one["peer"] in serving:
                late.append((name, one["peer"]))
    return late


def _pairs(late: list[Pair]) -> str:
    pairs = sorted({" with ".join(sorted(pair)) for pair in late})
    more = len(pairs) - _PAIRS_SHOWN
    return ", ".join(pairs[:_PAIRS_SHOWN]) + (f" and {words.many(more, 'more pair')}" if more > 0 else "")


def lines(document: Document, width: int, style: Style) -> list[str]:
    """The jobs, and since when all others are known to be equal."""
    answer, now = [], document["time"]
    for job in document["work"]:
        what = "keys" if job["kind"] == "hints" else "slots"
        said = [
            words.many(job["records"], "record"),
            words.size(job["bytes"]),
            f"{words.count(job['slots_left'])} of {words.count(job['slots'])} {what} to go",
            f"since {words.clock(job['began'], now)}",
        ]
        source = f"From {words.names(job['peers'])}. " if job["kind"] == "warm_up" and job["peers"] else ""
        answer += job_lines(job, now, width, style)
        answer += paragraph(f"{source}{', '.join(said)}.", width, 2, style=style)
    return [*answer, *([""] if answer else []), *_equal(document, width, style)]


def _agreed(document: Document, node: Document) -> float | None:
    """The time since a node has found all its replicas equal, except those that do not serve."""
    serving = {other["name"] for other in document["nodes"] if sign(other) == SERVES}
    replicas = [one for one in node.get("replicas") or () if one["peer"] in serving]
    found = [one["agreed_seconds"] for one in replicas or [node]]
    return None if None in found else float(max(found))


def _equal(document: Document, width: int, style: Style) -> list[str]:
    """Who was found equal, and when."""
    now = document["time"]
    if len(document["nodes"]) == 1:
        return ["There is nothing to compare: one node has the only copy."]
    busy = {name for job in document["work"] for name in (job["node"], *job["peers"])}
    others = [node for node in document["nodes"] if node["name"] not in busy]
    up = [node for node in others if node["liveness"] == "up"]
    up = [{**node, "agreed_seconds": _agreed(document, node)} for node in up]
    known = [node["agreed_seconds"] for node in up if node["agreed_seconds"] is not None]
    answer = []
    if known:
        who, verb = "All others" if busy else "All nodes", "was" if len(known) == 1 else "were"
        if len(known) < len(up) or len(known) == 1:
            who = words.names([node["name"] for node in up if node["agreed_seconds"] is not None])
        answer += paragraph(
            f"{who} {verb} found equal within the last {words.span(max(known))}.", width, style=style
        )
    if silent := [node["name"] for node in up if node["heard_seconds"] is None]:
        verb = "has" if len(silent) == 1 else "have"
        answer += paragraph(f"{words.names(silent)} {verb} not reported yet.", width, style=style)
    if never := [
        node["name"] for node in up if node["agreed_seconds"] is None and node["name"] not in silent
    ]:
        verb = "was" if len(never) == 1 else "were"
        answer += paragraph(f"{words.names(never)} {verb} not found equal yet.", width, style=style)
    for node in others:
        if node["liveness"] != "up":
            agreed = node["agreed_seconds"]
            moment = now - (node["heard_seconds"] or 0) - (agreed or 0)
            last = "" if agreed is None else f", and was found equal last at {words.clock(moment, now)}"
            answer += paragraph(f"{node['name']} {state_phrase(node)}{last}.", width, style=style)
    return answer
