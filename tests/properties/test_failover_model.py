"""An exhaustive model of a failover: is every transaction whole or absent, in one serial order?

It has the rules of `coordinator/replication/uncommitted.py`, `tails.py` and `terms.py` on one replica set.
Every transaction reads and writes the same two keys. Any majority may elect any of its members at any time,
and any frame or answer may be late or lost. A replaced primary may go on writing. The ring and lost data are
left out, and the numbers of terms and writes stand for their timestamps. A primary may get a lease, and then
answers reads alone (`leased.py`), also of keys that its uncommitted write lacks. With three racks, a replica
that accepts a frame may answer its client at once (`once/early.py`).

A busy node makes its peers wait longer. Since any step may be late here, that adds no state, unless it
renews a lease.

`MODEL_SIZE=3` searches three transactions instead of two.
"""

import os
from collections import deque
from collections.abc import Iterable, Iterator
from functools import cache, reduce
from itertools import combinations
from operator import or_
from typing import Any, NamedTuple

import pytest
from attrs import frozen

SIZE = int(os.environ.get("MODEL_SIZE", "2"))
GATE, DROP, CATCH_UP, FENCE, ROLL_BACK, TERMS = RULES = (
    "records of an uncommitted write do not leave",
    "a replica drops the frames of a replaced primary",
    "one refusal is enough only from a replica that has copied the new primary",
    "a replica that accepts a late write refuses the current primary",
    "a refused write is rolled back",
    "a node that rolls back learns the terms of the replicas, which may give it the write back",
)
FROM_ALL, COMMITTED, GRANT, BUSY = LEASE_RULES = (
    "a lease comes from all replicas, when they have no unresolved writes",
    "a primary reads a key alone only when its writes of that key are committed",
    "nobody helps another primary before a lease has ended",
    "the message of a busy node renews no lease",
)
NONE = -1
NEVER, VALID, ENDED = range(3)
"""The states of a lease."""
FIRST_KEY = int("01" * 8, 2)


class Write(NamedTuple):
    term: int
    basis: int
    """The parts that it has read."""
    acks: int = 0
    """How many other replicas have accepted it, up to the number that it needs."""
    is_acknowledged: bool = False


class Node(NamedTuple):
    """It names no other node, so the order of the nodes does not matter."""

    parts: int = 0
    """What it stores: a bit for each transaction and key."""
    follows: int = 0
    """The term whose frames it accepts."""
    leads: int = 0
    """The term in which it believes that it is ready as primary."""
    uncommitted: int = NONE
    seen: tuple[float, int] = (0, NONE)
    """The last term that has written, and its last write."""
    copied: int = NONE
    """The last write after which it has copied that write's primary."""
    lease: int = NEVER
    wrote: int = 0
    """A bit for each write that it has made."""
    acked: int = 0
    """A bit for each that it has accepted."""

    def is_author(self, number: int) -> bool:
        return number != NONE and bool(self.wrote >> number & 1)


@cache
def changed(one: Any, **changes: Any) -> Any:
    """Few nodes and writes differ, and the search spends most of its time on changing them."""
    return one._replace(**changes)


