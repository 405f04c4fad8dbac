"""The backups that one node leads: those of the schedule, and those that operators ask for."""

import math
import secrets
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import trio
from attrs import define, field

from trio_dynomite.backup.addresses import absolute, opened
from trio_dynomite.backup.catalog import catalog
from trio_dynomite.backup.destination import WAITS, Destination, Directory
from trio_dynomite.backup.leading import Lead, ids_of, serving
from trio_dynomite.backup.manifest import Manifest
from trio_dynomite.backup.retention import prune
from trio_dynomite.backup.schedule import Schedule
from trio_dynomite.backup.unfinished import UnfinishedRestore
from trio_dynomite.backup.uploading import in_thread
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.config.backup import BUCKET, destination_warning
from trio_dynomite.errors import BackupError, is_bug, reason_of
from trio_dynomite.protocol.calls import AskBackups, BackupRun, LedBackups, NodeCall, SendPart
from trio_dynomite.storage.backup_names import time_in

if TYPE_CHECKING:
    from trio_dynomite.backup.sending import Sender
    from trio_dynomite.config import Settings

_LOOK_S = 1.0
_RUNS_MAX = 8
"""So many may wait, and so many that have ended are remembered."""


@define(eq=False, repr=False)
class ClusterBackups:
    """Makes one backup after the other."""

    settings: Settings
    sender: Sender
    log: Callable[..., None]
    schedule: Schedule | None = None
    """None unless this node is the leader, and has a destination in its settings."""
    _waiting: deque[BackupRun] = field(factory=deque)
    """The first is under way."""
    _ended: deque[BackupRun] = field(factory=lambda: deque(maxlen=_RUNS_MAX))
    _is_wanted: trio.Event = field(factory=trio.Event)
    _awaited: str = ""
    """What its own request to a destination waits for."""

    def __attrs_post_init__(self) -> None:
        self.sender.coordinator.broadcasts.listen(AskBackups, self._answer)

    @property
    def leader(self) -> str:
        """The node that leads backups now."""
        coordinator = self.sender.coordinator
        return min(serving(coordinator), default=coordinator.node.name)

    async def ask(self, name: str, call: NodeCall) -> Any:
        """As `leading.Ask`."""
        roster, answers, has_answer = self.sender.coordinator.roster, list[Any](), trio.Event()

        def answered(answer: Any) -> None:
            answers.append(answer)
            has_answer.set()

        def send() -> None:
            if name == roster.node.name:
                answered(self.sender.answer(call) if isinstance(call, SendPart) else self._answer(call))
            elif name in roster.peers and roster.peers[name].is_up:
                roster.broadcasts.send(roster.peers[name], call, answered)
            else:
                answered(LOST)

        self.sender.turn(send)
        await has_answer.wait()
        return answers[0]

    def _answer(self, call: Any) -> LedBackups:
        runs, own = [*self._ended, *self._waiting], self.settings.backup.destination
        if call.run and all([run.id != call.run for run in runs]) and len(self._waiting) < _RUNS_MAX:
            self._waiting.append(BackupRun(call.run, call.destination or own or ""))
            self._is_wanted.set()
        return LedBackups(own or "", [*self._ended, *self._waiting])

    def why_failing(self) -> str:
        """Return why the last backup to the destination of the settings has failed, or ""."""
        return "" if self.schedule is None else self.schedule.failure

    def reasons(self) -> dict[str, Callable[[], str]]:
        """Return checks for `Troubles.reasons`."""
        return {
            "cluster_backup_fails": self.why_failing,
            "cluster_backup_old": self.why_old,
            "destination_missing": lambda: destination_warning(self.settings.backup) or "",
            "destination_awaited": self._why_waiting,
            "restore_unfinished": UnfinishedRestore(self.sender.coordinator).backup,
        }

    def _why_waiting(self) -> str:
        doing = self._waiting[0].doing if self._waiting else ""
        return doing if WAITS in doing else self._awaited

    def _say(self, waiting: str) -> None:
        """As `patience.Say`. The first run also waits while the schedule reads the destination."""
        self._awaited = waiting and f"{self.sender.coordinator.node.name} {waiting}"
        for run in [*self._waiting][:1]:
            run.doing = self._awaited

    def newest_s(self) -> float:
        """As in `Schedule`."""
        return 0.0 if self.schedule is None else self.schedule.newest_s

    def why_old(self) -> str:
        """As in `Schedule`."""
        return "" if self.schedule is None else self.schedule.why_old(time.time())

    async def run(self) -> None:
        """Make the backups that are due or wanted, until cancelled."""
        if (own := self.settings.backup.destination) is not None and not own.startswith(BUCKET):
            await in_thread(Directory(Path(absolute(own))).close_to_others)
        while True:
            while self._waiting:
                try:
                    await self._make(self._waiting[0])
                except Exception as error:  # `node/services.py` logs it, and starts this task again
                    self._failed(self._waiting[0], reason_of(error))
                    raise
                finally:
                    self._ended.append(self._waiting.popleft())
            self._is_wanted = trio.Event()
            if (address := self.settings.backup.destination) is not None:
                await self._follow_schedule(address)
            with trio.move_on_after(0 if self._waiting else math.inf if address is None else _LOOK_S):
                await self._is_wanted.wait()

    def _followed_schedule(self) -> Schedule:
        self.schedule = self.schedule or Schedule(self.settings.backup, time.time())
        return self.schedule

    async def _follow_schedule(self, address: str) -> None:
        coordinator = self.sender.coordinator
        if self.leader != coordinator.node.name or not coordinator.own.fitness.may_serve:
            self.schedule = None
            return
        schedule = self._followed_schedule()
        if time.time() < schedule.look_s:
            return
        try:  # another leader may have made one
            found = await in_thread(lambda: catalog(opened(address, self._say)))
        except Exception as why:
            self.log("cluster_backup.failed", reason=reason_of(why))
            schedule.failed(reason_of(why), time.time())
            if is_bug(why):
                raise
            return
        ids = ids_of(coordinator)
        own = [name for name, one in found.items() if isinstance(one, Manifest) and one.cluster_id in ids]
        if schedule.is_due(_time_s(max(own)) if own else 0.0, time.time()) and not self._waiting:
            self._waiting.append(BackupRun(secrets.token_hex(8), address))

    async def _make(self, run: BackupRun) -> None:
        began_s, is_own, run.doing = trio.current_time(), self._is_own(run), "begins"
        try:
            destination = await in_thread(opened, run.destination, self._say)
            run.destination = str(destination)
            lead = Lead(self.sender.coordinator, self.settings.cluster.name, self.ask, destination, run)
            made = await lead.make()
        except BackupError as why:
            self._failed(run, str(why))
            return
        if is_own and self.schedule is not None:
            self.schedule.made(_time_s(made.name))
        await self._prune(destination, made, self.settings.backup.keep if is_own else None)
        run.name, run.keys, run.unread = made.name, made.keys, made.unread
        run.seconds = round(trio.current_time() - began_s, 2)
        facts = {"unread": made.unread} if made.unread else {}
        where = f"{destination}/{made.name}"
        self.log(
            "cluster_backup.made",
            path=where,
            keys=run.keys,
            sent=run.sent_bytes,
            seconds=run.seconds,
            **facts,
        )

    def _is_own(self, run: BackupRun) -> bool:
        own = self.settings.backup.destination
        return own is not None and absolute(run.destination) == absolute(own)

    def _failed(self, run: BackupRun, why: str) -> None:
        run.failure = why
        self.log("cluster_backup.failed", reason=why)
        if self._is_own(run):  # it may be asked for before the first look at the schedule
            self._followed_schedule().failed(why, time.time())

    async def _prune(self, destination: Destination, made: Manifest, keep: int | None) -> None:
        try:
            await in_thread(prune, destination, made, ids_of(self.sender.coordinator), keep)
        except BackupError as why:  # a bucket may forbid that on purpose
            self.log("cluster_backup.not_pruned", reason=str(why))


def _time_s(name: str) -> float:
    return (time_in(name) or 0) / 1000
