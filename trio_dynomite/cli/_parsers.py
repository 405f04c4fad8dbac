"""The argument parsers of the program and of each command."""

import argparse
import os
from collections.abc import Sequence
from typing import NoReturn

from trio_dynomite import __version__, cli
from trio_dynomite.cli._options import FILE
from trio_dynomite.wording import hide_logins

PROGRAM = "trio-dynomite"
LEVELS = ("debug", "info", "warning", "error")
"""The log levels."""
PROXY_PORT = 6379
CHECK, PROXY, RESTORE, RUN = "check", "proxy", "restore", "run"
_UNKNOWN = "unrecognized arguments: "
_OWN = {
    RUN: "start the nodes of this machine, as without a command",
    CHECK: "validate FILE, and print the ring and each node's share",
    PROXY: "serve a cluster at one local address, which hides the failure of any node",
    RESTORE: "load a backup into the running cluster, or into a stopped node",
}
"""The commands that are no modules of their own."""


def summaries() -> dict[str, str]:
    """Every command, with a line about it."""
    own = {name: text for name, text in _OWN.items() if name not in cli.names()}
    return dict(sorted({**own, **{name: cli.command(name).SUMMARY for name in cli.names()}}.items()))


def parser_of(name: str) -> argparse.ArgumentParser:
    """The parser of a command; "": of the program without one."""
    if name in cli.names():
        command = cli.command(name)
        parser = _parser(f"{PROGRAM} {name}", command.SUMMARY)
        command.add_arguments(parser)
        return parser
    if name == CHECK:
        parser = _parser(f"{PROGRAM} {name}", _OWN[name])
        _add_common(parser)
        return parser
    if name == PROXY:
        return _proxy_parser()
    return _restore_parser() if name == RESTORE else _main_parser(name)


def parse(argv: Sequence[str]) -> argparse.Namespace:
    """Parse the arguments. Raises SystemExit after `--help`, `--version` and wrong usage."""
    command = argv[0] if argv and argv[0] in _OWN else ""
    parser = parser_of(command)
    options = parser.parse_args(argv[1:] if command else argv)
    options.command = command
    if command == RESTORE and options.node is not None and (options.replace or options.json):
        parser.error("--replace and --json need --cluster")
    if not command and not os.path.exists(options.file):
        from trio_dynomite.config.kinds import did_you_mean

        if hint := did_you_mean(options.file, summaries()):
            parser.error(f"there is no command {options.file!r}, and no such file{hint}")
    return options


class _Discreet(argparse.ArgumentParser):
    """A parser whose errors repeat no password."""

    def error(self, message: str) -> NoReturn:
        """Print the usage and the message, and exit. It names unknown options without their values."""
        if message.startswith(_UNKNOWN):
            words = message.removeprefix(_UNKNOWN).split()
            options = [
                word.partition("=")[0] if word[:2] == "--" else word[:2] for word in words if word[0] == "-"
            ]
            message = _UNKNOWN + " ".join(options or words)
        super().error(hide_logins(message))


class _Parser(_Discreet):
    """The main parser. It imports the commands only for its help, so that nodes start quickly."""

    def format_help(self) -> str:
        """Add the list of commands to the help."""
        text = "\n".join([f"  {command:<12} {about}" for command, about in summaries().items()])
        self.epilog = (
            f"commands:\n{text}\n\n{PROGRAM} COMMAND --help describes each command.\n"
            "Exit codes: 0 clean stop, 1 a node failed, 2 wrong configuration or usage, 3 a full disk."
        )
        return super().format_help()


def _parser(
    program: str, about: str, made_by: type[argparse.ArgumentParser] = _Discreet
) -> argparse.ArgumentParser:
    return made_by(
        prog=program,
        description=about[:1].upper() + about[1:],
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )


