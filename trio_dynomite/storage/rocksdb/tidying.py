"""Free the disk space of large deleted ranges soon.

RocksDB frees it when it compacts the tables, which it does where much is written. A database that was
flushed, or has lost a large collection, may have no writes there for a long time.
"""

import trio
from attrs import define

from trio_dynomite.storage.rocksdb.disk import Disk

_EVERY_S = 1.0
_RANGES_MAX = 100
"""With more ranges than this, the newest are left to RocksDB."""


@define(eq=False)
class Tidying:
    """Compacts the deleted ranges of one database."""

    disk: Disk
    ranges: int = 0
    """Number of ranges that were compacted."""

    async def run(self) -> None:
        """Compact deleted ranges, until cancelled."""
        while True:
            await trio.sleep(_EVERY_S)
            await self.tidy()

    async def tidy(self) -> None:
        """Compact what was deleted so far."""
        hollow, self.disk.hollow = self.disk.hollow, []
        ranges = list(dict.fromkeys(hollow[:_RANGES_MAX]))
        for at, (lower, upper) in enumerate(ranges):
            if self.disk.error is not None:
                return
            try:
                with self.disk.held() as database:
                    await trio.to_thread.run_sync(database.compact_range, lower, upper)
            except Exception:
                self.disk.hollow[:0] = ranges[at:]  # for the next attempt
                raise
            self.ranges += 1
