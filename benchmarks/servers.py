"""Start the processes under test: our nodes, redis-server, and Valkey alone or as a cluster.

Each function is a context manager. It returns servers that respond, and stops them and deletes their
directory at the end. Exceptions get notes with the state of each server.
"""

import contextlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path

from attrs import frozen

from benchmarks.wire import Client, ReplyError, parse_info
from trio_dynomite import config
from trio_dynomite.model import Level
from trio_dynomite.testing.local import HOST, LocalCluster, LocalNode, Sections, held_ports, wait_until
from trio_dynomite.testing.sections import QUICK, overlaid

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


@frozen(kw_only=True)
class Shape:
    """A cluster to start: `nodes` in each of `racks` racks, with reads and writes at `level`."""

    name: str
    racks: int
    level: Level
    nodes: int = 1


ONE_NODE = Shape(name="1-node", racks=1, level=Level.DC_ONE)
RACKS_QUORUM = Shape(name="3-racks-quorum", racks=3, level=Level.DC_QUORUM)
IN_MEMORY = ("--bind", HOST, "--save", "", "--appendonly", "no", "--repl-diskless-sync-delay", "0")
SYNCED = ("--appendonly", "yes", "--appendfsync", "always")
VALKEY_PRIMARIES = 3
_PORTS_OF_SETUP = 30
_OURS = (sys.executable, "-m", "trio_dynomite")


@contextlib.contextmanager
def redis() -> Iterator[Server]:
    """A redis-server without persistence, with its other defaults."""
    with _replicated("redis-server", 0) as (server,):
        yield server


def valkey(replicas: int = 0, *, is_synced: bool = False) -> contextlib.AbstractContextManager[list[Server]]:
    """A Valkey, followed by its asynchronous replicas. They save nothing, or sync before each reply."""
    return _replicated(valkey_program(), replicas, SYNCED if is_synced else ())


@contextlib.contextmanager
def _replicated(program: str, replicas: int, options: Sequence[str] = ()) -> Iterator[list[Server]]:
    with held_ports(1 + replicas) as ports:
        commands = []
        for port in ports:
            follows = () if port == ports[0] else ("--replicaof", HOST, str(ports[0]))
            files = ("--dbfilename", f"{port}.rdb", "--appenddirname", str(port))
            argv = (program, "--port", str(port), *IN_MEMORY, *options, *files, *follows)
            commands.append(Command(name=f"{Path(program).name}-{port}", port=port, argv=argv))
        with running(commands) as servers:
            wait_until(lambda: all(map(_is_linked, servers[1:])), "the replicas have their copies")
            yield servers


@contextlib.contextmanager
def valkey_cluster() -> Iterator[list[Server]]:
    """A Valkey cluster of three primaries with one replica each."""
    with held_ports(4 * VALKEY_PRIMARIES) as ports, _valkey_cluster(ports) as members:
        yield members


@contextlib.contextmanager
def _valkey_cluster(ports: list[int]) -> Iterator[list[Server]]:
    """Each server takes two of the ports."""
    commands = []
    for port, bus in zip(ports[::2], ports[1::2], strict=True):
        name = f"valkey-{port}"
        options = ("--cluster-enabled", "yes", "--cluster-port", str(bus), "--cluster-config-file", name)
        argv = (valkey_program(), "--port", str(port), *IN_MEMORY, *options)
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


def valkey_program() -> str:
    """The path of Valkey."""
    found = installed("valkey-server")
    if found is None:
        raise StartError("Valkey is missing: sh scripts/servers.sh installs it")
    return found


def installed(name: str) -> str | None:
    """The path of a server that `scripts/conda.sh` has installed, such as valkey-server."""
    return shutil.which(str(Path(__file__).parents[1] / ".servers" / name / "bin" / name))


def _has_its_copy(server: Server) -> bool:
    """Whether a member of a Valkey cluster serves, with its replica or primary connected."""
    with Client(server.port) as client:
        if "cluster_state:ok" not in client.call("CLUSTER", "INFO").decode():
            return False
    return _is_linked(server)


