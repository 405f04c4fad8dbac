"""What Python code uses of `frames.pyx`."""

from typing import Any

from trio_dynomite.protocol.messages import Message

class UsualFrames:
    def __init__(self, line: object, handlers: dict[Any, Any]) -> None: ...
    def feed(self, data: bytes) -> bool: ...

def framed(message: Message) -> bytes: ...
