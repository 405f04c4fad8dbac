"""Commands of server modules: routed by their keys, and run by the storage server of the node that serves.

Reads go to the server unchanged, in the client's protocol. At a quorum level the keys are compared
afterwards, and read again if they have changed. Writes are in `module_writes.py`. A command without keys goes
to this node's own server. It is refused if it would write, since other nodes would not get that.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.module_specs import knows_its_keys
from trio_dynomite.commands.refusals import wrong_arity
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.remote.module_writes import ModuleWrite, ignored
from trio_dynomite.coordinator.replication.quorum import why_unreachable
from trio_dynomite.coordinator.requests.internal_commands import PROBE, only_reads
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.coordinator.routing.levels import VERIFIED
from trio_dynomite.protocol.replies import OK, error, is_error
from trio_dynomite.storage.redis.modules import OTHER_PROTOCOL, Place, beside, replies_in, trial, undisturbed
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.servers.handshake import failed, packed
from trio_dynomite.storage.servers.pipe import LOST

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Fetch = Callable[[list[bytes]], None]
"""Submits the request again when the records of these keys are here."""
_SEVERAL = 2
_NO_MORE = error("NOREPLICAS this node has just stopped serving these keys; try again")
_IS_BESIDE = b":1\r\n"


def refuse(coordinator: Coordinator, spec: CommandSpec, args: list[bytes]) -> bytes | None:
    """Return why this node cannot run such a command, whichever node is primary; None if it can."""
    store = coordinator.store
    if not isinstance(store, ListedStore) or spec.name not in store.module_commands:
        return coordinator.executor.execute(spec, args, 2)
    if not knows_its_keys(spec):
        return error(f"ERR the keys of '{spec.name}' are known to its module only, so it cannot be routed")
    keys = spec.keys(args)
    if not keys and spec.first:
        return error(wrong_arity(spec.name))
    if spec.write and not keys:
        return error(
            f"ERR '{spec.name}' writes outside of keys, which cannot be replicated:"
            " give it to the server of each node, as docs/modules.md says"
        )
    refusal = store.refusal(keys)
    return None if refusal is None else error(refusal)


def run(
    coordinator: Coordinator,
    replica_set: ReplicaSet,
    spec: CommandSpec,
    args: list[bytes],
    caller: Caller,
    fetch: Fetch,
) -> bytes | None:
    """Run a command whose keys all belong to `replica_set`, which this node serves."""
    refusal = refuse(coordinator, spec, args) or coordinator.load.over_limit()
    if refusal is not None:
        return refusal
    if not only_reads(spec, args):
        return _write(coordinator, replica_set, spec, args, caller, fetch)
    keys = list(dict.fromkeys(spec.keys(args)))
    if awaited := list(filter(_store_of(coordinator).is_awaited, keys)):
        fetch(awaited)
    else:
        ModuleRead.start(coordinator, replica_set, spec, args, caller, keys)
    return None


def ask_here(coordinator: Coordinator, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
    """Let this node's server answer a command without keys."""
    refusal = refuse(coordinator, spec, args) or coordinator.load.over_limit()
    if refusal is None:
        ModuleRead.start(coordinator, None, spec, args, caller, [])
    return refusal


def ask_if_loads(coordinator: Coordinator, payload: bytes, then: Callable[[bool], None]) -> None:
    """Find out whether a module of this node's server can read a value."""
    store = coordinator.store
    if isinstance(store, ListedStore) and store.module_commands:
        store.connection.send(trial(payload), lambda reply: then(reply == OK))
    else:
        then(False)


def _write(
    coordinator: Coordinator,
    replica_set: ReplicaSet,
    spec: CommandSpec,
    args: list[bytes],
    caller: Caller,
    fetch: Fetch,
) -> bytes | None:
    if coordinator.eviction.is_limited and (full := coordinator.disk.refusal(spec, args)) is not None:
        return full
    store = _store_of(coordinator)
    need, reason = replica_set.acks[caller.write_level], why_unreachable(replica_set, caller.write_level)
    if need < 0 and (need != VERIFIED or reason is not None):
        if replica_set.may_recover:
            return coordinator.forwarder.until_agreed(replica_set, spec, args, caller)
        coordinator.counters.refused += 1
        return nothing_done(reason or "the level cannot be reached")
    missing = store.missing(spec.keys(args))
    if missing:
        fetch(missing)
    else:
        ModuleWrite.start(coordinator, store, replica_set, spec, args, caller)
    return None


def _store_of(coordinator: Coordinator) -> ListedStore:
    store = coordinator.store
    assert isinstance(store, ListedStore)
    return store


