"""A mistake in a story is named, with what to write, before a cluster is set up."""

import pytest

from trio_dynomite.testing.stories.checker import check
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.story import ImpossibleStepError

SEEDS = {"seeds": "a1 b1"}


@pytest.mark.parametrize(
    ("steps", "options", "words"),
    [
        ("write; kil a1", {}, "step 2, 'kil a1': 'kil' is no step; did you mean 'kill'?"),
        ("boom", {}, "there are: wait, end, write"),
        ("kill d1", {}, "'d1' is no node at this step; there are: a1, b1, c1"),
        ("kill a1, wait 2", {}, "'a1,' is no node"),
        ("start a2; edit a1 a2", {}, "'a2' is no node at this step"),
        ("expect-no-problem a9", {}, "'a9' is no node"),
        ("wait", {}, "an argument is missing\nWrite `wait SECONDS`"),
        ("wait 2s", {}, "'2s' is no number"),
        ("wait -1", {}, "'-1' is no number from 0 up"),
        ("wait inf", {}, "'inf' is no number"),
        ("wait 2 kill a1", {}, "too many arguments"),
        ("heal a1", {}, "Write `heal`"),
        ("load 0", {}, "above 0"),
        ("clock a1 fast", {}, "Write `clock NODE SECONDS-AHEAD`"),
        ("cut a1", {}, "Write `cut NODE NODE [one-way]`"),
        ("cut a1 b1 oneway", {}, "did you mean 'one-way'?"),
        ("write a1 strings", {}, "did you mean 'string'?"),
        ("backup a1", {}, "a label such as `monday` must come before the node a1"),
        ("backup old; restore a1", {}, "Write `restore LABEL [NODE ...]`"),
        ("backup old; kill; restore new", {}, "'new' is no label of an earlier `backup`; there are: old"),
        ("end; kill a1", {}, "step 2, 'kill a1': it follows `end`"),
        ("edit", {}, "an argument is missing"),
        ("edit a1,b1", {}, "is no name of a node"),
        ("edit a1 a1", {}, "a1 is listed twice"),
        ("add a2 joins=True", {}, 'seeds="a1 b1 c1"'),
        ("add a1", SEEDS, "a1 exists already"),
        ("add a2 join=True", SEEDS, "did you mean 'joins'?"),
        ("add a2 joins=true", SEEDS, "as in Python"),
        ("add a2 replaces='a7'", SEEDS, "'a7' is no node"),
        ("add a2 tokens=31", SEEDS, "must be a list"),
        ("rebalance a1", SEEDS, "Write `rebalance [NODE=WEIGHT ...]`"),
        ("set nodes.a9.weight 2", {}, "'a9' is no node"),
        ("set request 1", {}, "write SECTION.KEY"),
        ("set timeouts.request 2s", {}, "write timeouts.request as 2.0"),
        ("set consistency.write QUORUMM", {}, "DC_QUORUM"),
        ("change-storage a1 ram", {}, "memory|snapshots"),
        ("expect-keys a1 al", {}, "did you mean 'all'?"),
        ("expect-keys a1 all QUORUM", {}, "did you mean 'DC_QUORUM'?"),
        ("expect-problem a1 node_dwn", {}, "'node_dwn' is no kind of problem"),
        ("expect-no-problem a1 node-down", {}, "'node-down' is no kind of problem"),
        ("expect-no-log a1 peer.dwon", {}, "no node ever logs 'peer.dwon'"),
        ("", {"storage": "dsk"}, "storage='dsk': 'dsk' is no kind of storage; did you mean 'disk'?"),
        ("", {"join": True}, "'join' is no option of a story; there are: nodes, storage"),
        ("", {"nodes": 3}, 'such as "a1 b1"'),
        ("", {"seeds": ["a1"]}, 'such as "a1 b1"'),
        ("", {"seed": "a1 b1"}, "such as 1"),
        ("", {"racks": 3}, "write a dictionary"),
        ("", {"racks": {"z": "memory"}}, "'z' is no rack of this story"),
        ("", {"racks": {"a": "ram"}}, "'ram' is no kind of storage"),
        ("", {"settings": {"repair.grace": 1}}, "'repair.grace' is no setting"),
    ],
)
def test_mistake_is_refused_before_a_cluster_is_set_up(steps, options, words, monkeypatch):
    monkeypatch.delattr(Stage, "of")

    with pytest.raises(ImpossibleStepError) as refusal:
        check(steps, **options)

    assert words in str(refusal.value)
