"""The kqueue poller reports the same events as epoll, over a kqueue made of `select.poll`."""

import os
import select
import socket
from types import SimpleNamespace
from typing import Any

import pytest

from trio_dynomite.network.hub.poller import IN, OUT, PEER_CLOSED, KqueuePoller, Poller

READ, WRITE, ADD, DELETE, EOF, ERROR = -1, -2, 1, 2, 0x8000, 0x4000


def is_at_end(fd: int) -> bool:
    with socket.socket(fileno=os.dup(fd)) as copy:
        return not copy.recv(1, socket.MSG_PEEK)


class FakeKqueue:
    """What the BSDs do, as far as a poller asks for it."""

    def __init__(self) -> None:
        self.filters: set[tuple[int, int]] = set()

    def fileno(self) -> int:
        return 77

    def control(self, changes: list[Any] | None, most: int, timeout: float) -> list[Any]:
        for change in changes or ():
            if change.flags == ADD:
                self.filters.add((change.ident, change.filter))
            else:
                self.filters.remove((change.ident, change.filter))  # ENOENT is an error there, too
        watched = select.poll()
        for fd in {fd for fd, _ in self.filters}:
            kinds = {kind for other, kind in self.filters if other == fd}
            watched.register(
                fd, (select.POLLIN if READ in kinds else 0) | (select.POLLOUT if WRITE in kinds else 0)
            )
        events = []
        for fd, mask in watched.poll(timeout * 1000) if most else ():
            for kind, bit in ((READ, select.POLLIN), (WRITE, select.POLLOUT)):
                if (fd, kind) in self.filters and mask & bit:
                    ended = kind == READ and is_at_end(fd)
                    events.append(SimpleNamespace(ident=fd, filter=kind, flags=EOF if ended else 0))
        return events

    def close(self) -> None:
        self.filters.clear()


BSD = SimpleNamespace(
    kqueue=FakeKqueue,
    kevent=lambda fd, kind, action: SimpleNamespace(ident=fd, filter=kind, flags=action),
    KQ_FILTER_READ=READ, KQ_FILTER_WRITE=WRITE,
    KQ_EV_ADD=ADD, KQ_EV_DELETE=DELETE, KQ_EV_EOF=EOF, KQ_EV_ERROR=ERROR,
)  # fmt: skip


@pytest.mark.parametrize(
    "make", [lambda: KqueuePoller(BSD), getattr(select, "epoll", None)], ids=["kqueue", "epoll"]
)
def test_kqueue_and_epoll_pollers_report_the_same_events(make: Any) -> None:
    if make is None:
        pytest.skip("this system has no epoll")
    poller: Poller = make()
    ours, theirs = socket.socketpair()
    with ours, theirs:
        fd = ours.fileno()
        poller.register(fd, IN | PEER_CLOSED)
        assert poller.poll(0, 10) == []
        theirs.sendall(b"x")
        assert poller.poll(1, 10) == [(fd, IN)]
        poller.modify(fd, IN | PEER_CLOSED | OUT)
        assert poller.poll(1, 10) == [(fd, IN | OUT)]
        poller.modify(fd, OUT)
        assert poller.poll(1, 10) == [(fd, OUT)]
        poller.modify(fd, IN | PEER_CLOSED)
        assert ours.recv(9) == b"x"
        theirs.shutdown(socket.SHUT_WR)
        assert poller.poll(1, 10) == [(fd, IN | PEER_CLOSED)]
        poller.unregister(fd)
        assert poller.poll(0, 10) == []
    poller.close()
