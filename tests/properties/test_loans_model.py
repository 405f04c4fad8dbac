"""An exhaustive model of loans: is every transaction whole, in one order with all reads and single writes?

It has the rules of `coordinator/loans/`: two transactions append to lists on different replica sets, and a
single command appends to the first. Every record is a register in which the later timestamp wins. A write is
either acknowledged by a majority, or its primary is replaced: then each of its records may appear at any
later time, or never. So the model needs no guard, and holds for any number of racks. The other faults: the
borrower is replaced, and goes on calling; a call is delayed for any time. Keys are borrowed and returned any
number of times. Majorities, leases and the order of timestamps are taken for granted; `test_term_model.py`
checks that a borrower knows when it may have been replaced.

`MODEL_SIZE=3` searches two lists with faults; the default is two lists without, and one with two.
"""

import os
from collections import deque
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from attrs import frozen

LENT, CONFIRM, COMMIT, MERGED, LATER, MARKER, OLD_BORROW, OLD_RETURN, REWRITE, WHOLE, TERM = RULES = (
    "no command runs on a lent key",
    "a read at the borrower waits for a write of the journal",
    "effects leave after their commit",
    "a key is borrowed or returned only after its effects",
    "a loan ends in a later write than the effects",
    "a new borrower writes the journal",
    "a borrowing with a lower ticket is ignored",
    "a return with a lower ticket is ignored",
    "each borrowing writes the loan",
    "the first patch of an inherited value is sent whole",
    "a borrower drops its copies if another may have come between",
)
Items = tuple[int, ...]
"""A list: the numbers of transactions, and 0 for the single command."""
Version = tuple[int, Items]
Ticket = tuple[int, int]


class Effect(NamedTuple):
    transaction: int
    key: int
    parent: int | None
    """The timestamp that it builds on; None: it has the whole value."""
    version: Version


class Lender(NamedTuple):
    """A key, as its primary and a majority have it."""

    version: Version = (0, ())
    loan: Ticket | None = None
    clock: int = 0
    inherited: int = -1
    """Versions up to this timestamp were written by earlier primaries."""
    late_versions: frozenset[Version] = frozenset()
    late_loans: tuple[Ticket | None, ...] = ()


class Borrower(NamedTuple):
    epoch: int
    is_open: bool
    calls: tuple[int, ...]
    copies: tuple[tuple[int | None, Items] | None, ...]
    """For each key, the parent of the next effect and the list."""
    effects: tuple[Effect, ...] = ()


class State(NamedTuple):
    lenders: tuple[Lender, ...]
    borrowers: tuple[Borrower, ...]
    """The current one, and perhaps a former one."""
    seen: tuple[Items, ...]
    """The longest lists that a client may have seen."""
    faults: int
    journal: tuple[Effect, ...] = ()
    late_journal: tuple[Effect, ...] = ()
    late_calls: frozenset[tuple[str, int, Any]] = frozenset()
    committed: frozenset[int] = frozenset({0})
    transactions: int = 0
    has_appended: bool = False

    def lender(self, key: int, **changes: Any) -> "State":
        return self._replace(lenders=put(self.lenders, key, self.lenders[key]._replace(**changes)))

    def borrower(self, at: int, **changes: Any) -> "State":
        return self._replace(borrowers=put(self.borrowers, at, self.borrowers[at]._replace(**changes)))

    def read(self, key: int, items: Items) -> "State":
        if items[: len(self.seen[key])] != self.seen[key] or not self.committed.issuperset(items):
            raise AnomalyError(f"{items} is read after {self.seen[key]}: {self}")
        return self._replace(seen=put(self.seen, key, items))

    def commit(self, effects: tuple[Effect, ...]) -> "State":
        new = [one for one in effects if one.transaction not in self.committed]
        state = self._replace(committed=self.committed | {one.transaction for one in new})
        for one in new:
            state = state.read(one.key, one.version[1])
        return state


class AnomalyError(Exception):
    pass


def put(items: tuple[Any, ...], at: int, item: Any) -> tuple[Any, ...]:
    return (*items[:at], item, *items[at + 1 :])


