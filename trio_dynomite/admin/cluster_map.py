"""The cluster map: show it, and change it (`topology/changes.py`)."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from trio_dynomite.admin.bodies import given
from trio_dynomite.admin.endpoint import Endpoint, Field, post
from trio_dynomite.admin.replies import RefusedError, json_reply
from trio_dynomite.admin.states import refuse_if_starting
from trio_dynomite.config.kinds import PRIMARIES
from trio_dynomite.coordinator.moves.proposals import Proposal
from trio_dynomite.topology import changes
from trio_dynomite.topology.cluster_map import OWNED, TARGET, ClusterMap

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site
    from trio_dynomite.model import Node

_CONFLICT = 409
_MOVABLE = ("spread", "one rack")
"""Not "auto": only a new cluster begins with that."""


async def show(site: Site, request: Request) -> Response:
    """The cluster map that this node uses."""
    members = site.coordinator.cluster.members
    if refusal := members.epochs.why_no_plan:
        raise RefusedError(_CONFLICT, refusal)
    return json_reply(summary(members.cluster_map))


async def change(site: Site, request: Request) -> Response:
    """Make the next epoch, or only show it."""
    asked, members = await given(request, _CHANGE), site.coordinator.cluster.members
    refuse_if_starting(site.coordinator)
    cluster_map = members.cluster_map
    wanted = {field for field, value in asked.items() if value}
    if cluster_map.follows_files and cluster_map.incomplete and wanted == {"rebalance"}:
        return await _propose(
            site, request, partial(Proposal, partial(replace, incomplete=()), needs_planner=False)
        )
    base, leavers = _base(site), _names(asked, "remove")
    known = members.table.known
    if not asked.get("ignore_unknown") and (unknown := [name for name in leavers if name not in known]):
        raise RefusedError(404, f"there is no node {unknown[0][:60]!r}")
    configured = await _configured_weights(site, [one for one in _names(asked, "add") if not base.share(one)])
    edit = partial(_edited, asked, site.coordinator.table.ring.nodes, configured)
    try:
        preview = edit(replace(members.epochs.draft(), follows_files=False))
    except changes.MapError as refusal:
        raise RefusedError(_CONFLICT, str(refusal)) from None
    if leavers:
        _refuse_to_empty_homes(site, preview)
    if asked.get("preview"):
        return json_reply(summary(preview))
    staying = site.coordinator.table.ring.nodes.keys() - {one.name for one in base.shares if one.is_leaving}
    is_repeated = wanted - {"whole_racks", "ignore_unknown"} == {"remove"} and staying.isdisjoint(leavers)
    if is_repeated and base.follows_files:
        return await show(site, request)  # CLUSTER FORGET has done that, without the planner
    return await _propose(
        site, request, partial(Proposal, edit, adopts=asked.get("adopt", False), leavers=leavers)
    )


def _refuse_to_empty_homes(site: Site, preview: ClusterMap) -> None:
    homes = site.coordinator.homes.routing.homing.now.datacenters
    staying = {share.place[0] for share in preview.shares if not share.is_leaving}
    if emptied := sorted((homes & {share.place[0] for share in preview.shares}) - staying):
        raise RefusedError(
            400,  # `remove --force` goes on after a conflict
            f"no node would be left in {emptied[0]}, which is the home of keys. Move them first, with --force"
            f" if it is lost: trio-dynomite home {min(staying)} --from {emptied[0]}",
        )


async def _propose(
    site: Site, request: Request, make: Callable[[Callable[[str], None]], Proposal]
) -> Response:
    proposals = site.coordinator.moves.proposals
    refusal: str = await site.observer.result_of(lambda done: proposals.add(make(done)))
    if refusal:
        raise RefusedError(_CONFLICT, refusal)
    return await show(site, request)


async def _configured_weights(site: Site, names: list[str]) -> dict[str, int]:
    """Ask nodes for the weights in their files. For those that do not answer, use this node's file."""
    proposals = site.coordinator.moves.proposals
    weights = dict(proposals.members.table.known_map.weights)
    answers = await site.observer.result_of(partial(proposals.ask, names))
    return weights | {name: answer.weight for name, answer in answers.items()}


