"""Send a client's output slowly, from a thread, while its next reply takes long.

Clients give up after some seconds of silence, and some then send their requests again. So the output that
precedes a slow reply is spread over the wait. A turn may be that long, so it takes a thread, which needs no
GIL (`native/trickle.pyx`).
"""

import socket
import threading

from attrs import define, field

from trio_dynomite.native.trickle import send_slowly

PIECES = 240
"""With `_PAUSE_MS`, they last for the two minutes that other nodes wait for a busy one."""
_PAUSE_MS = 500


@define(eq=False)
class Trickle:
    """A thread that sends `data` on a socket. Nothing else may send there until it is stopped."""

    fd: int
    data: bytes
    pieces: int
    """How many pieces at the end of the data are sent slowly."""
    piece_bytes: int
    _sent: int = 0
    _stop: tuple[socket.socket, socket.socket] = field(factory=socket.socketpair)
    _thread: threading.Thread = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._thread = threading.Thread(target=self._run, name="trickle", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        at_once = max(len(self.data) - self.pieces * self.piece_bytes, 0)
        self._sent = send_slowly(
            self.fd, self.data, at_once, self.piece_bytes, _PAUSE_MS, self._stop[0].fileno()
        )

    def stop(self) -> int:
        """End the thread, and return how many bytes it has sent."""
        with self._stop[0]:
            self._stop[1].close()
            self._thread.join()
        return self._sent
