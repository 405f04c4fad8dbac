"""The admin port of a simulated node: its real endpoints, on a Trio clock that follows virtual time."""

from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Any

import msgspec
import trio
import trio.testing
from starlette.requests import Request

from trio_dynomite.admin.application import ENDPOINTS
from trio_dynomite.admin.draining import drain
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.replies import RefusedError
from trio_dynomite.admin.site import Site
from trio_dynomite.admin.task import AdminTask
from trio_dynomite.testing.sim_node import SimNode

_STEP_S = 0.01
_BUSY_S = 0.5
"""A task cannot begin while its process waits for a sync."""


def observer_of(node: SimNode) -> Observer:
    """A new view of the cluster from a running node, which has no old reports."""
    assert node.is_up, f"{node.name} does not run"
    turn = node.run_turn()
    return Observer(node.front, lambda act=lambda: None: turn(act))


def post(node: SimNode, path: str, fields: Mapping[str, object], within_s: float) -> dict[str, Any]:
    """Send a POST request, and return the JSON of the reply. A refusal or a timeout has the field `error`."""
    endpoints = {one.path: one for part in ENDPOINTS.values() for one in part if one.changes}
    assert path in endpoints, f"the paths that take a POST are: {' '.join(endpoints)}"
    observer = observer_of(node)
    site = Site(AdminTask(observer, partial(drain, node.coordinator, observer.turn)))

    async def receive() -> dict[str, Any]:
        return {"type": "http.request", "body": msgspec.json.encode(fields)}

    async def answer() -> dict[str, Any]:
        try:
            response = await endpoints[path].answer(site, Request({"type": "http"}, receive))
        except RefusedError as refusal:
            return {"error": str(refusal)}
        return dict(msgspec.json.decode(response.body))

    return run(node, answer, within_s)


def run(node: SimNode, answer: Callable[[], Awaitable[dict[str, Any]]], within_s: float) -> dict[str, Any]:
    """Run a task of a node while virtual time passes. It ends early with the node's process."""
    node.simulation.timeline.run_while(lambda: node.is_stalled and not node.is_paused, _BUSY_S)
    clock, run_number = trio.testing.MockClock(), node.run_number
    result: dict[str, Any] = {"error": f"{node.name} has not answered"}

    async def finish(scope: trio.CancelScope) -> None:
        nonlocal result
        result = await answer()
        scope.cancel()

    async def pass_time() -> None:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(finish, nursery.cancel_scope)
            for _ in range(round(within_s / _STEP_S) + 1):
                await trio.testing.wait_all_tasks_blocked()
                node.simulation.run_for(_STEP_S)
                if not node.is_up or node.run_number != run_number:
                    break
                clock.jump(_STEP_S)
            nursery.cancel_scope.cancel()

    trio.run(pass_time, clock=clock)
    return result
