"""Changes: what an operator has the node do. Where the Redis protocol has a command for it, that runs."""

from collections.abc import Callable
from typing import TYPE_CHECKING

import trio

from trio_dynomite import logs
from trio_dynomite.admin.bodies import given
from trio_dynomite.admin.console import ask
from trio_dynomite.admin.draining import left_behind
from trio_dynomite.admin.endpoint import Field, post
from trio_dynomite.admin.replies import RefusedError, json_reply
from trio_dynomite.admin.states import STATES, enter, refuse_if_starting
from trio_dynomite.cluster.bootstrap.creation import EXISTS
from trio_dynomite.model import Level, NodeState
from trio_dynomite.server.answers.cluster.members import forget as cluster_forget
from trio_dynomite.server.answers.cluster.repair import repair as cluster_repair
from trio_dynomite.server.answers.config.config import config_set
from trio_dynomite.topology.partitioner import SLOT_COUNT

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

DRAIN_S = 30.0
LEVELS = tuple(level.name for level in Level)
LOG_LEVELS = ("debug", "info", "warning", "error")


async def drain(site: Site, request: Request) -> Response:
    """Let other nodes become primary, and wait until running requests have finished."""
    await given(request, ())
    _refuse_if_stopping(site)
    refuse_if_starting(site.coordinator)
    coordinator, peers = site.coordinator, None
    with trio.move_on_after(DRAIN_S):
        peers = await site.task.drain()
    return json_reply(
        {
            "state": coordinator.own.state.name,
            "drained": peers is not None,
            "requests_in_flight": coordinator.load.in_flight,
            "unsent_to": left_behind(coordinator) if peers is None else peers,
        }
    )


async def state(site: Site, request: Request) -> Response:
    """Puts the node in a state."""
    wanted = (await given(request, _STATE))["state"]
    return json_reply({"state": set_state(site, NodeState[wanted])})


def set_state(site: Site, wanted: NodeState) -> str:
    """Request a state. Returns the current one, which may be an intermediate state."""
    _refuse_if_stopping(site)
    if wanted is not NodeState.NORMAL:  # a node that starts is on its way there
        refuse_if_starting(site.coordinator)
    site.task.was_drained = False
    site.observer.turn(lambda: enter(site.coordinator, wanted))
    return site.coordinator.own.state.name


def _refuse_if_stopping(site: Site) -> None:
    if site.task.is_stopping:
        raise RefusedError(409, "the node is stopping: its state cannot be changed any more")


async def consistency(site: Site, request: Request) -> Response:
    """CONFIG SET read-consistency and write-consistency."""
    wanted = await given(request, _CONSISTENCY)
    await set_levels(site, wanted)
    server = site.observer.server
    return json_reply({"read": server.read_level.name, "write": server.write_level.name})


async def set_levels(site: Site, wanted: dict[str, str]) -> None:
    """Set the level of `read`, `write` or both."""
    words = [word for kind, level in wanted.items() for word in (f"{kind}-consistency", level)]
    if not words:
        raise RefusedError(400, f"give 'read', 'write' or both: {', '.join(LEVELS)}")
    await ask(site, config_set, "CONFIG", "SET", *words)


async def log_level(site: Site, request: Request) -> Response:
    """Changes what is logged, until the node starts again."""
    level = (await given(request, _LOG_LEVEL))["level"]
    set_log_level(site, level)
    return json_reply({"level": level})


def set_log_level(site: Site, level: str) -> None:
    """Log from `level` up."""
    logs.configure(site.coordinator.node.name, level)


def current_log_level() -> int:
    """The log level, as a number of `logging`."""
    return next(each for each in (10, 20, 30, 40, 50) if logs.get_logger().is_enabled_for(each))


async def repair(site: Site, request: Request) -> Response:
    """CLUSTER REPAIR NOW."""
    slots = await given(request, _REPAIR)
    if slots:
        slots = {"first": 0, "last": SLOT_COUNT - 1} | slots
    words = [slots[name] for name in ("first", "last") if slots]
    pairs = await ask(site, cluster_repair, "CLUSTER", "REPAIR", "NOW", *words)
    return json_reply({"pairs": pairs})


