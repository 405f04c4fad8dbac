"""A change may be sent only while none of its keys or fields can have expired in the cluster."""

from math import inf

import pytest

from trio_dynomite.cli.migration.changes import Change, Deadlines, changes_of
from trio_dynomite.cli.migration.recorded import translated
from trio_dynomite.commands.table import lookup

NOW_MS = 1_000_000
DRIFT_MS = 1000


def changes(line: str) -> list[Change]:
    words = translated(line.encode().split())
    return changes_of(lookup(words), words, 0, 1, NOW_MS)


@pytest.mark.parametrize(
    ("before", "line", "expires_ms"),
    [
        ("set k v PXAT 5000", "append k v", 5000),
        ("set k v PXAT 5000", "set k w XX", 5000),
        ("set k v PXAT 5000", "set k w", inf),
        ("set k v PXAT 5000; set k w KEEPTTL", "incr k", 5000),
        ("set k v PXAT 5000; mset j w k w", "incr k", inf),
        ("setex k 2 v", "incr k", NOW_MS + 2000),
        ("set k v IFEQ EX PX 7", "incr k", NOW_MS + 7),
        ("expireat k 5; pexpireat k 9000 GT", "persist k", 9000),
        ("expireat k 5; persist k", "incr k", inf),
        ("expireat {k}1 5; rename {k}1 {k}2", "incr {k}2", 5000),
        ("expireat {k}1 5", "lmove {k}2 {k}1 LEFT LEFT", 5000),
        ("hpexpireat k 5000 FIELDS 1 a; hsetex k PXAT 9000 FIELDS 1 b 1; persist k", "hincrby k a 1", 5000),
        ("hpexpireat k 5000 FIELDS 1 a", "hdel k a", inf),
        ("hsetex k FIELDS 1 EX 1", "hincrby k a 1", inf),
    ],
)
def test_a_change_must_run_before_its_keys_expire(before: str, line: str, expires_ms: float) -> None:
    deadlines = Deadlines()
    for change in [change for each in before.split(";") for change in changes(each)]:
        deadlines.note_change(change)
    assert [deadlines.until_ms(change) for change in changes(line)] == [expires_ms - DRIFT_MS]


@pytest.mark.parametrize(
    ("line", "written"),
    [
        ("sort {k}1 BY w* STORE {k}2", [b"{k}2"]),
        ("del k", [b"k"]),
        ("set k 1.5 keepttl", [b"k"]),
        ("restore-asking k 0 payload", [b"k"]),
        ("copy k k DB 1", [b"\xff{db1}k"]),
    ],
)
def test_keys_are_copied_if_the_cluster_may_compute_something_else(line: str, written: list[bytes]) -> None:
    assert [(change.can_be_sent, change.written) for change in changes(line)] == [(False, written)]


@pytest.mark.parametrize(
    ("line", "overwritten"),
    [
        ("rename a b", b"b"),
        ("sunionstore a b c", b"a"),
        ("bitop or a b", b"a"),
        ("lset k 0 v", b"k"),
        ("pfmerge a b", None),
        ("move k 1", None),
        ("set k v", None),
    ],
)
def test_a_command_is_sent_with_a_check_of_the_key_that_it_overwrites(
    line: str, overwritten: bytes | None
) -> None:
    assert [(change.can_be_sent, change.overwritten) for change in changes(line)] == [(True, overwritten)]
