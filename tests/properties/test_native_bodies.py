"""The native core's containers do what Python's do: packed or large, growing or shrinking."""

from collections import deque
from itertools import islice
from math import inf
from random import Random
from typing import Any

import pytest
from sortedcontainers import SortedDict

from tests.search import TIMES
from trio_dynomite.data.buckets import PLACE_MASK, place
from trio_dynomite.data.cells import HASH, PARTS_FROM, SET, SORTED_SET, Cells, PythonCells, unpack_cells
from trio_dynomite.data.digests import SUM_MASK
from trio_dynomite.data.entry_id import ID_MAX
from trio_dynomite.data.ranges import ROOT, RangeReader, branches_of
from trio_dynomite.data.record import ABSENT, COUNTS, Record, tombstone
from trio_dynomite.native.cells import NativeCells
from trio_dynomite.native.tree import free_garbage
from trio_dynomite.storage.native_bodies import NativeBodies

SEEDS = range(max(1, int(2 * TIMES)))
KINDS = [HASH, SET, SORTED_SET]
SCORES = [0.0, -0.0, 1.0, -1.0, 0.5, inf, -inf, 1e14, -1e300, 5e-324]


def a_text(rng: Random) -> bytes:
    return rng.randbytes(rng.choice([0, 1, 8, 8, 8, 8, 127, 128, 240, 5000]))


def an_element(number: int) -> bytes:
    return b"e" * (300 if number % 17 == 5 else number % 3) + b"%d" % number if number else b""


def a_cell(kind: str, rng: Random, dead_share: float) -> Record:
    stamp = rng.choice(
        [(1 << 88) + (rng.randrange(1 << 20) << 32) + 7, rng.randrange(1 << 96), rng.randrange(1 << 30)]
    )
    expiry = (
        (stamp + 1, rng.choice([0, *range(1000, 1020)])) if kind == HASH and rng.random() < 0.2 else (0, 0)
    )
    if rng.random() < dead_share:
        return (stamp, None, *expiry, None)
    if kind != SET and rng.random() < 0.2:
        origins = sorted(rng.sample(range(1, 1 << 60, 1 << 56), rng.randint(1, 3)))
        counts = tuple([(origin, rng.randint(1, 9), rng.randrange(-(2**63), 2**63)) for origin in origins])
        return (stamp, rng.choice([b"", b"-5"] if kind == HASH else [0, 2.0]), *expiry, counts)
    score = rng.choice([rng.choice(SCORES), float(rng.randrange(-50, 1 << 40)), rng.random()])
    return (stamp, {HASH: a_text(rng), SET: b"", SORTED_SET: score}[kind], *expiry, None)


def numbers(body: Cells) -> tuple[int, ...]:
    return body.live, body.dead, len(body.cells), body.due_ms, body.digest & SUM_MASK


def scanned(body: Cells, count: int) -> list[bytes]:
    cursor, found = body.scan(0, count)
    while cursor:
        cursor, page = body.scan(cursor, count)
        found += page
    return [element for element, _ in found]


