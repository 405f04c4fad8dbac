"""Check that each index of a node equals one that is built anew from the node's records."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from attrs import define

from trio_dynomite.errors import UnreadableError
from trio_dynomite.search.documents import document_at, keys_among
from trio_dynomite.search.index import Index
from trio_dynomite.search.indexer import Indexer
from trio_dynomite.search.indexes import Indexes
from trio_dynomite.search.numbers import NUMBER_BITS
from trio_dynomite.search.pace import finished

_PAUSE_S, _PAUSE_A_KEY_S = 0.1, 0.005


@define(eq=False)
class IndexChecks:
    """Those of one run of a node. They read all documents, so they are rarer the more there are."""

    indexes: Indexes
    _next_s: float = 0.0
    _latest_ms: int = 0
    """What has expired by this time stays out of an index, even if the clock goes back."""

    def differences(self) -> Iterator[str]:
        """Say how the indexes are wrong, if a check is due. Call it after each turn."""
        coordinator = self.indexes.coordinator
        self._latest_ms = max(self._latest_ms, coordinator.keyspace.now_ms)
        if coordinator.turn.mono_s < self._next_s or coordinator.store.written:
            return
        for name, indexer in self.indexes.indexers.items():
            if indexer.is_idle and not self._has_expired(indexer.index):
                self._next_s = max(self._next_s, coordinator.turn.mono_s + _PAUSE_S)
                self._next_s += _PAUSE_A_KEY_S * len(indexer.index.ties)
                with suppress(UnreadableError):
                    if wrong := _difference(indexer.index.contents(), self._rebuilt(indexer).contents()):
                        yield f"{name!r} has {wrong}"

    def _has_expired(self, index: Index) -> bool:
        """Whether a document waits for the next search, or for its removal from the store."""
        return bool(index._dues) and index._dues[0] >> NUMBER_BITS <= self._latest_ms

    def _rebuilt(self, indexer: Indexer) -> Index:
        definition, store = indexer.definition, indexer.coordinator.store
        index, partitioner = Index(definition), indexer.coordinator.table.ring.partitioner
        for slot in store.filled(range(len(store.records))):
            for key in keys_among(definition, [*store.keys(slot)]):
                if document := document_at(store, partitioner, definition, key, self._latest_ms, None):
                    finished(index.put(document))
        return index


def _difference(held: Any, right: Any) -> str:
    """Describe the first place at which two contents differ; "" if there is none."""
    if held == right:
        return ""
    if isinstance(held, dict) and isinstance(right, dict):
        name = next(name for name in {**held, **right} if held.get(name, ()) != right.get(name, ()))
        return f"{name!r}: {_difference(held.get(name), right.get(name))}"
    return f"{held!r:.300} in place of {right!r:.300}"
