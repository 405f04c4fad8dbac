"""`trio-dynomite replace OLD`: start a new node, which takes the slots of a running or dead one."""

from argparse import ArgumentParser, Namespace

from trio_dynomite.cli import _joining
from trio_dynomite.cli._document import nodes_by_name
from trio_dynomite.cli._http import cluster
from trio_dynomite.cli._nodes import settings
from trio_dynomite.cli._running import MISUSE, RefusedError

SUMMARY = "start a new node here, which takes the slots of another one"


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.add_argument("old", metavar="OLD", help="the name of the node that leaves")
    parser.add_argument("--seed", metavar="HOST:PEER_PORT", help="default: the nodes in the file")
    parser.add_argument("--rack", help="that of OLD; default: from the file, or from an admin port")
    parser.add_argument("--datacenter", help="with --rack; default: that of the file's nodes")
    _joining.add_arguments(parser, "trio-dynomite replace node2")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    if options.name == options.old:
        raise RefusedError(
            f"the new node needs another name; to keep it, start {options.old} here instead", MISUSE
        )
    return _joining.run(options, _place(options), {"replaces": options.old})


def _place(options: Namespace) -> tuple[str, str]:
    """The datacenter and rack of OLD. With a mistyped name, the new node would only join."""
    typed = None if options.rack is None else (_joining.datacenter(options), options.rack)
    for node in settings(options.file, base_port=options.port).nodes:
        if node.name == options.old:
            return typed or node.place
    try:
        members = nodes_by_name(cluster(options)[1])
    except RefusedError:
        if typed is None:
            raise
        return typed  # admin ports may be closed to this machine
    if options.old in members:
        return typed or (members[options.old]["datacenter"], members[options.old]["rack"])
    if typed and options.name in members:  # the command is repeated
        return typed
    raise RefusedError(
        f"there is no node {options.old!r}; the nodes are {', '.join(sorted(members))}", MISUSE
    )
