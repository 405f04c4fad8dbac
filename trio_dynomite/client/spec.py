"""What the methods of commands are made of: the types of their arguments, and of their results.

A method is written once, in `methods/`, with the type of its reply. It passes its request to `_run`, and the
class of the caller decides what comes back: an awaitable, the reply, or the pipeline.
"""

from collections.abc import Callable, Coroutine, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Concatenate, Protocol, cast, overload

from trio_dynomite.client.commands import Command, Word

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


class Sender[S: (str, bytes)]:
    """The base of all classes that have methods for commands.

    `S` is the type of strings in replies: `str` with `decode_responses`."""

    def _run(self, command: Command, words: Any, key: Any, convert: Cast | None) -> Any:
        """Send or queue a request. `key` decides its node, and `convert` makes the result from its reply."""
        raise NotImplementedError


class Awaiting:
    """The methods of commands return an awaitable of the result."""


class Blocking:
    """The methods of commands return the result."""


class Queueing:
    """The methods of commands return the pipeline."""


class CommandMethod[**P, R](Protocol):
    """A command's method, as type checkers see it."""

    @overload
    def __get__(self, instance: None, owner: Any, /) -> Callable[Concatenate[Any, P], Any]: ...

    @overload
    def __get__(self, instance: Awaiting, owner: Any, /) -> Callable[P, Coroutine[Any, Any, R]]: ...

    @overload
    def __get__(self, instance: Blocking, owner: Any, /) -> Callable[P, R]: ...

    @overload
    def __get__[Q: Queueing](self, instance: Q, owner: Any, /) -> Callable[P, Q]: ...


def command_method[**P, R](function: Callable[Concatenate[Any, P], R]) -> CommandMethod[P, R]:
    """Tell type checkers that a method's result depends on the caller's class. The function is unchanged."""
    return cast("CommandMethod[P, R]", function)
