"""A model of five racks: does a write of unknown outcome ever wipe an acknowledged one?

It has the rules of `coordinator/replication/unconfirmed.py`, `tails.py` and `verdicts.py` for one key. Any
majority may elect any of its members at any time, and each primary writes once. Any frame or offer may be
late or lost, and one node may lose its data. The answers of a majority arrive together. The ring, `DC_ONE`
and copies that are kept for lack of a verdict are left out.

It has 244,000 states, of which a usual run searches the first. `MODEL_STATES=0` searches all.
"""

import os
from collections import deque
from collections.abc import Iterator
from itertools import combinations
from typing import Any, NamedTuple

import pytest
from attrs import frozen

STATES = int(os.environ.get("MODEL_STATES", "10000"))
RACKS, MAJORITY, SIZE, NONE = 5, 3, 2, -1
HOLD_FRAMES, HOLD_OFFERS, FENCE, RUNS, SOURCES = RULES = (
    "a replica keeps a frame to itself until it is confirmed",
    "a replica keeps an offer to itself until a majority has it",
    "a replica that accepts an offer refuses the current primary",
    "a later run of the author supersedes its writes",
    "a copy is rolled back only with the records of replicas that have all committed writes",
)


class Node(NamedTuple):
    """Nodes have no names, so that states which differ only in their order are one.

    Sets of writes are bits, and a write's number is also that of its term."""

    has: int = 0
    held: int = NONE
    """The write that keeps its record from leaving."""
    follows: int = NONE
    """The term whose frames it accepts, or in which it still waits for acknowledgements."""
    wrote: int = 0
    wrote_in_this_run: int = 0
    received: int = NONE
    seen: tuple[float, ...] = (NONE,) * SIZE
    """For each write, the term in which it was accepted; later than its own if it was kept late."""

    @property
    def is_waiting(self) -> bool:
        """Whether it is a primary that waits for acknowledgements."""
        return self.follows != NONE and bool(self.wrote >> self.follows & 1)


class Write(NamedTuple):
    basis: int
    """What it has read."""
    acks: int = 0
    is_acknowledged: bool = False
    released: int = 0
    """The records of its primary when that could first be copied after the write, and a bit that it could."""


class State(NamedTuple):
    nodes: tuple[Node, ...] = (Node(),) * RACKS
    writes: tuple[Write, ...] = ()
    has_lost_data: bool = False

    def with_node(self, at: int, **changes: Any) -> State:
        nodes = (*self.nodes[:at], self.nodes[at]._replace(**changes), *self.nodes[at + 1 :])
        return self._replace(nodes=nodes)

    def with_write(self, at: int, **changes: Any) -> State:
        writes = (*self.writes[:at], self.writes[at]._replace(**changes), *self.writes[at + 1 :])
        return self._replace(writes=writes)

    def saw(self, at: int, number: int, term: float) -> State:
        if term < 1:  # it supersedes nothing
            return self
        seen, term = self.nodes[at].seen, number if number == SIZE - 1 else term
        return self.with_node(at, seen=(*seen[:number], max(seen[number], term), *seen[number + 1 :]))

    def normal(self) -> State:
        """Return the state without what makes no difference."""
        waiting = {node.follows for node in self.nodes if node.is_waiting}
        writes = [one if at in waiting else one._replace(acks=0) for at, one in enumerate(self.writes)]
        for at, one in enumerate(writes):
            (author,) = [node for node in self.nodes if node.wrote >> at & 1]
            if at and author.held == NONE and not one.released:
                writes[at] = one._replace(released=author.has | 1 << SIZE)
        return State(tuple(sorted(self.nodes)), tuple(writes), self.has_lost_data and len(writes) < SIZE)

    def records_of(self, places: tuple[int, ...]) -> int:
        records = 0
        for at in places:
            records |= self.nodes[at].has
        return records

    def copied_after(self, at: int, number: int) -> int | None:
        """Return a node's records if it can have copied the primary of a later write."""
        node = self.nodes[at]
        for later, write in list(enumerate(self.writes))[number + 1 :]:
            if write.released and node.seen[later] != NONE:
                return node.has | write.released & (1 << SIZE) - 1
        return None

    @property
    def sources(self) -> list[int]:
        """The nodes that send their records."""
        return [at for at, node in enumerate(self.nodes) if node.held == NONE]


class AnomalyError(Exception):
    """An acknowledged write is lost or wiped."""


