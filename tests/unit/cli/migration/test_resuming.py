"""A source takes over the keys of earlier imports only if it has their data."""

from collections.abc import Iterator, Sequence
from contextlib import closing
from typing import Any

import hiredis
import pytest
import trio

from trio_dynomite.cli.migration.record import Record
from trio_dynomite.cli.migration.resuming import recognize
from trio_dynomite.cli.migration.scan import Running
from trio_dynomite.cli.migration.server import Server, Size
from trio_dynomite.client.options import Options

FIRST = {"run_id": "run", "master_replid": "history", "master_replid2": "000", "role": "master"}
RESTARTED = FIRST | {"run_id": "other run", "master_replid": "other history"}
PROMOTED = RESTARTED | {"master_replid2": "history"}


class Shard(Server):
    """Has some keys of one letter, and redirects others."""

    keys: str
    foreign: str

    async def read(self, *requests: Sequence[Any], database: int | None = None) -> list[Any]:
        moved = hiredis.ReplyError("MOVED 1 other:1")
        letters = [key.decode() for _, key in requests]
        return [moved if key in self.foreign else -1 if key in self.keys else -2 for key in letters]


def shard(port: int, facts: dict[str, str], keys: str, foreign: str = "") -> Server:
    server = Shard(Options(seeds=(("host", port),)), facts=facts, databases={0: Size(len(keys), len(keys))})
    server.keys, server.foreign = keys, foreign
    return server


def source(*servers: Server) -> Running:
    return Running(servers[0].options, [*servers], runs={server: server.run for server in servers})


@pytest.fixture
def record() -> Iterator[Record]:
    """Has four lasting keys of the server at port 1, and some that have expired."""
    with closing(Record.at(None)) as record:
        record.note_runs([shard(1, FIRST, "").run])
        for key in "abcdwxyz":
            record.put(0, key.encode(), (b"digest", int(key > "d")))
        record.save()
        yield record


@pytest.mark.parametrize(
    ("servers", "loss", "is_recognized"),
    [
        ([shard(1, FIRST, "a")], "", True),
        ([shard(1, FIRST, "")], "is empty", False),
        ([shard(1, RESTARTED, "ab")], "", True),
        ([shard(1, RESTARTED, "aefghi")], "host:1 lacks more than half", False),
        ([shard(2, RESTARTED, "abc")], "", True),
        ([shard(1, FIRST, "abc", "d"), shard(2, RESTARTED, "d", "abc")], "", True),
        ([shard(1, FIRST, "abc", "d"), shard(2, RESTARTED, "", "abc")], "host:2 lacks", False),
    ],
    ids=["same", "flushed", "restarted", "refilled", "moved", "shard restarted", "shard lost"],
)
def test_a_source_is_recognized_unless_it_lacks_most_of_its_keys(
    servers: list[Server], loss: str, is_recognized: bool, record: Record
) -> None:
    found = trio.run(recognize, source(*servers), record)
    assert loss in found if loss else not found
    assert (any(record.keys(0)), record.is_of_another_source(0, b"a")) == (is_recognized, not is_recognized)
    assert not trio.run(recognize, source(*servers), record), "the next start accepts it as it is"
    assert any(record.keys(0)) == is_recognized


def test_two_sources_that_start_at_once_are_kept_apart() -> None:
    with closing(Record.at(None)) as record:
        numbers = []
        for facts in (FIRST, RESTARTED, FIRST):
            assert not trio.run(recognize, source(shard(1, facts, "a")), record)
            numbers.append(record.source)
    assert numbers == [1, 2, 1]


@pytest.mark.parametrize(
    ("before", "change", "is_same"),
    [
        (FIRST, {"master_replid": "after its first replica"}, True),
        (FIRST, RESTARTED, False),
        (FIRST, {"role": "slave"}, False),
        (FIRST, {"master_replid": "demoted and promoted", "master_replid2": "of another"}, False),
        (FIRST | {"role": "slave"}, {"master_replid": "of another primary"}, False),
        (FIRST | {"role": "slave"}, PROMOTED | {"run_id": "run"}, True),
    ],
)
def test_the_run_of_a_server_changes_when_it_may_have_lost_writes(
    before: dict[str, str], change: dict[str, str], is_same: bool
) -> None:
    assert (shard(1, before, "").run == shard(1, before | change, "").run) == is_same


@pytest.mark.parametrize(
    ("facts", "may_have_lost"),
    [
        (RESTARTED, True),
        (RESTARTED | {"aof_enabled": "1"}, False),
        (PROMOTED | {"second_repl_offset": "101"}, False),
        (PROMOTED | {"second_repl_offset": "100", "aof_enabled": "1"}, True),
        (PROMOTED | {"master_replid2": "unknown", "aof_enabled": "1"}, True),
        (FIRST | {"role": "slave", "aof_enabled": "1"}, True),
    ],
    ids=["snapshot", "append-only file", "promoted", "promoted too early", "of another primary", "demoted"],
)
def test_a_new_run_may_have_lost_writes_unless_the_server_shows_that_it_has_them(
    facts: dict[str, str], may_have_lost: bool
) -> None:
    assert shard(1, facts, "").may_have_lost({"history": 100}) == may_have_lost
