"""The RocksDB engine: records, and the elements of collections, under keys of a RocksDB.

Read in this order: `disk.py` and `deferred.py` (writing), `data/codec.py` (bytes), `containers.py` and its
containers (`cells.py`, `order.py`, `sequence.py`, `entries.py`), `bodies.py` (large bodies), `packing.py`
(small ones), `segments.py` (long strings), `fetching.py`, `ranges.py` and `keeping.py` (what is
in memory), `records.py` (one value for each key), `journal.py` and `summaries.py` (digests and counts),
`store.py`.
"""
