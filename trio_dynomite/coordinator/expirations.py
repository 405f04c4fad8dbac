"""What the expiry of a key means in a cluster: only its primary announces it, or writes because of it.

An expiry belongs to the node that was primary at its time. So a node that returns finds many, and announces
none of them.
"""

from attrs import define

from trio_dynomite.coordinator.execute import Executor
from trio_dynomite.coordinator.limits.expiry import Expiry
from trio_dynomite.coordinator.replication.written_keys import WrittenKeys
from trio_dynomite.coordinator.routing.table import RoutingTable
from trio_dynomite.data.stamp import NODE_MASK, milliseconds
from trio_dynomite.model import Node
from trio_dynomite.storage.expiry import DEL_FOR_ALL
from trio_dynomite.storage.keyspace import StoreKeyspace


@define(eq=False, repr=False)
class Expirations:
    """Answers the store of one node when keys expire."""

    node: Node
    table: RoutingTable
    keyspace: StoreKeyspace
    executor: Executor
    expiry: Expiry
    written_keys: WrittenKeys

    def expired(self, event: str, key: bytes, at_ms: int) -> None:
        """Count an expired key or field. Its primary publishes the event in its datacenter."""
        self.expiry.expired += event == "expired"
        self.written_keys.note_expiry()
        if not self.keyspace.wants_events:
            return
        replica_set = self.table.of_key(key)
        if replica_set.is_primary and at_ms > replica_set.succession.handed_over_ms:
            if event == DEL_FOR_ALL:
                self.keyspace.event("del", key)
            else:
                self.keyspace.on_expiry(event, key)

    def emptied(self, key: bytes, horizon: int) -> None:
        """End the expiry time of a collection without elements, if this node is its primary."""
        replica_set = self.table.of_key(key)
        if replica_set.is_ready and key not in self.keyspace.store.watched.locked:
            self.executor.collect(replica_set, replica_set.batch)
            self.keyspace.end_expiry(key, horizon)

    def written_ms(self, stamp: int) -> int | None:
        """As `Store.written_ms`. Timestamps follow the clock that is furthest ahead."""
        clock, writer = self.keyspace.clock, stamp & NODE_MASK
        nodes = () if writer == self.node.id else self.table.ring.nodes.values()
        if any(node.id == writer and node.datacenter != self.node.datacenter for node in nodes):
            return None
        return milliseconds(stamp) - max(0, clock.lead_ms, milliseconds(clock.last) - clock.now_ms)
