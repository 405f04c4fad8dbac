"""The indexes of one node: follow the shared definitions, and answer the searches of coordinators.

A definition is stored as its FT.CREATE request, among the libraries of functions. So it is sent to all nodes,
kept with the data and backed up as they are (`commands/scripting/shared.py`).

So a definition outlives the request, and meets every later start. The nodes that are up check it before it is
stored. One that a node cannot use all the same is **unusable** there: only its searches fail.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

import msgspec
from attrs import define, evolve, field, frozen
from xxhash import xxh3_64_digest

from trio_dynomite.commands.patterns import compile_glob
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.scripting.shared import INDEX, Shared
from trio_dynomite.coordinator.limits.eviction import OOM
from trio_dynomite.coordinator.limits.room import Room
from trio_dynomite.data.databases import name_of
from trio_dynomite.data.stamp import unpack
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import AskIndex, CheckIndex, SearchIndex
from trio_dynomite.protocol.replies import error, text_of
from trio_dynomite.search.creating import definition_of
from trio_dynomite.search.found import Scope
from trio_dynomite.search.index import load_libraries
from trio_dynomite.search.indexer import Indexer
from trio_dynomite.search.jobs import Job
from trio_dynomite.search.options import search_of
from trio_dynomite.search.query import Search
from trio_dynomite.search.schema import Definition
from trio_dynomite.wording import reason_of

if TYPE_CHECKING:
    from trio_dynomite.coordinator.all_keys.survey import Answer
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

TIMEOUT_MAX_S = 60.0


def no_index(name: bytes) -> str:
    """Return RediSearch's error, for which clients look."""
    return f"{text_of(name)}: no such index"


@frozen
class Known:
    """A definition."""

    definition: Definition
    digest: bytes
    """Equal for equal requests, such as those of two programs that start together."""


@frozen
class Unusable:
    """A definition that this node cannot read, or whose index it cannot make."""

    reason: str
    digest: bytes


def _why_unusable(failure: Exception) -> str:
    if isinstance(failure, CommandError):  # as with an option of a later version
        return str(failure).removeprefix("ERR ")
    return f"{type(failure).__name__}: {reason_of(failure)}"


