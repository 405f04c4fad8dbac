"""The turns that the native loop runs itself do what those of the hub do."""

import socket
import time
from collections.abc import Iterator

import pytest

from tests.conformance.native_subject import NativeSubject, asked, encoded, heard
from tests.unit.network.hub.lines import Handler, Line
from trio_dynomite.model import Level
from trio_dynomite.network.hub.channel import Channel
from trio_dynomite.network.hub.clock import both_clocks


class Node(NativeSubject):
    """With this machine's clocks, as the loop reads them."""

    ahead_s = 0

    def _read_clocks(self) -> tuple[int, float]:
        now_ms, mono_s = both_clocks()
        return now_ms + 1000 * self.ahead_s, mono_s + self.ahead_s

    def open_line(self, echo: int = 1) -> Line:
        near, far = socket.socketpair()
        far.setblocking(False)
        self.wires.append(far)
        handler = Handler(Channel(self.hub, near), echo)
        handler.channel.open(handler)
        return Line(self.hub, far, handler)

    def stay(self) -> None:
        """Let the loop take what has arrived. After a pause, it leaves the first turn to the hub."""
        self.hub.begin()
        while self.hub.turn(wait_s=0.001):
            pass


@pytest.fixture
def node() -> Iterator[Node]:
    node = Node(is_native=True)
    yield node
    node.hub.close()
    for wire in node.wires:
        wire.close()


def test_input_is_handled_and_counted_and_its_output_sent(node: Node) -> None:
    line = node.open_line(echo=2)
    for data in (b"one ", b"two "):
        line.send(data)
        node.stay()

    assert line.read() == b"one one two two "
    assert (line.channel.traffic.received, line.channel.traffic.sent, line.channel.unsent) == (8, 16, 0)


def test_output_that_the_socket_does_not_take_follows_in_order(node: Node) -> None:
    line, pieces, found = node.open_line(), [bytes([number]) * 30_000 for number in range(40)], b""
    for piece in pieces:
        assert line.send(piece) == len(piece)
        node.stay()
    assert line.channel.unsent

    while more := line.read():
        found += more
        node.stay()

    assert found == b"".join(pieces)


def test_a_held_channel_is_not_read(node: Node) -> None:
    line = node.open_line()
    line.channel.hold(True)
    line.send(b"later")
    node.stay()
    assert line.handler.got == b""

    line.channel.hold(False)
    node.stay()

    assert line.read() == b"later"


def test_a_handler_that_raises_loses_only_its_connection(node: Node) -> None:
    broken, other, errors = node.open_line(), node.open_line(), list[Exception]()
    node.hub.on_error, broken.handler.received = errors.append, lambda data: 1 / 0
    for line in (broken, other):
        line.send(b"data")

    node.stay()

    assert ([*map(type, errors)], broken.handler.ends) == ([ZeroDivisionError], ["internal error"])
    assert other.read() == b"data"


def test_work_for_the_next_turn_follows_the_output_without_more_input(node: Node) -> None:
    line, seen = node.open_line(), list[bytes]()

    def received(data: bytes) -> None:
        line.channel.write(data)
        node.server.coordinator.turn.soon(lambda: seen.append(line.read()))

    line.handler.received = received
    line.send(b"first")
    node.stay()

    assert seen == [b"first"]


def test_what_a_failed_send_causes_is_sent_in_the_same_turn(node: Node) -> None:
    lost, other = node.open_line(), node.open_line()
    lost.handler.closed = lambda reason: other.channel.write(b"it is gone")
    lost.send(b"data")
    lost.far.shutdown(socket.SHUT_RD)

    node.stay()

    assert other.read() == b"it is gone"


def test_long_step_that_looks_at_the_clock_runs_no_other_step_within_itself(node: Node) -> None:
    coordinator, done = node.server.coordinator, list[str]()

    def long_step() -> None:
        node.ahead_s += 1
        coordinator.update_time()
        done.append("long")

    coordinator.turn.soon(long_step)
    coordinator.turn.soon(lambda: done.append("next"))
    node.hub.turn(lambda: None)

    assert done == ["long", "next"]


@pytest.mark.parametrize(("lease_s", "reply"), [(3600, b"$-1\r\n"), (0, b"-NOREPLICAS")])
def test_lease_is_asked_for_once_and_must_outlast_the_arrival_of_each_read(
    node: Node, lease_s: float, reply: bytes
) -> None:
    """A lease of 0 s ends after the first client's read. The other replica is down."""
    assert node.server.connections.native is not None
    wires, questions = [node.connect(), node.connect()], list[object]()
    replica_set = node.server.coordinator.table.of_key(b"a")
    for wire in wires:
        asked(node, wire, "GET a")
    for session in node.server.connections.by_id.values():
        session.read_level = session.client.read_level = Level.DC_QUORUM
    assert replica_set.native is not None
    replica_set.native.set(False, False, False, False, [0, 1, -1, -1], [0, 1, -1, -1])

    def lease_of(asked_for: object) -> tuple[float, tuple]:
        questions.append(asked_for)
        return time.monotonic() + lease_s, ()

    node.server.connections.native.core.lease_of = lease_of
    for wire in wires:
        wire.sendall(encoded((b"GET", b"a")))
    node.turns()

    assert questions == [replica_set]
    assert [heard(wire)[: len(reply)] for wire in wires] == [b"$-1\r\n", reply]
