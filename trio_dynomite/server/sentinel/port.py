"""`sentinel_port`: a port that is only a Sentinel.

It often has no password. So its connections are no ordinary sessions with fewer rights: they have their own
few commands and subscriptions, and no way to the data, the users or the messages of applications.
"""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite import __version__
from trio_dynomite.access.denial import NOT_AUTHENTICATED
from trio_dynomite.access.passwords import is_among
from trio_dynomite.cluster.links.broadcast import Entries, Topic
from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.commands.refusals import SYNTAX, quoted, wrong_arity
from trio_dynomite.commands.table import find
from trio_dynomite.errors import CommandError, ProtocolError
from trio_dynomite.protocol import replies
from trio_dynomite.protocol.replies import NULL, OK, PONG, array, bulk, bulk_array, integer
from trio_dynomite.server.answers import authentication
from trio_dynomite.server.answers.answer import REDIS_VERSION
from trio_dynomite.server.answers.connection import checked_name
from trio_dynomite.server.answers.info.layout import section, titles
from trio_dynomite.server.libraries import gets_event
from trio_dynomite.server.messages.pubsub import push_message
from trio_dynomite.server.permission import STRANGERS_OUTPUT
from trio_dynomite.server.requests import Limits, RequestReader
from trio_dynomite.server.sentinel.choice import CHANNEL
from trio_dynomite.server.sentinel.command import Asker, answer

if TYPE_CHECKING:
    from trio_dynomite.protocol.pipe import Pipe
    from trio_dynomite.server.server import Server

PORTS = b"sentinel ports"
"""The topic under which nodes share each node's name, the time of its start, and its `sentinel_port`."""
_LIMITS = Limits(bulk=1024, multibulk=64, inline=1024)
_SUBSCRIPTIONS_MAX = 64
_WITHOUT_EFFECT = frozenset([b"tracking", b"caching", b"capa", b"no-evict", b"no-touch"])
"""Subcommands of CLIENT that libraries send on every connection. They concern keys, and here are none."""


@define(eq=False)
class SentinelPort:
    """The connections at one node's `sentinel_port`, and the ports of the other nodes."""

    server: Server
    sessions: dict[SentinelSession, None] = field(factory=dict)
    _ports: dict[str, tuple[int, int]] = field(factory=dict)
    """The start and the port of each node. With seeds, the configuration does not have them."""

    def __attrs_post_init__(self) -> None:
        server, name = self.server, self.server.coordinator.node.name
        if port := server.settings.node(name).sentinel_port:
            self._ports[name] = server.started_ms, port
            server.coordinator.common.topics[PORTS] = Topic(lambda: list(self._ports.items()), self._merge)
            server.sentinel.audiences.append(self._tell)
            server.sentinel_clients = self.sessions

    def of(self, name: str) -> int:
        """Return the `sentinel_port` of a node; 0 if it has none."""
        return self._ports.get(name, (0, 0))[1]

    def _merge(self, entries: Entries) -> int:
        news = {
            name: (started_ms, port)
            for name, (started_ms, port) in entries
            if started_ms > self._ports.get(name, (0, 0))[0]
        }
        if news:
            self._ports |= news
            self.server.coordinator.common.pass_on(PORTS, list(news.items()))
        return 0

    def open_session(self, pipe: Pipe, *, is_secure: bool) -> SentinelSession:
        """A client has connected."""
        is_open = self.server.settings.sentinel.password is None
        session = SentinelSession(self.server, self, pipe, self.server.new_id(), is_secure, is_open)
        self.sessions[session] = None
        return session

    def _tell(self, channel: bytes, message: bytes, is_secure: bool) -> None:
        for session in [session for session in self.sessions if session.is_secure is is_secure]:
            if gets_event(session.library, channel):
                session.tell(channel, message)


@define(eq=False)
class SentinelSession:
    """One client at `sentinel_port`."""

    server: Server
    port: SentinelPort
    pipe: Pipe
    id: int
    is_secure: bool
    has_logged_in: bool
    resp: int = 2
    name: bytes = b""
    library: bytes = b""
    channels: dict[bytes, None] = field(factory=dict)
    patterns: dict[bytes, None] = field(factory=dict)
    is_closing: bool = False
    _reader: RequestReader = field(factory=lambda: RequestReader(_LIMITS))

    def received(self, data: bytes) -> None:
        """Answer the requests in `data`."""
        last_words = b""
        try:
            requests = self._reader.feed(data)
        except ProtocolError as mistake:
            requests = getattr(mistake, "commands_before", [])
            last_words = replies.error(f"ERR Protocol error: {mistake}")
        for args in requests:
            if not self.is_closing:
                self._send(self._reply(args))
        if last_words and not self.is_closing:
            self._send(last_words)
        if last_words or self.is_closing:
            self.is_closing = True
            self.pipe.close_when_sent()

    def drained(self) -> None:
        """Do nothing: no request waits for the output."""

    def closed(self, reason: str) -> None:
        """Forget the session."""
        self.is_closing = True
        self.port.sessions.pop(self, None)

    def tell(self, channel: bytes, message: bytes) -> None:
        """Deliver one of Sentinel's events, if the client has subscribed to it."""
        heads: list[tuple[bytes, ...]] = [(b"message",)] if channel in self.channels else []
        heads += [(b"pmessage", pattern) for pattern in self.patterns if compile_glob(pattern)(channel)]
        for head in heads:
            self._send(push_message((*head, channel, message), self.resp))

    def _send(self, data: bytes) -> None:
        if self.pipe.unsent > STRANGERS_OUTPUT:
            self.pipe.close("it does not read its replies")
        else:
            self.pipe.write(data)

    def _reply(self, args: list[bytes]) -> bytes:
        word = args[0].lower()
        try:
            if not self.has_logged_in and word not in (b"auth", b"hello", b"quit"):
                raise CommandError(NOT_AUTHENTICATED)
            if word not in _COMMANDS:
                raise CommandError(
                    f"ERR unknown command '{quoted(args[0])}', since this port is only a Sentinel"
                )
            if (spec := find(args)) is not None and not spec.takes(len(args)):
                raise CommandError(wrong_arity(spec.name))
            return _COMMANDS[word](self, args)
        except CommandError as refusal:
            return replies.error(str(refusal))


