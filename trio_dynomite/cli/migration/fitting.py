"""Whether a cluster can hold some keys, as far as that can be known before they are written. No I/O.

A node's memory is counted by the node's own code (`weighing.py`). What a storage server or a disk needs is
not ours to count. These sizes are lower bounds, so that nothing is refused that would fit.
"""

import zlib
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from enum import Enum, auto
from math import inf

from attrs import define, field

from trio_dynomite.admin.words import size
from trio_dynomite.cli.migration.entries import Entry, Item
from trio_dynomite.cli.migration.large import TooLongError, steps_of
from trio_dynomite.cli.migration.weighing import Weigher
from trio_dynomite.commands.dump.values import STRING
from trio_dynomite.commands.refusals import STRINGS_ONLY
from trio_dynomite.model import ENGINES
from trio_dynomite.storage.usage import NO_EVICTION, SLACK
from trio_dynomite.wording import quoted_text

Facts = Mapping[str, str]
"""The fields of a node's INFO."""
_KEY_BYTES = 48
"""What a key takes in memory at least, besides its name and its payload. That has 16 bytes of framing."""
_SAMPLE_BYTES = 1 << 16
"""So much of a value shows how well a disk can compress it."""


@define(eq=False)
class _Memory:
    """The bytes of keys, by one measure."""

    weigh: Callable[[Entry], int]
    needed: int = 0
    """Without the largest key, since a node takes one more write for as long as it is below its limit."""
    _largest: int = 0

    def add(self, entry: Entry) -> None:
        smaller, self._largest = sorted((self._largest, self.weigh(entry)))
        self.needed += smaller


def _least_bytes(entry: Entry) -> int:
    return _KEY_BYTES + len(entry.key) + len(entry.payload)


class _Measure(Enum):
    """How the memory of a node is counted."""

    NATIVE_STORE = auto()
    LOWER_BOUND = auto()
    """None of our stores has a limit there."""

    def weigher(self) -> Callable[[Entry], int]:
        if self is _Measure.LOWER_BOUND:
            return _least_bytes
        return Weigher().weigh


def _measure_of(node: Facts) -> _Measure:
    if node.get("storage_engine", "memory") != "memory" or not int(node.get("maxmemory", 0)):
        return _Measure.LOWER_BOUND
    return _Measure.NATIVE_STORE


@define(eq=False)
class Fit:
    """Adds up what keys need of a cluster."""

    nodes: Collection[Facts]
    """Those that have answered."""
    databases: Collection[int]
    longest: int
    """The bytes of one argument."""
    disk: int = 0
    _memories: dict[_Measure, _Memory] = field(init=False)

    def __attrs_post_init__(self) -> None:
        self._memories = {one: _Memory(one.weigher()) for one in set(map(_measure_of, self.nodes))}

    def add(self, items: Iterable[Item]) -> str:
        """Count keys. Returns why the cluster would refuse one of them, or ""."""
        engines = [ENGINES.get(one.get("storage_engine", "")) for one in self.nodes]
        has_types, packer = all([one.has_types for one in engines if one]), zlib.compressobj(1)
        for entry in items:
            if not isinstance(entry, Entry):
                continue
            if why := self._refusal(entry, has_types=has_types):
                return f"the key {quoted_text(entry.key[:100])} of database {entry.database}: {why}"
            length = len(entry.payload)
            for memory in self._memories.values():
                memory.add(entry)
            if length > _SAMPLE_BYTES:
                self.disk += len(zlib.compress(entry.payload[:_SAMPLE_BYTES], 1)) * length // _SAMPLE_BYTES
            else:
                self.disk += len(packer.compress(entry.key + entry.payload))
        return ""

    def _refusal(self, entry: Entry, *, has_types: bool) -> str:
        if entry.database not in self.databases:
            return "the cluster does not have that database"
        if not has_types and entry.payload[0] != STRING:
            return STRINGS_ONLY
        try:
            if max(len(entry.key), len(entry.payload)) > self.longest:
                steps_of(entry, self.longest)
        except TooLongError as why:
            return str(why)
        return ""

    def why_no_room(self) -> str:
        """Return why a rack has no room for the keys when it is empty; "" if all may have.

        Each rack holds all keys, and a primary that is full refuses or evicts for all replicas."""
        rooms = {one.get("node", ""): self._room(one) for one in self.nodes}
        for rack in [sorted(rack) for rack in _racks(self.nodes) if rack <= rooms.keys()]:
            shares, lacks = zip(*[rooms[name] for name in rack], strict=True)
            if sum(shares) < 1:
                (need, what, remedy, _), has = lacks[0], size(sum([room for *_, room in lacks]))
                return (
                    f"its keys need at least {size(need)} of {what}, but the rack of {rack[0]} has {has}:"
                    f" {remedy}, or add nodes"
                )
        return ""

    def _room(self, node: Facts) -> tuple[float, tuple[int, str, str, int]]:
        """The share of the keys that a node can hold, and to describe a lack: need, of what, remedy, room."""
        if "rocksdb_room_bytes" in node:
            room = int(node["rocksdb_room_bytes"]) + int(node.get("rocksdb_tables_bytes", 0))
            return room / self.disk if self.disk else inf, (self.disk, "disk", "free some space", room)
        on_server = int(node.get("storage_server_maxmemory", 0))
        room = on_server or int(node.get("maxmemory", 0))
        remedy = "give the storage servers more" if on_server else "raise limits.max_memory"
        needed = self._memories[measure := _measure_of(node)].needed
        # A full cache can be above its limit, and its own backup must fit.
        if measure is not _Measure.LOWER_BOUND and node.get("maxmemory_policy", NO_EVICTION) != NO_EVICTION:
            return room * (1 + SLACK) / needed if needed else inf, (needed, "memory", remedy, room)
        return room / needed if room and needed else inf, (needed, "memory", remedy, room)


def _racks(nodes: Collection[Facts]) -> list[set[str]]:
    """The names in each rack, including the nodes that have not answered."""
    racks = defaultdict[tuple[str, str], set[str]](set)
    for node in nodes:
        racks[node.get("datacenter", ""), node.get("rack", "")].add(node.get("node", ""))
        for name, line in node.items():
            if name.startswith("peer_") and "rack=" in line:
                peer = dict([word.partition("=")[::2] for word in line.split(",")])
                racks[peer["datacenter"], peer["rack"]].add(name.removeprefix("peer_"))
    return [*racks.values()]
