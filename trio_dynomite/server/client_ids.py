"""The ids of clients, which are unique in the cluster.

An id is the count of its node's connections, followed by 16 bits that differ between the members. So ids
grow, as in Redis, and stay below 2^53, which clients in JavaScript need.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from attrs import define

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

_NUMBERS = 1 << 16
_FIRST_COUNTS = 1 << 36


def node_numbers(node_ids: Iterable[int]) -> dict[int, int]:
    """Give each node a small number of its own. Only a rare clash makes it depend on the other nodes."""
    owners: dict[int, int] = {}
    for node_id in sorted(node_ids):
        number = node_id % _NUMBERS
        while number in owners:
            number = (number + 1) % _NUMBERS
        owners[number] = node_id
    return {node_id: number for number, node_id in owners.items()}


@define(eq=False)
class ClientIds:
    """Makes the ids of one node's clients."""

    coordinator: Coordinator
    _ring: object = None
    _number: int = 0

    def of(self, count: int) -> int:
        """Return the id of this node's connection number `count`."""
        ring, own = self.coordinator.table.ring, self.coordinator.node.id
        if ring is not self._ring:
            self._ring = ring
            self._number = node_numbers({own, *[node.id for node in ring.nodes.values()]})[own]
        if self.coordinator.roster.settings.is_proxy:  # it knows no other proxy, which may have its number
            count += self.coordinator.cluster.identity.run % _FIRST_COUNTS
        return count * _NUMBERS + self._number
