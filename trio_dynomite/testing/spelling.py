"""Refuse names that no node ever says. A test that expects their absence could never fail."""

from collections.abc import Iterator
from functools import cache
from importlib.resources import files
from importlib.resources.abc import Traversable


@cache
def is_in_source(name: str) -> bool:
    """Whether the package has this log event or kind of problem as a string, whole or in two parts."""
    subject, _, event = name.partition(".")
    return f'"{name}"' in _source() or (f'"{subject}.{{' in _source() and f'"{event}"' in _source())


@cache
def _source() -> str:
    return "".join(_texts(files("trio_dynomite")))


def _texts(folder: Traversable) -> Iterator[str]:
    for entry in folder.iterdir():
        if entry.is_dir():
            yield from _texts(entry)
        elif entry.name.endswith(".py"):
            yield entry.read_text(encoding="utf-8")
