"""Bodies: the JSON that is sent to an endpoint, checked against its fields."""

from typing import TYPE_CHECKING, Any

import msgspec

from trio_dynomite.admin.replies import RefusedError

if TYPE_CHECKING:
    from starlette.requests import Request

    from trio_dynomite.admin.endpoint import Field

_TYPES = {"string": str, "integer": int, "boolean": bool}


async def given(request: Request, fields: tuple[Field, ...]) -> dict[str, Any]:
    """What was sent, checked against `fields`. Raises RefusedError."""
    try:
        sent = msgspec.json.decode(await request.body() or b"{}")
    except msgspec.DecodeError as why:
        raise RefusedError(400, f"the body is not JSON: {why}") from None
    if not isinstance(sent, dict):
        raise RefusedError(400, 'the body must be a JSON object, such as {"name": "value"}')
    known = {field.name: field for field in fields}
    names = ", ".join(known) or "none"
    for name in sent:
        if name not in known:
            raise RefusedError(400, f"{name!r} is not known; the fields are: {names}")
    for name, field in known.items():
        value = sent.get(name)
        if value is None:
            sent.pop(name, None)
            if field.is_needed:
                raise RefusedError(400, f"{name!r} is missing: {field.meaning}")
        elif type(value) is not _TYPES[field.type]:
            raise RefusedError(400, f"{name!r} must be of type {field.type}: {field.meaning}")
        elif field.choices:
            sent[name] = _choice(name, value, field.choices)
    return sent


def _choice(name: str, value: Any, choices: tuple[str, ...]) -> str:
    found = next((choice for choice in choices if choice.lower() == value.lower()), None)
    if found is None:
        raise RefusedError(400, f"{name!r} must be one of {', '.join(choices)}, not {value[:60]!r}")
    return found
