"""Run a cluster of real processes on this machine, for tests, examples and experiments.

    with LocalCluster({"dc1": [1, 1, 1]}) as cluster:
        cluster["node1"].port      # any Redis client can connect
        cluster["node1"].kill()

Each node is `python -m trio_dynomite` on free ports of 127.0.0.1, with its log in a file. The cluster holds
these ports until it ends. Nodes stop when this process ends for any reason: they watch a pipe that it holds
open.
"""

import os
import random
import select
import signal
import socket
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import cache
from itertools import cycle, islice
from pathlib import Path
from typing import Any, Protocol

import hiredis
from attrs import define, field

from trio_dynomite.config.nodes import ABOVE
from trio_dynomite.errors import DynomiteError
from trio_dynomite.testing.processes import freeze

HOST = "127.0.0.1"
POLL_S = 0.02
PATIENCE_S = 60.0
"""How long to wait for what is sure to happen. It only ends a hang, and must suffice on a busy machine."""
PORTS = range(10_000, 10_000 + ABOVE)
"""The ports for nodes. These and the shard ports above them are below the range for outgoing connections."""
_LOG_TAIL = 4000
Sections = Mapping[str, Mapping[str, object]]


def wait_until(happened: Callable[[], object], what: str, *, timeout_s: float = PATIENCE_S) -> None:
    """Wait until `happened` returns true. Raises TimeoutError with the text `what`."""
    deadline = time.monotonic() + timeout_s
    while not happened():
        if time.monotonic() > deadline:
            raise TimeoutError(f"not within {timeout_s:g} s: {what}")
        time.sleep(POLL_S)


class Process(Protocol):
    """The part of `subprocess.Popen` that nodes use."""

    @property
    def pid(self) -> int:
        """The process id."""
        ...

    def poll(self) -> int | None:
        """The exit code, or None while the process runs."""
        ...

    def wait(self, timeout: float | None = None) -> int:
        """Wait for the end of the process, and return its exit code."""
        ...

    def send_signal(self, signum: int, /) -> None:
        """Send a signal, unless the process has ended."""
        ...


def environment(variables: Mapping[str, str]) -> dict[str, str]:
    """The environment of a node, which finds this package wherever it runs."""
    path = os.pathsep.join([str(Path(__file__).parents[2]), *filter(None, [os.environ.get("PYTHONPATH")])])
    return {**os.environ, "PYTHONPATH": path, **variables}


def launch(command: Sequence[str], variables: Mapping[str, str], log: int, fds: Sequence[int]) -> Process:
    """Start a process with its own process group, which writes to `log` and inherits `fds`."""
    return subprocess.Popen(
        command,
        stdin=subprocess.DEVNULL,
        stdout=log,
        stderr=subprocess.STDOUT,
        pass_fds=fds,
        env=environment(variables),
        process_group=0,
    )


LAUNCH: Callable[[Sequence[str], Mapping[str, str], int, Sequence[int]], Process] = launch
"""Starts the processes of nodes. Tests may have a quicker way."""


