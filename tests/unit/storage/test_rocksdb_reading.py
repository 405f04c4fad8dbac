"""Threads bring missing records into the cache of a RocksDB store."""

import ctypes
import os
import platform
import subprocess
import sys
from pathlib import Path

import pytest
import trio

from tests.rocks import counted, keyspace, opened
from trio_dynomite.storage.rocksdb.reading import Reading

KEYS = [b"%d" % number for number in range(300)]


def test_prefetched_records_are_cached_and_a_failing_callback_spares_the_others(tmp_path: Path) -> None:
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


class Allocated(ctypes.Structure):
    _fields_ = [("before", ctypes.c_size_t * 7), ("in_use", ctypes.c_size_t), ("after", ctypes.c_size_t * 2)]


def test_looking_for_absent_keys_leaks_no_memory(tmp_path: Path) -> None:
    allocated = getattr(ctypes.CDLL(None), "mallinfo2", None) or pytest.skip("this needs the GNU C library")
    allocated.restype = Allocated
    store = opened(str(tmp_path))
    reading, before = Reading(store.fetcher, print), allocated().in_use
    assert all(reading.peek(b"absent") == (False, None) for _ in range(100_000))
    assert allocated().in_use - before < 1 << 20
    store.close()


_ARENAS = """
import ctypes, threading
from trio_dynomite.node.allocator import use_one_arena
use_one_arena()
thread = threading.Thread(target=bytearray, args=[8000])
thread.start()
thread.join()
ctypes.CDLL(None).malloc_stats()
"""


@pytest.mark.slow
@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="this needs the GNU C library")
@pytest.mark.parametrize(("chosen", "arenas"), [({}, 1), ({"MALLOC_ARENA_MAX": "4"}, 2)])
def test_malloc_arenas_are_limited_unless_malloc_arena_max_is_set(
    chosen: dict[str, str], arenas: int
) -> None:
    others = {name: value for name, value in os.environ.items() if name != "MALLOC_ARENA_MAX"}
    ended = subprocess.run(
        [sys.executable, "-c", _ARENAS], env=others | chosen, capture_output=True, check=True
    )
    assert ended.stderr.count(b"Arena ") == arenas
