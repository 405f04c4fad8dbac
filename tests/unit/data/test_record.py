"""Records: what readers see of them, and how two that differ are joined."""

import pytest

from trio_dynomite.data.record import (
    ABSENT,
    DIGEST_MASK,
    Record,
    client_flags,
    digest,
    is_from_nothing,
    is_live,
    merge_cells,
    merge_counts,
    newest,
    shell,
    text,
    total,
    version,
)

OLD, NEW = 5 << 48 | 1, 6 << 48 | 2
NOW = 10_000


@pytest.mark.parametrize(
    ("record", "live"),
    [
        (ABSENT, False),
        ((OLD, b"", 0, 0, None), True),
        ((OLD, None, 0, 0, None), False),
        ((OLD, b"v", OLD, NOW + 1, None), True),
        ((OLD, b"v", OLD, NOW, None), False),
        ((OLD, b"v", NEW, 0, None), True),
    ],
    ids=["absent", "empty string", "deleted", "expires next", "expires now", "persisted"],
)
def test_record_is_live_only_with_an_unexpired_value(record: Record, live: bool) -> None:
    assert is_live(record, NOW) is live


def test_merge_takes_the_newer_write_with_its_ttl() -> None:
    old: Record = (OLD, b"old", OLD, NOW + 5, None)
    new: Record = (NEW, b"new", 0, 0, None)

    assert merge_cells(old, new) == new


def test_merge_prefers_a_delete_to_an_older_ttl_change() -> None:
    moved: Record = (OLD, b"v", OLD + 1, NOW + 5, None)
    deleted: Record = (NEW, None, 0, 0, None)

    assert merge_cells(moved, deleted) == deleted


def test_merge_keeps_a_newer_ttl_on_an_older_value() -> None:
    written: Record = (OLD, b"v", 0, 0, None)

    assert merge_cells(written, (OLD, b"v", NEW, NOW + 5, None)) == (OLD, b"v", NEW, NOW + 5, None)


def test_merge_restores_a_value_that_only_one_replica_has_expired() -> None:
    """One replica noticed the expiry, another not yet: they know the same, and neither forgets."""
    record: Record = (OLD, b"v", OLD, NOW, None)

    assert merge_cells(shell(record), record) == merge_cells(record, shell(record)) == record
    assert digest(shell(record)) == digest(record)


def test_a_counted_record_is_the_sum_of_all_origins() -> None:
    record: Record = (OLD, b"10", 0, 0, ((1, 1, 5), (2, 7, -3)))

    assert total(record) == 12
    assert text(record) == b"12"


def test_counter_merge_takes_the_later_total_of_each_node_even_if_smaller() -> None:
    assert merge_counts(((1, 1, 50),), ((1, 2, 3), (2, 1, 1))) == ((1, 2, 3), (2, 1, 1))


def test_merge_of_a_newer_write_discards_older_increments() -> None:
    counted: Record = (OLD, b"1", 0, 0, ((1, 3, 3),))

    assert merge_cells(counted, (NEW, b"0", 0, 0, None)) == (NEW, b"0", 0, 0, None)


def test_merge_adds_the_increments_of_both_replicas() -> None:
    here: Record = (OLD, b"1", 0, 0, ((1, 1, 1),))
    there: Record = (OLD, b"1", 0, 0, ((2, 1, 2),))

    assert text(merge_cells(here, there)) == b"4"


def test_newest_timestamp_of_a_record_includes_its_ttl_change() -> None:
    assert newest((OLD, b"v", NEW, 0, None)) == NEW
    assert newest((NEW, b"v", 0, 0, None)) == NEW


def test_records_with_different_timestamps_or_increments_have_different_digests() -> None:
    records: list[Record] = [
        ABSENT,
        (OLD, b"v", 0, 0, None),
        (NEW, b"v", 0, 0, None),
        (OLD, b"v", NEW, 0, None),
        (OLD, b"v", OLD, 9, None),
        (OLD, b"1", 0, 0, ((1, 1, 1),)),
        (OLD, b"1", 0, 0, ((1, 2, 2),)),
        (OLD, b"1", 0, 0, ((2, 1, 1),)),
        (OLD, b"1", 0, 0, ((1, 1, 1), (2, 1, 1))),
    ]

    assert len({digest(record) & DIGEST_MASK for record in records}) == len(records)


def test_client_flags_are_not_taken_for_increments() -> None:
    marked_only: Record = (OLD, b"v", 0, 0, ((0, 1, 9),))
    counted: Record = (OLD, b"5", 0, 0, ((0, 1, 9), (NEW, 2, 3)))

    assert (text(marked_only), client_flags(marked_only), total(counted), text(counted)) == (b"v", 9, 8, b"8")
    assert not is_from_nothing((OLD, b"", 0, 0, ((0, 1, 9),)))
    assert is_from_nothing((OLD, b"", 0, 0, ((0, 1, 9), (NEW, 2, 3))))
    assert (client_flags((OLD, b"v", 0, 0, None)), client_flags((OLD, b"v", 0, 0, ((NEW, 1, 1),)))) == (0, 0)


def test_record_version_changes_with_the_value_but_not_with_ttl_or_flags() -> None:
    first: Record = (OLD, b"v", 0, 0, None)
    same = [(OLD, b"v", NEW, NOW, None), (OLD, b"v", 0, 0, ((0, 2, 9),))]
    later: list[Record] = [
        (OLD, b"5", 0, 0, ((NEW, 1, 1),)),
        (OLD, b"5", 0, 0, ((NEW, 2, 1),)),
        (NEW, b"v", 0, 0, None),
    ]

    assert {version(record) for record in same} == {version(first)}
    assert sorted({version(first), *map(version, later)}) == [version(first), *map(version, later)]
