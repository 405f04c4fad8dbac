"""Our side of the comparisons about access control: the server's answers over a server that is little more
than its users, without a coordinator."""

from typing import Any

from attrs import define, field

from trio_dynomite.access.user import User
from trio_dynomite.access.users import Users
from trio_dynomite.commands.table import find, lookup
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.answers import acl, authentication
from trio_dynomite.server.connection.state import Subscriptions
from trio_dynomite.server.permission import must_log_in, refusal
from trio_dynomite.turn import Turn

ANSWERS = {**acl.ANSWERS, **authentication.ANSWERS}


@define(eq=False)
class Clock:
    last: int = 0

    def next(self) -> int:
        self.last += 1
        return self.last


@define(eq=False)
class Keyspace:
    clock: Clock = field(factory=Clock)


class Blocking:
    def of(self, session: object) -> None:
        """No client is blocked."""


@define(eq=False)
class Coordinator:
    turn: Turn = field(factory=lambda: Turn(1_000_000))
    keyspace: Keyspace = field(factory=Keyspace)
    blocking: Blocking = field(factory=Blocking)


@define(eq=False)
class Pipe:
    closed_for: str | None = None

    def close(self, reason: str) -> None:
        self.closed_for = reason


@define(eq=False)
class AclServer:
    """What the answers look at of a server."""

    users: Users = field(factory=Users)
    coordinator: Coordinator = field(factory=Coordinator)
    of_redis: dict[int, AclSession] = field(factory=dict)
    shared_users = property(lambda self: self)

    def confirm(self, connection: object, names: object, reply: bytes) -> bytes:
        """It has no other nodes."""
        return reply

    @property
    def by_id(self) -> dict[int, AclSession]:
        """It has no other protocol."""
        return self.of_redis

    @property
    def connections(self) -> AclServer:
        return self

    def open_session(self, resp: int = 2) -> AclSession:
        session = AclSession(self, self.users.newcomer(), len(self.of_redis), resp)
        self.of_redis[session.id] = session
        return session


@define(eq=False)
class AclSession:
    """And of a session: calling it gives the raw reply, or OK for what it may do and we do not."""

    server: AclServer
    user: User
    id: int
    resp: int = 2
    is_at_shard_port: bool = False
    pipe: Pipe = field(factory=Pipe)
    subscriptions: Subscriptions = field(factory=Subscriptions)
    is_closing: bool = False
    name: bytes = b""
    modes: int = 0
    database: int = 0
    transaction: None = None
    last_blocking: None = None

    state = connection = property(lambda self: self)
    shared = property(lambda self: self.server)

    def enter(self, user: User) -> None:
        self.user = user

    def __call__(self, *words: str | bytes) -> bytes:
        args = [word.encode() if isinstance(word, str) else word for word in words]
        this: Any = self
        try:
            refused = must_log_in(this, find(args), args)
            if refused is None:
                spec = lookup(args)
                refused = refusal(this, spec, args)
            if refused is not None:
                return error(refused)
            answer = ANSWERS.get(spec.name)
            return b"+OK\r\n" if answer is None else answer(this, args) or b""
        except CommandError as why:
            return error(str(why))
