"""Backups of the whole cluster: begin one, and follow it (`backup/`)."""

import secrets
from typing import TYPE_CHECKING, Any

from msgspec.structs import asdict

from trio_dynomite.admin.bodies import given
from trio_dynomite.admin.endpoint import Endpoint, Field, post
from trio_dynomite.admin.permission import has_admin_token
from trio_dynomite.admin.replies import RefusedError, json_reply
from trio_dynomite.admin.states import refuse_if_starting
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.config.backup import destination
from trio_dynomite.protocol.calls import AskBackups

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

_WRONG, _FORBIDDEN, _CONFLICT = 400, 403, 409


async def show(site: Site, request: Request) -> Response:
    """The latest backups that a node has led."""
    return json_reply(await _led(site, request.query_params.get("node"), AskBackups()))


async def begin(site: Site, request: Request) -> Response:
    """Have the leader make a backup."""
    asked = await given(request, _BEGIN)
    if "to" in asked and not has_admin_token(site, request):
        raise RefusedError(
            _FORBIDDEN,
            "only the token of an operator may name a destination: set admin.token, or backup.destination",
        )
    try:
        address = destination(asked["to"]) if "to" in asked else ""
    except ValueError as why:
        raise RefusedError(_WRONG, f"the destination {why}") from None
    if not (address or (await _led(site, None, AskBackups()))["destination"]):
        raise RefusedError(_WRONG, "there is no destination: give one, or set backup.destination")
    call = AskBackups(secrets.token_hex(8), address)
    led = await _led(site, None, call)
    if all([run["id"] != call.run for run in led["runs"]]):
        raise RefusedError(_CONFLICT, "too many backups are waiting: try again when they have ended")
    return json_reply(led | {"id": call.run})


async def _led(site: Site, node: str | None, call: AskBackups) -> dict[str, Any]:
    refuse_if_starting(site.coordinator)
    if (backups := site.task.backups) is None:
        raise RefusedError(_CONFLICT, "this node makes no backups")
    node = node or backups.leader
    if (led := await backups.ask(node, call)) is LOST:
        raise RefusedError(_CONFLICT, f"{node[:100]} does not answer")
    return {"leader": node, "destination": led.destination or None, "runs": [*map(asdict, led.runs)]}


_BEGIN = (
    Field(name="to", meaning="a directory or s3://BUCKET/FOLDER; default: the setting", is_needed=False),
)

SHOW = Endpoint(
    path="/api/backups",
    answer=show,
    summary="The backups of the cluster that are under way, or have just ended",
    fields=(
        Field(name="node", meaning="the node that leads them; default: the present one", is_needed=False),
    ),
    errors=(409,),
)
BEGIN = post("/api/backups", begin, "Begin a backup of the whole cluster", _BEGIN)
