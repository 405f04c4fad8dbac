"""Load a node on RocksDB with many times more keys than its cache holds, and measure what might grow.

    python -m benchmarks.rocksdb_growth --keys 100000000 --cache 64

After each tenth of the keys: the node's memory, its files, its CPU time for a write and for a read, and its
longest pause. Then its CPU time while idle, its next start, and the sync of an empty replica. A hundred
million keys need about 30 GB of disk.
"""

import argparse
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from random import Random

from benchmarks.proc import cpu_s, peak_bytes, queued_s, read_bytes, resident_bytes
from benchmarks.rocksdb_bytes import MIB, batches, disk_bytes, key_of, sections, wait_quiet
from benchmarks.wire import Client
from trio_dynomite.testing.local import LocalCluster, LocalNode

_STEPS = 10
_READS = 20_000
_IDLE_S = 10
_PATIENCE_S = 24 * 3600.0


def main() -> None:
    """Print the report line by line."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--value", type=int, default=100, help="bytes of a value, which cannot be compressed")
    parser.add_argument("--cache", type=int, default=64, help="MiB")
    parser.add_argument("--expiring", type=int, default=10, help="one key in this number expires")
    parser.add_argument("--no-sync", action="store_true", help="leave out the empty replica")
    parser.add_argument("--folder", type=Path, help="directory for the data; default: a temporary one")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir=options.folder) as folder:
        for line in report(Path(folder), options):
            print(line, flush=True)


def report(folder: Path, options: argparse.Namespace) -> Iterator[str]:
    """The lines of the report."""
    yield f"{options.keys} keys, values of {options.value} bytes, a cache of {options.cache} MiB"
    settings, keys = sections(folder, options.cache), options.keys // _STEPS * _STEPS
    with LocalCluster({"dc1": [1]}, settings) as cluster:
        (node,) = cluster
        yield "      keys  RSS MiB  disk MiB  CPU µs/SET  CPU µs/GET  longest pause ms"
        for first in range(0, keys, keys // _STEPS):
            yield step(node, folder, range(first, first + keys // _STEPS), options)
        yield f"writes have stalled for {int(node.info()['rocksdb_stall_us']) / 1000:.0f} ms"
        yield idle(node)
        node.stop(timeout_s=_PATIENCE_S)
        yield f"start: {started(node, keys)}"
        node.kill()
        yield f"start after a kill: {started(node, keys)}"
    if not options.no_sync:
        yield from synced(LocalCluster({"dc1": [1, 1]}, settings), keys)


def step(node: LocalNode, folder: Path, numbers: range, options: argparse.Namespace) -> str:
    """Write some more keys, and read random ones. Compactions count for the writes."""
    rng = Random(numbers.start)
    later = [b"EX", b"1000000"]
    writes = (
        [b"SET", key_of(number), rng.randbytes(options.value), *([] if number % options.expiring else later)]
        for number in numbers
    )
    began_s = cpu_s(node.pid)
    pause_s = longest_pause_s(node, writes)
    wait_quiet(node.pid)
    written_s = cpu_s(node.pid)
    longest_pause_s(node, ([b"GET", key_of(rng.randrange(numbers.stop))] for _ in range(_READS)))
    write_us, read_us = (
        (written_s - began_s) / len(numbers) * 1e6,
        (cpu_s(node.pid) - written_s) / _READS * 1e6,
    )
    sizes = f"{resident_bytes(node.pid) / MIB:8.0f} {disk_bytes(folder) / MIB:9.0f}"
    return f"{numbers.stop:10} {sizes} {write_us:11.1f} {read_us:11.1f} {pause_s * 1000:17.0f}"


def longest_pause_s(node: LocalNode, commands: Iterator[list[bytes]]) -> float:
    """Send commands in batches. Return the longest time for a batch, without the time in which the node's
    main thread or this process has waited for a processor."""
    longest_s = 0.0
    with Client(node.port, timeout_s=_PATIENCE_S) as client:
        for request, count in batches(commands):
            queued = queued_s(node.pid) + queued_s("self")
            began_s = time.perf_counter()
            client.call_all(request, count)
            took_s = time.perf_counter() - began_s
            longest_s = max(longest_s, took_s - (queued_s(node.pid) + queued_s("self") - queued))
    return longest_s


def idle(node: LocalNode) -> str:
    """What a node does without clients."""
    began_s, before = cpu_s(node.pid), read_bytes(node.pid)
    time.sleep(_IDLE_S)
    share, rate = (cpu_s(node.pid) - began_s) / _IDLE_S, (read_bytes(node.pid) - before) / _IDLE_S
    return f"idle: {share:.1%} of a core, {rate / 1024:.0f} KiB read a second"


def started(node: LocalNode, keys: int) -> str:
    """Start a node, and describe what it took until it served all keys."""
    began_s = time.perf_counter()
    node.start()
    node.wait_ready(_PATIENCE_S)
    took = f"{time.perf_counter() - began_s:.1f} s, {cpu_s(node.pid):.1f} s of CPU"
    assert node.command("DBSIZE") == keys
    return took


def synced(cluster: LocalCluster, keys: int) -> Iterator[str]:
    """Add an empty node in another rack."""
    full, empty = cluster
    try:
        full.start()
        yield f"sync of an empty replica: {started(empty, keys)}"
        yield f"  the full node: {cpu_s(full.pid):.1f} s of CPU"
        yield f"  most memory: {peak_bytes(empty.pid) / MIB:.0f} and {peak_bytes(full.pid) / MIB:.0f} MiB"
    finally:
        cluster.end()


if __name__ == "__main__":
    main()