@frozen
class Model:
    without: str = ""

    def explore(self) -> int:
        """Return the number of states. Raises AnomalyError."""
        seen, left = {State()}, deque([State()])
        while left and not 0 < STATES < len(seen):
            check(state := left.popleft())
            following = {one.normal() for one in self.steps(state)} - seen
            left += following
            seen |= following
        return len(seen)

    def steps(self, state: State) -> Iterator[State]:
        if len(state.writes) < SIZE:
            yield from self.elections(state)
        elif not any([one.is_acknowledged for one in state.writes] + [one.is_waiting for one in state.nodes]):
            return  # nothing can be lost any more
        for at, node in enumerate(state.nodes):
            if at and node == state.nodes[at - 1]:
                continue
            if node.follows != NONE:
                yield from self.following(state, at, node.follows)
            if node.held != NONE:
                yield from self.with_tails(state.with_node(at, follows=NONE), at, node.held)
            if not state.has_lost_data and 0 < len(state.writes) < SIZE:
                yield from self.restarts(state, at)

    def elections(self, state: State) -> Iterator[State]:
        number = len(state.writes)
        for group in combinations(state.sources, MAJORITY):
            elected = state._replace(writes=(*state.writes, Write(basis := state.records_of(group))))
            for at in group if number else range(RACKS):
                elected = elected.with_node(at, follows=number)
            for at in group:
                node, bit = state.nodes[at], 1 << number
                own = {"wrote": node.wrote | bit, "wrote_in_this_run": node.wrote_in_this_run | bit}
                yield elected.with_node(at, has=basis | bit, held=number, received=number, **own)

    def following(self, state: State, at: int, number: int) -> Iterator[State]:
        node, write = state.nodes[at], state.writes[number]
        if node.is_waiting:
            if write.acks == MAJORITY - 1:
                committed = state.with_write(number, is_acknowledged=True).saw(at, number, number)
                yield committed.with_node(at, held=NONE, follows=NONE)
        else:
            held = NONE if self.without == HOLD_FRAMES else number
            acked = state.with_write(number, acks=min(write.acks + 1, MAJORITY - 1)).saw(at, number, number)
            has = node.has | write.basis | 1 << number
            yield acked.with_node(at, has=has, held=held, follows=NONE, received=number)

    def restarts(self, state: State, at: int) -> Iterator[State]:
        """An empty node hears the terms of the others, and counts again when it has read a majority."""
        others = [node for other, node in enumerate(state.nodes) if other != at]
        if any(node.is_waiting for node in others):
            return  # that takes longer than a primary waits for acknowledgements
        empty = Node(
            wrote=state.nodes[at].wrote, seen=tuple(map(max, *[node.seen for node in others], strict=True))
        )
        for group in combinations([other for other in state.sources if other != at], MAJORITY):
            restarted = state.with_node(at, **empty._replace(has=state.records_of(group))._asdict())
            yield restarted._replace(has_lost_data=True)

    def is_superseded(self, state: State, at: int, number: int) -> bool:
        (author,) = [node for node in state.nodes if node.wrote >> number & 1]
        own = author.wrote
        if self.without != RUNS:
            this_run = author.wrote_in_this_run
            own = this_run if this_run >> number & 1 else own & ~this_run
        return any(term > number and not own >> other & 1 for other, term in enumerate(state.nodes[at].seen))

    def with_tails(self, state: State, at: int, number: int) -> Iterator[State]:
        nodes, is_own = state.nodes, bool(state.nodes[at].wrote_in_this_run >> number & 1)
        others = [other for other in range(RACKS) if other != at]
        willing = [other for other in others if not self.is_superseded(state, other, number)]
        if not is_own and sum(nodes[other].received == number for other in willing) >= MAJORITY - 1:
            yield state.with_node(at, held=NONE)
        if any(nodes[other].wrote_in_this_run & nodes[other].has & 1 << number for other in state.sources):
            yield state.with_node(at, held=NONE)  # confirmed
        takers = [other for other in willing if self.takes(state, at, other, number)]
        for other in takers:
            yield self.offered(state, at, other, number)
        for first, second in combinations(takers, MAJORITY - 1):
            kept = self.offered(self.offered(state, at, first, number), at, second, number)
            yield (kept.saw(at, number, len(state.writes) - 0.5) if is_own else kept).with_node(at, held=NONE)
        fetched = {state.copied_after(other, number) for other in state.sources} - {None}
        if is_own and len(willing) < len(others):
            fetched.update(map(state.records_of, combinations(state.sources, RACKS - 1)))
        if len(willing) < len(others):
            needed = 1 if self.without == SOURCES and not is_own else MAJORITY
            fetched.update(map(state.records_of, combinations(state.sources, needed)))
        for records in fetched:
            yield state.with_node(at, has=records, held=NONE, received=NONE)

    def takes(self, state: State, source: int, at: int, number: int) -> bool:
        """Whether a node's own uncommitted tail, if it has one, lets it accept an offer."""
        node = state.nodes[at]
        is_own = node.held != NONE and node.wrote_in_this_run >> node.held & 1
        if node.is_waiting:
            return False
        return (node.held in (NONE, number) and not is_own) or state.copied_after(
            source, node.held
        ) is not None

    def offered(self, state: State, source: int, at: int, number: int) -> State:
        node, offer = state.nodes[at], state.nodes[source]
        has, held = (
            (node.has, node.held)
            if node.held in (NONE, number)
            else (state.copied_after(source, node.held), NONE)
        )
        if node.received != number and self.without != HOLD_OFFERS:
            held = number
        follows = node.follows if self.without == FENCE else NONE
        accepted = state.with_node(at, has=has | offer.has, held=held, follows=follows, received=number)
        is_late = offer.wrote_in_this_run >> number & 1
        return accepted.saw(at, number, len(state.writes) - 0.5) if is_late else accepted


def check(state: State) -> None:
    for number, write in enumerate(state.writes):
        if not write.is_acknowledged:
            continue
        for group in combinations(state.sources, MAJORITY):
            if not state.records_of(group) >> number & 1:
                raise AnomalyError(f"a new primary would lack write {number}: {state}")
        if state.records_of(tuple(state.sources)) & ~write.basis & (1 << number) - 1:
            raise AnomalyError(f"an older write comes back over write {number}: {state}")


@pytest.mark.ends_within(1200)
def test_five_racks_lose_no_acknowledged_write() -> None:
    states = Model().explore()
    print(f"{states} states")
    assert states > 1000


@pytest.mark.parametrize("rule", RULES)
def test_minority_write_model_finds_an_anomaly_without_any_one_rule(rule: str) -> None:
    with pytest.raises(AnomalyError):
        Model(without=rule).explore()
