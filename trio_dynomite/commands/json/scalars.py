"""The commands that change numbers, strings and booleans."""

import math
import operator
from collections.abc import Callable
from typing import Any

from trio_dynomite.commands.json.budget import BYTES_A_STEP
from trio_dynomite.commands.json.comparing import NUMBERS
from trio_dynomite.commands.json.document import ROOT, draft_at, each, last, no_path, wrong_type
from trio_dynomite.commands.json.paths import path_argument
from trio_dynomite.commands.json.reads import number_reply
from trio_dynomite.commands.json.text import parsed, printed
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import INT64_MAX, INT64_MIN
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import array, bulk, integer

_OVERFLOW = "ERR numeric overflow"
_Operation = Callable[[Any, Any], float]


def numincrby(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.NUMINCRBY key path value"""
    return _calculate(ks, args, operator.add, "json.numincrby")


def nummultby(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.NUMMULTBY key path value"""
    return _calculate(ks, args, operator.mul, "json.nummultby")


def numpowby(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.NUMPOWBY key path value"""
    return _calculate(ks, args, _power, "json.numpowby")


def _power(base: float, exponent: float) -> float:
    if isinstance(base, int):
        if exponent < 0 or (exponent >= 64 and abs(base) > 1):
            raise CommandError(_OVERFLOW)
        return int(base**exponent)
    try:
        return math.pow(base, exponent)
    except OverflowError, ValueError:
        return math.nan


def _calculate(ks: Keyspace, args: list[bytes], operation: _Operation, event: str) -> bytes:
    draft, path = draft_at(ks, args[1]), path_argument(args[2])
    results: list[float | None] = []
    operand = result = None
    for container, key, _ in draft.places(path):
        if type(container[key]) in NUMBERS:
            if operand is None and type(operand := parsed(args[3])) not in NUMBERS:
                raise CommandError("bad input number")
            container[key] = result = _result(operation, container[key], operand)
            results.append(result)
        else:
            results.append(None)
    draft.save(ks, args[1], event, is_changed=result is not None)
    if ks.resp == 3:
        return array([number_reply(number, 3) for number in results])
    if path.is_legacy and result is None:
        raise no_path(path, "does not contains a number")
    return bulk(printed(result if path.is_legacy else results))


def _result(operation: _Operation, left: Any, right: Any) -> float:
    """Calculate with integers if both are signed ones of 64 bits, and otherwise with floats."""
    if type(left) is int and type(right) is int and left <= INT64_MAX and right <= INT64_MAX:
        result = operation(left, right)
        if not INT64_MIN <= result <= INT64_MAX:
            raise CommandError(_OVERFLOW)
    else:
        result = operation(float(left), float(right))
        if not math.isfinite(result):
            raise CommandError("result is not a number")
    return result


def strappend(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.STRAPPEND key [path] value"""
    argument, text = (ROOT, args[2]) if len(args) == 3 else args[2:4]
    draft, path = draft_at(ks, args[1]), path_argument(argument)
    draft.budget.allow(len(text))
    replies: list[bytes | None] = []
    suffix = None
    for container, key, _ in draft.places(path):
        if type(container[key]) is str:
            if suffix is None and type(suffix := parsed(text)) is not str:
                raise wrong_type(str, suffix)
            container[key] += suffix
            size = len(container[key].encode())
            draft.budget.spend(size // BYTES_A_STEP)
            replies.append(integer(size))
        else:
            replies.append(None)
    draft.save(ks, args[1], "json.strappend", is_changed=any(replies))
    return last(replies, path, "not a string") if path.is_legacy else each(replies, ks.resp)


def toggle(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.TOGGLE key path"""
    draft, path = draft_at(ks, args[1]), path_argument(args[2])
    replies: list[bytes | None] = []
    for container, key, _ in draft.places(path):
        if type(container[key]) is bool:
            container[key] = value = not container[key]
            replies.append(bulk(printed(value)) if path.is_legacy else integer(value))
        else:
            replies.append(None)
    draft.save(ks, args[1], "json.toggle", is_changed=any(replies))
    return last(replies, path, "not a bool") if path.is_legacy else each(replies, ks.resp)
