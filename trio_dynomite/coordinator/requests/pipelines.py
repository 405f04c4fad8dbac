"""Which commands of a pipeline travel as one transaction, because they would wait for each other.

To stay in order, a write waits for its connection's earlier reads, a push for earlier writes, and everything
for a script. Each such wait would take a round trip. With a home in another datacenter, a client that shares
one connection would get a few dozen replies a second. A transaction keeps the order without waits. Within a
datacenter, it is worth its locks only if very many pushes or messages would wait.
"""

from collections.abc import Callable, Iterator, Sequence
from enum import Enum, auto
from itertools import takewhile
from typing import Protocol

from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.commands.table import find
from trio_dynomite.coordinator.requests.announcements import depends
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import is_error

Request = tuple[CommandSpec, list[bytes]]
_COMMANDS_MAX, _BYTES_MAX = 500, 1 << 20
_WAITS_MIN = 16
"""So many round trips take longer than a cross-shard transaction."""
_ABORTED = b"EXECABORT Transaction discarded because of: "
_NO_ROOM = (b"-OOM ", b"-MISCONF ")


class Hindrance(Enum):
    """What the waiting commands of a client have met."""

    EARLIER_WRITES = auto()
    """The first is a push or a message that has waited for them. More such waits may follow."""
    NO_ROOM = auto()
    """Their transaction was refused. They run singly, so that reads and deletions still work."""


class Place(Protocol):
    """Takes the replies to several requests."""

    requests: int
    specs: Sequence[CommandSpec]

    def done(self, reply: bytes) -> None:
        """Set the replies."""


class Client(Protocol):
    """The client whose pipeline it is."""

    hindrance: Hindrance | None

    def for_transaction(self, commands: list[list[bytes]]) -> list[Request]:
        """Return the first commands, if they should run as a transaction, and may."""

    def transact(self, requests: list[Request], then: Callable[[bytes], None]) -> bytes | None:
        """Run a transaction. Return its reply, or pass it to `then` later."""


class Connection(Protocol):
    """The order of its requests and replies."""

    def has_places(self) -> bool:
        """Whether replies to earlier requests are still to be sent."""

    def stall(self) -> Place:
        """Return a place for later replies, and run nothing more before."""

    def put_off(self, left: int, waits_for: Callable[[], object] | None = None) -> None:
        """Delay the last `left` of the commands that were to run."""


def run_as_one(client: Client, connection: Connection, commands: list[list[bytes]]) -> bool:
    """Run the first commands as a transaction, and delay the others. Return False if they must run singly."""
    if client.hindrance is Hindrance.NO_ROOM:
        return False
    client.hindrance = None
    if not (requests := client.for_transaction(commands)):
        return False
    if connection.has_places():
        connection.put_off(len(commands), connection.has_places)
        return True

    def done(reply: bytes) -> None:
        replies = _replies_of(reply, len(requests))
        if is_error(reply) and replies.startswith(_NO_ROOM):
            client.hindrance = Hindrance.NO_ROOM
            connection.put_off(len(requests))
            replies, place.requests, place.specs = b"", 0, ()
        place.done(replies)

    reply = client.transact(requests, done)
    place = connection.stall()
    place.requests, place.specs = len(requests), [spec for spec, _ in requests]
    connection.put_off(len(commands) - len(requests))
    if reply is not None:
        done(reply)
    return True


def _leading(commands: list[list[bytes]]) -> Iterator[Request]:
    """Yield the first commands, as far as they fit into a transaction and would do the same there."""
    size = 0
    for args in commands[:_COMMANDS_MAX]:
        spec, size = find(args), size + sum(map(len, args))
        if spec is None or not spec.takes(len(args)) or size > _BYTES_MAX:
            return
        if not (spec.publishes or _keys(spec, args)):
            return
        yield spec, args


def of_one_home(
    commands: list[list[bytes]], database: int, far_home: Callable[[bytes], str]
) -> tuple[str, list[Request]]:
    """Return a home, and the first commands whose keys have it. `far_home` is "" for a local key."""
    home, requests = "", list[Request]()
    for spec, args in _leading(commands):
        if not (home and spec.publishes):
            homes = {far_home(name_of(database, key)) for key in _keys(spec, args)}
            home = home or min(homes, default="")
            if not home or homes != {home}:
                break
        requests.append((spec, args))
    return home, requests


def of_many_jobs(commands: list[list[bytes]]) -> list[Request]:
    """Return the commands before the first script, if very many of them would wait to announce a write."""
    requests = [*takewhile(lambda one: one[0].script is None, _leading(commands))]
    waits = kinds = 0
    for spec, _ in requests:
        if depends(spec.announces, kinds):
            waits, kinds = waits + 1, 0
        kinds |= spec.write_kind
    return requests if waits >= _WAITS_MIN else []


def _keys(spec: CommandSpec, args: list[bytes]) -> list[bytes]:
    """Return none for a command that would behave differently in a transaction."""
    if spec.routing in (Routing.SESSION, Routing.KEYSPACE) or spec.blocking or spec.with_names:
        return []
    if spec.patterns is not None and spec.patterns(args):  # they may lead to another home
        return []
    try:
        return spec.keys(args)
    except CommandError:
        return []


def would_wait(requests: Sequence[Request], *, are_reads_far: bool) -> bool:
    """Whether any of these commands would wait for the reply to an earlier one."""
    has_read, kinds = False, 0
    for spec, _ in requests if len(requests) > 1 else ():
        is_far = spec.write or are_reads_far or bool(kinds)
        if (spec.write and has_read) or depends(spec.announces, kinds):
            return True
        if is_far and not (spec.has_one_key or spec.publishes):
            return True
        has_read, kinds = has_read or (is_far and not spec.write), kinds | spec.write_kind
    return False


def _replies_of(reply: bytes, requests: int) -> bytes:
    """Turn the reply to a transaction into those to its commands."""
    return reply.replace(_ABORTED, b"", 1) * requests if is_error(reply) else reply.partition(b"\r\n")[2]
