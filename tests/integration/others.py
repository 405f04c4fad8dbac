"""The clients and applications of others: where `scripts/clients.sh` puts them, and how one is run."""

import os
import subprocess
from collections.abc import Mapping
from hashlib import sha1
from pathlib import Path
from shutil import which
from typing import NoReturn

import pytest

HERE = Path(__file__).parent
_PYTHON = HERE.parents[1] / ".venv-clients" / "bin" / "python"
_PROGRAMS = os.pathsep.join([str(_PYTHON.parent), os.environ.get("PATH", os.defpath)])
_BRIEF = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
"""A program in Java ends before the optimising compiler would pay."""


def command_for(script: str) -> list[str]:
    """How `script`, a path below this folder, is run: with the clients' Python, or with Node.js."""
    return [_node() if script.endswith(".mjs") else python(), str(HERE / script)]


def run(
    script: str, *arguments: str, environment: Mapping[str, str] | None = None, timeout_s: float = 60
) -> subprocess.CompletedProcess[str]:
    """Run a script to its end. Its two outputs stand in `stdout` together."""
    return subprocess.run(
        [*command_for(script), *arguments],
        cwd=(HERE / script).parent,
        env={**os.environ, **(environment or {})},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        timeout=timeout_s,
        check=False,
    )


def java(config: pytest.Config, program: str, *arguments: str, **variables: str) -> str:
    """What a program in Java prints; Maven fetches what the `pom.xml` beside it names, once."""
    if which("java") is None or which("javac") is None:
        pytest.skip("there is no JDK")
    source = HERE / program
    pom = source.with_name("pom.xml")
    assert config.cache is not None
    folder = config.cache.mkdir(f"java-{sha1(pom.read_bytes()).hexdigest()[:12]}")
    if not list(folder.glob("*.jar")):
        if which("mvn") is None:
            pytest.skip(f"there is no Maven to fetch what {program} needs")
        command = ["mvn", "-q", "-B", "-f", str(pom), "dependency:copy-dependencies"]
        options = " ".join([*_BRIEF, os.environ.get("MAVEN_OPTS", "")])
        fetched = subprocess.run(
            [*command, f"-DoutputDirectory={folder}"],
            env={**os.environ, "MAVEN_OPTS": options},
            capture_output=True,
            text=True,
        )
        if fetched.returncode:
            pytest.skip(f"Maven cannot fetch what {program} needs: {fetched.stdout[-500:]}")
    ended = subprocess.run(
        ["java", *_BRIEF, "-cp", f"{folder}/*", str(source), *arguments],
        env={**os.environ, **variables},
        capture_output=True,
        text=True,
        timeout=100,
    )
    assert not ended.returncode, ended.stderr
    return ended.stdout


def python() -> str:
    if not _PYTHON.exists():
        _missing("the clients in Python are not installed")
    return str(_PYTHON)


def _node() -> str:
    node = which("node", path=_PROGRAMS)
    if node is None or not (HERE / "node" / "node_modules" / ".installed").exists():
        _missing("the clients for Node.js are not installed")
    return node


def _missing(what: str) -> NoReturn:
    """Skip the test; where CI=true, fail."""
    advice = f"{what}: sh scripts/clients.sh"
    if os.environ.get("CI") == "true":
        pytest.fail(advice)
    pytest.skip(advice)
