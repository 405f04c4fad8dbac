"""A step runs exactly if one of its signs holds, with and without the core."""

from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest
from attrs import define
from hypothesis import given
from hypothesis import strategies as st

from trio_dynomite.native.steps import Step, filled, in_order, present, reached, told

VALUES = st.sampled_from([None, False, True, 0, 7, [], [0], {}, {0: 0}, set(), {0}, b"", b"x"])
NUMBERS = st.integers(-2, 2) | st.floats(-2, 2)


@define
class Slots:
    first: Any = None
    second: Any = None


@given(kind=st.sampled_from([Slots, SimpleNamespace]), first=VALUES, second=VALUES, is_told=st.booleans())
def test_step_runs_once_if_any_sign_holds(kind: Any, first: object, second: object, is_told: bool) -> None:
    owner, ran = kind(first=None, second=None), list[int]()
    signs = [filled(owner, "first second"), present(owner, "first"), [], told(lambda: is_told)]
    take = in_order(*[(partial(ran.append, at), its) for at, its in enumerate(signs)])
    owner.first, owner.second = first, second

    take()

    assert ran == [at for at, runs in enumerate([first or second, first is not None, True, is_told]) if runs]


@given(number=NUMBERS, limit=st.none() | NUMBERS)
def test_number_reaches_its_limit(number: float, limit: float | None) -> None:
    owner, ran = Slots(), list[bool]()
    take = in_order((partial(ran.append, True), reached(owner, "first", owner, "second")))
    owner.first, owner.second = number, limit

    take()

    assert bool(ran) is (limit is None or number >= limit)


def test_step_sees_the_work_of_earlier_steps_only() -> None:
    owner, ran = Slots(), list[str]()
    early: Step = partial(ran.append, "early"), filled(owner, "first")
    late: Step = partial(ran.append, "late"), filled(owner, "first")

    in_order(early, (partial(setattr, owner, "first", [1]), []), late)()

    assert ran == ["late"]


def test_field_without_a_value_raises_and_ends_the_steps() -> None:
    owner, ran = Slots(), list[bool]()
    take = in_order((lambda: None, filled(owner, "first")), (partial(ran.append, True), []))
    del owner.first

    with pytest.raises(AttributeError):
        take()

    assert not ran
