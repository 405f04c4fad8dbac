"""`trio-dynomite accept-loss`: let the running nodes go on without the data that none of them has."""

import sys
import time
from argparse import ArgumentParser, Namespace

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, sign
from trio_dynomite.cli._http import ask, fetch
from trio_dynomite.cli._lines import item
from trio_dynomite.cli._nodes import AdminPort, Targets, admin_token, targets
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, WIDTH, RefusedError
from trio_dynomite.cli._style import SERVES

SUMMARY = "give up the data that no running node has, so that its keys are served again"

FIELDS = ("accepted", "nodes")
_WAITS = ("data_missing", "no_quorum", "replicas_deleted")
"""The problems of a node that waits for data."""
_STARTING = ("INIT", "JOINING", "WRITES_ONLY", "RESUMING")
_POLL_S, _LOG_S = 0.3, 5.0
_PATIENCE_S = 60.0
"""How long a node may neither serve nor copy anything."""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    codes = (
        "Exit codes: 0 the nodes serve, or none has waited, 1 it was not confirmed, or a node still waits,\n"
        "2 wrong usage or configuration, 3 no node answered."
    )
    _options.add(parser, "trio-dynomite accept-loss", codes)
    parser.add_argument("--force", action="store_true", help="do not ask; needed without a terminal")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    asked = targets(options)
    place, document = _look(asked)
    names = _waiting(document)
    said = "No node waits for data. Nothing was changed."
    if names:
        sys.stderr.write(_what_is_given_up(document))
        if not options.force:
            _confirm(options)
            if gone := sorted({*_away(fetch(place, "/api/cluster"))}.difference(_away(document))):
                raise RefusedError(f"Meanwhile, {words.names(gone)} fell silent. Nothing was changed.")
        fetch(place, "/api/accept-loss", {}, admin_token(options))
        _wait_until_serving(asked, names)
        said = f"The loss is accepted, and {words.names(names)} can serve. Import a backup for missing keys."
    facts = {"accepted": bool(names), "nodes": names}
    _options.show(options, facts, lambda width, style: item(SERVES, said, width, style), FIELDS, [facts])
    return DONE


def _waits(document: Document) -> list[Document]:
    return [problem for problem in document["problems"] if problem["kind"] in _WAITS]


def _waiting(document: Document) -> list[str]:
    return sorted({problem["nodes"][0] for problem in _waits(document)})


def _away(document: Document) -> list[str]:
    return [node["name"] for node in document["nodes"] if node["liveness"] != "up"]


def _look(asked: Targets) -> tuple[AdminPort, Document]:
    """Return a node and its document, when those that have just started know what they lack."""
    until_s = time.monotonic() + _PATIENCE_S
    with Progress("Interrupted. Nothing was changed.") as progress:
        while True:
            place, document = ask(asked, "/api/cluster")
            up = [node for node in document["nodes"] if node["liveness"] == "up"]
            starting = {node["name"] for node in up if node["state"] in _STARTING}
            undecided = sorted(starting.difference(_waiting(document)))
            if not undecided or time.monotonic() > until_s:
                return place, document
            progress.say(f"Waiting for the start of {words.names(undecided)}", logged_every_s=_LOG_S)
            time.sleep(_POLL_S)


def _what_is_given_up(document: Document) -> str:
    texts = [f"{problem['text']}. {problem['detail']}" for problem in _waits(document)]
    away = _away(document)
    disks = f"on {words.names(away, 'or')}, or on former disks," if away else "on former disks"
    texts.append(f"The running nodes would go on with what they have. Writes that are only {disks} are lost.")
    return "".join([f"{line}\n" for text in texts for line in words.wrap(words.clean(text), WIDTH)])


def _confirm(options: Namespace) -> None:
    """Raise RefusedError unless the operator agrees."""
    if not sys.stdin.isatty():
        forced = suggested(options, "accept-loss", "--force")
        raise RefusedError(f"Nothing was changed. To give these writes up:\n  {forced}")
    print("Give them up? [y/N] ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() not in ("y", "yes"):
        raise RefusedError("Nothing was changed.")


def _wait_until_serving(asked: Targets, names: list[str]) -> None:
    status, until_s = suggested(asked.options, "status"), time.monotonic() + _PATIENCE_S
    with Progress(f"Interrupted: the nodes go on. `{status}` shows them.") as progress:
        while True:
            _, document = ask(asked, "/api/cluster")
            busy = [node["name"] for node in document["nodes"] if sign(node) != SERVES]
            left = [name for name in names if name in busy or name in _waiting(document)]
            if not left:
                return
            if any([job["node"] in left for job in document["work"]]):
                until_s = time.monotonic() + _PATIENCE_S
            if time.monotonic() > until_s:
                text = f"The loss is accepted, but {words.names(left)} cannot serve yet. See why:\n  {status}"
                raise RefusedError(text)
            progress.say(f"Waiting for {words.names(left)}", logged_every_s=_LOG_S)
            time.sleep(_POLL_S)
