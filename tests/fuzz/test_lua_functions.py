"""The C functions of a Lua machine give what the code in Lua gives, also for damaged input."""

import json
from collections.abc import Iterator
from random import Random
from typing import Any

import msgspec
import pytest

from tests.fuzz.spoiling import RUNS, spoil
from trio_dynomite.commands.scripting import machine
from trio_dynomite.server.lua import lua_bridge

SCRIPTS = {
    b"json": b"local value = cjson.decode(ARGV[1]) return {cmsgpack.pack(value), cjson.encode(value)}",
    b"pack": b"local value = cmsgpack.unpack(ARGV[1]) return {cmsgpack.pack(value, 1), cjson.encode(value)}",
    b"call": b"return cmsgpack.pack(redis.pcall('ECHO', unpack(cmsgpack.unpack(ARGV[1]))))",
}
NUMBERS = [0, 1, -1, -32, -33, 127, 128, 65536, -32769, 2**32, 2**53 + 2, -(2**63), 2**64 - 1, 10**14]
LEAVES = [None, True, False, *NUMBERS, 0.5, -0.0, 0.1, 1e300, "", 'a/"\\\n\x7f\0', "é€😀", "x" * 300]
REPLIES = [
    *(b"+OK\r\n", b":-7\r\n", b"$-1\r\n", b"*-1\r\n", b"*0\r\n", b"$4\r\na\r\nb\r\n"),
    *(b"-ERR no\r\n", b",1.5\r\n", b":9223372036854775807\r\n"),
]


def a_value(rng: Random, depth: int) -> Any:
    if depth <= 0 or rng.random() < 0.3:
        return rng.choice(LEAVES)
    items = [a_value(rng, depth - 1) for _ in range(rng.choice([0, 1, 2, 3, 17 if depth == 1 else 1]))]
    if rng.random() < 0.5:
        return items
    return {rng.choice([1, 2, 3, 40, "a", "b", 0.5]): item for item in items}


def a_reply(rng: Random) -> bytes:
    if rng.random() < 0.6:
        return rng.choice(REPLIES)
    count = rng.randrange(1, 3)
    return b"*%d\r\n" % count + b"".join([a_reply(rng) for _ in range(count)])


@pytest.fixture
def machines() -> Iterator[list[machine.Machine]]:
    """One with the C functions, and one without."""
    bridge = lua_bridge()
    assert bridge is not None
    made = []
    for make_bridge in (bridge, None):
        made.append(
            machine.Machine(
                True,
                64 << 20,
                lambda: 0.0,
                lambda level, text: None,
                {},
                0,
                make_bridge=make_bridge,
                may_run=lambda args: True,
                is_futile=lambda seconds: False,
                quick_clock=lambda: 0.0,
                growth=lambda: None,
            )
        )
        for name, source in SCRIPTS.items():
            made[-1].keep(name, source, b"@user_script")
    yield made
    for one in made:
        one.close()


def outcome(
    one: machine.Machine, script: bytes, data: bytes, reply: bytes
) -> tuple[bytes, list[list[bytes]]]:
    """The script's reply, and the commands that it has called."""
    called: list[list[bytes]] = []

    def call(args: list[bytes], resp: int) -> bytes:
        called.append(args)
        return reply

    return one.run(script, 0, [data], 2, 5.0, call), called


@pytest.mark.parametrize("script", SCRIPTS)
def test_c_functions_do_what_lua_does(script: bytes, machines: list[machine.Machine]) -> None:
    for seed in range(RUNS):
        rng = Random(seed)
        value = rng.choices(LEAVES, k=2) if script == b"call" else a_value(rng, 3)
        for _ in range(rng.choice([0, 0, 0, 0, 15, 31]) * (script != b"call")):
            value = [value]
        data = json.dumps(value).encode() if script == b"json" else msgspec.msgpack.encode(value)
        data, reply = spoil(rng, data) if seed % 2 else data, a_reply(rng)

        with_c, without = [outcome(one, script, data, reply) for one in machines]

        assert with_c == without, f"seed {seed}: {data!r}"
