"""Run `import --follow`: copy all keys, then every change until a stop, and all keys again after a gap."""

from argparse import Namespace
from collections.abc import Callable, Collection
from contextlib import closing
from itertools import islice
from math import inf

import trio
from attrs import define, evolve, field

from trio_dynomite.cli.migration.choices import HOW_TO_CHOOSE, Choices, Side
from trio_dynomite.cli.migration.comparison import Sample
from trio_dynomite.cli.migration.copying import Copy
from trio_dynomite.cli.migration.following import Following
from trio_dynomite.cli.migration.groups import report_skipped
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.outcome import IN_STEP, FollowStatus, Outcome, ReportedKey, named
from trio_dynomite.cli.migration.record import Record
from trio_dynomite.cli.migration.replacing import CONFLICTS_SHOWN, Replacer
from trio_dynomite.cli.migration.replica import NoReplicaError
from trio_dynomite.cli.migration.replication import Replication
from trio_dynomite.cli.migration.resuming import (
    loss_of,
    may_be_older,
    note_reached,
    recognize,
    refuse_unknown_values,
    remove_deleted,
)
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import WITH_EXPIRETIME, GapError, LostError, SourceError
from trio_dynomite.cli.migration.watching import Watcher
from trio_dynomite.data.databases import split
from trio_dynomite.wording import counted

_LAST_S = 10.0
"""Seconds after a stop signal in which the source must come to rest."""
_REST_S = 0.3
_CHECK_S = 2.0
_SAVE_S, _SAVE_SHARE = 1.0, 0.05
"""The shortest pause between two updates of the record, and the most of the time that they may take."""
_OPEN_S, _AGAIN_S = 10.0, 0.5
_GAPS_MAX = 3
"""How often in a row all keys are read without catching up."""
_CLOSE_S = 2.0
"""With a shorter delay, the cluster counts as up to date."""
_UP_TO_DATE = "The cluster is up to date. Switch your applications to it, then stop this command."
_INCOMPLETE = "The cluster is up to date, except for the keys above. Changes follow until this command stops."
_BY_EVENTS = "It is followed by SCAN and key-space events instead: each changed key is copied as a whole"
_READ_AGAIN = "Its keys are read again, and those that it has changed are copied"
_KEPT = (
    "Left as the cluster has them, or has deleted them: {} that the source has not changed since the import"
    " recorded in {}"
)
_FLUSHED = (
    "the cluster, or one of its databases, was flushed, so it lacks keys that were copied."
    " Start again with --replace"
)
_HOW_TO_SWITCH = (
    "Without the source's commands, the writes of both sides to a key cannot be merged. To switch an"
    f' application, stop it, wait for a new line "{IN_STEP}", and then start it on the cluster'
)
_LOST = "{}, so it has lost its data, or is another server. "
_RESTORE = "The cluster has kept its keys. Restore the source first, and only then start again"
_STAY = "The keys of earlier imports stay as the cluster has them, and are named if it has other values"
CLUSTER_LOSS = (
    "The cluster may have lost writes in a crash. The keys that it lacks are copied again, even if an"
    " application had deleted them. Those with other values than the source's are named"
)
_NO_WRITER = "Until then, a lost write can look like the write of another client"
_DOUBTED = (
    "The source may have lost writes, on which applications that have moved may build. So, until the"
    " source writes them again, the cluster does not take its values of {}"
)
_DECIDED = {
    Side.SOURCE: "--prefer-source has given the source's values to {}",
    Side.CLUSTER: "--prefer-cluster has dropped the source's changes to {}",
}
_TTL_MS = 100
"""By how much two readings of an expiry time can differ at a server that returns only the time to live."""


class _ClusterLossError(GapError):
    """The cluster may have lost changes that were copied."""


