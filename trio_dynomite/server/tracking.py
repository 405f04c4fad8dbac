"""Client-side caching: remember which clients read which keys, and notify them of changes.

By default a client is notified once for each key that it read. In BCAST mode it is notified of every key with
one of its prefixes. The storage reports the written keys at the end of each turn, so a client gets the
notification after the replies of that turn, whichever node received the write. For keys that are not on this
node, the nodes that have them send notifications (`coordinator/replication/invalidation.py`). Source:
https://valkey.io/topics/client-side-caching, `tracking.c`.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.access.gate import acting
from trio_dynomite.commands.row import Row
from trio_dynomite.coordinator.replication.invalidation import FLUSHED, Invalidation
from trio_dynomite.data.databases import key_of, split
from trio_dynomite.protocol.replies import NULL, bulk, bulk_array
from trio_dynomite.server.modes import GATED, MULTI, SUBSCRIBED, TRACKING
from trio_dynomite.server.outbox import Place

if TYPE_CHECKING:
    from trio_dynomite.cluster.peers.batch import Waiter
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session

CHANNEL = b"__redis__:invalidate"
_QUIET_S = 0.2
"""A flush is over when no part of it was reported for this time."""
_SCRIPTS = frozenset(["eval", "eval_ro", "evalsha", "evalsha_ro", "fcall", "fcall_ro"])


@define(eq=False)
class Tracking:
    """The options of CLIENT TRACKING for one session."""

    redirect: int = 0
    """The id of the client that is notified instead; 0: itself."""
    prefixes: tuple[bytes, ...] | None = None
    """The prefixes in BCAST mode."""
    opt_in: bool = False
    opt_out: bool = False
    no_loop: bool = False
    """Whether it gets no notifications of its own writes."""
    caching: bool | None = None
    """The value of CLIENT CACHING for the next command."""
    is_broken: bool = False
    """Whether the client that it redirects to has disconnected."""

    @property
    def remembers(self) -> bool:
        """Whether the keys of the next command are remembered."""
        if self.prefixes is not None:
            return False
        return self.caching is True if self.opt_in else self.caching is not False


@define(eq=False)
class TrackingTable:
    """The tracked keys of all sessions of a node."""

    server: Server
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
    _script_of: Session | None = None
    """The session whose script is running."""
    _declared: list[bytes] = field(factory=list)
    """The keys that the script declared. As in Redis, all of them count as read once it reads anything."""
    _saw_script: bool = False
    _flushes: int = 0
    """The number of ranges flushed so far by the current flush."""
    _notified: Counter[bytes] = field(factory=Counter)
    """Writes of this turn whose sender is known and that were already reported."""
    following: Invalidation = field(init=False)

    def __attrs_post_init__(self) -> None:
        engine = self.server.engine
        engine.store.watched.tracked, engine.store.watched.prefixes = self.readers, self.prefixes
        self.following = Invalidation(
            engine.node, engine.table, engine.broadcasts, engine.written_keys, engine.parking, self.written
        )

    def tick(self) -> None:
        """Update which nodes are nearest."""
        if self.sessions:
            self.following.look(is_wanted=True)

    def enable(self, session: Session, tracking: Tracking) -> None:
        """`session` tracks, in this way."""
        old = session.tracking
        if old is not None and old.prefixes is not None and tracking.prefixes is not None:
            tracking.prefixes = tuple(sorted({*old.prefixes, *tracking.prefixes}))
        self.disable(session)
        session.tracking = tracking
        session.modes |= TRACKING
        for prefix in tracking.prefixes or ():
            self.prefixes.setdefault(prefix, set()).add(session.id)
            self._broadcast.add(session.id)
        self.sessions += 1
        written = self.server.engine.written_keys
        written.listeners.add(self.written)
        written.on_own = self._wrote
        written.listen()
        self.following.look(is_wanted=True)

    def disable(self, session: Session) -> None:
        """Stop tracking for `session`. The keys that it read are dropped when they are written."""
        tracking, session.tracking = session.tracking, None
        if tracking is None:
            return
        session.modes &= ~TRACKING
        self._broadcast.discard(session.id)
        for prefix in tracking.prefixes or ():
            ids = self.prefixes[prefix]
            ids.discard(session.id)
            if not ids:
                del self.prefixes[prefix]
        self.sessions -= 1
        if not self.sessions:
            self.readers.clear()
            self.server.engine.written_keys.listeners.discard(self.written)
            self.server.engine.written_keys.on_own = None
            self.following.look(is_wanted=False)

    # What tracking sessions do

    def runs(self, session: Session, row: Row, args: list[bytes]) -> int:
        """Return the number of writes before a tracking session runs a command."""
        tracking = session.tracking
        if tracking is not None and tracking.remembers:
            if row.name in _SCRIPTS:
                self._script_of, self._saw_script, self._declared = session, False, row.keys(args)
            else:
                self.remember(session, row, args)
        return len(self.server.engine.store.written or ())

    def remember(self, session: Session, row: Row, args: list[bytes]) -> None:
        """`session` reads the keys of a command, if that is one that reads."""
        if "readonly" not in row.flags and row.name not in _SCRIPTS:
            return
        self._remember(session, row.keys(args))

    def _remember(self, session: Session, keys: list[bytes]) -> None:
        readers = self.readers
        for key in keys:
            readers.setdefault(key, set()).add(session.id)
        self._evict()

    def limit(self, max_keys: int) -> None:
        """Set the maximum number of tracked keys."""
        self.max_keys = max_keys
        self._evict()

    def _evict(self) -> None:
        while 0 < self.max_keys < len(self.readers):
            self._invalidate(next(iter(self.readers)), 0)

    def script_runs(self, row: Row, args: list[bytes]) -> None:
        """Note a command that a script runs on this node."""
        if self._script_of is not None:
            self._saw_script = True
            if "readonly" in row.flags:
                self._remember(self._script_of, [*self._declared, *row.keys(args)])

    def ran(self, session: Session, row: Row, args: list[bytes], before: int, *, is_answered: bool) -> None:
        """After a command, notify other clients of what it wrote immediately."""
        if self._script_of is not None:
            self._script_of = None
            if not (self._saw_script and is_answered):
                # It runs, or may run again, on another node, which does not report what it reads there.
                self.remember(session, row, args)
        tracking = session.tracking
        if tracking is None:
            return
        written = self.server.engine.store.written
        if tracking.no_loop and written is not None and len(written) > before:
            self._notify_others(session, written[before:])
        if not session.modes & MULTI and not row.name.startswith("client|"):
            tracking.caching = None

    def _wrote(self, waiter: Waiter, own: list[bytes]) -> None:
        """Report the keys of a command that was delayed."""
        session: Any = waiter.session if isinstance(waiter, Place) else None
        tracking = getattr(session, "tracking", None)  # sessions of other protocols have none
        if tracking is not None and tracking.no_loop:
            self._notify_others(session, own)

    def _notify_others(self, session: Session, own: list[bytes]) -> None:
        self._notified.update(own)
        self._notify(dict.fromkeys(own), session.id)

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
        """Send `keys` to clients in BCAST mode; to a limited user only those of `names` that it may use."""
        sessions = self.server.sessions
        limited = [sessions[number] for number in ids if sessions[number].modes & GATED]
        self._send(ids.difference([session.id for session in limited]), bulk_array(keys), author)
        for session in limited:
            user = acting(self.server.users, session.user)
            known = {key for database, key in map(split, names) if user.may_know_of(database, key)}
            if shown := [key for key in keys if key in known]:
                self._send((session.id,), bulk_array(shown), author)

    def _invalidate(self, key: bytes, author: int) -> None:
        ids = self.readers.pop(key, None)
        if ids is not None:
            # Clients that have changed to BCAST mode meanwhile are notified by prefix.
            self._send(ids - self._broadcast, b"*1\r\n" + bulk(key), author)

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

        self.server.after(_QUIET_S, look)

    def _send(self, ids: Iterable[int], keys: bytes | None, author: int) -> None:
        for number in list(ids):
            session = self.server.sessions.get(number)
            tracking = None if session is None else session.tracking
            if session is None or tracking is None or (tracking.no_loop and number == author):
                continue
            self._send_to(session, keys)

    def _send_to(self, session: Session, keys: bytes | None) -> None:
        tracking = session.tracking
        assert tracking is not None
        target: Session | None = session
        if tracking.redirect:
            target = self.server.sessions.get(tracking.redirect)
            tracking.is_broken = target is None
        if target is None:
            if session.resp == 3:
                session.push(b">2\r\n$21\r\ntracking-redir-broken\r\n:%d\r\n" % tracking.redirect)
        elif target.resp == 3:
            target.push(b">2\r\n$10\r\ninvalidate\r\n" + (NULL[3] if keys is None else keys))
        elif target is not session and target.modes & SUBSCRIBED:
            target.push(b"*3\r\n$7\r\nmessage\r\n" + bulk(CHANNEL) + (NULL[2] if keys is None else keys))
