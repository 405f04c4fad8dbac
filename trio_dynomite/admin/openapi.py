"""The OpenAPI document, made of the endpoints."""

import re
from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from trio_dynomite import __version__
from trio_dynomite.admin.endpoint import JSON

if TYPE_CHECKING:
    from trio_dynomite.admin.endpoint import Endpoint, Field

_REASONS = {
    400: "The request is wrong, and the error says how",
    401: "The token is missing or wrong",
    403: "The token is for reading only, none is configured, or a page of another site asks",
    404: "Not found",
    409: "The node cannot do this now, and the error says why",
    413: "The body is too long",
    415: "The body is not JSON",
    421: "The node does not know the name in Host",
    503: "The node does not serve, and the reason",
}
_ADMIN_TOKEN = "token"


def openapi(parts: Mapping[str, Iterable[Endpoint]]) -> dict[str, Any]:
    """The document of endpoints, which are given by the headings of `docs/admin.md`."""
    paths: dict[str, dict[str, Any]] = {}
    for tag, endpoints in parts.items():
        for one in endpoints:
            paths.setdefault(one.path, {})[one.method.lower()] = _operation(one, tag)
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "trio-dynomite",
            "version": __version__,
            "summary": "The admin port of a node",
            "license": {"name": "Apache-2.0", "identifier": "Apache-2.0"},
        },
        "servers": [{"url": "/"}],
        "tags": [{"name": tag} for tag in parts],
        "paths": paths,
        "components": {
            "securitySchemes": {
                _ADMIN_TOKEN: {
                    "type": "http",
                    "scheme": "bearer",
                    "description": "admin.token or one of admin.tokens in the configuration. Changes need"
                    " the role operator. Reading needs one only if the configuration says so",
                }
            },
            "schemas": {
                "Error": {
                    "type": "object",
                    "required": ["error"],
                    "properties": {
                        "error": {"type": "string", "description": "What was wrong, and what to do"}
                    },
                }
            },
        },
    }


def _operation(endpoint: Endpoint, tag: str) -> dict[str, Any]:
    name = re.sub(r"\W+", "_", f"{endpoint.method.lower()}{endpoint.path}").strip("_")
    statuses = {421, *endpoint.errors} | ({400, 401, 403} if endpoint.changes else set())
    statuses |= set() if endpoint.is_open else {401}
    statuses |= {413, 415} if endpoint.method == "POST" else set()
    found: dict[str, Any] = {
        "operationId": name,
        "summary": endpoint.summary,
        "tags": [tag],
        "responses": {
            "200": {"description": "OK", "content": {endpoint.gives: {}}},
            **{str(status): _error(status) for status in sorted(statuses)},
        },
    }
    if endpoint.changes:
        found["security"] = [{_ADMIN_TOKEN: []}]
    elif not endpoint.is_open:
        found["security"] = [{}, {_ADMIN_TOKEN: []}]  # the empty one: it may do without
    if endpoint.method == "POST":
        found["requestBody"] = _body(endpoint.fields)
    elif endpoint.fields:
        found["parameters"] = [
            {
                "name": field.name,
                "in": "path" if f"{{{field.name}}}" in endpoint.path else "query",
                "required": field.is_needed,
                "description": field.meaning,
                "schema": _schema(field),
            }
            for field in endpoint.fields
        ]
    return found


def _error(status: int) -> dict[str, Any]:
    schema = {} if status == 503 else {"schema": {"$ref": "#/components/schemas/Error"}}
    return {"description": _REASONS[status], "content": {JSON: schema}}


def _body(fields: tuple[Field, ...]) -> dict[str, Any]:
    schema: dict[str, Any] = {
        "type": "object",
        "additionalProperties": False,
        "properties": {field.name: _schema(field) | {"description": field.meaning} for field in fields},
    }
    if needed := [field.name for field in fields if field.is_needed]:
        schema["required"] = needed
    return {"required": True, "content": {JSON: {"schema": schema}}}


def _schema(field: Field) -> dict[str, Any]:
    return {"type": field.type} | ({"enum": list(field.choices)} if field.choices else {})