@define(eq=False)
class LocalNode:
    """A node: a process that can be started, stopped, killed and paused."""

    name: str
    datacenter: str
    rack: str
    port: int
    """The port for clients."""
    peer_port: int
    admin_port: int
    directory: Path
    """Contains `cluster.toml` and the node's log."""
    parent_fd: int
    process: Process | None = None
    host: str = HOST
    prefix: tuple[str, ...] = ()
    """A command in front of the node's own, such as `ip netns exec …`."""
    variables: dict[str, str] = field(factory=dict)
    """Environment variables in addition to those of this process."""
    memcached_port: int = 0
    tls_port: int = 0
    """The port for clients with TLS, if `cluster.toml` has a section `tls`."""
    sentinel_port: int = 0
    """The port that is only a Sentinel, if `cluster.toml` has a section `sentinel`."""
    password: str = ""
    """With it, `command` logs in first."""

    @property
    def shard_port(self) -> int:
        """The port for cluster clients."""
        return self.port + ABOVE

    engine: str = ""
    """The node's storage engine; empty for that of the cluster."""
    _ready_fd: int = -1

    @property
    def is_running(self) -> bool:
        """Whether the process exists, paused or not."""
        return self.process is not None and self.process.poll() is None

    @property
    def pid(self) -> int:
        """The id of the running process."""
        assert self.process is not None
        return self.process.pid

    @property
    def log_path(self) -> Path:
        """The log, over all restarts."""
        return self.directory / f"{self.name}.log"

    def log_text(self) -> str:
        """The text of the log."""
        return self.log_path.read_text(encoding="utf-8") if self.log_path.exists() else ""

    def start(self) -> None:
        """Start the process. `wait_ready` waits until it serves clients."""
        if self.is_running:
            raise DynomiteError(f"{self.name} is already running")
        module = [sys.executable, "-m", "trio_dynomite"]
        command = [*self.prefix, *module, str(self.directory / "cluster.toml")]
        self._forget_ready()
        self._ready_fd, write_fd = os.pipe()
        command += ["--node", self.name, "--ready-fd", str(write_fd), "--parent-fd", str(self.parent_fd)]
        with self.log_path.open("ab") as log:
            self.process = LAUNCH(command, self.variables, log.fileno(), (write_fd, self.parent_fd))
        os.close(write_fd)

    def wait_ready(self, timeout_s: float = PATIENCE_S) -> None:
        """Wait until the node serves clients. Raises DynomiteError with its log after the timeout."""
        if self._ready_fd < 0:
            return
        pipe = select.poll()  # select fails in a program with over 1024 open files
        pipe.register(self._ready_fd, select.POLLIN)
        readable = pipe.poll(max(0.0, timeout_s) * 1000)
        message = os.read(self._ready_fd, 64) if readable else b""
        self._forget_ready()
        if not message:
            why = "ended before it was ready" if readable else f"was not ready within {timeout_s:g} s"
            raise DynomiteError(f"{self.name} {why}:\n{self.log_text()[-_LOG_TAIL:]}")

    def _forget_ready(self) -> None:
        if self._ready_fd >= 0:
            os.close(self._ready_fd)
            self._ready_fd = -1

    def kill(self) -> None:
        """Kill the process with SIGKILL."""
        self.send_signal(signal.SIGKILL)
        assert self.process is not None
        self.process.wait()

    def freeze(self) -> None:
        """Pause the process with SIGSTOP: its connections stay open, but it does not answer."""
        if self.is_running:
            freeze(self.pid)

    def thaw(self) -> None:
        """Resume the process after `freeze`."""
        self.send_signal(signal.SIGCONT)

    def send_signal(self, signum: int) -> None:
        """Send a signal to the process."""
        assert self.process is not None
        self.process.send_signal(signum)

    def stop(self, signum: int = signal.SIGTERM, timeout_s: float = PATIENCE_S) -> int:
        """Stop the process in order. Returns its exit code."""
        self.send_signal(signum)
        assert self.process is not None
        return self.process.wait(timeout_s)

    def end(self) -> None:
        """Kill the process if it runs, and release its resources."""
        self._forget_ready()
        if self.is_running:
            self.kill()

    def command(self, *args: bytes | str | int, timeout_s: float = PATIENCE_S) -> Any:
        """Send a command on a new connection, and return the reply. Error replies are returned, not
        raised."""
        with socket.create_connection((self.host, self.port), timeout_s) as wire:
            reader = hiredis.Reader()
            for request in [("AUTH", self.password), args] if self.password else [args]:
                wire.sendall(hiredis.pack_command(request))  # type: ignore[arg-type]  # its stub is wrong
                while (reply := reader.gets()) is False:
                    data = wire.recv(1 << 16)
                    if not data:
                        raise ConnectionError(f"{self.name} closed the connection")
                    reader.feed(data)
        return reply

    def info(self, section: str = "everything") -> dict[str, str]:
        """The fields of INFO."""
        text = self.command("INFO", section).decode()
        return dict(line.split(":", 1) for line in text.splitlines() if ":" in line)

    def sees(self, peer: str) -> bool:
        """Whether this node considers `peer` up and serving."""
        words = self.info("dynomite").get(f"peer_{peer}", "").split(",")
        return {"liveness=up", "state=NORMAL"} <= set(words)


