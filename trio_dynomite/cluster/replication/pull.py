"""Pull: get what this node lacks of some records from a peer, for a sync or a repair (`deltas.py`)."""

from collections.abc import Callable, Mapping

from attrs import define, field

from trio_dynomite.cluster.replication.copying import Asker
from trio_dynomite.cluster.replication.deltas import CELL_BYTES, CELLS_A_STEP, CatchUp
from trio_dynomite.data.sizes import weight_of_any
from trio_dynomite.protocol.frames import PAGE_BYTES
from trio_dynomite.protocol.messages import Lack, Records
from trio_dynomite.storage.keyspace import StoreKeyspace

Fetch = Callable[[list[bytes], Callable[[object], None], tuple[Lack, ...]], None]
"""`Link.fetch` of the peer's link."""
_KEYS_A_STEP = 256


@define(eq=False)
class Pull:
    """One pull under way."""

    keyspace: StoreKeyspace
    fetch: Fetch
    keys: list[bytes]
    """The keys that were not asked for yet."""
    on_done: Callable[[Pull], None]
    """Called once, when all is merged or the link has ended."""
    horizons: Mapping[int, int] = field(factory=dict)
    """The peer's horizons of the keys' slots, if they are known."""
    is_urgent: bool = False
    """As in `Lack`."""
    asker: Asker | None = None
    is_complete: bool = False
    records: int = 0
    """Number of records that had something new."""
    cost: int = 0
    """About the bytes that were received, and the work on them."""
    _begun: list[CatchUp] = field(factory=list)
    """The keys of the current step."""

    def start(self) -> None:
        """Ask for the next keys, or end."""
        store = self.keyspace.store
        if not self.keys:
            self.is_complete = True
            self.on_done(self)
        elif store.when_here(self.keys[-store.slots_at_once(_KEYS_A_STEP) :], self._begin):
            self._begin()

    def _begin(self) -> None:
        store, room, count = self.keyspace.store, PAGE_BYTES, 0
        while room > 0 and count < min(len(self.keys), store.slots_at_once(_KEYS_A_STEP)):
            count += 1
            key = self.keys[-count]
            room -= min(weight_of_any(key, store.get(store.slot_of(key), key)), CELLS_A_STEP * CELL_BYTES)
        if self.asker is None or self.asker.may_ask(self.keys[-count:], self.start):
            self.ask_for(count)

    def ask_for(self, count: int) -> None:
        """Ask for the last `count` keys together. Their records must be in memory."""
        keyspace, keys = self.keyspace, self.keys[-count:]
        del self.keys[-count:]
        self._begun = [
            CatchUp(keyspace, key, self.horizons.get(keyspace.store.slot_of(key), 0), self.is_urgent)
            for key in keys
        ]
        self._ask()

    def _ask(self) -> None:
        self.fetch([], self._answered, tuple([one.lack() for one in self._begun]))

    def _answered(self, answer: object) -> None:
        if not isinstance(answer, Records):  # the link has ended
            self._release(self._begun)
            self.on_done(self)
            return
        try:
            self._take(answer)
            if self._begun:
                self._ask()
                return
        except Exception:
            self.on_done(self)  # the link ends, and no longer knows this request
            raise
        self.start()

    def _take(self, answer: Records) -> None:
        begun, self._begun = self._begun, []
        for one, delta in zip(begun, answer.deltas, strict=True):
            if one.take(delta):
                self.records += one.is_new
                self.cost += one.cost
                self._release([one])
            else:
                self._begun.append(one)

    def _release(self, ended: list[CatchUp]) -> None:
        if self.asker is not None:
            self.asker.answered([one.key for one in ended])
