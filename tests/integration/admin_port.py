"""HTTP requests to the admin port of a local node."""

import httpx

from trio_dynomite.testing.local import HOST, LocalNode


def base(node: LocalNode) -> str:
    return f"http://{HOST}:{node.admin_port}"


def get(node: LocalNode, path: str, **headers: str) -> httpx.Response:
    return httpx.get(base(node) + path, headers=headers, timeout=20)
