"""Translate the requests of memcached's clients to specs and arguments for the coordinator.

The session does everything else. A reply that comes later has a place at the end of its queue.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.memcached import specs
from trio_dynomite.commands.memcached.meta import AGAIN, WRITING
from trio_dynomite.commands.repeats import TOO_LONG, Repeats
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import TABLE
from trio_dynomite.coordinator.multi_key.atomic import submit_transaction
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.coordinator.requests.internal_commands import KEYS_MAX
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.coordinator.requests.router import Router
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.memcached_lines import Request
from trio_dynomite.protocol.memcached_words import ERROR
from trio_dynomite.protocol.replies import error, is_error
from trio_dynomite.server.deferred import finished_by, intercept, reply_of
from trio_dynomite.server.memcached import information

if TYPE_CHECKING:
    from trio_dynomite.server.connection.connection import Place
    from trio_dynomite.server.memcached.shared import Session

Answer = Callable[["Session", Request], bytes | None]
_END = b"END\r\n"
_WITHOUT_KEYS = frozenset([b"flush_all", b"version", b"stats", b"config", b"quit"])
_READS = frozenset([b"get", b"gets", b"bget", b"me", b"stats", b"version", b"config", b"quit"])


def writes(request: Request) -> bool:
    """Whether the request may change something."""
    if request.verb == b"mg":
        return any(flag[0] in WRITING for flag in request.words[1:])
    return request.verb not in _READS


def keys_of(request: Request) -> list[bytes]:
    """Return the keys of a request."""
    if request.verb in (b"get", b"bget", b"gets"):
        return request.words
    if request.verb in (b"gat", b"gats"):
        return request.words[1:]
    return [] if request.verb in _WITHOUT_KEYS else request.words[:1]


def _getting(spec: CommandSpec) -> Answer:
    def get(session: Session, request: Request) -> bytes | None:
        keys = request.words
        if len(keys) == 1:
            return session.submit(spec, [keys[0], _END])
        return _several(session, spec, [[key, b""] for key in keys])

    return get


def _touching(spec: CommandSpec) -> Answer:
    def get(session: Session, request: Request) -> bytes | None:
        exptime, *keys = request.words
        if len(keys) == 1:
            return session.submit(spec, [keys[0], _END, exptime])
        return _several(session, spec, [[key, b"", exptime] for key in keys])

    return get


def _several(session: Session, spec: CommandSpec, requests: list[list[bytes]]) -> bytes | None:
    """Run a get of several keys. Each item is fetched once, however often it is named."""
    distinct = [*{args[0]: args for args in requests}.values()]
    if len(distinct) == len(requests):
        return _distinct(session, spec, requests)
    finish = partial(_with_repeats, [args[0] for args in requests])
    return finished_by(session.connection, partial(_distinct, session, spec, distinct), finish)


def _with_repeats(keys: list[bytes], reply: bytes) -> bytes:
    """Turn the reply for distinct keys into that for `keys`."""
    items, at = dict[bytes, bytes](), 0
    while reply.startswith(b"VALUE ", at):
        start, at = at, reply.index(b"\n", at) + 1
        _, key, _, size, *_ = reply[start : at - 2].split(b" ")
        at += int(size) + 2
        items[key] = reply[start:at]
    try:
        return b"".join([*filter(None, Repeats().values(keys, items.get)), reply[at:]])
    except CommandError as refusal:
        return error(str(refusal))


def _distinct(session: Session, spec: CommandSpec, requests: list[list[bytes]]) -> bytes | None:
    """Run a get of distinct keys. At the quorum levels it is atomic, unless they have two homes."""
    connection, names = session.connection, [name_of(0, key) for key, *_ in requests]
    level, routers = connection.write_level if spec.write else connection.read_level, set[Router]()
    with suppress(CommandError):  # which the read of that key will say
        if level and len(names) <= KEYS_MAX:
            routers = {session.server.homes.router(connection, [spec], [name]) for name in names}
    if len(routers) != 1 or not (router := routers.pop()).may_lock:
        return Several(session, spec).start(requests)
    named = [[specs.NAMES[spec.name], name, *args[1:]] for name, args in zip(names, requests, strict=True)]
    if spec.write:
        submit = partial(submit_transaction, router, [(spec, args) for args in named], [], connection)
        return finished_by(connection, submit, lambda reply: _joined(_items_in(reply)))

    def read(done: Callable[[bytes], None]) -> None:
        def answer(items: list[bytes]) -> None:
            done(_joined(items))

        reads = [(router.table.of_key(args[1]), args) for args in named]
        DoubleRead(router, reads, level, connection.resp, answer, connection.lanes, _items_in).start()

    return over_limit(session.server.coordinator.load, connection) or reply_of(connection, read, stalls=True)


def _items_in(reply: bytes) -> list[bytes]:
    """Return the items in the reply to a transaction, as one piece: they are not in Redis's protocol."""
    return [reply if is_error(reply) else reply.partition(b"\r\n")[2]]


def _joined(items: list[bytes]) -> bytes:
    """If one key has failed, its error is the whole reply, because clients stop reading at an error."""
    return next(filter(is_error, items), None) or b"".join([*items, _END])


def _set(session: Session, request: Request) -> bytes | None:
    key, exptime = request.words
    if request.reply:
        return _refused_data(session, request)
    assert request.data is not None
    return session.submit(specs.SET, [key, request.data, request.flags, exptime])


