"""Append-only files of real servers come to what those servers have; damaged ones are refused."""

import random
from pathlib import Path
from typing import Any

import hiredis
import pytest
import redis

from tests.servers import KINDS, REDIS_8, connected, started
from trio_dynomite.cli.migration.aof_file import AppendOnly, parts_of
from trio_dynomite.cli.migration.comparison import digest
from trio_dynomite.cli.migration.entries import Entry, Library, Unreadable
from trio_dynomite.cli.migration.files import opened
from trio_dynomite.commands.dump.dump import decode
from trio_dynomite.errors import DamagedFile, MigrationError

NOW_MS = 1_900_000_000_000


def change(db: Any, rng: random.Random) -> None:
    """One command of many, on one of a few keys."""

    def key(kind: str) -> str:
        return f"{kind}:{rng.randrange(6)}"

    rng.choice(
        [
            lambda: db.incrby(key("number"), 3),
            lambda: db.set(key("text"), rng.random(), ex=rng.choice([None, 5000])),
            lambda: db.set(key("short"), "x", px=1),
            lambda: db.append(key("text"), "more"),
            lambda: db.rpush(key("list"), *range(rng.randrange(1, 5))),
            lambda: db.rpoplpush(key("list"), key("list")),
            lambda: db.hincrbyfloat(key("hash"), key("field"), 1.5),
            lambda: db.sadd(key("set"), *range(rng.randrange(1, 9))),
            lambda: db.spop(key("set"), 2),
            lambda: db.zadd(key("sorted"), {key("member"): rng.random()}),
            lambda: db.xadd(key("stream"), {"f": rng.random()}, maxlen=5),
            lambda: db.eval(
                "redis.call('incr', KEYS[1]) redis.call('del', KEYS[2])", 2, "number:0", key("text")
            ),
            lambda: db.expire(key("number"), 7000),
            lambda: db.pipeline().incr(key("number")).rpush(key("list"), "t").execute(),
            lambda: db.copy(key("text"), key("copy"), destination_db=rng.randrange(3), replace=True),
        ]
    )()


@pytest.mark.sampled
@pytest.mark.parametrize("preamble", ["yes", "no"])
@pytest.mark.parametrize("kind", KINDS)
def test_a_file_comes_to_what_its_server_has(kind: str, preamble: str, tmp_path: Path) -> None:
    rng = random.Random(5)
    with started(kind, tmp_path, "--appendonly", "yes", "--aof-use-rdb-preamble", preamble) as path:
        connected(path).close()
        databases = [redis.Redis(unix_socket_path=path, db=number) for number in range(3)]
        for db in databases:
            for _ in range(300):
                change(db, rng)
        databases[0].bgrewriteaof()
        while databases[0].info("persistence")["aof_rewrite_in_progress"]:
            pass
        for number in range(600):
            change(rng.choice(databases), rng)
            if number == 200:
                databases[0].swapdb(1, 2)
            if number == 300:
                databases[2].flushdb()
        expected = {
            (number, key): digest(Entry(number, key, db.dump(key), max(db.pexpiretime(key), 0)))
            for number, db in enumerate(databases)
            for key in db.scan_iter()
            if not key.startswith(b"short")
        }
        for db in databases:
            db.close()
    with opened(tmp_path, NOW_MS, may_be_cut=False) as items:
        entries = [item for item in items if isinstance(item, Entry) and not item.key.startswith(b"short")]
    assert {(entry.database, entry.key): digest(entry) for entry in entries} == expected


def test_libraries_and_weights_of_the_snapshot_count(tmp_path: Path) -> None:
    def code(name: str, value: int = 1) -> bytes:
        return f"#!lua name={name}\nredis.register_function('{name}', function() return {value} end)".encode()

    with started(KINDS[0], tmp_path, "--appendonly", "yes", "--appendfsync", "always") as path:
        connected(path).close()
        with redis.Redis(unix_socket_path=path) as db:
            db.function_load(code("restored"))
            payload = db.function_dump()
            for name in ("kept", "deleted", "replaced"):
                db.function_load(code(name))
            db.function_delete("restored")
            db.mset({"weight:a": 2, "weight:b": 1})
            db.bgrewriteaof()
            while db.info("persistence")["aof_rewrite_in_progress"]:
                pass
            db.function_delete("deleted")
            db.function_load(code("replaced", 2), replace=True)
            db.function_restore(payload)
            db.rpush("list", "a", "b")
            db.sort("list", by="weight:*", store="sorted")
    with opened(tmp_path, NOW_MS, may_be_cut=False) as found:
        items = list(found)
    libraries = sorted([item.code for item in items if isinstance(item, Library)])
    assert libraries == [code("kept"), code("replaced", 2), code("restored")]
    values = {item.key: decode(item.payload)[1] for item in items if isinstance(item, Entry)}
    assert values[b"sorted"] == [b"b", b"a"]


