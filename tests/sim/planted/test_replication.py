"""Do the judges see anything? Each test breaks one mechanism, and short storms must find it.

Most are found by the first forty seeds. The seed that found each stands beside it and is tried first;
`pytest -s` tells which finds it now.
"""

from typing import Any

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.cluster.repair.tombstones import Round, TombstoneCollection
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.replica import Replica
from trio_dynomite.coordinator.blocking.blocking import Blocked
from trio_dynomite.coordinator.replication.digest_read import DigestRead
from trio_dynomite.coordinator.replication.quorum import VerifiedWrite
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.coordinator.replication.uncommitted import UncommittedWrites
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.data import effect, elements, record
from trio_dynomite.data.cells import Cells, PythonCells
from trio_dynomite.data.record import STAMP, VALUE
from trio_dynomite.data.stamp import pack, unpack
from trio_dynomite.storage import store
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.testing.sim_cluster import SimCluster


def skip_the_repair(patch: pytest.MonkeyPatch) -> None:
    """A quorum read whose digests differ answers from its own copy."""
    patch.setattr(DigestRead, "_all_compared", lambda self: self._finish(self.reply))


def count_an_acknowledgement_twice(patch: pytest.MonkeyPatch) -> None:
    honest = Batch.acked

    def acked(self: Batch) -> None:
        self.acks += 1
        honest(self)

    patch.setattr(Batch, "acked", acked)


def drop_the_stamp_check(patch: pytest.MonkeyPatch) -> None:
    """What arrives last wins."""

    def merge(a: record.Record, b: record.Record) -> record.Record:
        return b

    patch.setattr(store, "merge", merge)
    patch.setattr(effect, "merge", merge)


def forget_a_digest(patch: pytest.MonkeyPatch) -> None:
    """A put over an existing record does not update the slot's sum."""
    honest = MemoryStore.put

    def put(self: MemoryStore, slot: int, key: bytes, *rest: Any) -> None:
        before, known = self.sums[slot], key in self.records[slot]
        honest(self, slot, key, *rest)
        if known:
            self.sums[slot] = before

    patch.setattr(MemoryStore, "put", put)


def keep_the_older_side(patch: pytest.MonkeyPatch) -> None:
    """Records that peers tell are not joined."""
    patch.setattr(Replica, "merge_records", lambda self, effects, horizons: 0)


def lead_without_agreement(patch: pytest.MonkeyPatch) -> None:
    """Whoever thinks that it is the primary acts as one, and replicas count its writes."""

    def check_ready(self: ReplicaSet) -> None:
        self.is_ready = self.is_primary

    patch.setattr(ReplicaSet, "check_ready", check_ready)
    patch.setattr(Sender, "_view_number_for", lambda self, replica_set, peer, batch: 0)
    patch.setattr(UncommittedWrites, "takes", lambda self, replica_set, batch: False)


