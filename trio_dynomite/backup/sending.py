"""A node's share in a backup: it catches up with the other replicas, makes a copy, and sends it.

The leader repeats its call until the answer has a result. A job that nobody asks for any more is cancelled.
"""

import shutil
from collections.abc import Callable, Collection
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec
import trio
from attrs import define, field
from msgspec.structs import replace

from trio_dynomite.backup.manifest import Part
from trio_dynomite.backup.uploading import Known, Upload
from trio_dynomite.coordinator.catching_up import CatchUp
from trio_dynomite.data.databases import RESTORING, commit_log_of
from trio_dynomite.data.record import COUNTS, VALUE
from trio_dynomite.errors import BackupError, is_bug, reason_of
from trio_dynomite.protocol.calls import SendPart, SentPart
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.saving import read_in_turn
from trio_dynomite.topology.spans import union

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.storage.saving import Saver, Turn

UNASKED_S = 15.0
MOVED = "slots have moved meanwhile"
"""The failure of a node that has another ring than the call. Leaders of all versions get this text."""
_LOOK_S = 0.05
_BLOCKED_S, _READING_S = 10.0, 1800.0
"""How long a node waits for replicas that it lacks, and for the end of its syncs."""


class Survey(msgspec.Struct):
    """What a node has of the keys that concern the whole backup."""

    commit_logs: list[bytes]
    is_restoring: bool = False


@define(eq=False)
class _Job:
    call: SendPart
    scope: trio.CancelScope = field(factory=trio.CancelScope)
    state: SentPart = field(factory=lambda: SentPart(doing="begins"))
    upload: Upload | None = None
    has_ended: bool = False

    def say(self, waiting: str) -> None:
        self.state.doing = waiting


@define(eq=False, repr=False)
class Sender:
    """Does one job at a time."""

    coordinator: Coordinator
    turn: Turn
    make_saver: Callable[[], Saver]
    """Raises BackupError if the node's storage has no backups."""
    folder: Path
    """Has the copy while it is sent."""
    rate: int
    _job: _Job | None = None
    _has_job: trio.Event = field(factory=trio.Event)
    _known: Known = field(factory=Known)

    def __attrs_post_init__(self) -> None:
        self.coordinator.broadcasts.listen(SendPart, self.answer)

    def answer(self, call: SendPart) -> SentPart:
        """Begin a job, or say how far it is."""
        if self._job is None or (self._job.has_ended and self._job.call != call):
            self._job = _Job(call)
            self._has_job.set()
        if (job := self._job).call != call:
            return SentPart(doing="sends another backup")
        job.scope.deadline = trio.current_time() + UNASKED_S
        if (upload := job.upload) is None:
            return replace(job.state)
        return replace(job.state, done=upload.done, total=upload.total, sent=upload.sent)

    async def run(self) -> None:
        """Do the jobs, until cancelled."""
        while True:
            await trio.to_thread.run_sync(shutil.rmtree, self.folder, True)  # also that of a killed run
            await self._has_job.wait()
            self._has_job, job = trio.Event(), self._job
            assert job is not None
            try:
                await self._do(job)
            except Exception as why:
                job.state.failure = reason_of(why)
                if is_bug(why):
                    raise
            finally:
                job.has_ended = True

    async def _do(self, job: _Job) -> None:
        with job.scope:
            work = self._survey if job.call.is_survey else self._part
            job.state.result = msgspec.json.encode(await work(job))
        if job.scope.cancelled_caught:
            raise BackupError(f"it was not asked for {UNASKED_S:g} s")

    async def _survey(self, job: _Job) -> Survey:
        table, store = self.coordinator.table, self.coordinator.store
        self.make_saver()
        names = [commit_log_of(datacenter) for datacenter in table.ring.owning_datacenters]
        names = [name for name in [*names, RESTORING] if table.of_key(name).is_replica]
        await self._catch_up(job, set(map(store.slot_of, names)))

        def read() -> Survey:
            found = Survey([])
            for name in names:
                record = store.get(store.slot_of(name), name)
                if name == RESTORING:
                    found.is_restoring = record[VALUE] is not None
                elif record[VALUE] is not None:
                    found.commit_logs += record[COUNTS].items
            return found

        found = await read_in_turn(self.turn, partial(store.when_here, names), read)
        self._check_ring(job)
        return found

    async def _part(self, job: _Job) -> Part:
        name, ring = self.coordinator.node.name, self.coordinator.table.ring
        await self._catch_up(job, range(SLOTS))
        job.state.doing, keys = "copies its data", list[int]()
        self.turn(lambda: keys.append(self.coordinator.store.key_count(0, SLOTS - 1)))
        await self.make_saver().copy_into(self.folder)
        self._check_ring(job)
        job.state.doing, job.upload = "", Upload(name, self.rate, self._known)
        files = await job.upload.send(self.folder, job.call.destination, job.say)
        spans = union([(one.first, one.last) for one in ring.ranges if name in one.placement.all])
        return Part(node=name, spans=[*spans], keys=sum(keys), files=files)

    async def _catch_up(self, job: _Job, slots: Collection[int]) -> None:
        catch_up, began_s = CatchUp(self.coordinator, slots), trio.current_time()
        read_s = began_s
        while True:
            self._check_ring(job)
            self.turn(catch_up.go_on)
            job.state.doing, job.state.unread = catch_up.obstacle, catch_up.unreachable
            if not catch_up.obstacle:
                return
            now_s = trio.current_time()
            read_s = now_s if catch_up.is_reading else read_s
            if now_s > min(read_s + _BLOCKED_S, began_s + _READING_S):
                raise BackupError(f"it still {catch_up.obstacle}")
            await trio.sleep(_LOOK_S)

    def _check_ring(self, job: _Job) -> None:
        """After a change, the node may delete slots that the backup takes from it."""
        if self.coordinator.table.ring.digest != job.call.ring_digest:
            raise BackupError(MOVED)
