"""Follow a source as a replica of each of its primaries: copy their snapshots, then apply their commands."""

from __future__ import annotations

from math import inf
from pathlib import Path

import trio
from attrs import define, field

from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.files import mapped
from trio_dynomite.cli.migration.following import Follower, Following
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.rdb_file import RdbFile, verify
from trio_dynomite.cli.migration.replica import Replica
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

    async def catch_up(self) -> None:
        """Wait for all changes that the sources have made until now."""
        ends, failure = [], ""
        for follower in self._followers:
            try:
                await follower.replica.check()
                ends.append(await follower.replica.ask_offset())
            except MigrationError as error:  # what has arrived is applied all the same
                ends.append(follower.replica.received)
                failure = str(error)
        with trio.move_on_after(_REST_S if failure else inf):
            while not all(map(Follower.has_reached, self._followers, ends)):
                await trio.sleep(_LOOK_S)
        if failure:
            raise MigrationError(f"the last changes of the source may be missing in the cluster: {failure}")
