"""`trio-dynomite rebalance`: make the shares equal, or change the cluster map in another way."""

from argparse import ArgumentParser, Namespace

from trio_dynomite.cli import _moves
from trio_dynomite.cli._running import MISUSE, RefusedError

SUMMARY = "make the nodes' shares equal; change weights or primaries"


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    _moves.add_arguments(parser, "trio-dynomite rebalance --weight node4=2", has_file=True)
    add = parser.add_argument
    add(
        "--weight",
        metavar="NODE=N",
        action="append",
        default=[],
        help="its share, relative to its rack's others",
    )
    add("--add", metavar="NODE", action="append", default=[], help="only take back a node that was removed")
    add("--primaries", choices=("spread", "one rack"), help="only move the primaries")
    add("--adopt", action="store_true", help="only hand a ring with tokens to the planner; no key moves")
    add("--wait", action="store_true", help="only wait for the moves that are under way")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    is_other = bool(options.add or options.primaries or options.adopt)
    if options.wait:
        if is_other or options.weight or options.plan or options.cancel or options.no_wait:
            raise RefusedError("--wait changes nothing, so it takes no option that does", MISUSE)
        return _moves.show(options, _moves.watch(options, _moves.current(options), _moves.is_settled))
    change = {
        "rebalance": not is_other,
        "weights": ",".join(options.weight),
        "add": ",".join(options.add),
        "primaries": options.primaries,
        "adopt": options.adopt,
    }
    return _moves.carry_out(options, change)
