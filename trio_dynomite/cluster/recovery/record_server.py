"""Answer a peer's questions about this node's records: for digests, for single keys, and for a sync."""

from collections.abc import Callable
from functools import partial

from attrs import define

from trio_dynomite.cluster.links.acceptor import Acceptor
from trio_dynomite.cluster.links.frame_queue import keys_of
from trio_dynomite.cluster.links.link import LOCKED, UNREADABLE
from trio_dynomite.cluster.recovery.data_ring import DataRing
from trio_dynomite.cluster.recovery.horizon import Horizons
from trio_dynomite.cluster.recovery.parts import Parts
from trio_dynomite.cluster.recovery.sync_pages import SyncPage, parts_asked, shorten
from trio_dynomite.cluster.replication.delivery import Delivery
from trio_dynomite.cluster.replication.deltas import deltas_for
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.native.frames import framed
from trio_dynomite.protocol.messages import Digest, Digests, Fetch, Records, Slots, SyncSlots


@define(eq=False, repr=False)
class RecordServer:
    """The answers on one connection."""

    roster: Roster
    data_ring: DataRing
    horizons: Horizons
    delivery: Delivery
    acceptor: Acceptor
    _parts: Parts | None = None
    """Of the huge slot that the peer's sync is reading."""

    def on_digest(self, asked: Digest) -> None:
        """Send the digests of some keys."""
        digests = self.roster.replica.digests_of(asked.keys)
        if self.roster.store.health.has_unstored:
            for at, keys in enumerate(asked.keys):
                if self.roster.store.is_unstored([keys] if isinstance(keys, bytes) else keys):
                    digests[at] = UNREADABLE
        for at in self.roster.coordinator.calls.locked_among(self.acceptor.peer, asked.keys):
            digests[at] = LOCKED
        self.acceptor.pipe.write(framed(Digests(digests)))

    def on_fetch(self, fetch: Fetch) -> None:
        """Send some records, or what the peer lacks of them."""
        roster = self.roster
        deltas = deltas_for(roster.store, fetch.lacks, roster.replica.record_of)
        answer = Records(fetch.number, roster.replica.records_of(fetch.keys), deltas)
        roster.coordinator.uncommitted.hold_keys(
            keys_of(fetch), partial(self.acceptor.write, answer), partial(self.acceptor.frames.take, fetch)
        )

    def on_sync(self, asked: SyncSlots) -> None:
        """Send a page of a sync."""
        self._parts = parts_asked(self.roster.store, asked, self._parts)
        self.delivery.before_sync(self.acceptor.peer, partial(self._make_page, asked, self._parts))

    def _read_late(self, step: Callable[[], None]) -> None:
        with self.roster.store.beside_damage(
            lambda: self.acceptor.pipe.close("a slot cannot be read from the disk")
        ):
            step()

    def _make_page(self, asked: SyncSlots, parts: Parts | None) -> None:
        peer = self.acceptor.peer
        if parts is not None and not parts.sort():
            self.roster.turn.soon(partial(self._read_late, lambda: self._make_page(asked, parts)))
            return
        making = SyncPage(self.roster.store, self.roster.own, asked, peer.reported.compares_parts, parts)
        if parts is not None and asked.known[0].differing == [parts.count - 1]:
            self._parts = None

        def send() -> None:
            page = making.answer()
            if asked.wants_horizons:
                page.equal_horizons = making.equal_horizons(page.compared, self.roster.own.data.stale)
            self._send_slots(asked, page)

        making.slots(is_far=self.roster.is_far(peer)).open(lambda _: self._read_late(send))

    def _send_slots(self, asked: SyncSlots, page: Slots) -> None:
        if self.acceptor.is_closed:
            return
        if asked.slots and not page.compared:  # other slots differ by now
            self.on_sync(asked)
        else:
            page.latecomers = tuple(self.horizons.latecomers())
            page.revoked = self.roster.revoked.of(self.acceptor.peer.node.id)
            page.held, page.is_no_source = self.data_ring.held, self.data_ring.ring is None
            page.is_behind = self.roster.own.data.is_recovering
            self.acceptor.peer.sync.served(self.roster.own.view_number)
            self.roster.coordinator.uncommitted.hold_page(
                self.acceptor.peer,
                page,
                partial(self.roster.grants.answer_sync, self.acceptor.peer, partial(self._write_page, page)),
                partial(self.acceptor.frames.take, asked),
            )

    def _write_page(self, page: Slots) -> None:
        shorten(page)
        self.acceptor.write(page)
