"""The interactive client reconnects, and skips nodes that are down."""

import socket
import threading
from collections.abc import Iterator

import pytest

from trio_dynomite.cli._running import NO_ANSWER, RefusedError
from trio_dynomite.cli._session import LostError, Session


class Node:
    """Takes connections, keeps what it was sent, and answers each read in turn; b"" hangs up."""

    def __init__(self, *answers: bytes) -> None:
        self.answers = iter(answers)
        self.heard: list[bytes] = []
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.place: tuple[str, int] = self._listener.getsockname()
        self._thread = threading.Thread(target=self._serve)
        self._thread.start()

    def _serve(self) -> None:
        try:
            while True:
                with self._listener.accept()[0] as client:
                    while heard := client.recv(1000):
                        self.heard.append(heard)
                        if not (answer := next(self.answers)):
                            break
                        client.sendall(answer)
        except OSError:
            pass

    def stop(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()
        self._thread.join()


@pytest.fixture
def nodes() -> Iterator[list[Node]]:
    made: list[Node] = []
    yield made
    for node in made:
        node.stop()


def ask(session: Session, *words: bytes) -> list[bytes | None]:
    return [reply.text for reply in session.ask(words)]


def test_login_and_database_are_restored_after_a_lost_connection(nodes: list[Node]) -> None:
    nodes.append(Node(b"+OK\r\n", b"+OK\r\n", b"", b"+OK\r\n", b"+OK\r\n", b"$1\r\nv\r\n"))
    session = Session([nodes[0].place])

    assert ask(session, b"AUTH", b"secret") == [b"OK"]
    assert ask(session, b"SELECT", b"3") == [b"OK"]
    with pytest.raises(LostError, match="not known whether the command ran"):
        ask(session, b"INCR", b"n")
    assert ask(session, b"GET", b"k") == [b"v"]
    session.close()

    assert [heard.split(b"\r\n")[2] for heard in nodes[0].heard[-3:]] == [b"AUTH", b"SELECT", b"GET"]


def test_cli_session_skips_a_node_that_is_down(nodes: list[Node]) -> None:
    nodes.append(Node(b"+PONG\r\n"))
    with socket.create_server(("127.0.0.1", 0)) as closed:
        down = closed.getsockname()
    session = Session([down, nodes[0].place])

    assert ask(session, b"PING") == [b"PONG"]
    assert session.place.endswith(str(nodes[0].place[1]))
    session.close()

    with pytest.raises(RefusedError, match=r"No node answers: .*refused") as refused:
        ask(Session([down]), b"PING")
    assert refused.value.code == NO_ANSWER


def test_a_subscription_yields_the_messages_after_its_reply(nodes: list[Node]) -> None:
    nodes.append(Node(b"*1\r\n+subscribe\r\n*1\r\n+message\r\n"))
    session = Session([nodes[0].place])

    replies = session.ask([b"SUBSCRIBE", b"news"])

    assert [next(replies).parts[0].text for _ in range(2)] == [b"subscribe", b"message"]  # type: ignore[index]
    session.close()