async def forget(site: Site, request: Request) -> Response:
    """CLUSTER FORGET, by name."""
    fields = await given(request, _FORGET)
    refuse_if_starting(site.coordinator)
    name, words = fields["node"], ["FORCE"] if fields.get("force") else []
    members = site.coordinator.cluster.members.table.known
    if name not in members:
        raise RefusedError(
            404, f"there is no node {name[:60]!r}; the nodes are: {', '.join(sorted(members))}"
        )
    await ask(site, cluster_forget, "CLUSTER", "FORGET", name, *words)
    return json_reply({"forgotten": name})


async def create(site: Site, request: Request) -> Response:
    """Create the cluster, even if a machine knows of an earlier one."""
    least, coordinator = (await given(request, _CREATE)).get("nodes", 0), site.coordinator
    if coordinator.roster.has_served:
        return json_reply({"created": False})
    if (known := len(coordinator.own.ring.nodes)) < least:
        raise RefusedError(409, f"only {known} of {least} nodes have met")
    refusal = await _outcome(site, coordinator.cluster.creation.create)
    if refusal and not refusal.startswith(EXISTS):
        raise RefusedError(409, refusal)
    return json_reply({"created": not refusal})


async def accept_loss(site: Site, request: Request) -> Response:
    """Let all running nodes go on without the data that none of them has."""
    await given(request, ())
    cluster = site.coordinator.cluster
    if cluster.creation.is_pending:
        raise RefusedError(409, f"this node knows of no cluster yet: {cluster.creation.obstacle}")
    return json_reply({"nodes": await _outcome(site, cluster.losses.accept_everywhere)})


async def _outcome[T](site: Site, act: Callable[[Callable[[T], None]], None]) -> T:
    if site.coordinator.own.state is NodeState.INIT:
        raise RefusedError(409, "the node is opening its storage")
    sending, receiving = trio.open_memory_channel[T](1)
    site.observer.turn(lambda: act(sending.send_nowait))
    return await receiving.receive()


_CREATE = (Field(name="nodes", meaning="how many nodes must have met", type="integer", is_needed=False),)
_STATE = (
    Field(
        name="state",
        meaning="STANDBY: others serve. NORMAL: it serves again, once it has what it missed. WRITES_ONLY,"
        " RESUMING: it compares everything with the others first",
        choices=tuple(each.name for each in STATES),
    ),
)
_CONSISTENCY = (
    Field(name="read", meaning="the level of reads", choices=LEVELS, is_needed=False),
    Field(name="write", meaning="the level of writes", choices=LEVELS, is_needed=False),
)
_LOG_LEVEL = (Field(name="level", meaning="the lowest level that is logged", choices=LOG_LEVELS),)
_REPAIR = (
    Field(name="first", meaning="the first slot; 0 if left out", type="integer", is_needed=False),
    Field(name="last", meaning="the last slot; 16383 if left out", type="integer", is_needed=False),
)
_FORGET = (
    Field(name="node", meaning="the name of a node that is down and never comes back"),
    Field(name="force", meaning="also if it has the last copy of some keys", type="boolean", is_needed=False),
)

ENDPOINTS = (
    post("/api/drain", drain, "Before a stop: other nodes become primary, and running requests finish"),
    post("/api/state", state, "Take this node out of service, and back", _STATE),
    post(
        "/api/consistency",
        consistency,
        "The consistency levels of this node's clients, until it starts again",
        _CONSISTENCY,
    ),
    post("/api/log-level", log_level, "What this node logs, until it starts again", _LOG_LEVEL, errors=()),
    post("/api/repair", repair, "Every node compares its data with the other replicas now", _REPAIR),
    post("/api/forget", forget, "Take a node that never comes back out of the ring", _FORGET, (404, 409)),
    post("/api/create", create, "Begin an empty cluster, if all its nodes answer and are empty", _CREATE),
    post("/api/accept-loss", accept_loss, "Give up the data that no running node has"),
)
