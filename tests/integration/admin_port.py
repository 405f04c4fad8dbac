"""HTTP requests to the admin port of a local node."""

import ssl
from typing import Any

import httpx

from trio_dynomite.testing.local import HOST, PATIENCE_S, LocalNode

_TRUSTS_NOBODY = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
"""Without a context, httpx loads all public certificates for each request, even for one in plain text."""


def base(node: LocalNode) -> str:
    return f"http://{HOST}:{node.admin_port}"


def request(node: LocalNode, method: str, path: str, **options: Any) -> httpx.Response:
    return httpx.request(method, base(node) + path, verify=_TRUSTS_NOBODY, timeout=PATIENCE_S, **options)


def get(node: LocalNode, path: str, **headers: str) -> httpx.Response:
    return request(node, "GET", path, headers=headers)


def has_problem(node: LocalNode, kind: str) -> bool:
    """Whether the metrics of a node show a problem of this kind."""
    return f'trio_dynomite_problem{{kind="{kind}"' in get(node, "/metrics").text
