"""Keep blocking pops and XREADGROUP on several replica sets atomic at the quorum levels.

A pop may take from its first part, whatever the other keys have. All other parts **only look**: they wait at
their primaries to say when to try. The command then runs at the transaction coordinator (`locks/`), while its
places stay reserved. So a client that only waits locks nothing.

The locks send only excerpts, so a long queue costs no more than a short one. Nodes of 0.5.0 would send it
whole, so beside them the parts take by themselves. Such a primary also does if it is asked only to look.
"""

from collections.abc import Callable
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import is_undone
from trio_dynomite.commands.keyspace import BLOCKED, Keyspace
from trio_dynomite.commands.streams.read_options import parse
from trio_dynomite.commands.streams.reads import is_drained
from trio_dynomite.coordinator.blocking.split import pop_from
from trio_dynomite.coordinator.requests.internal_commands import KEYS_MAX, TRANSACTION, pack_transaction
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.data.databases import key_of
from trio_dynomite.protocol.replies import NULL_ARRAY, bulk, is_error

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router

CALL_S = 0.05
"""After its first attempts, a command waits at least this long for a call. An element may have moved from a
later key to an earlier one between them."""
_BACKLOG_S = 0.1
"""About as long as the transaction coordinator keeps a key that nobody uses."""
_BACKLOGS_MAX = 10_000


def must_be_joint(router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
    """Whether a blocking command on several replica sets takes elements, and must be atomic."""
    takes = spec.write and bool(spec.waits_for) and not spec.waits_to_move
    keys = spec.keys(args)
    return takes and bool(caller.write_level) and len(keys) <= KEYS_MAX and router.has_excerpts(keys)


def has_reply(keyspace: Keyspace, spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a part would take something or fail, instead of waiting."""
    if spec.waits_for != "stream":
        return any([keyspace.kind(key) is not None for key in spec.keys(args)])
    reading = parse(args)
    are_drained = all([is_drained(keyspace, key, reading.group or b"") for key in reading.keys])
    return not are_drained or set(reading.ids) != {b">"}


@define(eq=False)
class Backlogs:
    """The sets of keys from which a transaction has just taken something without waiting.

    They are still locked, and probably have more. Looking at them would recall them for each element."""

    _until_s: dict[frozenset[bytes], float] = field(factory=dict)

    def has(self, keys: list[bytes], now_s: float) -> bool:
        """Whether these keys are such a set."""
        return now_s < self._until_s.get(frozenset(keys), 0.0)

    def add(self, keys: list[bytes], now_s: float) -> None:
        """Note them for a moment."""
        if len(self._until_s) >= _BACKLOGS_MAX:
            self._until_s.clear()
        self._until_s[frozenset(keys)] = now_s + _BACKLOG_S

    def remove(self, keys: list[bytes]) -> None:
        """Forget them."""
        self._until_s.pop(frozenset(keys), None)


@define(eq=False)
class JointPop:
    """The attempts of one such command at the transaction coordinator."""

    blocked: Request
    backlogs: Backlogs
    due: int = 0
    """The next attempt needs this many of the first keys; 0: none is due."""
    is_sure: bool = False
    """Whether a part has looked and asks for that attempt. A call also comes if a key gets another type."""
    null_from_s: float = inf
    """From when on it may end with null."""

    @property
    def _keys(self) -> list[bytes]:
        return self.blocked.spec.keys(self.blocked.args)

    def make_due(self, part: list[bytes], *, is_sure: bool) -> None:
        """Ask for an attempt, because a part may have a reply. A pop does not depend on later keys."""
        spec, keys = self.blocked.spec, self._keys
        own = set(keys if spec.waits_for == "stream" else spec.keys(part))
        needed = max([at for at, key in enumerate(keys, 1) if key in own])
        self.due, self.is_sure = max(self.due, needed), self.is_sure or is_sure

    def expect_backlog(self, now_s: float) -> bool:
        """Ask for an attempt before any part has looked, if that is likely to succeed. Return whether so."""
        if self.backlogs.has(self._keys, now_s):
            self.due = len(self._keys)
        return bool(self.due)

    def attempt(
        self, router: Router, first: list[bytes], *, is_last: bool, then: Callable[[bytes | None], None]
    ) -> None:
        """Try it. `then` gets the reply, or None if the parts must look again. `first` is the first part."""
        blocked, spec, keys = self.blocked, self.blocked.spec, self._keys
        is_whole = is_last or self.due == len(keys)
        args = blocked.args if is_whole else pop_from(spec, blocked.args, keys[: self.due])
        is_sure, has_waited = self.is_sure, self.null_from_s < inf
        self.due, self.is_sure = 0, False

        def replied(reply: bytes) -> None:
            reply, null = reply.removeprefix(b"*1\r\n"), NULL_ARRAY[blocked.resp]
            if reply in (null, BLOCKED):
                self.backlogs.remove(keys)
                then(null if is_last else None)
            elif is_error(reply):
                self.backlogs.remove(keys)
                may_be_needless = reply.startswith(b"-WRONGTYPE") or is_undone(reply)
                then(None if may_be_needless and not is_sure else reply)
            else:
                if not (has_waited or _is_from(reply, spec, first)):
                    self.backlogs.add(keys, router.turn.mono_s)
                then(reply)

        # In a transaction, it waits nowhere, even if these keys have one primary.
        packed = [TRANSACTION.name.encode(), pack_transaction([], [args]), *spec.keys(args)]
        request = Request.of(blocked, TRANSACTION, packed, ReplyTo(replied))
        if (reply := router.submit_joint(TRANSACTION, packed, request, b"")) is not None:
            replied(reply)


def _is_from(reply: bytes, spec: CommandSpec, part: list[bytes]) -> bool:
    """Whether a pop has taken from a key of this part."""
    names = tuple([bulk(key_of(key)) for key in spec.keys(part)])
    return spec.waits_for != "stream" and reply.startswith(names, len(b"*2\r\n"))
