"""Sources of settings: the file, the environment and the command line. Later ones override earlier ones.

The result is one tree of tables. Values from outside the file are `Text`, which keeps the origin for error
messages.
"""

import re
import shlex
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from types import MappingProxyType
from typing import Any

import tomli

from trio_dynomite.config import environment, kinds
from trio_dynomite.config.kinds import Text
from trio_dynomite.config.text import read_text
from trio_dynomite.errors import ConfigError, ConfigProblem

NODES = "nodes"
SECRETS = ("access.", "redis.password", "peers.secret", "admin.token", "sentinel.password")
_NAMES_SECRET = re.compile(r"pass(wor)?d|requirepas|secret", re.IGNORECASE)

Place = tuple[str | int, ...]
"""The path of a value in the tree: keys and indices."""
Problem = tuple[Place, str]
"""The path of a mistake, and a description."""


def ignore(remark: str) -> None:
    """Ignore a remark."""


def read_file(path: Path, program: str = "trio-dynomite") -> dict[str, Any]:
    """Read the file. Raises ConfigError if it cannot be read or is not TOML."""
    place = ""
    try:
        return tomli.loads(read_text(path))
    except tomli.TOMLDecodeError as error:
        place = f"line {error.lineno}, column {error.colno}"
        why = f"not TOML: {error.msg}{_foreign(error.doc[error.pos : error.pos + 1])}"
    except UnicodeDecodeError as error:
        why = f"not UTF-8: {error}"
    except ValueError, RecursionError:  # both are limits of Python's
        why = "cannot be read: a number has thousands of digits, or hundreds of brackets stand in each other"
    except FileNotFoundError as error:
        why = f"cannot be read: {error.strerror}; to write one: {shlex.join([program, 'init', str(path)])}"
    except OSError as error:
        why = f"cannot be read: {error.strerror}"
    raise ConfigError(str(path), (ConfigProblem(place, why),))


def _foreign(letter: str) -> str:
    """Name a look-alike character, such as a quote or space copied from a web page."""
    if letter.isascii():
        return ""
    return f"; the character there is {letter!r}, {unicodedata.name(letter, 'which has no name')}"


def apply(
    tree: dict[str, Any],
    env: Mapping[str, str],
    overrides: Iterable[str],
    known: Mapping[str, Iterable[str]] = MappingProxyType({}),
    remark: Callable[[str], object] = ignore,
) -> list[Problem]:
    """Put the settings of `env` and `overrides` into `tree`. Returns the mistakes.

    `known` are the sections with their keys, to recognise misspelt variables. `remark` is called with
    possible mistakes."""
    problems: list[Problem] = []
    given: list[tuple[str, list[str], str]] = []
    for found in environment.read(env, known, _node_names(tree)):
        if isinstance(found, environment.Given):
            given.append((found.variable, found.names, found.value))
        elif found.is_certain:
            problems.append(((), f"{found.variable} {found.why}"))
        else:
            remark(f"{found.variable} {found.why}")
    for origin, names, value in [*given, *from_command_line(overrides, problems)]:
        problem = _put(tree, names, Text(value, origin))
        if problem is not None:
            problems.append(((), f"{origin}: {problem}"))
    return problems


def from_command_line(
    overrides: Iterable[str], problems: list[Problem]
) -> Iterator[tuple[str, list[str], str]]:
    """Origin, names and value of each `--set section.key=value`."""
    for given in overrides:
        names, equals, value = given.partition("=")
        if equals:
            yield f"--set {_shown(given)}", _split(names.strip()), value.strip()
        else:
            problems.append(((), f"--set {_shown(given)}: must be section.key=value"))


def _shown(given: str) -> str:
    """Show a `--set` in a message, without its value, which may be a password."""
    names = given.partition("=")[0].strip()
    secret = next((secret for secret in SECRETS if names.startswith(secret)), None)
    if secret is None and _NAMES_SECRET.search(names):  # a misspelt one
        secret = re.split(r"[^\w.]", names)[0]
    return given if secret is None else f"{secret}..."


def _split(names: str) -> list[str]:
    """Split `section.key` or `nodes.NAME.key`, where NAME can contain dots."""
    first, *rest = names.split(".")
    if first == NODES and len(rest) > 2:
        return [first, ".".join(rest[:-1]), rest[-1]]
    return [first, *rest]


def _put(tree: dict[str, Any], names: list[str], value: Text) -> str | None:
    """Set one value. Returns a mistake, or None."""
    match names:
        case [section, key] if section and key and section != NODES:
            table = tree.setdefault(section, {})
        case [section, name, key] if section == NODES:
            table = _node(tree, name)
            if table is None:
                return f"there is no node {name!r}{kinds.did_you_mean(name, _node_names(tree))}"
        case _:
            return "must name section and key, or nodes, a node's name and key"
    if isinstance(table, dict):  # else the file is wrong there, and says so
        table[key] = value
    return None


def _node(tree: dict[str, Any], name: str) -> dict[str, Any] | None:
    """Find the table of a node. Variables lack dots and dashes, so a similar name is second best."""
    wanted = environment.plain(name)
    similar = [table for table in node_tables(tree) if wanted == environment.plain(str(table.get("name")))]
    return min(similar, key=lambda table: table.get("name") != name, default=None)


def node_tables(tree: dict[str, Any]) -> list[dict[str, Any]]:
    """Return the `[[nodes]]` entries that are tables."""
    tables = tree.get(NODES)
    return [table for table in tables if isinstance(table, dict)] if isinstance(tables, list) else []


def _node_names(tree: dict[str, Any]) -> list[str]:
    return [str(table.get("name")) for table in node_tables(tree)]
