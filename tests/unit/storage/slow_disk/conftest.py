"""A disk whose waits the tests choose, and spies on what a turn reads from it."""

from collections.abc import Iterable, Iterator
from typing import Any

import pytest
from attrs import evolve

from tests.unit.storage.slow_disk.subject import READ_S
from trio_dynomite.storage.rocksdb import sequence
from trio_dynomite.storage.rocksdb.containers import BODIES
from trio_dynomite.storage.rocksdb.disk import Area, Disk, Range
from trio_dynomite.storage.rocksdb.fetching import Batch, Fetcher
from trio_dynomite.storage.rocksdb.opening import Tuning
from trio_dynomite.storage.rocksdb.records import RECORDS
from trio_dynomite.storage.verify import Verifier
from trio_dynomite.testing import slow_disk


@pytest.fixture(autouse=True)
def _small_and_closed(few_slots: None, closed_slow_disks: None) -> None:
    """All tests here need both."""


@pytest.fixture(params=[True, False], ids=["core", "python"])
def uses_core(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> bool:
    for name, value in {"_CACHES": [1 << 20], "_READS_S": [READ_S], "_AT_HAND": 0, "_FAILS": 0}.items():
        monkeypatch.setattr(slow_disk, name, value)
    monkeypatch.setattr(slow_disk, "_CONGESTS", 0)
    monkeypatch.setattr(slow_disk, "_TUNING", evolve(slow_disk._TUNING, many=Tuning().many))
    return bool(request.param)


@pytest.fixture
def waited_for(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """The keys of bodies that a turn has read before a thread did."""
    waited: list[bytes] = []
    cached: set[tuple[Disk, bytes]] = set()
    arrived, get, chunk = Fetcher.arrived, Area.get, Disk.chunk

    def note_batch(fetcher: Fetcher, batch: Batch, *rest: Any) -> Any:
        cached.update([(fetcher.disk, name) for name in batch.names])
        return arrived(fetcher, batch, *rest)

    def peek(disk: slow_disk.SlowDisk, name: bytes) -> tuple[bool, bytes | None]:
        assert disk._rocks is not None
        if (disk._rocks.disk, name) not in cached or name[:1] != BODIES:
            return True, None
        data = disk._rocks.disk.database.get(name)
        return data is not None, data

    def note_key(area: Area, key: bytes) -> bytes | None:
        if key[:1] == BODIES and key not in area.pending and (area.disk, key) not in cached:
            waited.append(key)
        return get(area, key)

    def note_range(disk: Disk, lower: bytes, *rest: Any, **options: Any) -> Any:
        found = chunk(disk, lower, *rest, **options)
        waited.extend([key for key, _ in found[0] if key[:1] == BODIES and (disk, key) not in cached])
        return found

    monkeypatch.setattr(sequence, "_NEAR_BYTES", 0)  # here, each key has a block of its own
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    monkeypatch.setattr(Fetcher, "arrived", note_batch)
    monkeypatch.setattr(slow_disk.SlowDisk, "peek", peek)
    monkeypatch.setattr(Area, "get", note_key)
    monkeypatch.setattr(Disk, "chunk", note_range)
    return waited


@pytest.fixture
def unread(monkeypatch: pytest.MonkeyPatch) -> list[bytes]:
    """The keys that a walk has found before they were read ahead. Every step of that waits."""
    found: list[bytes] = []
    cached: set[tuple[Disk, bytes]] = set()
    read_ahead, chunk = Disk.read_ahead, Disk.chunk

    def note_ahead(disk: Disk, ranges: Iterable[Range], room: int) -> Iterator[None]:
        for one in filter(None, ranges):
            yield from read_ahead(disk, [one], room)
            cached.update([(disk, key) for key, _ in chunk(disk, *one)[0]])

    def note_walk(disk: Disk, *range_: Any, **options: Any) -> Any:
        walked = chunk(disk, *range_, **options)
        found.extend(
            [key for key, _ in walked[0] if key[:1] in (BODIES, RECORDS) and (disk, key) not in cached]
        )
        return walked

    monkeypatch.setattr(slow_disk, "_WAITS", 1)
    monkeypatch.setattr(Verifier, "step", lambda verifier, now_s: None)
    monkeypatch.setattr(Disk, "read_ahead", note_ahead)
    monkeypatch.setattr(Disk, "chunk", note_walk)
    return found
