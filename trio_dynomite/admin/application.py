"""The ASGI application: all endpoints, with request limits, and every error as JSON."""

import re
from collections.abc import Awaitable, Callable, Mapping
from typing import TYPE_CHECKING

import trio
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.routing import Route

from trio_dynomite.admin import backups, changes, cluster, cluster_map, dynomite, health, homes, manager
from trio_dynomite.admin.endpoint import Endpoint
from trio_dynomite.admin.limits import RequestLimits
from trio_dynomite.admin.openapi import openapi
from trio_dynomite.admin.permission import check
from trio_dynomite.admin.replies import RefusedError, error_reply, json_reply
from trio_dynomite.logs import get_logger

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

ANSWER_S = 60.0

log = get_logger()


async def _openapi(site: Site, request: Request) -> Response:
    return json_reply(openapi(ENDPOINTS))


ENDPOINTS: Mapping[str, tuple[Endpoint, ...]] = {
    "Health": health.ENDPOINTS,
    "The cluster": (*cluster.ENDPOINTS, cluster_map.SHOW, homes.SHOW, backups.SHOW),
    "Changes": (*changes.ENDPOINTS, cluster_map.CHANGE, homes.CHANGE, backups.BEGIN),
    "Dynomite's own": dynomite.ENDPOINTS,
    "Dynomite's manager": manager.ENDPOINTS,
    "This list": (Endpoint(path="/api/openapi.json", answer=_openapi, summary="All of this as OpenAPI 3.1"),),
}
"""In the order of `docs/admin.md`."""


def application(site: Site) -> RequestLimits:
    """The ASGI application of one node."""
    endpoints = [one for part in ENDPOINTS.values() for one in part]
    if site.observer.server.is_proxy:
        from trio_dynomite.admin import proxy  # it loads the library for metrics

        endpoints = [*proxy.ENDPOINTS]
    routes = [Route(one.path, _answer(site, one), methods=[one.method]) for one in endpoints]
    for route in routes:
        if route.path.startswith(manager.BASE):  # these paths ignore case
            route.path_regex = re.compile(route.path_regex.pattern, re.IGNORECASE)
    return RequestLimits(Starlette(routes=routes, exception_handlers={HTTPException: _unknown}))


def _answer(site: Site, endpoint: Endpoint) -> Callable[[Request], Awaitable[Response]]:
    async def answer(request: Request) -> Response:
        try:
            name = check(site, request, endpoint)
            with trio.move_on_after(ANSWER_S):
                answer = await endpoint.answer(site, request)
                if endpoint.changes:
                    _log_change(request, name)
                return answer
            return error_reply(504, f"there was no answer within {ANSWER_S:g} s: see the node's log")
        except RefusedError as refusal:
            headers = {"WWW-Authenticate": "Bearer"} if refusal.status == 401 else None
            if headers and "authorization" in request.headers:
                site.note_wrong_admin_token(_address(request))
            return error_reply(refusal.status, str(refusal), headers)
        except Exception as mistake:
            log.error("a request to the admin port failed", path=endpoint.path, exc_info=mistake)
            return error_reply(500, "internal error: the node's log has the details")

    return answer


def _log_change(request: Request, name: str) -> None:
    log.info("admin.changed", path=request.scope["path"], by=name or "anonymous", address=_address(request))


def _address(request: Request) -> str:
    return request.client.host if request.client else ""


async def _unknown(request: Request, error: Exception) -> Response:
    assert isinstance(error, HTTPException)
    path = request.scope["path"]
    what = {404: f"there is no {path}", 405: f"{path} does not accept {request.method}"}
    reason = what.get(error.status_code, error.detail)
    return error_reply(error.status_code, f"{reason}; /api/openapi.json lists all paths", error.headers)
