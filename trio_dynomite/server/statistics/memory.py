"""The memory of this process."""

import os
import resource
import sys
from contextlib import suppress
from functools import cache
from pathlib import Path


def resident_bytes() -> int:
    """Return the memory of this process; its peak where the system does not report the current value."""
    try:
        with open("/proc/self/statm") as statm:
            return int(statm.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")
    except OSError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024


def peak_bytes() -> int:
    """Return the peak memory of this process."""
    return max(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * 1024, resident_bytes())


@cache
def machine_bytes() -> int:
    """Return the memory of the machine, or less if a container or systemd limits this process."""
    return min([os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES"), *_group_limits()])


def cap_bytes() -> int:
    """Return the memory that a container, systemd or `ulimit` allows this process."""
    limits = [resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA)]
    return min([sys.maxsize, *_group_limits(), *[one for one in limits if one != resource.RLIM_INFINITY]])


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
