"""The real `Term` in every order of events: it ends if another node may have been transaction coordinator.

Leases lapse and are renewed at any time. Replicas whose leases have lapsed may accept another primary, once,
and then this node again. The transaction coordinator looks at its term at any time, or not at all.
"""

from collections.abc import Iterator
from itertools import combinations, product
from types import SimpleNamespace
from typing import Any, NamedTuple

import pytest
from attrs import define

from trio_dynomite.coordinator.routing.term import Term

REPLICA_SET = 0


class Replica(NamedTuple):
    """Its view number, and what the transaction coordinator knows of it."""

    view: int = 1
    view_number: int = 1
    link: int = 0
    synced: bool = True
    has_lease: bool = True

    @property
    def agrees(self) -> bool:
        return self.synced and self.has_lease


@define(eq=False)
class Peer:
    replica: Replica
    agreed = (REPLICA_SET,)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.replica, name)

    @property
    def sync(self) -> Peer:
        return self

    @property
    def is_read_whole(self) -> bool:
        return self.replica.synced

    def agrees(self, number: int) -> bool:
        return self.replica.agrees


class State(NamedTuple):
    replicas: tuple[Replica, ...]
    noted: tuple[Any, ...]
    """The fields of the term."""
    view: int = 1
    is_new_term: bool = False
    """Whether the replica set has stopped being ready since the term noted its number."""
    has_changed: bool = False
    was_replaced: bool = False


class Search:
    def __init__(self, racks: int) -> None:
        self.racks, self.majority = racks, racks // 2 + 1
        self.peers = [Peer(Replica()) for _ in range(racks - 1)]
        self.own: Any = SimpleNamespace(view_number=1)
        self.replica_set: Any = SimpleNamespace(
            number=REPLICA_SET,
            succession=SimpleNamespace(term=0),
            copies=self.peers,
            others_needed=self.majority - 1,
            is_primary=True,
        )
        self.replica_set.is_retired = self.replica_set.is_changing = False
        self.term = Term(self.replica_set, self.own)
        self.outlasted = 0

    def run(self) -> None:
        first = State((Replica(),) * len(self.peers), self.noted())
        seen, stack = {first}, [first]
        while stack:
            for state in self.steps(stack.pop()):
                if (state := state if self.is_ready(state) else state._replace(is_new_term=True)) not in seen:
                    seen.add(state)
                    stack.append(state)

    def noted(self) -> tuple[Any, ...]:
        return self.term._view, tuple(self.term._agreements), self.term._has_lapsed

    def is_ready(self, state: State) -> bool:
        return sum([one.agrees for one in state.replicas]) >= self.majority - 1

    def steps(self, state: State) -> Iterator[State]:
        yield from self.looked(state)
        for at, one in enumerate(state.replicas):
            lapsed = one._replace(has_lease=False)
            renewed = one._replace(has_lease=True, synced=one.synced and one.view_number == one.view)
            for new in (lapsed, renewed, one._replace(view_number=one.view, synced=True)):
                yield state._replace(replicas=(*state.replicas[:at], new, *state.replicas[at + 1 :]))
        if not state.has_changed:
            yield from self.changed(state._replace(has_changed=True))

    def changed(self, state: State) -> Iterator[State]:
        """Some replicas accept another primary. One that then restarts has its old view number again."""
        free = [at for at, one in enumerate(state.replicas) if not one.has_lease]
        for count, with_own, restarts in product(range(1, self.racks), (False, True), (False, True)):
            for some in combinations(free, count):
                replicas = list(state.replicas)
                for at in some:
                    one = replicas[at]
                    replicas[at] = one._replace(link=1, synced=False) if restarts else one._replace(view=2)
                yield state._replace(
                    replicas=tuple(replicas),
                    view=state.view + with_own,
                    is_new_term=state.is_new_term or with_own,
                    was_replaced=count + with_own >= self.majority,
                )

    def looked(self, state: State) -> Iterator[State]:
        """Ask the term. If it has ended, so has the search."""
        term, replica_set = self.term, self.replica_set
        for peer, replica in zip(self.peers, state.replicas, strict=True):
            peer.replica = replica
        self.own.view_number, replica_set.is_ready = state.view, self.is_ready(state)
        term._number, replica_set.succession.term = 0, int(state.is_new_term)
        term._view, term._agreements, term._has_lapsed = state.noted
        if term.goes_on():
            assert not (replica_set.is_ready and state.was_replaced), state
            self.outlasted += replica_set.is_ready and state.is_new_term
            yield state._replace(noted=self.noted(), is_new_term=replica_set.succession.term != term._number)


@pytest.mark.parametrize("racks", [3, 4])
def test_coordinator_term_survives_lapsed_leases_unless_another_node_took_over(racks: int) -> None:
    search = Search(racks)
    search.run()
    assert search.outlasted
