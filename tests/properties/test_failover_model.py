"""An exhaustive model of a failover: is every transaction whole or absent, in one serial order?

It has the rules of `coordinator/replication/uncommitted.py`, `tails.py` and `terms.py` on one replica set.
Every transaction reads and writes the same two keys. Any majority may elect any of its members at any time,
and any frame or answer may be late or lost. A replaced primary may go on writing. The ring and lost data are
left out, and the numbers of terms and writes stand for their timestamps. A primary may get a lease, and then
answers reads alone (`leased.py`).

`MODEL_SIZE=3` searches three transactions instead of two.
"""

import os
from collections import deque
from collections.abc import Iterator
from itertools import combinations
from typing import Any, NamedTuple

import pytest
from attrs import frozen

SIZE = int(os.environ.get("MODEL_SIZE", "2"))
GATE, DROP, CATCH_UP, FENCE, ROLL_BACK = RULES = (
    "records of an uncommitted write do not leave",
    "a replica drops the frames of a replaced primary",
    "one refusal is enough only from a replica that has copied the new primary",
    "a replica that accepts a late write refuses the current primary",
    "a refused write is rolled back",
)
FROM_ALL, COMMITTED, GRANT = LEASE_RULES = (
    "a lease comes from all replicas, when they have no writes in doubt",
    "a primary reads alone only when its writes are committed",
    "nobody helps another primary before a lease has ended",
)
Parts = frozenset[tuple[int, int]]
"""What a node stores: (transaction, key)."""


class Write(NamedTuple):
    term: int
    basis: Parts
    """What it has read."""
    holders: frozenset[int] = frozenset()
    """The other replicas that have accepted it."""
    is_acknowledged: bool = False


class Node(NamedTuple):
    parts: Parts = frozenset()
    follows: int = 0
    """The term whose frames it accepts."""
    leads: int = 0
    """The term in which it believes that it is ready as primary."""
    uncommitted: int | None = None
    seen: tuple[float, int, int] = (0, 0, -1)
    """The last term that has written, its primary, and its last write."""
    copied: int = -1
    """The last write after which it has copied that write's primary."""
    has_lease: bool = False


class State(NamedTuple):
    nodes: tuple[Node, ...]
    writes: tuple[Write, ...] = ()
    term: int = 0

    def with_node(self, at: int, **changes: Any) -> "State":
        return self._replace(
            nodes=(*self.nodes[:at], self.nodes[at]._replace(**changes), *self.nodes[at + 1 :])
        )

    def with_write(self, at: int, **changes: Any) -> "State":
        changed = self.writes[at]._replace(**changes)
        return self._replace(writes=(*self.writes[:at], changed, *self.writes[at + 1 :]))

    def learned(self, at: int, parts: Parts) -> "State":
        return self.with_node(at, parts=self.nodes[at].parts | parts)

    def saw(self, at: int, term: float, primary: int, number: int) -> "State":
        return self.with_node(at, seen=max(self.nodes[at].seen, (term, primary, number)))

    def accepted(self, at: int, number: int) -> "State":
        return self.learned(at, whole(number)).with_write(number, holders=self.writes[number].holders | {at})


def whole(*numbers: int) -> Parts:
    return frozenset((number, key) for number in numbers for key in (0, 1))


class AnomalyError(Exception):
    """A new primary or a read has what no single server could have."""