@pytest.mark.thorough
@pytest.mark.parametrize("rewritten", ["no", "as commands", "as a snapshot"])
def test_streams_of_redis_8_are_read(rewritten: str, tmp_path: Path) -> None:
    preamble = "yes" if rewritten == "as a snapshot" else "no"
    options = ("--appendonly", "yes", "--appendfsync", "always", "--aof-use-rdb-preamble", preamble)
    with started(REDIS_8, tmp_path, *options) as path:
        connected(path).close()
        with redis.Redis(unix_socket_path=path) as db:
            run = db.execute_command
            ids = [run("XADD", "s", "IDMP", "producer", number, "*", "f", number) for number in range(4)]
            run("XGROUP", "CREATE", "s", "group", 0)
            run("XREADGROUP", "GROUP", "group", "one", "STREAMS", "s", ">")
            for mode, entry_id in zip(("SILENT", "FAIL", "FATAL"), ids, strict=False):
                run("XNACK", "s", "group", mode, "IDS", 1, entry_id)
            if rewritten == "as a snapshot":
                run("ARSET", "array", 0, "text", 1, 2.5, "a text that is longer")
            if rewritten != "no":
                db.bgrewriteaof()
                while db.info("persistence")["aof_rewrite_in_progress"]:
                    pass
            expected = decode(db.dump("s"))[1]
    with opened(tmp_path, NOW_MS, may_be_cut=False) as found:
        items = list(found)
    (body,) = [decode(item.payload)[1] for item in items if isinstance(item, Entry)]
    assert list(body.entries.values()) == [(b"f", b"%d" % number) for number in range(4)]
    pending = list(body.groups[b"group"].pending.values())
    assert [(owner, count) for owner, _, count in pending] == [
        (b"", 0),
        (b"", 1),
        (b"", 2**63 - 1),
        (b"one", 1),
    ]
    assert pending == list(expected.groups[b"group"].pending.values())
    assert [item.key for item in items if isinstance(item, Unreadable)] == [b"array"] * (preamble == "yes")


@pytest.mark.thorough
def test_options_of_redis_8_are_read_in_any_order(tmp_path: Path) -> None:
    lines = [
        "HSETEX FIELDS FIELDS 3 a EX FIELDS 2 c 3 EX 1000",
        "HSETEX FIELDS PX 5000000 FIELDS 1 d 4 FNX",
        "HEXPIRE FIELDS 2000 FIELDS 2 a absent GT",
        "HPEXPIRE FIELDS 3000000 GT FIELDS 2 c absent",
        "SET text IFDNE IFDNE 0000000000000000",
        "XADD stream KEEPREF MAXLEN 5 1-1 f 1",
    ]
    with started(REDIS_8, tmp_path, "--appendonly", "yes", "--appendfsync", "always") as path:
        connected(path).close()
        with redis.Redis(unix_socket_path=path) as db:
            db.response_callbacks.clear()
            for line in lines:
                db.execute_command(*line.split())
            fields = sorted(decode(db.dump("FIELDS"))[1])
    with opened(tmp_path, NOW_MS, may_be_cut=False) as found:
        values = {item.key: decode(item.payload)[1] for item in found if isinstance(item, Entry)}
    assert (sorted(values[b"FIELDS"]), values[b"text"], len(values[b"stream"])) == (fields, b"IFDNE", 1)


def file_of(*commands: str) -> bytes:
    packed: list[bytes] = [hiredis.pack_command(tuple(line.split())) for line in commands]  # type: ignore[arg-type]
    return b"".join(packed)


def read(data: bytes, *, may_be_cut: bool = False) -> dict[bytes, Any]:
    items = AppendOnly([("a.aof", data)], NOW_MS, may_be_cut).items()
    return {item.key: decode(item.payload)[1] for item in items if isinstance(item, Entry)}


def test_cut_file_is_accepted_only_with_the_option() -> None:
    whole = file_of("SET a 1", "SET b 2")
    transaction = file_of("MULTI", "SET a 3", "SET b 4")
    for data, offset in ((whole + b"*3\r\n$3\r\nSE", len(whole)), (whole + transaction, len(whole))):
        with pytest.raises(DamagedFile, match="--cut") as caught:
            read(data)
        assert caught.value.offset == offset
        assert read(data, may_be_cut=True) == {b"a": b"1", b"b": b"2"}
    assert read(whole + transaction + file_of("EXEC")) == {b"a": b"3", b"b": b"4"}


def test_annotations_are_skipped_and_relative_ttls_start_now() -> None:
    data = b"#TS:1700000000\r\n" + file_of(
        "SET a 1 EX 10", "SET b 1 PXAT 5", "INCR b", "PSETEX c 7 v", "EXPIRE c 9"
    )
    entries = {
        item.key: item.expires_ms
        for item in AppendOnly([("", data)], NOW_MS).items()
        if isinstance(item, Entry)
    }
    assert entries == {b"a": NOW_MS + 10_000, b"b": 5, b"c": NOW_MS + 9000}


@pytest.mark.parametrize(
    ("data", "offset", "message"),
    [
        (file_of("SET a 1") + b"garbage", 27, "not a request"),
        (file_of("SET a 1", "BF.ADD a 1"), 27, "BF.ADD a is an unknown command"),
        (file_of("SET a 1", "LPUSH a 1"), 27, "LPUSH a fails: WRONGTYPE.*start a server"),
        (file_of("SET a 1", "EVAL x 0"), 27, "cannot be executed"),
    ],
)
def test_an_error_says_where_and_what(data: bytes, offset: int, message: str) -> None:
    with pytest.raises(DamagedFile, match=message) as caught:
        read(data)
    assert caught.value.offset == offset
    assert str(caught.value).startswith("a.aof, byte 27: ")


def test_a_manifest_names_the_parts_in_their_order() -> None:
    lines = [
        "file a.2.incr.aof seq 2 type i",
        "file a.1.base.rdb seq 1 type b",
        "file a.1.incr.aof seq 1 type i",
    ]
    assert parts_of("\n".join([*lines, "file old seq 1 type h"])) == [
        "a.1.base.rdb",
        "a.1.incr.aof",
        "a.2.incr.aof",
    ]


def test_a_directory_without_a_manifest_is_no_source(tmp_path: Path) -> None:
    with pytest.raises(MigrationError, match="no manifest"), opened(tmp_path, NOW_MS, may_be_cut=False):
        pass
