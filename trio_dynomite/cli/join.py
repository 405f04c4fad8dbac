"""`trio-dynomite join SEED --rack RACK`: start a new node, which takes its share of a running cluster."""

from argparse import ArgumentParser, Namespace

from trio_dynomite.cli import _joining

SUMMARY = "start a new node here, which takes its share of a running cluster"


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.add_argument("seed", metavar="SEED", help="HOST:PEER_PORT of any node")
    parser.add_argument("--rack", required=True, help="a new one adds a replica")
    parser.add_argument("--datacenter", help="default: that of the file's nodes")
    parser.add_argument(
        "--weight", metavar="N", type=int, default=1, help="relative to its rack's other nodes"
    )
    _joining.add_arguments(parser, "trio-dynomite join 10.0.0.1:7101 --rack rack2")


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    place = _joining.datacenter(options), options.rack
    return _joining.run(options, place, {"joins": True, "weight": options.weight})
