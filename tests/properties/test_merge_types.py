"""Replicas converge for every type, whatever the order in which concurrent writes arrive.

Each node is a keyspace of its own, a primary that has heard of the others' writes late, twice, out of order
or, until the records are exchanged at the end, never. Clocks are skewed, and keys change their types all the
time.
"""

from contextlib import suppress
from random import Random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.engines import MakeStore, examples
from tests.writes import (
    EVERYTHING,
    KEYS,
    MIXED,
    SET,
    SORTED_SET,
    STRINGS,
    Site,
    assert_alike,
    assert_sound,
    exchange,
    expire,
    hash_count,
    hash_remove,
    hash_set,
    mark,
    run,
)
from trio_dynomite.data.effect import record_effect, unpack_record
from trio_dynomite.data.record import digest, version
from trio_dynomite.errors import CommandError
from trio_dynomite.testing.storms.soundness import plain

pytestmark = pytest.mark.usefixtures("few_slots")
seeds = st.integers(0, 2**32)
FEW: list[Any] = [SET, SORTED_SET, [hash_set, hash_remove, hash_count]]


def test_all_types_converge_once_records_are_exchanged(make_store: MakeStore) -> None:
    @examples(make_store, 400)
    @given(seeds)
    def check(seed: int) -> None:
        sites = run(make_store, seed, EVERYTHING, deliver=0.7)
        for site in sites:
            assert_sound(site)
        exchange(sites)
        for site in sites:
            assert_sound(site)
        assert_alike(sites)

    check()


def test_strings_with_client_flags_converge(make_store: MakeStore) -> None:
    @examples(make_store, 200)
    @given(seeds)
    def check(seed: int) -> None:
        sites = run(make_store, seed, STRINGS, deliver=0.7)
        for site in sites:
            assert_sound(site)
        exchange(sites)
        assert_alike(sites)
        versions = {tuple(version(site.record(key)) for key in KEYS) for site in sites}
        assert len(versions) == 1

    check()


def test_value_version_grows_only_when_the_value_changes(make_store: MakeStore) -> None:
    @examples(make_store, 100)
    @given(seeds)
    def check(seed: int) -> None:
        rng = Random(seed)
        site = Site(1, 0, make_store)
        for step in range(30):
            before, seen = site.record(KEYS[0]), site.keyspace.item(KEYS[0])
            act = rng.choice(STRINGS[:-1])
            with suppress(CommandError):  # it is no number
                act(site.keyspace, KEYS[0], rng)
            after, item = site.record(KEYS[0]), site.keyspace.item(KEYS[0])
            if act in (mark, expire) and item is not None:
                assert seen is not None
                assert item[2] == seen[2]
            elif after != before:
                assert version(after) > version(before), (step, act)

    check()


def test_cells_converge_by_effects_alone(make_store: MakeStore) -> None:
    @examples(make_store, 400)
    @given(seeds, st.sampled_from(FEW))
    def check(seed: int, acts: list[Any]) -> None:
        sites = run(make_store, seed, acts, deliver=1.0)
        for site in sites:
            assert_sound(site)
            assert [plain(site.record(key)) for key in KEYS] == [plain(sites[0].record(key)) for key in KEYS]

    check()


def test_types_that_change_converge_by_effects_alone(make_store: MakeStore) -> None:
    @examples(make_store, 400)
    @given(seeds)
    def check(seed: int) -> None:
        sites = run(make_store, seed, MIXED, deliver=1.0)
        for site in sites:
            assert [plain(site.record(key)) for key in KEYS] == [plain(sites[0].record(key)) for key in KEYS]

    check()


def test_record_of_any_type_is_equal_after_packing_and_unpacking(make_store: MakeStore) -> None:
    @examples(make_store, 400)
    @given(seeds)
    def check(seed: int) -> None:
        for site in run(make_store, seed, EVERYTHING, deliver=0.5):
            for key in KEYS:
                record = site.record(key)
                *_, payload, _ = record_effect(0, key, record)
                there = unpack_record(payload)
                assert plain(there) == plain(record)
                assert (digest(there) - digest(record)) % 2**192 == 0  # the core keeps no more bits

    check()


def test_merged_records_are_equal_in_any_order_of_replicas(make_store: MakeStore) -> None:
    def joined(seed: int, turns: list[int]) -> Any:
        sites = run(make_store, seed, EVERYTHING, deliver=0.3)
        fresh = Site(9, 0, make_store)
        for turn in turns:
            for key in KEYS:
                fresh.learn(key, sites[turn])
        return [plain(fresh.record(key)) for key in KEYS]

    @examples(make_store, 400)
    @given(seeds, st.permutations([0, 1, 2]))
    def check(seed: int, order: list[int]) -> None:
        assert joined(seed, order) == joined(seed, [0, 1, 2])

    check()
