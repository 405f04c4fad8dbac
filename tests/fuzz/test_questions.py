"""Whatever a DIGEST frame asks, the core answers as Python does, or both take it for a mistake."""

from collections.abc import Callable
from functools import cache
from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.data.effect import PUT
from trio_dynomite.protocol.frames import MISTAKES
from trio_dynomite.storage.memory import MemoryStore, NativeStore
from trio_dynomite.storage.store import Store
from trio_dynomite.topology import partitioner

KNOWN = [b"", b"a", b"{a}b", b"k" * 300]
KEYS = st.sampled_from(KNOWN) | st.binary(max_size=40)
NONSENSE = st.none() | st.integers() | st.floats() | st.text(min_size=1) | st.lists(KEYS, min_size=1)
QUESTIONS = st.lists(KEYS | st.lists(KEYS, max_size=4) | NONSENSE | st.lists(KEYS | NONSENSE), max_size=4)


@cache
def stores() -> tuple[Store, Store]:
    slot_of = partitioner.make("slots", "").slot
    both = NativeStore(slot_of), MemoryStore(slot_of)
    for store in both:
        for clock, key in enumerate(KNOWN, 1):
            store.apply(1, [PUT, slot_of(key), key, clock, b"value", 0])
    return both


def outcome(ask: Callable[[list[Any]], list[Any]], questions: list[Any]) -> list[Any] | None:
    try:
        return ask(questions)
    except MISTAKES:
        return None


@given(QUESTIONS)
def test_core_answers_any_questions_as_python_does(questions: list[Any]) -> None:
    native, python = stores()
    digests, missing = outcome(python.digests_of, questions), outcome(native.missing_among, questions)

    assert outcome(native.digests_of, questions) == digests
    if digests is not None:
        assert missing == [key for key in python.missing_among(questions) if key not in KNOWN]
