"""The names of a huge slot are sorted into its parts without all being in memory."""

import os
import tracemalloc
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.engines import rocks_store
from trio_dynomite.cluster.recovery import parts
from trio_dynomite.data.stamp import TICK
from trio_dynomite.storage.contract import hash_of
from trio_dynomite.storage.rocksdb import name_lists

NAMES = [b"%0200d" % number for number in range(20_000)]


@pytest.fixture(autouse=True)
def little_memory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(name_lists, "_MEMORY_BYTES", 100_000)


@pytest.mark.thorough
@pytest.mark.slow
def test_splitting_a_huge_slot_lists_all_keys_in_little_memory(tmp_path: Path) -> None:
    store = rocks_store(lambda key: 0)
    store.name_lists = lambda: name_lists.DiskNameLists(str(tmp_path))
    for name in NAMES:
        store.put(0, name, TICK, b"v", 0)
    store.commit()
    divided = parts.Parts(store, 0, 7)

    tracemalloc.start()
    try:
        while not divided.sort():
            store.commit()  # the end of a turn
        assert tracemalloc.get_traced_memory()[0] < 300_000
    finally:
        tracemalloc.stop()

    divided.add(b"late")
    for part in range(8):
        assert divided.keys(part) == [name for name in (*NAMES, b"late") if hash_of(name) % 7 == part]


@pytest.mark.parametrize("failure", [OSError, 10], ids=["refused", "short"])
def test_key_list_in_a_temporary_file_loses_no_key_on_a_full_disk(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, failure: object
) -> None:
    lists, write = name_lists.DiskNameLists(str(tmp_path)), os.pwrite
    for at, name in enumerate(NAMES[:3000]):
        if at % 1000 == 0:
            monkeypatch.setattr(os, "pwrite", Mock(side_effect=[failure] * 9) if at == 1000 else write)
        lists.add(at % 2, name)

    assert (lists.names(0), lists.names(1)) == (NAMES[:3000:2], NAMES[1:3000:2])
    fd = lists._fd
    del lists
    with pytest.raises(OSError, match="Bad file descriptor"):
        os.fstat(fd)
    assert not list(tmp_path.iterdir())
