"""Hints: each missed key once, oldest first, bounded, and flushes before everything."""

import tracemalloc

from hypothesis import given
from hypothesis import strategies as st

from tests.unit.cluster.hints.log_subject import effects, flush, queue
from trio_dynomite.cluster.hints.queue import HintBudget, HintQueue
from trio_dynomite.data.effect import CELLS, EXPIRE, GONE, PUT, TALLY
from trio_dynomite.native.effects import Effects

ENTRY = 100 + 1


def test_each_key_is_kept_once_however_often_it_was_written() -> None:
    hints = queue()
    hints.append(1, effects(b"a", b"b", b"a"))
    hints.append(2, effects(b"b", kind=EXPIRE))

    assert len(hints) == 2
    assert hints.used == hints.budget.used == 2 * ENTRY


def test_hints_are_taken_oldest_first_and_removed_when_acknowledged() -> None:
    hints = queue()
    hints.append(1, effects(b"c", b"a", b"b"))

    assert hints.take(2) == [b"c", b"a"]
    assert hints.take(2) == [], "one delivery at a time"
    assert len(hints) == 3, "nobody has acknowledged them"
    hints.acknowledged()
    assert hints.take(2) == [b"b"]
    hints.acknowledged()
    assert hints.take(2) == []
    assert hints.delivered == 3
    assert (len(hints), hints.used, hints.budget.used) == (0, 0, 0)


def test_a_batch_of_hints_is_limited_by_weight_but_never_empty() -> None:
    hints = queue()
    hints.append(1, effects(b"a", b"b", b"c", b"d"))
    weights = {b"a": 5, b"b": 6, b"c": 90, b"d": 1}

    for expected in ([b"a", b"b"], [b"c"], [b"d"]):
        assert hints.take(4, 10, weights.__getitem__) == expected
        hints.acknowledged()


def test_a_key_missed_again_after_it_was_taken_is_kept_again() -> None:
    hints = queue()
    hints.append(1, effects(b"a"))
    hints.take(1)
    hints.append(1, effects(b"a"))
    hints.acknowledged()

    assert hints.take(10) == [b"a"]


def test_returned_hints_go_first_and_are_kept_once() -> None:
    hints = queue()
    hints.append(1, effects(b"a", b"b", b"c", b"d") + flush(5))
    assert hints.take_flushes() == [(1, flush(5))]
    hints.take(2)
    hints.give_back()
    hints.append(1, effects(b"b", b"a"))
    assert hints.take(1) == [b"a"]
    hints.give_back()

    assert len(hints) == 5
    assert hints.take_flushes() == [(1, flush(5))]
    assert hints.take(9) == [b"a", b"b"]
    hints.acknowledged()
    assert hints.take(9) == [b"c", b"d"]
    hints.acknowledged()
    assert (len(hints), hints.delivered) == (0, 4)


def test_peer_down_for_too_long_gets_no_more_hints() -> None:
    hints = queue(budget=HintBudget(10_000, window_ms=1000, now_ms=5000))
    hints.left()
    hints.append(1, effects(b"a", b"b") + flush(5))
    hints.budget.now_ms = 6000
    assert hints.expire() == 0
    assert hints.age_s == 1
    hints.budget.now_ms = 6001
    assert hints.expire() == 2
    hints.append(1, effects(b"c") + flush(6))

    assert (len(hints), hints.used, hints.budget.used) == (0, 0, 0)
    assert (hints.expired, hints.is_incomplete) == (3, True)
    hints.returned()
    hints.append(1, effects(b"c"))
    assert hints.take(9) == [b"c"]


def test_age_is_that_of_the_oldest_unacknowledged_key() -> None:
    hints = queue()
    for second, key in enumerate([b"a", b"b", b"c"]):
        hints.budget.now_ms = second * 1000
        hints.append(1, effects(key))
    hints.budget.now_ms = 10_000
    assert hints.age_s == 10
    hints.take(2)
    assert hints.age_s == 10
    hints.acknowledged()
    assert hints.age_s == 8


def test_hints_without_room_are_refused_and_counted() -> None:
    hints = queue(bytes_max=2 * ENTRY)
    hints.append(1, effects(b"a", b"b", b"c", b"d", b"a"))

    assert len(hints) == 2
    assert hints.refused == 2
    assert hints.is_incomplete
    hints.take(1)
    hints.acknowledged()
    hints.append(1, effects(b"c"))
    assert hints.take(10) == [b"b", b"c"]