class State(NamedTuple):
    nodes: tuple[Node, ...]
    writes: tuple[Write, ...] = ()
    term: int = 0

    def with_node(self, at: int, **changes: Any) -> State:
        nodes = list(self.nodes)
        nodes[at] = changed(nodes[at], **changes)
        return State(tuple(nodes), self.writes, self.term)

    def with_write(self, at: int, **changes: Any) -> State:
        writes = list(self.writes)
        writes[at] = changed(writes[at], **changes)
        return State(self.nodes, tuple(writes), self.term)

    def parts_of(self, group: Iterable[int]) -> int:
        return reduce(or_, [self.nodes[at].parts for at in group])

    def learned(self, at: int, parts: int) -> State:
        return (
            self.with_node(at, parts=self.nodes[at].parts | parts) if parts & ~self.nodes[at].parts else self
        )

    def saw(self, at: int, term: float, number: int) -> State:
        return self.with_node(at, seen=(term, number)) if (term, number) > self.nodes[at].seen else self

    def accepted(self, at: int, number: int) -> State:
        state, acked, acks = self.learned(at, whole(number)), self.nodes[at].acked, self.writes[number].acks
        if acked >> number & 1 or acks == len(self.nodes) // 2:
            return state
        return state.with_node(at, acked=acked | 1 << number).with_write(number, acks=acks + 1)

    def reduced(self) -> State:
        """One state for all that differ only in the order of the nodes, or in what no step reads any more."""
        nodes, writes = self.nodes, self.writes
        unsettled = [node.uncommitted for node in nodes if node.uncommitted != NONE]
        sending = frozenset([node.leads for node in nodes] + [writes[number].term for number in unsettled])
        seen = sum({1 << node.seen[1] for node in nodes if node.seen[1] != NONE})
        counting = sum([1 << number for number in unsettled if writes[number].acks < len(nodes) // 2])
        oldest = min(unsettled, default=len(writes))
        return State(
            tuple(sorted([_reduced(node, sending, seen, counting, oldest) for node in nodes])),
            tuple([one if at in unsettled else changed(one, term=0) for at, one in enumerate(writes)]),
            self.term,
        )


@cache
def _reduced(node: Node, sending: frozenset[int], seen: int, counting: int, oldest: int) -> Node:
    return node._replace(
        follows=node.follows if node.follows in sending else 0,
        copied=node.copied if node.copied > oldest else NONE,
        lease=node.lease if node.leads else NEVER,
        wrote=node.wrote & seen if node.uncommitted == NONE else node.wrote & seen | 1 << node.uncommitted,
        acked=node.acked & counting,
    )


def whole(*numbers: int) -> int:
    return sum([0b11 << 2 * number for number in numbers])


class AnomalyError(Exception):
    """A new primary or a read has what no single server could have."""


@frozen
class Model:
    racks: int
    without: str = ""

    def explore(self, size: int = SIZE) -> int:
        """Return the number of states. Raises AnomalyError, with a shortest way to the anomaly."""
        first = State((Node(),) * self.racks)
        before: dict[State, State | None] = {first: None}
        left = deque([first])
        while left:
            state = left.popleft()
            try:
                following = self.following(state, size)
            except AnomalyError as anomaly:
                raise AnomalyError("\n".join([str(anomaly), *trace(before, state)])) from None
            for one in following:
                if one not in before:
                    before[one] = state
                    left.append(one)
        return len(before)

    def following(self, state: State, size: int) -> set[State]:
        following = {one.reduced() for one in {*self.steps(state, size)} - {state}} - {state}
        if not following and any(node.uncommitted != NONE for node in state.nodes):
            raise AnomalyError("a write stays unsettled")
        return following | {one.reduced() for one in self.chances(state)}

    def steps(self, state: State, size: int) -> Iterator[State]:
        yield from self.elections(state, size)
        for at, node in enumerate(state.nodes):
            if node.uncommitted != NONE:
                yield from self.settling(state, at, node.uncommitted)
            elif node.leads and (number := len(state.writes)) < size:
                written = state._replace(writes=(*state.writes, Write(node.leads, node.parts)))
                yield written.learned(at, whole(number)).with_node(
                    at, uncommitted=number, wrote=node.wrote | 1 << number
                )
            if self.may_send(node):
                yield from self.repairs(state, at)
            if node.lease == VALID and (node.uncommitted == NONE or self.without == COMMITTED):
                check_read(state.writes, node.parts)
            elif node.lease == VALID:
                check_read_beside(state.writes, node.parts, node.uncommitted)
            elif node.leads and node.leads == state.term:
                yield from self.leasing(state, at)

    def chances(self, state: State) -> Iterator[State]:
        """The steps on which no write may depend to be settled."""
        for at, node in enumerate(state.nodes):
            others = [other for other in range(self.racks) if other != at]
            # Without a refusal, as when its storage fails or the ring has changed.
            if node.uncommitted != NONE and all(state.nodes[one].uncommitted == NONE for one in others):
                yield self.rolled_back(state, at, others)
            # The message of a busy node is no grant, so its sender may have helped another primary.
            if node.lease == ENDED and self.without == BUSY:
                yield state.with_node(at, lease=VALID)

    def leasing(self, state: State, primary: int) -> Iterator[State]:
        """The primary reads the others. Frames from before that are not accepted afterwards."""
        others = [at for at in range(self.racks) if at != primary and self.without != FROM_ALL]
        if all(self.may_send(state.nodes[at]) for at in (primary, *others)):
            for at in others:
                state = state.learned(primary, state.nodes[at].parts)
                state = state.with_node(at, follows=state.term, leads=0)
            yield state.with_node(primary, lease=VALID)

    def may_send(self, node: Node) -> bool:
        return node.uncommitted == NONE or self.without == GATE

    def elections(self, state: State, size: int) -> Iterator[State]:
        """A primary reads a majority. After the last term, its result is only checked."""
        sources = [at for at, node in enumerate(state.nodes) if self.may_send(node)]
        for group in combinations(sources, self.racks // 2 + 1):
            check(state.writes, parts := state.parts_of(group))
            if state.term == size:
                continue
            elected = state._replace(term=state.term + 1)
            for at in () if self.without == GRANT else range(self.racks):
                if state.nodes[at].lease == VALID:
                    elected = elected.with_node(at, lease=ENDED)
            for at in group:
                elected = elected.with_node(at, follows=elected.term, leads=0, lease=NEVER)
            for at in group:
                yield elected.with_node(at, parts=parts, leads=elected.term)

    def repairs(self, state: State, source: int) -> Iterator[State]:
        """Hints and read repair send single keys; a replica copies everything of a primary that writes."""
        own = state.nodes[source]
        for at, node in enumerate(state.nodes):
            if at != source:
                yield state.learned(at, own.parts & FIRST_KEY)
                if own.is_author(node.seen[1]):
                    yield state.with_node(
                        at, parts=node.parts | own.parts, copied=max(node.copied, node.seen[1])
                    )

    def settling(self, state: State, author: int, number: int) -> Iterator[State]:
        write, own = state.writes[number], state.nodes[author]
        others = [at for at in range(self.racks) if at != author]
        if write.acks == self.racks // 2:
            committed = state.with_node(author, uncommitted=NONE).with_write(number, is_acknowledged=True)
            if own.leads:
                yield committed.saw(author, write.term, number).with_node(author, copied=number)
            else:
                yield committed.saw(author, state.term + 0.5, number)
        for at in others:
            if state.nodes[at].follows == write.term:
                accepted = state.accepted(at, number).saw(at, write.term, number)
                yield accepted
                if self.racks == 3:
                    yield accepted.with_write(number, is_acknowledged=True)
            elif self.without == DROP:
                yield state.learned(at, whole(number))
        yield from self.asking(state.with_node(author, leads=0), author, number, others)

    def asking(self, state: State, author: int, number: int, others: list[int]) -> Iterator[State]:
        """The author offers its unresolved write to the other replicas."""
        term, own, refusing = state.writes[number].term, state.nodes[author], []
        for at in others:
            node = state.nodes[at]
            if node.uncommitted != NONE and own.copied <= node.uncommitted:
                continue
            if node.seen[0] <= term or own.is_author(node.seen[1]):
                accepted = state.accepted(at, number).saw(at, state.term + 0.5, number)
                # Its own write is older than one that the author has committed.
                if node.uncommitted != NONE:
                    accepted = self.replaced(accepted, at, [author])
                yield accepted if self.without == FENCE else accepted.with_node(at, follows=0)
                continue
            if node.uncommitted != NONE:
                continue
            refusing.append(at)
            if node.copied > number or self.without == CATCH_UP:
                yield self.rolled_back(state, author, [at])
        if refusing and all(state.nodes[at].uncommitted == NONE for at in others):
            yield self.rolled_back(state, author, others)

    def rolled_back(self, state: State, author: int, sources: list[int]) -> State:
        for at in () if self.without == TERMS else sources:
            state = state.saw(author, *state.nodes[at].seen)
        return self.replaced(state, author, sources)

    def replaced(self, state: State, author: int, sources: list[int]) -> State:
        kept = state.nodes[author].parts if self.without == ROLL_BACK else 0
        return state.with_node(author, uncommitted=NONE, leads=0, parts=kept | state.parts_of(sources))


def trace(before: dict[State, State | None], last: State | None) -> list[str]:
    return [] if last is None else [*trace(before, before[last]), str(last)]


@cache
def check(writes: tuple[Write, ...], parts: int) -> None:
    numbers = [number for number in range(len(writes)) if parts & whole(number)]
    numbers.sort(key=lambda number: writes[number].basis.bit_count())
    if parts != whole(*numbers):
        raise AnomalyError("a transaction is half done")
    if any(write.is_acknowledged and number not in numbers for number, write in enumerate(writes)):
        raise AnomalyError("a settled transaction is lost")
    if any(writes[number].basis != whole(*numbers[:at]) for at, number in enumerate(numbers)):
        raise AnomalyError("the transactions have no serial order")


def check_read(writes: tuple[Write, ...], parts: int) -> None:
    check(writes, parts)
    if any(parts & whole(number) and not write.acks for number, write in enumerate(writes)):
        raise AnomalyError("a read shows a write that can be lost")


def check_read_beside(writes: tuple[Write, ...], parts: int, uncommitted: int) -> None:
    """A key that only the other transactions have written shows these, whatever becomes of that one."""
    others = (*writes[:uncommitted], Write(0, 0), *writes[uncommitted + 1 :])
    check_read(others, parts & ~whole(uncommitted))


def test_three_racks_keep_transactions_whole_and_in_order() -> None:
    states = Model(3).explore()
    print(f"{states} states")
    assert states > 1000


@pytest.mark.parametrize("rule", RULES + LEASE_RULES)
def test_the_failover_model_finds_an_anomaly_without_any_one_rule(rule: str) -> None:
    with pytest.raises(AnomalyError):
        Model(3, without=rule).explore(3 if rule == CATCH_UP else 2)


def test_five_racks_can_keep_a_write_on_a_minority() -> None:
    """So they need the rules of `test_minority_model.py`, and key locks for transactions."""
    with pytest.raises(AnomalyError):
        Model(5).explore(2)
