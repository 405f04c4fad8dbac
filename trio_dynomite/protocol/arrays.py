"""Take an encoded array apart without decoding its elements, so that they can go into another reply.

Source: https://redis.io/docs/latest/develop/reference/protocol-spec/
"""

_LENGTHS = b"$=!"
"""The types whose first line has their length in bytes."""
_COUNTS = {ord("*"): 1, ord("~"): 1, ord(">"): 1, ord("%"): 2, ord("|"): 2}
"""The types that contain others, and how many for each that the first line counts."""
_ATTRIBUTE = ord("|")


def elements(reply: bytes) -> list[bytes]:
    """Return the elements of the encoded array `reply`, each as it is encoded."""
    found: list[bytes] = []
    start = at = reply.index(b"\n") + 1
    inner = 0  # values that the current element still lacks
    while at < len(reply):
        mark, end = reply[at], reply.index(b"\n", at) + 1
        if mark in _LENGTHS:
            size = int(reply[at + 1 : end])
            end += size + 2 if size >= 0 else 0
        elif mark in _COUNTS:
            # An attribute precedes the value that it belongs to.
            inner += max(0, int(reply[at + 1 : end])) * _COUNTS[mark] + (mark == _ATTRIBUTE)
        if inner:
            inner -= 1
        else:
            found.append(reply[start:end])
            start = end
        at = end
    return found
