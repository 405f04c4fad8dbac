"""A request that would use values too often is refused before it takes the memory, and writes nothing."""

import json
import math
import tracemalloc
from random import Random

import pytest

from tests.keyspace import Run
from trio_dynomite.commands import repeats
from trio_dynomite.commands.dump.modules import module_id
from trio_dynomite.commands.dump.payloads import sealed
from trio_dynomite.commands.dump.rdb import length_bytes
from trio_dynomite.commands.geo import search
from trio_dynomite.commands.geo.shapes import Polygon
from trio_dynomite.commands.introspection import command
from trio_dynomite.commands.json.budget import TOO_COSTLY
from trio_dynomite.commands.json.text import TOO_DEEP
from trio_dynomite.commands.keys import sort
from trio_dynomite.commands.refusals import TOO_LONG
from trio_dynomite.commands.scripting import payload
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, bulk, bulk_array, integer
from trio_dynomite.storage.keyspace import StoreKeyspace

MB = 1 << 20
VALUE = b"v" * 100_000
REFUSED = b"-" + repeats.TOO_OFTEN.encode()


def words(line: str, times: int = 1) -> list[bytes]:
    return line.encode().split() * times


@pytest.fixture
def small_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(repeats, "REPEATED_MAX", MB)


def fill(run: Run) -> None:
    for line in ("SET k", "HSET h f", "SADD s", "ZADD z 1", "XADD x 1-1 f", "RPUSH one"):
        run(line, VALUE)
    run("JSON.SET j $", b'"%b"' % VALUE)
    run("RPUSH names", *words("k", 2000))
    run("SADD many", *[b"%d" % number for number in range(2000)])
    run("XGROUP CREATE x g 0")
    run("XGROUP CREATE x new 0")
    run("XREADGROUP GROUP g c STREAMS x >")
    for number in range(1, 21):
        run(f"XADD y 1-{number} f v")
        run(f"XGROUP CREATE y g{number} 0")
    run("XREADGROUP GROUP g1", VALUE, *words("STREAMS y >"))


TOO_MUCH = {
    "MGET": words("k", 2000),
    "HMGET h": words("f", 2000),
    "HGETEX h EX 100 FIELDS 2000": words("f", 2000),
    "JSON.MGET": [*words("j", 2000), b"$"],
    "BITOP XOR d": words("k", 2000),
    "SRANDMEMBER s -2000": [],
    "SRANDMEMBER many -10000000": [],
    "HRANDFIELD h -2000 WITHVALUES": [],
    "ZRANDMEMBER z -2000": [],
    "ZUNIONSTORE d 2000": words("z", 2000),
    "ZINTERSTORE d 2000": words("many", 2000),
    "SORT names BY nosort GET * STORE d": [],
    "SORT names BY * ALPHA STORE d": [],
    "SORT one ALPHA STORE d": words("GET #", 15),
    "SORT many STORE d": words("GET none*", 2000),
    "SORT_RO many GET": [VALUE + b"*"],
    "XREAD STREAMS": words("x", 2000) + words("0", 2000),
    "XREADGROUP GROUP g c STREAMS": words("x", 2000) + words("0", 2000),
    "XREADGROUP GROUP new c STREAMS": [*words("x", 2001), b">", *words("0", 2000)],
    "XCLAIM x g other 0": words("1-1", 2000),
    "XDELEX y DELREF IDS 5000": words("1-1", 5000),
    "XPENDING y g1 - + 100": [],
    "XINFO STREAM y FULL COUNT 0": [],
}


@pytest.mark.usefixtures("small_limit")
@pytest.mark.parametrize("line", TOO_MUCH)
def test_a_request_that_repeats_too_much_is_refused(ks: StoreKeyspace, run: Run, line: str) -> None:
    fill(run)
    last = ks.clock.last
    tracemalloc.start()
    try:
        assert run(line, *TOO_MUCH[line]) == REFUSED
        assert tracemalloc.get_traced_memory()[1] < 4 * MB
    finally:
        tracemalloc.stop()
    assert ks.clock.last == last


