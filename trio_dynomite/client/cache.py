"""Cache replies in the client until a server reports that their keys have changed."""

from collections import OrderedDict
from collections.abc import Iterable
from typing import Any

from trio_dynomite.client.wire import as_key

_KEPT = (
    "get getrange strlen exists type hget hgetall hmget hexists hkeys hvals hlen lrange llen lindex smembers "
    "sismember smismember scard zrange zscore zmscore zcard zrank zrevrank zcount getbit bitcount"
)
KEPT = frozenset(_KEPT.split())
"""Reads whose replies may be kept, if they name one key."""
Replies = dict[tuple[str, bytes], Any]
"""The replies about one key, by level and request."""


class Cache:
    """The replies to reads of the most recently used keys.

    A read takes the `Replies` of its key before it is sent, and puts its reply there. If an invalidation has
    arrived meanwhile, these are no longer the cache's."""

    def __init__(self, size: int) -> None:
        self._size = size
        self._keys: OrderedDict[bytes, Replies] = OrderedDict()
        self.hits = self.misses = 0

    def __len__(self) -> int:
        return len(self._keys)

    def replies(self, key: bytes, request: tuple[str, bytes]) -> Replies:
        """The replies about a key. Counts a hit if the one to `request` is among them."""
        replies = self._keys.setdefault(key, {})
        self._keys.move_to_end(key)
        if len(self._keys) > self._size:
            self._keys.popitem(last=False)
        self.hits += request in replies
        self.misses += request not in replies
        return replies

    def forget(self, keys: Iterable[Any]) -> None:
        """Drop the replies about these keys."""
        for key in keys:
            self._keys.pop(as_key(key), None)

    def pushed(self, push: Any) -> None:
        """Drop the replies of the keys that a server reports as changed; None means all keys."""
        if as_key(push[0]) == b"invalidate":
            if push[1] is None:
                self.clear()
            else:
                self.forget(push[1])

    def clear(self) -> None:
        """Drop all replies: invalidations are lost with a connection."""
        self._keys.clear()
