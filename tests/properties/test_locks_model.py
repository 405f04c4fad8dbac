"""An exhaustive model of locks: is every transaction whole, in one order with all reads and single writes?

It has the rules of `coordinator/locks/`: two transactions append to lists on different replica sets, and a
single command appends to the first. Every record is a register in which the later timestamp wins. A write is
either acknowledged by a majority, or its primary is replaced: then each of its records may appear at any
later time, or never. So the model needs no quorum frame, and holds for any number of racks. The other faults:
the transaction coordinator is replaced, and goes on calling; a call is delayed for any time. Keys are locked
and unlocked any number of times. Majorities, leases and the order of timestamps are taken for granted;
`test_term_model.py` checks that a transaction coordinator knows when it may have been replaced.

`MODEL_SIZE=3` searches two lists with faults; the default is two lists without, and one with two.
"""

import os
from collections import deque
from collections.abc import Iterator
from typing import Any, NamedTuple

import pytest
from attrs import frozen

LOCKED, CONFIRM, COMMIT, MERGED, LATER, MARKER, OLD_LOCK_KEYS, OLD_RETURN, REWRITE, WHOLE, TERM = RULES = (
    "no command runs on a locked key",
    "a read at the transaction coordinator waits for a write of the commit log",
    "effects leave after their commit",
    "a key is locked or unlocked only after its effects",
    "a lock ends in a later write than the effects",
    "a new transaction coordinator writes the commit log",
    "a request for a lock with a lower fencing token is ignored",
    "an unlock with a lower fencing token is ignored",
    "each request for a lock writes it",
    "the first patch of an inherited value is sent whole",
    "a transaction coordinator drops its copies if another may have come between",
)
Items = tuple[int, ...]
"""A list: the numbers of transactions, and 0 for the single command."""
Version = tuple[int, Items]
FencingToken = tuple[int, int]


class Effect(NamedTuple):
    transaction: int
    key: int
    parent: int | None
    """The timestamp that it builds on; None: it has the whole value."""
    version: Version


class Participant(NamedTuple):
    """A key, as its primary and a majority have it."""

    version: Version = (0, ())
    lock: FencingToken | None = None
    clock: int = 0
    inherited: int = -1
    """Versions up to this timestamp were written by earlier primaries."""
    late_versions: frozenset[Version] = frozenset()
    late_locks: tuple[FencingToken | None, ...] = ()


class TxnCoordinator(NamedTuple):
    epoch: int
    is_open: bool
    calls: tuple[int, ...]
    copies: tuple[tuple[int | None, Items] | None, ...]
    """For each key, the parent of the next effect and the list."""
    effects: tuple[Effect, ...] = ()


class State(NamedTuple):
    participants: tuple[Participant, ...]
    txn_coordinators: tuple[TxnCoordinator, ...]
    """The current one, and perhaps a former one."""
    seen: tuple[Items, ...]
    """The longest lists that a client may have seen."""
    faults: int
    commit_log: tuple[Effect, ...] = ()
    late_commit_log: tuple[Effect, ...] = ()
    late_calls: frozenset[tuple[str, int, Any]] = frozenset()
    committed: frozenset[int] = frozenset({0})
    transactions: int = 0
    has_appended: bool = False

    def participant(self, key: int, **changes: Any) -> State:
        return self._replace(
            participants=put(self.participants, key, self.participants[key]._replace(**changes))
        )

    def txn_coordinator(self, at: int, **changes: Any) -> State:
        return self._replace(
            txn_coordinators=put(self.txn_coordinators, at, self.txn_coordinators[at]._replace(**changes))
        )

    def read(self, key: int, items: Items) -> State:
        if items[: len(self.seen[key])] != self.seen[key] or not self.committed.issuperset(items):
            raise AnomalyError(f"{items} is read after {self.seen[key]}: {self}")
        return self._replace(seen=put(self.seen, key, items))

    def commit(self, effects: tuple[Effect, ...]) -> State:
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
    """Only the order of fencing tokens matters. This keeps the number of states finite."""
    for key, participant in enumerate(state.participants):
        late = {call for call in state.late_calls if call[1] == key and call[0] != "apply"}
        own = [(one.epoch, one.calls[key]) for one in state.txn_coordinators]
        used = {
            one
            for one in (participant.lock, *participant.late_locks, *own, *[call[2] for call in late])
            if one
        }
        new: dict[Any, Any] = {a: (a[0], sum([b[0] == a[0] and b < a for b in used])) for a in used}
        if any([old != fencing_token for old, fencing_token in new.items()]):
            state = state.participant(
                key, lock=new.get(participant.lock), late_locks=tuple(map(new.get, participant.late_locks))
            )
            for at, fencing_token in enumerate(own):
                state = state.txn_coordinator(
                    at, calls=put(state.txn_coordinators[at].calls, key, new[fencing_token][1])
                )
            calls = {(name, key, new[fencing_token]) for name, _, fencing_token in late}
            state = state._replace(late_calls=state.late_calls - late | calls)
    return state


