"""The code of released versions, from the history of this checkout."""

import subprocess
import sys
from pathlib import Path

from trio_dynomite.testing.local import LocalNode

FIRST, SECOND, LATEST = "538522e", "6469675", "58b0701a"
_ROOT = Path(__file__).parents[1]


def check_out(commit: str, directory: Path) -> bool:
    """Put the package of a commit into `directory`. Return False if this checkout lacks the commit."""
    command = ["git", "-C", str(_ROOT), "archive", commit, "trio_dynomite"]
    archive = subprocess.run(command, capture_output=True, check=False)
    if archive.returncode:
        return False
    subprocess.run(["tar", "-x", "-C", str(directory)], input=archive.stdout, check=True)
    # Otherwise, nodes that start together would each compile all of it.
    subprocess.run([sys.executable, "-m", "compileall", "-q", str(directory)], check=True)
    return True


def run_released(node: LocalNode, directory: Path) -> None:
    """From its next start on, `node` runs the code in `directory`."""
    # Safe: else the code of the working directory would come first.
    node.variables.update(PYTHONPATH=str(directory), PYTHONSAFEPATH="1")