def assert_same(native: Cells, python: Cells, rng: Random, *, has_order: bool) -> None:
    """`has_order`: the body has always been small, so its elements are in the order of their writes."""
    listed: Any = list if has_order and native.kind != SORTED_SET else sorted
    assert numbers(native) == numbers(python)
    assert repr(sorted(native.cells.items())) == repr(sorted(python.cells.items()))  # 0 and 0.0 are equal
    assert listed(native.items()) == listed(python.items())
    assert listed(native.elements()) == listed(python.elements())
    assert listed(scanned(native, 200)) == listed(scanned(python, 200))
    assert list(native.deadlines(native.live)) == list(python.deadlines(python.live))
    assert native.overdue(1005) == python.overdue(1005)
    assert numbers(unpack_cells(native.pack())) == numbers(python)
    assert native.verify()
    for cursor, limit in ((0, 3), (rng.randrange(PLACE_MASK), 20), (2**64 - 1, 2**63)):
        for living in (True, False):
            mine, theirs = (body.cells.page(cursor, limit, living=living) for body in (native, python))
            assert mine == theirs
    for range_ in (ROOT, rng.choice(branches_of(ROOT))):
        assert RangeReader(native).digests(range_) == RangeReader(python).digests(range_)
    if native.kind == HASH:
        texts = [[text for portion in body.texts() for text in portion] for body in (native, python)]
        assert listed(texts[0]) == listed(texts[1])
    if native.kind == SORTED_SET:
        order, model = native.scores(), python.scores()
        assert list(order) == list(model)
        for pair in [(score, b"e") for score in SCORES] + list(islice(model, 0, None, 7)):
            assert order.bisect_left(pair) == model.bisect_left(pair)
        start, stop = sorted(rng.randint(0, len(model)) for _ in range(2))
        assert list(order.islice(start, stop, True)) == list(model.islice(start, stop, True))


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("names", [6, 100, 750])
@pytest.mark.parametrize("kind", KINDS)
def test_native_cells_equal_pythons(kind: str, names: int, seed: int) -> None:
    rng, native, python = Random(seed), NativeCells(kind), PythonCells(kind)
    for dead_share in (0.05, 0.5, 1, 0.2):
        for _ in range(max(100, 2 * names)):
            element, cell = an_element(rng.randrange(names)), a_cell(kind, rng, dead_share)
            known, forgets = python.cells.get(element), rng.random() < dead_share / 2
            assert native.cells.get(element) == known
            for body in (native, python):
                body.forget(element, known) if known and forgets else body.put(element, cell)
            assert numbers(native) == numbers(python)
        assert_same(native, python, rng, has_order=names <= 100)
        assert native.sweep(1005) == python.sweep(1005)
    other, reset = PythonCells(kind), rng.choice([0, (1 << 88) + 1])
    for element, cell in list(python.cells.items()):
        other.put(rng.choice([element, element + b"!"]), rng.choice([cell, a_cell(kind, rng, 0.3)]))
    for body in (native, python):
        body.merge(other, reset)
        body.cut(reset)
    assert_same(native, python, rng, has_order=False)


def test_large_native_sorted_set_equals_pythons_while_it_shrinks() -> None:
    rng, native, python = Random(1), NativeCells(SORTED_SET), PythonCells(SORTED_SET)
    members = [b"%d" % number for number in range(PARTS_FROM + 500)]
    for at, member in enumerate(members):
        for body in (native, python):
            body.put(member, (at + 1, float(at if at % 2 else 0), 0, 0, None))
    assert native.parts == [part & SUM_MASK for part in python.parts or ()]
    rng.shuffle(members)
    for left in (3000, 50, 0):
        while len(members) > left:
            member = members.pop()
            for body in (native, python):
                body.put(member, tombstone(1 << 40))
        assert_same(native, python, rng, has_order=False)


def test_a_large_body_is_freed_in_steps() -> None:
    body = NativeCells(SET)
    for number in range(50_000):
        body.put(b"%d" % number, (1, b"", 0, 0, None))
    while free_garbage():
        pass
    del body
    assert [free_garbage(), free_garbage()] == [True, False]


@pytest.mark.parametrize("make", [PythonCells, NativeCells], ids=["python", "native"])
def test_scans_and_samples_of_a_set_return_no_tombstones(make: Any) -> None:
    body, live = make(SET), [b"live%d" % number for number in range(200)]
    for member in [*live, *[b"gone%d" % number for number in range(3000)]]:
        body.put(member, (1, b"", 0, 0, None))
    for number in range(3000):
        body.put(b"gone%d" % number, tombstone(2))
    portions = [list(portion) for portion in body.cells.portions(living=True)]
    assert (sum(map(len, portions)), len(portions) <= 2) == (len(live), True)
    assert [member for member, _ in body.scan(0, 150)[1]] == sorted(live, key=place)[:150]
    assert {body.cells.sample(Random(seed).randrange)[0] for seed in range(50)} <= set(live)


