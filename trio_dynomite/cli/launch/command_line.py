"""Run what the command line asks for.

trio-dynomite [cluster.toml]                the nodes of this machine, supervised
trio-dynomite [cluster.toml] --node NAME    only that node, in the foreground
trio-dynomite COMMAND …                     one of the commands that --help lists
"""

from collections.abc import Sequence

from trio_dynomite import cli
from trio_dynomite.cli import _parsers, _running


def run(argv: Sequence[str]) -> int:
    """Run the command line, and return the exit code."""
    if argv and argv[0] in cli.names():
        return _run_command(argv[0], argv[1:])
    options = _parsers.parse(argv)
    options.typed = tuple(argv)
    from trio_dynomite.cli.launch import commands  # imported here, so that --version and --help are fast

    return commands.run(options)


def _run_command(name: str, argv: Sequence[str]) -> int:
    options = _parsers.parser_of(name).parse_args(argv)
    return _running.carry_out(cli.command(name).run, options)
