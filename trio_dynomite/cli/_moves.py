"""What `join`, `replace`, `remove` and `rebalance` share: change the plan, and watch the moves."""

import time
from argparse import ArgumentParser, Namespace
from collections.abc import Callable, Mapping
from functools import partial
from typing import Any

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._document import Document
from trio_dynomite.cli._http import ConflictError, NoAnswerError, ask, fetch
from trio_dynomite.cli._lines import Cell, Column, command, paragraph, table
from trio_dynomite.cli._nodes import admin_token, targets
from trio_dynomite.cli._program import suggested
from trio_dynomite.cli._progress import Progress
from trio_dynomite.cli._running import DONE, NO_ANSWER, RefusedError
from trio_dynomite.cli._style import Style

PATH = "/api/plan"
FIELDS = ("name", "datacenter", "rack", "weight", "slots", "target_slots", "is_leaving")
_COLUMNS = (
    Column("node", 8),
    Column("where", 10, rank=1),
    Column("weight", 6, is_right=True, rank=2),
    Column("slots", 6, is_right=True),
    Column("planned", 7, is_right=True),
)
_POLL_S, _LOG_S = 0.3, 5.0
_SILENCE_S = 30.0
"""How long it keeps watching although no node answers."""
_ATTEMPTS = 3


def add_arguments(
    parser: ArgumentParser, example: str, *, waits: bool = True, has_file: bool = False
) -> None:
    """Add the shared arguments. Without `has_file`, the configuration is an option."""
    _options.add(parser, example, has_file=has_file)
    if not has_file:
        parser.add_argument(
            "--file", default=_options.FILE, help=f"the configuration; default: {_options.FILE}"
        )
    instead = parser.add_mutually_exclusive_group()
    instead.add_argument("--plan", action="store_true", help="only show which slots would move")
    instead.add_argument(
        "--cancel", action="store_true", help="cancel all moves; slots stay where they are now"
    )
    if waits:
        parser.add_argument("--no-wait", action="store_true", help="end when the moves have begun")


def is_settled(plan: Document) -> bool:
    """Whether all moves have ended."""
    return not plan["is_moving"]


def carry_out(
    options: Namespace, change: Mapping[str, Any], is_done: Callable[[Document], bool] = is_settled
) -> int:
    """Preview, cancel or make a change, as the options say. Wait for its moves, and show the plan."""
    if options.cancel:
        return show(options, post(options, {"cancel": True}))
    plan = post(options, {**change, "preview": options.plan})
    if not (options.plan or options.no_wait):
        plan = watch(options, plan, is_done)
    return show(options, plan)


def post(options: Namespace, body: Mapping[str, Any], path: str = PATH) -> Document:
    """Send a change to a node that answers. If that one fails, another follows: changes can be repeated."""
    return repeated(lambda: fetch(ask(targets(options), PATH)[0], path, body, admin_token(options)))


def current(options: Namespace) -> Document:
    """Return the plan. A busy node may need some seconds for the first request to its admin port."""
    return repeated(lambda: ask(targets(options), PATH)[1])


def repeated(request: Callable[[], Document]) -> Document:
    """Make a request, and again if no node answers."""
    attempts = _ATTEMPTS
    while True:
        try:
            return request()
        except RefusedError as refusal:
            attempts -= 1
            if refusal.code != NO_ANSWER or not attempts:
                raise


def watch(options: Namespace, plan: Document, is_done: Callable[[Document], bool]) -> Document:
    """Show the progress until `is_done`. Return the plan at that time."""
    asked, answered_s = targets(options), time.monotonic()
    status = suggested(options, "status")
    with Progress(
        f"Interrupted: the moves go on. `{status}` shows them, and --cancel ends them."
    ) as progress:
        while not is_done(plan):
            time.sleep(_POLL_S)
            try:
                _, newer = ask(asked, PATH)
                _, document = ask(asked, "/api/cluster")
            except NoAnswerError, ConflictError:
                if time.monotonic() - answered_s > _SILENCE_S:
                    raise
                continue
            plan, answered_s = max(plan, newer, key=lambda one: one["version"]), time.monotonic()
            progress.say(progress_text(plan, document), logged_every_s=_LOG_S)
    return plan


def progress_text(plan: Document, document: Document) -> str:
    """One line on the moves."""
    details: dict[str, str] = {problem["kind"]: problem["detail"] for problem in document["problems"]}
    if "move_stuck" in details:
        return f"Stuck: {details['move_stuck']}"
    jobs = [job for job in document["work"] if job["kind"] == "move"]
    left, size = sum([job["slots_left"] for job in jobs]), sum([job["bytes"] for job in jobs])
    if not left and "slots_moving" in details:
        return details["slots_moving"]
    if not plan["slots_to_move"]:
        return "The new owners serve; the former ones hand over the rest"
    copying = f"; {left:,} are left to copy, {words.size(size)} received" if jobs else ""
    return f"{plan['slots_to_move']:,} slots are moving{copying}"


def show(options: Namespace, plan: Document) -> int:
    """Print a plan."""
    _options.show(options, plan, partial(_lines, options, plan), FIELDS, plan["nodes"])
    return DONE


def _cells(node: Document) -> list[Cell]:
    planned = "leaves" if node["is_leaving"] else f"{node['target_slots']:,}"
    texts = (
        node["name"],
        f"{node['datacenter']} {node['rack']}",
        str(node["weight"]),
        f"{node['slots']:,}",
        planned,
    )
    return [Cell(text) for text in texts]


def _lines(options: Namespace, plan: Document, width: int, style: Style) -> list[str]:
    slots, verdict, typed = words.many(plan["slots_to_move"], "slot"), "No slots are moving.", []
    if options.plan:
        verdict = f"{slots} would move. Nothing was changed."
    elif plan["is_moving"]:
        verdict = f"{slots} still to move. To see the progress:"
        typed = command(suggested(options, "status"), width, style)
    rows = [_cells(node) for node in plan["nodes"]]
    return [*table(_COLUMNS, rows, width, style), "", *paragraph(verdict, width, style=style), *typed]
