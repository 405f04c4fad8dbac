"""Draws that were made ahead."""

from trio_dynomite.storage.rocksdb.draws import KEPT_MAX, Draws


def test_unused_draws_of_all_bodies_have_one_limit() -> None:
    draws = Draws[int]()
    for body in range(100):
        for number in range(300):
            draws.keep(b"%d" % body, number)

    assert draws.count <= KEPT_MAX
    assert draws.take(b"0") is None
    assert [draws.take(b"99") for _ in range(301)] == [*reversed(range(300)), None]
