"""Compare replicas: ask for digests, repair differences, then answer.

This node's copy gives the reply. As many other replicas as the level needs are asked for the digest of the
keys. If all digests are equal, the reply is sent (after reading again, if newer writes have arrived).
Otherwise the records that differ are fetched and merged here, and sent back to these replicas. When they have
acknowledged, the reply is made from the merged records. So a value that was read once is on a quorum, and no
later quorum read returns an older one. A record that storage has refused does not count for that quorum.

Between replicas, a write on its way looks like a difference. Only the primary compares in the order of its
writes. So if a large value differs within a datacenter, or is being built here, other replicas pass the
read to the primary.
"""

from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LATE, LOCKED, UNREADABLE, Link
from trio_dynomite.cluster.links.packed import encode_effects
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.liveness.presence import Liveness
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.replication.batch import Batch, Waiter
from trio_dynomite.cluster.replication.pull import Pull
from trio_dynomite.coordinator.requests.router import Router
from trio_dynomite.data.effect import Flat, as_partial
from trio_dynomite.data.sizes import LARGE_BYTES
from trio_dynomite.model import Level
from trio_dynomite.wording import cannot_read

if TYPE_CHECKING:
    from trio_dynomite.cluster.replication.replica import Replica
    from trio_dynomite.coordinator.counters import Counters
    from trio_dynomite.coordinator.limits.deadlines import Deadlines
    from trio_dynomite.coordinator.limits.load import Load
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


def not_stored(level: Level, name: str) -> str:
    """Return why a request fails whose records a crash would change."""
    return (
        f"{level.name}: the storage of {name} has refused the last write of a key, and no replica stands in"
    )


@define(eq=False)
class Comparing:
    """What the comparisons of one node work with."""

    replica: Replica
    horizons: Horizons
    load: Load
    deadlines: Deadlines
    turn: Turn
    counters: Counters
    uncommitted: WriteGate
    router: Router