def _main_parser(name: str) -> argparse.ArgumentParser:
    parser = _parser(
        f"{PROGRAM} {name}".strip(),
        "Start the nodes in FILE that belong on this machine, and keep them running.",
        _Parser,
    )
    _add_common(parser)
    parser.add_argument("--node", metavar="NAME", help="run only this node, in the foreground")
    parser.add_argument(
        "-v",
        "--verbose",
        action="store_const",
        const="info",
        dest="log_level",
        help="show the whole log on a terminal, too",
    )
    parser.add_argument(
        "--log-level", choices=LEVELS, help="default: warning on a terminal, info elsewhere and with --node"
    )
    parser.add_argument("--version", action="version", version=f"{PROGRAM} {__version__}")
    parser.add_argument("--ask-for-share", action="store_true", help=argparse.SUPPRESS)
    parser.add_argument("--ready-fd", type=int, help=argparse.SUPPRESS)
    parser.add_argument("--parent-fd", type=int, help=argparse.SUPPRESS)
    return parser


def _restore_parser() -> argparse.ArgumentParser:
    parser = _parser(f"{PROGRAM} {RESTORE}", _OWN[RESTORE])
    _add_common(parser)
    which = parser.add_mutually_exclusive_group(required=True).add_argument
    which("--cluster", action="store_true", help="the running cluster; FILE may be HOST:PORT of a node")
    which("--node", metavar="NAME", help="a stopped node with RocksDB, from a backup on its machine")
    parser.add_argument(
        "--from",
        dest="source",
        metavar="SOURCE",
        help="a destination, or one backup in it; default: the newest at backup.destination, or of NAME",
    )
    how = parser.add_mutually_exclusive_group().add_argument
    how("--replace", action="store_true", help="with --cluster: first delete its keys, functions and indexes")
    how(
        "--keys",
        metavar="PATTERN",
        action="append",
        help="with --cluster: replace only the keys that match, as in KEYS; can be repeated",
    )
    parser.add_argument("--db", type=int, metavar="NUMBER", help="with --keys: their database; default: 0")
    parser.add_argument("--json", action="store_true", help="with --cluster: print JSON")
    parser.epilog = (
        f"example:\n  {PROGRAM} restore --cluster --from s3://bucket/folder\n\n"
        "Exit codes: 0 done, 1 some keys were refused or differ, 2 wrong usage, or the backup or the\n"
        "cluster cannot be used, 130 interrupted."
    )
    return parser


def _proxy_parser() -> argparse.ArgumentParser:
    def port(text: str) -> int:
        if not 0 < int(text) < 1 << 16:
            raise ValueError(text)
        return int(text)

    parser = _parser(f"{PROGRAM} {PROXY}", _OWN[PROXY])
    add = parser.add_argument
    add("file", metavar="FILE", nargs="?", help=f"the cluster's file; default without --seeds: {FILE}")
    add(
        "--port",
        metavar="N",
        type=port,
        help=f"for clients, on 127.0.0.1; default without --socket: {PROXY_PORT}",
    )
    add("--socket", metavar="PATH", default="", help="serve clients at this Unix socket")
    add("--admin-port", metavar="N", type=port, default=0, help="serve /livez, /readyz and /metrics")
    add("--seeds", metavar="HOST:PEER_PORT,...", help="find the cluster at these nodes")
    add("--secret-file", metavar="PATH", help="a file with peers.secret")
    add("--datacenter", help="where the proxy is; needed if the cluster has several")
    add("--rack", default="", help="read from this rack if possible; default: from the primary")
    add("--set", metavar="SECTION.KEY=VALUE", action="append", default=[], help="change one setting")
    add("--log-level", choices=LEVELS, default="info")
    parser.epilog = (
        f"examples:\n  {PROGRAM} proxy cluster.toml --port 6379\n"
        f"  {PROGRAM} proxy --seeds 10.0.0.1:7101,10.0.0.2:7101 --secret-file cluster.secret\n\n"
        "Exit codes: 0 clean stop, 1 it failed, 2 wrong usage, or the cluster refuses it."
    )
    return parser


def _add_common(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("file", metavar="FILE", nargs="?", default=FILE, help=f"default: {FILE}")
    parser.add_argument(
        "--set",
        metavar="SECTION.KEY=VALUE",
        action="append",
        default=[],
        help="change one setting (nodes.NAME.KEY=VALUE for a node's); may be repeated",
    )
    parser.add_argument(
        "--port",
        metavar="N",
        type=int,
        help="give all nodes ports from N upwards instead of those in FILE",
    )
