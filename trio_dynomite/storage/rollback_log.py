"""The rollback log: the inverses of a primary's uncommitted patches of large values.

If another primary goes on without these operations, its patches build on an earlier version. The former
primary goes back to that version, and so needs only the patches instead of the whole value.

An operation has no inverse if it removes a consumer group or more than `REMOVED_MAX` elements, or if it is
the node's first quorum write in a cluster at `DC_ONE`. A restart keeps 32 KB of inverses. The whole value
also moves if the rolled-back write has replaced it or let it expire, if the former primary must ask all
replicas, as after a change of the ring, or if a replica rolls back its copy, with four racks or more. With
Redis as storage, a node that rolls back a write of a stream sends the whole stream to its own server.

A former primary that keeps a write sends the whole value if it has restarted, or if the replica lacks the
version before. It need not if its last write to those replicas had reached a majority, unless it starts from
a snapshot or backup, or they restart or stay away. A cross-shard transaction can send a whole list or stream,
too, if it makes the first change since a failover while the ring changes or a replica is away.
"""

from bisect import bisect_left
from collections.abc import Iterable, Sequence
from operator import itemgetter
from typing import Any

from attrs import define, field

from trio_dynomite.data.databases import is_hidden
from trio_dynomite.data.inverses import (
    Operations,
    inverse_of_patch,
)
from trio_dynomite.data.record import STAMP, VALUE, Record
from trio_dynomite.data.sequence import REMOVED_MAX
from trio_dynomite.data.stamp import NODE_BITS, pack, unpack
from trio_dynomite.data.types import PatchedBody
from trio_dynomite.protocol.frames import decode_body, encode_body
from trio_dynomite.storage.patches import Patches

type Step = tuple[int, int, Operations]
"""The timestamps of a version and of the one before it, and what leads back there."""
_STORED_BYTES = 32 << 10
"""Each commit writes all open steps again. Inverses beyond this stay in memory."""
_LONG = 1000
"""Elements of a value that is large, although it has no patches yet."""


@define(eq=False)
class RollbackLog:
    """The steps of one store."""

    patches: Patches
    is_on: bool = False
    """Whether this node makes writes that can be rolled back."""
    steps: dict[bytes, list[Step]] = field(factory=dict)
    """By key, in order."""

    def wants(self, key: bytes, body: PatchedBody) -> bool:
        """Whether the operations on this value are worth their inverses."""
        return key in self.steps or ((key in self.patches or len(body) >= _LONG) and not is_hidden(key))

    def before(self, key: bytes, body: PatchedBody, operation: Sequence[Any]) -> Operations | None:
        """Return the inverse of the next operation, for `after`; None if none is kept."""
        if not self.wants(key, body):
            return None
        if operation[0] == b"pop":  # its result saves reading the elements twice
            return [] if operation[2] <= REMOVED_MAX else None
        return body.inverse(operation, is_stored=True)

    def after(
        self, key: bytes, parent: int, stamp: int, inverse: Operations, operation: Sequence[Any], result: Any
    ) -> None:
        """Keep the inverse of the operation that has made the version `stamp` from `parent`."""
        if operation[0] == b"pop":
            inverse.append([b"push", operation[1], result[::-1]])
        self.steps.setdefault(key, []).append((stamp, parent, inverse))

    def before_patch(self, key: bytes, record: Record, stamp: int, operation: Sequence[Any]) -> None:
        """Keep the inverse of the operation that makes the version `stamp` from the record of a string."""
        inverse = inverse_of_patch(record[VALUE], operation)
        self.steps.setdefault(key, []).append((stamp, record[STAMP], inverse))

    def way_back(self, key: bytes, stamp: int) -> list[Step]:
        """Return the steps from this version to the oldest one that can be reached."""
        way, version = [], stamp
        for step in reversed(self.steps.get(key, ())):
            if step[0] == version:  # a stopped script leaves other steps
                way.append(step)
                version = step[1]
        return way

    def keep_after(self, key: bytes, clock: int | None) -> None:
        """Drop the steps of a key up to this clock; None: all."""
        if clock is not None and (kept := self._since(key, clock)):
            self.steps[key] = kept
        else:
            del self.steps[key]

    def packed(self, writes: Iterable[tuple[Iterable[bytes], int]]) -> list[bytes]:
        """Encode steps for a restart. `writes` has keys with a clock before them, oldest first."""
        found, room = list[bytes](), _STORED_BYTES
        for keys, clock in writes:
            for key in filter(self.steps.__contains__, keys):
                for stamp, parent, inverse in self._since(key, clock):
                    encoded = encode_body((key, pack(stamp), pack(parent), inverse))
                    if len(encoded) > room:
                        break
                    found.append(encoded)
                    room -= len(encoded)
        return found

    def load(self, packed: list[bytes]) -> None:
        """Take the steps of an earlier run."""
        for key, stamp, parent, inverse in map(decode_body, dict.fromkeys(packed)):
            self.steps.setdefault(key, []).append((unpack(stamp), unpack(parent), inverse))

    def _since(self, key: bytes, clock: int) -> list[Step]:
        steps = self.steps[key]
        return steps[bisect_left(steps, clock + 1 << NODE_BITS, key=itemgetter(0)) :]
