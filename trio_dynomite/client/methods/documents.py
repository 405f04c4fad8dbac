"""The methods for JSON documents, which `json()` of a client returns."""

import json
from collections.abc import Iterable
from typing import Any

from trio_dynomite.client.commands import COMMANDS
from trio_dynomite.client.spec import Awaiting, Blocking, Cast, Key, Sender, command_method
from trio_dynomite.client.wire import as_key

_ROOT = "."


def _value(reply: Any) -> Any:
    return json.loads(reply) if isinstance(reply, str | bytes) else reply


def _values(reply: Any) -> Any:
    return [_value(text) for text in reply]


def _done(reply: Any) -> bool | None:
    return None if reply is None else True


def _texts(reply: Any) -> Any:
    """Decode the strings of a list, but not those of lists within it, as redis-py does."""
    return reply and [one.decode() if isinstance(one, bytes) else one for one in reply]


def _is_legacy(path: str) -> bool:
    return as_key(path)[:2] not in (b"$", b"$.", b"$[")


def _only(reply: Any) -> Any:
    """Return the value for a legacy path, which RESP3 puts into a list."""
    return (reply[-1] if reply else None) if isinstance(reply, list) else reply


def _types(reply: Any) -> Any:
    """Return the types for a JSONPath, which RESP3 puts into another list."""
    return reply[0] if reply and not isinstance(reply[0], str | bytes) else reply


class JsonMethods:
    """Commands on JSON documents. Values are Python's: dicts, lists, strings, numbers, booleans and None.

    With a path that begins with `$`, a result is a list with an entry for each match.
    """

    def __init__(self, sender: Sender[Any]) -> None:
        self._sender = sender

    def _run(self, name: str, key: Key, *words: Any, convert: Cast | None = None) -> Any:
        command = COMMANDS[f"json.{name}"]
        return self._sender._run(command, (*command.title.split(), key, *words), key, convert)

    @command_method
    def set(self, name: Key, path: str, obj: Any, nx: bool = False, xx: bool = False) -> bool | None:
        """Write a value; None if nothing was written. `nx`: only a new one; `xx`: only an existing one."""
        return self._run("set", name, path, json.dumps(obj), *["NX"] * nx, *["XX"] * xx, convert=_done)

    @command_method
    def get(self, name: Key, *args: str, no_escape: bool = False) -> Any:
        """The document, or what a path matches; None if the key is missing. Several paths give a dict."""
        return self._run("get", name, *args, convert=_value)

    @command_method
    def mset(self, triplets: Iterable[tuple[Key, str, Any]]) -> bool:
        """Write several values in one step. Each is a key, a path and the value."""
        words = [word for key, path, value in triplets for word in (key, path, json.dumps(value))]
        return self._run("mset", *words, convert=_done)

    @command_method
    def mget(self, keys: Iterable[Key], path: str) -> list[Any]:
        """What a path matches in each of several documents; None for a missing key."""
        return self._run("mget", *keys, path, convert=_values)

    @command_method
    def merge(self, name: Key, path: str, obj: Any) -> bool | None:
        """Merge `obj` into a value. A member that is None in `obj` is deleted."""
        return self._run("merge", name, path, json.dumps(obj), convert=_done)

    @command_method
    def delete(self, key: Key, path: str = _ROOT) -> int:
        """Delete values, or the key. Returns how many."""
        return self._run("del", key, path)

    forget = delete

    @command_method
    def clear(self, name: Key, path: str = _ROOT) -> int:
        """Empty arrays and objects, and set numbers to 0. Returns how many have changed."""
        return self._run("clear", name, path)

    @command_method
    def type(self, name: Key, path: str = _ROOT) -> Any:
        """The name of a value's type, such as `object` or `integer`; None if the key is missing."""
        return self._run("type", name, path, convert=_only if _is_legacy(path) else _types)

    @command_method
    def numincrby(self, name: Key, path: str, number: float) -> Any:
        """Add to a number, and return the sum."""
        return self._calculate("numincrby", name, path, number)

    @command_method
    def nummultby(self, name: Key, path: str, number: float) -> Any:
        """Multiply a number, and return the product."""
        return self._calculate("nummultby", name, path, number)

    def _calculate(self, name: str, key: Key, path: str, number: float) -> Any:
        convert = (lambda reply: _value(_only(reply))) if _is_legacy(path) else _value
        return self._run(name, key, path, json.dumps(number), convert=convert)

    @command_method
    def toggle(self, name: Key, path: str = _ROOT) -> Any:
        """Negate a boolean, and return its new value."""
        return self._run("toggle", name, path, convert=_value)

    @command_method
    def strappend(self, name: Key, value: str, path: str = _ROOT) -> Any:
        """Append to a string, and return its new length in bytes."""
        return self._run("strappend", name, path, json.dumps(value))

    @command_method
    def strlen(self, name: Key, path: str | None = None) -> Any:
        """The length of a string in bytes."""
        return self._run("strlen", name, path or _ROOT)

    @command_method
    def arrappend(self, name: Key, path: str = _ROOT, *args: Any) -> Any:
        """Append values to an array, and return its new length."""
        return self._run("arrappend", name, path, *map(json.dumps, args))

    @command_method
    def arrinsert(self, name: Key, path: str, index: int, *args: Any) -> Any:
        """Insert values into an array before `index`, and return its new length."""
        return self._run("arrinsert", name, path, index, *map(json.dumps, args))

    @command_method
    def arrpop(self, name: Key, path: str = _ROOT, index: int = -1) -> Any:
        """Remove an element, and return it; None if the array is empty. A path with `$` gives JSON texts."""
        return self._run("arrpop", name, path, index, convert=_value if _is_legacy(path) else _texts)

    @command_method
    def arrtrim(self, name: Key, path: str, start: int, stop: int) -> Any:
        """Keep the elements from `start` to `stop`, inclusive. Returns the new length."""
        return self._run("arrtrim", name, path, start, stop)

    @command_method
    def arrindex(
        self, name: Key, path: str, scalar: Any, start: int | None = None, stop: int | None = None
    ) -> Any:
        """The first index of a value in an array, from `start` to before `stop`; -1 if it is absent."""
        return self._run("arrindex", name, path, json.dumps(scalar), start or 0, stop or 0)

    @command_method
    def arrlen(self, name: Key, path: str = _ROOT) -> Any:
        """How many elements an array has."""
        return self._run("arrlen", name, path)

    @command_method
    def objkeys(self, name: Key, path: str = _ROOT) -> Any:
        """The names of an object's members."""
        return self._run("objkeys", name, path, convert=_texts)

    @command_method
    def objlen(self, name: Key, path: str = _ROOT) -> Any:
        """How many members an object has."""
        return self._run("objlen", name, path)


class AsyncJson(JsonMethods, Awaiting):
    """Methods that are awaited."""


class SyncJson(JsonMethods, Blocking):
    """Methods that block."""
