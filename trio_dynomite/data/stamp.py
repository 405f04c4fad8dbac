"""Timestamps of writes (stamps), which decide which write wins on every replica.

A stamp is an integer of 96 bits: 48 of Unix milliseconds, 16 of a counter, 32 of the node's id. Two writes
never have the same stamp, so there are no ties. The clock is a hybrid logical clock (Kulkarni et al.,
"Logical Physical Clocks", 2014): it follows the wall clock, never goes back, and is ahead of every stamp that
it has seen. A full counter carries into the milliseconds.

A stamp without a node belongs to no write. It is a **GC horizon** (`storage/tombstones.py`), up to which
every replica of a slot knows all writes.

A **partial** horizon was decided without some replicas. In the place of the node it has MAJORITY or MINORITY.
Unlike a GC horizon, it deletes older counts, as the stamp of a tombstone does: a replica that was left out
may have those of a deleted key.

If clocks differ, all nodes use the one that is furthest ahead. So a node that replaces another gives newer
stamps than that one could, even for writes that reached no other node. To keep this true after a wrong clock
is corrected, stamps that are ahead of the time advance slightly more slowly until the time catches up.
"""

from attrs import define, field

NODE_BITS = 32
COUNTER_BITS = 16
TICK = 1 << NODE_BITS
NODE_MASK = TICK - 1
STAMP_BYTES = 12
MAJORITY, MINORITY = 0xFFFF_FF80, 0xFFFF_FFC0
"""No node has these ids. With the second, the other replicas may have decided on a horizon of their own."""
CLOCKS_MS = 5_000
"""The clocks of nodes that serve differ by less."""
_HEARD_MAX = 1 << 95
"""Half of all stamps, up to the year 6429. No stamp follows the last one: no peer may bring a clock there."""
_PARTS = 16
"""Stamps that are ahead of the time lose this fraction of the elapsed time."""


@define
class HybridClock:
    """Gives the stamps of one node."""

    node: int
    """The node's 32-bit id."""
    now_ms: int = 0
    """Wall-clock milliseconds for the running request."""
    last: int = field(default=0)
    """The newest stamp given or seen, with this node's id."""
    lead_ms: int = 0
    """How far the time of stamps is ahead of the wall clock."""
    _mono_ms: int = 0
    """Monotonic time of the last turn."""
    _paced: int = 0
    """The newest stamp at that time, or heard of since. A lead grows from here, not from `last`, which the
    native core may have moved on with the time already."""
    _remainder: int = 0
    """The fraction of a millisecond that stamps have not lost yet."""

    def __attrs_post_init__(self) -> None:
        self.last = self.node

    def advance(self, now_ms: int, stamp_ms: int = 0, mono_ms: int = 0) -> None:
        """Set the wall clock to `now_ms`, and a clock that never jumps to `mono_ms`.

        `stamp_ms` is the time for stamps if it differs.
        """
        self.now_ms, self.lead_ms = now_ms, stamp_ms - now_ms if stamp_ms else 0
        base = ((stamp_ms or now_ms) << (COUNTER_BITS + NODE_BITS)) | self.node
        passed_ms, self._mono_ms = mono_ms - self._mono_ms, mono_ms
        if base > self.last:
            self.last = base
        elif 0 < passed_ms < mono_ms:  # else it is the first time
            grown_ms, self._remainder = divmod(self._remainder + passed_ms * (_PARTS - 1), _PARTS)
            self.last = max(self.last, self._paced + (grown_ms << (COUNTER_BITS + NODE_BITS)))
        self._paced = self.last

    def next(self) -> int:
        """Return a new stamp, newer than all that this node gave or saw."""
        self.last = stamp = self.last + TICK
        return stamp

    def observe(self, stamp: int) -> None:
        """Make all later stamps newer than another node's `stamp`."""
        if stamp > self.last:
            self.last = self._paced = (stamp & ~NODE_MASK) | self.node

    def hear(self, stamp: int) -> None:
        """As `observe`, of what a peer says. Raises ValueError at a stamp that no clock can have given."""
        if not 0 <= stamp < _HEARD_MAX:
            raise ValueError(f"a peer sent an impossible timestamp: {stamp:x}")
        self.observe(stamp)


def horizon_at(ms: int) -> int:
    """Return the GC horizon of a moment: older than all writes stamped at it or later."""
    return ms << (COUNTER_BITS + NODE_BITS)


def is_horizon(stamp: int) -> bool:
    """Whether it is a GC horizon, not the stamp of a write."""
    return stamp > 0 and not stamp & NODE_MASK


def expiry_at(ms: int) -> int:
    """Return the stamp of the tombstone that replaces what has expired at a moment, equal on all nodes."""
    return horizon_at(ms) - TICK + 1


def is_expiry(stamp: int) -> bool:
    """Whether it is such a stamp."""
    return stamp == expiry_at(milliseconds(stamp) + 1)


def partial_horizon(ms: int, node: int, kind: int) -> int:
    """Return a partial horizon just before a moment. Different nodes make different ones."""
    return horizon_at(ms - 1) | (node % (1 << COUNTER_BITS)) << NODE_BITS | kind


def is_partial(horizon: int) -> bool:
    """Whether a GC horizon was decided without some replicas."""
    return horizon & NODE_MASK in (MAJORITY, MINORITY)


def milliseconds(stamp: int) -> int:
    """Return the Unix milliseconds in `stamp`."""
    return stamp >> (COUNTER_BITS + NODE_BITS)


def pack(stamp: int) -> bytes:
    """Encode `stamp` in 12 bytes, which sort like stamps."""
    return stamp.to_bytes(STAMP_BYTES, "big")


def unpack(data: bytes) -> int:
    """Decode a stamp from 12 bytes. Raises ValueError at more: it could be stored, but never sent again."""
    if len(data) > STAMP_BYTES:
        raise ValueError(f"a timestamp of {len(data)} bytes")
    return int.from_bytes(data, "big")
