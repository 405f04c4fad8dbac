"""Threads bring missing records into the cache of a RocksDB store."""

from pathlib import Path

import trio

from tests.rocks import counted, keyspace, opened
from trio_dynomite.storage.rocksdb.reading import Reading

KEYS = [b"%d" % number for number in range(300)]


def test_fetched_records_are_reused_and_waiters_fail_separately(tmp_path: Path) -> None:
    store = opened(str(tmp_path))
    for key in KEYS[::2]:
        keyspace(store).put(key, key)
    store.close()
    store = opened(str(tmp_path))
    errors: list[Exception] = []
    called: list[str] = []
    reading = Reading(store.fetcher, errors.append)

    async def fetch() -> None:
        async with trio.open_nursery() as nursery:
            is_watched = trio.Event()
            nursery.start_soon(reading.run, lambda _: is_watched.set(), lambda _: None)
            await is_watched.wait()
            assert not store.when_here(KEYS[:10], lambda: called.remove("absent"))
            assert not store.when_here(KEYS, lambda: called.append("all"))
            store.commit()
            while not called:
                await trio.lowlevel.wait_readable(reading.fd)
                reading.on_ready(0)
            nursery.cancel_scope.cancel()

    trio.run(fetch)

    before, ks = counted(store), keyspace(store)
    assert [ks.get(key) for key in KEYS] == [None if int(key) % 2 else key for key in KEYS]
    assert (counted(store), store.disk.users) == (before, 0)
    assert ([type(error) for error in errors], called) == ([ValueError], ["all"])
    store.close()
