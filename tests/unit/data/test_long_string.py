"""A long string in segments behaves like its bytes, and each version stays as it was."""

from random import Random

import pytest

from trio_dynomite.data.codec import encode_record
from trio_dynomite.data.effect import pack_record, patched
from trio_dynomite.data.inverses import inverse_of_patch, unpatched
from trio_dynomite.data.long_string import LONG, SEGMENT, LongString, divided
from trio_dynomite.data.record import text, written
from trio_dynomite.data.sizes import size_of, weight, weight_of_any
from trio_dynomite.errors import ProtocolError


def near_an_edge(rng: Random, most: int) -> int:
    return max(rng.randrange(most // SEGMENT + 1) * SEGMENT + rng.choice([-1, 0, 1, 999]), 0)


@pytest.mark.parametrize("seed", range(4))
def test_every_version_equals_the_bytes_with_the_same_changes(seed: int) -> None:
    rng = Random(seed)
    model = rng.randbytes(rng.choice([LONG + 1, 127 * SEGMENT]))
    versions = [(divided(model), model)]
    for _ in range(60):
        value, model = rng.choice(versions[-3:])
        piece = rng.randbytes(rng.choice([0, 1, 2, SEGMENT, 3 * SEGMENT + 5]))
        offset = near_an_edge(rng, len(model) + 9 * SEGMENT)
        operation = rng.choice([[b"append", piece], [b"setrange", offset, piece]])
        versions.append(tuple(patched(one, operation, may_divide=False) for one in (value, model)))

    for value, model in versions:
        assert (type(value), type(model), len(value), bytes(value)) == (LongString, bytes, len(model), model)
        for _ in range(10):
            start = near_an_edge(rng, len(model) + SEGMENT)
            part = slice(start, start + rng.choice([-1, 0, 1, 2, SEGMENT, 5 * SEGMENT]))
            assert value[part] == model[part]


@pytest.mark.parametrize("seed", range(4))
def test_patches_that_were_taken_back_do_not_show_when_the_string_grows_again(seed: int) -> None:
    rng = Random(seed)
    value, earlier = divided(rng.randbytes(LONG + 1)), []
    for _ in range(60):
        if earlier and rng.random() < 0.4:
            inverse, model = earlier.pop()
            value = unpatched(value, inverse)
            assert bytes(value) == model
            assert max(value.unstored()) * SEGMENT < len(model)
            assert bytes(value.with_piece(len(model) + 99_999, b"")) == model + bytes(99_999)
        else:
            piece, offset = rng.randbytes(rng.choice([1, SEGMENT + 5])), near_an_edge(rng, len(value) + 9999)
            operation = rng.choice([[b"append", piece], [b"setrange", offset, piece]])
            earlier.append((inverse_of_patch(value, operation), bytes(value)))
            value = patched(value, operation, may_divide=True)


def test_only_a_long_string_is_divided() -> None:
    forms = [type(patched(bytes(size), [b"append", b"x"], may_divide=True)) for size in (LONG, LONG + 1)]
    assert forms == [bytes, LongString]


@pytest.mark.parametrize("expires_ms", [0, 5])
def test_frames_snapshots_and_sizes_are_those_of_the_bytes(expires_ms: int) -> None:
    value = Random(1).randbytes(LONG + 1)
    whole, in_segments = written(9, value, expires_ms), written(9, divided(value), expires_ms)

    assert type(text(in_segments)) is type(pack_record(in_segments)[1]) is bytes
    assert (text(in_segments), pack_record(in_segments)) == (value, pack_record(whole))
    assert encode_record(in_segments) == encode_record(whole)
    assert size_of(b"k", in_segments, 0) == size_of(b"k", whole, 0)
    assert weight(b"k", in_segments) == weight_of_any(b"k", in_segments) == weight(b"k", whole)


@pytest.mark.parametrize(("offset", "piece"), [(-1, b"x"), (1 << 29, b"x"), (0, "x" * SEGMENT)])
def test_a_patch_that_fits_no_string_is_refused(offset: int, piece: bytes) -> None:
    with pytest.raises(ProtocolError, match="offset"):
        divided(b"abc").with_piece(offset, piece)