@frozen
class Model:
    racks: int
    without: str = ""

    def explore(self, size: int = SIZE) -> int:
        """Return the number of states. Raises AnomalyError."""
        first = State((Node(),) * self.racks)
        seen, left = {first}, deque([first])
        while left:
            state = left.popleft()
            following = {*self.steps(state, size)} - {state}
            if not following and any(node.uncommitted is not None for node in state.nodes):
                raise AnomalyError(f"a write stays unsettled: {state}")
            left += following - seen
            seen |= following
        return len(seen)

    def steps(self, state: State, size: int) -> Iterator[State]:
        yield from self.elections(state, size)
        for at, node in enumerate(state.nodes):
            if node.uncommitted is not None:
                yield from self.settling(state, at, node.uncommitted)
            elif node.leads and len(state.writes) < size:
                written = state._replace(writes=(*state.writes, Write(node.leads, node.parts)))
                yield written.learned(at, whole(len(state.writes))).with_node(
                    at, uncommitted=len(state.writes)
                )
            if self.may_send(node):
                yield from self.repairs(state, at)
            if node.leads and node.has_lease and (node.uncommitted is None or self.without == COMMITTED):
                check_read(state, node.parts)
            elif node.leads and node.leads == state.term:
                yield from self.leasing(state, at)

    def leasing(self, state: State, primary: int) -> Iterator[State]:
        """The primary reads the others. Frames from before that are not accepted afterwards."""
        others = [at for at in range(self.racks) if at != primary and self.without != FROM_ALL]
        if all(self.may_send(state.nodes[at]) for at in (primary, *others)):
            for at in others:
                state = state.learned(primary, state.nodes[at].parts)
                state = state.with_node(at, follows=state.term, leads=0)
            yield state.with_node(primary, has_lease=True)

    def may_send(self, node: Node) -> bool:
        return node.uncommitted is None or self.without == GATE

    def elections(self, state: State, size: int) -> Iterator[State]:
        """A primary reads a majority. After the last term, its result is only checked."""
        for group in combinations(range(self.racks), self.racks // 2 + 1):
            if not all(self.may_send(state.nodes[at]) for at in group):
                continue
            parts: Parts = frozenset().union(*[state.nodes[at].parts for at in group])
            check(state, parts)
            elected = state._replace(term=state.term + 1)
            for at in group if self.without == GRANT else range(self.racks):
                elected = elected.with_node(at, has_lease=False)
            for at in group:
                elected = elected.with_node(at, follows=elected.term, leads=0)
            for at in group if state.term < size else ():
                if state.term or (at == 0 and group[-1] == len(group) - 1):  # the first one is any
                    yield elected.with_node(at, parts=parts, leads=elected.term)

    def repairs(self, state: State, source: int) -> Iterator[State]:
        """Hints and read repair send single keys; a replica copies everything of a primary that writes."""
        parts = state.nodes[source].parts
        for at, node in enumerate(state.nodes):
            yield state.learned(at, frozenset(part for part in parts if part[1] == 0))
            if node.seen[1] == source != at:
                yield state.learned(at, parts).with_node(at, copied=max(node.copied, node.seen[2]))

    def settling(self, state: State, author: int, number: int) -> Iterator[State]:
        write, own = state.writes[number], state.nodes[author]
        others = [at for at in range(self.racks) if at != author]
        if len(write.holders) >= self.racks // 2:
            committed = state.with_node(author, uncommitted=None).with_write(number, is_acknowledged=True)
            if own.leads:
                yield committed.saw(author, write.term, author, number).with_node(author, copied=number)
            else:
                yield committed.saw(author, state.term + 0.5, author, number)
        for at in others:
            if state.nodes[at].follows == write.term:
                yield state.accepted(at, number).saw(at, write.term, author, number)
            elif self.without == DROP:
                yield state.learned(at, whole(number))
        yield from self.asking(state.with_node(author, leads=0), author, number, others)

    def asking(self, state: State, author: int, number: int, others: list[int]) -> Iterator[State]:
        """The author is in doubt, and offers its write to the other replicas."""
        term, refusing = state.writes[number].term, []
        for at in others:
            node = state.nodes[at]
            if node.uncommitted is not None and state.nodes[author].copied <= node.uncommitted:
                continue
            if node.seen[0] <= term or node.seen[1] == author:
                accepted = state.accepted(at, number).saw(at, state.term + 0.5, author, number)
                # Its own write is older than one that the author has committed.
                if node.uncommitted is not None:
                    accepted = self.rolled_back(accepted, at, [author]).with_node(at, leads=0)
                yield accepted if self.without == FENCE else accepted.with_node(at, follows=0)
                continue
            if node.uncommitted is not None:
                continue
            refusing.append(at)
            if node.copied > number or self.without == CATCH_UP:
                yield self.rolled_back(state, author, [at])
        if refusing and all(state.nodes[at].uncommitted is None for at in others):
            yield self.rolled_back(state, author, others)

    def rolled_back(self, state: State, author: int, sources: list[int]) -> State:
        kept = state.nodes[author].parts if self.without == ROLL_BACK else frozenset()
        return state.with_node(
            author, uncommitted=None, parts=kept.union(*[state.nodes[at].parts for at in sources])
        )


def check(state: State, parts: Parts) -> None:
    numbers = sorted({number for number, _ in parts}, key=lambda number: len(state.writes[number].basis))
    if parts != whole(*numbers):
        raise AnomalyError(f"a transaction is half done: {state}")
    if any(write.is_acknowledged and number not in numbers for number, write in enumerate(state.writes)):
        raise AnomalyError(f"a settled transaction is lost: {state}")
    if any(state.writes[number].basis != whole(*numbers[:at]) for at, number in enumerate(numbers)):
        raise AnomalyError(f"the transactions have no serial order: {state}")


def check_read(state: State, parts: Parts) -> None:
    check(state, parts)
    if not all(state.writes[number].holders for number, _ in parts):
        raise AnomalyError(f"a read shows a write that can be lost: {state}")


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
