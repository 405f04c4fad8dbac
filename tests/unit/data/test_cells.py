"""Bodies of hashes, sets and sorted sets: packing, merging and parts."""

from random import Random

import pytest

from trio_dynomite.data.cells import HASH, SET, SORTED_SET, Cells, PythonCells, unpack_cells
from trio_dynomite.data.record import Record

VALUES = {HASH: b"value", SET: b"", SORTED_SET: 1.5}


def a_cell(kind: str, rng: Random) -> Record:
    stamp, value = rng.randrange(1, 1 << 96), VALUES[kind]
    return rng.choice(
        [
            (stamp, value, 0, 0, None),
            (stamp, None, 0, 0, None),
            (stamp, value, stamp, 2_000_000_000_000 if kind == HASH else 0, None),
            (stamp, b"" if kind != SORTED_SET else 0, 0, 0, ((7, 1, 5),)),
        ]
    )


def a_body(kind: str, size: int, seed: int) -> Cells:
    rng, body = Random(seed), PythonCells(kind)
    for number in range(size):
        body.put(b"element:%d" % number, a_cell(kind, rng))
    body.made = max([cell[0] for _, cell in body.cells.items()], default=0)
    return body


def facts(body: Cells) -> tuple[object, ...]:
    scores = list(body.scores()) if body.kind == SORTED_SET else None
    return dict(body.cells.items()), body.digest, body.live, body.dead, body.due_ms, scores


@pytest.mark.slow
@pytest.mark.parametrize("kind", VALUES)
@pytest.mark.parametrize("size", [0, 1, 100, 512, 513, 5000])
def test_collection_is_equal_after_packing_and_unpacking(kind: str, size: int) -> None:
    body = a_body(kind, size, seed=size)
    copy = unpack_cells(body.pack())
    assert facts(copy) == facts(body)
    copy.put(b"element:new", (5, VALUES[kind], 0, 0, None))
    assert copy.verify()
    assert copy.cells.get(b"element:new") is not None


@pytest.mark.parametrize("sizes", [(10, 2000), (2000, 10), (1500, 2000), (5000, 5000)])
def test_merging_sets_keeps_the_newest_timestamp_of_each_member(sizes: tuple[int, int]) -> None:
    mine, theirs = (a_body(SET, size, seed) for seed, size in enumerate(sizes))
    newest: dict[bytes, int] = {}
    for body in (mine, theirs):
        for element, cell in body.cells.items():
            newest[element] = max(newest.get(element, 0), cell[0])
    mine.merge(theirs, 0)
    assert {element: cell[0] for element, cell in mine.cells.items()} == newest
    assert mine.verify()


def test_partial_pack_of_a_set_has_only_the_requested_members() -> None:
    body = a_body(SET, 1000, seed=1)
    part = unpack_cells(body.pack([b"element:3", b"element:5", b"unknown"]))
    assert dict(part.cells.items()) == {name: body.cells.get(name) for name in (b"element:3", b"element:5")}
    assert part.made == body.made
