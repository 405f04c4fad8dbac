"""Read CPU time and memory of processes, and facts about the machine, from Linux clocks and `/proc`."""

import os
import platform
import time
from pathlib import Path

_SCHEDULED = 2
"""The CPU clock of a process, as clock_getcpuclockid(3) derives it from the pid."""


def parse_kilobytes(text: str, name: str) -> int:
    """The bytes in the line `name: N kB`, as in `/proc/PID/status`. Raises ValueError without that line."""
    for line in text.splitlines():
        key, _, value = line.partition(":")
        if key == name:
            return int(value.split()[0]) * 1024
    raise ValueError(f"no line {name!r} with a size in kB")


def cpu_s(pid: int) -> float:
    """CPU seconds of process `pid`, in all its threads since it started.

    This uses the process's CPU clock, with a resolution of nanoseconds. `/proc` has ticks of 10 ms, which is
    too coarse for short runs. Raises OSError if the process does not exist."""
    return time.clock_gettime(~pid << 3 | _SCHEDULED)


def resident_bytes(pid: int) -> int:
    """The resident memory of process `pid`."""
    return parse_kilobytes(Path(f"/proc/{pid}/status").read_text(), "VmRSS")


def parse_cpu_model(cpuinfo: str) -> str:
    """The name of the first processor in `/proc/cpuinfo`, or an empty string."""
    for line in cpuinfo.splitlines():
        key, _, value = line.partition(":")
        if key.strip() == "model name":
            return value.strip()
    return ""


def machine() -> str:
    """A description of the machine: processor, number of cores, system, Python."""
    model = parse_cpu_model(Path("/proc/cpuinfo").read_text()) or platform.machine()
    return (
        f"{model}, {os.cpu_count()} cores, {platform.system()} {platform.release()}, "
        f"Python {platform.python_version()}"
    )
