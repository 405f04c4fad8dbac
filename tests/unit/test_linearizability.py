"""The judge of histories: which replies can one order explain?"""

from typing import Any

import pytest

from trio_dynomite.testing.storms.linearizability import Operation, has_order


def write(
    value: int, began_s: float, ended_s: float, connection: int = 0, *, known: bool = True
) -> Operation:
    return Operation(
        connection,
        int(began_s * 10),
        f"write {value}",
        lambda _: (value, "OK"),
        began_s,
        ended_s,
        "OK",
        known,
    )


def read(value: Any, began_s: float, ended_s: float, connection: int = 1) -> Operation:
    return Operation(
        connection, int(began_s * 10), "read", lambda held: (held, held), began_s, ended_s, value, True, False
    )


@pytest.mark.parametrize(
    "history",
    [
        [],
        [write(1, 0, 1), read(1, 2, 3)],
        [write(1, 0, 9), read(None, 1, 2), read(1, 3, 4)],
        [write(1, 0, 9), write(2, 0, 9, 2), read(2, 1, 2), read(1, 3, 4)],
        [write(1, 0, 1, known=False), read(None, 2, 3), read(1, 4, 5)],
        [write(1, 0, 1, known=False), write(2, 0.5, 3, 2), read(2, 4, 5), read(2, 6, 7)],
    ],
)
def test_linearizable_histories_are_accepted(history: list[Operation]) -> None:
    assert has_order(history)


@pytest.mark.parametrize(
    "history",
    [
        [write(1, 0, 1), read(None, 2, 3)],
        [write(1, 0, 9), read(1, 1, 2), read(None, 3, 4)],
        [write(1, 0, 9), write(2, 0, 9, 2), read(2, 1, 2), read(1, 3, 4), read(2, 5, 6)],
        [read(3, 0, 1)],
        # Written by somebody who was told that the outcome is unknown, and then by somebody else.
        [write(1, 0, 1, known=False), write(2, 2, 3, 2), read(1, 4, 5)],
        # One connection's own order, though its requests were under way together.
        [write(1, 1, 9), read(None, 1.5, 9, connection=0)],
    ],
)
def test_non_linearizable_histories_are_rejected(history: list[Operation]) -> None:
    assert not has_order(history)
