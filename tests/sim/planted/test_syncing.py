"""A simulated power failure finds bugs in when and how a node syncs. Each test plants one in its source."""

import inspect
import sys
import textwrap
from functools import partial

import pytest

from tests.sim.planted.planting import find
from trio_dynomite.storage.rocksdb.store import RocksStore
from trio_dynomite.storage.rocksdb.syncing import Syncing
from trio_dynomite.testing.stories.checker import play
from trio_dynomite.testing.stories.story import Story

SYNC_FIRST = "self.sync_now(); self._book.fetcher.end_turn()"
BUGS = {
    "no sync": (RocksStore, "_end_turn", {"self.sync_now()": "pass"}),
    "a sync that does not reach the disk": (Syncing, "_sync_in_turn", {"wal(True)": "wal(False)"}),
    "a reply before the sync": (
        RocksStore,
        "_end_turn",
        {"self.sync_now()": "pass", "self._book.fetcher.end_turn()": SYNC_FIRST},
    ),
}
"""With the last one, the next turn syncs a commit."""
KNOWN = {"no sync": 21, "a sync that does not reach the disk": 75, "a reply before the sync": 403}
POWER_FAILURE = "unplug-at-reply a1; start b1 c1; wait 4; try-read b1; settle;"


def plant(bug, patch):
    owner, name, edits = BUGS[bug]
    source = textwrap.dedent(inspect.getsource(getattr(owner, name)))
    for old, new in edits.items():
        assert source.count(old) == 1, f"{name} has changed"
        source = source.replace(old, new)
    made = {}
    exec(source, vars(sys.modules[owner.__module__]), made)
    patch.setattr(owner, name, made[name])


def verdict():
    steps = f"stop; settle; {POWER_FAILURE * 3}"  # so that more than the latest writes are synced
    return play(Story(steps, storage="synced-rocksdb", has_defaults=True)).kind


def test_power_failure_at_a_reply_loses_nothing():
    assert not verdict()


@pytest.mark.parametrize("bug", BUGS)
def test_power_failure_at_a_reply_finds(bug, monkeypatch):
    plant(bug, monkeypatch)

    assert verdict() in ("absent", "stale", "undeleted")


@pytest.mark.thorough
@pytest.mark.parametrize("bug", BUGS)
def test_random_story_finds(bug):
    find(partial(plant, bug), "story", KNOWN[bug], bug)
