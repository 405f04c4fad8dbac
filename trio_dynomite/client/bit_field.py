"""The operations of one BITFIELD command, collected as in redis-py."""

from typing import Any, Self


class BitField:
    """Operations on the integers in one string. `db.bitfield(key, default_overflow)` makes one.

    Each takes a type such as "u8" or "i16", and the bit at which the integer begins; "#2" is the third
    integer of that type. `execute` returns a result for each, and is awaited if the client's commands are.

    Raises:
        ResponseError: From `execute`, if a type or an offset is invalid.

    Example:
        >>> db.bitfield("levels").set("u8", 0, 250).incrby("u8", 0, 10, overflow="SAT").execute()
        [0, 255]
    """

    def __init__(self, client: Any, key: Any, default_overflow: str | None) -> None:
        self._client = client
        self._start = ["BITFIELD", key, *(["OVERFLOW", default_overflow] if default_overflow else [])]
        self.command = [*self._start]

    def reset(self) -> None:
        """Drop the operations."""
        self.command = [*self._start]

    def overflow(self, overflow: str) -> Self:
        """Choose WRAP, SAT or FAIL for the operations that follow."""
        self.command += ["OVERFLOW", overflow]
        return self

    def get(self, fmt: str, offset: int | str) -> Self:
        """Read an integer of a type such as `u8`."""
        self.command += ["GET", fmt, offset]
        return self

    def set(self, fmt: str, offset: int | str, value: int) -> Self:
        """Write an integer; the result is the old one."""
        self.command += ["SET", fmt, offset, value]
        return self

    def incrby(self, fmt: str, offset: int | str, increment: int, overflow: str | None = None) -> Self:
        """Add to an integer; the result is the new one."""
        if overflow is not None:
            self.overflow(overflow)
        self.command += ["INCRBY", fmt, offset, increment]
        return self

    def execute(self) -> Any:
        """Send the operations as the client sends any command, and begin again."""
        words = self.command
        self.reset()
        return self._client.execute_command(*words)
