"""The command that started this program, for use in advice."""

import os
import shlex
import shutil
import sys
from pathlib import Path

_RUN_AS = "DYNOMITE_RUN_AS"
"""Where a script that starts this program says its own name."""


def as_typed(command: str) -> str:
    """A suggested command, with the script that started this program: its users lack `trio-dynomite`."""
    program, _, words = command.partition(" ")
    return f"{typed()} {words}" if program == "trio-dynomite" and os.environ.get(_RUN_AS) else command


def typed() -> str:
    """`./run`, `trio-dynomite`, or `python -m trio_dynomite`."""
    if script := os.environ.get(_RUN_AS):
        return shlex.quote(script)
    started = Path(sys.argv[0])
    if started.name == "__main__.py":
        return f"{shlex.quote(sys.orig_argv[0])} -m {__package__.partition('.')[0]}"
    found = shutil.which(started.name)
    return started.name if found and Path(found).samefile(started) else shlex.quote(sys.argv[0])
