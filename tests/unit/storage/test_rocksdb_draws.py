"""Random elements that a RocksDB store draws in advance."""

from trio_dynomite.storage.rocksdb.draws import KEPT_MAX, Draws


def test_prefetched_random_elements_of_all_keys_share_one_limit() -> None:
    draws = Draws[int]()
    for body in range(100):
        for number in range(300):
            draws.keep(b"%d" % body, number)

    assert draws.count <= KEPT_MAX
    assert draws.take(b"0") is None
    assert [draws.take(b"99") for _ in range(301)] == [*reversed(range(300)), None]


def test_prefetched_random_elements_are_dropped_after_elements_are_added() -> None:
    draws = Draws[str]()
    for body in (b"unchanged", b"one more", b"many more") * 2:
        draws.keep(body, "drawn")
    draws.note_added(b"one more", 600)
    for _ in range(100):
        draws.note_added(b"many more", 600)
    assert [draws.take(b"one more"), draws.take(b"many more")] == ["drawn", None]

    draws.drop_outdated()

    assert [draws.take(b"one more"), draws.take(b"unchanged"), draws.count] == [None, "drawn", 1]
