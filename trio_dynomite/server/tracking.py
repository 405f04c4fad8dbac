"""Client-side caching: remember which clients read which keys, and notify them of changes.

By default a client is notified once for each key that it read. In BCAST mode it is notified of every key with
one of its prefixes. The storage reports the written keys at the end of each turn, so a client gets the
notification after the replies of that turn, whichever node received the write. For keys that are not on this
node, the nodes that have them send notifications (`coordinator/replication/invalidation.py`). Source:
https://valkey.io/topics/client-side-caching, `tracking.c`.

A request may run long after its keys were remembered. Where that leaves a doubt, the client is notified: a
surplus notification costs it one read, but a missing one leaves its cache stale for ever.
"""

from collections import Counter
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.access.gate import acting
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.replication.invalidation import FLUSHED, Invalidation
from trio_dynomite.data.databases import key_of, split
from trio_dynomite.protocol.replies import bulk_array
from trio_dynomite.server.connection.connection import Place
from trio_dynomite.server.connection.state import Tracking, runs_others
from trio_dynomite.server.modes import GATED, MULTI, TRACKING
from trio_dynomite.server.redirects import Redirects, invalidation

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Waiter
    from trio_dynomite.commands.scripting.host import ScriptHost
    from trio_dynomite.coordinator.replication.written_keys import Mark
    from trio_dynomite.server.connection.connection import Connection, Connections

_QUIET_S = 0.2
"""A flush is over when no part of it was reported for this time."""


def may_read(spec: CommandSpec) -> bool:
    """Whether a client may cache the reply to a command."""
    return "readonly" in spec.flags or spec.script is not None


def end_caching(connection: Connection) -> None:
    """End CLIENT CACHING after a command, even a refused one. It lasts for a whole transaction."""
    if connection.state.tracking is not None and not connection.state.modes & MULTI:
        connection.state.tracking.caching = None


