"""What Python code uses of `lua.pyx`."""

from collections.abc import Callable

def link(path: bytes) -> bool: ...

class Bridge:
    def __init__(self, state: int, send: Callable[[list[bytes]], bytes]) -> None: ...