def _store(session: Session, request: Request) -> bytes | None:
    if request.reply:
        return request.reply
    assert request.data is not None
    key, exptime, *unique = request.words
    spec, item_max = specs.STORING[request.verb], b"%d" % session.service.item_max
    return session.submit(spec, [key, request.data, request.flags, exptime, item_max, *unique])


def _refused_data(session: Session, request: Request) -> bytes:
    """Refuse data that is too large or invalid. Too large data also deletes the previous item, because the
    client no longer wants it."""
    if request.reply.startswith(b"SERVER_ERROR"):
        intercept(
            session.connection, lambda: session.submit(specs.DELETE, [request.words[0]]), lambda reply: None
        )
    return request.reply


def _one(spec: CommandSpec) -> Answer:
    return lambda session, request: session.submit(spec, request.words)


def _flush_all(session: Session, request: Request) -> bytes | None:
    connection = session.connection
    delay = int(request.words[0])
    if delay > 0:
        session.service.flush_later(delay)
        return b"OK\r\n"
    session.service.flush_later(0)
    submit = partial(session.server.coordinator.router.submit, TABLE[b"flushdb"], [b"flushdb"], connection)
    return finished_by(connection, submit, lambda reply: reply if is_error(reply) else b"OK\r\n")


def _quit(session: Session, request: Request) -> bytes:
    session.connection.end_after_reply()
    return b""


def _mg(session: Session, request: Request) -> bytes | None:
    """mg: read from the nearest replica, unless it has to write, which may turn out during the read."""
    connection = session.connection
    words = request.words
    if writes(request):
        return connection.apart(lambda: session.submit(specs.MG_WRITING, words))
    reply = connection.apart(lambda: session.submit(specs.MG, words))
    if reply is None:
        place = session.last_place()
        place.then = lambda reply: _read_or_write(session, place, words, reply)
        return None
    return reply if reply != AGAIN else connection.apart(lambda: session.submit(specs.MG_WRITING, words))


def _read_or_write(session: Session, place: Place, words: list[bytes], reply: bytes) -> None:
    place.then = None
    if reply == AGAIN:
        place.reply = place.reading = None  # the read is over, and counted as that
        written = intercept(session.connection, lambda: session.submit(specs.MG_WRITING, words), place.done)
        if written is None:
            return
        place.reply = written
        session.server.statistics.tallies.answered(written)
    session.connection.touch()


def _ms(session: Session, request: Request) -> bytes | None:
    if request.reply:
        return _refused_data(session, request)
    assert request.data is not None
    key, *flags = request.words
    args = [key, request.data, b"%d" % session.service.item_max, *flags]
    return session.connection.apart(lambda: session.submit(specs.MS, args))


def _apart(spec: CommandSpec) -> Answer:
    return lambda session, request: session.connection.apart(lambda: session.submit(spec, request.words))


def _config(session: Session, request: Request) -> bytes:
    """config get cluster: ElastiCache's way for clients to discover the other nodes."""
    return information.cluster(session.service) if request.words == [b"get", b"cluster"] else ERROR


ANSWERS: Mapping[bytes, Answer] = {
    b"get": _getting(specs.GET),
    b"bget": _getting(specs.GET),
    b"gets": _getting(specs.GETS),
    b"gat": _touching(specs.GAT),
    b"gats": _touching(specs.GATS),
    b"set": _set,
    **dict.fromkeys(specs.STORING, _store),
    b"touch": _one(specs.TOUCH),
    b"delete": _one(specs.DELETE),
    b"incr": _one(specs.INCR),
    b"decr": _one(specs.DECR),
    b"flush_all": _flush_all,
    b"mg": _mg,
    b"ms": _ms,
    b"md": _apart(specs.MD),
    b"ma": _apart(specs.MA),
    b"me": _one(specs.ME),
    b"version": lambda session, request: information.VERSION_LINE,
    b"stats": lambda session, request: information.stats(session.service, request.words),
    b"config": _config,
    b"quit": _quit,
}


@define(eq=False)
class Several:
    """A get of several keys: one concurrent read for each, and one reply in the order of the keys."""

    session: Session
    spec: CommandSpec
    _parts: list[bytes | None] = field(factory=list)
    _size: int = 0
    _missing: int = 0
    _place: Place | None = None

    def start(self, requests: list[list[bytes]]) -> bytes | None:
        """Ask for all; the reply, or None when it comes later."""
        self._parts = [None] * len(requests)
        for at, args in enumerate(requests):
            part = intercept(
                self.session.connection,
                partial(self.session.submit, self.spec, args),
                partial(self._take, at),
            )
            if part is None:
                self._missing += 1
            else:
                self._keep(at, part)
            if self._is_too_long:
                break
        if not self._missing:
            return self._reply()
        self._place = self.session.connection.wait()
        return None

    def _take(self, at: int, part: bytes) -> None:
        self._keep(at, part)
        self._missing -= 1
        if not self._missing and self._place is not None:
            self._place.done(self._reply())

    def _keep(self, at: int, part: bytes) -> None:
        self._size += len(part)
        if not self._is_too_long:
            self._parts[at] = part

    @property
    def _is_too_long(self) -> bool:
        return self._size > self.session.server.coordinator.keyspace.reply_max

    def _reply(self) -> bytes:
        if self._is_too_long:
            return error(TOO_LONG)
        return _joined([part for part in self._parts if part is not None])
