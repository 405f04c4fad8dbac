"""Follow a source as a replica of each of its primaries: copy their snapshots, then apply their commands."""

import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import trio
from attrs import define, field

from trio_dynomite.cli.migration.copying import Copy, in_pieces
from trio_dynomite.cli.migration.files import mapped
from trio_dynomite.cli.migration.following import Follower, Following
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.presence import waits_for_replicas
from trio_dynomite.cli.migration.rdb_file import RdbFile, verify
from trio_dynomite.cli.migration.replica import Replica
from trio_dynomite.cli.migration.server import SILENT_S, GapError, LostError, Server, facts_in, is_error
from trio_dynomite.errors import MigrationError

_LOOK_S = 0.05
_REST_S = 10.0
"""Seconds in which the received changes of a lost source are still applied."""
_WAITS_S, _DECIDE_S = 5.0, 15.0
"""Between two looks for WAIT; and the time that a person gets to stop the command."""
_WAITS = (
    "Clients of {} use WAIT. This command counts as a replica in its INFO, but confirms no write. So programs"
    " that wait for all replicas, such as Redisson's locks, wait for their whole timeout, and may fail. If"
    " you have such programs, stop this command. Then {}add --scan"
)


@define(eq=False)
class Replication:
    """The followers of all servers of a source. Its methods raise MigrationError."""

    shared: Following
    nursery: trio.Nursery
    """It outlasts a gap, so that the other shards keep their streams."""
    _followers: dict[Follower, trio.Nursery] = field(factory=dict)
    _running: dict[Follower, bool] = field(factory=dict)
    """The followers that were started, and whether each still applies changes."""
    _has_seen_wait: bool = False

    @property
    def behind(self) -> tuple[int, float]:
        """The bytes that are not applied yet, and the age of the oldest in seconds."""
        replicas = [follower.replica for follower in self._followers]
        return sum([one.behind for one in replicas]), max([0.0, *[one.behind_s for one in replicas]])

    @property
    def silent(self) -> list[str]:
        """The servers whose changes do not arrive."""
        replicas, since_s = [one.replica for one in self._followers], trio.current_time() - SILENT_S
        return [
            one.server.name for one in replicas if one.gap or one.heard_s < since_s or one.server.is_cut_off
        ]

    def drop_broken(self, *, is_all: bool) -> list[Server]:
        """Stop following all servers, or those with a gap or that are no primaries. Returns the others."""
        for one in list(self._followers):
            if is_all or not self._is_intact(one):
                self._followers.pop(one).cancel_scope.cancel()
                self._running.pop(one, None)
        return [one.replica.server for one in self._followers]

    def _is_intact(self, follower: Follower) -> bool:
        replica, source = follower.replica, self.shared.source
        if replica.gap or follower not in self._running or replica.server not in source.servers:
            return False
        # The replica may not have noticed yet what the search for the servers has shown.
        return source.is_cluster and replica.history == replica.server.facts.get("master_replid")

    async def copy(self, _: trio.Nursery, copy: Copy) -> None:
        """Copy the snapshots of the servers that are not followed yet. Their replicas go on receiving."""
        followed = [one.replica.server for one in self._followers]
        new = [one for one in self.shared.source.servers if one not in followed]
        for server in new:
            if await self._warn_of_wait(server) and sys.stderr.isatty():
                self.shared.replacer.warn(f"It connects as a replica in {_DECIDE_S:.0f} s")
                await trio.sleep(_DECIDE_S)
        for server in new:
            replica = Replica(server, self.shared.replacer.warn)
            follower = Follower(replica, self.shared)
            self._followers[follower] = await self.nursery.start(self._receive, replica)
            await self.shared.source.check_runs([server])
            with mapped(Path(replica.snapshot.name)) as data:
                await trio.to_thread.run_sync(verify, data)  # or changes would pile up in the source's memory
                await copy.run(in_pieces(follower.noting(RdbFile(data))))
            replica.delete_snapshot()

    async def _receive(self, replica: Replica, *, task_status: trio.TaskStatus[trio.Nursery]) -> None:
        async with open_nursery() as nursery:
            await nursery.start(replica.run)
            task_status.started(nursery)
            with suppress(MigrationError):  # the replica reports what is wrong with the server
                while not self._has_seen_wait:
                    await trio.sleep(_WAITS_S)
                    await self._warn_of_wait(replica.server)

    async def _warn_of_wait(self, server: Server) -> bool:
        """Warn once if the clients of a primary wait for its replicas. Return whether it has."""
        if self._has_seen_wait or server.facts.get("role") != "master":
            return False
        (reply,) = await server.read(("INFO", "commandstats"))
        if self._has_seen_wait or is_error(reply) or not waits_for_replicas(facts_in(reply)):
            return False
        self._has_seen_wait = True
        other_way = "" if self.shared.source.is_cluster else "follow a replica of that server, or "
        self.shared.replacer.warn(_WAITS.format(server.name, other_way))
        return True

    async def run(self) -> None:
        """Begin to apply the changes of the new followers."""
        for follower, nursery in self._followers.items():
            if follower not in self._running:
                self._running[follower] = True
                nursery.start_soon(self._apply, follower)

    async def _apply(self, follower: Follower) -> None:
        await self._until_gap(follower.replica, follower.run)
        self._running[follower] = False

    async def _until_gap(self, replica: Replica, work: Callable[[], Awaitable[None]]) -> None:
        """Do some work for one server. A gap there, or the loss of a shard, does not end that of others."""
        try:
            await work()
        except GapError as error:
            replica.gap = error
        except LostError as error:
            if not self.shared.source.is_cluster:
                raise
            replica.gap = GapError(str(error))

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
        ends = {follower: follower.replica.received for follower in self._followers}
        for follower, end in ends.items():
            follower.hurry(end)
        with trio.move_on_after(_REST_S):
            while any(self._running.get(one, True) and not one.has_reached(end) for one, end in ends.items()):
                await trio.sleep(_LOOK_S)

    async def catch_up(self) -> None:
        """Wait for all changes that the sources have made until now."""
        ends = []

        async def ask(follower: Follower) -> None:
            await follower.replica.check()
            ends.append(await follower.replica.ask_offset())
            follower.hurry(ends[-1])

        try:
            for follower in self._followers:
                await self._until_gap(follower.replica, partial(ask, follower))
                self._raise_gap()
            while not all(map(Follower.has_reached, self._followers, ends, strict=True)):
                self._raise_gap()
                await trio.sleep(_LOOK_S)
        except MigrationError:
            await self._apply_received()
            raise
