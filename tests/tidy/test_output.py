"""Only the command line writes to the terminal. A node has its log, and the client library writes nothing.

A node that writes by itself would stall when nobody reads its output, and the terminal of a program that
uses the client belongs to that program. Neither can import `cli` (`test_imports.py`).
"""

import re

import pytest

from tests.tidy.source import PACKAGE, ROOT, Module, modules, sample

OUTPUT = {
    *("print", "builtins.print", "pprint.pp", "pprint.pprint", "os.write", "os.writev"),
    *("sys.stdout", "sys.stderr", "sys.__stdout__", "sys.__stderr__"),
    *("traceback.print_exc", "traceback.print_exception", "traceback.print_stack", "traceback.print_tb"),
}
EXCEPTIONS = {
    "logs → sys.stderr": "it is the log",
    "streams → os.write": "the thread that writes the log",
    "cluster.hints.folder → os.write": "it writes to the files of hints",
}
"""The list is exact, so that it can only shrink."""


def is_command_line(module: Module) -> bool:
    return module.part == "cli" or module.path.name == "__main__.py"


def output_of(module: Module) -> set[str]:
    return {f"{module.name} → {name}" for name in module.uses() & OUTPUT}


def test_only_the_command_line_and_the_log_write_to_the_terminal() -> None:
    found = {use for module in modules() if not is_command_line(module) for use in output_of(module)}
    assert found == set(EXCEPTIONS)


def test_the_native_core_does_not_write_to_the_terminal() -> None:
    paths = [*(ROOT / PACKAGE).rglob("*.p[xy][ix]")]
    pattern = re.compile(r"\b(print|f?printf|puts|perror)\(|\bstd(out|err)\b")
    assert paths
    assert not [path.name for path in paths if pattern.search(path.read_text("utf-8"))]


@pytest.mark.parametrize(
    ("code", "name"),
    [
        ("def f(): print(1)", "print"),
        ("def f(say=print): say(1)", "print"),
        ("import sys\nsys.stdout.buffer.write(b'')", "sys.stdout"),
        ("import json, sys\njson.dump(1, sys.stderr)", "sys.stderr"),
        ("from sys import stderr as out\nout.write('')", "sys.stderr"),
        ("import os as system\nsystem.write(1, b'')", "os.write"),
    ],
)
def test_output_is_found_however_it_is_spelled(code: str, name: str) -> None:
    assert output_of(sample(code)) == {f"sample → {name}"}
