"""Store the history of users (`access/history.py`), and share it with all nodes and proxies.

A node answers a change when it has stored it, and it has heard its peers before it serves. A proxy stores
nothing. It outlives the nodes, so what it tells counts only if it is newer than their history.
"""

from collections.abc import Callable, Collection, Iterable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.access.entries import entries_of, history_of
from trio_dynomite.access.history import NEVER, History
from trio_dynomite.cluster.links.broadcast import Entries, Reply, StoredTopic
from trio_dynomite.data.stamp import TICK, horizon_at, pack, unpack
from trio_dynomite.protocol.calls import Share
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.confirming import confirmed
from trio_dynomite.server.deferred import reply_of
from trio_dynomite.server.permission import after_change

if TYPE_CHECKING:
    from trio_dynomite.access.file_users import Configured
    from trio_dynomite.access.user import User
    from trio_dynomite.access.users import Users
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.server.connection.connection import Connection, Connections

USERS = b"users"
"""The topic under which nodes send each other their users."""
_STORED = 1
"""A node's answer to a change; otherwise it says why it has failed."""
_RETRY_S = 5.0


@define(eq=False)
class SharedUsers:
    """The part of one node or proxy in that."""

    connections: Connections
    after: Callable[[float, Callable[[], None]], None]
    """As `Server.after`."""
    failure: str = ""
    """Why the users could not be stored the last time."""
    _write: Callable[[bytes], None] | None = None
    _uses_files: bool = False
    _is_unwritten: bool = False
    _waiting: list[Reply] = field(factory=list)
    """For the next write, which serves all changes of a turn."""
    _will_retry: bool = False
    _has_begun: bool = False
    _started: bytes = field(init=False)

    def __attrs_post_init__(self) -> None:
        coordinator = self.connections.coordinator
        coordinator.common.topics[USERS] = StoredTopic(self._entries, self._hear)
        self._started = pack(horizon_at(coordinator.turn.now_ms) | coordinator.node.id)

    @property
    def _users(self) -> Users:
        return self.connections.users

    def open(self, stored: bytes, write: Callable[[bytes], None], *, uses_files: bool) -> None:
        """Take what earlier runs have stored, and the function that stores. That may raise OSError.

        A node that `uses_files` for nothing else needs none until it has a password or a user."""
        self._write, self._uses_files = write, uses_files
        if stored:
            self._users.recall(stored, unpack(self._started))
            self.connections.coordinator.keyspace.clock.observe(self._users.history.newest + TICK)

    def begin(self) -> None:
        """Add this node's file to the history, when the node first serves."""
        coordinator = self.connections.coordinator
        if self._has_begun or coordinator.roster.settings.is_proxy:
            return
        self._has_begun = True
        self._apply(self._users.introduce(coordinator.node.name, coordinator.keyspace.clock.next()))
        coordinator.common.pass_on(USERS, self._entries())
        self._store()
        self._report_edits(self._has_informant())

    def read(self, users: Configured, since: int) -> None:
        """Take the users of a file that was read again."""
        self._apply(self._users.reconfigure(users, since))
        self._report_edits(self._has_informant())

    def _has_informant(self) -> bool:
        peers = self.connections.coordinator.roster.peers.values()
        return not peers or any([peer.is_open and peer.common.has_arrived for peer in peers])

    def _report_edits(self, is_informed: bool) -> None:
        """Alone, a node cannot know whether an edit has long been followed by other changes."""
        if self._has_begun and is_informed and (names := self._users.report_edits()):
            self.share(names)

    def _apply(self, changed: Iterable[User]) -> None:
        after_change(self.connections, changed)

    def share(self, names: Collection[bytes], then: Callable[[str], None] = lambda failure: None) -> None:
        """Store a change of these users on all nodes that are up. `then` gets "", or why too few have it."""
        coordinator = self.connections.coordinator

        def ended(answers: list[Any], own: Any) -> None:
            failures = [answer for answer in (own, *answers) if isinstance(answer, str)]
            nodes = sum([peer.is_up for peer in coordinator.roster.peers.values()])
            nodes += not coordinator.roster.settings.is_proxy
            then("" if 2 * len(failures) < nodes else next(iter(failures), "no node is reachable"))

        self._store()
        call = Share(USERS, self._entries(names))
        coordinator.broadcasts.send_all(call, lambda answers: self._when_stored(partial(ended, answers)))

    def confirm(self, connection: Connection, names: Collection[bytes], reply: bytes) -> bytes | None:
        """Share a client's change. Return its reply, or None if that comes later.

        It is in force even if too few nodes are up, since it may lock out an intruder."""
        level = connection.write_level

        def ended(done: Callable[[bytes], None], failure: str) -> None:
            if failure:
                done(error(f"UNKNOWN {failure}; the change is in force, but a restart may undo it"))
            else:
                done(confirmed(self.connections.coordinator, level, reply))

        return reply_of(connection, lambda done: self.share(names, partial(ended, done)))

    def _entries(self, names: Collection[bytes] | None = None) -> Entries:
        history = self._users.history
        return entries_of(history if names is None else history.of(set(names)), self._users.in_files)

    def _hear(self, peer: Peer, entries: Entries, answer: Reply) -> None:
        coordinator, users = self.connections.coordinator, self._users
        heard = history_of(entries, users.history, users.in_files, self._started)
        coordinator.keyspace.clock.hear(heard.newest)
        is_from_proxy, began = peer.name in coordinator.broadcasts.proxies, users.history.began
        if is_from_proxy:
            heard = History() if began == NEVER else heard.changes_after(began)
        elif coordinator.roster.settings.is_proxy and NEVER < began < heard.began:
            self._apply(users.forget_until(heard.began))
        nodes = dict(users.history.nodes)
        news, changed = users.merge(heard, follows_file=self._has_begun)
        self._apply(changed)
        if news or nodes != users.history.nodes:
            coordinator.common.pass_on(USERS, self._entries(news))
            self._store()
        self._report_edits(not is_from_proxy)
        self._when_stored(answer)

    def _store(self) -> None:
        if self._write is not None and not self._is_unwritten:
            self._is_unwritten = True
            self.connections.coordinator.turn.soon(partial(self._flush, self._write))

    def _when_stored(self, answer: Reply) -> None:
        if self._is_unwritten:
            self._waiting.append(answer)
        elif self.failure:
            answer(f"{self.connections.coordinator.node.name} cannot store users: {self.failure}")
        else:
            answer(_STORED)

    def _flush(self, write: Callable[[bytes], None]) -> None:
        self._is_unwritten, self.failure = False, ""
        try:
            if self._uses_files or not self._users.is_bare:
                write(self._users.stored())
        except OSError as why:
            self.failure = str(why)
            if not self._will_retry:
                self._will_retry = True
                self.after(_RETRY_S, self._retry)
        waiting, self._waiting = self._waiting, []
        for answer in waiting:
            self._when_stored(answer)

    def why_unstored(self) -> str:
        """Return why a restart would lose changes of users; "" if it would not."""
        return self.failure if self.failure and self._users.history.changed else ""

    def _retry(self) -> None:
        self._will_retry = False
        self._store()
