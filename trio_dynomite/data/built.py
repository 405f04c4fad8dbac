"""A large collection in a frame, whose body was built in steps (`links/long_frames.py`)."""

from collections.abc import Iterator
from typing import Any

import msgspec


class Built:
    """Stands for a packed body, or for the payload of an effect on elements.

    It behaves like their list of values. But reading any value except the type decodes all in one turn."""

    # Without attrs: msgspec would encode the fields, instead of asking for `encoded`.
    def __init__(self, kind: str, encoded: msgspec.Raw, body: Any) -> None:
        self.kind, self.encoded, self._body = kind, encoded, body
        self._values: list[Any] | None = None

    def take(self) -> Any:
        """Return the body, only once; None if there is none. That of CELLS has no timestamp yet."""
        body, self._body = self._body, None
        return body

    def values(self) -> list[Any]:
        """Return the decoded list."""
        if self._values is None:
            self._values = msgspec.msgpack.decode(self.encoded)
        return self._values

    def __getitem__(self, place: Any) -> Any:
        return self.kind if place == 0 else self.values()[place]

    def __iter__(self) -> Iterator[Any]:
        return iter(self.values())