def renumbered(state: State) -> State:
    """Only the order of tickets matters. This keeps the number of states finite."""
    for key, lender in enumerate(state.lenders):
        late = {call for call in state.late_calls if call[1] == key and call[0] != "apply"}
        own = [(one.epoch, one.calls[key]) for one in state.borrowers]
        used = {one for one in (lender.loan, *lender.late_loans, *own, *[call[2] for call in late]) if one}
        new: dict[Any, Any] = {a: (a[0], sum([b[0] == a[0] and b < a for b in used])) for a in used}
        if any([old != ticket for old, ticket in new.items()]):
            state = state.lender(
                key, loan=new.get(lender.loan), late_loans=tuple(map(new.get, lender.late_loans))
            )
            for at, ticket in enumerate(own):
                state = state.borrower(at, calls=put(state.borrowers[at].calls, key, new[ticket][1]))
            calls = {(name, key, new[ticket]) for name, _, ticket in late}
            state = state._replace(late_calls=state.late_calls - late | calls)
    return state


@frozen
class Model:
    keys: int
    faults: int
    without: str = ""

    def explore(self) -> int:
        """Return the number of states. From each of them, all loans can be returned."""
        none = Borrower(1, True, (0,) * self.keys, (None,) * self.keys)
        first = State((Lender(),) * self.keys, (none,), ((),) * self.keys, self.faults)
        sources: dict[State, list[State]] = {first: []}
        queue = deque([first])
        while queue:
            state = queue.popleft()
            for following in map(renumbered, map(self.observed, self.steps(state))):
                if following not in sources:
                    queue.append(following)
                sources.setdefault(following, []).append(state)
        calm = [
            one for one in sources if not (one.borrowers[0].effects or any([x.loan for x in one.lenders]))
        ]
        count = len(sources)
        while calm:
            calm += sources.pop(calm.pop(), ())
        assert not sources
        return count

    def observed(self, state: State) -> State:
        """Let clients read whatever they can."""
        for key, lender in enumerate(state.lenders):
            if lender.loan is None or self.without == LENT:
                state = state.read(key, lender.version[1])
            for borrower in state.borrowers[: 2 if self.without == CONFIRM else 1]:
                if (copy := borrower.copies[key]) is not None:
                    state = state.read(key, copy[1])
        return state

    def steps(self, state: State) -> Iterator[State]:
        yield from self.of_journal(state)
        for at, borrower in enumerate(state.borrowers):
            for key in range(self.keys if borrower.is_open else 0):
                yield from self.calls(state, at, key)
        for call in state.late_calls:
            yield from [
                one for one, _ in self.served(state._replace(late_calls=state.late_calls - {call}), *call)
            ]
        for key, lender in enumerate(state.lenders):
            for version in lender.late_versions:
                yield next(self.written(state, key, version))[0]
            for at, loan in enumerate(lender.late_loans):
                yield state.lender(key, loan=loan, late_loans=lender.late_loans[at + 1 :])
        if not state.has_appended and (lender := state.lenders[0]).loan is None:
            appended = state._replace(has_appended=True).lender(0, clock=lender.clock + 1)
            yield from [
                one for one, _ in self.written(appended, 0, (lender.clock + 1, (*lender.version[1], 0)))
            ]

    def of_journal(self, state: State) -> Iterator[State]:
        borrower = state.borrowers[0]
        if not borrower.is_open:
            opened = state.commit(state.journal).borrower(0, is_open=True, effects=state.journal)
            yield opened if self.without == MARKER else opened._replace(late_journal=())
        elif all(borrower.copies) and state.transactions < 2:
            number, clocks = state.transactions + 1, [lender.clock + 1 for lender in state.lenders]
            new = tuple(
                Effect(number, key, copy[0], (clocks[key], (*copy[1], number)))
                for key, copy in enumerate(borrower.copies)
                if copy
            )
            effects = borrower.effects + new
            ran = state._replace(transactions=number).borrower(
                0, copies=tuple(one.version for one in new), effects=effects
            )
            for key, clock in enumerate(clocks):
                ran = ran.lender(key, clock=clock)
            yield ran.commit(new)._replace(journal=effects, late_journal=())
            yield from self.replaced(ran._replace(late_journal=effects))
        yield from self.replaced(state)
        if self.without == TERM:
            yield state._replace(borrowers=state.borrowers[::-1])
        if state.late_journal:
            yield state._replace(journal=state.late_journal, late_journal=())

    def replaced(self, state: State) -> Iterator[State]:
        if state.faults:
            old, *older = state.borrowers
            new = Borrower(old.epoch + 1, False, (0,) * self.keys, (None,) * self.keys)
            yield state._replace(
                borrowers=(new, old) if old.is_open else (new, *older), faults=state.faults - 1
            )

    def calls(self, state: State, at: int, key: int) -> Iterator[State]:
        borrower = state.borrowers[at]
        effects = tuple(one for one in borrower.effects if one.key == key)
        dropped = state.borrower(at, copies=put(borrower.copies, key, None))
        if effects and (
            self.without == COMMIT or all([one.transaction in state.committed for one in effects])
        ):
            rest = tuple(one for one in borrower.effects if one.key != key)
            for sent, answer in self.sent(dropped if self.without == LATER else state, "apply", key, effects):
                yield sent.borrower(at, effects=rest) if answer else sent
        if effects and self.without != MERGED:
            return
        ticket = (borrower.epoch, borrower.calls[key] + 1)
        calling = dropped.borrower(at, calls=put(borrower.calls, key, ticket[1]))
        for sent, copy in self.sent(calling, "borrow", key, ticket):
            yield sent.borrower(at, copies=put(borrower.copies, key, copy))
        if not effects:
            yield from [sent for sent, _ in self.sent(calling, "return", key, ticket)]

    def sent(self, state: State, *call: Any) -> Iterator[tuple[State, Any]]:
        """The states after a call, each with its answer, or None."""
        yield from self.served(state, *call)
        if state.faults:
            yield state._replace(late_calls=state.late_calls | {call}, faults=state.faults - 1), None

    def served(self, state: State, name: str, key: int, argument: Any) -> Iterator[tuple[State, Any]]:
        lender = state.lenders[key]
        stamp, items = version = lender.version
        if name == "apply":
            for one in argument:
                if version[0] < one.version[0] and one.parent in (None, version[0]):
                    version = one.version
            yield from self.written(state, key, version, (None,) if self.without == LATER else ())
        elif (
            lender.loan
            and lender.loan > argument
            and self.without != (OLD_BORROW, OLD_RETURN)[name == "return"]
        ):
            yield state, None
        elif name == "return":
            yield from self.written(state, key, loans=(None,))
        else:
            is_whole = stamp <= lender.inherited and self.without != WHOLE
            loans = () if lender.loan and self.without == REWRITE else (argument,)
            for written, is_safe in self.written(state, key, loans=loans):
                yield written, (None if is_whole else stamp, items) if is_safe else None

    def written(
        self, state: State, key: int, version: Version | None = None, loans: tuple[Ticket | None, ...] = ()
    ) -> Iterator[tuple[State, bool]]:
        """The states after a write of a lender, and whether it was acknowledged."""
        lender, safe = state.lenders[key], state
        versions = {version} - {None, lender.version}
        if versions and version:
            later = frozenset(one for one in lender.late_versions if one[0] > version[0])
            safe = safe.lender(key, version=version, late_versions=later)
        yield safe.lender(key, loan=loans[0], late_loans=()) if loans else safe, True
        if state.faults and (versions or loans):
            late = {"late_versions": lender.late_versions | versions, "late_loans": lender.late_loans + loans}
            yield state._replace(faults=state.faults - 1).lender(key, inherited=lender.clock, **late), False


@pytest.mark.parametrize(
    ("keys", "faults"), [(2, 1), (2, 2)] if os.environ.get("MODEL_SIZE") == "3" else [(2, 0), (1, 2)]
)
def test_cross_shard_transactions_are_atomic_and_ordered_in_the_model(keys: int, faults: int) -> None:
    states = Model(keys, faults).explore()
    print(f"{states} states")
    assert states > 100


@pytest.mark.parametrize("rule", RULES)
def test_transaction_model_finds_an_anomaly_without_any_one_rule(rule: str) -> None:
    with pytest.raises(AnomalyError):
        Model(1, 2, without=rule).explore()