def test_a_reply_may_repeat_128_mb(run: Run) -> None:
    run("SET k", bytes(8 * MB))
    assert run("BITOP OR d", *words("k", 17)) == integer(8 * MB)
    assert run("BITOP OR d", *words("k", 18)) == REFUSED


@pytest.mark.usefixtures("small_limit")
def test_equal_values_of_different_names_are_no_repeats(run: Run) -> None:
    names = [b"%d" % number for number in range(30)]
    for name in names:
        run("SET", name, VALUE)
        run("HSET h", name, VALUE)
    assert run("MGET 0", *names) == run("HMGET h 0", *names) == bulk_array([VALUE] * 31)


def test_the_keys_of_refused_patterns_are_not_listed(ks: StoreKeyspace, run: Run) -> None:
    fill(run)
    args = [b"SORT", b"many", *words("GET none*", 2000)]
    assert sort.weight_keys(ks, args) == []
    with pytest.raises(CommandError, match="can repeat"):
        sort.lookups(b"GET", ks, args)


def test_a_set_that_is_named_again_is_not_read_again(run: Run) -> None:
    run("SADD s", *[b"%d" % number for number in range(20_000)])
    run("SADD t 1")
    assert run("SUNIONSTORE d", *words("s", 20_000)) == integer(20_000)
    assert run("SINTERCARD 20000", *words("s", 20_000)) == integer(20_000)
    assert run("SDIFFSTORE d s", *words("t", 20_000)) == integer(19_999)
    assert run("SDIFFSTORE d s t s") == run("ZDIFFSTORE d 3 s t s") == integer(0)


def test_an_intersection_takes_many_sets(run: Run) -> None:
    names = [b"%d" % number for number in range(250)]
    for name in names:
        run("SADD", name, b"shared", name)
    assert run("SINTER", *names) == bulk_array([b"shared"])


@pytest.mark.usefixtures("small_limit")
@pytest.mark.parametrize("subcommand", [b"INFO", b"DOCS"])
def test_a_command_is_not_described_too_often(subcommand: bytes) -> None:
    with pytest.raises(CommandError, match="can repeat"):
        command([b"COMMAND", subcommand, *words("client", 2000)], 2)


@pytest.mark.parametrize(
    "line",
    [
        "COPY k {}",
        "COPY h {}",
        "BITOP NOT {} k",
        "SUNIONSTORE {} s",
        "ZUNIONSTORE {} 1 z",
        "SORT one ALPHA STORE {}",
    ],
)
def test_the_copies_of_one_request_are_limited(ks: StoreKeyspace, run: Run, line: str) -> None:
    fill(run)
    ks.copied_max = 250_000
    first, second, third = [run(line.format(name)) for name in ("d1", "d2", "d3")]
    assert first == second != third
    assert third.startswith(b"-ERR not enough memory for so many copies")
    assert run("EXISTS d3") == integer(0)
    ks.clock.now_ms += 1
    ks.copied_max = 1
    assert run(line.format("d3")) == first


# Long strings


@pytest.mark.parametrize("is_there", [False, True])
@pytest.mark.parametrize(
    "line",
    [
        f"SETRANGE k {500 * MB} \x01",
        f"SETBIT k {4000 * MB + 7} 1",
        "BITFIELD k " + " ".join([f"SET u8 #{at * 10 * MB} {at // 50}" for at in range(1, 51)]),
    ],
    ids=["SETRANGE", "SETBIT", "BITFIELD"],
)
def test_a_long_gap_takes_no_memory(run: Run, line: str, is_there: bool) -> None:
    if is_there:
        run("SET k", b"\0\0")
    tracemalloc.start()
    try:
        assert run(line)[:1] != b"-"
        assert tracemalloc.get_traced_memory()[1] < 4 * MB
    finally:
        tracemalloc.stop()
    assert run("STRLEN k") == integer(500 * MB + 1)
    assert run("GETRANGE k -3 -1") == bulk(b"\0\0\1")