def _is_linked(server: Server) -> bool:
    with Client(server.port) as client:
        about = parse_info(client.call("INFO", "replication").decode())
    return about.get("connected_slaves") == "1" or about.get("master_link_status") == "up"


@contextlib.contextmanager
def cluster(
    shape: Shape, sections: Sections | None = None, checkout: Path | None = None
) -> Iterator[LocalCluster]:
    """Our nodes at rest, in a cluster of this shape, with further sections of its configuration.

    With a `checkout`, they run its code."""
    levels = {"consistency": {"read": shape.level.name, "write": shape.level.name}}
    nodes = LocalCluster({"dc1": [shape.nodes] * shape.racks}, overlaid(QUICK, levels, sections or {}))
    for node in nodes if checkout else ():
        node.variables = {**node.variables, "PYTHONPATH": str(checkout), "PYTHONSAFEPATH": "1"}
    with nodes:
        nodes.wait_stable()
        yield nodes


@contextlib.contextmanager
def setup(purpose: str, *overrides: str) -> Iterator[list[Server]]:
    """The nodes of the file that `init --for` writes, with these settings as after `--set`."""
    with setup_in(purpose, *overrides) as (_, nodes):
        yield nodes


@contextlib.contextmanager
def setup_in(purpose: str, *overrides: str) -> Iterator[tuple[Path, list[Server]]]:
    """The same, after their directory."""
    with tempfile.TemporaryDirectory(prefix="benchmark-") as directory, held_ports(_PORTS_OF_SETUP) as ports:
        init = [*_OURS, "init", "--for", purpose, "--port", str(ports[0])]
        subprocess.run(init, cwd=directory, capture_output=True, check=True)
        file = str(Path(directory, "cluster.toml"))
        with contextlib.chdir(directory):  # it has the secrets
            nodes = config.load(file, {}).nodes
        more = [f"--set={override}" for override in overrides]
        commands = [
            Command(name=node.name, port=node.client_port, argv=(*_OURS, file, "--node", node.name, *more))
            for node in nodes
        ]
        with _running_in(Path(directory), commands) as servers:
            status = partial(
                subprocess.run, [*_OURS, "status"], cwd=directory, capture_output=True, check=False
            )
            wait_until(lambda: status().returncode == 0, f"the {purpose} serves")
            yield Path(directory), servers


@contextlib.contextmanager
def proxy(directory: Path) -> Iterator[Server]:
    """`trio-dynomite proxy` for the setup in a directory."""
    with held_ports(1) as (port,):
        command = Command(name="proxy", port=port, argv=(*_OURS, "proxy", "--port", str(port)))
        with _running_in(directory, [command]) as (server,):
            yield server


def processes(nodes: Iterable[LocalNode]) -> list[Server]:
    """The nodes, each followed by its storage server if it has one."""
    found = []
    for node in nodes:
        found.append(Server(name=node.name, pid=node.pid, port=node.port))
        if below := int(node.info("stats").get("storage_server_pid", 0)):
            found.append(Server(name=f"storage of {node.name}", pid=below, port=node.port))
    return found


def data_of(node: LocalNode) -> Path:
    """The data directory of a node."""
    return node.directory / "data" / node.name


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
    children: list[subprocess.Popen[bytes]] = []
    try:
        for command in commands:
            children.append(_start(command, directory))
        deadline_s = time.monotonic() + START_S
        for command, process in zip(commands, children, strict=True):
            _await_service(command, process, deadline_s)
        yield [
            Server(name=command.name, pid=process.pid, port=command.port)
            for command, process in zip(commands, children, strict=True)
        ]
    except Exception as error:
        for command, process in zip(commands, children, strict=False):
            error.add_note(_fate(command, process, directory))
        raise
    finally:
        _stop(children)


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


def _stop(children: Sequence[subprocess.Popen[bytes]]) -> None:
    for process in children:
        process.terminate()
    deadline_s = time.monotonic() + STOP_S
    for process in children:
        try:
            process.wait(max(0.0, deadline_s - time.monotonic()))
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
