"""The cluster: its document, where a key is, this node's numbers, and the page that draws them."""

from importlib import resources
from typing import TYPE_CHECKING
from urllib.parse import parse_qsl

import msgspec
from starlette.responses import Response

from trio_dynomite.admin.endpoint import HTML, JSON, Endpoint, Field
from trio_dynomite.admin.replies import RefusedError, json_reply
from trio_dynomite.admin.site import SHARED_S, Shared

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from starlette.requests import Request

    from trio_dynomite.admin.site import Site

METRICS = "text/plain; version=0.0.4; charset=utf-8"
_POLICY = "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
_KINDS = {"html": HTML, "css": "text/css", "js": "text/javascript", "svg": "image/svg+xml"}


async def document(site: Site, request: Request) -> Response:
    """The cluster as this node sees it."""

    async def make() -> bytes:
        return msgspec.json.encode(await site.observer.document()) + b"\n"

    return await shared(site, request, make, JSON)


async def where(site: Site, request: Request) -> Response:
    """Where a key is. A key is bytes: what is no UTF-8 is written with %."""
    query = dict(parse_qsl(request.scope["query_string"].decode("latin-1"), True, encoding="latin-1"))
    if "key" not in query:
        raise RefusedError(400, "no key: ask /api/where?key=KEY")
    return json_reply(site.observer.where(query["key"].encode("latin-1")))


async def metrics(site: Site, request: Request) -> Response:
    """This node's numbers."""

    async def make() -> bytes:
        return site.observer.metrics()

    return await shared(site, request, make, METRICS)


async def page(site: Site, request: Request) -> Response:
    """The page, or a file that belongs to it."""
    name = request.path_params.get("name", "dashboard.html")
    files = {file.name: file for file in resources.files(__package__).joinpath("page").iterdir()}
    kind = _KINDS.get(name.rpartition(".")[2])
    if name not in files or kind is None:
        raise RefusedError(404, f"the page has no file {name[:60]!r}")

    async def make() -> bytes:
        return files[name].read_bytes()

    reply = await shared(site, request, make, kind, age_max_s=float("inf"))
    reply.headers["Content-Security-Policy"] = _POLICY
    reply.headers["Cache-Control"] = "no-cache"
    reply.headers["X-Content-Type-Options"] = "nosniff"
    return reply


async def shared(
    site: Site,
    request: Request,
    make: Callable[[], Awaitable[bytes]],
    media_type: str,
    *,
    age_max_s: float = SHARED_S,
) -> Response:
    """Return a cached reply, or make a new one if it is too old or the ring has changed."""
    path = request.scope["path"]  # not request.url, which older Starlettes let the Host header change
    answer = site.shared.get(path) or site.shared.setdefault(path, Shared(make, age_max_s))
    zipped = "gzip" in request.headers.get("Accept-Encoding", "")
    body, is_zipped = await answer.get(site.coordinator.table.ring.generation, zipped=zipped)
    headers = {"Vary": "Accept-Encoding"} | ({"Content-Encoding": "gzip"} if is_zipped else {})
    return Response(body, headers=headers, media_type=media_type)


ENDPOINTS = (
    Endpoint(path="/", answer=page, summary="The dashboard", gives=HTML, is_open=True),
    Endpoint(
        path="/page/{name}",
        answer=page,
        summary="The files of the dashboard",
        gives="*/*",
        fields=(Field(name="name", meaning="the name of a file"),),
        errors=(404,),
        is_open=True,
    ),
    Endpoint(path="/api/cluster", answer=document, summary="The cluster as this node sees it"),
    Endpoint(
        path="/api/where",
        answer=where,
        summary="The replicas and the primary of a key",
        fields=(Field(name="key", meaning="the key"),),
        errors=(400,),
    ),
    Endpoint(
        path="/metrics", answer=metrics, summary="This node's metrics, for Prometheus", gives="text/plain"
    ),
)
