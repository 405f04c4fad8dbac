"""`trio-dynomite create`: begin an empty cluster where its nodes cannot tell that there was none before."""

import time
from argparse import ArgumentParser, Namespace

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document, sign
from trio_dynomite.cli._http import ConflictError, ask, fetch
from trio_dynomite.cli._lines import item
from trio_dynomite.cli._nodes import Targets, admin_token, targets
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, NO_ANSWER, RefusedError
from trio_dynomite.cli._style import SERVES

SUMMARY = "begin an empty cluster, if all its nodes answer and have no data"

FIELDS = ("created",)
_POLL_S, _LOG_S = 0.3, 5.0
_TIMEOUT_S, _TIMEOUT_MAX_S = 60, 86_400
_NODES_MAX = 10_000
_HAVE_SERVED = ("NORMAL", "STANDBY")


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    codes = (
        "Exit codes: 0 the cluster was created or exists, 1 it was not created, or does not serve yet,\n"
        "2 wrong usage or configuration, 3 no node answered."
    )
    _options.add(parser, "trio-dynomite create --nodes 3", codes)
    parser.add_argument(
        "--nodes",
        metavar="N",
        type=_options.up_to(_NODES_MAX),
        help="wait until so many nodes have met; for seeds that may not name all, as from DNS",
    )
    parser.add_argument(
        "--timeout",
        metavar="SECONDS",
        type=_options.up_to(_TIMEOUT_MAX_S),
        default=_TIMEOUT_S,
        help=f"how long to wait for the nodes; default: {_TIMEOUT_S}",
    )


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    asked = targets(options)
    with Progress(f"Interrupted. `{suggested(options, 'status')}` shows the nodes.") as progress:
        is_created = _create(asked, progress)
        if is_created:
            _wait_until_serving(asked, progress)
    said = "The cluster is created, and serves." if is_created else "The cluster exists. Nothing was changed."
    facts = {"created": is_created}
    _options.show(options, facts, lambda width, style: item(SERVES, said, width, style), FIELDS, [facts])
    return DONE


def _create(asked: Targets, progress: Progress) -> bool:
    """Try until the nodes agree. Return False if there is a cluster already. Raises RefusedError."""
    options = asked.options
    until_s = time.monotonic() + options.timeout
    while True:
        try:
            place, document = ask(asked, "/api/cluster")
            if any([node["state"] in _HAVE_SERVED for node in document["nodes"]]):  # also with 0.5.0
                return False
            reply = fetch(place, "/api/create", {"nodes": options.nodes or 0}, admin_token(options))
            return bool(reply["created"])
        except RefusedError as refusal:
            if not isinstance(refusal, ConflictError) and refusal.code != NO_ANSWER:
                raise
            if time.monotonic() > until_s:
                text = f"No cluster was created within {options.timeout} s. {refusal}"
                raise RefusedError(text, refusal.code) from None
            progress.say(f"Waiting: {str(refusal).splitlines()[0]}", logged_every_s=_LOG_S)
        time.sleep(_POLL_S)


def _wait_until_serving(asked: Targets, progress: Progress) -> None:
    until_s = time.monotonic() + asked.options.timeout
    while names := _not_serving(ask(asked, "/api/cluster")[1]):
        if time.monotonic() > until_s:
            status = suggested(asked.options, "status")
            raise RefusedError(f"The cluster is created, but still waits for {names}. See why:\n  {status}")
        progress.say(f"Created; waiting for {names}", logged_every_s=_LOG_S)
        time.sleep(_POLL_S)


def _not_serving(document: Document) -> str:
    names = [node["name"] for node in document["nodes"] if sign(node) != SERVES]
    return words.names(names) if names else ""