class LocalCluster:
    """Nodes `node1`, `node2`… of one cluster, in racks `rack1`… of each datacenter.

    Args:
        layout: The number of nodes in each rack of each datacenter: `{"dc1": [1, 1, 1]}`.
        sections: Further sections of `cluster.toml`: `{"consistency": {"write": "DC_QUORUM"}}`.
        directory: The directory for the configuration, the logs, and the nodes' data unless `storage.path`
            is set; by default a temporary one.
        engines: The storage engine of each node, in order.
    """

    def __init__(
        self,
        layout: Mapping[str, Sequence[int]] | None = None,
        sections: Sections | None = None,
        directory: Path | None = None,
        engines: Sequence[str] = (),
    ) -> None:
        self._left_behind = ExitStack()
        if directory is None:
            directory = Path(self._left_behind.enter_context(tempfile.TemporaryDirectory()))
        parent_fd, self._our_fd = os.pipe()
        self._left_behind.callback(os.close, parent_fd)
        self._left_behind.callback(os.close, self._our_fd)
        self.directory = directory
        nodes = _lay_out(layout or {"dc1": [1, 1, 1]}, directory, parent_fd, self._left_behind)
        self.nodes = {node.name: node for node in nodes}
        for node, engine in zip(self, engines, strict=False):
            node.engine = engine
        self.configure(sections or {})

    def configure(self, sections: Sections) -> None:
        """Write `cluster.toml`, which each node reads when it starts."""
        storage = {"path": str(self.directory / "data"), **sections.get("storage", {})}
        rocksdb = {"backup_path": str(self.directory / "backups"), **sections.get("rocksdb", {})}
        text = _toml(self.nodes.values(), {**sections, "storage": storage, "rocksdb": rocksdb})
        (self.directory / "cluster.toml").write_text(text, encoding="utf-8")

    def __getitem__(self, name: str) -> LocalNode:
        """The node with this name."""
        return self.nodes[name]

    def __iter__(self) -> Iterator[LocalNode]:
        """All nodes, in order."""
        return iter(self.nodes.values())

    def __enter__(self) -> LocalCluster:
        try:
            self.start()
        except BaseException:
            self.end()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.end()

    def start(self, timeout_s: float = PATIENCE_S) -> None:
        """Start every node that is not running, and wait until all are connected."""
        for node in self:
            if not node.is_running:
                node.start()
        for node in self:
            node.wait_ready(timeout_s)
        self.wait_connected(timeout_s)

    def wait_connected(self, timeout_s: float = PATIENCE_S) -> None:
        """Wait until the running nodes consider each other up and serving."""
        running = [node for node in self if node.is_running]
        for node in running:
            others = [peer.name for peer in running if peer is not node]
            wait_until(
                lambda node=node, others=others: all(map(node.sees, others)),  # type: ignore[misc]
                f"{node.name} sees {others}",
                timeout_s=timeout_s,
            )

    def wait_stable(self, timeout_s: float = PATIENCE_S) -> None:
        """Wait until the running nodes are at rest, as the function `wait_stable` defines it."""
        wait_stable(self, timeout_s)

    def end(self) -> None:
        """Kill all nodes, release their ports, and remove temporary files."""
        for node in self:
            node.end()
        self._left_behind.close()


def wait_stable(nodes: Iterable[LocalNode], timeout_s: float = PATIENCE_S) -> None:
    """Wait until the running nodes are at rest. Raises TimeoutError with the reason why they are not.

    At rest, they serve with one ring and all their data, have no hints for each other, and have given up the
    nodes that do not run. So they agree on the primaries, and no failure or restart changes them any more."""
    nodes = list(nodes)
    deadline = time.monotonic() + timeout_s
    while reason := _instability(nodes):
        if time.monotonic() > deadline:
            raise TimeoutError(f"not stable within {timeout_s:g} s: {reason}")
        time.sleep(POLL_S)


