"""A damaged frame with large collections is refused, or decoded; nothing else happens."""

from random import Random

import pytest

from tests.fuzz.spoiling import RUNS, spoil, spoil_packed
from trio_dynomite.cluster.links import long_frames
from trio_dynomite.data.effect import CELLS, PUT, RECORD, WHOLE
from trio_dynomite.protocol.frames import MISTAKES, decode_body, encode_body
from trio_dynomite.storage.memory import NativeStore

STAMP, ENTRY_ID = bytes(11) + b"\1", bytes(15) + b"\1"
GROUP = [b"g", [ENTRY_ID, 1, [[ENTRY_ID, b"c", 5, 1]] * 17, [[b"c", 5, 5]]]]
FRAME = [
    7,
    [
        *(PUT, 0, b"k", 1, None, 0),
        *(CELLS, 0, b"k", 2, ["zset", *[value for at in range(9) for value in (b"%d" % at, at / 2)]], 0),
        *(RECORD, 0, b"k", 3, [STAMP, "hash", STAMP, 0, ["hash", STAMP, [b"f", STAMP, b"v", None] * 5]], 0),
        *(WHOLE, 0, b"k", 4, ["list", [b"element"] * 20], 0),
        *(
            WHOLE,
            0,
            b"k",
            5,
            ["stream", [ENTRY_ID, ENTRY_ID, 1, [[ENTRY_ID, [b"f", b"v"]]] * 20, [GROUP]]],
            0,
        ),
    ],
]


def test_a_damaged_long_frame_is_decoded_or_refused(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(long_frames, "LONG", 16)
    monkeypatch.setattr(long_frames, "_A_STEP", 8)
    read, rng, whole, decoded = (
        long_frames.reader_in_steps(NativeStore(len)),
        Random(1),
        encode_body(FRAME),
        0,
    )
    assert read is not None
    for _ in range(RUNS):
        body = rng.choice([spoil, spoil_packed])(rng, whole)
        try:
            steps = read(memoryview(body))
            while steps is not None:
                next(steps)
        except StopIteration as end:
            again = encode_body(decode_body(encode_body(end.value)))
            decoded += again in (whole, body)
        except MISTAKES:
            pass
    assert decoded > RUNS // 50
