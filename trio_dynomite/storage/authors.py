"""Tell from its records whether a store was part of a cluster. The first release stored no other sign."""

from collections.abc import Iterator
from itertools import islice

from trio_dynomite.data.record import author
from trio_dynomite.data.stamp import MAJORITY
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.store import Store

_SAMPLES = 64
_NODES = range(2, MAJORITY)
"""Other numbers mark GC horizons, expiry, and keys that another program has written."""
_OWN = range(128)
"""A node's stamps can have the next few numbers after its id, too."""


def has_other_authors(store: Store, node: int) -> bool:
    """Whether a sample of the records has one that the node with this id has not written."""
    authors = store.listed_authors() if store.capabilities.is_remote else _sampled_authors(store)
    return any(one in _NODES and one - node not in _OWN for one in authors)


def _sampled_authors(store: Store) -> Iterator[int]:
    filled = store.filled(range(SLOTS))
    for slot in filled[:: len(filled) // _SAMPLES + 1]:
        with store.beside_damage():
            yield from [author(record) for _, record in islice(store.records[slot].items(), 1)]
