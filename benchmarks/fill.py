"""Write data before a measurement: numbered elements, with one command each, in large buffers.

A `Fill` is a command with placeholders for numbers. It can write a million strings, a hash of a million
fields, or a hundred thousand small sets. All values differ, so that a server cannot share them.
"""

from base64 import b64encode
from collections.abc import Iterator
from random import Random

from attrs import frozen

from benchmarks.load import Words
from benchmarks.wire import Client

KEY = "%(key)012d"
"""Placeholder for the number of the collection."""
ELEMENT = "%(element)012d"
"""Placeholder for the number of the element in its collection."""
COMMANDS = 1000  # in each buffer
VALUE_BYTES = 32


def strings(keys: int, size: int) -> Iterator[Words]:
    """Commands that write random values of `size` bytes, which RocksDB's compression does not shrink."""
    chance = Random(size)
    return (("SET", f"key:{at:012}", b64encode(chance.randbytes(size)).decode()[:size]) for at in range(keys))


def value_of(size: int) -> str:
    """A unique value of `size` bytes."""
    return f"%(number)0{size}d"


@frozen(kw_only=True)
class Fill:
    """`keys` collections of `elements` each. The placeholders in `words` have a fixed width."""

    words: Words
    elements: int
    keys: int = 1

    @property
    def total(self) -> int:
        """The number of elements, and of commands."""
        return self.keys * self.elements

    def buffers(self, commands: int = COMMANDS) -> Iterator[tuple[bytes, int]]:
        """The buffers, with the number of commands in each."""
        shape = _shape(self.words)
        for first in range(0, self.total, commands):
            numbers = range(first, min(first + commands, self.total))
            yield "".join([shape % self._numbers(number) for number in numbers]).encode(), len(numbers)

    def write(self, port: int) -> None:
        """Write everything to the server on `port`."""
        with Client(port, timeout_s=60.0) as client:
            for buffer, commands in self.buffers():
                client.call_all(buffer, commands)

    def _numbers(self, number: int) -> dict[str, int]:
        key, element = divmod(number, self.elements)
        return {"key": key, "element": element, "number": number}


def _shape(words: Words) -> str:
    """The encoded command, with its placeholders."""
    zeros = {"key": 0, "element": 0, "number": 0}
    parts = [f"${len(word % zeros)}\r\n{word}\r\n" for word in words]
    return f"*{len(words)}\r\n{''.join(parts)}"
