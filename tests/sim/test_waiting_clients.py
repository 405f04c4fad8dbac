"""Clients whose requests wait for other nodes, with the native core and without."""

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

REQUEST_S = 4.0


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def frozen(request: pytest.FixtureRequest) -> SimCluster:
    """A cluster in which all but a1 have just been paused, and are not given up soon."""
    settings = {"timeouts.request": REQUEST_S, "timeouts.down_after": 30.0, "timeouts.idle": 1.0}
    cluster = SimCluster.started(settings=settings, uses_core=request.param)
    cluster.wait(1)
    cluster.pause("b1 c1")
    return cluster


def test_a_client_that_waits_for_a_reply_is_not_closed_as_idle(frozen: SimCluster) -> None:
    assert frozen.ask("a1", f"SET {frozen.key_of('b1')} v", within_s=REQUEST_S + 1).startswith("UNKNOWN")


def test_a_write_behind_an_unacknowledged_one_times_out_too(frozen: SimCluster) -> None:
    write = f"SET {frozen.key_of('a1')} v"
    frozen.connect("a1").send(write)

    assert frozen.ask("a1", write, within_s=REQUEST_S + 1).startswith("UNKNOWN")


@pytest.mark.parametrize("level", ["DC_ONE", "DC_QUORUM"])
def test_the_core_makes_only_a_megabyte_of_replies_behind_a_waiting_request(level: str) -> None:
    cluster = SimCluster.started()
    near, far, value = cluster.key_of("a1"), cluster.key_of("b1"), "v" * 300_000
    cluster.ask("a1", f"SET {near} {value}", "CONFIG RESETSTAT")
    cluster.delay("b1", "a1", 0.05, is_one_way=True)

    replies = cluster.connect("a1", level).send(f"SET {far} v", *[f"GET {near}"] * 20)

    assert int(cluster.info("a1")["total_commands_processed"]) == 1 + 1 + 4  # RESETSTAT, SET, GETs
    cluster.wait(1)
    assert replies == ["OK", *[value] * 20]


def test_commands_on_several_keys_in_a_pipeline_do_not_wait_for_each_other() -> None:
    cluster = SimCluster.started()
    far = cluster.key_of("b1")
    commands = [f"SET {far} v", f"DEL {far} {{{far}}}other"] * 200

    replies = cluster.connect("a1", "DC_ONE").pipeline(*commands, within_s=0.1)  # about 30 round trips

    assert replies == ["OK", 1] * 200
