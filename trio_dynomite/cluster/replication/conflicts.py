"""Notice conflicts in which a write is discarded.

Two writes conflict if neither had seen the other, and one of them **builds** on a version that is replaced as
a whole: it changes a list or a stream, or patches a string. So do writes of different types, and those to
a counter or collection that has expired only on the other side, or later there. Two that only set or delete
are no conflict, nor are those that are merged.

Versions have no history. But the node that made one of the writes can tell in these cases:

* An older effect that builds on a version, or has another type, arrives after its own write.
* A newer patch arrives that builds on an older version than its own.
* It meets a version of another node, and both were written while the two nodes were not connected.
* It meets the tombstone of an expiry, and has kept the key or field alive beyond that time.

So the count is a sign of conflicts, not the number of lost elements. A write can also come twice, or have
reached the node that made the second through another replica. That is not counted between nodes of one
datacenter that have written only at the quorum levels.

The times without a connection are stored with the data. A node that was killed before it noticed a partition
learns its start from the other datacenter. A node can miss a conflict after a partition if it has lost data,
or if the key is written anew before the nodes have exchanged it. It remembers only the last changed strings
of this run (`_PATCHED_MAX`). Without a partition, it misses a plain SET or DEL that loses against a change of
a new key, a counter, a small HyperLogLog, or an item with memcached flags.
"""

from collections import OrderedDict
from collections.abc import Callable, Iterable
from typing import Any

from attrs import define, field

from trio_dynomite.data.cells import Cells
from trio_dynomite.data.databases import is_hidden
from trio_dynomite.data.effect import PATCH, PUT, WHOLE
from trio_dynomite.data.elements import ACTS
from trio_dynomite.data.record import (
    COUNTS,
    EXPIRY,
    STAMP,
    VALUE,
    Record,
    is_counted,
    is_live,
    kind,
    made,
    newest,
)
from trio_dynomite.data.stamp import (
    NODE_BITS,
    NODE_MASK,
    HybridClock,
    horizon_at,
    is_expiry,
    milliseconds,
    unpack,
)
from trio_dynomite.model import Node
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.turn import Turn

_LOG_S = 60.0
_KEY_BYTES = 100
_PATCHED_MAX = 50_000


