"""Read a snapshot slot by slot, so that it need not fit into memory."""

from collections import defaultdict
from typing import BinaryIO

from trio_dynomite.data.databases import MARK, is_hidden
from trio_dynomite.storage import snapshot
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.storage.metadata import Item
from trio_dynomite.topology import partitioner


class SnapshotSlots:
    """`store` has the metadata, the slots with hidden records, and those that were loaded."""

    def __init__(self, file: BinaryIO) -> None:
        """Read the whole file once. Raises SnapshotError and OSError."""
        self._file = file
        self._offsets: defaultdict[int, list[int]] = defaultdict(list)
        """Where the frames of each slot begin, until it is loaded."""
        self.facts = snapshot.first_facts(file.read)
        self.fingerprint: str = self.facts["partitioner"]
        self.store = MemoryStore(partitioner.make(*self.fingerprint.split("/", 1)).slot)
        offset, with_hidden = file.tell(), set[int]()
        for slot, _, page in snapshot.pages(file.read, self.facts):
            self._offsets[slot].append(offset)
            offset = file.tell()
            if any([is_hidden(name) for name in page[::2] if name >= MARK]):
                with_hidden.add(slot)
        self.store.metadata.load({item: self.facts.get(item.value, b"") for item in Item})
        for slot in with_hidden:
            self.load(slot)

    def load(self, slot: int) -> None:
        """Put a slot into the store. Each can be loaded once."""
        for offset in self._offsets.pop(slot, ()):
            self._file.seek(offset)
            snapshot.merge_page(self.store, *next(snapshot.frames(self._file.read)))

    def drop(self, slot: int) -> None:
        """Take it out again."""
        for name in [*self.store.records[slot]]:
            self.store.forget(slot, name)
        self.store.records[slot].clear()  # an emptied dictionary keeps its size
