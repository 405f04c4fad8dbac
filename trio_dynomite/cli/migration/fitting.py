"""Whether a cluster can hold some keys, as far as that can be known before they are written. No I/O.

The sizes are lower bounds, so that nothing is refused that would fit.
"""

from __future__ import annotations

import zlib
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from math import inf

from attrs import define

from trio_dynomite.admin.words import size
from trio_dynomite.cli.migration.entries import Entry, Item
from trio_dynomite.cli.migration.large import TooLongError, steps_of
from trio_dynomite.commands.dump.values import STRING
from trio_dynomite.commands.refusals import STRINGS_ONLY
from trio_dynomite.model import ENGINES
from trio_dynomite.wording import quoted_text

Facts = Mapping[str, str]
"""The fields of a node's INFO."""
_KEY_BYTES = 48
"""What a key takes in memory at least, besides its name and its payload. That has 16 bytes of framing."""
_SAMPLE_BYTES = 1 << 16
"""So much of a value shows how well a disk can compress it."""


@define(eq=False)
class Fit:
    """Adds up what keys need of a cluster."""

    nodes: Collection[Facts]
    """Those that have answered."""
    databases: Collection[int]
    longest: int
    """The bytes of one argument."""
    memory: int = 0
    """Without the largest key, since a node takes one more write for as long as it is below its limit."""
    disk: int = 0
    _largest: int = 0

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
            smaller, self._largest = sorted((self._largest, _KEY_BYTES + len(entry.key) + length))
            self.memory += smaller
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
        """Return why no rack has room for the keys when it is empty; "" if one may have."""
        rooms = {one.get("node", ""): self._room(one) for one in self.nodes}
        racks = [[rooms[name] for name in rack] for rack in _racks(self.nodes) if rack <= rooms.keys()]
        if not racks or any([sum([share for share, _ in rack]) >= 1 for rack in racks]):
            return ""
        best = max(racks, key=lambda rack: sum([share for share, _ in rack]))
        need, what, remedy = best[0][1]
        has = size(round(sum([share for share, _ in best]) * need))
        return f"its keys need at least {size(need)} of {what}, but a rack has {has}: {remedy}, or add nodes"

    def _room(self, node: Facts) -> tuple[float, tuple[int, str, str]]:
        """The share of the keys that a node can hold, and how to describe what it lacks."""
        if "rocksdb_room_bytes" in node:
            room = int(node["rocksdb_room_bytes"]) + int(node.get("rocksdb_tables_bytes", 0))
            return room / self.disk if self.disk else inf, (self.disk, "disk", "free some space")
        on_server = int(node.get("storage_server_maxmemory", 0))
        room = on_server or int(node.get("maxmemory", 0))
        remedy = "give the storage servers more" if on_server else "raise limits.max_memory"
        return room / self.memory if room and self.memory else inf, (self.memory, "memory", remedy)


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
