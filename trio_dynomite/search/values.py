"""Take the values of a schema's fields from a hash or a JSON document.

A value is None if the field is missing, and a tuple if JSON has several or none. Otherwise it is a float for
a number, and bytes for tags and texts. A vector is a blob or a list, which `Vectors` checks.
"""

from collections.abc import Callable
from typing import Any, TypedDict

import msgspec

from trio_dynomite.commands.json.budget import FREE_PASSES, UNLIMITED, Budget
from trio_dynomite.commands.json.paths import Every, Path, path_argument
from trio_dynomite.commands.json.selection import select
from trio_dynomite.commands.json.text import decoded
from trio_dynomite.errors import CommandError
from trio_dynomite.search.schema import Definition, Field, Kind

_SHOWN = 64
"""The bytes of a wrong value that a reason repeats."""
_TYPES: dict[type, str] = {
    str: "a string",
    bool: "a boolean",
    int: "a number",
    float: "a number",
    list: "an array",
    dict: "an object",
}


def reader_of(definition: Definition) -> Callable[[Any], list[Any]]:
    """Return the function that finds the value of each field. It raises ValueError if one does not fit."""
    return (_JsonReader if definition.is_on_json else _HashReader)(definition.fields).read


class _HashReader:
    def __init__(self, fields: tuple[Field, ...]) -> None:
        self._sources = [field.source for field in fields]
        self._numeric = [at for at, field in enumerate(fields) if field.kind is Kind.NUMERIC]

    def read(self, content: dict[bytes, bytes]) -> list[Any]:
        values: list[Any] = list(map(content.get, self._sources))
        for at in self._numeric:
            if values[at] is not None:
                values[at] = _number_in(values[at])
        return values


def _number_in(text: bytes) -> float:
    try:
        number = float(text)
        if number == number and b"_" not in text and not text[-1:].isspace():
            return number + 0.0  # no negative zero
    except ValueError:
        pass
    raise ValueError(f"Invalid numeric value: '{text[:_SHOWN].decode(errors='replace')}'")


class _JsonReader:
    def __init__(self, fields: tuple[Field, ...]) -> None:
        self._fields = [(field, path_argument(field.source)) for field in fields]
        names = {_member_of(path) for _, path in self._fields}
        self._decode: Callable[[bytes], Any] = decoded
        if None not in names:
            # Skipping the members that no field needs is several times faster than building them.
            members = TypedDict("members", dict.fromkeys(names, Any), total=False)  # type: ignore[misc]
            self._decode = msgspec.json.Decoder(members).decode

    def read(self, text: bytes) -> list[Any]:
        try:
            try:
                tree = self._decode(text)
            except ValueError, RecursionError:  # usually the root is no object
                tree = decoded(text)
            root, budget = ([tree], 0, None), Budget()
            budget.allow(len(text))
            values = []
            for field, path in self._fields:
                places = select(root, path.steps, budget, UNLIMITED if path.passes <= FREE_PASSES else budget)
                values.append(_value_of(field, [place[0][place[1]] for place in places]))
        except CommandError as error:
            raise ValueError(str(error)) from None
        return values


def _member_of(path: Path) -> str | None:
    """Return the only member of the root that a path needs, if that is certain. A filter may name any."""
    is_plain = all(isinstance(step, (str, int, tuple, slice, Every)) for step in path.steps)
    first = path.steps[0] if path.steps else None
    return first if is_plain and isinstance(first, str) and first.isidentifier() else None


def _value_of(field: Field, matches: list[Any]) -> Any:
    if len(matches) == 1:
        only = matches[0]
        if only is None:
            return None
        if type(only) is not list:
            return _scalar(field, only)
        if field.kind is Kind.VECTOR:
            return only
        matches = only
    elif not matches:
        return None
    elif field.kind is Kind.VECTOR:
        raise ValueError(f"The path of field {field.name.decode(errors='replace')} has several vectors")
    values = tuple([_scalar(field, match) for match in matches if match is not None])
    return values[0] if len(values) == 1 else values


def _scalar(field: Field, value: Any) -> bytes | float:
    kind, form = field.kind, type(value)
    if form is str and (kind is Kind.TAG or kind is Kind.TEXT):
        return str.encode(value)
    if (form is int or form is float) and kind is Kind.NUMERIC:
        return float(value) + 0.0
    if form is bool and kind is Kind.TAG:
        return b"true" if value else b"false"
    name = field.name.decode(errors="replace")
    raise ValueError(f"Invalid JSON type: the {kind.value} field {name} cannot have {_TYPES[form]}")
