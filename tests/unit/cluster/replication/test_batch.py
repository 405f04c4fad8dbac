"""A batch of writes notifies each waiter once, as soon as its outcome is known."""

import random

import pytest
from attrs import define, field
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.cluster.replication.batch import Batch


@define(eq=False)
class Caller:
    replies: list[bytes] = field(factory=list)

    def done(self, reply: bytes) -> None:
        self.replies.append(reply)


def sent_to(replicas: int, *needs: int) -> tuple[Batch, list[Caller]]:
    """A batch on its way to so many replicas, and who waits for so many acknowledgements."""
    batch, callers = Batch(outstanding=replicas), [Caller() for _ in needs]
    batch.waiting = [(need, caller, b"+%d\r\n" % need) for need, caller in zip(needs, callers, strict=True)]
    return batch, callers


def test_each_write_is_sent_with_the_acknowledgement_that_it_needs() -> None:
    batch, (one, two) = sent_to(2, 1, 2)
    batch.acked()
    assert (one.replies, two.replies) == ([b"+1\r\n"], [])
    batch.acked()

    assert (one.replies, two.replies) == ([b"+1\r\n"], [b"+2\r\n"])


def test_a_lost_replica_fails_only_writes_that_cannot_reach_their_level() -> None:
    batch, (one, two) = sent_to(2, 1, 2)
    batch.lost()

    assert one.replies == []
    assert [reply[:8] for reply in two.replies] == [b"-UNKNOWN"]
    batch.acked()
    assert one.replies == [b"+1\r\n"]


def test_error_of_a_failed_write_counts_the_primary_as_an_acknowledgement() -> None:
    batch, (two,) = sent_to(2, 2)
    batch.acked()
    batch.lost()

    assert b"2 of 3 replicas acknowledged" in two.replies[0]


def test_deadline_fails_waiting_writes_and_late_acks_are_ignored() -> None:
    batch, (one, two) = sent_to(2, 1, 2)
    batch.acked()
    batch.expire()
    batch.acked()
    batch.expire()

    assert one.replies == [b"+1\r\n"]
    assert [reply[:8] for reply in two.replies] == [b"-UNKNOWN"]


@pytest.mark.parametrize(
    ("outcomes", "complete"), [("aa", True), ("al", False), ("la", False), ("ll", False)]
)
def test_batch_is_done_once_after_its_last_outcome(outcomes: str, complete: bool) -> None:
    told: list[bool] = []
    batch = Batch(outstanding=2, on_done=told.append)
    for number, outcome in enumerate(outcomes):
        assert told == [], f"done after {number} of 2"
        batch.acked() if outcome == "a" else batch.lost()

    assert told == [complete]


@given(st.lists(st.integers(1, 4), max_size=5), st.text("al", min_size=4, max_size=4), st.randoms())
def test_every_waiter_is_notified_exactly_once(needs: list[int], outcomes: str, rng: random.Random) -> None:
    batch, callers = sent_to(4, *needs)
    for outcome in outcomes:
        batch.acked() if outcome == "a" else batch.lost()
    if rng.random() < 0.5:
        batch.expire()

    acks = outcomes.count("a")
    for need, caller in zip(needs, callers, strict=True):
        assert len(caller.replies) == 1
        assert (caller.replies[0] == b"+%d\r\n" % need) == (acks >= need)
