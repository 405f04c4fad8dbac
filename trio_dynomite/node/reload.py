"""The configuration of a running node: read again at SIGHUP, and written by CONFIG REWRITE or for homes."""

import socket
from collections.abc import Callable, Iterable, Sequence
from enum import Enum
from functools import partial

import trio
from attrs import define, evolve, field

from trio_dynomite import descriptors
from trio_dynomite.config import Settings
from trio_dynomite.config.changes import Change
from trio_dynomite.config.edits import ACCESS, USERS, AnyEdit
from trio_dynomite.config.file import ConfigFile
from trio_dynomite.config.homes import edits_for
from trio_dynomite.errors import ConfigError
from trio_dynomite.logs import configure, get_logger
from trio_dynomite.node.process import NodeProcess
from trio_dynomite.protocol.replies import OK, error, simple
from trio_dynomite.server.answers.config import rewrite
from trio_dynomite.server.answers.config.kept import PARAMETERS
from trio_dynomite.server.answers.config.reload import missing_events, put_in_force
from trio_dynomite.server.server import Server
from trio_dynomite.storage.last_run import boot_id
from trio_dynomite.topology.changes import MapError
from trio_dynomite.topology.listed import NONE_STAYS, digest_of
from trio_dynomite.wording import quoted_value

log = get_logger()
_USERS = (f"{ACCESS}.requirepass", f"{ACCESS}.{USERS}")
"""The settings that define users. Another node may have written the one that a rewrite leaves alone."""
_NODES = "nodes"
_UNREADABLE = (
    "it has a mistake, or cannot be read: the old settings and passwords stay, and the node would not"
    " start again"
)


def apply(server: Server, before: Settings, now: Settings) -> tuple[Settings, list[tuple[Change, str]]]:
    """Take an edited file. Return the settings that count as read, and the outcome of each change.

    A node that the file lacks keeps its settings: it must run on, to hand its keys over. Raises MapError,
    and changes nothing, if the file lacks all nodes."""
    table = server.coordinator.cluster.members.table
    names = [node.name for node in now.members]
    has_seeds = table.has_seeds or now.cluster.seeds is not None
    if table.own.name in names:
        table.deleting_list = 0
        outcomes = put_in_force(server, before, now)
        return now, outcomes if has_seeds else _relist(server, now, outcomes)
    if not has_seeds and table.listed.keys().isdisjoint(names):
        raise MapError(NONE_STAYS)
    table.deleting_list = 0 if has_seeds else digest_of(now.members)
    return before, []


def _relist(server: Server, now: Settings, outcomes: list[tuple[Change, str]]) -> list[tuple[Change, str]]:
    """Take an edited `[[nodes]]`, and return `outcomes` with one entry for it.

    Restarts in turn would do that, too. But beside a dead node, each would cost its keys their quorum."""
    members, nodes = server.coordinator.cluster.members, now.members
    listed, names = members.table.listed, [node.name for node in nodes]
    if digest_of(nodes) == digest_of(listed.values()):
        return outcomes
    if now.cluster != server.settings.cluster:
        why = "[cluster] has changed, too"
    elif now.string_max < server.settings.string_max:
        # Only a single node has the higher default, and the limit is fixed at the start.
        is_default = now.limits.bulk == server.settings.limits.bulk
        why = "it gives a single node its first peer" if is_default else "limits.bulk has changed, too"
    elif not (why := members.table.why_not_relist(nodes)):
        members.table.relist(nodes)
        members.stored.keep()
        server.coordinator.cluster.keep()
        server.settings = evolve(server.settings, nodes=now.nodes)
    parts = {f"{_NODES}.{name}{key}" for name in (*listed, *names) for key in ("", ".tokens")}
    edit = Change(_NODES, list(listed), names), why and f"the edit needs a restart, because {why}"
    return [*[one for one in outcomes if one[0].setting not in parts], edit]