@pytest.mark.parametrize("name", ["AND", "OR", "XOR", "DIFF", "DIFF1", "ANDOR", "ONE"])
def test_bitop_combines_long_strings_like_their_bytes(ks: StoreKeyspace, run: Run, name: str) -> None:
    sources = {"a": (b"\x0f", 70_000), "b": (b"\x33", 200_000), "c": (b"\x55", 140_000), "d": (b"\x81", 3)}
    ends = [0, 3, 70_000, 140_000, 200_000]
    for key, (byte, size) in sources.items():
        run(f"SET {key}", byte * size)
        run(f"SET short-{key}", byte * ends.index(size))
    run(f"BITOP {name} long a b c d")
    run(f"BITOP {name} short short-a short-b short-c short-d")
    expected = b"".join(
        [bytes([byte]) * (ends[at + 1] - ends[at]) for at, byte in enumerate(ks.get(b"short"))]
    )
    assert ks.get(b"long") == expected
    assert run("BITCOUNT long") == integer(int.from_bytes(expected).bit_count())


def test_lcs_finds_only_the_length_beside_a_very_long_string(run: Run) -> None:
    run("MSET short ab long", b"a" * (MB + 1))
    assert run("LCS long short").startswith(b"-ERR LCS without LEN")
    assert run("LCS long short LEN") == integer(1)
    assert run("LCS long none") == bulk(b"")


# Compressed payloads


def compressed(unit: bytes, times: int, before: bytes = b"", after: bytes = b"") -> bytes:
    """Encode a string in which `times` copies of 264 bytes follow `unit`."""
    data = bytes([len(before + unit) - 1]) + before + unit + bytes([0xE0, 255, len(unit) - 1]) * times
    data += bytes([len(after) - 1]) + after if after else b""
    return b"\xc3" + length_bytes(len(data)) + length_bytes(len(before + unit + after) + 264 * times) + data


def listpack_of_ones(times: int) -> bytes:
    head = (9 + 264 * times).to_bytes(4, "little") + b"\xff\xff"
    return b"\2" + compressed(b"\1\1", times, head, b"\xff")


@pytest.mark.parametrize(
    "body",
    [
        b"\1\1" + compressed(b"a", 600_000),
        b"\x12\1" + listpack_of_ones(20_000),
        b"\x12" + length_bytes(600) + listpack_of_ones(30) * 600,
        module_id("ReJSON-RL", 3) + b"\5" + compressed(b"[],", 20_000, b"[", b"1]") + b"\0",
    ],
    ids=["bytes", "one listpack", "many listpacks", "JSON"],
)
def test_restore_refuses_what_expands_too_much(run: Run, body: bytes) -> None:
    run("SET k old")
    assert run("RESTORE k 0", sealed(body, 10), b"REPLACE") == REFUSED
    assert run("GET k") == bulk(b"old")


def test_restore_makes_no_string_above_the_limit(ks: StoreKeyspace, run: Run) -> None:
    dumped = sealed(b"\0" + compressed(b"a", 1000), 10)
    ks.string_max = 263_000
    assert run("RESTORE k 0", dumped) == b"-" + TOO_LONG.encode()
    ks.string_max = 264_001
    assert run("RESTORE k 0", dumped) == OK


def test_libraries_do_not_expand_too_much() -> None:
    with pytest.raises(CommandError, match="Failed loading"):
        payload.decode(sealed(b"\xf5" + compressed(b"a", 600_000), 10))


# JSON


def test_json_mset_takes_many_paths_of_one_document(run: Run) -> None:
    run("JSON.SET j $", json.dumps([[]] * 50_000).encode())
    assert run("JSON.MSET", *[word for at in range(20_000) for word in words(f"j $[{at}] 1")]) == OK
    assert json.loads(run("JSON.GET j").split()[1]) == [1] * 20_000 + [[]] * 30_000


