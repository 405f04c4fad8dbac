"""The code of released versions, from the history of this checkout."""

import fcntl
import subprocess
from pathlib import Path

from tests import needs, time_limit
from trio_dynomite.testing.local import LocalNode

FIRST, SECOND, THIRD, FOURTH, LATEST = "538522e", "6469675", "58b0701a", "8c852b09", "5cdf5cdb"
_ROOT = Path(__file__).parents[1]
_FOLDER = _ROOT / "build" / "released"
"""The code stays here, so that Python compiles each module of a release only once."""
_PIDFDS = Path(__file__).with_name("pidfds")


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
    """The directory with the package of a release. Without it, the test cannot run."""
    if needs.is_in_ci() and not check_out(commit):  # whose clones are often shallow
        with open(__file__, "rb") as lock, time_limit.lifted():
            fcntl.flock(lock, fcntl.LOCK_EX)
            _git("fetch", "--unshallow")
    return check_out(commit) or needs.missing(f"commit {commit} is not in this clone: git fetch --unshallow")


def chart_of(commit: str, folder: Path) -> Path:
    """The Helm chart of a release, unpacked into `folder`. Without it, the test cannot run."""
    code_of(commit)
    chart = "deploy/helm/trio-dynomite"
    subprocess.run(["tar", "-x", "-C", folder], input=_git("archive", commit, chart).stdout, check=True)
    return folder / chart


def run_released(node: LocalNode, directory: Path) -> None:
    """From its next start on, `node` runs the code in `directory`."""
    # Safe: else the code of the working directory would come first.
    node.variables.update(PYTHONPATH=f"{directory}:{_PIDFDS}", PYTHONSAFEPATH="1")