def _base(site: Site) -> ClusterMap:
    try:
        return site.coordinator.moves.proposals.base()
    except changes.MapError as refusal:
        raise RefusedError(_CONFLICT, str(refusal)) from None


def _edited(
    asked: Mapping[str, Any],
    members: Mapping[str, Node],
    configured: Mapping[str, int],
    cluster_map: ClusterMap,
) -> ClusterMap:
    """Apply a request to a cluster map. Raises MapError."""
    if asked.get("cancel"):
        cluster_map = changes.cancel(cluster_map)
    weights = _weights(asked)
    for name in _names(asked, "add"):
        if name in members:
            place = members[name].place
        elif asked.get("preview") and "rack" in asked:
            place = asked.get("datacenter", "dc1"), asked["rack"]
        else:
            raise changes.MapError(f"there is no node {name[:60]!r}: start it first")
        if "replaces" in asked:
            cluster_map = changes.take_place(cluster_map, name, place, asked["replaces"])
        elif cluster_map.share(name) is None:
            cluster_map = changes.join(cluster_map, name, place, weights.pop(name, configured.get(name)))
        else:
            cluster_map = changes.join(cluster_map, name, place)
    if leavers := _names(asked, "remove"):
        cluster_map = changes.remove(cluster_map, leavers, whole_racks=asked.get("whole_racks", False))
    if weights or asked.get("rebalance"):
        cluster_map = changes.rebalance(cluster_map, weights)
    return (
        replace(cluster_map, spreads=asked["primaries"] == "spread") if "primaries" in asked else cluster_map
    )


def _names(asked: Mapping[str, Any], field: str) -> list[str]:
    return [name for name in asked.get(field, "").split(",") if name]


def _weights(asked: Mapping[str, Any]) -> dict[str, int]:
    pairs = [pair.partition("=") for pair in _names(asked, "weights")]
    if not all([weight.isdecimal() and len(weight) < 10 for _, _, weight in pairs]):
        raise changes.MapError("a weight must be given as NODE=NUMBER")
    return {name: int(weight) for name, _, weight in pairs}


def summary(cluster_map: ClusterMap) -> dict[str, Any]:
    """The cluster map for programs and the command line."""
    nodes, moving = list[dict[str, Any]](), 0
    for (datacenter, name), rack in cluster_map.racks().items():
        owned, target = (cluster_map.slot_counts(rack, layout) for layout in (OWNED, TARGET))
        moving += sum([len(move.slots) for move in cluster_map.moves_between(rack, OWNED, TARGET)])
        nodes += [
            {"name": one.name, "datacenter": datacenter, "rack": name, "weight": one.weight}
            | {"slots": owned[one.name], "target_slots": target[one.name], "is_leaving": one.is_leaving}
            for one in rack
        ]
    return {
        "version": cluster_map.epoch,
        "primaries": next(name for name, spreads in PRIMARIES.items() if spreads is cluster_map.spreads),
        "is_moving": cluster_map.is_moving,
        "slots_to_move": moving,
        "nodes": nodes,
    }


_CHANGE = (
    *[
        Field(name=name, meaning=meaning, is_needed=False)
        for name, meaning in (
            ("add", "members that get a share or stay, between commas"),
            ("remove", "nodes that hand their slots over, between commas"),
            ("weights", "NODE=NUMBER, between commas"),
            ("replaces", "the node whose slots the added one takes"),
            ("datacenter", "in a preview: that of an added node that is no member yet"),
            ("rack", "likewise"),
        )
    ],
    Field(name="primaries", meaning="where the primaries are", choices=_MOVABLE, is_needed=False),
    *[
        Field(name=name, meaning=meaning, type="boolean", is_needed=False)
        for name, meaning in (
            ("rebalance", "make the shares of all racks equal"),
            ("cancel", "cancel all moves"),
            ("adopt", "hand a ring with configured tokens to the planner"),
            ("whole_racks", "racks may lose all their nodes"),
            ("ignore_unknown", "`remove` may name nodes that are no members"),
            ("preview", "change nothing"),
        )
    ],
)

SHOW = Endpoint(
    path="/api/plan", answer=show, summary="Each node's slots, now and after the moves", errors=(409,)
)
CHANGE = post(
    "/api/plan", change, "Change the plan of the ring; the nodes then move the slots", _CHANGE, (404, 409)
)
