"""Count this node's keys in each numbered database, for INFO.

Only RocksDB counts them while it writes. Otherwise, a large keyspace is counted in parts, one each turn, and
the result is reused for a while.
"""

from collections import deque
from collections.abc import Callable, Iterable, Mapping
from time import perf_counter
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.protocol.calls import CountDatabases
from trio_dynomite.storage.contract import SLOTS
from trio_dynomite.storage.listing import NOTHING, Tally

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

_A_TURN = 20_000
"""Keys that are looked at."""
_LITTLE_S = 0.01
_REST = 20
"""The result of a longer count is reused for this many times its duration."""
_PATIENCE_S = 1.0
"""After this time, INFO gets the earlier result: clients send it to check a new connection."""


@define(eq=False)
class Census:
    """The counts of one node."""

    coordinator: Coordinator
    _tallies: Mapping[int, Mapping[int, Tally]] = field(factory=dict)
    """The latest counts by database, for each range of the ring by its first slot."""
    _counted: dict[int, Mapping[int, Tally]] = field(factory=dict)
    _left: deque[tuple[int, deque[int]]] = field(factory=deque)
    """The ranges that are still to be looked at, with their slots."""
    _began_s: float = 0.0
    _good_until_s: float = 0.0
    _waiting: list[Callable[[], None]] = field(factory=list)

    def tallies(self, slots: list[tuple[int, int]]) -> Mapping[int, Tally]:
        """Return the latest counts by database, for the ranges of the ring from these first to last slots."""
        return _added(
            tallies
            for start, tallies in self._tallies.items()
            if any([first <= start <= last for first, last in slots])
        )

    def ask(self, then: Callable[[], None]) -> None:
        """Call `then` when `tallies` are up to date: immediately, if counting is quick."""
        store, ring = self.coordinator.store, self.coordinator.table.ring
        if not store.is_numbered or perf_counter() < self._good_until_s:
            then()
            return
        self._waiting.append(then)
        if not self._left:
            is_cut = ring.partitioner.ring_size == SLOTS
            ranges = [range(part.first, part.last + 1) for part in ring.ranges] if is_cut else [range(SLOTS)]
            self._counted, self._began_s = {}, perf_counter()
            self._left = deque([(slots[0], deque(store.filled(slots))) for slots in ranges])
            self._go_on()

    def _go_on(self) -> None:
        self.coordinator.turn.aside("counting keys", self._count, self._give_up)
        self._answer()

    def _give_up(self) -> None:
        """Let INFO have the earlier result, rather than a partial one or none."""
        self._left, self._counted = deque(), dict(self._tallies)

    def _count(self) -> None:
        store, room = self.coordinator.store, _A_TURN
        while self._left and room > 0:
            (start, left), slots = self._left[0], list[int]()
            most = store.slots_at_once(len(left))
            for slot in left:
                if len(slots) == most or room <= 0:
                    break
                slots.append(slot)
                room -= store.uncounted(slot)
            read = list(filter(store.uncounted, slots))
            if read and not store.when_open(read, self._go_on, is_full=False):
                break
            with store.beside_damage():
                more = store.tally(slots, self.coordinator.turn.present_ms)
                self._counted[start] = _added([self._counted.get(start, {}), more])
            for _ in slots:
                left.popleft()
            if not left:
                self._left.popleft()
            if self._left and room <= 0:
                self.coordinator.turn.soon(self._go_on)

    def _answer(self) -> None:
        now_s = perf_counter()
        took_s = now_s - self._began_s
        if not self._left:
            self._tallies = self._counted
            self._good_until_s = now_s + _REST * took_s if took_s > _LITTLE_S else 0.0
        elif took_s < _PATIENCE_S:
            return
        waiting, self._waiting = self._waiting, []
        for then in waiting:
            then()


@define(eq=False)
class ProxyCensus(Census):
    """The counts of a proxy, which are those of the nodes in one rack."""

    def ask(self, then: Callable[[], None]) -> None:
        """As in `Census`. It asks a rack whose nodes have all just answered, if there is one."""
        roster, racks = self.coordinator.roster, dict[str, list[Peer]]()
        for peer in roster.peers.values():
            if peer.node.tokens and not roster.is_far(peer):
                racks.setdefault(peer.node.rack, []).append(peer)

        def counted(answers: list[Mapping[int, Tally]]) -> None:
            if len(answers) == len(peers):
                self._tallies = {0: _added(answers)}
            then()

        peers = max(
            racks.values(),
            key=lambda all_: min([one.lease.leased_s * one.is_serving for one in all_]),
            default=[],
        )
        roster.broadcasts.send_each(peers, CountDatabases(), counted)


def _added(counts: Iterable[Mapping[int, Tally]]) -> dict[int, Tally]:
    total: dict[int, Tally] = {}
    for tallies in counts:
        for database, more in tallies.items():
            keys, expiring, left_ms = total.get(database, NOTHING)
            total[database] = (keys + more[0], expiring + more[1], left_ms + more[2])
    return total
