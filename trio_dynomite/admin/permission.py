"""Check admin tokens and roles, and refuse requests that another site sends through a browser."""

import base64
import binascii
from hmac import compare_digest
from typing import TYPE_CHECKING

from trio_dynomite.access.passwords import hashed
from trio_dynomite.admin.origins import is_json, is_known_host, why_foreign
from trio_dynomite.admin.replies import RefusedError
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.admin import OPERATOR

if TYPE_CHECKING:
    from starlette.requests import Request

    from trio_dynomite.admin.endpoint import Endpoint
    from trio_dynomite.admin.site import Site
    from trio_dynomite.config.admin import AdminToken

_NO_ADMIN_TOKEN = (
    "changes are disabled: set admin.token in cluster.toml and send it as"
    " 'Authorization: Bearer TOKEN', or set admin.open_changes = true to need no token"
)
_WRONG = "wrong token: send one from admin.token or admin.tokens in cluster.toml, and not its hash"
_READS = (
    "reading needs a token here: send one of admin.token or admin.tokens as 'Authorization: Bearer TOKEN'"
)


def check(site: Site, request: Request, endpoint: Endpoint) -> str:
    """The name of the request's admin token; "": none. Raises RefusedError to refuse the request."""
    admin_token = _known(site, request)
    if not endpoint.is_open and _lacks_tls(site, request):
        raise RefusedError(400, "this port speaks TLS only: ask with https://")
    if endpoint.changes:
        _check_changes(site, request, admin_token)
    elif not endpoint.is_open and admin_token is None and _guards_reading(site, request):
        raise RefusedError(401, _WRONG if "authorization" in request.headers else _READS)
    host = request.headers.get("host", "")
    is_for_here = not endpoint.is_open and site.settings.guards_reading(is_from_here=False)
    is_private = is_loopback(site.settings.host) or is_for_here
    if admin_token is None and (is_private or endpoint.changes) and not is_known_host(host, _names(site)):
        raise RefusedError(
            421,
            f"{host!r} is not a name of this node: use its address or localhost, also in a proxy's Host",
        )
    if endpoint.changes:
        if admin_token is None and (reason := why_foreign(request.method, request.headers)):
            raise RefusedError(403, reason)
        if request.method == "POST" and not is_json(request.headers):
            raise RefusedError(
                415, "send JSON, with 'Content-Type: application/json'; {} if there are no fields"
            )
    return "" if admin_token is None else admin_token.name


def has_admin_token(site: Site, request: Request) -> bool:
    """Whether a known admin token was sent. For a change, `check` has seen that it is an operator's."""
    return _known(site, request) is not None


def may_read(site: Site, request: Request) -> bool:
    """Whether the request may read more than the open paths."""
    is_allowed = not _guards_reading(site, request) or _known(site, request) is not None
    return is_allowed and not _lacks_tls(site, request)


def _is_from_here(request: Request) -> bool:
    return request.client is not None and is_loopback(request.client.host)


def _guards_reading(site: Site, request: Request) -> bool:
    return site.settings.guards_reading(is_from_here=_is_from_here(request))


def _lacks_tls(site: Site, request: Request) -> bool:
    """Whether it has crossed a network in plain text, which only health checks may."""
    is_near = is_loopback(site.settings.host) or _is_from_here(request)
    return not (request.scope["scheme"] == "https" or is_near or site.takes_plain_text)


def _check_changes(site: Site, request: Request, admin_token: AdminToken | None) -> None:
    """Raises RefusedError unless the admin token, or having none, is good for changes."""
    known = site.settings.known
    scheme = _scheme(request)
    if admin_token is not None and scheme != "bearer":
        # Browsers resend basic credentials automatically, also for pages of other sites.
        raise RefusedError(401, "to change something, send the token as 'Authorization: Bearer TOKEN'")
    if admin_token is not None:
        if admin_token.role != OPERATOR:
            raise RefusedError(
                403, f"the token {admin_token.name!r} is for reading only: its role is {admin_token.role!r}"
            )
    elif scheme == "bearer" and known:
        raise RefusedError(401, _WRONG)
    elif site.settings.open_changes:
        return
    elif any(each.role == OPERATOR for each in known):
        raise RefusedError(401, "send the token of admin.token: 'Authorization: Bearer TOKEN'")
    else:
        raise RefusedError(403, _NO_ADMIN_TOKEN)


def _scheme(request: Request) -> str:
    return request.headers.get("authorization", "").partition(" ")[0].lower()


def _known(site: Site, request: Request) -> AdminToken | None:
    """Find the admin token that was sent, comparing in constant time; None if it is unknown."""
    sent = _sent(request)
    if sent is None:
        return None
    given, found = hashed(sent), None
    for each in site.settings.known:
        if compare_digest(given, each.token):
            found = each
    return found


def _sent(request: Request) -> bytes | None:
    """A bearer token, or the password that programs send which know no bearer tokens (RFC 7617)."""
    sent = request.headers.get("authorization", "").partition(" ")[2].strip().encode("latin-1")
    match _scheme(request):
        case "bearer":
            return sent
        case "basic":
            try:
                return base64.b64decode(sent, validate=True).partition(b":")[2]
            except binascii.Error:
                return None
    return None


def _names(site: Site) -> set[str]:
    """The hosts of the cluster's nodes."""
    nodes = site.coordinator.table.ring.nodes.values()
    return {node.host.lower() for node in nodes} | {site.settings.host.lower()}
