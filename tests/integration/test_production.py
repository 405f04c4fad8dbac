"""The pages on setups and production, followed with three loopback addresses as machines."""

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from tests.integration import forking
from tests.integration.manual import ON_THREE_MACHINES, Reader
from tests.servers import HoldPorts, listens
from trio_dynomite.testing.local import wait_until

pytestmark = pytest.mark.integration

HOSTS = ("127.0.0.1", "127.0.0.2", "127.0.0.3")
FOLDERS = [f"{host}:" for host in HOSTS]
"""Where the page's `scp` puts the files, when it is `cp`."""


@contextmanager
def machines(reader: Reader, port: int) -> Iterator[None]:
    """Run one node in each machine's directory, until the block ends."""
    with ExitStack() as stack:
        for number, folder in enumerate(FOLDERS, 1):
            stack.enter_context(reader.running(f"{reader.take('trio-dynomite')} --node node{number}", folder))
        wait_until(lambda: listens(port), "the first node is ready")
        wait_until(lambda: is_settled(reader), "the first node is primary")
        yield


def is_settled(reader: Reader) -> bool:
    """Exit code 0 comes earlier: while a node syncs, and before the first takes over."""
    words = reader.take("status --at").split()[1:]
    said = forking.run(*words, "--color", "always", cwd=reader.path, env=reader.environment).stdout
    return "All 3 nodes are serving" in said and "100%" in said


def test_three_machines_keep_a_write_through_a_stop_of_all(tmp_path: Path, hold_ports: HoldPorts) -> None:
    port = hold_ports(30)[0]
    changes = {f"10.0.0.{at}": host for at, host in enumerate(HOSTS, 1)} | {
        "scp": "cp",
        "/var/backups/trio-dynomite": str(tmp_path / "shared"),
        "7102": f"{port + 2}",
    }
    changes |= {"10.0.0.1:7100": f"{HOSTS[0]}:{port}", "10.0.0.2:7100": f"{HOSTS[1]}:{port + 10}"}
    reader = Reader(tmp_path, ON_THREE_MACHINES, changes | {"./run": "trio-dynomite"})
    for folder in FOLDERS:
        (tmp_path / folder).mkdir()
    assert reader.run("python3.14 --version").startswith("Python 3.14")
    reader.run("--for database --hosts 10.0.0.1", f"--port {port}")
    assert "the configuration is right" in reader.run("trio-dynomite check")
    reader.run("for host in")

    with machines(reader, port):
        assert reader.run("set greeting", folder=FOLDERS[0]) == "OK\n"
        for part in ("trio-dynomite status", "config nodes", "--cancel"):
            reader.run(part, folder=FOLDERS[0])
        for part in ("trio-dynomite create", "trio-dynomite accept-loss"):
            assert "false" in reader.run(part, folder=FOLDERS[0]), "it changes nothing"
    with machines(reader, port):
        assert reader.run("get greeting", folder=FOLDERS[1]) == "hello\n"

    write_the_other_setups(reader, port)
    assert not reader.left


def write_the_other_setups(reader: Reader, port: int) -> None:
    """Each passes `check` without a warning, and the one for a checkout starts."""
    parts = ("--for cache", "--for queue --hosts", "--hosts 10.1.0.1", "trio-dynomite init --for queue")
    for number, part in enumerate(parts):
        reader.run(part, folder=f"setup{number}")
        checked = forking.run("check", cwd=reader.path / f"setup{number}", env=reader.environment)
        assert (checked.returncode, checked.stderr) == (0, "")
    reader.run("--for queue queue.toml", f"--nodes 1 --port {port}")
    with reader.running(f"{reader.take('./run queue.toml')} --node node1"):
        wait_until(lambda: listens(port), "the node is ready")
        assert reader.shell("trio-dynomite cli --file queue.toml rpush jobs mail") == "1\n"
