"""Read the YAML of a `dynomite.yml`: one name, and below it settings with a value or a list of values."""

from collections.abc import Iterator
from typing import Any

from attrs import frozen

from trio_dynomite.cli.migration.plain_text import invisible_in
from trio_dynomite.errors import MigrationError

_DEPTH_MAX = 3
_SHAPE = "not a dynomite.yml: expected one name with settings below it"


@frozen
class Pool:
    """The contents of the file."""

    name: str
    values: dict[str, str | list[str]]
    places: dict[str, str]
    """For each setting, the file and the number of its line."""


def read_pool(text: str, source: str) -> Pool:
    """Parse `text`, from the file with the name `source`. Raises MigrationError."""
    try:
        import yaml  # type: ignore[import-untyped,unused-ignore]
    except ImportError:
        raise MigrationError('dynomite.yml needs PyYAML: pip install "pyyaml>=6"') from None
    library: Any = yaml
    rows = ["" if row.lstrip(" \t").startswith("#") else row for row in text.split("\n")]
    for number, row in enumerate(rows, 1):
        if invisible := invisible_in(row.partition(" #")[0]):
            raise MigrationError(f"{source}, line {number} has {invisible}: replace it by a space")
    text = "\n".join(rows).encode(errors="surrogateescape").decode(errors="replace")
    try:
        _check(library.parse(text, Loader=library.BaseLoader), source)
        return _pool(library.compose(text, Loader=library.BaseLoader), source)
    except library.YAMLError as error:  # its message quotes the line, which may have a password
        mark = getattr(error, "problem_mark", None)
        place = f", line {mark.line + 1}, column {mark.column + 1}" if mark else ""
        raise MigrationError(
            f"{source}{place}: invalid YAML: check the indentation, quotes and colons up to here"
        ) from None


def _place(source: str, part: Any) -> str:
    return f"{source}, line {part.start_mark.line + 1}"


def _check(events: Iterator[Any], source: str) -> None:
    """Refuse what Dynomite does not read, before anything is built: aliases can multiply without limit."""
    depth = 0
    for event in events:
        place, kind = _place(source, event), type(event).__name__
        if getattr(event, "anchor", None) or getattr(event, "tag", None):
            raise MigrationError(
                f"{place}: Dynomite reads no YAML anchors, aliases or tags. Write the value out, in quotes if"
                " it begins with &, * or !."
            )
        depth += kind in ("MappingStartEvent", "SequenceStartEvent")
        depth -= kind in ("MappingEndEvent", "SequenceEndEvent")
        if depth > _DEPTH_MAX:
            raise MigrationError(f"{place}: {_SHAPE}")


def _pool(root: Any, source: str) -> Pool:
    if root is None or root.id != "mapping" or len(root.value) != 1 or root.value[0][1].id != "mapping":
        raise MigrationError(f"{source}: {_SHAPE}")
    ((name, settings),) = root.value
    pool = Pool(_scalar(name, source), {}, {})
    for key, value in settings.value:
        if (setting := _scalar(key, source)) in pool.values:
            raise MigrationError(f"{_place(source, key)} repeats the setting of {pool.places[setting]}")
        is_list = value.id == "sequence"
        pool.values[setting] = (
            [_scalar(one, source) for one in value.value] if is_list else _scalar(value, source)
        )
        pool.places[setting] = _place(source, key)
    return pool


def _scalar(node: Any, source: str) -> str:
    if node.id != "scalar":
        raise MigrationError(f"{_place(source, node)}: {_SHAPE}")
    if node.end_mark.line > node.start_mark.line:
        raise MigrationError(
            f"{_place(source, node)}: the value runs into the next line: check its indentation"
        )
    if "\N{REPLACEMENT CHARACTER}" in node.value:
        raise MigrationError(f"{_place(source, node)} is not UTF-8: save the file as UTF-8")
    return str(node.value)
