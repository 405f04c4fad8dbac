"""The class of `poll.pyx` that Python code uses."""

from collections.abc import Callable

from trio_dynomite.native.clients import Client
from trio_dynomite.native.core import Core
from trio_dynomite.native.tls import Tls
from trio_dynomite.server.connection.connection import Runner

def learn_channels(kind: type, reading: object) -> None: ...

class Loop:
    def __init__(
        self,
        core: Core,
        hub: object,
        keep_pace: Callable[[int, float], bool],
        set_time: Callable[[], None],
        is_unfinished: Callable[[], bool],
        fail: Callable[[Runner, Exception], None],
    ) -> None: ...
    def add(
        self, fd: int, client: Client, tls: Tls | None, write: Callable[[bytes], None], spool: bytearray
    ) -> None: ...
    def remove(self, fd: int) -> None: ...
    def wait(self, epoll: int, wait_ms: int, once: bool) -> list[tuple[int, int]] | None: ...
    def flush(self) -> None: ...
