"""A session refuses the pushes that had reached its node, in part or in the socket, before a write failed."""

from typing import Any

import pytest

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import Connection
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
HERE, SLOW, ONE = "d1r1n1", "d1r2n1", Level.DC_ONE


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def cluster(request: pytest.FixtureRequest) -> Simulation:
    simulation = Simulation(layout([1, 1, 1]), 1)
    for node in simulation.nodes.values():
        node.uses_core = request.param
    simulation.start()
    return simulation


def key_of(cluster: Simulation, primary: str, prefix: str) -> str:
    keys = (f"{prefix}:{number}" for number in range(1000))
    return next(
        key for key in keys if cluster.nodes[primary].coordinator.table.of_key(key.encode()).is_primary
    )


def words_of(replies: list[Any]) -> list[str]:
    """Return the word of each error, and "" for other replies."""
    texts = [str(reply) if isinstance(reply, Exception) else "" for reply in replies]
    return [text.removeprefix("EXECABORT Transaction discarded because of: ").split(" ")[0] for text in texts]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("early", "late"),
    [
        (b"*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$1\r\n", b"x\r\n"),
        (b"*1\r\n$5\r\nMULTI\r\n*3\r\n$5\r\nRPUSH\r\n$1\r\nq\r\n$1\r\nx\r\n", b"*1\r\n$4\r\nEXEC\r\n"),
    ],
)
def test_a_push_that_had_arrived_in_part_before_the_error_is_refused(
    cluster: Simulation, early: bytes, late: bytes
) -> None:
    job, node, replies = key_of(cluster, SLOW, "job"), cluster.nodes[HERE], []
    connection = Connection.open(node, ONE)
    cluster.nodes[SLOW].pause()
    connection.send([[b"SET", job.encode(), b"1"]], [replies.append])
    connection.send([], [replies.append] * 4)

    for data in (early, late, b"RPUSH q y\r\n"):
        node.receive(connection.at_node, data)
        cluster.run_for(3)

    assert words_of(replies)[-2:] == ["SKIPPED", ""]
    assert replies[-1] == 1


class Socket:
    """Has bytes that the node has not read."""

    marked = 0
    unread = b"RPUSH q x\r\n"

    def mark(self) -> None:
        self.marked = len(self.unread)


def test_a_push_that_was_still_in_the_socket_is_refused(cluster: Simulation) -> None:
    job, node, replies = key_of(cluster, SLOW, "job"), cluster.nodes[HERE], []
    connection = Connection.open(node, ONE)
    socket = connection.at_node.input = Socket()
    cluster.nodes[SLOW].pause()
    connection.send([[b"SET", job.encode(), b"1"]], [replies.append])
    connection.send([], [replies.append] * 2)

    for _ in range(2):
        cluster.run_for(3)
        node.receive(connection.at_node, socket.unread)
        socket.marked = 0
    cluster.run_for(1)

    assert words_of(replies) == ["UNKNOWN", "SKIPPED", ""]
