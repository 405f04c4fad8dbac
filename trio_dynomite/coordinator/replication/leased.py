"""Reads under a lease: a primary answers a read at `DC_QUORUM` without asking another replica.

That is right if it has every acknowledged write, and a majority has every write that it shows. These rules
ensure it, and `tests/properties/test_failover_model.py` shows that each is needed:

1. All replicas accept this primary, were read, and grant it a lease. So none has a write of a former primary
   that could still be committed.
2. None of the primary's own writes of the read's keys is under way. A lock counts as a write of its key,
   and a flush or a group lock as one of all keys.
3. A replica helps no other primary while this one may rely on its lease (`cluster/liveness/grants.py`).

The native core applies rule 2 to each key. Python applies it to the whole replica set: its reads may find
further keys, or follow a forwarded write of their client, which could not be sent again behind their reply.

A majority must count for quorums, too: replicas that have lost writes agree without having them.

Otherwise, the read compares digests. It always does with several datacenters, at the SAFE levels, and with a
storage server, which can lose keys unnoticed.
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.grants import READ_LEASE_S
from trio_dynomite.data.databases import GROUP, MARK, is_hidden, split
from trio_dynomite.data.effect import FIELDS, each_key
from trio_dynomite.model import Level
from trio_dynomite.protocol.frames import Ability, Condition

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.replication.batch import Batch
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_KEEPS_GRANTS = int(Ability.REQUEST_IDS)
_NO_ACKS = int(Condition.NO_ACKS)
_ALL = b""
"""What a flush has in the place of its key."""

type Lease = tuple[float, Sequence[set[bytes]]]
"""The monotonic time at which it ends, and the keys that it does not cover."""
_NO_LEASE: Lease = (-inf, ())


@define(eq=False)
class LeasedReads:
    """Decides for the replica sets of one node."""

    roster: Roster
    uncommitted: WriteGate
    read_mono_s: Callable[[], float]
    _renewed_s: dict[str, float] = field(factory=dict)
    """When a read last had each peer pinged. Heartbeats alone are too rare to keep the lease."""

    def may_answer(self, replica_set: ReplicaSet) -> bool:
        """Whether this node's records answer the reads of any keys that it has received so far."""
        is_writing = replica_set.batch.effects or self.uncommitted.is_writing(replica_set)
        return not is_writing and self._until_s(replica_set) > -inf

    def lease_of(self, replica_set: ReplicaSet) -> Lease:
        """Return which reads they answer, unless anything changes."""
        if (until_s := self._until_s(replica_set)) == -inf:
            return _NO_LEASE
        queue = self.uncommitted.in_flight.uncommitted.get(replica_set)
        batches = (replica_set.batch, replica_set.direct, *(() if queue is None else queue.batches))
        written = [_keys_written(batch) for batch in batches if batch.effects]
        return _NO_LEASE if written and any([_ALL in keys for keys in written]) else (until_s, written)

    def _until_s(self, replica_set: ReplicaSet) -> float:
        if not (replica_set.is_ready and replica_set.has_quorum_frames):
            return -inf
        if replica_set.read_shortfall[Level.DC_QUORUM]:
            return -inf
        roster, store = self.roster, self.roster.store
        if not (roster.own.has_only_quorums or replica_set.released.acks >= replica_set.others_needed):
            return -inf
        if store.can_lose_keys or store.health.has_unstored:
            return -inf
        # The process may have been paused since its turn began.
        now_s = max(roster.turn.mono_s, self.read_mono_s())
        leased_s, renewed_s = inf, now_s - READ_LEASE_S / 2
        for peer in replica_set.copies:
            if peer.lease.leased_s < renewed_s and self._renewed_s.get(peer.name, -inf) < renewed_s:
                self._renewed_s[peer.name] = now_s
                roster.turn.soon(partial(_renew, peer))
            # The report of a new view can overtake the last page of a sync.
            newest = peer.reported.newest
            is_current = newest is not None and newest.view_number == peer.sync.view_number
            # Without acknowledgements, a crash could take back what it has.
            if not (is_current and peer.reported.flags & _KEEPS_GRANTS) or peer.reported.flags & _NO_ACKS:
                leased_s = -inf
            elif peer.lease.leased_s < leased_s:
                leased_s = peer.lease.leased_s
        is_leased = leased_s + READ_LEASE_S > now_s and replica_set.is_stable and replica_set.is_in_step
        return leased_s + READ_LEASE_S if is_leased else -inf


def _keys_written(batch: Batch) -> set[bytes]:
    """Only a read collects them, so writes alone pay nothing. A batch that is not sent yet may have grown."""
    if batch.keys is None:
        batch.keys = set()
    if (count := len(batch.effects) // FIELDS) > batch.keyed:
        names, batch.keyed = each_key(batch.effects, batch.keyed), count
        batch.keys.update(names if max(names) < MARK else map(_key_of, names))
    return batch.keys


def _key_of(name: bytes) -> bytes:
    if not is_hidden(name):
        return name
    locked = split(name)[1]
    return _ALL if locked.startswith(GROUP) else locked


def _renew(peer: Peer) -> None:
    if peer.link is not None and peer.is_open:
        peer.link.ping()