@define(eq=False)
class Indexes:
    """Without a definition, the store does not know this object."""

    coordinator: Coordinator
    shared: Shared
    known: dict[bytes, Known] = field(factory=dict)
    indexers: dict[bytes, Indexer] = field(factory=dict)
    """None of these on a proxy, or before the store is open."""
    given_up: dict[bytes, Known] = field(factory=dict)
    """Those whose build has exceeded this node's memory limit. It tries again when the limit changes."""
    unusable: dict[bytes, Unusable] = field(factory=dict)
    """Those that it has read are `known`, too. Only an upgrade or installation helps: none is retried."""
    _room: Room = field(init=False)
    _limit: int = 0
    _recovering: list[Indexer] = field(factory=list)
    """Those of the node's start, and those that have met damage. Other replicas have built theirs."""
    _seen: tuple[list[bytes] | None, int] = (None, 0)
    """The store's list of this turn's writes, and how many of them are marked."""
    _parsed: tuple[Definition, list[bytes], Search] | None = None

    def __attrs_post_init__(self) -> None:
        acceptors = self.coordinator.roster.acceptors
        self._room = Room(lambda: sum([one.under_way for one in acceptors]))
        self.coordinator.walker.surveyor.ask_index = self._serve
        self.coordinator.is_indexing = self.is_recovering
        self.coordinator.eviction.look_at_indexes = self._tick
        self.coordinator.broadcasts.listen(CheckIndex, lambda call: self.refusal(call.args))

    @property
    def names(self) -> set[bytes]:
        """Of all indexes."""
        return self.known.keys() | self.unusable.keys()

    def refusal(self, args: list[bytes]) -> bytes:
        """Return the error for an FT.CREATE whose index this node could not build; b"" if it can."""
        coordinator = self.coordinator
        if coordinator.roster.settings.is_proxy:
            return b""
        if coordinator.disk.makes_no_room() or coordinator.eviction.refuses_writes:
            coordinator.counters.out_of_memory += 1
            return error(OOM)
        try:
            load_libraries(definition_of(args))
        except Exception as failure:
            return error(self._cannot_use(args[1], _why_unusable(failure)))
        return b""

    def why_unusable(self, name: bytes) -> str:
        """Return the error for a request that needs an unusable index."""
        return self._cannot_use(name, self.unusable[name].reason)

    def _cannot_use(self, name: bytes, reason: str) -> str:
        return f"ERR {self.coordinator.node.name} cannot use the index '{quoted(name)}': {reason}"

    def _note_unusable(self, name: bytes, digest: bytes, failure: Exception) -> None:
        self.unusable[name] = Unusable(_why_unusable(failure), digest)
        self.coordinator.log("index.unusable", index=quoted(name), reason=self.unusable[name].reason)

    def follow(self) -> None:
        """Bring the indexes in line with the shared definitions."""
        before, self.known = self.known, {}
        failed, self.unusable = self.unusable, {}
        for entry, (_, stored) in self.shared.entries.items():
            if entry.startswith(INDEX) and stored is not None:
                name, digest = entry.removeprefix(INDEX), xxh3_64_digest(stored)
                if name in failed and failed[name].digest == digest:
                    self.unusable[name] = failed[name]
                if name in before and before[name].digest == digest:
                    self.known[name] = before[name]
                elif name not in self.unusable:
                    self._read(name, stored, digest)
        for name in [name for name in self.indexers if self.known.get(name) is not before[name]]:
            self.indexers.pop(name).stop(error(no_index(name)))
        self.given_up = {name: one for name, one in self.given_up.items() if self.known.get(name) is one}
        self._start_indexers()

    def _read(self, name: bytes, stored: bytes, digest: bytes) -> None:
        try:
            self.known[name] = Known(definition_of(msgspec.msgpack.decode(stored)), digest)
        except Exception as failure:
            self._note_unusable(name, digest, failure)

    def _start_indexers(self) -> None:
        coordinator = self.coordinator
        roster, store = coordinator.roster, coordinator.store
        if roster.settings.is_proxy or not (roster.types.can_index and coordinator.cluster.stored.is_read):
            return
        for name in sorted(
            self.known.keys() - self.indexers.keys() - self.given_up.keys() - self.unusable.keys()
        ):
            known = self.known[name]
            try:
                self.indexers[name] = indexer = Indexer(
                    coordinator,
                    known.definition,
                    self._mark_turn,
                    self._check_memory,
                    self._recover,
                    self._room,
                )
            except Exception as failure:
                self._note_unusable(name, known.digest, failure)
                continue
            if not roster.has_served:
                self._recover(indexer)
        store.watched.indexes = self if self.indexers else None
        if self.indexers:
            coordinator.written_keys.listen()
        self._count_memory()

    def _recover(self, indexer: Indexer) -> None:
        """Leave the searches to other replicas until this index is built."""
        if indexer not in self._recovering:
            self._recovering.append(indexer)
        roster = self.coordinator.roster
        roster.set_handicap(roster.own.handicap, is_copying=True)

    def is_recovering(self) -> bool:
        """Whether this node is building an index that the other replicas should have."""
        if self._recovering:
            self._recovering = [one for one in self._recovering if one.built < 1 and not one.is_stopped]
        return bool(self._recovering)

    def leaves_to_others(self, replica_set: ReplicaSet) -> bool:
        """Whether another replica should search at `DC_ONE`."""
        return self.is_recovering() and bool(replica_set.readers())

    # Changes of records

    def written(self, names: list[bytes]) -> None:
        """As in `Indexing`."""
        listed, count = self._seen
        if names is not listed or len(names) > count:
            self._seen = names, len(names)
            self.forgotten(names[count:] if names is listed else names)

    def forgotten(self, names: list[bytes]) -> None:
        """As in `Indexing`."""
        for indexer in self.indexers.values():
            indexer.mark(names)

    def flushed(self, slots: range) -> None:
        """As in `Indexing`."""
        for indexer in self.indexers.values():
            indexer.mark_slots(slots)

    def copied(self) -> None:
        """As in `Indexing`."""
        self._mark_turn()
        for indexer in self.indexers.values():
            indexer.take_time()

    def are_behind(self) -> bool:
        """As in `Indexing`."""
        return any([indexer.is_behind for indexer in self.indexers.values()])

    def _mark_turn(self) -> None:
        if written := self.coordinator.store.written:
            self.written(written)

    # Memory

    def _count_memory(self) -> None:
        self._mark_turn()
        size = staying = 0
        for indexer in self.indexers.values():
            size += indexer.size
            staying += indexer.size if indexer.is_idle else int(indexer.size * indexer.current_share)
        self.coordinator.eviction.count_indexes(size, staying)

    def _check_memory(self) -> None:
        """Give up the largest build, if memory is short. The initial sync builds indexes, too."""
        self._count_memory()
        coordinator, indexers = self.coordinator, self.indexers
        building = [
            name for name in indexers if indexers[name].built < 1 or not coordinator.roster.has_served
        ]
        if building and coordinator.eviction.stops_builds:
            name = max(building, key=lambda name: indexers[name].index.size)
            self.given_up[name], self._limit = self.known[name], coordinator.eviction.limit
            coordinator.log("index.given_up", index=quoted(name), bytes=indexers[name].index.size)
            indexers.pop(name).stop(self._too_large(name))
            self._start_indexers()

    def _tick(self) -> None:
        if self.given_up and self._limit != self.coordinator.eviction.limit:
            self.given_up.clear()
            self._start_indexers()
        elif self.indexers:
            self._count_memory()

    def _too_large(self, name: bytes) -> bytes:
        return error(
            f"OOM the index '{quoted(name)}' does not fit into the memory of {self.coordinator.node.name};"
            " raise limits.max_memory, or drop the index without DD, and create a smaller one"
        )

    # Searches

    def parsed(self, definition: Definition, args: list[bytes]) -> Search:
        """Parse a request only once, if this node is its coordinator and a replica. Raises CommandError."""
        if self._parsed is None or self._parsed[0] is not definition or self._parsed[1] != args:
            self._parsed = definition, args, search_of(definition, args)
        return self._parsed[2]

    def _serve(self, asked: AskIndex, answer: Answer) -> None:
        known, indexer = self.known.get(asked.index), self.indexers.get(asked.index)
        if asked.index in self.unusable and self.unusable[asked.index].digest == asked.digest:
            answer(error(self.why_unusable(asked.index)))
        elif known is None or known.digest != asked.digest:
            is_newer = self.shared.newest(INDEX + asked.index) > unpack(asked.stamp)
            answer(error(no_index(asked.index)) if is_newer else None)
        elif asked.index in self.given_up:
            answer(self._too_large(asked.index))
        elif indexer is None or (
            not asked.level and self.leaves_to_others(self.coordinator.table.of_position(asked.first))
        ):
            answer(None)
        else:
            ring_size = self.coordinator.table.ring.partitioner.ring_size
            positions = range(asked.first, asked.last + 1)
            scope = Scope(None if len(positions) == ring_size else positions, _reader(asked.readable))
            if isinstance(asked, SearchIndex):
                self._search(indexer, asked, scope, answer)
            else:
                indexer.describe(scope, answer)

    def _search(self, indexer: Indexer, asked: SearchIndex, scope: Scope, answer: Answer) -> None:
        coordinator = self.coordinator
        try:
            search = self.parsed(indexer.definition, asked.args)
        except CommandError as refusal:  # the coordinator runs a later version
            answer(error(str(refusal)))
            return
        if asked.limit is not None:
            search = evolve(search, offset=0, limit=asked.limit)
        if asked.statistics is not None:
            scope = evolve(scope, statistics=asked.statistics)
        if asked.only is not None:
            slot_of = coordinator.store.slot_of
            scope = evolve(scope, keys=[(slot_of(name_of(0, key)), key) for key in asked.only])
        patience_s = min(search.timeout_ms / 1000, TIMEOUT_MAX_S) or coordinator.deadlines.patience_s
        indexer.submit(Job(search, scope, asked.has_content, coordinator.turn.after(patience_s), answer))


def _reader(patterns: list[bytes] | None) -> Callable[[bytes], bool] | None:
    if patterns is None:
        return None
    globs = [compile_glob(pattern) for pattern in patterns]
    return lambda key: any([glob(key) for glob in globs])
