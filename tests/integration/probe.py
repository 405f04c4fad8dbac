"""The tests' own module for servers (`modules/probe.c`), compiled, and what its commands tell."""

import subprocess
from pathlib import Path

from tests.needs import need

SOURCE = Path(__file__).parent / "modules" / "probe.c"
TYPE = b"probe-num"
COMMANDS = 9
"""So many rows it has, one of them of a subcommand."""


def built(folder: Path) -> Path:
    """The module, compiled into a folder."""
    target = folder / "probe.so"
    subprocess.run([need("cc"), "-std=gnu99", "-shared", "-fPIC", "-O1", "-o", target, SOURCE], check=True)
    return target