@define(eq=False)
class ModuleRead(Request):
    """A read that this node's server is answering."""

    coordinator: Coordinator = field(kw_only=True)
    store: ListedStore = field(kw_only=True)
    keys: list[bytes] = field(kw_only=True)
    seen: int = 0
    """At a quorum level, the digest of the records when the server was asked."""
    reply: bytes = b""
    is_beside: bool = False
    """Whether a part of the value is stored where the module does not see it."""

    @classmethod
    def start(
        cls,
        coordinator: Coordinator,
        replica_set: ReplicaSet | None,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        keys: list[bytes],
    ) -> None:
        """Let the server answer; at a quorum level, compare the keys with other replicas afterwards."""
        levels = (caller.read_level, caller.write_level)
        waiter = caller.wait(replica_set) if len(keys) < _SEVERAL else caller.block()
        read = cls(
            *(spec, args, *levels, caller.resp, caller.lanes, waiter, replica_set),
            coordinator=coordinator,
            store=_store_of(coordinator),
            keys=keys,
        )
        read.begin(coordinator.load, coordinator.deadlines, coordinator.turn.mono_s)
        read._ask()

    @property
    def _is_compared(self) -> bool:
        return bool(self.read_level and self.keys)

    def _ask(self) -> None:
        """Ask the server, after all writes to the keys have been sent."""
        if not self.is_waiting:
            return
        store = self.store
        listed = store.listings(self.keys)
        if listed:
            store.look(listed, self._ask, is_full=False)
            return
        busy = store.busy(self.keys)
        missing = store.missing(self.keys) if self._is_compared else list(filter(store.is_awaited, busy))
        if missing:
            store.fetch(missing, self._ask)
        elif busy:
            store.lock(busy, partial(self._send_and_unlock, busy))
        else:
            self._send()

    def _send_and_unlock(self, busy: list[bytes]) -> None:
        self._send()
        self.store.unlock(busy)

    def _send(self) -> None:
        is_slow = "blocking" in self.spec.flags
        *first, last = undisturbed(self.args) if is_slow else [packed(*self.args)]
        send = self.store.connection.send
        self.store.passed += 1
        self.is_beside = False
        if self._is_compared:
            self.seen = self.coordinator.replica.digest_of(self.keys)
        for key in self.keys:
            send(beside(Place(key, self.store.slot_of(key), b"", is_live=True)), self._looked)
        if self.resp > 2:
            send(OTHER_PROTOCOL[0], ignored)
        for request in first:
            send(request, ignored)
        send(last, self._unpacked if is_slow else self._answered)
        if self.resp > 2:
            send(OTHER_PROTOCOL[1], ignored)

    def _looked(self, reply: Any) -> None:
        self.is_beside = self.is_beside or reply == _IS_BESIDE

    def _unpacked(self, reply: Any) -> None:
        self._answered(reply if reply is LOST or failed(reply) else replies_in(reply)[0])

    def _answered(self, reply: Any) -> None:
        """Take the server's reply. If the server is lost, this session of the node ends."""
        if reply is LOST or not self.is_waiting:
            return
        self.reply = reply
        if self.is_beside:
            self._wake()
        elif self._is_compared:
            self._prove()
        else:
            self.done(reply)

    def _wake(self) -> None:
        """Run it like a write, which moves the value to its place, then ask again."""
        if not self.is_waiting:
            return
        missing = self.store.missing(self.keys)
        if missing:
            self.store.fetch(missing, self._wake)
            return
        assert self.replica_set is not None
        step = self._step(self._woken)
        ModuleWrite.start(self.coordinator, self.store, self.replica_set, self.spec, self.args, step)

    def _woken(self, reply: bytes | None) -> None:
        if reply is not None and is_error(reply):
            self.done(reply)
        else:
            self._ask()

    def _prove(self) -> None:
        """Compare the records on this node with a quorum."""
        replica_set = self.replica_set
        assert replica_set is not None
        if not replica_set.serves:
            self.done(_NO_MORE)
            return
        request = [PROBE.name.encode(), *self.keys]
        reply = self.coordinator.router.submit_to(replica_set, PROBE, request, self._step(self._proven))
        if reply is not None:
            self._proven(reply)

    def _proven(self, reply: bytes | None) -> None:
        """Answer if the records did not change since the server was asked, else ask again."""
        if reply is None or is_error(reply):
            self.done(reply or _NO_MORE)
        elif self.store.missing(self.keys) or self.coordinator.replica.digest_of(self.keys) != self.seen:
            self._ask()
        else:
            self.done(self.reply)

    def _step(self, then: Callable[[bytes | None], None]) -> Request:
        """Make the caller of a part of this read, whose reply goes to `then`."""
        return Request.of(self, self.spec, self.args, ReplyTo(then))

    def expire(self) -> None:
        """Answer with an error: the deadline has passed."""
        self.done(error("TIMEOUT the storage server did not answer in time"))
