"""Readiness of sockets: epoll on Linux, kqueue on macOS and the BSDs.

Event masks are epoll's on all systems.
"""

import select
from collections.abc import Callable
from typing import Any, Final, Protocol

IN: Final = 0x001
OUT: Final = 0x004
ERR: Final = 0x008
HUP: Final = 0x010
PEER_CLOSED: Final = 0x2000
"""EPOLLRDHUP: the other end has stopped sending."""


class Poller(Protocol):
    """The part of `select.epoll` that the hub uses."""

    def fileno(self) -> int:
        """A descriptor that is readable when a socket is ready."""

    def register(self, fd: int, eventmask: int) -> None:
        """Watch a socket."""

    def modify(self, fd: int, eventmask: int) -> None:
        """Watch it for other events."""

    def unregister(self, fd: int) -> None:
        """Watch it no more."""

    def poll(self, timeout: float, maxevents: int) -> list[tuple[int, int]]:
        """(socket, mask) of those that are ready, after at most `timeout` seconds."""

    def close(self) -> None:
        """Give the descriptor back."""


class KqueuePoller:
    """A kqueue with epoll's interface."""

    def __init__(self, module: Any = select) -> None:
        self._module = module
        self._queue = module.kqueue()
        self._masks: dict[int, int] = {}

    def fileno(self) -> int:
        """The queue's own descriptor."""
        return int(self._queue.fileno())

    def register(self, fd: int, eventmask: int) -> None:
        """Watch a socket."""
        self._masks[fd] = 0
        self.modify(fd, eventmask)

    def modify(self, fd: int, eventmask: int) -> None:
        """Watch a socket for other events. Reading and writing are separate filters."""
        before, self._masks[fd] = self._masks[fd], eventmask
        module = self._module
        changes = []
        for mask, kind in ((IN, module.KQ_FILTER_READ), (OUT, module.KQ_FILTER_WRITE)):
            if (before ^ eventmask) & mask:
                action = module.KQ_EV_ADD if eventmask & mask else module.KQ_EV_DELETE
                changes.append(module.kevent(fd, kind, action))
        if changes:
            self._queue.control(changes, 0, 0)

    def unregister(self, fd: int) -> None:
        """Watch it no more."""
        self.modify(fd, 0)
        del self._masks[fd]

    def poll(self, timeout: float, maxevents: int) -> list[tuple[int, int]]:
        """Return one entry per socket, with the events of both filters."""
        module, found = self._module, dict[int, int]()
        for event in self._queue.control(None, maxevents, timeout):
            is_read = event.filter == module.KQ_FILTER_READ
            mask = IN if is_read else OUT
            if event.flags & module.KQ_EV_EOF:
                mask |= PEER_CLOSED if is_read else HUP
            if event.flags & module.KQ_EV_ERROR:
                mask |= ERR
            found[event.ident] = found.get(event.ident, 0) | mask
        return list(found.items())

    def close(self) -> None:
        """Give the descriptor back."""
        self._queue.close()


def new_poller() -> Poller:
    """Make the poller for this system."""
    make: Callable[[], Poller] = getattr(select, "epoll", KqueuePoller)
    return make()
