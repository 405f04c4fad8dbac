"""What Python code uses of `lua.pyx`."""

from collections.abc import Callable

def link(path: bytes) -> bool: ...

class Bridge:
    native_calls: object

    def __init__(
        self, state: int, send: Callable[[list[bytes]], bytes], fail: Callable[[BaseException], bytes]
    ) -> None: ...
