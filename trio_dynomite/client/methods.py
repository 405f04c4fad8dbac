"""Turn each line of `spec.py` into a method, when it is first used."""

from __future__ import annotations

import ast
import re
from collections.abc import Callable, Iterator
from typing import Any

from trio_dynomite.client import arguments, converters
from trio_dynomite.client.commands import COMMANDS, Command, lookup
from trio_dynomite.client.spec import METHODS

_NAMESPACE = {**vars(arguments), **vars(converters)}
_OPTION = re.compile(r"(\w*)([=?])(.+)")
_CHECK = "*one_of("


def lines() -> Iterator[tuple[str, str]]:
    """The name and the line of each method."""
    for line in METHODS.splitlines():
        if line:
            yield line.partition("(")[0], line


def parse(line: str) -> tuple[ast.FunctionDef, list[str], str]:
    """The signature, the words of the request, and the expression that converts its reply."""
    signature, request, *convert = line.split(" :: ")
    function = ast.parse(f"def {signature}: ...").body[0]
    assert isinstance(function, ast.FunctionDef)
    return function, request.split(), convert[0] if convert else "None"


def command_of(words: list[str]) -> Command:
    """The command that a request is for."""
    literals = [word for word in words[:2] if word.isupper() and word.isascii() and "=" not in word]
    name = "|".join(literals).lower()
    return COMMANDS.get(name) or lookup([words[0]])


def source(line: str) -> str:
    """The source of a method, which passes its request to `self._run`."""
    function, words, convert = parse(line)
    names = {argument.arg for argument in ast.walk(function.args) if isinstance(argument, ast.arg)}
    for argument in ast.walk(function.args):
        if isinstance(argument, ast.arg):
            argument.annotation = None
    parameters = ", ".join(filter(None, ["self", ast.unparse(function.args)]))
    fixed = []
    rest = list(words)
    while rest and not _OPTION.fullmatch(rest[0]) and not rest[0].startswith(_CHECK):
        fixed.append(_item(rest.pop(0), names))
    body = [f"words = [{', '.join(fixed)}]" if rest else f"words = ({', '.join(fixed)},)"]
    for word in rest:
        if word.startswith(_CHECK):
            # Most calls give at most one of these arguments, and should not pay for the check.
            given = [pair.partition("=")[2] for pair in word[len(_CHECK) : -1].split(",")]
            count = " + ".join(f"(({one}) is not None and ({one}) is not False)" for one in given)
            body.append(f"if ({' or '.join(given)}) and {count} > 1: {word[1:]}")
            continue
        option = _OPTION.fullmatch(word)
        if option is None:
            body.append(f"words += ({_item(word, names)},)")
            continue
        literal, kind, value = option.groups()
        condition = next(name for name in re.findall(r"\w+", value) if name in names)
        items = f"b'{literal}', {value}" if kind == "=" else f"b'{literal}'" if literal else value
        test = condition if kind == "?" and literal else f"{condition} is not None"
        body.append(f"if {test}: words += ({items},)")
    command = command_of(words)
    key = f"words[{command.key}]" if command.key else "None"
    if command.counted or command.is_streams:
        key = "command.key_of(words)"
    elif any(word.startswith("*") for word in words[: command.key + 1]):
        key = f"words[{command.key}] if len(words) > {command.key} else None"
    if command.name == "mget":  # servers refuse it without keys, and redis-py returns an empty list
        body.append("if len(words) == 1: return self._run(ping, (b'PING',), None, lambda reply: [])")
    body.append(f"return self._run(command, words, {key}, {convert})")
    return f"def {function.name}({parameters}):\n" + "".join(f"    {part}\n" for part in body)


def _item(word: str, names: set[str]) -> str:
    """One word as an expression."""
    is_literal = word not in names and word.replace("_", "").replace("-", "").isalnum() and word.isupper()
    return f"b'{word}'" if is_literal else word


class Method:
    """A descriptor that creates a method when it is first used."""

    def __init__(self, name: str, line: str) -> None:
        self.name = name
        self.line = line

    def __set_name__(self, owner: type, name: str) -> None:
        self.owner = owner

    def __get__(self, instance: object, owner: type) -> Any:
        """Create the function, replace this descriptor by it, and bind it."""
        function = make(self.line)
        function.__qualname__ = f"{self.owner.__name__}.{self.name}"
        setattr(self.owner, self.name, function)
        return function.__get__(instance, owner)


def make(line: str) -> Callable[..., Any]:
    """The function of a line."""
    _, words, _ = parse(line)
    namespace = {**_NAMESPACE, "command": command_of(words), "ping": COMMANDS["ping"]}
    made: dict[str, Any] = {}
    exec(compile(source(line), "<trio_dynomite.client.spec>", "exec"), namespace, made)
    function: Callable[..., Any] = made[line.partition("(")[0]]
    return function
