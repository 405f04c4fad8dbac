"""`trio-dynomite repair`: what is being compared and copied. `repair now` begins it at once."""

import time
from argparse import ArgumentParser, Namespace

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, state_phrase
from trio_dynomite.cli._http import cluster, fetch
from trio_dynomite.cli._lines import paragraph
from trio_dynomite.cli._nodes import token
from trio_dynomite.cli._problems import job_lines
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, MISUSE, RefusedError
from trio_dynomite.cli._style import Style

SUMMARY = "show running syncs and comparisons, or compare all replicas now"

FIELDS = ("kind", "node", "peers", "began", "slots", "slots_left", "records", "bytes", "remaining_seconds")
_NOW = "now"
_POLL_S = 1.0
_SILENT_S = 10.0
"""How long to wait for nodes without a report; older versions never send one."""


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
    if options.json:
        nodes = [{name: node[name] for name in ("name", "agreed_seconds")} for node in document["nodes"]]
        _options.write_json({"time": document["time"], "work": document["work"], "nodes": nodes})
    elif _options.is_for_people(options):
        _options.write(lines(document, _options.width(), _options.style(options)))
    else:
        _options.write_table(FIELDS, document["work"])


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
    began = document["time"]
    body = {} if slots is None else dict(zip(("first", "last"), slots, strict=True))
    fetch(place, "/api/repair", body, token(options))
    if slots is None:
        _show(options, _wait(options, began))
    elif _options.is_for_people(options):
        _options.write([f"Every node compares slots {slots[0]} to {slots[1]} now."])
    return DONE


def _wait(options: Namespace, began: float) -> Document:
    """Wait until all replicas were found equal after `began`."""
    asked_s = time.monotonic()
    with Progress("Interrupted: the nodes continue comparing.") as progress:
        while True:
            _, document = cluster(options)
            is_patient = time.monotonic() - asked_s < _SILENT_S
            late = unequal(document, began, has_silent=is_patient)
            if not late:
                return document
            jobs = [job for job in document["work"] if job["kind"] == "comparison"]
            all_of_them = len(late) == len(document["nodes"])
            who = "All nodes compare" if all_of_them else f"Still comparing: {words.names(late)}"
            left = [job["remaining_seconds"] for job in jobs if job["remaining_seconds"] is not None]
            progress.say(f"{who}{f', {words.span(max(left))} left' if left else ''}")
            time.sleep(_POLL_S)


def unequal(document: Document, began: float, *, has_silent: bool = True) -> list[str]:
    """The nodes that serve and were not found equal with all their peers since `began`.

    Those of which nothing is known are among them with `has_silent`."""
    late = []
    for node in document["nodes"]:
        if node["liveness"] != "up" or len(document["nodes"]) == 1:
            continue
        if node["heard_seconds"] is None and not has_silent:
            continue
        agreed = node["agreed_seconds"]
        if agreed is None or document["time"] - (node["heard_seconds"] or 0) - agreed < began:
            late.append(node["name"])
    return late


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


def _equal(document: Document, width: int, style: Style) -> list[str]:
    """Who was found equal, and when."""
    now = document["time"]
    if len(document["nodes"]) == 1:
        return ["There is nothing to compare: one node has the only copy."]
    busy = {name for job in document["work"] for name in (job["node"], *job["peers"])}
    others = [node for node in document["nodes"] if node["name"] not in busy]
    up = [node for node in others if node["liveness"] == "up"]
    known = [node["agreed_seconds"] for node in up if node["agreed_seconds"] is not None]
    answer = []
    if known:
        who, verb = "All others" if busy else "All", "was" if len(known) == 1 else "were"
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
