"""Demotion after a takeover: replace this node's records of the taken keys by those of their new home.

Timestamps cannot decide, since the former home may have gone on writing. Nothing of this is stored: a node
that restarts begins again, until the cluster map says that all nodes have finished.
"""

from collections import deque
from functools import partial
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.locks.commit_log import effects_in
from trio_dynomite.coordinator.replication.rollback import replace_records
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.data.record import COUNTS, Record, newest
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.data.stamp import is_partial
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.protocol.messages import Records
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.keyspace import StoreKeyspace

if TYPE_CHECKING:
    from trio_dynomite.cluster.cluster import Cluster
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.homes.routing import HomeRouting
    from trio_dynomite.coordinator.replication.gate import WriteGate
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_RECORDS_A_STEP, _SLOTS_A_STEP, _KEYS_A_PAGE = 2000, 1024, 256
_PAGES_MAX = 16
"""So many pages are under way or wait."""


@define(eq=False, repr=False)
class Demotion:
    """One node's part in the takeovers that the cluster map has."""

    roster: Roster
    cluster: Cluster
    routing: HomeRouting
    gate: WriteGate
    _round: Round | None = None
    _takeovers: int = 0

    def follow(self) -> None:
        """Begin again if there is a new takeover."""
        takeovers = len(self.routing.homing.taken_from)
        if takeovers > self._takeovers:
            self._end_far_connections()
            # Writes that were under way in this datacenter must have ended.
            self._round = Round(self, self.roster.turn.mono_s + self.roster.settings.lease_s)
            self.gate.withhold(self.is_suspect if self._has_suspects else None)
        elif not takeovers and self._round is not None:
            self._round = None
            self.gate.withhold(None)
        self._takeovers = takeovers

    def _end_far_connections(self) -> None:
        """Bytes from before the takeover may still be in them, and would arrive when the network heals."""
        roster, reason = self.roster, "a home was taken over"
        for acceptor in [one for one in roster.acceptors if roster.is_far(one.peer)]:
            acceptor.pipe.close(reason)
        for peer in [*filter(roster.is_far, roster.peers.values())]:
            if peer.link is not None and peer.link.is_open:
                peer.link.close(reason)

    @property
    def _has_suspects(self) -> bool:
        homing = self.routing.homing
        is_awaited = self.roster.node.name in homing.awaited
        return is_awaited and any([target != self.routing.here for _, target in homing.takeovers])

    def is_suspect(self, name: bytes) -> bool:
        """Whether this node may have writes of a key that do not count."""
        homing = self.routing.homing
        return homing.is_taken(name) and homing.now.of(name) != self.routing.here

    @property
    def is_busy(self) -> bool:
        """Whether this node has yet to replace records, or to store them."""
        return self._round is not None

    @property
    def is_in_commit_log(self) -> bool:
        """Whether writes that do not count wait there. They would be applied if the home moved back."""
        store, keyspace = self.roster.store, self.roster.keyspace
        if (name := commit_log_of(self.routing.here)) not in store.hidden.records:
            return False
        if not store.when_here([name], lambda: None):
            return True
        effects = effects_in(StoreKeyspace.list_at(keyspace, name))
        return any([self.is_suspect(effect[2]) for _, effect in effects])

    def tick(self) -> None:
        """Go on."""
        if self._round is not None and not self._has_suspects:
            self._round = None
            self.gate.withhold(None)
        elif self._round is not None:
            self._round.go_on()

    def is_current(self, one: Round) -> bool:
        """Whether no later takeover has replaced a round."""
        return self._round is one

    def finish(self, one: Round) -> None:
        """Let records leave again, and report the end when a restart cannot bring the former ones back."""
        if one.rolled_back:
            self.roster.log("home.given_way", keys=one.rolled_back)
        self.cluster.syncs.start_over(self.roster.is_far)  # a copy may lack writes that came before it
        self.gate.withhold(None)
        self._save(one)

    def _save(self, one: Round) -> None:
        def saved(failure: str | None) -> None:
            if self._round is one:
                self._round = None if failure is None else Round(self, one.begins_s)

        if (request := self.cluster.unsaved.save or self.cluster.unsaved.sync) is None:
            saved(None)
        else:
            request(saved)


