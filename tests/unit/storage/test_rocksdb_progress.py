"""A RocksDB is busy with a large sync only for as long as a slow disk would need."""

from pathlib import Path

import pytest

from tests.rocks import keyspace, opened
from trio_dynomite.storage.rocksdb.opening import ALWAYS, Tuning
from trio_dynomite.storage.rocksdb.progress import Progress
from trio_dynomite.turn import Turn


@pytest.mark.parametrize(
    ("size", "after_s", "is_synced", "is_busy"),
    [
        (100, 0.0, False, False),
        (8 << 20, 0.9, False, True),
        (8 << 20, 1.1, False, False),
        (8 << 20, 0.1, True, False),
    ],
)
def test_a_sync_gets_time_for_its_bytes(
    tmp_path: Path, size: int, after_s: float, is_synced: bool, is_busy: bool
) -> None:
    store, turn = opened(str(tmp_path), Tuning(durability=ALWAYS)), Turn()
    progress = Progress(store, turn)
    keyspace(store).put(b"key", bytes(size))
    store.commit()
    progress.is_made()

    turn.mono_s += after_s
    if is_synced:
        store.synced(store.disk.commits, after_s, None)

    assert progress.is_made() is is_busy
    store.close()
