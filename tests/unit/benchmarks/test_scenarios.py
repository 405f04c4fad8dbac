"""Which scenarios there are, and what judges them."""

import itertools

import pytest

from benchmarks.load import Load, Words, Work
from benchmarks.scenarios import (
    JUDGED,
    ONE_NODE,
    RACKS_QUORUM,
    TARGETS,
    Keys,
    Part,
    every,
    select,
)
from tests.unit.benchmarks.rounds import scenario


def words_of(work: Work) -> Words:
    assert isinstance(work, Load)
    return work.words


def test_every_scenario_has_a_name_of_its_own() -> None:
    names = [each.name for each in every()]
    assert len(set(names)) == len(names)


def test_all_combinations_that_were_promised_are_measured() -> None:
    strings = select("strings")
    seen = {(each.shape.name, each.op.name, each.value_bytes, each.in_flight) for each in strings}
    counters = 3 * 2
    assert len(seen) == 3 * 2 * 2 * 2 + counters + 1
    for keys in Keys:
        assert any(each.keys is keys and each.shape is RACKS_QUORUM for each in strings)


def test_messages_are_measured_on_one_node_and_at_a_quorum() -> None:
    seen = {(each.shape, each.in_flight) for each in select("messages")}
    assert seen == set(itertools.product((ONE_NODE, RACKS_QUORUM), (1, 16)))


def test_servers_are_started_once_for_each_group() -> None:
    groups = [each.group for each in every()]
    starts = [group for n, group in enumerate(groups) if n == 0 or groups[n - 1] != group]
    assert len(starts) == len(set(starts))


def test_every_target_belongs_to_a_scenario() -> None:
    judged = select(JUDGED)
    assert {each.name for each in judged} == set(TARGETS)
    assert all(each.limits == TARGETS[each.name] for each in judged)


def test_a_selection_is_by_part_or_by_some_of_the_name() -> None:
    assert {each.part for each in select("messages")} == {Part.MESSAGES}
    assert {each.op.name for each in select("PUBLISH")} == {"PUBLISH"}
    assert {each.shape for each in select("1-node")} == {ONE_NODE}
    assert select("no such thing") == []
    name = "1-node/any-node/GET/32/1"  # which others begin with
    assert [each.name for each in select(name)] == [name]
    assert select(None) == list(every())


def test_the_key_pattern_says_where_the_work_goes() -> None:
    aware = scenario("3-racks-one/token-aware/SET/32/1")
    assert words_of(aware.work("t5")) == ("SET", "{t5}:__rand_int__", "x" * 32)
    assert words_of(scenario("3-racks-one/any-node/GET/32/1").work("t5")) == ("GET", "key:__rand_int__")


def test_all_primaries_have_as_many_keys_together_as_redis_has() -> None:
    owners = scenario("3-racks-one/token-aware-all-nodes/GET/32/1")
    ours, theirs = owners.cluster_work(3), owners.work("t5")
    assert isinstance(theirs, Load)
    assert words_of(ours) == words_of(theirs) == ("GET", "key:{tag}:__rand_int__")
    assert (ours.cluster, theirs.cluster) == (True, False)
    assert 3 * ours.random_keys == pytest.approx(theirs.random_keys, abs=3)


def test_a_cluster_is_filled_with_what_the_load_reads() -> None:
    for name in ("3-racks-one/any-node/GET/32/1", "3-racks-one/any-node/SET/32/1"):
        filling = scenario(name).cluster_fill(3)
        assert filling.words == ("SET", "key:{tag}:__rand_int__", "x" * 32)
        assert filling.random_keys == scenario(name).cluster_work(3).random_keys
    counters = scenario("3-racks-one/any-node/INCR/32/1")
    assert counters.cluster_fill(3).words == counters.cluster_work(3).words
