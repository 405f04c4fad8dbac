"""Real nodes that run the files of `init --for`, unchanged."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.integration import forking
from tests.released import run_released
from trio_dynomite import config
from trio_dynomite.testing.local import LocalNode, environment, held_ports, wait_stable, wait_until

_PORTS_OF_NODE = 10


class Setup:
    """The nodes of the `cluster.toml` in the working directory, where they also keep their data."""

    def __init__(self, parent_fd: int) -> None:
        self._parent_fd = parent_fd
        self.nodes = self._nodes_of("cluster.toml")

    def _nodes_of(self, file: str) -> list[LocalNode]:
        return [
            LocalNode(
                one.name,
                *one.place,
                one.client_port,
                one.peer_port,
                one.admin_port,
                Path.cwd(),
                self._parent_fd,
            )
            for one in config.load(file, {}).nodes
        ]

    def run(self, *words: str | Path | int) -> str:
        """The output of a command of `trio-dynomite`, which must succeed."""
        done = forking.run(*map(str, words))
        assert done.returncode == 0, f"{words}\n{done.stdout}{done.stderr}"
        return done.stdout

    def start(self) -> None:
        """Start the nodes that do not run, and wait until the cluster is at rest."""
        for node in self.nodes:
            if not node.is_running:
                node.start()
        for node in self.nodes:
            node.wait_ready()
        wait_stable(self.nodes)

    def join(self, rack: str) -> LocalNode:
        """Add a node to a rack, and wait until it has its slots."""
        first, name = self.nodes[0], f"node{len(self.nodes) + 1}"
        port = first.port + _PORTS_OF_NODE * len(self.nodes)
        seed = f"{first.host}:{first.peer_port}"
        self.run("join", seed, "--rack", rack, "--name", name, "--base-port", port, "--no-start")
        (node,) = self._nodes_of(f"{name}.toml")
        assert node.port == port, "no other port is held"
        self.nodes.append(node)
        node.start()
        node.wait_ready()
        wait_until(lambda: name in self.run("rebalance", "--wait"), f"{name} has its slots")
        wait_stable(self.nodes)
        return node


@contextmanager
def started(purpose: str, released: Path | None = None) -> Iterator[Setup]:
    """Run `init --for` in the working directory, and start its nodes; both with the code in `released`."""
    reading, writing = os.pipe()
    with held_ports(4 * _PORTS_OF_NODE) as ports, open(reading), open(writing, "w"):
        init = ["init", "--for", purpose, "--port", str(ports[0])]
        if released is None:
            forking.run(*init).check_returncode()
        else:
            variables = os.environ | {"PYTHONPATH": str(released)}
            subprocess.run([sys.executable, "-m", "trio_dynomite", *init], env=variables, check=True)
        setup = Setup(reading)
        try:
            for node in setup.nodes if released else ():
                run_released(node, released)
            setup.start()
            yield setup
        finally:
            for node in setup.nodes:
                node.end()


@contextmanager
def proxy(*options: str) -> Iterator[LocalNode]:
    """Run `trio-dynomite proxy` in the working directory."""
    with held_ports(2) as (port, admin_port):
        found = LocalNode(f"proxy{port}", "", "", port, 0, admin_port, Path.cwd(), -1)
        command = [sys.executable, "-m", "trio_dynomite", "proxy", *options]
        command += ["--port", str(port), "--admin-port", str(admin_port)]
        with found.log_path.open("ab") as log:
            found.process = subprocess.Popen(command, stdout=log, stderr=log, env=environment({}))
        try:
            wait_until(lambda: " ready " in found.log_text() or not found.is_running, "the proxy is ready")
            assert found.is_running, found.log_text()
            yield found
        finally:
            found.end()
        assert "Traceback" not in found.log_text()
