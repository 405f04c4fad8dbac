"""Converts tables to settings, and reports all mistakes with their paths.

cattrs converts the classes and collects mistakes; the readers in `kinds` check single values. Each section
and each node is converted separately, so a mistake in one does not hide mistakes in others.
"""

from collections.abc import Callable, Iterator
from typing import Annotated, Any, get_args, get_origin

import attrs
from cattrs import Converter
from cattrs.errors import (
    AttributeValidationNote,
    ClassValidationError,
    ForbiddenExtraKeysError,
    IterableValidationError,
    IterableValidationNote,
)
from cattrs.gen import make_dict_structure_fn

from trio_dynomite.config import kinds, levels
from trio_dynomite.config.sources import Place, Problem
from trio_dynomite.model import Level
from trio_dynomite.wording import quoted_value


def structure[T](table: object, into: type[T], place: Place, problems: list[Problem]) -> T | None:
    """Convert `table` to `into`. If it has mistakes, add them to `problems` and return None."""
    try:
        return CONVERTER.structure(table, into)
    except Exception as error:  # cattrs raises whatever the readers raised when it is not a group
        problems.extend(mistakes(error, place))
        return None


def mistakes(error: BaseException, place: Place) -> Iterator[Problem]:
    """Yield the single mistakes in an exception of cattrs, with their paths."""
    if isinstance(error, IterableValidationError | ClassValidationError):
        located, elsewhere = error.group_exceptions()
        for inner, note in located:
            yield from mistakes(inner, (*place, _step(note)))
        for inner in elsewhere:
            yield from mistakes(inner, place)
    elif isinstance(error, ForbiddenExtraKeysError):
        for key in sorted(error.extra_fields):
            yield (*place, key), unknown(key, [each.name for each in attrs.fields(error.cl)])
    elif isinstance(error, KeyError):
        hint = "; or give cluster.base_port for all nodes" if str(place[-1]).endswith("_port") else ""
        yield place, f"is missing and has no default{hint}"
    else:
        yield place, str(error)


def unknown(key: str, known: list[str]) -> str:
    """Describe an unknown key."""
    return "unknown setting" + (kinds.did_you_mean(key, known) or f"; known here: {', '.join(known)}")


def _step(note: IterableValidationNote | AttributeValidationNote) -> str | int:
    step = note.index if isinstance(note, IterableValidationNote) else note.name
    return step if isinstance(step, int) else str(step)


def _class_hook(into: type, converter: Converter) -> Callable[[Any, Any], Any]:
    inner: Callable[[Any, Any], Any] = make_dict_structure_fn(into, converter, _cattrs_forbid_extra_keys=True)

    def structure_table(value: Any, _: Any) -> Any:
        if not isinstance(value, dict):
            raise ValueError(f"must be a table, not {type(value).__name__}")
        return inner(value, into)

    return structure_table


def _tuple_hook(into: Any, converter: Converter) -> Callable[[Any, Any], Any]:
    items: Any = list[get_args(into)[0]]  # type: ignore[misc]

    def structure_list(value: Any, _: Any) -> Any:
        if isinstance(value, kinds.Text):
            value = value.parts()
        if not isinstance(value, list):
            raise ValueError(
                f"must be a list, not {'a text' if isinstance(value, str) else quoted_value(value)}"
            )
        return tuple(converter.structure(value, items))

    return structure_list


def _is_tuple(into: Any) -> bool:
    return get_origin(into) is tuple


def _is_kind(into: Any) -> bool:
    return get_origin(into) is Annotated


def _make_converter() -> Converter:
    converter = Converter(forbid_extra_keys=True, detailed_validation=True)
    converter.register_structure_hook_factory(attrs.has, _class_hook)
    converter.register_structure_hook_factory(_is_tuple, _tuple_hook)
    converter.register_structure_hook_factory(_is_kind, lambda kind: _hook(kind.__metadata__[0]))
    converter.register_structure_hook(Level, _hook(levels.level))
    return converter


def _hook(read: Callable[[object], object]) -> Callable[[Any, Any], Any]:
    return lambda value, _: read(value)


CONVERTER = _make_converter()