@define(eq=False)
class Move:
    """One run of `--follow`. Its methods raise MigrationError."""

    options: Namespace
    report: Callable[[Outcome | FollowStatus], object]
    print_line: Callable[[str], object]
    warn: Callable[[str], object]
    stop: trio.Event = field(factory=trio.Event)
    may_stop: bool = False
    """Whether a signal ends the copy in order: all keys are copied, and only changes follow."""
    feed: Replication | Watcher | None = None
    """What copies the changes, once all keys are copied."""
    outcome: Outcome | None = None
    """The result of the first copy."""
    gaps: int = 0
    """The gaps in the changes since the cluster was last up to date."""

    def line(self) -> str:
        """The state of the changes; "" during the first copy."""
        if self.gaps:
            return "changes were missed; the cluster is behind the source"
        return _status(self.feed).line() if self.feed else ""

    def is_awaited(self, line: str) -> bool:
        """Whether a stopped application may be waiting for this line."""
        return isinstance(self.feed, Watcher) and IN_STEP in line

    async def run(self, copy: Copy, source: Running, record: Record) -> None:
        """Copy all keys, then every change until `stop` is set. Closes the record."""
        tolerance_ms = _TTL_MS * any(server.version < WITH_EXPIRETIME for server in source.servers)
        with closing(Ledger(record)) as ledger:
            replacer = Replacer(
                copy.target,
                ledger,
                self.warn,
                tolerance_ms,
                starts_over=self.options.replace,
                choices=Choices.of(self.options.prefer_source, self.options.prefer_cluster),
            )
            await replacer.note_present_keys()
            if record.is_empty and not self.options.replace:
                await refuse_unknown_values(source, replacer)
            if loss := await recognize(source, record):
                self.warn(_LOST.format(loss) + _STAY)
            replacer.has_baseline = any(any(record.keys(one)) for one in copy.target.databases)
            copy.put = replacer.put
            try:
                await self._follow(Following(source, replacer), copy)
            finally:
                if replacer.conflicts:
                    self.warn(HOW_TO_CHOOSE)

    def _tell(self, head: str, places: Collection[tuple[int, bytes]]) -> None:
        """Name the first of some keys, if there are any. `head` gets their number."""
        if places:
            keys = [ReportedKey.of(*place) for place in islice(places, CONFLICTS_SHOWN)]
            end = ", such as:" if len(keys) < len(places) else ":"
            self.warn("\n".join([head.format(counted(len(places), "key")) + end, *named(keys)]))

    async def _follow(self, shared: Following, copy: Copy) -> None:
        """Follow as a replica if possible, or else by events."""
        shared.flushes.has_found(shared.target)
        if not self.options.scan:
            try:
                async with open_nursery() as nursery:
                    await self._follow_by(Replication(shared, nursery), copy)
                    nursery.cancel_scope.cancel()
                return
            except NoReplicaError as error:
                if copy.read or self.feed:
                    raise
                self.warn(f"{error}".rstrip(" .") + f". {_BY_EVENTS}")
        shared.replacer.has_commands = False
        self.warn(_HOW_TO_SWITCH)
        await self._follow_by(Watcher(shared), copy)

    async def _follow_by(self, feed: Replication | Watcher, copy: Copy) -> None:
        """Follow until a stop signal. After each gap in the changes, the keys are read again."""
        shared, record = feed.shared, feed.shared.ledger.record
        while True:
            try:
                async with open_nursery() as nursery:
                    async with shared.lock:
                        await self._copy_all(feed, nursery, copy)
                    nursery.start_soon(feed.run)
                    nursery.start_soon(_keep_record, shared)
                    nursery.start_soon(shared.indexes.poll)
                    await self._until_stopped(feed)
                    nursery.cancel_scope.cancel()
                return
            except GapError as error:
                self.gaps += 1
                if self.gaps > _GAPS_MAX:
                    raise
                is_loss = isinstance(error, _ClusterLossError)
                self.warn(f"{CLUSTER_LOSS}. {_NO_WRITER}" if is_loss else f"{error}. {_READ_AGAIN}")
            note_reached(shared.source, shared.replacer)
            await self._find_again(shared.source)
            streaming = feed.drop_broken(is_all=is_loss)
            async with shared.lock:  # the dropped followers finish their batches
                shared.forget_servers(streaming)
                shared.ledger.save()
                if is_loss:
                    await shared.replacer.distrust_copies()
            if loss := await loss_of(shared.source, record.runs, record.sample()):
                raise SourceError(_LOST.format(loss) + _RESTORE)
            copy = Copy(copy.target, copy.put, Sample(0))

    async def _find_again(self, source: Running) -> None:
        """Find the servers after a gap. In a Redis Cluster, wait until each shard has a primary."""
        while source.is_cluster:
            why = "a primary of the source does not answer"
            try:
                with trio.move_on_after(_OPEN_S):
                    return await source.open()
            except LostError as error:
                why = str(error)
            if self.stop.is_set():
                raise LostError(why)
            await trio.sleep(_AGAIN_S)
        return await source.open()

    async def _copy_all(self, feed: Replication | Watcher, nursery: trio.Nursery, copy: Copy) -> None:
        """Copy the keys that the source has changed since their last copy. The feed goes on in `nursery`."""
        source, replacer = feed.shared.source, feed.shared.replacer
        is_doubted = may_be_older(source, replacer.ledger.record)
        replacer.begin_comparison(may_be_older=is_doubted)
        await feed.copy(nursery, copy)
        await remove_deleted(source, replacer, feed.shared.has_gap)
        copy.indexes = await feed.shared.indexes.copy(may_be_older=is_doubted)
        decided = replacer.end_comparison().decided
        note_reached(source, replacer)
        for side, head in _DECIDED.items():
            self._tell(head, [place for place, one in decided.items() if one is side])
        if self.outcome is None:
            if unchanged := len({*map(split, replacer.kept)} - replacer.conflicts.keys() - decided.keys()):
                self.warn(_KEPT.format(counted(unchanged, "key"), replacer.ledger.record.path))
            copy.leave_out(replacer.kept)
            # Before any change is applied, the cluster must equal what was read, however busy the source is.
            self.outcome = await copy.compare(copy.sizes, None)
        replacer.kept.clear()

    async def _until_stopped(self, feed: Replication | Watcher) -> None:
        self.feed = feed
        began_s = -inf
        while trio.current_time() - began_s > _CLOSE_S:  # more has arrived meanwhile
            began_s = trio.current_time()
            await _catch_up(feed)
        await _check_cluster(feed.shared)
        self._tell(_DOUBTED, feed.shared.replacer.doubted)
        assert self.outcome is not None
        if not self.may_stop:
            self.report(self.outcome)
        if not self.options.json:
            is_whole = self.outcome.is_complete and not feed.shared.replacer.conflicts
            self.print_line(_UP_TO_DATE if is_whole else _INCOMPLETE)
        if feed.shared.replacer.conflicts:
            self.warn(HOW_TO_CHOOSE)
        self.may_stop, self.gaps = True, 0
        while not self.stop.is_set():
            await feed.check()
            await _check_cluster(feed.shared)
            with trio.move_on_after(_CHECK_S):
                await self.stop.wait()
        await self._finish(feed)

    async def _finish(self, feed: Replication | Watcher) -> None:
        """Copy the last changes, until the source is at rest."""
        shared = feed.shared
        if isinstance(feed, Watcher):
            feed.compare_soon()
        await _catch_up(feed)
        until, writes = trio.current_time() + _LAST_S, -1
        while writes != shared.writes and trio.current_time() < until:
            writes = shared.writes
            await trio.sleep(_REST_S)
            await _catch_up(feed)
        is_changing = writes != shared.writes
        await shared.indexes.copy()
        for name in list(shared.streams):
            await report_skipped(shared.replacer, name)
        await shared.target.check_evictions()
        await shared.target.size(0)  # waits for nodes that are down: they may come back without the writes
        await _check_cluster(shared)
        note_reached(shared.source, shared.replacer)
        await shared.source.check_replicas()
        # What has arrived since then is later than the end.
        status = evolve(_status(feed), behind_bytes=0, behind_seconds=0.0, silent=[], is_changing=is_changing)
        refusals = ReportedKey.all_of(shared.target.refused)
        overwrites = ReportedKey.all_of(shared.replacer.overwritten)
        rounded = [ReportedKey.of(*place) for place in sorted(shared.target.rounded)]
        self.report(evolve(status, refusals=refusals, overwrites=overwrites, rounded=rounded))