def test_json_mset_takes_many_small_documents(run: Run) -> None:
    paths = {f"j{at}": f"$.{'a' * 200}{at}" for at in range(2000)}
    assert run("JSON.MSET", *words(" ".join([f"{key} $ {{}}" for key in paths]))) == OK
    assert run("JSON.MSET", *words(" ".join([f"{key} {path} 1" for key, path in paths.items()]))) == OK


def test_json_mset_changes_one_of_the_places_that_got_the_same_value(run: Run) -> None:
    run("JSON.SET j $ [0,0]")
    assert run("JSON.MSET j $[*] {} j $[0].a 1") == OK
    assert run("JSON.GET j") == bulk(b'[{"a":1},{}]')
    assert run("JSON.MSET j $[0] 1 j $ [5,6] j $[1] 7 j $[?(@>9)] 1") == b"-Err wrong static path"
    assert run("JSON.MSET j $[0] 1 j $ [5,6] j $[1] 7") == OK
    assert run("JSON.GET j") == bulk(b"[5,7]")


def test_json_mset_makes_no_document_too_deep(run: Run) -> None:
    run("JSON.SET j $ [0]")
    deep = "[" * 100 + "0" + "]" * 100
    changes = " ".join([f"j ${'[0]' * (1 + 100 * at)} {deep}" for at in range(30)])
    assert run("JSON.MSET", *words(changes)) == b"-" + TOO_DEEP.encode()


@pytest.mark.parametrize(
    "request_words",
    [
        [b"JSON.GET", b"j", *[b"$.k%d" % at + b".a" * 30_000 for at in range(200)]],
        [b"JSON.GET", b"j", *[b"$.k%d" % at for at in range(100_000)]],
        [b"JSON.MSET", *words("j $[*] 1", 2000)],
        [b"JSON.MSET", *words("j $[0,1] []", 2000)],
        [b"JSON.GET", b"deep", b"NEWLINE", b"\n"],
    ],
    ids=["long paths", "many paths", "many matches", "shared values", "layout"],
)
def test_all_paths_of_a_json_command_share_its_steps(run: Run, request_words: list[bytes]) -> None:
    text = b"[%b]" % b",".join([b"[]"] * 10_000)
    run("JSON.SET j $", text)
    run("JSON.SET deep $", b"[" * 127 + b"1," * 200_000 + b"1" + b"]" * 127)
    assert run("", *request_words) == b"-" + TOO_COSTLY.encode()
    assert run("JSON.GET j") == bulk(text)


# Polygons


def test_a_polygon_finds_every_edge_that_a_latitude_crosses() -> None:
    rng = Random(1)
    corners = [(rng.random(), rng.randrange(50) / 10) for _ in range(300)]
    polygon, edges = Polygon(corners), list(zip([corners[-1], *corners], corners, strict=False))
    for y in [number / 20 for number in range(-2, 104)]:
        crossed = {(one, other) for one, other in edges if (one[1] > y) != (other[1] > y)}
        assert crossed <= set(polygon.edges_near((0, y)))


def test_a_search_tests_a_limited_number_of_edges(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(search, "_EDGES_MAX", 10_000)
    run("GEOADD g", *words(" ".join([f"{at / 1000} {at / 1000} m{at}" for at in range(100)])))
    turns = [2 * math.pi * at / 1000 for at in range(1000)]
    circle = " ".join([f"{math.cos(turn):.6f} {math.sin(turn):.6f}" for turn in turns])
    zigzag = " ".join([f"{at / 1000} {at % 2}" for at in range(1000)])
    assert run("GEOSEARCHSTORE d g BYPOLYGON 1000", *words(circle)) == integer(100)
    assert run("GEOSEARCHSTORE d g BYPOLYGON 1000", *words(zigzag)).startswith(b"-ERR the polygon has too")
