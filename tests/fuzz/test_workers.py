"""Clients that wait, watch and queue get the same replies with and without the native core."""

from random import Random

import pytest

from tests.conformance.native_subject import NativeSubject, heard, together
from tests.fuzz.spoiling import RUNS

WAITS = [
    *["BRPOP L L T", "BLPOP L T", "BZPOPMIN Z L T", "BZPOPMAX Z T", "BLMOVE L L LEFT RIGHT T"],
    *["BRPOPLPUSH L L T", "BLMOVE L L LEFT UP T", "BLPOP L -1", "BLPOP L soon", "BLMPOP T 1 L LEFT"],
    *["XREADGROUP GROUP G C COUNT 1 BLOCK M STREAMS s >"] * 3,
]
WRITES = [
    *["LPUSH L x", "RPUSH L x y z", "ZADD Z 1 x", "ZADD Z 2 y 3 z", "XADD s * f v", "LPOP L", "RENAME L L"]
    * 2,
    *["DEL L Z", "SET L x", "PEXPIRE L 5", "EVAL return(redis.call('LPUSH',KEYS[1],'e')) 1 L", "DEL s"],
    *["XADD s * f v"] * 3,
    *["XGROUP CREATE s G $ MKSTREAM", "MULTI;LPUSH L m;ZADD Z 0 m;RPUSH L n;EXEC", "SELECT 1", "SELECT 0"],
]
OTHERS = [*["WATCH L", "MULTI", "EXEC", "EXEC"] * 3, "WATCH L Z", "UNWATCH", "DISCARD", "EXEC now", "LLEN L"]
WORDS = {"L": ["{t}a", "{t}b"], "Z": ["{t}y", "{t}z"], "G": "ggh", "C": "ccd"}
"""With a hash tag, since locked keys may get other timestamps with the core than without."""
WORDS |= {"T": ["0", "0.1"], "M": ["0", "100"]}


def drawn(rng: Random, kinds: list[str]) -> list[str]:
    requests = ";".join(rng.choices(kinds, k=rng.choice([1, 1, 1, 2]))).split(";")
    return [" ".join([rng.choice(WORDS.get(word, [word])) for word in one.split()]) for one in requests]


def conversation(subject: NativeSubject, seed: int) -> list[object]:
    """All that four clients hear, step by step. Two are workers."""
    rng, wires = Random(seed), [subject.connect() for _ in range(4)]
    said: list[object] = [together(subject, wires[0], "FLUSHALL", "XGROUP CREATE s g $ MKSTREAM")]
    sessions = list(subject.server.connections.of_redis.values())
    for _ in range(60):
        at, chance = rng.randrange(4), rng.random()
        if chance < 0.03:
            wires[at].close()
            wires[at] = subject.connect()
            sessions[at] = list(subject.server.connections.of_redis.values())[-1]
        elif chance < 0.06:
            subject.passed_ms += 200
            subject.hub.turn(subject.server.coordinator.blocking.tick)
        else:
            kinds = WAITS if at < 2 else WRITES if chance < 0.7 else OTHERS
            if not sessions[at].is_blocked or chance > 0.9:
                said.append(together(subject, wires[at], *drawn(rng, kinds)))
        subject.turns()
        said.append([heard(wire) for wire in wires])
    for wire in wires:
        wire.close()
    subject.turns()
    return said


@pytest.mark.usefixtures("few_slots")
def test_workers_hear_the_same_with_and_without_core() -> None:
    with_core, without = NativeSubject(True), NativeSubject(False)
    try:
        for seed in range(RUNS // 2):
            assert conversation(with_core, seed) == conversation(without, seed), f"seed {seed}"
            assert with_core.records() == without.records(), f"seed {seed}"
            assert not with_core.server.coordinator.blocking.room.queues
    finally:
        with_core.close()
        without.close()
