"""`trio-dynomite config`: the settings in force, and where each came from."""

import os
from argparse import ArgumentParser, Namespace
from collections.abc import Iterator, Sequence
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, get_args

from trio_dynomite.admin import words
from trio_dynomite.cli import _options
from trio_dynomite.cli._lines import Cell, Column, table
from trio_dynomite.cli._running import DONE, MISUSE, RefusedError
from trio_dynomite.cli._style import Style
from trio_dynomite.wording import hide_logins

SUMMARY = "show the effective settings, and where each came from"

FIELDS = ("setting", "value", "from")
DEFAULT = "default"
SECRET = "(secret)"
_SECTION_OF_NODES = "nodes"
_UNITS: dict[str, dict[str, float]] = {
    "duration": {"d": 86400, "h": 3600, "m": 60, "s": 1, "ms": 0.001},
    "size": {"gb": 2**30, "mb": 2**20, "kb": 2**10},
}


class Setting(NamedTuple):
    """A setting in force."""

    name: str
    """As `--set` takes it: `limits.clients`, `nodes.node1.host`."""
    value: Any
    """Seconds, bytes, numbers and texts; a secret is never in it."""
    shown: str
    """As the file would have it."""
    origin: str
    is_changed: bool
    """Whether it differs from the default."""


def add_arguments(parser: ArgumentParser) -> None:
    """Add the command's arguments."""
    parser.usage = "%(prog)s [KEY] [FILE] [options]"
    parser.add_argument(
        "words",
        metavar="KEY",
        nargs="*",
        help="only this setting or section: limits.clients, limits, nodes.node1",
    )
    _options.add(parser, "trio-dynomite config limits", has_file=False, has_at=False)
    parser.add_argument(
        "--set",
        metavar="SECTION.KEY=VALUE",
        action="append",
        default=[],
        help="as when the nodes were started",
    )


def run(options: Namespace) -> int:
    """Run the command, and return the exit code."""
    key, path = parse(options.words)
    found = chosen(list(in_force(path, options.set, options.port)), key)
    facts = [{"setting": each.name, "value": each.value, "from": each.origin} for each in found]
    _options.show(options, {"file": path, "settings": facts}, partial(lines, found), FIELDS, facts)
    return DONE


def parse(typed: Sequence[str]) -> tuple[str, str]:
    """The setting and the file in `KEY FILE`; either may be missing. Raises RefusedError."""
    if len(typed) > 2:
        raise RefusedError(f"config {' '.join(typed)}: must be config [KEY] [FILE]", MISUSE)
    if len(typed) == 1 and (typed[0].endswith(".toml") or os.path.exists(typed[0])):
        return "", typed[0]
    key, path = [*typed, "", ""][:2]
    return key, path or _options.FILE


def chosen(settings: list[Setting], key: str) -> list[Setting]:
    """Those that `key` names: one, or a section. Raises RefusedError when there is none."""
    found = [each for each in settings if not key or each.name == key or each.name.startswith(key + ".")]
    if found:
        return found
    from trio_dynomite.config.kinds import did_you_mean

    sections = {each.name.rpartition(".")[0] for each in settings}
    hint = did_you_mean(key, [*(each.name for each in settings), *sections])
    raise RefusedError(f"there is no setting {key!r}{hint or '; without a KEY, all are listed'}", MISUSE)


def in_force(path: str, overrides: Sequence[str], base_port: int | None = None) -> Iterator[Setting]:
    """Every setting, in the order of the file. Raises RefusedError when it has mistakes."""
    from trio_dynomite.cli._nodes import settings
    from trio_dynomite.config import ports, processes, sources
    from trio_dynomite.config.load import KEYS

    found = settings(path, overrides, base_port)
    tree = sources.read_file(Path(path))
    sources.apply(tree, os.environ, overrides, KEYS)
    processes.multiply(tree, [])
    given_ports = [set() if base_port else set(table) for table in tree[_SECTION_OF_NODES]]
    ports.fill(tree, base_port)
    filler = f"--port {base_port}" if base_port else "cluster.base_port"
    for section in KEYS:
        if section != _SECTION_OF_NODES:
            yield from _of_table(section, getattr(found, section), tree.get(section, {}), path)
    for node, given, own in zip(found.nodes, tree[_SECTION_OF_NODES], given_ports, strict=True):
        for each in _of_table(f"{_SECTION_OF_NODES}.{node.name}", node, given, path):
            key = each.name.rpartition(".")[2]
            is_filled = each.origin == path and key in ports.OFFSETS and key not in own
            yield each._replace(origin=filler) if is_filled else each


def _of_table(name: str, section: Any, given: dict[str, Any], path: str) -> Iterator[Setting]:
    import attrs

    for field in attrs.fields(type(section)):
        value, origin = getattr(section, field.name), DEFAULT
        if field.name in given:
            origin = getattr(given[field.name], "origin", path)
        if not field.repr:
            plain = shown = None if value is None else SECRET
        else:
            plain, shown = _plain(value), _shown(value, _kind(field.type))
        is_changed = value != (None if field.default is attrs.NOTHING else field.default)
        yield Setting(f"{name}.{field.name}", plain, shown or "", origin, is_changed)


def _kind(annotation: Any) -> str:
    """The key of `_UNITS` in an annotation of `trio_dynomite.config.kinds`, or ""."""
    if said := getattr(annotation, "__metadata__", ()):
        return str(said[1]) if len(said) > 1 else ""
    return next(filter(None, map(_kind, get_args(annotation))), "")


def _plain(value: Any) -> Any:
    """A value that JSON has."""
    import attrs

    from trio_dynomite.model import Level

    if isinstance(value, Level):
        return value.name
    if isinstance(value, tuple):
        return [_plain(each) for each in value]
    if isinstance(value, str):
        return hide_logins(value, SECRET)
    if attrs.has(type(value)):
        fields = [field for field in attrs.fields(type(value)) if field.repr]
        return {field.name: _plain(getattr(value, field.name)) for field in fields}
    return value


def _shown(value: Any, kind: str) -> str:
    """A value as a person writes it."""
    plain = _plain(value)
    if plain is None:
        return ""
    if isinstance(plain, bool):
        return str(plain).lower()
    if isinstance(plain, int | float):
        return _in_units(plain, _UNITS.get(kind, {}))
    if isinstance(plain, list):
        return ", ".join(
            [str(each["name"]) if isinstance(each, dict) and "name" in each else str(each) for each in plain]
        )
    if isinstance(plain, dict):
        return ", ".join([f"{name} {each}" for name, each in plain.items() if each not in (None, "", [])])
    return str(plain)


def _in_units(number: float, units: dict[str, float]) -> str:
    """In the largest unit in which it is a whole number."""
    for name, unit in units.items():
        if number and round(number / unit, 6) % 1 == 0:
            return f"{round(number / unit)}{name}"
    return str(number) if number else "0"


def lines(found: Sequence[Setting], width: int, style: Style) -> list[str]:
    """A table; what is not the default stands out."""
    columns = [Column("", 1), Column("setting"), Column("value"), Column("from", rank=1)]
    cells = []
    for each in found:
        value = Cell(words.clean(each.shown) or words.UNKNOWN, "bold" if each.is_changed else "")
        cells.append([Cell(""), Cell(each.name), value, Cell(each.origin, "dim")])
    return table(columns, cells, width, style)
