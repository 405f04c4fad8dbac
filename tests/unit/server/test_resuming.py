"""The native core resumes behind a request that it has declined."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from tests.items import SHARDED
from trio_dynomite.testing.sim_cluster import SimCluster


def run_counted(cluster, node, level, requests):
    """Return the replies to a pipeline, and how many of its requests the core has taken."""
    before = int(cluster.info(node, "stats")["native_commands_processed"])
    replies = cluster.connect(node, level).pipeline(*requests)
    return replies, int(cluster.info(node, "stats")["native_commands_processed"]) - before


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
@pytest.mark.parametrize("node", ["a1", "b1"])
def test_python_runs_only_the_declined_requests(node, level):
    requests = [*["INCR n"] * 20, "ECHO between"] * 3 + ["INCR n"] * 20

    replies, in_core = run_counted(SimCluster.started(), node, level, requests)

    assert replies[20::21] == ["between"] * 3
    assert [reply for reply in replies if reply != "between"] == list(range(1, 81))
    assert in_core == 80


def test_python_keeps_a_pipeline_in_which_the_core_would_wait_for_few_requests():
    requests = [*["INCR n"] * 5, "ECHO between"] * 10

    _, in_core = run_counted(SimCluster.started(), "b1", "DC_QUORUM", requests)

    assert in_core == 5


def test_the_core_does_not_resume_within_a_transaction():
    requests = ["ECHO first", "MULTI", *["INCR n"] * 20, "EXEC", *["INCR n"] * 20]

    replies, in_core = run_counted(SimCluster.started(), "a1", "DC_QUORUM", requests)

    assert replies[22:] == [list(range(1, 21)), *range(21, 41)]
    assert in_core == 20


@pytest.mark.parametrize("before", [[], ["WAIT 2 0"]])
def test_a_client_that_leaves_while_it_blocks_takes_nothing(before):
    cluster = SimCluster.started()
    client = cluster.connect("b1")
    client.send("INCR n", *before, "BLPOP jobs 0", *["GET n"] * 40)
    cluster.wait(1)
    client.send("GET n")
    cluster.wait(1)

    client.close()
    cluster.wait(1)

    assert cluster.ask("a1", "RPUSH jobs one") == 1
    cluster.wait(1)
    assert cluster.ask("a1", "LLEN jobs") == 1


@pytest.mark.slow
@settings(max_examples=60)
@given(
    st.lists(st.tuples(st.sampled_from(["INCR", "GET", "MSET", "ECHO"]), st.integers(1, 24)), max_size=12),
    st.sampled_from(["a1", "b2"]),
)
def test_requests_keep_their_order_between_the_core_and_python(runs, node):
    cluster = SimCluster.started(SHARDED)
    near, far = cluster.key_of("a1"), cluster.key_of("a2")
    requests, expected, count = [["SET", near, 0]], ["OK"], 0
    for command in [command for command, length in runs for _ in range(length)]:
        count += command in ("INCR", "MSET")
        request, reply = {
            "INCR": (["INCR", near], count),
            "GET": (["GET", near], str(count)),
            "MSET": (["MSET", near, count, far, count], "OK"),
            "ECHO": (["ECHO", count], str(count)),
        }[command]
        requests.append(request)
        expected.append(reply)

    assert cluster.connect(node).pipeline(*requests) == expected