@define(eq=False, repr=False)
class Round:
    """A round through all records."""

    node: Demotion
    begins_s: float
    rolled_back: int = 0
    _slot: int = 0
    _pages: deque[list[bytes]] = field(factory=deque)
    _under_way: int = 0
    _is_waiting: bool = False
    """For storage, or for its end."""

    def go_on(self) -> None:
        """Ask for the pages that were found, and find more."""
        roster = self.node.roster
        if not self.node.is_current(self) or self._is_waiting or roster.turn.mono_s < self.begins_s:
            return
        for _ in range(min(len(self._pages), _PAGES_MAX - self._under_way)):
            self._ask(self._pages.popleft())
        if self._slot < SLOTS and len(self._pages) < _PAGES_MAX:
            store, following = roster.store, range(self._slot, min(self._slot + _SLOTS_A_STEP, SLOTS))
            slots = store.leading([*following], _RECORDS_A_STEP) if roster.settings.copies else []
            self._is_waiting, self._slot = True, slots[-1] + 1 if slots else SLOTS
            if store.when_open(slots, partial(self._read, slots)):
                self._read(slots)
        elif not (self._pages or self._under_way):
            self._is_waiting = True
            self.node.finish(self)

    def _read(self, slots: list[int]) -> None:
        store, found = self.node.roster.store, dict["ReplicaSet", list[tuple[bytes, int]]]()
        for slot in slots:
            for key, record in store.walk(slot):
                if not _is_everywhere(record, store.horizons[slot]) and self.node.is_suspect(key):
                    found.setdefault(self._home_set(key), []).append((key, weight_of_any(key, record)))
        for weighed in found.values():
            self._pages += _paged(weighed)
        self._is_waiting = False
        self.node.roster.turn.soon(self.go_on)

    def _home_set(self, key: bytes) -> ReplicaSet:
        routing = self.node.routing
        return routing.router(routing.homing.now.of(key)).table.of_key(key)

    def _ask(self, page: list[bytes]) -> None:
        """The ring or the homes may have changed since the keys were found."""
        groups: dict[ReplicaSet, list[bytes]] = {}
        for key in filter(self.node.is_suspect, page):
            groups.setdefault(self._home_set(key), []).append(key)
        for replica_set, keys in groups.items():
            replica_set.use()
            source = replica_set.nearest_copy(self.node.roster.node.rack)
            if source is None or source.link is None:
                self._pages.append(keys)
            else:
                self._under_way += 1
                source.link.fetch(keys, partial(self._fetched, keys))

    def _fetched(self, keys: list[bytes], answer: object) -> None:
        roster = self.node.roster
        if not isinstance(answer, Records) or not self.node.is_current(self):
            self._pages.append(keys)
        elif not roster.store.when_here(keys, partial(self._fetched, keys, answer)):
            return
        else:
            before = [*map(roster.replica.digest_of, keys)]
            replace_records(roster, keys, [answer.effects])
            self.rolled_back += sum(
                [roster.replica.digest_of(key) != was for key, was in zip(keys, before, strict=True)]
            )
            roster.turn.soon(self.go_on)
        self._under_way -= 1


def _is_everywhere(record: Record, horizon: int) -> bool:
    """Whether all replicas had a record at the GC horizon. Increments of a string leave its timestamp."""
    return newest(record) < horizon and not is_partial(horizon) and type(record[COUNTS]) is not tuple


def _paged(weighed: list[tuple[bytes, int]]) -> list[list[bytes]]:
    pages, room = list[list[bytes]](), 0
    for key, weight in weighed:
        if room <= 0 or len(pages[-1]) == _KEYS_A_PAGE:
            pages.append([])
            room = PAGE_BYTES
        pages[-1].append(key)
        room -= weight
    return pages