@frozen
class Model:
    keys: int
    faults: int
    without: str = ""

    def explore(self) -> int:
        """Return the number of states. From each of them, all locks can be released."""
        none = TxnCoordinator(1, True, (0,) * self.keys, (None,) * self.keys)
        first = State((Participant(),) * self.keys, (none,), ((),) * self.keys, self.faults)
        sources: dict[State, list[State]] = {first: []}
        queue = deque([first])
        while queue:
            state = queue.popleft()
            for following in map(renumbered, map(self.observed, self.steps(state))):
                if following not in sources:
                    queue.append(following)
                sources.setdefault(following, []).append(state)
        calm = [
            one
            for one in sources
            if not (one.txn_coordinators[0].effects or any([x.lock for x in one.participants]))
        ]
        count = len(sources)
        while calm:
            calm += sources.pop(calm.pop(), ())
        assert not sources
        return count

    def observed(self, state: State) -> State:
        """Let clients read whatever they can."""
        for key, participant in enumerate(state.participants):
            if participant.lock is None or self.without == LOCKED:
                state = state.read(key, participant.version[1])
            for txn_coordinator in state.txn_coordinators[: 2 if self.without == CONFIRM else 1]:
                if (copy := txn_coordinator.copies[key]) is not None:
                    state = state.read(key, copy[1])
        return state

    def steps(self, state: State) -> Iterator[State]:
        yield from self.of_commit_log(state)
        for at, txn_coordinator in enumerate(state.txn_coordinators):
            for key in range(self.keys if txn_coordinator.is_open else 0):
                yield from self.calls(state, at, key)
        for call in state.late_calls:
            yield from [
                one for one, _ in self.served(state._replace(late_calls=state.late_calls - {call}), *call)
            ]
        for key, participant in enumerate(state.participants):
            for version in participant.late_versions:
                yield next(self.written(state, key, version))[0]
            for at, lock in enumerate(participant.late_locks):
                yield state.participant(key, lock=lock, late_locks=participant.late_locks[at + 1 :])
        if not state.has_appended and (participant := state.participants[0]).lock is None:
            appended = state._replace(has_appended=True).participant(0, clock=participant.clock + 1)
            yield from [
                one
                for one, _ in self.written(appended, 0, (participant.clock + 1, (*participant.version[1], 0)))
            ]

    def of_commit_log(self, state: State) -> Iterator[State]:
        txn_coordinator = state.txn_coordinators[0]
        if not txn_coordinator.is_open:
            opened = state.commit(state.commit_log).txn_coordinator(0, is_open=True, effects=state.commit_log)
            yield opened if self.without == MARKER else opened._replace(late_commit_log=())
        elif all(txn_coordinator.copies) and state.transactions < 2:
            number = state.transactions + 1
            clocks = [participant.clock + 1 for participant in state.participants]
            new = tuple(
                Effect(number, key, copy[0], (clocks[key], (*copy[1], number)))
                for key, copy in enumerate(txn_coordinator.copies)
                if copy
            )
            effects = txn_coordinator.effects + new
            ran = state._replace(transactions=number).txn_coordinator(
                0, copies=tuple(one.version for one in new), effects=effects
            )
            for key, clock in enumerate(clocks):
                ran = ran.participant(key, clock=clock)
            yield ran.commit(new)._replace(commit_log=effects, late_commit_log=())
            yield from self.replaced(ran._replace(late_commit_log=effects))
        yield from self.replaced(state)
        if self.without == TERM:
            yield state._replace(txn_coordinators=state.txn_coordinators[::-1])
        if state.late_commit_log:
            yield state._replace(commit_log=state.late_commit_log, late_commit_log=())

    def replaced(self, state: State) -> Iterator[State]:
        if state.faults:
            old, *older = state.txn_coordinators
            new = TxnCoordinator(old.epoch + 1, False, (0,) * self.keys, (None,) * self.keys)
            yield state._replace(
                txn_coordinators=(new, old) if old.is_open else (new, *older), faults=state.faults - 1
            )

    def calls(self, state: State, at: int, key: int) -> Iterator[State]:
        txn_coordinator = state.txn_coordinators[at]
        effects = tuple(one for one in txn_coordinator.effects if one.key == key)
        dropped = state.txn_coordinator(at, copies=put(txn_coordinator.copies, key, None))
        if effects and (
            self.without == COMMIT or all([one.transaction in state.committed for one in effects])
        ):
            rest = tuple(one for one in txn_coordinator.effects if one.key != key)
            for sent, answer in self.sent(dropped if self.without == LATER else state, "apply", key, effects):
                yield sent.txn_coordinator(at, effects=rest) if answer else sent
        if effects and self.without != MERGED:
            return
        fencing_token = (txn_coordinator.epoch, txn_coordinator.calls[key] + 1)
        calling = dropped.txn_coordinator(at, calls=put(txn_coordinator.calls, key, fencing_token[1]))
        for sent, copy in self.sent(calling, "lock", key, fencing_token):
            yield sent.txn_coordinator(at, copies=put(txn_coordinator.copies, key, copy))
        if not effects:
            yield from [sent for sent, _ in self.sent(calling, "return", key, fencing_token)]

    def sent(self, state: State, *call: Any) -> Iterator[tuple[State, Any]]:
        """The states after a call, each with its answer, or None."""
        yield from self.served(state, *call)
        if state.faults:
            yield state._replace(late_calls=state.late_calls | {call}, faults=state.faults - 1), None

    def served(self, state: State, name: str, key: int, argument: Any) -> Iterator[tuple[State, Any]]:
        participant = state.participants[key]
        stamp, items = version = participant.version
        if name == "apply":
            for one in argument:
                if version[0] < one.version[0] and one.parent in (None, version[0]):
                    version = one.version
            yield from self.written(state, key, version, (None,) if self.without == LATER else ())
        elif (
            participant.lock
            and participant.lock > argument
            and self.without != (OLD_LOCK_KEYS, OLD_RETURN)[name == "return"]
        ):
            yield state, None
        elif name == "return":
            yield from self.written(state, key, locks=(None,))
        else:
            is_whole = stamp <= participant.inherited and self.without != WHOLE
            locks = () if participant.lock and self.without == REWRITE else (argument,)
            for written, is_safe in self.written(state, key, locks=locks):
                yield written, (None if is_whole else stamp, items) if is_safe else None

    def written(
        self,
        state: State,
        key: int,
        version: Version | None = None,
        locks: tuple[FencingToken | None, ...] = (),
    ) -> Iterator[tuple[State, bool]]:
        """The states after a write of a participant, and whether it was acknowledged."""
        participant, safe = state.participants[key], state
        versions = {version} - {None, participant.version}
        if versions and version:
            later = frozenset(one for one in participant.late_versions if one[0] > version[0])
            safe = safe.participant(key, version=version, late_versions=later)
        yield safe.participant(key, lock=locks[0], late_locks=()) if locks else safe, True
        if state.faults and (versions or locks):
            late = {
                "late_versions": participant.late_versions | versions,
                "late_locks": participant.late_locks + locks,
            }
            yield (
                state._replace(faults=state.faults - 1).participant(key, inherited=participant.clock, **late),
                False,
            )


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
