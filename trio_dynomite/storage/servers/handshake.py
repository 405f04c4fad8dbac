"""The first requests to a server, and the replies that are required.

All requests are sent together. Each step checks its reply and returns an error message for the operator. An
engine adds steps of its own, for example to load a function library.
"""

import re
from collections.abc import Callable, Iterable
from functools import partial

import hiredis
from attrs import define, field, frozen

from trio_dynomite.storage.servers.pipe import LOST, ServerPipe
from trio_dynomite.storage.servers.versions import Version, memcached_mistake, redis_mistake, version_of

NAME = "trio-dynomite"
"""How the names of the connections begin in CLIENT LIST."""


@frozen
class Step:
    """A request, and a function that returns what is wrong with its reply, or ""."""

    request: bytes
    mistake_in: Callable[[bytes], str]


@define
class Greeted:
    """The properties that a server has reported."""

    kind: str = ""
    version: Version = ()


def packed(*words: bytes | str | int) -> bytes:
    """Encode a request for a Redis server."""
    return bytes(hiredis.pack_command(words))  # type: ignore[arg-type]


def failed(reply: bytes) -> str:
    """Return the text of an error reply; "" for any other."""
    if reply[:1] == b"-":
        return reply[1:].split(b"\r", 1)[0].decode("utf-8", "replace")
    return reply.split(b"\r\n", 2)[1].decode("utf-8", "replace") if reply[:1] == b"!" else ""


def takes_no_writes(error: str) -> bool:
    """Whether a server refuses writes for a passing reason: memory, disk, or too few replicas."""
    return error.partition(" ")[0] in ("OOM", "MISCONF", "NOREPLICAS")


def redis_steps(
    greeted: Greeted,
    *,
    protocol: int,
    username: str | None,
    password: bytes | None,
    database: int,
    owner: str = "",
) -> list[Step]:
    """Return the steps that authenticate, name the connection and select the database. They fill in
    `greeted`.

    `owner` names this node. With it, the last step checks that no other node uses the database."""
    user = username or "default"
    access: list[bytes | str] = [] if password is None else ["AUTH", user, password]

    def hello(reply: bytes) -> str:
        if error := failed(reply):
            return _refusal(error, user, password is not None)
        return _read_hello(reply, greeted)

    steps = [
        Step(packed("HELLO", protocol, *access), hello),
        Step(packed("CLIENT", "SETNAME", f"{NAME}:{owner}" if owner else NAME), failed),
        Step(packed("PING"), _alive),
    ]
    if database:
        steps.append(Step(packed("SELECT", database), lambda reply: _no_database(database, failed(reply))))
    if owner:
        steps.append(Step(packed("CLIENT", "LIST"), partial(_other_owner, owner, database)))
    return steps


def _other_owner(owner: str, database: int, reply: bytes) -> str:
    """Look for another node among the clients. Each would delete the keys that it hands over to the other.

    A server that does not list its clients is trusted."""
    names = re.findall(rf" name={NAME}:(\S+) .*? db={database} ", reply.decode("latin-1"))
    if other := next((name for name in names if name != owner), None):
        return f"is in use by node {other}: give this node a server of its own (storage_address)"
    return ""


def run_step(on_run: Callable[[bytes], None]) -> Step:
    """Return the step that asks for an id which changes when the server restarts, evicts or was a replica.

    It is empty if the server does not tell."""

    def run(reply: bytes) -> str:
        ids = re.findall(rb"^(?:run_id|master_replid):(\w+)", reply, re.MULTILINE)
        on_run(b" ".join(ids + re.findall(rb"^evicted_keys:([1-9]\d*)", reply, re.MULTILINE)))
        return ""

    return Step(packed("INFO"), run)


def _alive(reply: bytes) -> str:
    """Check the reply to PING. A server that cannot write its file refuses that, too."""
    error = failed(reply)
    return "" if takes_no_writes(error) else error


def _no_database(database: int, error: str) -> str:
    return f"has no database {database} (redis.database): {error}" if error else ""


def _refusal(error: str, user: str, has_password: bool) -> str:
    """Explain an error reply to HELLO."""
    kind = error.partition(" ")[0]
    if kind == "WRONGPASS" or "invalid password" in error:
        return f"refuses the password of user {user!r} (redis.username, redis.password): {error}"
    if kind == "NOAUTH":
        return f"wants a password, and {'took none' if has_password else 'redis.password is not given'}"
    if "without any password configured" in error:
        return "has no password, and redis.password is given"
    if "unknown command" in error.lower():
        return f"is too old, it does not know HELLO: {redis_mistake('redis', (5,))}"
    return f"does not welcome this node: {error}"


def _read_hello(reply: bytes, greeted: Greeted) -> str:
    reader = hiredis.Reader(encoding="utf-8", errors="replace")
    reader.feed(reply)
    parsed = reader.gets()
    facts = parsed if isinstance(parsed, dict) else dict(zip(parsed[::2], parsed[1::2], strict=True))
    greeted.kind = str(facts.get("server", "redis"))
    greeted.version = version_of(str(facts.get("version", "")))
    role = facts.get("role", "master")
    if role not in ("master", "primary"):
        return f"is a {role} of another server: give its primary"
    if facts.get("mode") == "cluster":
        return "runs in cluster mode: a node needs a server of its own"
    return redis_mistake(greeted.kind, greeted.version)


def memcached_steps(greeted: Greeted) -> list[Step]:
    """Return the step that asks for the version. It fills in `greeted`."""

    def version(reply: bytes) -> str:
        if not reply.startswith(b"VERSION "):
            return f"does not welcome this node: {reply.decode('ascii', 'replace').strip()}"
        greeted.kind = "memcached"
        greeted.version = version_of(reply.decode("ascii", "replace"))
        return memcached_mistake(greeted.version)

    return [Step(b"version\r\n", version)]


@define(eq=False)
class Handshake:
    """The steps on one connection. `on_done` is called with the first error message, or ""."""

    steps: Iterable[Step]
    on_done: Callable[[str], None]
    _missing: int = field(init=False, default=0)
    _mistake: str = field(init=False, default="")

    def start(self, pipe: ServerPipe) -> None:
        """Send all requests."""
        steps = list(self.steps)
        self._missing = len(steps)
        for step in steps:
            pipe.send(step.request, partial(self._answered, step))

    def _answered(self, step: Step, reply: bytes) -> None:
        self._missing -= 1
        if reply is LOST:  # the reason is known where the connection was closed
            return
        self._mistake = self._mistake or step.mistake_in(reply)
        if not self._missing:
            self.on_done(self._mistake)
