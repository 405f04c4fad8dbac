"""Check whether a server is nearly full, so that writes are refused before anything is done.

INFO returns its memory. A full server with the policy noeviction refuses every write, even a delete, since
that writes a tombstone. So the last sixteenth of its memory is reserved for deletes. If the node started the
server, and it has a file, the disk is checked, too.

The calendar (`remote/calendar.py`) leaves another sixteenth, so that a start never ends the clients' writes.
"""

from collections.abc import Callable
from math import inf

from attrs import define

from trio_dynomite.storage.servers.handshake import packed

_LOOK_EVERY_S = 0.25
_KEPT = 16
"""The reserved part of the memory, as a divisor."""
_DATE_BYTES = 110
"""A member of a sorted set, without its name."""
_MEMORY = packed("INFO", "memory", "stats")


@define(eq=False)
class Room:
    """Watches one server."""

    free: Callable[[], int] | None = None
    """Returns the free bytes on the server's disk; None if it has no file, or this is unknown."""
    reserve: int = 0
    """Bytes that should stay free there."""
    used: int = 0
    limit: int = 0
    """Bytes; 0: no limit."""
    evicted: int = 0
    """The number of keys that the server has evicted."""
    shortage: str | None = None
    """Why writes that need memory should be refused."""
    failure: str | None = None
    """Why all writes should be refused."""
    is_freeing: bool = False
    """Whether deleted keys still count against the limit."""
    _spare: float = inf
    """The bytes that the calendar could take at the last reply."""
    _claimed: int = 0
    """Those that it has taken since that reply was requested."""
    _claimed_before: int = 0
    """The part of them that the next reply includes."""
    _next_s: float = 0.0
    _is_asked: bool = False

    def request(self, now_s: float) -> bytes | None:
        """Return the request for the server's memory if it is time, and check the disk."""
        if now_s < self._next_s or self._is_asked:
            return None
        self._next_s = now_s + _LOOK_EVERY_S
        free = self.reserve if self.free is None else self.free()
        self.failure = None
        if free < self.reserve:
            self.failure = (
                f"{free} bytes are free where its storage server keeps its file,"
                f" fewer than storage.reserve ({self.reserve})"
            )
        return self.request_now()

    def request_now(self) -> bytes:
        """Return the request for the server's memory."""
        self._is_asked, self._claimed_before = True, self._claimed
        return _MEMORY

    def received(self, reply: bytes) -> None:
        """Take the reply. An error means nothing, since the user may not be allowed to call INFO."""
        self._is_asked = False
        lines = reply.decode("utf-8", "replace").splitlines()
        facts = dict([line.split(":", 1) for line in lines if ":" in line])
        self.used, self.limit = int(facts.get("used_memory", 0)), int(facts.get("maxmemory", 0))
        self.evicted, self.shortage = int(facts.get("evicted_keys", 0)), None
        self._claimed, self._claimed_before = self._claimed - self._claimed_before, 0
        self._spare, self.is_freeing = inf, False
        if self.limit and facts.get("maxmemory_policy") == "noeviction":
            allowed = self.limit - self.limit // _KEPT
            self._spare = allowed - self.limit // _KEPT - self.used
            self.is_freeing = int(facts.get("lazyfree_pending_objects", 0)) > 0
            if self.used > allowed:
                self.shortage = (
                    f"its storage server takes {self.used} of {self.limit} bytes (maxmemory),"
                    " and the last sixteenth is for deletes"
                )

    def claim(self, key: bytes) -> bool:
        """Whether the calendar has room for another key, which is then counted."""
        claimed = self._claimed + _DATE_BYTES + len(key)
        if claimed > self._spare:
            return False
        self._claimed = claimed
        return True

    def figures(self) -> dict[str, object]:
        """Return the fields for INFO."""
        return {
            "storage_server_memory": self.used,
            "storage_server_maxmemory": self.limit,
            "storage_server_evicted_keys": self.evicted,
        }