@pytest.mark.parametrize("seed", SEEDS)
def test_a_native_sequence_equals_a_deque(seed: int) -> None:
    rng, containers = Random(seed), NativeBodies()
    native, model = containers.sequence(), deque[bytes]()
    for growth in (0.5, 0.9, 0.5, 0.1, 0.1, 0.8):
        for _ in range(800):
            at, text = rng.randrange(-len(model), len(model)) if model else 0, a_text(rng)[: 1 << 13]
            many = [text[:8]] * rng.choice([1, 1, 1, 70 if growth > 0.8 else 2])
            adding = [("insert", at, text), ("extend", [text]), ("extendleft", many), ("extend", many[:3])]
            taking = [("pop",), ("popleft",), ("__delitem__", at), ("__setitem__", at, text)]
            name, *arguments = rng.choice(adding if not model or rng.random() < growth else taking)
            assert getattr(native, name)(*arguments) == getattr(model, name)(*arguments)
            assert len(native) == len(model)
        assert (list(native), list(reversed(native))) == (list(model), list(reversed(model)))
        start, stop = sorted(rng.randint(0, len(model)) for _ in range(2))
        assert containers.slice(native, start, stop) == list(islice(model, start, stop))
        matches = [at for at, one in enumerate(model) if not one]
        assert native.find(b"", 40, False, stop) == [at for at in matches if at < stop][:40]
        assert (
            native.find(b"", 40, True, stop) == [at for at in matches[::-1] if at >= len(model) - stop][:40]
        )
    while model:
        assert (native[-1], native.popleft()) == (model[-1], model.popleft())
    assert native.size < 400
    with pytest.raises(IndexError):
        native.pop()


@pytest.mark.parametrize("seed", SEEDS)
def test_native_entries_equal_a_sorted_dictionary(seed: int) -> None:
    rng, native, model = Random(seed), NativeBodies().entries(), SortedDict[int, tuple[bytes, ...]]()
    ids = [0, ID_MAX, *[rng.randrange(50) << 64 | rng.randrange(20) for _ in range(600)]]
    for _ in range(2000):
        one, fields = rng.choice(ids), tuple([a_text(rng)[:200] for _ in range(rng.randrange(4))])
        assert (one in native, native.get(one)) == (one in model, model.get(one))
        if one in model and rng.random() < 0.5:
            del native[one], model[one]
        else:
            native[one] = model[one] = fields
        bounds = [rng.choice([None, -1, ID_MAX + 1, one, rng.choice(ids)]) for _ in range(2)]
        how: Any = (*bounds, (rng.random() < 0.5, rng.random() < 0.5), rng.random() < 0.5)
        assert list(islice(native.irange(*how), 3)) == list(islice(model.irange(*how), 3))
    assert (list(native), list(native.values())) == (list(model), list(model.values()))
    assert [native.peekitem(0), native.peekitem(-1)] == [model.peekitem(0), model.peekitem(-1)]


@pytest.mark.parametrize(
    "cell",
    [
        (1 << 96, b"", 0, 0, None),
        (1, "text", 0, 0, None),
        (1, [], 0, 0, None),
        (1, 1 << 64, 0, 0, None),
        (1, b"", 2, "soon", None),
        (1, b"", 0, 0, ((1, 2),)),
        (1, b"", 0, 0, ((1, 2, 1 << 63),)),
        b"short",
        b"\1" + bytes(13),
    ],
)
def test_native_hash_rejects_a_malformed_cell_and_stays_unchanged(cell: Any) -> None:
    body = NativeBodies().adopted((*ABSENT[:COUNTS], PythonCells(HASH)))[COUNTS]
    with pytest.raises((TypeError, ValueError, OverflowError)):
        body.put(b"field", cell)
    assert numbers(body) == numbers(PythonCells(HASH))