@define(eq=False)
class TrackingTable:
    """The tracked keys of all sessions of a node."""

    connections: Connections
    scripts: ScriptHost
    after: Callable[[float, Callable[[], None]], None]
    max_keys: int = 1_000_000
    """The maximum number of tracked keys (0: no limit). Beyond it, the oldest one is invalidated."""
    readers: dict[bytes, set[int]] = field(factory=dict)
    """Key → ids of the sessions that read it."""
    prefixes: dict[bytes, set[int]] = field(factory=dict)
    """The ids of the BCAST sessions for each prefix."""
    _broadcast: set[int] = field(factory=set)
    """Ids of the sessions in BCAST mode."""
    sessions: int = 0
    """The number of sessions that track."""
    _script_of: Connection | None = None
    """The session whose script or transaction is being submitted."""
    _late_scripts: dict[Connection, None] = field(factory=dict)
    """Sessions with a script that may yet run here. Until they have their replies, they count as readers in
    every script, because a script that runs late does not know its client."""
    _saw_script: bool = False
    _flushes: int = 0
    """The number of ranges flushed so far by the current flush."""
    _notified: Counter[bytes] = field(factory=Counter)
    """Writes of this turn whose sender is known and that were already reported."""
    following: Invalidation = field(init=False)
    redirects: Redirects = field(init=False)

    def __attrs_post_init__(self) -> None:
        coordinator = self.connections.coordinator
        self.redirects = Redirects(coordinator, self.connections.of_redis, self.after)
        coordinator.store.watched.tracked, coordinator.store.watched.prefixes = self.readers, self.prefixes
        self.following = Invalidation(
            coordinator.node,
            coordinator.table,
            coordinator.broadcasts,
            coordinator.written_keys,
            coordinator.parking,
            self.written,
        )

    def tick(self) -> None:
        """Update which nodes are nearest."""
        if self.sessions:
            self.following.look(is_wanted=True)

    def enable(self, connection: Connection, tracking: Tracking) -> None:
        """`connection` tracks, in this way."""
        old = connection.state.tracking
        if old is not None and old.prefixes is not None and tracking.prefixes is not None:
            tracking.prefixes = tuple(sorted({*old.prefixes, *tracking.prefixes}))
        if old is None:
            self.sessions += 1
        else:
            self._leave_prefixes(connection, old)
            tracking.caching = old.caching if old.opt_in and tracking.opt_in else None
        connection.state.tracking = tracking
        connection.state.modes |= TRACKING
        for prefix in tracking.prefixes or ():
            self.prefixes.setdefault(prefix, set()).add(connection.state.id)
            self._broadcast.add(connection.state.id)
        written = self.connections.coordinator.written_keys
        written.listeners[self.written] = None
        written.on_own = self._wrote
        written.listen()
        self.following.look(is_wanted=True)

    def disable(self, connection: Connection) -> None:
        """Stop tracking for `connection`. The keys that it read are dropped when they are written."""
        tracking, connection.state.tracking = connection.state.tracking, None
        if tracking is None:
            return
        connection.state.modes &= ~TRACKING
        self._leave_prefixes(connection, tracking)
        self._late_scripts.pop(connection, None)
        self.sessions -= 1
        if not self.sessions:
            self.readers.clear()
            self._notified.clear()
            self.connections.coordinator.written_keys.listeners.pop(self.written, None)
            self.connections.coordinator.written_keys.on_own = None
            self.following.look(is_wanted=False)

    def _leave_prefixes(self, connection: Connection, tracking: Tracking) -> None:
        self._broadcast.discard(connection.state.id)
        for prefix in tracking.prefixes or ():
            ids = self.prefixes[prefix]
            ids.discard(connection.state.id)
            if not ids:
                del self.prefixes[prefix]

    # What tracking sessions do

    def runs(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> Mark:
        """A tracking session is about to run a command. Return what `ran` needs."""
        tracking = connection.state.tracking
        if tracking is not None and tracking.remembers:
            if spec.script is not None:
                self._script_of, self._saw_script = connection, False
            else:
                self.remember(connection, spec, args)
        return self.connections.coordinator.written_keys.mark()

    def submit_transaction(
        self,
        connection: Connection,
        requests: list[tuple[CommandSpec, list[bytes]]],
        submit: Callable[[], bytes | None],
    ) -> bytes | None:
        """Call `submit`, and remember what these requests read."""
        for spec, args in requests:
            self.remember(connection, spec, args)
        if not any([spec.script is not None for spec, _ in requests]):
            return submit()
        self._script_of = connection
        reply = submit()
        self._script_of = None
        if reply is None:
            self._late_scripts[connection] = None
        return reply

    def remember(self, connection: Connection, spec: CommandSpec, args: list[bytes]) -> None:
        """`connection` reads the keys of a command, if that is one that reads."""
        if may_read(spec):
            self.remember_keys(connection, spec.keys(args))

    def remember_keys(self, connection: Connection, keys: list[bytes]) -> None:
        """`connection` has read these keys."""
        readers = self.readers
        for key in keys:
            readers.setdefault(key, set()).add(connection.state.id)
        self._evict()

    def limit(self, max_keys: int) -> None:
        """Set the maximum number of tracked keys."""
        self.max_keys = max_keys
        self._evict()

    def _evict(self) -> None:
        while 0 < self.max_keys < len(self.readers):
            self._invalidate(next(iter(self.readers)), 0)

    @property
    def follows_scripts(self) -> bool:
        """Whether `script_runs` must be called."""
        return self._script_of is not None or bool(self._late_scripts)

    def script_runs(self, spec: CommandSpec, args: list[bytes]) -> None:
        """Note a command that a script runs on this node."""
        if self._script_of is not None:
            self._saw_script = True
            if "readonly" in spec.flags:
                self.remember_keys(self._script_of, spec.keys(args))
        if self._late_scripts and "readonly" in spec.flags:
            self._remember_late(spec.keys(args))

    def _remember_late(self, keys: list[bytes]) -> None:
        database = self.scripts.calls.database
        for connection in list(self._late_scripts):
            if not connection.is_waiting:
                self._late_scripts.pop(connection, None)
            elif connection.state.modes & GATED:  # the script may be another user's
                user = acting(self.connections.users, connection.state.user)
                self.remember_keys(connection, [key for key in keys if user.may_read(database, key)])
            else:
                self.remember_keys(connection, keys)

    def ran(
        self, connection: Connection, spec: CommandSpec, args: list[bytes], mark: Mark, *, is_answered: bool
    ) -> None:
        """After a command, notify other clients of what it wrote immediately."""
        if self._script_of is not None:
            self._script_of = None
            if not (self._saw_script and is_answered):
                # It runs, or may run again, on another node, which does not report what it reads there.
                self.remember(connection, spec, args)
            if not is_answered:
                self._late_scripts[connection] = None
        tracking = connection.state.tracking
        if tracking is None:
            return
        tracking.last = None if is_answered else (spec, args)
        if tracking.no_loop and (own := self.connections.coordinator.written_keys.own_since(mark)):
            self._notify_others(connection, own, may_have_read=runs_others(spec) or not spec.write)
        if spec.container != "client":
            end_caching(connection)

    def _wrote(self, waiter: Waiter, own: list[bytes]) -> None:
        """Report the keys of a command that was delayed."""
        if isinstance(waiter, Place) and (tracking := waiter.connection.state.tracking) and tracking.no_loop:
            self._notify_others(waiter.connection, own, may_have_read=True)

    def _notify_others(self, connection: Connection, own: list[bytes], *, may_have_read: bool) -> None:
        """Report the writes of a client with NOLOOP.

        `may_have_read`: a read of the client may follow them, and is remembered already. Then it stays a
        reader of these keys."""
        state = connection.state
        readers = self.readers
        kept = [key for key in map(key_of, own) if may_have_read and state.id in readers.get(key, ())]
        self._notified.update(own)
        self._notify(dict.fromkeys(own), state.id)
        self.remember_keys(connection, kept)

    def invalidate_all(self, connection: Connection) -> None:
        """Tell one client to drop all keys."""
        self._send((connection.state.id,), None, 0)

    # What was written

    def written(self, keys: Iterable[bytes]) -> None:
        """Report the keys that were written or expired in this turn. A key that was written twice appears
        twice."""
        notified, self._notified = self._notified, Counter()
        news: dict[bytes, None] = {}
        for key in keys:
            if notified and notified[key] > 0:
                notified[key] -= 1
            else:
                news[key] = None
        self._notify(news, 0)

    def _notify(self, names: dict[bytes, None], author: int) -> None:
        """Notify all clients that read a key with this name, in any database, as in Valkey."""
        keys = dict.fromkeys(map(key_of, names))
        if keys.pop(FLUSHED, 0) is None:
            self._notify_flush()
        for key in keys:
            self._invalidate(key, author)
        # A copy, because a client that reads too slowly is disconnected meanwhile.
        for prefix, ids in list(self.prefixes.items()):
            if found := [key for key in keys if key.startswith(prefix)]:
                self._broadcast_keys(ids, found, names, author)

    def _broadcast_keys(self, ids: set[int], keys: list[bytes], names: Iterable[bytes], author: int) -> None:
        """Send `keys` to clients in BCAST mode; to a limited user only those of `names` that it may read."""
        sessions = self.connections.of_redis
        limited = [sessions[number] for number in ids if sessions[number].state.modes & GATED]
        self._send(ids.difference([connection.state.id for connection in limited]), keys, author)
        for connection in limited:
            user = acting(self.connections.users, connection.state.user)
            known = {key for database, key in map(split, names) if user.may_read(database, key)}
            if shown := [key for key in keys if key in known]:
                self._send((connection.state.id,), shown, author)

    def _invalidate(self, key: bytes, author: int) -> None:
        ids = self.readers.pop(key, None)
        if ids is not None:
            # Clients that have changed to BCAST mode meanwhile are notified by prefix.
            self._send(ids - self._broadcast, [key], author)

    def _notify_flush(self) -> None:
        """Notify clients that a range of keys was flushed: they must drop all keys.

        A flush reports range by range. Clients in BCAST mode are notified of the first one, and again at the
        end.
        """
        ids = set().union(*self.readers.values())
        self.readers.clear()
        for number in ids:
            self._send((number,), None, 0)
        if not self._flushes:
            self._notify_broadcast_flush()
        self._flushes += 1

    def _notify_broadcast_flush(self) -> None:
        self._send(self._broadcast, None, 0)
        seen = self._flushes

        def look() -> None:
            if seen == self._flushes:
                self._flushes = 0
            else:
                self._notify_broadcast_flush()

        self.after(_QUIET_S, look)

    def _send(self, ids: Iterable[int], keys: list[bytes] | None, author: int) -> None:
        packed = None if keys is None else bulk_array(keys)
        for number in list(ids):
            connection = self.connections.of_redis.get(number)
            tracking = None if connection is None else connection.state.tracking
            if connection is None or tracking is None or (tracking.no_loop and number == author):
                continue
            self._send_to(connection, keys, packed)

    def _send_to(self, connection: Connection, keys: list[bytes] | None, packed: bytes | None) -> None:
        tracking = connection.state.tracking
        assert tracking is not None
        if tracking.redirect not in (0, connection.state.id):
            self.redirects.send(connection, tracking, packed)
        elif connection.resp == 3:
            message = invalidation(packed)
            if connection.is_overtaken and tracking.concerns_last(keys):
                # The reply may be older than this write, and the key is no longer remembered.
                connection.push_after_reply(message)
            connection.push(message)
