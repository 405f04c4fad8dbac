"""A cluster for tests: the code of real nodes in this process, behind real sockets. It starts immediately.

Nodes can be killed, paused and restarted, and replies can be lost, to test how a program handles that.
"""

import select
import socket
import threading
from collections.abc import Callable
from concurrent.futures import Future
from time import monotonic, time_ns
from typing import Self

from trio_dynomite.client.simulated import SimulatedCluster, SimulatedConnection

__all__ = ["FakeCluster"]

_HOST = "127.0.0.1"
_STEP_S = 0.002
_QUIET_S = 0.01
_BEHIND_S = 0.25


class _Client:
    """A client's socket, connected to the simulation."""

    def __init__(self, sock: socket.socket) -> None:
        self.sock = sock
        self.connection: SimulatedConnection | None = None
        self.out = bytearray()
        self.is_over = False

    def received(self, data: bytes | None) -> None:
        """Accept bytes from the node, or None for the end of the connection."""
        if data is None:
            self.is_over = True
        else:
            self.out += data


class FakeCluster:
    """Nodes `node1`, `node2`…, each in its own rack (`rack1`…) with a full copy of the data.

    They run inside `with`, in a thread of this process. Any client can connect, by `url` or `addresses`.

    Args:
        nodes: How many there are.
        partitioner: Their setting `cluster.partitioner`: Redis Cluster's slots, or one of Dynomite's hash
            functions.

    Example:
        >>> from trio_dynomite.client.sync import Dynomite
        >>> from trio_dynomite.client.testing import FakeCluster
        >>> with FakeCluster() as cluster, Dynomite.from_url(cluster.url, level="DC_QUORUM") as db:
        ...     db.set("key", "value")
        ...     cluster.kill("node1")
        ...     db.get("key")
        True
        b'value'
    """

    def __init__(self, nodes: int = 3, partitioner: str = "slots") -> None:
        self._listeners: dict[int, tuple[str, socket.socket]] = {}
        """The listening sockets, by file descriptor."""
        for number in range(1, nodes + 1):
            listener = socket.create_server((_HOST, 0), backlog=128)
            listener.setblocking(False)
            self._listeners[listener.fileno()] = f"node{number}", listener
        self.addresses: dict[str, tuple[str, int]] = {
            node: (_HOST, listener.getsockname()[1]) for node, listener in self._listeners.values()
        }
        """Host and port of each node."""
        self._clients: dict[int, _Client] = {}
        self._tasks: list[tuple[Callable[[], object], Future[object]]] = []
        self._is_ending = False
        self._thread = threading.Thread(target=self._run, name="fake-cluster", daemon=True)
        self._cluster = SimulatedCluster(
            list(self.addresses.values()), epoch_ms=time_ns() // 1_000_000, partitioner=partitioner
        )

    @property
    def url(self) -> str:
        """The URL for `from_url` of this package's clients."""
        return "dyno://" + ",".join(f"{host}:{port}" for host, port in self.addresses.values())

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._is_ending = True
        self._thread.join()
        for _name, listener in self._listeners.values():
            listener.close()
        for client in self._clients.values():
            client.sock.close()

    def kill(self, name: str) -> None:
        """Kill a node as kill -9 does: connections break, and new ones are refused."""
        self._run_in_thread(lambda: self._cluster.kill(name))

    def restart(self, name: str) -> None:
        """Restart a killed node. It serves once it has copied the data of the others."""
        self._run_in_thread(lambda: self._cluster.restart(name))

    def pause(self, name: str) -> None:
        """Pause a node: its connections stay open, but it does not answer."""
        self._run_in_thread(lambda: self._cluster.pause(name))

    def resume(self, name: str) -> None:
        """Resume a paused node."""
        self._run_in_thread(lambda: self._cluster.resume(name))

    def lose_answers(self, name: str, word: str = "", count: int = 1, *, cut: bool = True) -> None:
        """Execute the next `count` requests to a node that contain this word, and lose the replies.

        With `cut` the connection breaks afterwards, as when a node crashes. Without, it stays open and
        silent."""
        self._run_in_thread(lambda: self._cluster.lose_answers(name, word, count, cut=cut))

    # Runs in the cluster's thread

    def _run_in_thread[T](self, act: Callable[[], T]) -> T:
        done: Future[T] = Future()
        self._tasks.append((act, done))  # type: ignore[arg-type]
        return done.result(10)

    def _run(self) -> None:
        poll = select.poll()
        for fd in self._listeners:
            poll.register(fd, select.POLLIN)
        last = monotonic()
        while not self._is_ending:
            ready = poll.poll((_STEP_S if self._clients else _QUIET_S) * 1000)
            # First the tasks, then the time: a node must not resume at a time before it was asked to.
            tasks, self._tasks = self._tasks, []
            now = monotonic()
            # Limited, so that nodes do not suspect each other after this process was paused.
            self._cluster.run_for(min(now - last, _BEHIND_S))
            last = now
            for act, done in tasks:
                done.set_result(act())
            for fd, _ in ready:
                if fd in self._listeners:
                    self._accept(*self._listeners[fd], poll)
                elif fd in self._clients:
                    self._receive(self._clients[fd])
            for fd, client in list(self._clients.items()):
                self._flush(fd, client, poll)

    def _accept(self, name: str, listener: socket.socket, poll: select.poll) -> None:
        try:
            sock, _ = listener.accept()
        except BlockingIOError:
            return
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        sock.setblocking(False)
        client = _Client(sock)
        client.connection = self._cluster.connect(name, client.received)
        if client.connection is None:
            sock.close()
            return
        self._clients[sock.fileno()] = client
        poll.register(sock.fileno(), select.POLLIN)

    def _receive(self, client: _Client) -> None:
        try:
            data = client.sock.recv(1 << 16)
        except BlockingIOError:
            return
        except OSError:
            data = b""
        assert client.connection is not None
        if data:
            client.connection.send(data)
        else:
            client.is_over = True
            client.connection.cut()

    def _flush(self, fd: int, client: _Client, poll: select.poll) -> None:
        try:
            while client.out and (sent := client.sock.send(client.out)):
                del client.out[:sent]
        except BlockingIOError:
            return
        except OSError:
            client.is_over = True
        if client.is_over:
            poll.unregister(fd)
            del self._clients[fd]
            client.sock.close()
