"""The code of released versions, from the history of this checkout."""

import fcntl
import subprocess
from pathlib import Path

import pytest

from trio_dynomite.testing.local import LocalNode

FIRST, SECOND, THIRD, LATEST = "538522e", "6469675", "58b0701a", "8c852b09"
_ROOT = Path(__file__).parents[1]
_FOLDER = _ROOT / "build" / "released"
"""The code stays here, so that Python compiles each module of a release only once."""


def check_out(commit: str) -> Path | None:
    """The directory with the package of a commit; None if this checkout lacks the commit."""
    found = _git("rev-parse", "--verify", f"{commit}^{{commit}}")
    if found.returncode:
        return None
    directory = _FOLDER / found.stdout.decode().strip()
    with open(__file__, "rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # other workers may need the same
        if not directory.exists():
            unfinished = directory.with_suffix(".unfinished")
            unfinished.mkdir(parents=True, exist_ok=True)
            archive = _git("archive", commit, "trio_dynomite", "cluster.toml").stdout
            subprocess.run(["tar", "-x", "-C", unfinished], input=archive, check=True)
            unfinished.rename(directory)
    return directory


def _git(*words: str) -> subprocess.CompletedProcess[bytes]:
    return subprocess.run(["git", "-C", _ROOT, *words], capture_output=True, check=False)


def code_of(commit: str) -> Path:
    """The directory with the package of a release. Skips the test if there is none."""
    return check_out(commit) or pytest.skip(f"commit {commit} is not in this checkout")


def run_released(node: LocalNode, directory: Path) -> None:
    """From its next start on, `node` runs the code in `directory`."""
    # Safe: else the code of the working directory would come first.
    node.variables.update(PYTHONPATH=str(directory), PYTHONSAFEPATH="1")
