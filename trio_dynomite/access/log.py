"""The log of refused requests for ACL LOG, newest first. Repetitions within a minute are counted.

Source: `addACLLogEntry` in Valkey's `acl.c`.
"""

from collections import Counter
from operator import attrgetter

from attrs import define, field

from trio_dynomite.access.denial import Reason

LENGTH_MAX = 128
"""Valkey's default `acllog-max-len`."""
_TOGETHER_MS = 60_000
_LOOKED_AT = 10
_subject = attrgetter("reason", "context", "object", "user")


@define
class Entry:
    """One or several equal refusals."""

    number: int
    reason: Reason
    context: str
    """The origin of the command: toplevel, multi or script."""
    object: bytes
    user: bytes
    created_ms: int
    """The wall-clock time of the first refusal."""
    updated_ms: int
    """The wall-clock time of the last refusal."""
    client: str
    """The client of the last one, as in CLIENT LIST."""
    count: int = 1

    def is_like(self, other: Entry) -> bool:
        """Whether `other` counts as a repetition."""
        return abs(other.updated_ms - self.updated_ms) <= _TOGETHER_MS and _subject(self) == _subject(other)


@define
class AccessLog:
    """The refused requests of one node."""

    entries: list[Entry] = field(factory=list)
    """Newest first."""
    counts: Counter[Reason] = field(factory=Counter)
    """Refusals since the node started, for INFO."""
    length_max: int = LENGTH_MAX
    """As in Valkey, a lower one applies at the next refusal."""
    _next: int = 0

    def note(self, reason: Reason, context: str, what: bytes, user: bytes, client: str, now_ms: int) -> None:
        """Log a refusal."""
        self.counts[reason] += 1
        entry = Entry(self._next, reason, context, what, user, now_ms, now_ms, client)
        for known in self.entries[:_LOOKED_AT]:
            if known.is_like(entry):
                known.count += 1
                known.updated_ms, known.client = now_ms, client
                self.entries.remove(known)
                entry = known
                break
        else:
            self._next += 1
        self.entries.insert(0, entry)
        del self.entries[self.length_max :]

    def reset(self) -> None:
        """Delete the entries."""
        self.entries.clear()
