"""Lingering close: closes connections so that the last reply arrives.

If a socket is closed while the other end still sends, the system resets the connection, and the reset can
overtake the last reply. A client with a too long request would never read the error. So only the sending
direction is closed first. Further input is read and discarded until the other end closes, or takes too long.
"""

import fcntl
import socket
import sys
import termios
import time
from typing import TYPE_CHECKING

from attrs import define, field

if TYPE_CHECKING:
    from trio_dynomite.network.hub.hub import Hub

MOST = 64
"""Connections that can be closing at a time; `descriptors.py` reserves room for them."""
SILENT_S, WHOLE_S = 5.0, 30.0
"""Time limits for the other end: without any input, and in total."""
_LOOK_S = 1.0
_READS_A_TURN = 16
_buffer = bytearray(1 << 16)


@define(eq=False)
class _Leaving:
    """A closing connection."""

    lingering: LingeringClose
    sock: socket.socket
    heard_s: float
    began_s: float = field(init=False)
    fd: int = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.began_s, self.fd = self.heard_s, self.sock.fileno()

    def on_ready(self, event: int) -> None:
        """Discard input."""
        try:
            for _ in range(_READS_A_TURN):
                if not self.sock.recv_into(_buffer):
                    self.close()
                    return
                self.heard_s = time.monotonic()
        except BlockingIOError:
            pass
        except OSError:
            self.close()

    @property
    def is_sending(self) -> bool:
        """Whether the system still has output for it, as far as it tells."""
        try:
            unsent = fcntl.ioctl(self.fd, termios.TIOCOUTQ, bytes(4))
        except OSError:
            return False
        return int.from_bytes(unsent, sys.byteorder) > 1  # the end of the stream counts as a byte

    def close(self, reason: str = "") -> None:
        """Close the socket."""
        if self.lingering.leaving.pop(self, self) is None:
            self.lingering.hub.remove(self)
            self.sock.close()


@define(eq=False)
class LingeringClose:
    """The closing connections of one hub."""

    hub: Hub
    leaving: dict[_Leaving, None] = field(factory=dict)
    """In order of closing."""
    is_limited: bool = True
    """False once no new client can take the descriptor of a closing one."""
    _look_s: float = 0.0

    def take(self, sock: socket.socket) -> None:
        """Close a socket whose output has been sent, and which was removed from the hub's set."""
        try:
            sock.shutdown(socket.SHUT_WR)
        except OSError:  # the other end has closed already
            sock.close()
            return
        if self.is_limited and len(self.leaving) >= MOST:
            next((one for one in self.leaving if not one.is_sending), next(iter(self.leaving))).close()
        one = _Leaving(self, sock, time.monotonic())
        self.leaving[one] = None
        self.hub.add(one)

    def look(self) -> None:
        """Close connections that take too long. Called at the end of turns."""
        now_s = time.monotonic()
        if now_s < self._look_s:
            return
        self._look_s = now_s + _LOOK_S
        for one in list(self.leaving):
            if now_s > min(one.heard_s + SILENT_S, one.began_s + WHOLE_S):
                one.close()
