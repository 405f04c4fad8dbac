"""What the methods of commands are made of: the types of their arguments, and of their results.

A method is written once, in `methods/`, with the type of its reply. It passes its request to `_run`, and the
class of the caller decides what comes back: an awaitable, the reply, or the pipeline.
"""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Concatenate, Generic, ParamSpec, Protocol, TypeVar, cast, overload

from trio_dynomite.client.commands import Command, Word

S = TypeVar("S", str, bytes)
"""The type of strings in replies: `str` with `decode_responses`."""
Key = Word
Value = Word
Keys = Key | Iterable[Key]
Id = bytes | str | int
"""The id of a stream's entry."""
Bound = Word
"""An end of a range in a sorted set."""
Seconds = int | timedelta
When = int | datetime
Pairs = Mapping[Any, Value]
Scores = Mapping[Any, float]
Streams = Mapping[Any, Id]
Cast = Callable[[Any], Any]
Words = list[Any]
"""A request that is being put together."""

_P = ParamSpec("_P")
_R = TypeVar("_R")
_R_co = TypeVar("_R_co", covariant=True)
_Q = TypeVar("_Q", bound="Queueing")


class Sender(Generic[S]):
    """The base of all classes that have methods for commands."""

    def _run(self, command: Command, words: Any, key: Any, convert: Cast | None) -> Any:
        """Send or queue a request. `key` decides its node, and `convert` makes the result from its reply."""
        raise NotImplementedError


class Awaiting:
    """The methods of commands return an awaitable of the result."""


class Blocking:
    """The methods of commands return the result."""


class Queueing:
    """The methods of commands return the pipeline."""


class CommandMethod(Protocol[_P, _R_co]):
    """A command's method, as type checkers see it."""

    @overload
    def __get__(self, instance: None, owner: Any, /) -> Callable[Concatenate[Any, _P], Any]: ...

    @overload
    def __get__(self, instance: Awaiting, owner: Any, /) -> Callable[_P, Coroutine[Any, Any, _R_co]]: ...

    @overload
    def __get__(self, instance: Blocking, owner: Any, /) -> Callable[_P, _R_co]: ...

    @overload
    def __get__(self, instance: _Q, owner: Any, /) -> Callable[_P, _Q]: ...


def command_method(function: Callable[Concatenate[Any, _P], _R]) -> CommandMethod[_P, _R]:
    """Tell type checkers that a method's result depends on the caller's class. The function is unchanged."""
    return cast("CommandMethod[_P, _R]", function)
