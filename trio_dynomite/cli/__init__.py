"""The commands of the command line, a module each, named as it is typed, but with `_` for `-`.

A module has `SUMMARY`, a line for the list of commands; `add_arguments(parser)`; and `run(options)`, which
returns the exit code. Modules whose names begin with an underscore are what several commands share. A module
imports what it needs inside its functions, for importing takes longer than most commands.
"""

from argparse import ArgumentParser, Namespace
from importlib import import_module
from pkgutil import iter_modules
from typing import Protocol


class Command(Protocol):
    """The interface of a command's module."""

    SUMMARY: str

    def add_arguments(self, parser: ArgumentParser) -> None:
        """Add the command's arguments."""

    def run(self, options: Namespace) -> int:
        """Run the command, and return the exit code."""


def names() -> list[str]:
    """The names of all commands."""
    modules = [module.name for module in iter_modules(__path__) if not module.ispkg]
    return sorted(name.replace("_", "-") for name in modules if not name.startswith("_"))


def command(name: str) -> Command:
    """The command that is typed as `name`."""
    module: Command = import_module(f"{__name__}.{name.replace('-', '_')}")
    return module
