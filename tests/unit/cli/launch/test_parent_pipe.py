"""All nodes of a supervisor watch one pipe, and stop when it closes."""

import os

import trio
import trio.testing

from trio_dynomite.cli.launch.foreground import Stopper


async def test_a_node_stops_with_its_supervisor_and_leaves_the_mode_of_the_shared_pipe_alone() -> None:
    shared, supervisors = os.pipe()
    stopper = Stopper(grace_s=1.0)
    async with trio.open_nursery() as nursery:
        nursery.start_soon(stopper.watch_parent, shared)
        await trio.testing.wait_all_tasks_blocked()
        was_blocking, has_stopped_early = os.get_blocking(shared), stopper.stop.is_set()
        os.close(supervisors)

    assert was_blocking
    assert not has_stopped_early
    assert stopper.stop.is_set()
    os.close(shared)
