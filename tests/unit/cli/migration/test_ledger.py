"""The ledger knows every value that the import's own commands may have left, and no other."""

from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from trio_dynomite.cli.migration import ledger as module
from trio_dynomite.cli.migration.changes import changes_of
from trio_dynomite.cli.migration.comparison import is_alike, matches
from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.ledger import Ledger
from trio_dynomite.cli.migration.record import UNKNOWN, Record
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.commands.table import lookup


@pytest.fixture
def ledger(monkeypatch: pytest.MonkeyPatch) -> Iterator[Ledger]:
    """A ledger that stores all keys whenever it settles, and lists two at a time."""
    monkeypatch.setattr(module, "_MEMORY_BYTES", -(1 << 30))
    monkeypatch.setattr(module, "_PAGE", 2)
    with closing(Ledger()) as ledger:
        yield ledger


def run(ledger: Ledger, lines: str) -> None:
    for words in [line.encode().split() for line in lines.split(";")]:
        for change in changes_of(lookup(words), words, 0, 1, 0):
            ledger.run(change, 0)


def possible(ledger: Ledger, key: bytes) -> set[bytes | None]:
    return {None if entry is None else decode(entry.payload)[1] for entry in ledger.possible(key)}


def test_commands_continue_from_the_file(ledger: Ledger) -> None:
    run(ledger, "SET a 1; INCR a; SET gone 1")
    ledger.settle()
    run(ledger, "INCR a; RENAME gone b; APPEND b 0")
    ledger.settle()
    assert [possible(ledger, key) for key in (b"a", b"b", b"gone")] == [{b"3"}, {b"10"}, {None}]


def test_failed_commands_leave_several_values_until_the_key_is_replaced(ledger: Ledger) -> None:
    run(ledger, "SET k s")
    ledger.settle()
    run(ledger, "APPEND k t; APPEND k a; APPEND k b; APPEND k c")
    ledger.doubt_last(b"k", [True, False, True])
    ledger.settle()
    cut, refused, expired = {b"st", b"sta", b"stab", b"stabc"}, {b"stac"}, {b"abc", b"bc", b"c"}
    assert possible(ledger, b"k") == cut | refused | expired
    ledger.put(b"k", None)
    assert possible(ledger, b"k") == {None}


def test_keys_that_a_scan_has_not_found_are_listed_while_they_are_deleted(ledger: Ledger) -> None:
    run(ledger, "MSET a 1 b 1 c 1 d 1 e 1 f 1")
    assert [ledger.see(0, b"b"), ledger.see(1, b"c"), ledger.see(0, b"b")] == [True, True, False]
    found = []
    for keys in ledger.unseen(0):
        found += keys
        ledger.put(keys[0], None)
    assert found == [b"a", b"c", b"d", b"e", b"f"]


@pytest.mark.parametrize(
    ("one", "other", "is_equal"),
    [
        ("SADD k a b", "SADD k b a", True),
        ("SET k v PXAT 100", "SET other v", True),
        ("SET k v PXAT 101", "SET other v", False),
        ("SET k v PXAT 100", "SET k v", False),
        ("SET k v PXAT 500", "SET k v PXAT 510", True),
        ("SET k v PXAT 500", "SET k v PXAT 511", False),
        ("HSET k a 1; HSETEX k PXAT 100 FIELDS 1 b 1", "HSET k a 1", True),
        ("HSET k a 1; HSETEX k PXAT 101 FIELDS 1 b 1", "HSET k a 1", False),
        ("HSETEX k PXAT 100 FIELDS 1 b 1", "SET other v", True),
    ],
)
def test_what_has_expired_makes_no_difference(one: str, other: str, is_equal: bool) -> None:
    def value(lines: str) -> Entry | None:
        with closing(Ledger()) as ledger:
            run(ledger, lines)
            return ledger.get(b"k")

    assert (
        is_alike(value(one), value(other), 100, 10) == is_alike(value(other), value(one), 100, 10) == is_equal
    )


def test_the_record_outlasts_the_ledger_and_vouches_for_no_unconfirmed_change(tmp_path: Path) -> None:
    with closing(Ledger(Record.at(tmp_path / "record"))) as ledger:
        run(ledger, "HSETEX sure PXAT 900 FIELDS 1 a 1; SET unsure 1; SADD gone a")
        ledger.save()
        earlier = ledger.get(b"sure")
        run(ledger, "HINCRBY sure a 1; INCR unsure; SREM gone a")
        ledger.doubt_last(b"unsure", [False])
        latest = ledger.get(b"sure")
    with closing(Record.at(tmp_path / "record")) as record:
        known = record.get(0, b"sure")
        assert known is not None
        assert [matches(known, entry, 0, 0) for entry in (latest, earlier, None)] == [True, False, False]
        assert (record.get(0, b"unsure"), record.get(0, b"gone")) == (UNKNOWN, None)
