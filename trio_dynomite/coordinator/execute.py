"""Execute commands on this node's copy. Every command in Python runs here, also within scripts and
transactions. Only `native/running.pyx` has a shortcut, for commands with one key.

A command's function gets only the keyspace and the arguments. So this is the one place that tells the
keyspace on which terms the command runs: protocol, user, whether it may block, and where its effects go.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.long_replies import LongReply, Pieces
from trio_dynomite.commands.repeats import ELEMENT_BYTES, TOO_LONG, UNCOUNTED
from trio_dynomite.coordinator.counters import Counters
from trio_dynomite.coordinator.requests.internal_commands import DROP, may_change
from trio_dynomite.data.effect import bytes_of
from trio_dynomite.errors import CommandError, UnreadableError
from trio_dynomite.protocol import replies
from trio_dynomite.storage.reads import NOT_READ
from trio_dynomite.wording import cannot_read

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.storage.keyspace import StoreKeyspace

_INTERNAL = replies.error("ERR internal error; see the node's log")
_DAMAGED = replies.error(f"ERR {cannot_read('a node')}")


@define(eq=False)
class Executor:
    """Runs the commands on one keyspace."""

    keyspace: StoreKeyspace
    on_dirty: Callable[[ReplicaSet], None] = lambda replica_set: None
    """Called with a replica set before the first effect of a batch."""
    counters: Counters = field(factory=Counters)
    log: Callable[..., None] = lambda event, **facts: None
    on_failed: Callable[[CommandSpec, str], None] = lambda spec, text: None
    """Called with every request that failed here, also in a transaction or wrapper, and its error message."""
    keep_time: Callable[[], None] = field(default=lambda: None, init=False)
    """Called after each request, which may have taken long. Within one, the time stands still."""
    why_elsewhere: Callable[[Iterable[bytes]], bytes | None] | None = field(default=None, init=False)
    """As `HomeRouting.refusal`, while any key has its home elsewhere."""
    why_not_in_sort: Callable[[Iterable[bytes]], str | None] = field(default=lambda names: None, init=False)
    """As in `HomeRouting`."""
    must_be_current: bool = field(default=False, init=False)
    """Whether the running read is above `DC_ONE`, at which any datacenter may serve a key with a home."""
    is_in_transaction: bool = field(default=False, init=False)
    """Whether the native core runs the commands of one, and calls `keep_time` after them."""
    replica_set: ReplicaSet | None = field(default=None, init=False)
    """The replica set of the running command; a script may use no other."""
    followed: Mapping[bytes, object] = field(factory=dict, init=False)
    on_followed: Callable[[Flat], None] = field(init=False)
    """Called with the effects of each write to one of these keys, even if no other node has a copy."""
    found: dict[bytes, None] = field(factory=dict, init=False)
    """The keys that the last request has used beyond those it names (scripts, SORT)."""
    found_in_turn: dict[bytes, None] = field(factory=dict, init=False)
    """Those of all requests in this turn."""
    has_listed: bool = field(default=False, init=False)
    """Whether a script has listed keys since this was cleared."""
    listed_in_turn: dict[ReplicaSet | None, list[ReplicaSet]] = field(factory=dict, init=False)
    """The replica sets of the scripts that have in this turn, with the others that they have listed."""
    made: int = field(default=0, init=False)
    """The bytes of all replies, effects and loaded records so far. Its growth is the cost of requests."""
    _is_nested: bool = field(default=False, init=False)
    _is_request: bool = field(default=True, init=False)
    """Whether a client has sent the running command, and not a script."""

    def __attrs_post_init__(self) -> None:
        self.keyspace.call = self.call

    def execute(
        self,
        spec: CommandSpec,
        args: list[bytes],
        resp: int,
        replica_set: ReplicaSet | None = None,
        batch: Batch | None = None,
    ) -> bytes:
        """Run a command now, and return its reply.

        A write adds its effects to `batch`, which belongs to `replica_set`. Without a replica set, it is not
        replicated.
        """
        keyspace = self.keyspace
        keyspace.resp = resp
        keyspace.looked = NOT_READ if spec.write else None
        self.replica_set = replica_set
        if self.found and not self._is_nested:
            self.found = {}
        if replica_set is None:
            if not self._is_nested:
                keyspace.effects = None
        elif batch is not None:
            if (
                self.why_elsewhere
                and may_change(spec)
                and spec is not DROP
                and (refusal := self.why_elsewhere(spec.keys(args)))
            ):
                return refusal
            self.collect(replica_set, batch)
            if not spec.has_one_key:
                batch.is_joint = True
            if self.followed and not self.followed.keys().isdisjoint(spec.keys(args)):
                return self._follow(spec, args, resp, replica_set)
        try:
            if spec.more_keys is not None:
                self._follow_patterns(spec, args)
            if keyspace.wants_events and spec.write and not (spec.is_module or self._is_inner_script(spec)):
                for key in spec.own_keys(args):
                    keyspace.expire_if_due(key, keyspace.now_ms)
            if keyspace.store.may_forget and spec.write and replica_set is not None and not _only_calls(spec):
                keyspace.evict_lost(spec.keys(args))
            reply = spec.handler(keyspace, args) if self._is_nested else self._counted(spec, args)  # type: ignore[misc]
            return self.unless_too_long(spec, reply) if len(reply) > UNCOUNTED else reply
        except Exception as error:
            return self.failed(spec, error, args)
        finally:
            if not (self._is_nested or self.is_in_transaction):
                self.keep_time()

    def _counted(self, spec: CommandSpec, args: list[bytes]) -> bytes:
        """Run a request, and add its cost to `made`."""
        keyspace, effects = self.keyspace, self.keyspace.effects
        effect_bytes, cached_bytes = bytes_of(effects), keyspace.store.cached_bytes
        reply = spec.handler(keyspace, args)  # type: ignore[misc]
        loaded = keyspace.store.cached_bytes - cached_bytes
        self.made += len(reply) + max(bytes_of(effects) - effect_bytes, loaded)
        return reply

    def unless_too_long(self, spec: CommandSpec, reply: bytes) -> bytes:
        """Return a reply, unless the node lacks the memory to send it. A write is done, so its reply goes. So
        does a single value, which the node has been able to take."""
        if len(reply) <= self.keyspace.reply_max or spec.write or spec.is_quick or spec.is_internal:
            return reply
        return self.failed(spec, CommandError(TOO_LONG))

    def _is_inner_script(self, spec: CommandSpec) -> bool:
        """Whether the request around it has named its keys. In its own arguments, they have no database."""
        return self._is_nested and "scripting" in spec.categories

    def _follow_patterns(self, spec: CommandSpec, args: list[bytes]) -> None:
        """Note the keys of SORT's patterns, except those that only a storage server has: the command cannot
        have read these, and their digests cannot be computed. Raises CommandError if one has another home."""
        store, keys = self.keyspace.store, spec.all_keys(self.keyspace, args)
        needs_home = spec.write or self.must_be_current or not self._is_request
        if needs_home and (refusal := self.why_not_in_sort(keys)):
            raise CommandError(refusal)
        if self.replica_set is not None:
            missing = set(store.missing(keys))
            self.note_found([key for key in keys if key not in missing])

    def note_list(self, replica_sets: list[ReplicaSet]) -> None:
        """Note that the running script lists keys of its own replica set, and of these."""
        self.has_listed = True
        others = self.listed_in_turn.setdefault(self.replica_set, [])
        others += [one for one in replica_sets if one is not self.replica_set and one not in others]

    def note_found(self, keys: list[bytes]) -> None:
        """Note keys that the running request uses, so that a comparison of replicas covers them."""
        for key in keys:
            self.found[key] = self.found_in_turn[key] = None

    def end_turn(self) -> None:
        """Forget what the scripts and patterns of this turn have found."""
        if self.found_in_turn:
            self.found, self.found_in_turn = {}, {}
        self.listed_in_turn.clear()

    def read(
        self, spec: CommandSpec, args: list[bytes], resp: int, replica_set: ReplicaSet
    ) -> bytes | Pieces:
        """Run a read now. Return its reply, or the pieces of a long one, which may be encoded later."""
        self.keyspace.may_slice = spec.may_slice
        try:
            return self.execute(spec, args, resp, replica_set)
        except LongReply as reply:
            pieces = reply.take()
            self.made += pieces[0] * ELEMENT_BYTES
            return pieces
        finally:
            self.keyspace.may_slice = False

    def _follow(self, spec: CommandSpec, args: list[bytes], resp: int, replica_set: ReplicaSet) -> bytes:
        keyspace = self.keyspace
        own: Flat = []
        effects, keyspace.effects = keyspace.effects, own
        reply = self.execute(spec, args, resp, replica_set)
        keyspace.effects = effects
        if effects is not None:
            effects.extend(own)
        self.on_followed(own)
        return reply

    def collect(self, replica_set: ReplicaSet, batch: Batch) -> None:
        """Add the effects of the next changes to `batch`, which is sent at the end of the turn."""
        if replica_set.is_alone:
            self.keyspace.effects = None
        else:
            self.keyspace.effects = effects = batch.effects
            if not effects:
                self.on_dirty(replica_set)

    def call(
        self,
        spec: CommandSpec,
        args: list[bytes],
        resp: int,
        user: bytes | None = None,
        *,
        is_request: bool = False,
    ) -> bytes:
        """Run a command within the running one, whose replica set and effects it shares. It never blocks.

        `user`: the user whose limits apply to its script; None: the same as before."""
        keyspace = self.keyspace
        outer = keyspace.resp, keyspace.user, keyspace.may_block, self._is_nested, self._is_request
        keyspace.may_block, self._is_nested, self._is_request = False, True, is_request
        if user is not None:
            keyspace.user = user
        try:
            return self.execute(spec, args, resp, self.replica_set)
        finally:
            keyspace.resp, keyspace.user, keyspace.may_block, self._is_nested, self._is_request = outer

    @contextmanager
    def blocking(self) -> Iterator[None]:
        """Let commands reply with BLOCKED if there is nothing to take."""
        self.keyspace.may_block = True
        try:
            yield
        finally:
            self.keyspace.may_block = False

    def failed(self, spec: CommandSpec, error: Exception, args: list[bytes] | None = None) -> bytes:
        """Return the error reply for a refused command, or for an exception in our code.

        `args` is None if it has read all its records before it has changed one."""
        if isinstance(error, MemoryError) and not spec.write:
            error = CommandError(TOO_LONG)
        if isinstance(error, CommandError):
            if self._is_request:
                self._count_failure(spec, str(error))
            return replies.error(str(error))
        if isinstance(error, UnreadableError) and _may_be_half_done(spec, error, args):
            self.keyspace.store.abandon_turn(error)
        if self._is_nested or isinstance(error, LongReply):
            raise error  # it ends the whole script or transaction, or is for `read`
        return self.report_bug(spec.name, error)

    def _count_failure(self, spec: CommandSpec, text: str) -> None:
        if (reach := self.keyspace.reach) is None:
            self.on_failed(spec, text)
        else:  # this run may be undone and repeated
            reach.errors.append(partial(self.on_failed, spec, text))

    def report_bug(self, command: str, error: Exception) -> bytes:
        """Log an exception in our code or from a damaged disk, and return the error reply."""
        if isinstance(error, UnreadableError):
            self.keyspace.store.health.on_unreadable(error)
            return _DAMAGED
        self.counters.internal_errors += 1
        self.log("command.failed", command=command, error=repr(error))
        return _INTERNAL


def _only_calls(spec: CommandSpec) -> bool:
    """Whether a request is a script or an internal one. Its keys may be only read or watched."""
    return "scripting" in spec.categories or spec.is_internal


def _may_be_half_done(spec: CommandSpec, error: UnreadableError, args: list[bytes] | None) -> bool:
    """Whether a command may have changed something before it met damage. A script is undone."""
    if not spec.write or "scripting" in spec.categories:
        return error.is_body_changed
    return error.is_in_body or (args is not None and len(spec.keys(args)) > 1)
