"""A client's **window**: how many of its requests may be with other nodes that return values, and cannot run
again if these are too large. It begins narrow, and widens while its replies have room. Pure.
"""

NARROW, WIDE = 4, 64
WINDOW_BYTES = 4 << 20
"""What the replies of a window should take. Each is copied several times, and the replicas may keep it."""
_GROWTH = 8


def next_window(window: int, requests: int, size: int) -> int:
    """Return the window after so many such requests have got `size` bytes of replies."""
    wanted = min(WIDE, max(window, _GROWTH * requests))
    return max(1, min(wanted, WINDOW_BYTES * requests // max(size, 1)))
