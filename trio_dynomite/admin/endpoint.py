"""An endpoint: what can be asked on the admin port. Routes, OpenAPI and documentation are made of these."""

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

from attrs import frozen

if TYPE_CHECKING:
    from starlette.requests import Request
    from starlette.responses import Response

    from trio_dynomite.admin.site import Site

JSON, TEXT, HTML = "application/json", "text/plain", "text/html"
Handler = Callable[["Site", "Request"], Awaitable["Response"]]


@frozen(kw_only=True)
class Field:
    """One thing to give: in the address, or in the JSON that is sent."""

    name: str
    meaning: str
    type: str = "string"
    """As JSON Schema calls it."""
    choices: tuple[str, ...] = ()
    is_needed: bool = True


@frozen(kw_only=True)
class Endpoint:
    """A method and a path, and what answers them."""

    path: str
    """What stands in braces is given by the visitor."""
    answer: Handler
    summary: str
    """One sentence, without the full stop."""
    method: str = "GET"
    gives: str = JSON
    changes: bool = False
    """It changes something: that needs the admin token of an operator."""
    is_open: bool = False
    """It needs no admin token even where reading does."""
    fields: tuple[Field, ...] = ()
    """Of the query for GET, of the body for POST."""
    errors: tuple[int, ...] = ()
    """Statuses besides those that all of them may have."""


def post(
    path: str, answer: Handler, summary: str, fields: tuple[Field, ...] = (), errors: tuple[int, ...] = (409,)
) -> Endpoint:
    """An endpoint that changes something, and takes its fields as JSON."""
    return Endpoint(
        method="POST", changes=True, path=path, answer=answer, summary=summary, fields=fields, errors=errors
    )
