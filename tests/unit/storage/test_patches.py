"""The latest patches of large lists: which are kept, and for how long."""

import pytest

from trio_dynomite.data.record import Record, with_body
from trio_dynomite.data.sequence import ListBody
from trio_dynomite.storage import patches
from trio_dynomite.storage.patches import Patches, effects_of

PUSH = [b"push", 0, [b"v" * 100]]


def version(stamp: int, size: int = 1000) -> Record:
    body = ListBody()
    body.items.extend([b"v" * 100] * size)
    return with_body(stamp << 32 | 9, body)


def push(kept: Patches, key: bytes, versions: range, size: int = 1000) -> None:
    for stamp in versions:
        kept.add(key, stamp - 1 << 32 | 9, version(stamp, size), PUSH)


def clocks(kept: Patches, key: bytes, first: int, last: int, count_max: int = 1000) -> list[int]:
    found = kept.between(key, first << 32 | 9, last << 32 | 9, count_max)
    return [effect[3] for _, effect in effects_of(0, key, found)]


def test_patch_history_leads_from_a_known_list_version_to_the_current_one() -> None:
    kept = Patches()
    push(kept, b"k", range(5, 10))
    assert clocks(kept, b"k", 4, 9) == [5, 6, 7, 8, 9]
    assert clocks(kept, b"k", 6, 9, count_max=2) == [7, 8]
    assert not clocks(kept, b"k", 3, 9)
    assert not clocks(kept, b"k", 6, 10), "the list was replaced since"


def test_patch_on_an_earlier_version_replaces_the_later_patch_history() -> None:
    kept = Patches()
    push(kept, b"k", range(5, 10))
    kept.add(b"k", 7 << 32 | 9, version(11), PUSH)  # as after a script that was undone
    assert not clocks(kept, b"k", 8, 11)
    assert clocks(kept, b"k", 7, 11) == [11]


def test_a_small_list_keeps_no_patches() -> None:
    kept = Patches()
    push(kept, b"k", range(1, 10), size=50)
    assert not kept.size


def test_a_small_patch_of_few_large_elements_is_kept() -> None:
    kept, body = Patches(), ListBody()
    body.items.extend([b"v" * 30_000] * 20)
    kept.add(b"k", 1 << 32 | 9, with_body(2 << 32 | 9, body), PUSH)
    assert clocks(kept, b"k", 1, 2) == [2]


def test_patches_take_no_more_memory_than_their_list() -> None:
    kept = Patches()
    push(kept, b"k", range(1, 500), size=200)
    assert 20_000 < kept.size < 30_000
    assert clocks(kept, b"k", 497, 499) == [498, 499]


def test_full_patch_history_evicts_the_least_recently_written_key(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(patches, "NODE_BYTES", 3000)
    kept = Patches()
    for key, stamp in ((b"a", 1), (b"b", 1), (b"a", 2), (b"c", 1)):
        push(kept, key, range(stamp, stamp + 1))
    assert kept.size <= 3000
    assert [clocks(kept, b"a", 0, 2), clocks(kept, b"b", 0, 1), clocks(kept, b"c", 0, 1)] == [[1, 2], [], [1]]
