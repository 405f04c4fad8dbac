"""Draws that were made ahead."""

from trio_dynomite.storage.rocksdb.draws import KEPT_MAX, Draws


def test_unused_draws_of_all_bodies_have_one_limit() -> None:
    draws = Draws[int]()
    for body in range(100):
        for number in range(300):
            draws.keep(b"%d" % body, 600, number)

    assert draws.count <= KEPT_MAX
    assert draws.take(b"0", 600) is None
    assert [draws.take(b"99", 600) for _ in range(301)] == [*reversed(range(300)), None]


def test_draws_for_another_size_are_dropped() -> None:
    draws = Draws[str]()
    draws.keep(b"set", 600, "first")
    draws.keep(b"set", 600, "second")

    assert [draws.take(b"set", 601), draws.take(b"set", 5000), draws.count] == ["second", None, 0]
