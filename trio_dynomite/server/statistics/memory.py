"""The memory of this process."""

import os
import resource
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path

_PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


def resident_bytes() -> int:
    """Return the memory of this process; its peak where the system does not report the current value."""
    return _used()[0]


def free_bytes() -> int:
    """Return by how much this process may still grow. For `ulimit`, memory that is only reserved counts."""
    resident, *reserved = _used()
    left = [most - used for most, used in zip(_ulimits(), reserved, strict=True)]
    return min(machine_bytes() - resident, *left)


def _used() -> tuple[int, int, int]:
    """Return its resident memory, and what counts for each of `_ulimits`."""
    try:
        with open("/proc/self/statm") as statm:
            size, resident, _, _, _, data, _ = [int(pages) * _PAGE_BYTES for pages in statm.read().split()]
    except OSError:
        size = resident = data = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024
    return resident, size, data


def peak_bytes() -> int:
    """Return the peak memory of this process."""
    return max(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024, resident_bytes())


@cache
def machine_bytes() -> int:
    """Return the memory of the machine, or less if a container or systemd limits this process."""
    return min([_PAGE_BYTES * os.sysconf("SC_PHYS_PAGES"), *_group_limits()])


def cap_bytes() -> int:
    """Return the memory that a container, systemd or `ulimit` allows this process."""
    return min(*_ulimits(), *_group_limits())


def _ulimits() -> list[int]:
    limits = [resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA)]
    return [sys.maxsize if one == resource.RLIM_INFINITY else one for one in limits]


def _group_limits() -> list[int]:
    sizes = []
    files = ["memory.max", "memory/memory.limit_in_bytes"]  # of versions 2 and 1 of control groups
    with suppress(OSError):
        own = Path(Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip())
        files += [f"{group}/memory.max" for group in (own, *own.parents)]
    for file in files:
        with suppress(OSError, ValueError):  # without a limit, it says "max"
            sizes.append(int(Path("/sys/fs/cgroup", file).read_text()))
    return sizes
