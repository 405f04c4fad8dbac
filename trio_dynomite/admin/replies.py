"""Replies over HTTP: JSON, text, and errors that say what to do."""

from collections.abc import Mapping

import msgspec
from starlette.responses import Response

from trio_dynomite.admin.endpoint import JSON, TEXT


class RefusedError(Exception):
    """A request that is not carried out: an HTTP status, and what was wrong, where, and what to do."""

    def __init__(self, status: int, reason: str) -> None:
        super().__init__(reason)
        self.status = status


def json_reply(value: object, status: int = 200, headers: Mapping[str, str] | None = None) -> Response:
    """An object as JSON."""
    return Response(msgspec.json.encode(value) + b"\n", status, headers, JSON)


def text_reply(text: str) -> Response:
    """Plain text."""
    return Response(text, media_type=TEXT)


def error_reply(status: int, reason: str, headers: Mapping[str, str] | None = None) -> Response:
    """What was wrong."""
    return json_reply({"error": reason}, status, headers)
