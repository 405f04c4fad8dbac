"""Function libraries: loading, replacing and calling. A refused library changes nothing."""

from unittest.mock import patch

import pytest

from trio_dynomite.commands.scripting.function_commands import function_command
from trio_dynomite.commands.scripting.machine import Machine, ScriptError
from trio_dynomite.errors import CommandError

from .conftest import Node


def library(name: str, *functions: str) -> bytes:
    registered = [f"redis.register_function('{f}', function() return '{name}.{f}' end)" for f in functions]
    return f"#!lua name={name}\n{' '.join(registered)}".encode()


def load(node: Node, code: bytes, stamp: int, *options: bytes) -> bytes:
    reply, change = function_command(node.host, [b"FUNCTION", b"LOAD", *options, code], 2)
    node.host.learn(change, stamp)
    return reply


def test_failed_function_load_replace_keeps_the_old_library(node: Node) -> None:
    load(node, library("one", "f"), 1)
    load(node, library("two", "g"), 2)
    for wrong in (
        library("one", "g"),
        library("one", "f", "f"),
        library("one"),
        b"#!lua name=one\nerror('no')",
    ):
        with pytest.raises(CommandError):
            load(node, wrong, 3, b"REPLACE")
    assert node.ask("FCALL", "f", "0") == b"$5\r\none.f\r\n"


def test_function_load_replace_removes_the_functions_of_the_old_library(node: Node) -> None:
    load(node, library("one", "f", "g"), 1)
    load(node, library("one", "h"), 2, b"REPLACE")
    assert node.ask("FCALL", "f", "0") == b"-ERR Function not found\r\n"
    assert node.ask("FCALL", "h", "0") == b"$5\r\none.h\r\n"
    load(node, library("two", "f"), 3)
    assert node.ask("FCALL", "F", "0") == b"$5\r\ntwo.f\r\n"


def test_replicated_library_that_fails_to_load_is_listed_without_functions(node: Node) -> None:
    node.host.learn([(b"library:one", b"#!lua name=one\nsyntax error")], 1)
    assert node.ask("FCALL", "f", "0").startswith(b"-ERR Function not found; on this node, library 'one' did")
    reply, _ = function_command(node.host, [b"FUNCTION", b"LIST", b"WITHCODE"], 2)
    assert b"syntax error" in reply
    load(node, library("one", "f"), 2, b"REPLACE")
    assert node.ask("FCALL", "f", "0") == b"$5\r\none.f\r\n"


def test_fcall_retries_loading_a_library_that_failed(node: Node) -> None:
    with patch.object(Machine, "load", side_effect=ScriptError("not enough memory")) as failing:
        node.host.learn([(b"library:one", library("one", "f"))], 1)
        for _ in range(3):
            assert b"not enough memory" in node.ask("FCALL", "f", "0")
    assert failing.call_count == 2

    node.host.libraries.retry(2**62)

    assert node.ask("FCALL", "f", "0") == b"$5\r\none.f\r\n"
    assert not node.host.libraries.failure


def test_library_state_lasts_between_calls(node: Node) -> None:
    counting = b"#!lua name=c\nlocal n = 0 redis.register_function('c', function() n = n + 1 return n end)"
    load(node, counting, 1)
    assert [node.ask("FCALL", "c", "0") for _ in range(3)] == [b":1\r\n", b":2\r\n", b":3\r\n"]


def test_function_cannot_call_register_function_at_run_time(node: Node) -> None:
    code = b"""#!lua name=l
        local loading = redis
        redis.register_function('again', function() loading.register_function('x', function() end) end)
        redis.register_function('write', function() loading.call = redis.call end)
    """
    load(node, code, 1)
    assert b"can only be called on FUNCTION LOAD command" in node.ask("FCALL", "again", "0")
    assert b"Attempt to modify a readonly table" in node.ask("FCALL", "write", "0")


def test_function_load_is_refused_while_another_library_has_failed_to_load(node: Node) -> None:
    node.host.learn([(b"library:one", b"#!lua name=one\nsyntax error")], 1)
    with pytest.raises(CommandError, match="library 'one' did not load on this node"):
        load(node, library("two", "f"), 2)
