"""The tests' own module for servers (`modules/probe.c`), compiled, and what its commands tell."""

import subprocess
from pathlib import Path

from tests.needs import need

SOURCES = Path(__file__).parent / "modules"
TYPE = b"probe-num"
COMMANDS = 9
"""So many rows it has, one of them of a subcommand."""


def built(folder: Path, name: str = "probe") -> Path:
    """The module, or another one beside it, compiled into a folder."""
    source, target = SOURCES / f"{name}.c", folder / f"{name}.so"
    subprocess.run([need("cc"), "-std=gnu23", "-shared", "-fPIC", "-O1", "-o", target, source], check=True)
    return target
