"""`trio-dynomite remove NODE…`: let nodes hand their slots over, so that they can be stopped for good."""

import sys
from argparse import ArgumentParser, Namespace
from contextlib import suppress
from functools import partial

from trio_dynomite.cli import _moves, _options
from trio_dynomite.cli._document import Document, nodes_by_name
from trio_dynomite.cli._http import ConflictError, cluster
from trio_dynomite.cli._running import MISUSE, RefusedError

SUMMARY = "move the slots of running or dead nodes to the rest of their racks"


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.add_argument("nodes", metavar="NODE", nargs="+", help="their names")
    _moves.add_arguments(parser, "trio-dynomite remove node4 node5 node6")
    parser.add_argument(
        "--whole-racks", action="store_true", help="racks may go, so keys have fewer replicas"
    )
    parser.add_argument("--ignore-unknown", action="store_true", help="accept names that are no members")
    parser.add_argument(
        "--force",
        action="store_true",
        help="forget dead nodes, also if that loses keys or replicas",
    )


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    # The admin port divides names at commas, and this command must wait for the same nodes.
    names = list(dict.fromkeys([name for word in options.nodes for name in word.split(",") if name]))
    if not names:
        raise RefusedError("NODE is empty: name the nodes to remove", MISUSE)
    is_real = not (options.plan or options.cancel)
    change = {
        "remove": ",".join(names),
        "whole_racks": options.whole_racks or options.force,
        "ignore_unknown": options.ignore_unknown,
    }
    if options.force and is_real:
        # Forgetting cannot be undone, so a mistyped name must be refused first. It may resolve a conflict.
        with suppress(ConflictError):
            _moves.post(options, change | {"preview": True})
        _forget_dead(options, names)
    code = _moves.carry_out(options, change, partial(have_left, names))
    if is_real and not options.no_wait and _options.is_for_people(options):
        _options.write(["The removed nodes can be stopped. Delete them from the configuration."])
    return code


def _forget_dead(options: Namespace, names: list[str]) -> None:
    """Forget those that are down, and say so, since the rest of the command may still be refused."""
    members = nodes_by_name(cluster(options)[1])
    for name in names:
        if name in members and members[name]["liveness"] == "down":
            _moves.post(options, {"node": name, "force": True}, "/api/forget")
            sys.stderr.write(f"{name} is given up.\n")


def have_left(names: list[str], plan: Document) -> bool:
    """Whether these nodes have handed everything over. Raises RefusedError if they stay."""
    left = [node for node in plan["nodes"] if node["name"] in names]
    if staying := [node["name"] for node in left if not node["is_leaving"]]:
        raise RefusedError(f"the removal was cancelled: do not stop {', '.join(staying)}")
    return not left