async def _catch_up(feed: Replication | Watcher) -> None:
    """Wait for all changes that the source has made until now. Raises MigrationError."""
    await feed.check()
    await feed.catch_up()
    await feed.check()


async def _check_cluster(shared: Following) -> None:
    """Raise GapError if the cluster may have lost writes, and SourceError if it was flushed."""
    losses = await shared.ledger.record.new_losses(shared.target)  # this also refreshes the nodes' facts
    if shared.flushes.has_found(shared.target):
        raise SourceError(_FLUSHED)
    if losses:
        raise _ClusterLossError("the cluster may have lost writes again")


async def _keep_record(shared: Following) -> None:
    """Update the record until cancelled, since the command may be killed."""
    took_s = 0.0
    while True:
        await trio.sleep(max(_SAVE_S, took_s / _SAVE_SHARE))
        async with shared.lock:
            began_s = trio.current_time()
            shared.ledger.save()
            note_reached(shared.source, shared.replacer)
            took_s = trio.current_time() - began_s


def _status(feed: Replication | Watcher) -> FollowStatus:
    shared, (behind_bytes, behind_s) = feed.shared, feed.behind
    return FollowStatus(
        changes=shared.changes,
        copied_whole=shared.copied,
        behind_bytes=behind_bytes,
        behind_seconds=behind_s,
        refused=len(shared.target.refused),
        evicted=shared.target.evicted,
        overwritten=len(shared.replacer.overwritten),
        conflicts=shared.replacer.conflicting_keys,
        silent=feed.silent,
    )
