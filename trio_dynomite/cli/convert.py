"""`trio-dynomite convert FILE`: a cluster.toml made of the configuration of Dynomite or Redis."""

import json
import socket
import sys
from argparse import ArgumentParser, Namespace
from pathlib import Path

SUMMARY = "convert a dynomite.yml or redis.conf, and print the cluster.toml"
_EXAMPLE = """
Example:
  trio-dynomite convert /etc/dynomite/dynomite.yml > cluster.toml

Passwords and other secrets are not printed. They go into files in the current directory.

Exit codes: 0 done, 2 the file cannot be read or converted, or a secret cannot be written.
"""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.epilog = _EXAMPLE
    parser.add_argument(
        "file", metavar="FILE", help="a dynomite.yml, redis.conf or ACL file, or the output of CONFIG GET *"
    )
    parser.add_argument(
        "--host",
        metavar="ADDRESS",
        default=socket.gethostname(),
        help="the node's address, if FILE has none; default: this machine's name",
    )
    parser.add_argument("--json", action="store_true", help="print JSON")


def run(options: Namespace) -> int:
    """Print it; returns the exit code."""
    from trio_dynomite.cli.migration.converting import converted, write_secrets
    from trio_dynomite.errors import MigrationError

    try:
        draft = converted(Path(options.file), options.host)
        write_secrets(draft, Path())
    except MigrationError as error:
        sys.stderr.write(f"{error}\n")
        return 2
    if options.json:
        without = [{"line": line, "reason": reason} for line, reason in draft.without]
        result = {"toml": draft.text(), "without": without, "todo": draft.todo, "secrets": [*draft.files]}
        sys.stdout.write(json.dumps(result, indent=1) + "\n")
    else:
        sys.stdout.write(draft.text())
        if not sys.stdout.isatty():  # the user does not see the comments
            sys.stderr.writelines([f"To do: {step}\n" for step in [*draft.open, *draft.todo]])
    return 0
