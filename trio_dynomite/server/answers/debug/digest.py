"""DEBUG DIGEST: a checksum of all values on this node, as clients see them.

It is computed over several turns, a few hundred keys each. Concurrent writes may or may not be included.
"""

import hashlib
from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.table import lookup
from trio_dynomite.data.databases import is_hidden
from trio_dynomite.data.record import EXPIRES
from trio_dynomite.protocol.replies import is_error, simple
from trio_dynomite.server.answers.steps import in_steps

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.session import Session

_UNORDERED = frozenset(["hash", "set", "zset"])
_A_TURN = 250


def canonical(dumped: bytes) -> bytes:
    """Return equal bytes for equal values: replicas may store unordered elements in different orders."""
    kind, value = decode(dumped[dumped.index(b"\n") + 1 : -2])
    return repr((kind, sorted(value))).encode() if kind in _UNORDERED else dumped


@define(eq=False)
class Digest:
    """DEBUG DIGEST under way: of this node's copy, slot by slot."""

    coordinator: Coordinator
    _slot: int = 0
    _keys: list[bytes] | None = None
    """The remaining keys of the slot; None: not read yet."""
    _digest: int = 0

    def go_on(self, again: Callable[[], None]) -> bytes | None:
        """Return the reply, or None if `again` continues in a later turn."""
        store, left = self.coordinator.store, _A_TURN
        while self._slot < len(store.records):
            if not left:
                self.coordinator.turn.soon(again)
                return None
            if len(store.records[self._slot]):
                if not store.when_open([self._slot], again):
                    return None
                if self._keys is None:
                    self._keys = [key for key, _ in store.scan(self._slot) if not is_hidden(key)]
                size = store.keys_at_once(left)
                some = self._keys[-size:]
                del self._keys[-size:]
                left = max(left - len(some), 0)
                if failure := self._add(some):
                    return failure
                if self._keys:
                    continue
            self._slot, self._keys = self._slot + 1, None
        return simple(f"{self._digest:040x}")

    def _add(self, keys: list[bytes]) -> bytes | None:
        """Add keys to the checksum. Return the error of one that cannot be read."""
        spec, records = lookup([b"DUMP", b""]), self.coordinator.store.records[self._slot]
        for key in keys:
            dumped = self.coordinator.executor.execute(spec, [b"DUMP", key], 2)
            if is_error(dumped):
                return dumped
            if dumped != b"$-1\r\n":
                content = b"%b\0%d\0" % (key, records[key][EXPIRES]) + canonical(dumped)
                self._digest ^= int.from_bytes(hashlib.sha1(content).digest())
        return None


def digest(session: Session, args: list[bytes]) -> bytes | None:
    """DEBUG DIGEST."""
    return in_steps(session, Digest(session.server.coordinator).go_on)