@define(eq=False)
class Conflicts:
    """The conflicts of one node's writes."""

    clock: HybridClock
    turn: Turn
    log: Callable[..., None]
    count: int = 0
    far_key: bytes | None = None
    """The key of the last one, if the other write was another datacenter's."""
    is_taken: Callable[[bytes], bool] = field(init=False)
    """Whether a former home rolls its writes of a key back."""
    is_unresolved: Callable[[bytes], bool] = lambda key: False
    """Whether this node's last write of a key was not acknowledged, and may be rolled back."""
    are_in_order: Callable[[int], bool] = field(kw_only=True)
    """Whether this node and the one with this id cannot have acknowledged concurrent writes."""
    had_minority: Callable[[int], bool] = field(kw_only=True)
    """Whether this node or the one with this id has `Condition.WAS_ALONE`."""
    keep: Callable[[], None] = field(kw_only=True)
    """Called when `stored` has changed."""
    _apart: dict[int, tuple[int, int | None]] = field(factory=dict)
    """By node id: the milliseconds from and until which it was last disconnected; None: it still is."""
    _relayed: set[int] = field(factory=set)
    """Those of them that can have missed this node's writes only if one of the two `had_minority`."""
    _far: set[int] = field(factory=set)
    """The ids of the nodes of other datacenters that were met."""
    _heard: dict[int, int] = field(factory=dict)
    """By the id of a node that was met: the timestamp of its newest write that may have arrived."""
    _unheard: dict[int, tuple[int, int]] = field(factory=dict)
    """By the id of a far node: the milliseconds between which it got no write of this one, until they met."""
    _patched: OrderedDict[int, int] = field(factory=OrderedDict)
    """By the hash of a string's key, the clock of its last patch that a replica has missed. Its record does
    not show how it was written."""
    _logs_s: float = 0.0

    def parted(self, node: int, since_s: float) -> None:
        """Note that no write has reached the node with this id since a monotonic time."""
        self._apart[node] = self._now_ms - int((self.turn.mono_s - since_s) * 1000), None
        self._relayed.discard(node)
        self.keep()

    def unreached(self, node: int) -> None:
        """Like `parted`, for a node that may have had no connection in this run."""
        if not self._is_apart(node):
            self.parted(node, self.turn.mono_s)

    def met(self, node: int, *, is_far: bool) -> None:
        """Note that a node is connected again."""
        if is_far:
            self._far.add(node)
        self._heard[node] = horizon_at(self._now_ms)
        if self._is_apart(node):
            self._apart[node] = self._apart[node][0], self._now_ms
            self.keep()

    def arrived(self, stamp: int) -> None:
        """Note a write of another node, whoever has sent it."""
        if stamp > self._heard.get(node := stamp & NODE_MASK, stamp):
            self._heard[node] = stamp

    def heard_ms(self, node: int) -> int:
        """As in `History`."""
        return milliseconds(self._heard.get(node, 0))

    def last_heard_by(self, node: int, heard_ms: int) -> None:
        """Take a node's `heard_ms`. The last run may have been cut off from then on."""
        self._far.add(node)  # it may call before it is met
        self._unheard.setdefault(node, (heard_ms, self._now_ms))

    def _is_apart(self, node: int) -> bool:
        return node in self._apart and self._apart[node][1] is None

    def stored(self, nodes: Iterable[Node]) -> dict[str, dict[str, int]]:
        """The times for `recall`, of those of these nodes that are disconnected."""
        apart = [node for node in nodes if self._is_apart(node.id)]
        return {
            "apart": {node.name: self._apart[node.id][0] for node in apart},
            "heard_ms": {node.name: self.heard_ms(node.id) for node in apart},
        }

    def recall(self, node: int, since_ms: int, heard_ms: int, *, has_relay: bool) -> None:
        """Take times of the last run. `has_relay`: other replicas of both nodes have got its writes."""
        self._apart[node] = since_ms, None
        self._heard[node] = horizon_at(heard_ms)
        if has_relay:
            self._relayed.add(node)

    def missed(self, key: bytes, clock: int, patch: list[Any]) -> None:
        """Note a patch that a replica has missed."""
        if patch[1] in (b"append", b"setrange"):
            hashed = hash_of(key)
            self._patched[hashed] = max(clock, self._patched.pop(hashed, 0))
            if len(self._patched) > _PATCHED_MAX:
                self._patched.popitem(last=False)

    @property
    def _now_ms(self) -> int:
        """The time as timestamps have it."""
        return max(self.turn.now_ms, milliseconds(self.clock.last))

    def check_effect(self, key: bytes, record: Record, act: int, stamp: int, payload: Any) -> None:
        """Check an effect before it is merged into `record`."""
        mine = _written_at(record)
        if not mine & NODE_MASK == self.clock.node != stamp & NODE_MASK:
            return
        if stamp < mine:
            is_conflict = act in (PATCH, WHOLE) or _has_other_type(record, act, payload)
        elif act == PATCH:
            parent = unpack(payload[0])
            is_conflict = parent < mine or self._were_apart(mine, parent)
        else:
            return
        if is_conflict and not self.are_in_order(stamp & NODE_MASK):
            self._found(key, stamp)

    def check_record(self, key: bytes, record: Record, other: Record) -> None:
        """Check another replica's record before it is merged into `record`."""
        if not (self._apart or self._far):
            return
        mine, theirs = _written_at(record), _written_at(other)
        self.arrived(theirs)
        if self._is_ended_early(record, other):
            self._found(key, theirs)
            return
        if (
            mine & NODE_MASK != self.clock.node
            or not self._were_apart(mine, theirs)
            or self.are_in_order(theirs & NODE_MASK)
        ):
            return
        if (
            _is_sequence(record)
            or _is_sequence(other)
            or (record[VALUE] is not None and other[VALUE] is not None and kind(record) != kind(other))
            or self._patched.get(hash_of(key)) == mine >> NODE_BITS
        ):
            self._found(key, theirs)

    def _is_ended_early(self, record: Record, other: Record) -> bool:
        """Whether an expiry on another node deletes counts or elements that live on here."""
        extra, theirs = record[COUNTS], other[COUNTS]
        if not isinstance(extra, Cells):
            return is_counted(extra) and self._outlives(record, other[STAMP])
        if self._outlives(record, other[STAMP]):
            return any(cell[STAMP] < other[STAMP] for _, cell in extra.items())
        if not (extra.due_ms and isinstance(theirs, Cells)):
            return False
        fields = ((extra.get(name), cell) for name, cell in theirs.cells.items() if is_expiry(cell[STAMP]))
        return any(own is not None and self._is_ended_early(own, cell) for own, cell in fields)

    def _outlives(self, record: Record, reset: int) -> bool:
        """Whether this node has kept a key or field alive past an expiry, perhaps unknown to the other."""
        if reset <= record[STAMP] or not is_expiry(reset):
            return False
        ended_ms = milliseconds(reset) + 1
        if not is_live(record, max(self._now_ms, ended_ms)):
            return False
        if self._far and record[EXPIRY] & NODE_MASK == self.clock.node:
            return True  # another datacenter needs no partition to miss it
        origins = [count[0] for count in record[COUNTS]] if is_counted(record[COUNTS]) else []
        writers = {stamp & NODE_MASK for stamp in (record[EXPIRY], made(record), *origins)}
        return self.clock.node in writers and any(
            since_ms < milliseconds(newest(record)) and self._was_apart(node, ended_ms)
            for node, (since_ms, _) in self._apart.items()
            if not self.are_in_order(node)
        )

    def _were_apart(self, mine: int, theirs: int) -> bool:
        """Whether both writes were made while this node and the other one were not connected."""
        heard_ms, met_ms = self._unheard.get(node := theirs & NODE_MASK, (0, 0))
        if heard_ms < milliseconds(mine) <= milliseconds(theirs) <= met_ms:
            return True
        return self._was_apart(node, milliseconds(mine)) and self._was_apart(node, milliseconds(theirs))

    def _was_apart(self, node: int, at_ms: int) -> bool:
        apart = self._apart.get(node)
        if apart is None or (node in self._relayed and not self.had_minority(node)):
            return False
        return apart[0] < at_ms <= (apart[1] or self._now_ms)

    def _found(self, key: bytes, theirs: int) -> None:
        # A kill leaves acknowledged writes unresolved, too. Another datacenter's write rolls nothing back.
        is_far = theirs & NODE_MASK in self._far
        if is_hidden(key) or self.is_taken(key) or (self.is_unresolved(key) and not is_far):
            return
        self.count += 1
        self.far_key = key[:_KEY_BYTES] if is_far else None
        if self.turn.mono_s >= self._logs_s:
            self._logs_s = self.turn.mono_s + _LOG_S
            shown = key[:_KEY_BYTES].decode("utf-8", "replace")
            self.log("write.discarded", key=shown, conflicts=self.count)


def _written_at(record: Record) -> int:
    """Return the timestamp of the last write, other than an increment or an expiry time."""
    return max(record[STAMP], made(record))


def _has_other_type(record: Record, act: int, payload: Any) -> bool:
    """Whether an effect writes a string or elements, and `record` has a value of another type."""
    if act in ACTS:
        return record[VALUE] is not None and kind(record) != payload[0]
    return act == PUT and payload is not None and type(record[VALUE]) is str


def _is_sequence(record: Record) -> bool:
    """Whether it has a list, a stream or a module's value."""
    return type(record[VALUE]) is str and not isinstance(record[COUNTS], Cells)