def _log_in(session: SentinelSession, password: bytes) -> None:
    """Accept any user. A port without a password accepts any, since many clients send that of the data."""
    wanted = session.server.settings.sentinel.password
    if wanted is not None and not is_among(password, [wanted]):
        raise CommandError(authentication.WRONG_PASSWORD)
    session.has_logged_in = True


def _auth(session: SentinelSession, args: list[bytes]) -> bytes:
    if len(args) > 3:
        raise CommandError(SYNTAX)
    _log_in(session, args[-1])
    return OK


def _hello(session: SentinelSession, args: list[bytes]) -> bytes:
    greeting = authentication.parse_hello(args, session.resp)
    if greeting.login is not None:
        _log_in(session, greeting.login[1])
    if not session.has_logged_in:
        raise CommandError(authentication.LOG_IN_FIRST)
    session.resp = greeting.resp
    session.name = session.name if greeting.name is None else greeting.name
    return authentication.introduction(session.server, session.resp, session.id, "sentinel")


def _quit(session: SentinelSession, args: list[bytes]) -> bytes:
    session.is_closing = True
    return OK


def _ping(session: SentinelSession, args: list[bytes]) -> bytes:
    if (session.channels or session.patterns) and session.resp == 2:
        return bulk_array([b"pong", *(args[1:2] or [b""])])
    return bulk(args[1]) if args[1:] else PONG


def _client(session: SentinelSession, args: list[bytes]) -> bytes:
    match args[1].lower(), *args[2:]:
        case (b"id",):
            return integer(session.id)
        case (b"getname",):
            return bulk(session.name) if session.name else NULL[session.resp]
        case b"setname", name:
            session.name = checked_name(name, "Client names")
        case b"setinfo", option, value:
            session.library = value if option.lower() == b"lib-name" else session.library
        case word, *_ if word not in _WITHOUT_EFFECT:
            raise CommandError(
                f"ERR unknown subcommand '{quoted(args[1])}', since this port is only a Sentinel"
            )
    return OK


def _asker(session: SentinelSession) -> Asker:
    return Asker(session.server, session.resp, session.is_secure, session.library, session.port.of)


def _role(session: SentinelSession, args: list[bytes]) -> bytes:
    return array([bulk(b"sentinel"), bulk_array(session.server.sentinel.listed_names)])


def _info(session: SentinelSession, args: list[bytes]) -> bytes:
    server, asker = session.server, _asker(session)
    names, master = server.sentinel.listed_names, server.sentinel.master
    masters = {}
    if master is not None:
        state = (
            f"status={'sdown' if server.sentinel.is_in_minority else 'ok'},"
            f"address={master.host}:{asker.port_of(master)},"
            f"slaves={len(asker.replicas(master))},sentinels={len(asker.sentinels()) + 1}"
        )
        masters = {f"master{at}": f"name={name.decode()},{state}" for at, name in enumerate(names)}
    sections: dict[str, Mapping[str, object]] = {
        "Server": {
            "redis_version": REDIS_VERSION,
            "server_name": "trio-dynomite",
            "trio_dynomite_version": __version__,
            "redis_mode": "sentinel",
            "server_mode": "sentinel",
            "run_id": server.run_id,
            "tcp_port": session.port.of(server.coordinator.node.name),
        },
        "Clients": {"connected_clients": len(session.port.sessions)},
        "Sentinel": {"sentinel_masters": len(masters), "sentinel_tilt": 0, **masters},
    }
    text = "\r\n".join([section(title, sections[title]) for title in titles(args, sections)])
    return replies.verbatim(text.encode(), session.resp)


def _subscribe(session: SentinelSession, args: list[bytes]) -> bytes:
    """SUBSCRIBE and its three variants. Clients name many channels, but most have no messages."""
    word = args[0].lower()
    own = session.patterns if word.startswith(b"p") else session.channels
    is_leaving = word.endswith(b"unsubscribe")
    if not is_leaving and len(own.keys() | args[1:]) > _SUBSCRIPTIONS_MAX:
        raise CommandError(f"ERR too many subscriptions; only {CHANNEL.decode()} has messages here")

    def change(name: bytes | None) -> bytes:
        if name is not None and is_leaving:
            own.pop(name, None)
        elif name is not None:
            own[name] = None
        return push_message((word, name, len(session.channels) + len(session.patterns)), session.resp)

    return b"".join([*map(change, args[1:] or list(own))]) or change(None)


_COMMANDS: Mapping[bytes, Callable[[SentinelSession, list[bytes]], bytes]] = {
    b"auth": _auth,
    b"client": _client,
    b"echo": lambda session, args: bulk(args[1]),
    b"hello": _hello,
    b"info": _info,
    b"ping": _ping,
    b"quit": _quit,
    b"role": _role,
    b"sentinel": lambda session, args: answer(_asker(session), args),
    **dict.fromkeys([b"subscribe", b"psubscribe", b"unsubscribe", b"punsubscribe"], _subscribe),
}