@define(eq=False)
class Reload:
    """The configuration of one node, over all of its lives."""

    name: str
    started_with: Settings
    read: Callable[[], Settings]
    """Raises ConfigError."""
    file: ConfigFile | None = None
    """The file that CONFIG REWRITE writes, if any."""
    settings: Settings = field(init=False)
    """As they were read last."""
    node: NodeProcess | None = None
    """The node's latest run."""
    _failure: str = field(default="", init=False)
    """Why the file, or a part of it, was refused the last time."""
    _has_begun: trio.Event = field(factory=trio.Event, init=False)
    """Set by the next run."""
    _writing_homes: trio.Lock = field(factory=trio.Lock, init=False)
    _homes_failure: str = field(default="", init=False)
    """Why they could not be written the last time."""

    def __attrs_post_init__(self) -> None:
        self.settings = self.started_with

    def begin(self, node: NodeProcess) -> None:
        """Follow a node that starts, with the settings of the process's start."""
        # The last run has the list that is in force. The file may have one that was refused.
        last, self.node = (self.node or node).server.settings, node
        node.server.troubles.reasons["reload_failed"] = lambda: self._failure
        node.server.troubles.reasons["events_overridden"] = lambda: missing_events(node.server, self.settings)
        node.server.set_log_level = partial(configure, node.name)
        apply(node.server, self.started_with, evolve(self.settings, cluster=last.cluster, nodes=last.nodes))
        if self.file is not None:
            node.server.users.file.id = self.file.access_id(boot_id() or socket.gethostname())
            node.server.rewrite = partial(self._rewrite, node, self.file)
            self._follow_homes(node, self.file)
        self._has_begun.set()

    async def now(self) -> None:
        """Read the configuration; log what is different, and whether that is in force.

        Outside a run, it waits for the next, so that the file replaces what is carried over."""
        if self.node is not None:
            await self.node.services.stop("reload")  # its older reading could replace this one
        try:
            await self._read_again()
        except Exception as error:
            (await self._running()).services.try_again("reload", self._read_again, error)

    async def _running(self) -> NodeProcess:
        while self.node is None or self.node.hub.is_closed:
            self._has_begun = trio.Event()
            await self._has_begun.wait()
        return self.node

    async def _read_again(self) -> None:
        try:
            # In a thread: the file may be on a file system that hangs.
            settings = await trio.to_thread.run_sync(self._read, abandon_on_cancel=True)
        except ConfigError as mistake:
            log.error("configuration not read again: all stays as it is", reason=str(mistake))
            self._failure = _UNREADABLE  # the details may quote a secret
            return
        self._failure = ""
        node = await self._running()
        if node.certificates is not None:
            node.certificates.wake.set()
        node.hub.turn(partial(self._take, node.server, settings))

    def _take(self, server: Server, settings: Settings) -> None:
        before = self.settings
        try:
            self.settings, outcomes = apply(server, before, settings)
        except MapError as refusal:
            self._failure = str(refusal)
            log.error("configuration not read again: all stays as it is", reason=self._failure)
            return
        if self.settings is not settings:
            log.info("the file no longer lists this node: its settings stay as they are")
            return
        if refused := [change.setting for change, why in outcomes if why and change.setting in PARAMETERS]:
            self.settings = _with(settings, before, refused)  # so that the next SIGHUP tries again
            self._failure = f"the old value stays for {', '.join(refused)}"
        if why := next((why for change, why in outcomes if change.setting == _NODES), ""):
            self._failure = why
        log.info("configuration read again", changes=len(outcomes))
        for change, why in outcomes:
            shown = {} if change.is_secret else {"before": _shown(change.before), "now": _shown(change.now)}
            if why:
                log.warning("setting not changed", setting=change.setting, **shown, reason=why)
            else:
                log.info("setting changed", setting=change.setting, **shown)

    def _read(self) -> Settings:
        settings = self.read()
        is_listed = self.name in [node.name for node in settings.nodes]
        return descriptors.fitted(settings.of_node(self.name)) if is_listed else settings

    # Homes

    def _follow_homes(self, node: NodeProcess, file: ConfigFile) -> None:
        """Write the homes of the cluster map into the file, now and after each change.

        So `check` and `join` see them, and they outlive a cluster that stores no map."""
        coordinator, routing = node.coordinator, node.coordinator.homes.routing

        async def write() -> None:
            async with self._writing_homes:
                if routing.homing.number and routing.homing.now != self.settings.homes.rules:
                    self._homes_failure = await self._change(node, file, edits_for(routing.homing.now))

        def why_unsaved() -> str:
            is_stored = coordinator.cluster.identity.is_durable
            return "" if is_stored or routing.homing.now == self.settings.homes.rules else self._homes_failure

        follow = partial(coordinator.turn.soon, lambda: node.services.start_soon("saving homes", write))
        node.server.troubles.reasons["homes_unsaved"] = why_unsaved
        routing.on_change.append(follow)
        follow()

    # CONFIG REWRITE

    def _rewrite(self, node: NodeProcess, file: ConfigFile, done: Callable[[bytes], None]) -> None:
        """Write the changes since the file was read, and call `done` with the reply. Called in a turn."""
        try:
            edits = rewrite.edits(node.server, self.settings)
        except UnicodeDecodeError:
            done(_refusal("the name of a user is not UTF-8, which the file must be"))
            return
        if edits:
            node.services.start_once("CONFIG REWRITE", partial(self._write, node, file, edits, done))
        else:
            done(OK)

    async def _write(
        self,
        node: NodeProcess,
        file: ConfigFile,
        edits: Sequence[AnyEdit],
        done: Callable[[bytes], None],
    ) -> None:
        try:
            why, first = await self._change(node, file, edits), file.overridden()
            reply = _refusal(why) if why else _reply([first[name] for name in _names(edits) if name in first])
            if _has_users(edits) and not why:
                # The reply waits for the other nodes, so that they notice the next edit.
                node.hub.turn(lambda: rewrite.written(node.server, self.settings, lambda: done(reply)))
                return
        except Exception:
            node.hub.turn(lambda: done(_refusal("an internal error, which the node's log describes")))
            raise
        node.hub.turn(lambda: done(reply))

    async def _change(self, node: NodeProcess, file: ConfigFile, edits: Sequence[AnyEdit]) -> str:
        """Edit the file, and take the new values for read. Return why that has failed; "" if it has not."""
        names, has_users = _names(edits), _has_users(edits)

        def why_not(found: Settings) -> str:
            """Afterwards, the file's users count as read. So an edit of them would never take effect."""
            if not has_users:
                return ""
            are_news = trio.from_thread.run_sync(node.server.users.are_news, found.access.definitions)
            return "its users or requirepass were edited: send SIGHUP first" if are_news else ""

        try:
            now = await trio.to_thread.run_sync(file.change, edits, why_not, abandon_on_cancel=True)
        except ConfigError as mistake:
            return "; ".join(map(str, mistake.problems))
        log.info("configuration written", file=str(file.path), settings=names)
        read = [*names, *_USERS] if has_users else names
        self.settings = _with(self.settings, descriptors.fitted(now.of_node(self.name)), read)
        return ""


def _names(edits: Sequence[AnyEdit]) -> list[str]:
    return list(dict.fromkeys(edit.setting for edit in edits))


def _has_users(edits: Sequence[AnyEdit]) -> bool:
    return any([edit.setting.startswith(ACCESS) for edit in edits])


def _shown(value: object) -> object:
    """A value for the log: levels and flags as the file has them."""
    if isinstance(value, Enum):
        return value.name
    return quoted_value(value) if isinstance(value, bool) else value


def _with(settings: Settings, other: Settings, names: Iterable[str]) -> Settings:
    """`settings`, but with the values that `other` has for these names."""
    for name in names:
        section, _, key = name.partition(".")
        value = getattr(getattr(other, section), key)
        settings = evolve(settings, **{section: evolve(getattr(settings, section), **{key: value})})
    return settings


def _refusal(why: str) -> bytes:
    return error(f"ERR Rewriting config file: {why}")


def _reply(origins: Sequence[str]) -> bytes:
    """OK; or OK and the variables and options that will override what was written."""
    notes = [f"{origin} comes before the file" for origin in origins]
    return simple(f"OK, but at the next start {'; '.join(notes)}") if notes else OK
