"""The options that commands share, and output in the form that they select."""

import json
import os
import sys
from argparse import ArgumentParser, ArgumentTypeError, Namespace
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Any, NoReturn

from trio_dynomite.admin import words
from trio_dynomite.cli._running import CODES, WIDTH
from trio_dynomite.cli._style import Style, in_ascii

FILE = os.path.join(os.environ.get("DYNOMITE_RUN_IN", ""), "cluster.toml")
"""The default configuration. `./run` names its checkout if the caller's directory has none."""
_BARE_TERMINALS = ("linux", "dumb")
"""Their fonts lack our signs."""


def set_up(parser: ArgumentParser, epilog: str) -> None:
    """End the help with `epilog`, and allow options between the words, as in `where KEY --json FILE`."""
    parser.parse_args = parser.parse_intermixed_args  # type: ignore[method-assign]
    parser.epilog = epilog


def add(
    parser: ArgumentParser, example: str, codes: str = CODES, *, has_file: bool = True, has_at: bool = True
) -> None:
    """Add the shared options. `example` and the exit codes end the help."""
    set_up(parser, f"example:\n  {example}\n\n{codes}")
    if has_file:
        parser.add_argument(
            "file", metavar="FILE", nargs="?", default=FILE, help=f"the configuration; default: {FILE}"
        )
    if has_at:
        parser.add_argument("--at", metavar="HOST:ADMIN_PORT", help="ask this node instead of those in FILE")
        parser.add_argument("--ca", metavar="PATH", help="use TLS and trust this CA; default: the cluster's")
        parser.add_argument("--cert", metavar="PATH", help="a client certificate, with its key beside it")
        parser.add_argument(
            "--token-file",
            metavar="PATH",
            help="a file with the token; default: TRIO_DYNOMITE_ADMIN_TOKEN in the environment, then FILE",
        )
    parser.add_argument("--port", metavar="N", type=int, help="if the nodes were started with --port N")
    form = parser.add_mutually_exclusive_group()
    form.add_argument("--json", action="store_true", help="print JSON")
    form.add_argument("--plain", action="store_true", help="print tab-separated fields, as in a pipe")
    parser.add_argument(
        "--color", choices=("auto", "always", "never"), default="auto", help="default: on a terminal"
    )


def up_to(most: int) -> Callable[[str], int]:
    """Make the type of an option that takes a number from 1 to `most`."""

    def number(text: str) -> int:
        if not text.isdecimal() or not 1 <= int(text) <= most:
            raise ArgumentTypeError(f"must be from 1 to {most}, not {text!r}")
        return int(text)

    return number


def misuse_is(parser: ArgumentParser, code: int) -> None:
    """Exit with `code` instead of 2 after wrong usage or a wrong configuration."""

    def fail(message: str) -> NoReturn:
        parser.print_usage(sys.stderr)
        parser.exit(code, f"{parser.prog}: error: {message}\n")

    parser.set_defaults(misuse_code=code)
    parser.error = fail  # type: ignore[method-assign]


def is_for_people(options: Namespace) -> bool:
    """Whether a person reads the output: on a terminal, or where colours are wanted."""
    return not options.json and not options.plain and (sys.stdout.isatty() or options.color == "always")


def style(options: Namespace) -> Style:
    """The colours to use."""
    if options.color == "auto":
        return Style(
            sys.stdout.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
        )
    return Style(options.color == "always")


def width() -> int:
    """Columns for text: those of the terminal, and never more than can be read with ease."""
    try:
        return max(20, min(WIDTH, os.get_terminal_size(sys.stdout.fileno()).columns or WIDTH))
    except OSError:
        return WIDTH


def show(
    options: Namespace,
    facts: Any,
    lines: Callable[[int, Style], Iterable[str]],
    fields: Sequence[str],
    rows: Iterable[Mapping[str, Any]],
) -> None:
    """Print a result: `facts` as JSON, `lines` of a width and style for people, or `rows` for programs."""
    if options.json:
        write_json(facts)
    elif is_for_people(options):
        write(lines(width(), style(options)))
    else:
        write_table(fields, rows)


def write(lines: Iterable[str]) -> None:
    """Print lines for people."""
    text = "".join([line + "\n" for line in lines])
    sys.stdout.write(text if has_unicode() else in_ascii(text).encode("ascii", "replace").decode())


def has_unicode() -> bool:
    """Whether the terminal shows our signs."""
    is_c = os.environ.get("LC_ALL") in ("C", "POSIX")
    is_utf8 = sys.stdout.encoding.lower().replace("-", "") == "utf8"
    return is_utf8 and not is_c and os.environ.get("TERM") not in _BARE_TERMINALS


def write_table(fields: Sequence[str], rows: Iterable[Mapping[str, Any]], *, has_head: bool = True) -> None:
    """Print a line for the names of `fields` and one a row, for programs."""
    if has_head:
        sys.stdout.write("\t".join(fields) + "\n")
    for row in rows:
        sys.stdout.write("\t".join([plain(name, row.get(name)) for name in fields]) + "\n")


def plain(name: str, value: Any) -> str:
    """A value for programs: times as whole seconds, nothing for what is not known."""
    if value is None:
        return ""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, float):
        return str(int(value)) if name in ("since", "began", "time") or value.is_integer() else str(value)
    if isinstance(value, list | tuple):
        return ",".join([plain(name, each) for each in value])
    return words.clean(str(value))


def write_json(value: Any) -> None:
    """Print JSON that a person can read, too: what holds no other objects is on one line."""
    sys.stdout.write(_json(value, "") + "\n")


def _json(value: Any, indent: str) -> str:
    inner = indent + " "
    if isinstance(value, Mapping) and (not indent or _is_deep(value)):
        parts = [f"{inner}{json.dumps(key)}: {_json(each, inner)}" for key, each in value.items()]
        return "{\n" + ",\n".join(parts) + f"\n{indent}}}" if parts else "{}"
    if isinstance(value, list) and _is_deep(value):
        return "[\n" + ",\n".join([inner + _json(each, inner) for each in value]) + f"\n{indent}]"
    return json.dumps(value)


def _is_deep(value: Any) -> bool:
    inside = value.values() if isinstance(value, Mapping) else value
    return any(isinstance(each, Mapping) or (isinstance(each, list) and _is_deep(each)) for each in inside)
