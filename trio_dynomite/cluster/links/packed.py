"""Lists of requests, replies and effects, which are Python's, or the native core's
(`native/packed.pyx`, `native/effects.pyx`)."""

from collections.abc import Sequence
from typing import Any

from trio_dynomite.data.effect import Flat
from trio_dynomite.protocol.frames import encode_body


def raw(values: Any) -> Any:
    """What a frame takes for a list."""
    return values if type(values) is list else values.raw()


def joined(values: Any) -> bytes:
    """Bytes that contain each value, to search all of them without decoding any."""
    return b"".join(values) if type(values) is list else values.packed()


def size_of(values: Sequence[bytes]) -> int:
    """About the bytes of all values."""
    return sum(map(len, values)) if type(values) is list else values.size  # type: ignore[attr-defined]


def encode_effects(origin: int, effects: Flat) -> bytes:
    """The body of an EFFECTS or RELAY frame; the same bytes go to every replica."""
    if type(effects) is list:
        return encode_body([origin, effects])
    return effects.body(origin)  # type: ignore[attr-defined, no-any-return] # written by the native core, or for it
