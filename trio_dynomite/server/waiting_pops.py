"""Pops that wait while the native core keeps their clients (`native/pops.pxi`).

A busy worker waits only for a moment, at the primary of its keys. Then its pop needs a place in the wait
queues and nothing else: the core runs it behind the push, and sends the reply. For anything else, Python
**takes it over**, with its place and its timeout, and it is like any blocked command from then on. That
happens when somebody asks `Blocking` about the client, when the client sends more, when Python calls its
queue, when primaries or homes change, and at the next tick.
"""

from math import inf
from typing import TYPE_CHECKING, cast

from attrs import define, field

from trio_dynomite.coordinator.blocking.blocking import entry_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import is_error

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.blocking.blocking import Blocked, Blocking
    from trio_dynomite.coordinator.blocking.wait_queue import QueueEntry
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.native.clients import Client
    from trio_dynomite.native.core import Core
    from trio_dynomite.server.session import Session


@define(eq=False)
class Pop:
    """One such command, until it has its reply or is taken over."""

    core: Core
    blocking: Blocking
    client: Client
    replica_set: ReplicaSet
    spec: CommandSpec
    args: list[bytes]
    """With the names of its keys."""
    sent: bytes
    """The request as its client has sent it."""
    until_s: float = field(init=False)
    entry: QueueEntry | None = field(init=False)
    """Its place in the queues; None once it has run."""
    blocked: Blocked | None = field(default=None, init=False)

    def wait(self, now_s: float) -> bool:
        """Enter the queues. Return False if the timeout is invalid, which Python must say."""
        assert self.spec.blocking is not None
        try:
            timeout_s = self.spec.blocking(self.args)
        except CommandError:
            return False
        blocking, client = self.blocking, self.client
        self.until_s = max(now_s, blocking.turn.after(0)) + timeout_s if timeout_s else inf
        entry = self.entry = entry_of(blocking.room.next_number(), self.spec, self.args, self._called)
        entry.in_core = client.pop = self
        blocking.enqueue(entry)
        blocking.in_core[client.session.connection] = self.take_over
        return True

    def _called(self) -> bool:
        entry = self.entry
        assert entry is not None
        self.take_over()
        return entry.call()

    def ran(self, reply: bytes, need: int) -> None:
        """Take the reply of its run in the core. It is valid after `need` acknowledgements."""
        assert self.entry is not None
        self.blocking.room.leave(self.entry)
        self.entry.in_core = None
        self.entry = None
        batch = self.replica_set.batch
        if need and batch.effects:
            batch.waiting.append((need, self, reply))
        else:
            self.done(reply)

    def done(self, reply: bytes) -> None:
        """Answer the client. Python knows what must follow an error."""
        client = self.client
        if self.blocked is None and not is_error(reply) and self.core.push(client, reply):
            del self.blocking.in_core[client.session.connection]
            client.pop = None
        else:
            (self.blocked or self.take_over()).done(reply)

    def take_over(self) -> Blocked:
        """Make it a blocked command of its session."""
        session, blocking = cast("Session", self.client.session), self.blocking  # memcached has no pops
        del blocking.in_core[session.connection]
        self.client.pop = None
        self.client.hand_over()
        blocked = self.blocked = blocking.adopt(self.spec, self.args, session.connection, self.until_s)
        blocked.resume(self.replica_set, self.entry)
        session.note_blocked(self.spec, session.requests_in(self.sent)[0], self.replica_set)
        return blocked
