"""Start the processes under test: our nodes, redis-server, and Valkey alone or as a cluster.

Each function is a context manager. It returns servers that respond, and stops them and deletes their
directory at the end. Exceptions get notes with the state of each server.
"""

import contextlib
import shutil
import subprocess
import tempfile
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from attrs import frozen

from benchmarks.scenarios import Shape
from benchmarks.wire import Client, ReplyError, parse_info
from trio_dynomite.testing.local import HOST, LocalCluster, held_ports, wait_until

START_S = 60.0
STOP_S = 10.0


class StartError(Exception):
    """A server ended or did not respond in time."""


@frozen(kw_only=True)
class Server:
    """A running process under test, with its port for clients."""

    name: str
    pid: int
    port: int


@frozen(kw_only=True)
class Command:
    """The name, port and command line of a server."""

    name: str
    port: int
    argv: tuple[str, ...]


IN_MEMORY = ("--bind", HOST, "--save", "", "--appendonly", "no")
VALKEY_PRIMARIES = 3


@contextlib.contextmanager
def redis() -> Iterator[Server]:
    """A redis-server without persistence, with its other defaults."""
    with _alone("redis-server", "redis-server") as server:
        yield server


@contextlib.contextmanager
def valkeys(shape: Shape) -> Iterator[list[Server]]:
    """The Valkey to compare `shape` with: one server, or a cluster with a replica for each primary."""
    if shape.primaries > 1:
        with held_ports(4 * VALKEY_PRIMARIES) as ports, _valkey_cluster(ports) as members:
            yield members
    else:
        with _alone("valkey", _valkey()) as server:
            yield [server]


@contextlib.contextmanager
def _alone(name: str, program: str) -> Iterator[Server]:
    with held_ports(1) as (port,):
        command = Command(name=name, port=port, argv=(program, "--port", str(port), *IN_MEMORY))
        with running([command]) as servers:
            yield servers[0]


@contextlib.contextmanager
def _valkey_cluster(ports: list[int]) -> Iterator[list[Server]]:
    """A Valkey cluster of three primaries with one replica each. Each server takes two of the ports."""
    commands = []
    for port, bus in zip(ports[::2], ports[1::2], strict=True):
        name = f"valkey-{port}"
        options = ("--cluster-enabled", "yes", "--cluster-port", str(bus), "--cluster-config-file", name)
        argv = (_valkey(), "--port", str(port), *IN_MEMORY, *options)
        commands.append(Command(name=name, port=port, argv=argv))
    with running(commands) as servers:
        addresses = [f"{HOST}:{server.port}" for server in servers]
        create = ["redis-cli", "--cluster", "create", *addresses, "--cluster-replicas", "1", "--cluster-yes"]
        made = subprocess.run(create, capture_output=True, text=True, timeout=START_S, check=False)
        if made.returncode != 0:
            raise StartError(
                f"redis-cli could not create the Valkey cluster: {(made.stderr or made.stdout)[-500:]}"
            )
        for server in servers:
            wait_until(lambda server=server: _has_its_copy(server), f"{server.name} is in the cluster")  # type: ignore[misc]
        yield servers


def _valkey() -> str:
    found = installed("valkey-server")
    if found is None:
        raise StartError("Valkey is missing: sh scripts/servers.sh installs it")
    return found


def installed(name: str) -> str | None:
    """The path of a server that `scripts/servers.sh` installs: valkey-server or redis-server."""
    return shutil.which(str(Path(__file__).parents[1] / ".servers" / name / "bin" / name))


def _has_its_copy(server: Server) -> bool:
    """Whether a member of a Valkey cluster serves, with its replica or primary connected."""
    with Client(server.port) as client:
        if "cluster_state:ok" not in client.call("CLUSTER", "INFO").decode():
            return False
        about = parse_info(client.call("INFO", "replication").decode())
    return about.get("connected_slaves") == "1" or about.get("master_link_status") == "up"


@contextlib.contextmanager
def cluster(shape: Shape) -> Iterator[list[Server]]:
    """Our nodes, in a cluster of this shape."""
    level = shape.level.name
    sections = {"consistency": {"read": level, "write": level}}
    with LocalCluster({"dc1": [shape.nodes] * shape.racks}, sections) as nodes:
        yield [Server(name=node.name, pid=node.pid, port=node.port) for node in nodes]


@contextlib.contextmanager
def running(commands: Sequence[Command]) -> Iterator[list[Server]]:
    """Start servers, and stop them at the end."""
    with (
        tempfile.TemporaryDirectory(prefix="benchmark-") as directory,
        _running_in(Path(directory), commands) as servers,
    ):
        yield servers


@contextlib.contextmanager
def _running_in(directory: Path, commands: Sequence[Command]) -> Iterator[list[Server]]:
    processes: list[subprocess.Popen[bytes]] = []
    try:
        for command in commands:
            processes.append(_start(command, directory))
        deadline_s = time.monotonic() + START_S
        for command, process in zip(commands, processes, strict=True):
            _await_service(command, process, deadline_s)
        yield [
            Server(name=command.name, pid=process.pid, port=command.port)
            for command, process in zip(commands, processes, strict=True)
        ]
    except Exception as error:
        for command, process in zip(commands, processes, strict=False):
            error.add_note(_fate(command, process, directory))
        raise
    finally:
        _stop(processes)


def _start(command: Command, directory: Path) -> subprocess.Popen[bytes]:
    with _log(command, directory).open("wb") as log:
        return subprocess.Popen(
            command.argv, cwd=directory, stdin=subprocess.DEVNULL, stdout=log, stderr=subprocess.STDOUT
        )


def _await_service(command: Command, process: subprocess.Popen[bytes], deadline_s: float) -> None:
    """Wait until the server answers PING."""
    trouble = "no connection"
    while time.monotonic() < deadline_s:
        if process.poll() is not None:
            trouble = f"it ended with status {process.returncode}"
            break
        try:
            with Client(command.port) as client:
                if client.call("PING") == b"PONG":
                    return
        except (OSError, ReplyError) as error:
            trouble = str(error)
        time.sleep(0.05)
    raise StartError(f"{command.name} on port {command.port} does not respond: {trouble}")


def _fate(command: Command, process: subprocess.Popen[bytes], directory: Path) -> str:
    """The state of a server, with the end of its log."""
    status = process.poll()
    what = "runs" if status is None else f"ended with status {status}"
    return f"{command.name} {what}\n{_log(command, directory).read_text(errors='replace')[-2000:]}"


def _log(command: Command, directory: Path) -> Path:
    return directory / f"{command.name}.log"


def _stop(processes: Sequence[subprocess.Popen[bytes]]) -> None:
    for process in processes:
        process.terminate()
    deadline_s = time.monotonic() + STOP_S
    for process in processes:
        try:
            process.wait(max(0.0, deadline_s - time.monotonic()))
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
