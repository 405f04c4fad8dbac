"""Nodes at addresses that are not loopback, in a network that only the test has."""

import ctypes
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from tests.needs import missing, need
from trio_dynomite.testing.local import PATIENCE_S, environment, wait_until

HOSTS = tuple([f"10.78.0.{number}" for number in (1, 2, 3, 4)])
"""A connection to one of them also comes from it, so a node takes it for one of another machine."""
PORT = 7100
_NEW_NETWORK = 0x40000000


class Machines:
    """Runs the program in the working directory, which all machines share."""

    def __init__(self) -> None:
        self.running: dict[str, subprocess.Popen[bytes]] = {}

    def run(self, *words: str, code: Path | None = None) -> subprocess.CompletedProcess[str]:
        """Run a command to its end. `code` is the directory of a release."""
        return subprocess.run(
            _command(words), env=_variables(code), capture_output=True, text=True, timeout=2 * PATIENCE_S
        )

    def output(self, *words: str, code: Path | None = None) -> str:
        """The output of a command that must succeed."""
        done = self.run(*words, code=code)
        assert done.returncode == 0, f"{words}\n{done.stdout}{done.stderr}"
        return done.stdout

    def launch(self, name: str, *words: str, code: Path | None = None) -> None:
        """Start a process; without words, that of a node in `cluster.toml`."""
        with open(f"{name}.log", "wb") as log:
            command = _command(words or ("cluster.toml", "--node", name))
            self.running[name] = subprocess.Popen(command, env=_variables(code), stdout=log, stderr=log)

    def wait_ready(self, name: str) -> None:
        """Wait until a process serves clients."""
        log, process = Path(f"{name}.log"), self.running[name]
        wait_until(lambda: " ready " in log.read_text() or process.poll() is not None, f"{name} is ready")
        assert process.poll() is None, log.read_text()

    def start(self, *names: str, code: Path | None = None) -> None:
        """Start nodes together, and wait for them."""
        for name in names:
            self.launch(name, code=code)
        for name in names:
            self.wait_ready(name)

    def stop(self, *names: str) -> None:
        """Stop processes in order."""
        for name in names:
            self.running[name].send_signal(signal.SIGTERM)
        for name in names:
            self.running.pop(name).wait(PATIENCE_S)
            assert "Traceback" not in Path(f"{name}.log").read_text()

    def end(self) -> None:
        """Kill what still runs."""
        for process in self.running.values():
            process.kill()
            process.wait()


@contextmanager
def machines() -> Iterator[Machines]:
    """Move this thread, and so what it starts, into a new network with `HOSTS`."""
    ip, system = need("ip"), ctypes.CDLL(None, use_errno=True)
    with ExitStack() as stack:
        former = stack.enter_context(open("/proc/thread-self/ns/net", "rb"))
        if system.unshare(_NEW_NETWORK):
            missing(f"no network namespaces here: {os.strerror(ctypes.get_errno())}")
        stack.callback(system.setns, former.fileno(), 0)
        commands = ["link set lo up", *[f"address add {host}/32 dev lo" for host in HOSTS]]
        subprocess.run([ip, "-batch", "-"], input="\n".join(commands), text=True, check=True)
        found = Machines()
        stack.callback(found.end)
        yield found


def client(host: str, port: int = PORT, *, ca: str | None = "ca.pem") -> redis.Redis:
    """A client with the password, which verifies the certificate; without `ca`, it uses plain text."""
    tls: dict[str, Any] = {"ssl": True, "ssl_ca_certs": ca, "ssl_check_hostname": True} if ca else {}
    return redis.Redis(host, port, password=password(), retry=Retry(NoBackoff(), 0), **tls)


def password() -> str:
    """That of `init`."""
    return Path("cluster.password").read_text().strip()


def plain_answer(host: str, port: int, request: bytes) -> bytes:
    """The first line that a port answers in plain text."""
    with socket.create_connection((host, port), PATIENCE_S) as wire, wire.makefile("rb") as lines:
        wire.sendall(request)
        return lines.readline()


def _command(words: tuple[str, ...]) -> list[str]:
    return [sys.executable, "-m", "trio_dynomite", *words]


def _variables(code: Path | None) -> dict[str, str]:
    return environment({"PYTHONPATH": str(code), "PYTHONSAFEPATH": "1"} if code else {})
