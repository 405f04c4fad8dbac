"""Programs that only some tests need. Under `./test`, the first test that needs one installs it.

A test calls `need("memcached")`, or has the mark `needs("memcached")`.
"""

import fcntl
import os
import subprocess
import sys
from functools import cache
from pathlib import Path
from shutil import which
from typing import NoReturn

import pytest

from tests import journal, time_limit

_ROOT = Path(__file__).parents[1]
_ENVIRONMENT = {**os.environ}
"""Before a test changes it."""
_DEBIAN = {
    "buildah": "buildah",
    "cc": "gcc libc6-dev",
    "chromium": "chromium",
    "curl": "curl",
    "faketime": "faketime",
    "ip": "iproute2",
    "javac": "default-jdk-headless",
    "memcached": "memcached",
    "mvn": "maven",
    "openssl": "openssl",
    "redis-cli": "redis-tools",
    "redis-server": "redis-server",
    "sidekiq": "ruby-sidekiq",
}
_DEBIAN_LIBRARIES = {
    "laravel": (
        "/usr/share/php/Illuminate/Queue/autoload.php",
        "php-cli php-redis php-illuminate-cache php-illuminate-queue php-illuminate-redis",
    ),
    "rails": ("/var/lib/dpkg/info/ruby-activesupport.list", "ruby-activesupport ruby-redis"),
}
"""Those without a program of their own: one of their files, and their packages."""
_NEEDS = {
    **{name: (name, f"sh scripts/debian.sh {name} {packages}") for name, packages in _DEBIAN.items()},
    **{
        name: (file, f"test -e {file} || sh scripts/debian.sh {name}-libraries {packages}")
        for name, (file, packages) in _DEBIAN_LIBRARIES.items()
    },
    "base-image": (".servers/base-image/installed", "sh scripts/base_image.sh"),
    "etcd": (".servers/etcd/bin/etcd", "sh scripts/conda.sh etcd etcd=3.4"),
    "kube-apiserver": (
        ".servers/kubernetes/bin/kube-apiserver",
        "sh scripts/conda.sh kubernetes kubernetes-server=1.34",
    ),
    "minio": (".servers/minio/bin/minio", "sh scripts/conda.sh minio minio-server=2025.01.20.14.49.07"),
    "helm": (".servers/helm/bin/helm", "sh scripts/conda.sh helm kubernetes-helm=4.2"),
    "rclone": (".servers/rclone/bin/rclone", "sh scripts/conda.sh rclone rclone"),
    "redis8": (".servers/redis-server/bin/redis-server", "sh scripts/servers.sh"),
    "valkey-server": (".servers/valkey-server/bin/valkey-server", "sh scripts/servers.sh"),
    "playwright": (".venv/bin/playwright", "sh scripts/group.sh browser"),
    "zensical": (".venv/bin/zensical", "sh scripts/group.sh site"),
    "python-clients": (".venv-clients/bin/python", "VENV=.venv-clients sh scripts/venv.sh clients"),
    "langgraph": (".venv-langgraph/bin/python", "VENV=.venv-langgraph sh scripts/venv.sh langgraph"),
    "node-clients": ("tests/integration/node/node_modules/.installed", "sh scripts/node.sh"),
}
"""Where each program is, and the command that installs it. That does nothing if all is up to date."""
_SMALL = (
    "cc",
    "curl",
    "faketime",
    "ip",
    "openssl",
    "redis-cli",
    "redis-server",
    "memcached",
    "python-clients",
    "zensical",
)
LARGE = [name for name in _NEEDS if name not in _SMALL]
"""Only tests with the mark `thorough` may need these, so the short run does not install them."""
INSTALL, EVERYTHING, SMALL_ONLY = "INSTALL_NEEDS", "1", "small"
"""The variable that lets tests install programs, and its values."""


def need(name: str) -> str:
    """The path of a program, without which the test cannot run."""
    if name in LARGE and _ENVIRONMENT.get(INSTALL) == SMALL_ONLY:
        pytest.fail(f"the short run does not install {name}: give this test the mark thorough")
    return _found(name) or missing(f"{name} is not installed: {_NEEDS[name][1]}")


def is_in_ci() -> bool:
    return _ENVIRONMENT.get("CI") == "true"


def missing(reason: str) -> NoReturn:
    """Skip the test, which pytest's summary tells. In continuous integration, fail."""
    if is_in_ci():
        pytest.fail(reason)
    pytest.skip(reason)


@cache
def _found(name: str) -> str | None:
    if _ENVIRONMENT.get(INSTALL) in (EVERYTHING, SMALL_ONLY) and not _install(name):
        return None
    return _path(name)


def _path(name: str) -> str | None:
    place = _NEEDS[name][0]
    if "/" in place:
        return str(_ROOT / place) if (_ROOT / place).exists() else None
    return which(place, path=_ENVIRONMENT.get("PATH"))


def _install(name: str) -> bool:
    with open(__file__, "rb") as lock, time_limit.lifted():
        fcntl.flock(lock, fcntl.LOCK_EX)  # workers may need the same, and apt runs only once at a time
        command, was_there = _NEEDS[name][1], _path(name)
        pipes = {"stdin": subprocess.DEVNULL, "stderr": subprocess.PIPE}
        done = subprocess.run(command, shell=True, cwd=_ROOT, env=_ENVIRONMENT, **pipes)
        sys.stderr.write(done.stderr.decode(errors="replace"))
        # pytest captures what the command says, so the last lines of the run tell it.
        if done.returncode == 0 and (not was_there or b"Installing" in done.stderr):
            journal.write(journal.Entry("", f"{name}: {command}", journal.INSTALLED))
        return done.returncode == 0
