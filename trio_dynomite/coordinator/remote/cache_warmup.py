"""Refill the cache of a memcached that has restarted, from the other replicas.

Such a server cannot list its keys, so it cannot be filled before the node serves. For some time after the
start, the node asks other replicas for each key that a client wants and the server does not have. It merges
their records and keeps them. So the keys in use return as they are used, and a counter continues from its
last value. Keys that no replica has are remembered as absent.

Source: mcrouter's warm-up route.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.peers.link import LOST
from trio_dynomite.storage.remote.unlisted import UnlistedStore

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.cluster.peers.replica import Replica
    from trio_dynomite.coordinator.forwarding.forward import Forward
    from trio_dynomite.storage.remote.store import RemoteStore
    from trio_dynomite.turn import Turn


@define(eq=False)
class CacheWarmup:
    """Refills the cache of one node."""

    store: RemoteStore
    turn: Turn
    replica: Replica
    log: Callable[..., None]
    lasts_s: float
    """For how long; 0: never."""
    _until_s: float | None = field(default=None, init=False)
    """None: the node does not serve yet."""

    def begin(self) -> None:
        """Start: the node serves from now on."""
        store = self.store
        if self._until_s is None and self.lasts_s and isinstance(store, UnlistedStore):
            self._until_s = self.turn.mono_s + self.lasts_s
            store.is_cold = True
            self.log("cache.cold", told="missing keys are fetched from other racks", for_s=self.lasts_s)

    def tick(self) -> None:
        """End it when the time is up."""
        store = self.store
        if self._until_s is not None and self.turn.mono_s >= self._until_s:
            assert isinstance(store, UnlistedStore)
            if store.is_cold:
                store.is_cold = False
                self.log("cache.warm", learned=store.learned)

    def ask(self, parked: Forward, then: Callable[[], None]) -> bool:
        """Ask other replicas for those keys of a request that the server does not have, then call `then`.

        False: there is nothing to ask for, or no replica to ask."""
        store = self.store
        route = parked.route
        if not isinstance(store, UnlistedStore) or not store.is_cold or route is None:
            return False
        if parked.read_level and not parked.row.write:  # that compares with others anyway
            return False
        keys = [key for key in parked.row.keys(parked.args) if store.is_unknown(key)]
        links = [peer.link for peer in route.readers() if peer.link is not None]
        if not keys or not links:
            return False
        left = len(links)
        store.pin(keys)

        def answered(answer: Any) -> None:
            nonlocal left
            left -= 1
            if answer is not LOST:
                store.learned += self.replica.merge_records(answer.effects)
            if not left:
                then()
                store.unpin(keys)

        for link in links:
            link.fetch(keys, answered)
        return True
