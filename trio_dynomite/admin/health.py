"""Liveness and readiness checks."""

from typing import TYPE_CHECKING

from trio_dynomite.admin.endpoint import Endpoint
from trio_dynomite.admin.permission import may_read
from trio_dynomite.admin.replies import json_reply
from trio_dynomite.cluster.bootstrap.recognition import GIVEN_UP
from trio_dynomite.membership.seeds import joined
from trio_dynomite.model import NodeState
from trio_dynomite.topology.steps import why_incomplete
from trio_dynomite.wording import counted

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site
    from trio_dynomite.cluster.roster import Roster
    from trio_dynomite.coordinator.coordinator import Coordinator

_HAS_COPIED = "has copied its slots, and waits for other nodes: see `status`"


def _why_rack_waits(coordinator: Coordinator) -> str:
    cluster_map, place = coordinator.cluster.members.cluster_map, coordinator.node.place
    return why_incomplete(place) if place in cluster_map.incomplete else ""


def _why_no_tokens(coordinator: Coordinator) -> str:
    from_file, learning = coordinator.moves.from_file, coordinator.moves.learning
    if from_file.is_deleted:
        has_left = coordinator.cluster.members.table.known_map.has_left
        return f"it was deleted from [[nodes]], and {'can be stopped' if has_left else 'hands its keys over'}"
    if names := ", ".join(from_file.with_other_list):
        return f"other nodes must restart with this node in [[nodes]] ({names})"
    if reason := _why_rack_waits(coordinator):
        return reason
    if from_file.is_wanted and not learning.slots:
        return from_file.obstacle or "it waits for the vote on its tokens: see `status`"
    doing = learning.obstacle or (
        _HAS_COPIED if learning.slots and learning.has_copied else "copies the slots of its tokens"
    )
    return from_file.obstacle or f"it {doing}"


def _why_keys_wait(coordinator: Coordinator) -> str:
    data = coordinator.own.data
    if coordinator.cluster.initial_sync.waits_for:
        return coordinator.cluster.initial_sync.waits_for
    if data.no_quorum and coordinator.roster.settings.writes_quorums:
        return f"a quorum {data.no_quorum}"
    return "building its indexes: `status` shows the progress" if coordinator.is_indexing() else ""


def _why_proxy_is_not_ready(roster: Roster) -> str:
    near = [peer for peer in roster.peers.values() if not roster.is_far(peer)]
    if roster.own.state is NodeState.STANDBY:
        return "the proxy is stopping"
    is_served = roster.has_served and any([peer.is_serving for peer in near])
    if is_served and not (roster.settings.writes_quorums and roster.lacks_majority()):
        return ""
    lacking = [
        f"{one.name}: {one.identity.refusal or one.presence.reason}" for one in near if not one.is_open
    ]
    return "; ".join(["the proxy reaches too few nodes that serve", *lacking])


def why_not_ready(coordinator: Coordinator) -> str:
    """Why the node does not serve; "" when it does."""
    state = coordinator.own.state
    if coordinator.roster.settings.is_proxy:
        return _why_proxy_is_not_ready(coordinator.roster)
    if knowing := [
        name for name, one in coordinator.roster.peers.items() if one.identity.refusal == GIVEN_UP
    ]:
        return f"refused by {min(knowing)}: {GIVEN_UP}"
    if state is NodeState.NORMAL and coordinator.moves.from_file.is_waiting:
        return coordinator.cluster.initial_sync.waits_for or _why_no_tokens(coordinator)
    if state is NodeState.NORMAL and coordinator.moves.awaits_rack:
        return "its rack has no copy of the keys yet"
    if state is NodeState.NORMAL and not coordinator.table.replica_sets[0].order:
        return _why_rack_waits(coordinator) or "its datacenter has no copy of the keys yet"
    if state is NodeState.NORMAL:
        return _why_keys_wait(coordinator)
    if state is NodeState.INIT:
        return "starting: the node is opening its storage"
    if state is NodeState.JOINING and coordinator.cluster.recognition.is_refused:
        peer = next(peer for peer in coordinator.roster.peers.values() if peer.identity.refusal)
        return f"refused by {peer.name}: {peer.identity.refusal}"
    members = coordinator.cluster.members
    if state is NodeState.JOINING and not members.table.is_introduced and members.discovery.seeds.refusals:
        address, reason = min(members.discovery.seeds.refusals.items())
        return f"refused by the seed {joined(*address)}: {reason}"
    if coordinator.cluster.initial_sync.waits_for:
        return coordinator.cluster.initial_sync.waits_for
    if state is NodeState.JOINING:
        return "joining: the node is waiting for its peers"
    if state is NodeState.STANDBY:
        return "drained or stopping: other nodes serve"
    if coordinator.cluster.clocks.is_off:
        return "its clock differs from the others' by more than timeouts.max_clock_drift"
    left = max([sync.slots_left for sync in coordinator.cluster.syncs], default=0)
    return f"syncing with other nodes: {counted(left, 'slot')} left"


async def livez(site: Site, request: Request) -> Response:
    """The process answers."""
    return json_reply({"alive": True})


async def readyz(site: Site, request: Request) -> Response:
    """200 while the node serves, else 503."""
    reason = why_not_ready(site.coordinator)
    reply = {"ready": not reason, "state": site.coordinator.own.state.name}
    tells_why = reason and may_read(site, request)
    return json_reply(reply | ({"reason": reason} if tells_why else {}), 503 if reason else 200)


ENDPOINTS = (
    Endpoint(
        path="/livez",
        answer=livez,
        summary="The node's process is alive, also during its initial sync",
        is_open=True,
    ),
    Endpoint(
        path="/readyz",
        answer=readyz,
        summary="Whether the node serves; 503 and the reason if not",
        errors=(503,),
        is_open=True,
    ),
    Endpoint(
        path="/health",
        answer=readyz,
        summary="The same as `/readyz`, for load balancers",
        errors=(503,),
        is_open=True,
    ),
)
