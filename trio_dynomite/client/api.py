"""The commands as methods, for clients and pipelines.

`api.pyi` has their types. `_run` of each class decides whether a method returns an awaitable, returns the
reply, or queues the command."""

from collections.abc import Callable
from typing import Any, Generic, NoReturn, TypeVar

from trio_dynomite.client.bit_field import BitField
from trio_dynomite.client.commands import lookup
from trio_dynomite.client.methods import Method, lines
from trio_dynomite.client.spec import CHANGE_A_CONNECTION, UNIMPLEMENTED

S = TypeVar("S", str, bytes)


class Commands(Generic[S]):
    """A method for each line of `spec.py`."""

    def _run(self, command: Any, words: Any, key: Any, convert: Any) -> Any:
        raise NotImplementedError

    def bitfield(self, key: Any, default_overflow: str | None = None) -> BitField:
        """Collect operations on the integers in a string, until their `execute`."""
        return BitField(self, key, default_overflow)


for _name, _line in lines():
    _method = Method(_name, _line)
    _method.__set_name__(Commands, _name)
    setattr(Commands, _name, _method)


def _refusing(name: str) -> Callable[..., NoReturn]:
    def method(*arguments: Any, **options: Any) -> NoReturn:
        if name in CHANGE_A_CONNECTION.split():
            lookup(name.split("_"))  # raises DataError, which says what to use
        raise NotImplementedError(f"as in redis-py, {name} is not implemented; use execute_command")

    return method


for _name in [*UNIMPLEMENTED.split(), *CHANGE_A_CONNECTION.split()]:
    setattr(Commands, _name, _refusing(_name))

AsyncCommands = SyncCommands = PipelineCommands = Commands
