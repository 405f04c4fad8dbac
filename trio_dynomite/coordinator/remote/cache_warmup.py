"""Refill the cache of a memcached that has restarted, from the other replicas.

Such a server cannot list its keys, so it cannot be filled before the node serves. For some time after the
start, the node asks other replicas for each key that a client wants and the server does not have. It merges
their records and keeps them. So the keys in use return as they are used, and a counter continues from its
last value. Keys that no replica has are remembered as absent.

Source: mcrouter's warm-up route.
"""

from typing import TYPE_CHECKING, Any

from attrs import define, field

from trio_dynomite.cluster.links.link import LOST, Link
from trio_dynomite.storage.remote.unlisted import UnlistedStore

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.cluster.replication.replica import Replica
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.forwarding.forward import Forward
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.turn import Turn


@define(eq=False)
class CacheWarmup:
    """Refills the cache of one node."""

    store: UnlistedStore
    turn: Turn
    replica: Replica
    log: Callable[..., None]
    lasts_s: float
    """For how long; 0: never."""
    _until_s: float | None = field(default=None, init=False)
    """None: the node does not serve yet."""
    _waiting: dict[bytes, list[Callable[[], None]]] = field(factory=dict, init=False)
    """The keys that were asked for, and the requests that wait for the answers."""

    def begin(self) -> None:
        """Start: the node serves from now on."""
        if self._until_s is None and self.lasts_s:
            self._until_s = self.turn.mono_s + self.lasts_s
            self.store.is_cold = True
            self.log("cache.cold", told="missing keys are fetched from other racks", for_s=self.lasts_s)

    def tick(self) -> None:
        """End it when the time is up."""
        store = self.store
        if store.is_cold and self._until_s is not None and self.turn.mono_s >= self._until_s:
            store.is_cold = False
            self.log("cache.warm", learned=store.learned)

    @property
    def is_on(self) -> bool:
        """Whether any request may have to wait."""
        return self.store.is_cold or bool(self._waiting)

    def may_hold(self, keys: list[bytes]) -> bool:
        """Whether any request on these cached keys may have to wait."""
        is_unknown = self.store.is_cold and any(map(self.store.is_unknown, keys))
        return is_unknown or not self._waiting.keys().isdisjoint(keys)

    def holds(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether a request whose keys are cached must wait for other replicas."""
        keys = spec.keys(args)
        return not self._waiting.keys().isdisjoint(keys) or bool(
            self._unknown(replica_set, spec, keys, caller)
        )

    def _unknown(
        self, replica_set: ReplicaSet, spec: CommandSpec, keys: list[bytes], caller: Caller
    ) -> list[bytes]:
        is_compared = caller.read_level and not spec.write
        if not self.store.is_cold or is_compared or not _links(replica_set):
            return []
        return [key for key in dict.fromkeys(keys) if self.store.is_unknown(key)]

    def ask(self, replica_set: ReplicaSet, held: Forward, then: Callable[[], None]) -> None:
        """Call `then` when the other replicas have answered for a key that `holds` a request."""
        keys = held.spec.keys(held.args)
        for key in keys:
            if key in self._waiting:  # even if a replica has sent it: the first request still waits
                self._waiting[key].append(then)
                return
        self._ask(replica_set, self._unknown(replica_set, held.spec, keys, held), keys, [then])

    def ask_ahead(
        self, replica_set: ReplicaSet, spec: CommandSpec, keys: list[bytes], caller: Caller
    ) -> None:
        """Ask for the keys of a request that waits for another. Otherwise, each would cost a round trip."""
        asked = [key for key in self._unknown(replica_set, spec, keys, caller) if key not in self._waiting]
        if asked:
            self._ask(replica_set, asked, asked, [])

    def _ask(
        self,
        replica_set: ReplicaSet,
        asked: list[bytes],
        keys: list[bytes],
        waiting: list[Callable[[], None]],
    ) -> None:
        """Ask for some of `keys`, which stay cached meanwhile."""
        store, links = self.store, _links(replica_set)
        left = len(links)
        store.pin(keys)
        self._waiting.update(dict.fromkeys(asked, waiting))

        def answered(answer: Any) -> None:
            nonlocal left
            left -= 1
            if answer is not LOST:
                store.learned += self.replica.merge_records(answer.effects)
            if not left:
                for key in asked:
                    store.was_asked_for(key)
                    del self._waiting[key]
                for go_on in waiting:
                    go_on()
                store.unpin(keys)

        for link in links:
            link.fetch(asked, answered)


def _links(replica_set: ReplicaSet) -> list[Link]:
    return [peer.link for peer in replica_set.readers() if peer.link is not None]