def deliver_no_hints(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(Delivery, "deliver", lambda self, peer: None)


def remove_without_a_tombstone(patch: pytest.MonkeyPatch) -> None:
    """An element that is removed is forgotten."""
    honest = elements._put

    def put(body: Cells, names: list[bytes], new: record.Record) -> None:
        honest(body, names, new)
        for element in names:
            if new[VALUE] is None and body.get(element) is None:
                body.forget(element, new)

    patch.setattr(elements, "_put", put)


def tally_on_any_base(patch: pytest.MonkeyPatch) -> None:
    """A count is added to whatever the element holds."""
    honest = elements._count

    def count(body: Cells, reset: int, payload: Any) -> bool:
        held = body.cells.get(payload[1])
        base = pack(max(held[STAMP] if held else reset, unpack(payload[2])))
        return honest(body, reset, [*payload[:2], base, *payload[3:]])

    patch.setattr(elements, "_count", count)


def patch_any_parent(patch: pytest.MonkeyPatch) -> None:
    """An operation on a list, a stream or a string is carried out on whatever is there."""
    honest = effect._apply_patch

    def apply(known: record.Record, stamp: int, payload: Any, deadline_ms: int) -> record.Record | None:
        return honest(known, stamp, [pack(known[STAMP]), *payload[1:]], deadline_ms)

    patch.setattr(effect, "_apply_patch", apply)


def forget_an_elements_digest(patch: pytest.MonkeyPatch) -> None:
    """A cell that is written over does not change the body's sum."""
    honest = PythonCells.replace

    def replace(self: PythonCells, element: bytes, old: record.Record | None, cell: record.Record) -> None:
        before = self.sum
        honest(self, element, old, cell)
        if old is not None:
            self.sum = before

    patch.setattr(PythonCells, "replace", replace)


def tell_a_transaction_in_two_frames(patch: pytest.MonkeyPatch) -> None:
    """The first effect of a batch leaves at once, the others in the next turn."""
    honest = Sender._replicate

    def replicate(self: Sender, replica_set: ReplicaSet, batch: Batch) -> None:
        if len(batch.effects) > effect.FIELDS:
            honest(self, replica_set, Batch(batch.effects[: effect.FIELDS]))
            batch.effects = batch.effects[effect.FIELDS :]
            self.turn.soon(lambda: honest(self, replica_set, batch))
        else:
            honest(self, replica_set, batch)

    patch.setattr(Sender, "_replicate", replicate)


def acknowledge_what_a_successor_superseded(patch: pytest.MonkeyPatch) -> None:
    """A write that is compared with replicas counts, though another node led in between."""
    patch.setattr(VerifiedWrite, "_finish", DigestRead._finish)


def serve_a_waiter_twice(patch: pytest.MonkeyPatch) -> None:
    """Who is being served by one primary is served by another as well."""
    patch.setattr(Blocked, "is_busy", property(lambda self: self.is_trying))


def collect_without_the_replicas(patch: pytest.MonkeyPatch) -> None:
    """A tombstone goes when it is old enough, whoever has not heard of it."""
    honest = TombstoneCollection._begin

    def begin(self: TombstoneCollection) -> Round | None:
        peers, self.roster.peers = self.roster.peers, {}
        try:
            return honest(self)
        finally:
            self.roster.peers = peers

    patch.setattr(TombstoneCollection, "_begin", begin)


@pytest.mark.parametrize(
    ("plant", "kind", "known"),
    [
        (skip_the_repair, "storm", 38),
        (count_an_acknowledgement_twice, "succession", 13),
        (drop_the_stamp_check, "storm", 0),
        (forget_a_digest, "storm", 0),
        (keep_the_older_side, "storm", 1),
        (lead_without_agreement, "storm", 14),
        (deliver_no_hints, "storm", 0),
        (remove_without_a_tombstone, "disk", 10),
        (forget_an_elements_digest, "disk", 0),
        (tell_a_transaction_in_two_frames, "storm", 12),
        (acknowledge_what_a_successor_superseded, "succession", 4),
        (serve_a_waiter_twice, "parted", 0),
        (collect_without_the_replicas, "collecting", 117),
    ],
)
def test_a_planted_bug_is_found(plant: Plant, kind: str, known: int) -> None:
    find(plant, kind, known)


@pytest.mark.parametrize(
    ("plant", "commands", "right"),
    [
        (tally_on_any_base, ["HSET h n 5", "HSET h n 100", "HINCRBY h n 1", "HGET h n"], "100"),
        (patch_any_parent, ["RPUSH l a", "RPUSH l b", "RPUSH l c", "LRANGE l 0 -1"], ["a", "c"]),
    ],
)
def test_a_wrong_merge_of_concurrent_writes_is_found(plant, commands, right, monkeypatch):
    """Few storms let an effect arrive just after its base was replaced."""

    def read_after_both():
        cluster, (first, here, there, read) = SimCluster.started("a1 x1", uses_core=False), commands
        cluster.ask("a1", first)
        cluster.wait(0.5)
        cluster.delay("a1", "x1", 0.2)
        cluster.ask("x1", here)
        cluster.wait(0.05)
        cluster.ask("a1", there)
        cluster.wait(1)
        return cluster.ask("x1", read)

    assert read_after_both() == right
    plant(monkeypatch)
    assert read_after_both() != right
