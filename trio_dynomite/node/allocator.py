"""Settings of the GNU C library's allocator. An operator's environment variables override them."""

import ctypes
import os
import platform

_OPTIONS = {"MALLOC_TRIM_THRESHOLD_": -1, "MALLOC_MMAP_THRESHOLD_": -3, "MALLOC_ARENA_MAX": -8}


def keep_buffers() -> None:
    """Reuse the memory of long replies. Otherwise, the kernel takes it back and clears it for each one.

    These are the highest values to which the library would raise them by itself."""
    _set("MALLOC_MMAP_THRESHOLD_", 32 << 20)
    _set("MALLOC_TRIM_THRESHOLD_", 64 << 20)


def use_one_arena() -> None:
    """Let all threads share their free memory.

    Otherwise, the blocks of RocksDB's cache move between the arenas of the threads that read, and each arena
    keeps the most memory that it has ever had."""
    _set("MALLOC_ARENA_MAX", 1)


def _set(variable: str, value: int) -> None:
    if platform.libc_ver()[0] == "glibc" and variable not in os.environ:
        ctypes.CDLL(None).mallopt(_OPTIONS[variable], value)