def test_all_queues_share_one_budget() -> None:
    budget = HintBudget(3 * ENTRY)
    one, other = queue(budget=budget), queue(budget=budget)
    one.append(1, effects(b"a", b"b"))
    other.append(1, effects(b"a", b"b"))

    assert (len(one), len(other), other.refused) == (2, 1, 1)
    one.clear()
    other.append(1, effects(b"c"))
    assert len(other) == 2


def test_flush_hints_are_delivered_unchanged() -> None:
    hints = queue()
    hints.append(7, flush(5, 16128, 16383) + effects(b"a"))
    hints.append(8, flush(6))

    assert len(hints) == 3
    assert hints.take_flushes() == [(7, flush(5, 16128, 16383)), (8, flush(6))]
    assert hints.take_flushes() == []
    assert hints.take(9) == [b"a"]
    hints.acknowledged()
    assert len(hints) == 0


@given(
    st.lists(
        st.one_of(
            st.tuples(st.integers(0, 1), st.lists(st.binary(max_size=3), max_size=4)),
            st.tuples(st.integers(0, 1), st.integers(0, 5)),
            st.tuples(st.integers(0, 1), st.sampled_from(["acknowledged", "give_back", "clear"])),
        )
    )
)
def test_hint_budget_always_equals_the_bytes_in_the_queues(
    events: list[tuple[int, list[bytes] | int | str]],
) -> None:
    budget = HintBudget(600)
    queues = [HintQueue(budget, 450), HintQueue(budget, 450)]
    for at, event in events:
        hints = queues[at]
        if isinstance(event, str):
            getattr(hints, event)()
        elif isinstance(event, int):
            assert len(hints.take(event)) <= event
        else:
            hints.append(1, effects(*event))
        assert budget.used == sum(hints.used for hints in queues) <= 600
        for hints in queues:
            keys = [*hints._taken, *hints._first, *hints._keys]
            assert hints.used == sum(len(key) + 100 for key in keys) <= 450
            assert hints._next - hints.first == len(keys) == len(hints)


def test_hints_keep_only_missed_elements_of_a_large_collection() -> None:
    hints = queue(budget=HintBudget(100_000, is_large=lambda key: key == b"large"))
    for key in (b"large", b"small"):
        hints.append(
            1, [CELLS, 3, key, 1, ["hash", b"f", b"v", b"g", b"v"], 0, GONE, 3, key, 2, ["hash", b"h"], 0]
        )
    hints.append(1, [TALLY, 3, b"large", 3, ["hash", b"n", b"", b"", 1, 1], 0])
    assert hints.take(9) == [b"large", b"small"]
    assert hints.part_of(b"large") == {b"f", b"g", b"h", b"n"}
    assert hints.part_of(b"small") is None
    hints.append(1, [CELLS, 3, b"large", 4, ["hash", b"late", b"v"], 0])
    hints.acknowledged()
    assert b"late" in (hints.part_of(b"large") or ())
    hints.take(9)
    hints.acknowledged()
    assert hints.part_of(b"large") is None


def test_a_large_collection_is_sent_whole_if_many_elements_were_missed() -> None:
    hints = queue(budget=HintBudget(100_000, is_large=lambda key: True))
    hints.append(1, [CELLS, 3, b"k", 1, ["set", b"a"], 0, EXPIRE, 3, b"k", 2, None, 5])
    hints.append(1, [CELLS, 3, b"k", 3, ["set", b"b"], 0])
    assert hints.part_of(b"k") is None
    hints.append(1, [CELLS, 3, b"m", 1, ["set", *[b"%d" % number for number in range(5000)]], 0])
    assert hints.part_of(b"m") is None


def test_hints_leave_no_second_copy_of_the_values_in_a_batch() -> None:
    batch = Effects()
    batch.extend([PUT, 0, b"a", 1, bytes(1 << 20), 0])
    tracemalloc.start()
    try:
        queue().append(1, batch)
        kept, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert kept < 1 << 19
    assert list(batch) == [PUT, 0, b"a", 1, bytes(1 << 20), 0]
