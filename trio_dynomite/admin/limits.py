"""Read a request's body before its endpoint runs, with limits on size and time."""

from collections.abc import Iterable
from typing import TYPE_CHECKING

import trio
from attrs import define

from trio_dynomite.admin.replies import RefusedError, error_reply

if TYPE_CHECKING:
    from starlette.types import ASGIApp, Message, Receive, Scope, Send

BODY_MAX = 64 << 10
BODY_S = 10.0
"""How long a client may take to send the body."""


@define(eq=False)
class RequestLimits:
    """An ASGI application around another. Its connections have `end` in their state, which ends them."""

    app: ASGIApp

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        if scope["type"] != "http":
            await send({"type": "websocket.close"})
            return
        try:
            _refuse_two_lengths(scope["headers"])
            body = await _body(receive)
        except RefusedError as refusal:  # the rest of the body is unread, so the connection must end
            with trio.move_on_after(1):
                is_last = {} if scope["http_version"] == "2" else {"Connection": "close"}
                reply = error_reply(refusal.status, str(refusal), is_last)
                await reply(scope, receive, send)
            scope["state"]["end"]()
        else:
            await self.app(scope, _given(body, receive), send)


def _refuse_two_lengths(headers: Iterable[tuple[bytes, bytes]]) -> None:
    """Refuse a request that tells its length in two ways: a proxy may find another request in its body.

    RFC 9112, section 6.3."""
    names = {name.lower() for name, _ in headers}
    if {b"content-length", b"transfer-encoding"} <= names:
        raise RefusedError(400, "give Content-Length or Transfer-Encoding, not both")


async def _body(receive: Receive) -> bytes:
    """Read the body. Raises RefusedError if it is too long or too slow."""
    body, has_more = b"", True
    with trio.move_on_after(BODY_S):
        while has_more:
            message = await receive()
            body += message.get("body", b"")
            has_more = message.get("more_body", False)
            if len(body) > BODY_MAX:
                raise RefusedError(413, f"the body is longer than {BODY_MAX} bytes; send less")
        return body
    raise RefusedError(408, f"the body did not arrive within {BODY_S:g} s")


def _given(body: bytes, receive: Receive) -> Receive:
    """Gives the body that was read, and then what else comes."""
    messages: list[Message] = [{"type": "http.request", "body": body, "more_body": False}]

    async def give() -> Message:
        return messages.pop() if messages else await receive()

    return give
