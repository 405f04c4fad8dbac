"""Follow a source as a replica of each of its primaries: copy their snapshots, then apply their commands."""

from __future__ import annotations

from pathlib import Path

import trio
from attrs import define, field

from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.files import mapped
from trio_dynomite.cli.migration.following import Follower, Following
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.rdb_file import RdbFile, verify
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.server import GapError
from trio_dynomite.errors import MigrationError

_LOOK_S = 0.05
_REST_S = 10.0
"""Seconds in which the received changes of a lost source are still applied."""


@define(eq=False)
class Replication:
    """The followers of all servers of a source. Its methods raise MigrationError."""

    shared: Following
    _followers: list[Follower] = field(factory=list)

    @property
    def behind(self) -> tuple[int, float]:
        """The bytes that are not applied yet, and the age of the oldest in seconds."""
        replicas = [follower.replica for follower in self._followers]
        return sum([one.behind for one in replicas]), max([one.behind_s for one in replicas])

    async def copy(self, nursery: trio.Nursery, copy: Copy) -> None:
        """Copy the snapshots. The replicas go on receiving in `nursery`."""
        for server in self.shared.source.servers:
            replica = Replica(server, self.shared.replacer.warn)
            self._followers.append(Follower(replica, self.shared))
            await nursery.start(replica.run)
            with mapped(Path(replica.snapshot.name)) as data:
                await trio.to_thread.run_sync(verify, data)  # or changes would pile up in the source's memory
                await copy.run(in_pieces(self._followers[-1].noting(RdbFile(data))))
            replica.delete_snapshot()

    async def run(self) -> None:
        """Apply changes until cancelled."""
        async with open_nursery() as nursery:
            for follower in self._followers:
                nursery.start_soon(follower.run)

    async def check(self) -> None:
        """Raise GapError if changes are missed, after applying those that have arrived."""
        try:
            await self.shared.source.check_primaries()
            self._raise_gap()
        except GapError:
            await self._apply_received()
            raise

    def _raise_gap(self) -> None:
        for follower in self._followers:
            if follower.replica.gap:
                raise follower.replica.gap

    async def _apply_received(self) -> None:
        ends = [follower.replica.received for follower in self._followers]
        with trio.move_on_after(_REST_S):
            while not all(map(Follower.has_reached, self._followers, ends)):
                await trio.sleep(_LOOK_S)

    async def catch_up(self) -> None:
        """Wait for all changes that the sources have made until now."""
        ends = []
        try:
            for follower in self._followers:
                await follower.replica.check()
                ends.append(await follower.replica.ask_offset())
            while not all(map(Follower.has_reached, self._followers, ends)):
                self._raise_gap()
                await trio.sleep(_LOOK_S)
        except MigrationError as error:
            await self._apply_received()
            if isinstance(error, GapError):
                raise
            raise MigrationError(
                f"the last changes of the source may be missing in the cluster: {error}"
            ) from None
