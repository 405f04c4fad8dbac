"""Detect requests that a page of another site sends through a user's browser.

A browser sends requests of any page to any address that it can reach, under a name that the page's owner
gives to that address (DNS rebinding). What tells them apart is Host, Origin, and what a page cannot change.
Source: https://developer.mozilla.org/en-US/docs/Web/HTTP/Guides/CORS, "Simple requests".
"""

import ipaddress
from collections.abc import Collection, Mapping

_JSON = "application/json"


def is_known_host(host: str, names: Collection[str]) -> bool:
    """Whether Host is an address, `localhost` or one of `names`, which another site cannot control.

    Some health checks send no Host; browsers always do."""
    name = _without_port(host).lower()
    if not name:
        return True
    try:
        ipaddress.ip_address(name)
    except ValueError:
        return name == "localhost" or name.endswith(".localhost") or name in names
    return True


def _without_port(host: str) -> str:
    if host.startswith("["):
        return host[1:].partition("]")[0]
    return host.partition(":")[0]


def why_foreign(method: str, headers: Mapping[str, str]) -> str:
    """What shows that a request to change something may come from a page of another site; "" if nothing does.

    `headers` has lower-case names, or ignores case."""
    origin = headers.get("origin")
    if origin is not None and origin.partition("://")[2] != headers.get("host", ""):
        return f"the request comes from a page of {origin}"
    if headers.get("sec-fetch-site", "none") not in ("none", "same-origin"):
        return "the request comes from a page of another site"
    if method == "GET" and headers.get("user-agent", "").startswith("Mozilla/"):
        return "a browser may not change anything with GET, because any page can make it do so; use curl"
    return ""


def is_json(headers: Mapping[str, str]) -> bool:
    """Whether Content-Type is JSON, which a page of another site cannot set."""
    return headers.get("content-type", "").partition(";")[0].strip().lower() == _JSON
