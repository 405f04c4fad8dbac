"""Refuse writes while storage cannot write, and accept them again when it can.

The store reports that its disk or its server takes no writes (`storage.health.Health.failure`). The node then
leaves its keys to the next replica that can write. If there is none, it stays primary and refuses writes. As
a replica, it merges effects into memory until they can be written, and does not acknowledge them, since a
crash would lose them. If that takes too much memory, it accepts nothing more from its peers, and they see it
as down.

If only memory is short (`Health.shortage`), that of a server or that for indexes, commands that need no
memory still run, above all deletes.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.internal_commands import (
    OWNED,
    PROBE,
    TRANSACTION,
    TRY,
    VERSIONS,
    inner_of,
    needs_memory,
    only_reads,
)
from trio_dynomite.protocol.frames import Condition
from trio_dynomite.protocol.replies import error

if TYPE_CHECKING:
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.eviction import Eviction
    from trio_dynomite.coordinator.replication.sending import Sender


BEHIND_MAX = 64 << 20
_LOG_EVERY_S = 60.0


@define(eq=False)
class FullDisk:
    """Watches the storage of one node."""

    roster: Roster
    sender: Sender
    eviction: Eviction
    counters: Counters
    refused: int = 0
    """Number of writes refused."""
    misconfigured: int = 0
    """Number of replies MISCONF."""
    behind_bytes: int = 0
    """Approximate bytes of effects from peers that are not written yet."""
    on_unstored: Callable[[], None] = field(init=False)
    """Called when clients' unsent replies must not leave, because writes are only in memory."""
    _logs_damage_s: float = 0.0
    _logged_failure: str | None = None
    _logged_shortage: str | None = None
    _had_unstored: bool = False

    def __attrs_post_init__(self) -> None:
        self.roster.store.health.on_refused = self._refused
        self.roster.store.health.on_unreadable = self._unreadable
        if (gate := self.roster.store.gate) is not None:
            gate.on_refused = self._withhold

    def _unreadable(self, error: Exception) -> None:
        self.roster.store.health.note_damage(str(error) or repr(error))
        if (now_s := self.roster.turn.mono_s) >= self._logs_damage_s:
            self._logs_damage_s = now_s + _LOG_EVERY_S
            self.roster.log("disk.damaged", reason=str(error))

    def _refused(self) -> None:
        """Fail what waits for acknowledgements, and refuse new writes: storage has just failed to write."""
        self.eviction.is_limited = self._had_unstored = True
        for replica_set in self.sender.dirty:
            replica_set.batch.expire()
        for peer in self.roster.peers.values():
            if peer.link is not None:
                peer.link.give_up_waiting()
        if self.roster.store.peer_gate is None:  # else the gate reports it
            self._withhold()

    def _withhold(self) -> None:
        """Close the connections that may acknowledge a refused write, or pass it on as stored."""
        for peer in list(self.roster.peers.values()):
            if peer.link is not None:
                peer.link.withhold()
        for acceptor in list(self.roster.acceptors):
            acceptor.withhold()
        self.on_unstored()

    @property
    def is_troubled(self) -> bool:
        """Whether storage has a problem, or has just recovered."""
        store = self.roster.store
        known = self._had_unstored, self._logged_failure, self._logged_shortage
        is_well = not store.health.has_unstored and store.health.refusal is None
        return not is_well or store.is_congested or any(known)

    def tick(self) -> None:
        """Check whether the store can write."""
        store = self.roster.store
        store.recover(self.roster.turn.mono_s)
        if not store.health.has_unstored:
            self.behind_bytes = 0
            if self._had_unstored:  # acknowledge to peers what is written now
                self.roster.unflushed_acceptors.extend(self.roster.acceptors)
        self._had_unstored = store.health.has_unstored
        if store.health.refusal is not None:
            self.eviction.is_limited = True
        if (store.health.failure is None) != (self._logged_failure is None):
            self._changed(store.health.failure)
        if (store.health.shortage is None) != (self._logged_shortage is None):
            self._shortage_changed(store.health.shortage)
        self._logged_failure, self._logged_shortage = store.health.failure, store.health.shortage

    @property
    def handicap(self) -> int:
        """The flag that says how far this node cannot write; 0 if it can."""
        store = self.roster.store
        if store.health.failure is not None:
            return int(Condition.NO_ACKS if store.health.has_unstored else Condition.NO_WRITES)
        return 0 if store.health.shortage is None else int(Condition.LOW_MEMORY)

    def _changed(self, failure: str | None) -> None:
        if failure is not None:
            self.roster.log("disk.full", reason=failure, told="only other replicas can take writes")
            return
        self.roster.log("disk.healed")
        self.eviction.configure()

    def _shortage_changed(self, shortage: str | None) -> None:
        if shortage is not None:
            self.roster.log("memory.full", reason=shortage, told="writes that need memory are refused")
            return
        self.roster.log("memory.healed")
        self.eviction.configure()

    def takes(self, size: int) -> bool:
        """Whether to accept this many more bytes from a peer although they cannot be written."""
        self.behind_bytes += size
        return self.behind_bytes <= BEHIND_MAX

    def refusal(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Return the error for a write that cannot be stored; None if it can."""
        store = self.roster.store
        if spec is TRY:
            spec, args = inner_of(args[1:])
        if store.health.failure is None:
            if store.health.shortage is not None:
                refusal = self._too_large(spec, args, store.health.shortage)
            else:
                refusal = self.eviction.refusal(spec, args)
            self.counters.out_of_memory += refusal is not None
            return refusal
        is_harmless = only_reads(spec, args) and not store.is_unstored(spec.keys(args))
        if spec is VERSIONS or spec is OWNED or is_harmless:
            return None
        self.refused += 1
        return self._misconfigured(f"{store.medium}: {store.health.failure}")

    def makes_no_room(self) -> bool:
        """Evict keys as before a write. Return whether writes that need memory are refused all the same."""
        if not self.eviction.is_limited:
            return False
        self.eviction.refusal(PROBE, [])
        return self.eviction.is_full or self.roster.store.health.shortage is not None

    def refusal_of_flush(self) -> bytes | None:
        """Return the error for a flush that would only be kept in memory, and be undone by a crash."""
        store = self.roster.store
        if not store.health.has_unstored:
            return None
        return self._misconfigured(f": {store.health.failure or 'it catches up'}")

    def refusal_of_shared(self) -> bytes | None:
        """Return the error for a change that all nodes store, if neither this node nor a peer can."""
        store = self.roster.store
        if not store.health.has_unstored or any(peer.acknowledges for peer in self.roster.awake):
            return None
        return self._misconfigured(f": {store.health.failure or 'it catches up'}")

    def _misconfigured(self, why: str) -> bytes:
        self.counters.refused += 1
        self.misconfigured += 1
        return error(f"MISCONF {self.roster.node.name} cannot write{why}; nothing was done")

    def _too_large(self, spec: CommandSpec, args: list[bytes], shortage: str) -> bytes | None:
        if not needs_memory(spec, args):
            return None
        self.refused += 1
        text = f"OOM command not allowed: {self.roster.node.name}: {shortage}"
        return error(f"EXECABORT Transaction discarded because of: {text}" if spec is TRANSACTION else text)
