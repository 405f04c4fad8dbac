"""The body of a stream: its entries, counters and consumer groups, and the operations that change them.

A command decides what happens (ids, times, recipients) and passes it as an **operation**: a list that starts
with a name. Every replica applies the same operations in the same order and decides nothing, so equal bodies
stay equal. Ids in operations have 16 bytes (`entry_id.py`).
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from itertools import chain, islice
from sys import getsizeof
from types import MappingProxyType
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.data.containers import MEMORY, Containers
from trio_dynomite.data.entry_id import decode, encode
from trio_dynomite.data.footprints import BODY, BYTES, ENTRY, LOOKED_AT, POINTER, RECORD, extrapolated
from trio_dynomite.data.sequence import REMOVED_MAX
from trio_dynomite.data.sized import SizedEntries, shrink
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.errors import ProtocolError

STREAM = "stream"
_ENTRIES, _PENDING, _GROUP = b"entries", b"pending", b"whole group"
"""Operations that only inverses have."""


@define(eq=False)
class StreamBody:
    """Implements `types.PatchedBody`. An empty stream still exists.

    `entries` maps an id to its fields and values, a flat tuple. It is a `SortedDict`, or an object with these
    of its methods: `len`, `in`, `get(id)`, `[id] = fields`, `del [id]`, `items()`, `peekitem(0)`,
    `peekitem(-1)` and `irange(minimum, maximum, inclusive, reverse)`.
    """

    shape: ClassVar[str] = STREAM
    kind: ClassVar[str] = STREAM
    made: ClassVar[int] = 0
    digest: ClassVar[int] = 0

    entries: Any = field(factory=MEMORY.entries)
    last_id: int = 0
    """The last id given; the next one is greater."""
    max_deleted_id: int = 0
    """The greatest id that was deleted explicitly (not by trimming)."""
    added: int = 0
    """The number of entries ever added."""
    groups: dict[bytes, Group] = field(factory=dict)
    group_changes: int = 0
    """The number of operations on groups. An engine on disk writes groups when it has grown."""
    containers: Containers = MEMORY
    """Where the entries are stored."""
    left_out: int = field(default=0, init=False)
    """How many entries it lacks, if it is an excerpt (`excerpts.py`)."""
    changed_group: bytes = field(default=b"", init=False)
    _others_size: int | None = field(default=None, init=False)
    """The bytes of all groups except the one that was changed last; None: nobody has asked yet."""

    def __len__(self) -> int:
        return len(self.entries)

    def __eq__(self, other: object) -> bool:
        return isinstance(other, StreamBody) and self.pack() == other.pack()

    __hash__ = None  # type: ignore[assignment]  # it changes

    @property
    def first_id(self) -> int:
        """Return the lowest existing id; 0 if there is none."""
        return int(self.entries.peekitem(0)[0]) if self.entries else 0

    @property
    def top_id(self) -> int:
        """Return the greatest existing id; 0 if there is none."""
        return int(self.entries.peekitem(-1)[0]) if self.entries else 0

    @property
    def groups_size(self) -> int:
        """Return about the bytes of all groups. Only the first call looks at each."""
        changed = self._size_of_group(self.changed_group)
        if self._others_size is None:
            self._others_size = sum(map(self._size_of_group, self.groups)) - changed
        return self._others_size + changed

    def _size_of_group(self, name: bytes) -> int:
        group = self.groups.get(name)
        return 0 if group is None else len(name) + group.size

    def before_group_change(self, name: bytes) -> None:
        """Note that a group is created, changed or removed next."""
        self.group_changes += 1
        if self._others_size is not None and name != self.changed_group:
            self._others_size += self._size_of_group(self.changed_group) - self._size_of_group(name)
        self.changed_group = name

    def apply(self, operation: Sequence[Any]) -> Any:
        """Apply an operation, `[name, argument…]`, and return the result of its method.

        Raises:
            ProtocolError: the operation is unknown, or does not fit this stream.
        """
        perform = _OPERATIONS.get(operation[0]) if operation else None
        if perform is None:
            raise ProtocolError(f"unknown operation on a stream: {operation[:1]}")
        try:
            if operation[0] not in _OF_ENTRIES:
                self.before_group_change(operation[1])
            return perform(self, *operation[1:])
        except (LookupError, TypeError, ValueError) as error:
            raise ProtocolError(f"operation {operation[0]!r} does not fit this stream") from error

    def inverse(self, operation: Sequence[Any], *, is_stored: bool = False) -> list[list[Any]] | None:
        """As in `PatchedBody`."""
        if operation[0] in (b"add", b"trim"):  # hot: XADD
            added = [(operation[1], None)] if operation[0] == b"add" else []
            trimmed = self._up_to(operation[-1], REMOVED_MAX if is_stored else len(self))
            return None if trimmed is None else [[_ENTRIES, [*added, *trimmed]], self._setting_counters()]
        match operation:
            case [b"delete", ids]:
                entries = [(one, self.entries.get(decode(one))) for one in ids]
                return [[_ENTRIES, entries], self._setting_counters()]
            case [b"setid", *_]:
                return [self._setting_counters()]
            case [b"group", name, *_]:
                return self._setting_group(name, None, ())
            case [b"drop", name]:
                return None if is_stored else [[_GROUP, name, self.groups[name]]]
            case [b"see", name, consumer, *_]:
                return self._setting_group(name, consumer, ())
            case [b"forget", name, consumer]:
                pending = self.groups[name].consumers[consumer].pending
                is_too_long = is_stored and len(pending) > REMOVED_MAX
                return None if is_too_long else self._setting_group(name, consumer, pending)
            case [b"read" | b"claim", name, consumer, ids, *_]:
                return self._setting_group(name, consumer, map(decode, ids))
            case [b"ack", name, ids]:
                return self._setting_group(name, None, map(decode, ids))
        raise AssertionError(f"the operation {operation[0]!r} on streams has no inverse")

    def _up_to(self, last: bytes | None, most: int) -> list[tuple[bytes, Any]] | None:
        """Return the entries that a trim removes, as `_ENTRIES` has them; None if they are more."""
        if last is None:
            return []
        ids = [*islice(self.entries.irange(None, decode(last)), most + 1)]
        return None if len(ids) > most else [(encode(one), self.entries.get(one)) for one in ids]

    def _setting_counters(self) -> list[Any]:
        return [b"setid", encode(self.last_id), self.added, encode(self.max_deleted_id)]

    def _setting_group(self, name: bytes, consumer: bytes | None, ids: Iterable[int]) -> list[list[Any]]:
        """Return what restores a group's position, one of its consumers and some pending entries."""
        group = self.groups.get(name)
        if group is None:
            return [[b"drop", name]]
        pending = [(encode(entry_id), group.pending.get(entry_id)) for entry_id in ids]
        known = None if consumer is None else group.consumers.get(consumer)
        times = None if known is None else (known.seen_ms, known.active_ms)
        head = [b"group", name, encode(group.last_id), group.entries_read]
        return [head, [_PENDING, name, consumer, times, pending]]

    def take_back(self, inverse: list[list[Any]]) -> None:
        """As in `PatchedBody`."""
        for operation in inverse:
            if operation[0] == _ENTRIES:
                self._restore_entries(operation[1])
            elif operation[0] == _PENDING:
                self.groups[operation[1]].restore(*operation[2:])
            elif operation[0] == _GROUP:
                self.before_group_change(operation[1])
                self.groups[operation[1]] = operation[2]
            else:
                self.apply(operation)

    def _restore_entries(self, entries: list[tuple[bytes, Sequence[bytes] | None]]) -> None:
        for entry_id, fields in entries:
            if fields is not None:
                self.entries[decode(entry_id)] = tuple(fields)
            elif decode(entry_id) in self.entries:
                del self.entries[decode(entry_id)]

    def add(self, entry_id: bytes, fields: list[bytes], cut: bytes | None) -> int:
        """Add an entry, then `trim` up to `cut` if given, and return how many entries were trimmed."""
        number = decode(entry_id)
        # The garbage collector ignores tuples of bytes, but never lists.
        self.entries[number] = tuple(fields)
        self.last_id = number
        self.added += 1
        return 0 if cut is None else self.trim(cut)

    def trim(self, cut: bytes) -> int:
        """Remove the entries up to and with the id `cut`; how many."""
        if hasattr(self.entries, "trim"):  # on disk, each deletion would read its entry again
            return int(self.entries.trim(decode(cut)))
        ids = list(self.entries.irange(None, decode(cut)))
        for entry_id in ids:
            del self.entries[entry_id]
        return len(ids)

    def delete(self, ids: list[bytes]) -> None:
        """Remove existing entries."""
        for entry_id in map(decode, ids):
            del self.entries[entry_id]
            self.max_deleted_id = max(self.max_deleted_id, entry_id)

    def set_id(self, last_id: bytes, added: int, max_deleted_id: bytes) -> None:
        """Set the counters."""
        self.last_id, self.added, self.max_deleted_id = decode(last_id), added, decode(max_deleted_id)

    def set_group(self, name: bytes, last_id: bytes, entries_read: int | None) -> None:
        """Set how far group `name` has read, and create it if it is absent."""
        group = self.groups.get(name)
        if group is None:
            self.groups[name] = Group(decode(last_id), entries_read)
        else:
            group.last_id, group.entries_read = decode(last_id), entries_read

    def drop_group(self, name: bytes) -> None:
        """Remove a group and all that is pending in it."""
        del self.groups[name]
        shrink(self.groups)

    def see_consumer(self, group: bytes, name: bytes, seen_ms: int, active_ms: int | None) -> None:
        """`Group.see`."""
        self.groups[group].see(name, seen_ms, active_ms)

    def drop_consumer(self, group: bytes, name: bytes) -> int:
        """Remove a consumer (`Group.forget`)."""
        return self.groups[group].forget(name)

    def read(
        self, group: bytes, consumer: bytes, ids: list[bytes], now_ms: int, entries_read: int | None
    ) -> None:
        """Entries, ascending and new to the group, are delivered to a consumer for the first time."""
        reader = self.groups[group]
        numbers = list(map(decode, ids))
        reader.assign(reader.see(consumer, now_ms, now_ms), numbers, now_ms, [1] * len(numbers))
        reader.last_id, reader.entries_read = numbers[-1], entries_read

    def claim(self, group: bytes, consumer: bytes, ids: list[bytes], time_ms: int, counts: list[int]) -> None:
        """Assign entries to an existing consumer (`Group.assign`)."""
        reader = self.groups[group]
        reader.assign(reader.consumers[consumer], map(decode, ids), time_ms, counts)

    def acknowledge(self, group: bytes, ids: list[bytes]) -> int:
        """`Group.acknowledge`."""
        return self.groups[group].acknowledge(map(decode, ids))

    def pack(self) -> list[Any]:
        """Encode the body as nested lists of bytes, integers and None; equal bodies give equal lists."""
        entries = [[encode(number), [*fields]] for number, fields in self.items()]
        return self.pack_with(entries, self._packed_groups())

    def items(self) -> Iterable[tuple[int, tuple[bytes, ...]]]:
        """Return the ids with their fields and values, in order."""
        items: Iterable[tuple[int, tuple[bytes, ...]]] = self.entries.items()
        return items

    def _packed_groups(self) -> list[Any]:
        return [[name, group.pack()] for name, group in sorted(self.groups.items())]

    def pack_with(self, entries: Any, groups: Any) -> list[Any]:
        """The same, with entries and groups that are encoded already."""
        return [STREAM, [encode(self.last_id), encode(self.max_deleted_id), self.added, entries, groups]]

    @classmethod
    def unpack(cls, packed: list[Any], containers: Containers = MEMORY) -> StreamBody:
        """Decode a body into containers."""
        last_id, max_deleted_id, added, listed, groups = packed[1]
        body = cls(containers.entries(), containers=containers)
        for entry_id, fields in listed:
            body.entries[decode(entry_id)] = tuple(fields)
        body.set_id(last_id, added, max_deleted_id)
        body.groups = {name: Group.unpack(group) for name, group in groups}
        return body

    def on(self, containers: Containers) -> StreamBody:
        """Another body like this one, in other containers."""
        body = self.without_entries(containers)
        for entry_id, fields in self.items():
            body.entries[entry_id] = fields
        return body

    def without_entries(self, containers: Containers) -> StreamBody:
        """The same with only the counters and groups."""
        return StreamBody.unpack(self.pack_with([], self._packed_groups()), containers)

    @property
    def element_count(self) -> int:
        """As in `Body`."""
        return len(self) + sum([len(group.pending) for group in self.groups.values()])

    @property
    def core_size(self) -> int:
        """As in `Body`."""
        return BODY + self.entries.size + self.groups_size if self.containers.is_in_core else 0

    def content_size(self) -> int:
        """As in `Body`."""
        if isinstance(self.entries, SizedEntries):
            return self.entries.live_size + self.groups_size
        last = [self.entries.peekitem(-1)[1]] if len(self) > LOOKED_AT else []  # as for a list
        sizes = (sum(map(len, fields)) for fields in chain(last, self.entries.values()))
        return extrapolated(sizes, LOOKED_AT, len(self)) + self.groups_size

    def overhead(self) -> int:
        """As in `Body`."""
        texts: int = getattr(self.entries, "text_count", 2 * len(self))  # unknown on disk
        return BODY + (ENTRY + RECORD) * len(self) + (BYTES + POINTER) * texts

    def measured_size(self, samples: int) -> int:
        """As in `Body`."""
        sizes = (sum(map(getsizeof, fields)) for fields in self.entries.values())
        return (
            BODY + extrapolated(sizes, samples, len(self)) + (ENTRY + RECORD) * len(self) + self.groups_size
        )


_OF_ENTRIES = frozenset({b"add", b"trim", b"delete", b"setid"})
_OPERATIONS: Mapping[bytes, Callable[..., Any]] = MappingProxyType(
    {
        b"add": StreamBody.add,
        b"trim": StreamBody.trim,
        b"delete": StreamBody.delete,
        b"setid": StreamBody.set_id,
        b"group": StreamBody.set_group,
        b"drop": StreamBody.drop_group,
        b"see": StreamBody.see_consumer,
        b"forget": StreamBody.drop_consumer,
        b"read": StreamBody.read,
        b"claim": StreamBody.claim,
        b"ack": StreamBody.acknowledge,
    }
)
