"""The types of the client's methods, `client/api.pyi`, are made from the lines in `client/spec.py`."""

import ast
import os

from tests.tidy.source import ROOT
from trio_dynomite.client.methods import command_of, lines, parse
from trio_dynomite.commands.reference import docs

PATH = ROOT / "trio_dynomite" / "client" / "api.pyi"
HEAD = '''\
# fmt: off
"""The types of the methods of clients and pipelines; `tests/tidy/test_client_api.py` writes it."""

import builtins
from collections.abc import Callable, Iterable, Mapping
from datetime import datetime, timedelta
from typing import Any, Generic, Self, TypeVar

from trio_dynomite.client.bit_field import BitField

S = TypeVar("S", str, bytes)
K = bytes | str | int | float | memoryview
V = K
Keys = K | Iterable[K]
Id = bytes | str | int
Bound = K
Seconds = int | timedelta
When = int | datetime
Pairs = Mapping[Any, V]
Scores = Mapping[Any, float]
Streams = Mapping[Any, Id]
Cast = Callable[[Any], Any]

class Commands(Generic[S]):
    """A method for each line of `spec.py`."""

    def _run(self, command: Any, words: Any, key: Any, convert: Any) -> Any: ...
    def bitfield(self, key: K, default_overflow: str | None = None) -> BitField: ...
'''
FLAVOURS = {
    "AsyncCommands": ("async def", "", "Methods that are awaited."),
    "SyncCommands": ("def", "", "Methods that block."),
    "PipelineCommands": ("def", "Self", "Methods that queue a command."),
}


def wanted() -> str:
    parts = [HEAD]
    for name, (word, result, summary) in FLAVOURS.items():
        parts.append(f'\nclass {name}(Commands[S]):\n    """{summary}"""\n\n')
        parts += [method(line, word, result) for _, line in lines()]
    return "".join(parts)


def method(line: str, word: str, result: str) -> str:
    """One method, with what the command table says of its command."""
    function, words, _ = parse(line)
    arguments = function.args
    positional = [*arguments.posonlyargs, *arguments.args]
    defaults = [None] * (len(positional) - len(arguments.defaults)) + arguments.defaults
    for argument, default in [
        *zip(positional, defaults, strict=True),
        *zip(arguments.kwonlyargs, arguments.kw_defaults, strict=True),
    ]:
        if isinstance(default, ast.Constant) and default.value is None:
            argument.annotation = ast.parse(f"{ast.unparse(argument.annotation)} | None").body[0].value  # type: ignore
    parameters = ", ".join(filter(None, ["self", ast.unparse(arguments)]))
    returns = result or ast.unparse(function.returns).replace("set[", "builtins.set[")  # type: ignore[arg-type]
    if result:
        return f"    {word} {function.name}({parameters}) -> {returns}: ...\n"
    summary = docs(command_of(words).name).get("summary", "").replace("\\", "\\\\")
    return f'    {word} {function.name}({parameters}) -> {returns}:\n        """{summary}"""\n'


def test_the_types_are_those_of_the_lines() -> None:
    text = wanted()
    if os.environ.get("REWRITE_DOCS"):
        PATH.write_text(text, encoding="utf-8")
    assert PATH.read_text(encoding="utf-8") == text, f"{PATH.name} is stale: REWRITE_DOCS=1 pytest tests/tidy"
