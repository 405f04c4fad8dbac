"""The checker of list appends accepts serial histories, and names each kind of anomaly."""

import pytest

from trio_dynomite.testing.replies import Result
from trio_dynomite.testing.storms.serializability import Transaction, anomaly

A, B = b"a", b"b"


def done(value: bytes, appends: list[bytes], began: int, ended: int, **reads: list[bytes]) -> Transaction:
    seen = {key.encode(): values for key, values in reads.items()}
    return Transaction(value, appends, began, ended, Result.DONE, seen)


def test_concurrent_and_unknown_transactions_may_have_any_order() -> None:
    history = [
        Transaction(b"late", [A, B], 1, 2),
        Transaction(b"never", [A, B], 3),
        done(b"x", [A], 4, 7, b=[b"y"]),
        done(b"y", [B], 5, 6, a=[]),
    ]
    assert anomaly(history, {A: [b"x", b"late"], B: [b"y", b"late"]}) is None


@pytest.mark.parametrize(
    ("history", "a", "b", "words"),
    [
        ([Transaction(b"x", [A, B], 1)], [b"x"], [], "is unknown, and is in [b'a']"),
        ([done(b"x", [A], 1, 2)], [], [], "is done, and is in []"),
        ([done(b"x", [A], 1, 2)], [b"x", b"x"], [], "is done, and is in [b'a', b'a']"),
        ([Transaction(b"x", [A], 1, 2, Result.UNDONE)], [b"x"], [], "is undone"),
        ([Transaction(b"x", [A], 1), done(b"r", [], 2, 3, a=[b"x"])], [], [], "has read"),
        ([done(b"x", [A, B], 1, 3), done(b"y", [A, B], 2, 4)], [b"x", b"y"], [b"y", b"x"], "no serial order"),
        ([done(b"x", [A], 1, 3, b=[]), done(b"y", [B], 2, 4, a=[])], [b"x"], [b"y"], "no serial order"),
        ([done(b"x", [A], 1, 2), done(b"r", [], 3, 4, a=[])], [b"x"], [], "no serial order"),
    ],
    ids=["torn", "lost", "twice", "refused", "aborted read", "write cycle", "write skew", "stale read"],
)
def test_serializability_checker_names_each_kind_of_anomaly(
    history: list[Transaction], a: list[bytes], b: list[bytes], words: str
) -> None:
    assert words in (anomaly(history, {A: a, B: b}) or "")