@define(eq=False)
class DigestRead:
    """Gives this node and enough other replicas the same records of some keys."""

    comparing: Comparing
    replica_set: ReplicaSet
    level: Level
    keys: list[bytes]
    waiter: Waiter = field(init=False)
    reply: bytes = b""
    """The reply if all digests are equal."""
    size: int = 0
    """The bytes of the reply while it waits."""
    compared: list[Peer] = field(factory=list)
    unanswered: list[Peer] = field(factory=list)
    """The replicas whose digests are due. A late one stays here when another takes its place."""
    differing: list[Peer] = field(factory=list)
    is_outdated: bool = False
    """Whether newer writes had arrived when the digests were compared."""
    has_agreed: bool = False
    """Whether the digests were equal before. This node has had all earlier writes since, so a second reply is
    never outdated, and constant writes cannot starve a read."""
    has_repaired: bool = False
    counts_itself: bool = True
    """If not, another replica takes this node's place in the quorum."""
    waiting_for: int = 0
    deadline_s: float = 0.0
    is_over: bool = False

    def begin(self, waiter: Waiter, compared: list[Peer]) -> None:
        """Ask these replicas for digests."""
        self.waiter = waiter
        self.size = len(self.reply)
        self.comparing.load.begin(self.size)
        self.deadline_s = self.comparing.deadlines.watch(self, self.comparing.turn.mono_s)
        self.comparing.replica.store.pin(self.keys)
        if self.level is Level.DC_EACH_SAFE_QUORUM and self.replica_set.remote:
            # Other datacenters get a write only when it is committed here.
            self.compared = compared
            self.comparing.uncommitted.hold_keys(self.keys, self._go_on, self._go_on)
        else:
            self._ask_all(compared)

    def _ask_all(self, compared: list[Peer]) -> None:
        self.compared, self.unanswered = compared, []
        self.waiting_for = len(compared)
        for peer in compared:
            self._ask(peer)

    @property
    def _what(self) -> bytes | list[bytes]:
        """The keys, in the form in which a digest is requested."""
        return self.keys[0] if len(self.keys) == 1 else self.keys

    def _ask(self, peer: Peer) -> None:
        assert peer.link is not None
        # Our digest includes all writes of this turn. If they were held back, the peer would seem to differ.
        self.replica_set.batch.is_urgent = True
        self.unanswered.append(peer)
        peer.link.ask_digests([self._what], partial(self._compared, self.compared, peer))

    def _compared(self, asked: list[Peer], peer: Peer, its: Sequence[int | None], own: Sequence[int]) -> None:
        if self.is_over or asked is not self.compared:
            return
        (theirs,), (ours,) = its, own
        if ours == UNREADABLE:
            self._fail(f"{self.level.name}: {cannot_read(self.comparing.replica.node.name)}")
            return
        if theirs == UNREADABLE:  # another replica answers, and this one is not asked again
            theirs = LATE
        if theirs != LATE:
            self.unanswered.remove(peer)
        if theirs is None or theirs == LATE:
            if peer in asked:
                self._replace(peer, is_late=theirs is not None)
            return
        if peer not in asked and not self._takes_a_place(peer):
            return
        if theirs == LOCKED and self.leaves_for_lock():
            return
        if theirs != ours:
            self.differing.append(peer)
        elif not (self.has_agreed or self.is_reply_of(ours)):
            self.is_outdated = True
        self._one_less(self._all_compared)

    def _takes_a_place(self, late: Peer) -> bool:
        """Count a late replica instead of one that has not answered yet, if there is one."""
        for at, peer in enumerate(self.compared):
            if peer in self.unanswered and peer.node.datacenter == late.node.datacenter:
                self.compared[at] = late
                return True
        return False

    def _replace(self, lost: Peer, *, is_late: bool) -> None:
        """Count on another replica: this one has disconnected, or is late. Fail if there is none.

        No replica is asked twice, and the first answers count: on a slow network, all are late."""
        spares = [peer for peer in self._spares() if peer.node.datacenter == lost.node.datacenter]
        if spares:
            spare = min(spares, key=lambda peer: (peer in self.unanswered, not peer.acknowledges))
            self.compared[self.compared.index(lost)] = spare
            if spare not in self.unanswered:
                self._ask(spare)
        elif is_late:
            return
        elif lost.is_open or self._is_moving:  # digests of a connected peer are dropped only by a new ring
            self.try_again(f"{self.level.name}: the ring has changed meanwhile")
        elif lost.presence.liveness is Liveness.LIMBO:
            self.try_again(f"{self.level.name}: the link to {lost.name} has broken")
        else:
            self._fail(f"{self.level.name}: {lost.name} is down, and no other replica can take its place")

    @property
    def _is_moving(self) -> bool:
        return self.replica_set.is_retired or self.replica_set.is_changing

    def _spares(self) -> list[Peer]:
        others = [peer for peer in self.replica_set.everywhere() if peer not in self.compared]
        return [peer for peer in others if self.replica_set.knows(peer)]

    def _one_less(self, then: Any) -> None:
        self.waiting_for -= 1
        if not self.waiting_for:
            then()

    def _all_compared(self) -> None:
        if not self.differing:
            self._agreed()
        elif (primary := self._reading_primary()) is not None and self._is_hard_to_repair():
            self.leave_to_primary(primary)
        else:
            self._repair()

    def _reading_primary(self) -> Peer | None:
        """Return the primary, if that is another node and answers reads."""
        replica_set, primary = self.replica_set, self.replica_set.primary
        return primary if primary is not None and replica_set.is_away and replica_set.knows(primary) else None

    def _is_hard_to_repair(self) -> bool:
        """Whether a difference is better left to the primary. It would find a far one, too, but later."""
        roster, weight_of = self.comparing.uncommitted.roster, self.comparing.replica.weight_of
        is_near = not all(map(roster.is_far, self.differing))
        return is_near and (roster.is_building or max(map(weight_of, self.keys)) > LARGE_BYTES)

    def leave_to_primary(self, primary: Peer) -> None:
        """Leave a difference to the primary. By default it is repaired here all the same."""
        self._repair()

    def _repair(self) -> None:
        self.comparing.counters.read_repairs += 1
        self.waiting_for, self.has_repaired = len(self.differing), True
        pulled = partial(self._pulled, self.compared)
        for peer in self.differing:
            if peer.link is None:
                self._repair_failed()
                return
            keys, keyspace = list(dict.fromkeys(self.keys)), self.comparing.replica.keyspace
            horizons = self.comparing.horizons.horizons_of(peer.name, map(keyspace.store.slot_of, keys), {})
            is_urgent = peer.node.datacenter != self.comparing.replica.node.datacenter
            Pull(keyspace, peer.link.fetch, keys, pulled, horizons, is_urgent).ask_for(len(keys))

    def _agreed(self) -> None:
        """Answer: all replicas are equal. If the reply is outdated, read and compare again."""
        if not self.is_outdated:
            self._conclude()
            return
        self.has_agreed = True
        self._compare_again()

    def _conclude(self) -> None:
        """Answer, unless this node is one of the quorum, and has the records only in memory."""
        replica = self.comparing.replica
        if not (self.counts_itself and self.level and replica.store.is_unstored(self.keys)):
            self._finish(self.reply)
        elif len(self.replica_set.compared(self.level, counts_itself=False)) > len(self.compared):
            self.counts_itself = False
            self._compare_again()
        else:
            self._fail(not_stored(self.level, replica.node.name))

    def _compare_again(self) -> None:
        compared = self.replica_set.compared(self.level, counts_itself=self.counts_itself)
        if len(compared) < len(self.compared):
            end = self.try_again if self._is_moving else self._fail
            end(f"{self.level.name}: a replica went away meanwhile")
            return
        if self._has_lock() and self.leaves_for_lock():
            return
        self.is_outdated, self.differing = False, []
        self.reply = self.answer()
        self._ask_all(compared)

    def _repair_failed(self) -> None:
        """Begin again with other replicas, if one has disconnected."""
        if all([peer.is_open for peer in self.compared]):
            self._fail(f"{self.level.name}: a replica went away during a repair")
        else:
            self._compare_again()

    def _pulled(self, asked: list[Peer], pull: Pull) -> None:
        if self.is_over or asked is not self.compared:
            return
        if pull.is_complete:
            self._one_less(self._send_back)
        else:
            self._repair_failed()

    def _send_back(self) -> None:
        """Send the merged records to all replicas that were asked."""
        if self._has_lock() and self.leaves_for_lock():
            return
        effects = as_partial(self.comparing.replica.records_of(self.keys, may_offer=True))
        self.reply = self.answer()
        self.comparing.uncommitted.hold_keys(self.keys, partial(self._send_committed, effects), self._go_on)

    def _go_on(self) -> None:
        """Compare again, after a wait for uncommitted writes."""
        if not self.is_over:
            self._compare_again()

    def _send_committed(self, effects: Flat) -> None:
        if self.is_over:
            return
        links = [peer.link for peer in self.compared if peer.link is not None and peer.is_open]
        batch = Batch(effects, on_done=self._sent_back)
        if len(links) < len(self.compared):
            self._repair_failed()
        else:
            self._send(links, batch)

    def _send(self, links: list[Link], batch: Batch) -> None:
        body = encode_effects(self.comparing.replica.node.id, batch.effects)
        for link in links:
            link.send_effects(batch, body)

    def _sent_back(self, complete: bool) -> None:
        if self.is_over:
            return
        if complete:
            self._conclude()
        else:
            self._repair_failed()

    def _has_lock(self) -> bool:
        return not self.comparing.replica.store.hidden.locks.keys().isdisjoint(self.keys)

    def leaves_for_lock(self) -> bool:
        """Whether the comparison ends, because a key is locked. By default, the replicas just differ."""
        return False

    def try_again(self, reason: str) -> None:
        """End a comparison that failed because the ring or a link has changed."""
        self._fail(reason)

    def answer(self) -> bytes:
        """Return the reply from this node's records."""
        raise NotImplementedError

    def is_reply_of(self, digest: int) -> bool:
        """Whether the reply was made from records with this digest."""
        raise NotImplementedError

    def expire(self) -> None:
        """Fail at the deadline. That is later while a node is busy."""
        if not (self.is_over or self.comparing.deadlines.extend(self, self.comparing.turn.mono_s)):
            self._time_out()

    def _time_out(self) -> None:
        self._fail(f"{self.level.name}: not enough replicas answered in time")

    def _fail(self, reason: str) -> None:
        self._finish(self.failure(reason))

    def failure(self, reason: str) -> bytes:
        """Return the error reply for `reason`."""
        raise NotImplementedError

    def _finish(self, reply: bytes) -> None:
        self._end()
        self.waiter.done(reply)

    def _end(self) -> None:
        self.is_over = True
        self.comparing.load.end(self.size)
        self.comparing.deadlines.forget(self)
        self.comparing.replica.store.unpin(self.keys)
