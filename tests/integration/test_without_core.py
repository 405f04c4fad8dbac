"""An installation that could not compile the native core has the client, and says why it has no nodes."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import trio_dynomite

pytestmark = pytest.mark.integration
REASON = "the native core was not compiled: Python.h is missing (apt-get install python3.14-dev)"


@pytest.fixture(scope="module")
def installed(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("installed")
    left_out = shutil.ignore_patterns("*.so", "__pycache__")
    shutil.copytree(Path(trio_dynomite.__file__).parent, folder / "trio_dynomite", ignore=left_out)
    (folder / "trio_dynomite/native/missing.txt").write_text(f"{REASON}\n")
    return folder


def python(installed: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    variables = {**os.environ, "PYTHONPATH": str(installed)}
    return subprocess.run(
        [sys.executable, *arguments], cwd=installed, env=variables, capture_output=True, text=True, timeout=60
    )


@pytest.mark.parametrize(
    "words", [["cluster.toml"], ["cluster.toml", "--node", "n1"], ["proxy", "cluster.toml"]]
)
def test_node_refuses_to_start_and_names_the_missing_package(installed, words):
    nodes = [f'[[nodes]]\nname = "n{number}"\nrack = "r{number}"\n' for number in (1, 2)]
    (installed / "cluster.toml").write_text("\n".join(["[cluster]\nbase_port = 1100\n", *nodes]))

    ended = python(installed, "-m", "trio_dynomite", *words)

    assert (ended.returncode, REASON in ended.stderr, "Traceback" in ended.stderr) == (2, True, False)
    assert not (installed / "data").exists()


def test_client_writes_and_reads(installed, make_cluster):
    (node,) = make_cluster({"dc1": [1]})
    program = f"""
from trio_dynomite.client.sync import Dynomite

with Dynomite.from_url("dyno://127.0.0.1:{node.port}") as db:
    db.set("k", "v")
    print(db.get("k"))
"""
    assert python(installed, "-c", program).stdout == "b'v'\n"