def _instability(nodes: Sequence[LocalNode]) -> str:
    """Why the nodes are not at rest; empty if they are."""
    running = [node for node in nodes if node.is_running]
    ring = None
    for node in running:
        try:
            fields = node.info("dynomite")
        except OSError as error:
            return f"{node.name} does not answer: {error}"
        ring = ring or fields["ring"]
        for name, wanted in {"state": "NORMAL", "ring": ring, "is_warm": "1", "ranges_changing": "0"}.items():
            if fields[name] != wanted:
                return f"{node.name} has {name}:{fields[name]}"
        for peer in nodes:
            view = fields.get(f"peer_{peer.name}", "liveness=down")
            words = {"liveness=up", "state=NORMAL", "hints=0"} if peer in running else {"liveness=down"}
            if peer is not node and not words <= set(view.split(",")):
                return f"{node.name} has peer_{peer.name}:{view}"
    return ""


def _lay_out(
    layout: Mapping[str, Sequence[int]], directory: Path, parent_fd: int, held: ExitStack
) -> Iterator[LocalNode]:
    places = [
        (datacenter, f"rack{rack}")
        for datacenter, racks in layout.items()
        for rack, count in enumerate(racks, 1)
        for _ in range(count)
    ]
    for number, (datacenter, rack) in enumerate(places, 1):
        first, second, third, *others = held.enter_context(held_ports(6))
        node = LocalNode(f"node{number}", datacenter, rack, first, second, third, directory, parent_fd)
        node.memcached_port, node.tls_port, node.sentinel_port = others
        yield node


@contextmanager
def held_ports(count: int) -> Iterator[list[int]]:
    """Hold `count` consecutive ports of 127.0.0.1 and their shard ports, so that nothing else takes them.

    A held port is bound, but refuses connections. A server can listen there if it sets SO_REUSEADDR, as
    nodes, Redis and memcached do. Raises DynomiteError if there are no such ports."""
    with ExitStack() as held:
        ports: list[int] = []
        candidates = islice(_rotation(PORTS), len(PORTS) + count)
        while len(ports) < count:
            if (port := next(candidates, None)) is None:
                raise DynomiteError(f"{HOST} has no {count} free ports from {PORTS[0]} to {PORTS[-1]}")
            if ports and port != ports[-1] + 1:
                held.close()
                ports.clear()
            with suppress(OSError):
                held.enter_context(_hold(port))
                ports.append(port)
        yield ports


@contextmanager
def _hold(port: int) -> Iterator[None]:
    with socket.socket() as own, socket.socket() as shard:
        for sock, number in ((own, port), (shard, port + ABOVE)):
            # Without the option, binding fails if the port is held already. So it is set afterwards.
            sock.bind((HOST, number))
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        yield


@cache
def _rotation(ports: range) -> Iterator[int]:
    return islice(cycle(ports), random.Random().randrange(len(ports)), None)


def _toml(nodes: Iterable[LocalNode], sections: Sections) -> str:
    lines = []
    for section, settings in {
        **sections,
        "cluster": {"name": "local", **sections.get("cluster", {})},
    }.items():
        lines += [f"[{section}]", *(f"{key} = {_value(value)}" for key, value in settings.items()), ""]
    for node in nodes:
        names = ("name", "datacenter", "rack", "peer_port", "admin_port", "memcached_port")
        lines += ["[[nodes]]", *(f"{name} = {_value(getattr(node, name))}" for name in names)]
        lines += [f"client_port = {node.port}", ""]
        if "tls" in sections:
            lines.insert(-1, f"client_tls_port = {node.tls_port}")
        if "sentinel" in sections:
            lines.insert(-1, f"sentinel_port = {node.sentinel_port}")
        if node.engine:
            lines.insert(-1, f"storage = {_value(node.engine)}")
    return "\n".join(lines)


def _value(value: object) -> str:
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, Mapping):
        return f"{{ {', '.join([f'{key} = {_value(each)}' for key, each in value.items()])} }}"
    if isinstance(value, list | tuple):
        return f"[{', '.join(map(_value, value))}]"
    return f'"{value}"' if isinstance(value, str) else str(value)
