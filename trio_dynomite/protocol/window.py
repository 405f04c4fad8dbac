"""A client's **window**: how many of its requests may be with other nodes that return values, and cannot run
again if these are too large. It is narrow, unless the client has filled it and got short replies. Pure.
"""

NARROW, WIDE = 32, 256
_SHORT_BYTES = 1 << 12


def next_window(window: int, requests: int, size: int) -> int:
    """Return the window after so many such requests have got `size` bytes of replies."""
    if size > requests * _SHORT_BYTES:
        return NARROW
    return WIDE if requests >= window else window
