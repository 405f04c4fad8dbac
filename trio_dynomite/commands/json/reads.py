"""The commands that read values of any type: JSON.GET, MGET, TYPE, RESP and DEBUG MEMORY."""

from typing import Any

from trio_dynomite.commands.json.budget import BYTES_A_STEP, Budget
from trio_dynomite.commands.json.document import OTHER_TYPE, ROOT, TYPE_NAMES, Document, stored_text
from trio_dynomite.commands.json.paths import Path, PathError, counted_path, is_legacy, path_argument
from trio_dynomite.commands.json.text import laid_out, printed, string_of
from trio_dynomite.commands.keyspace import Keyspace
from trio_dynomite.commands.numeric import INT64_MAX
from trio_dynomite.commands.refusals import wrong_arity
from trio_dynomite.commands.sorted_sets.scores import score_reply
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import (
    EMPTY_ARRAY,
    NULL,
    ZERO,
    array,
    bulk,
    bulk_array,
    integer,
    values_reply,
)

_LAYOUT = (b"INDENT", b"NEWLINE", b"SPACE")
_TYPE_REPLIES = {kind: bulk(name.encode()) for kind, name in TYPE_NAMES.items()}


def get(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.GET key [INDENT indent] [NEWLINE newline] [SPACE space] [path …]"""
    paths, layout = args[2:], None
    if paths and (len(paths) > 1 or paths[0][:1] not in (b"$", b".")):
        paths, layout = _get_options(paths)
    text = stored_text(ks, args[1])
    if text is None:
        return NULL[ks.resp]
    if layout is None and len(paths) < 2:
        return bulk(_text_of(text, paths[0]) if paths else text)
    budget = Budget()
    if len(paths) > 1:
        text = _by_path(Document(text, budget), paths)
    elif paths:
        text = _text_of(text, paths[0], budget)
    if layout is not None:
        budget.allow(len(text))
        text = laid_out(text, layout[0], layout[1], layout[2], budget)
    return bulk(text)


def _get_options(words: list[bytes]) -> tuple[list[bytes], list[bytes] | None]:
    """Return the paths, and the strings of `_LAYOUT` if one is given."""
    paths, layout = [], [b"", b"", b""]
    rest = iter(words)
    for word in rest:
        option = word.upper()
        if option in _LAYOUT:
            piece = next(rest, None)
            if piece is None:
                raise CommandError(wrong_arity("json.get"))
            layout[_LAYOUT.index(option)] = string_of(piece).encode()
        elif option != b"NOESCAPE":  # of RedisJSON 1, which clients still send
            paths.append(word)
    return paths, layout if any(layout) else None


def _text_of(text: bytes, argument: bytes, budget: Budget | None = None) -> bytes:
    if argument == b"$":
        return b"[%b]" % text
    if argument == ROOT:
        return text
    path, document = path_argument(argument), Document(text, budget)
    return printed(document.first(path)) if path.is_legacy else document.print_all(document.values(path))


def _by_path(document: Document, arguments: list[bytes]) -> bytes:
    """Return an object with a member for each path. One JSONPath makes the others count as such."""
    are_legacy = all(map(is_legacy, arguments))
    members = []
    for argument in dict.fromkeys(arguments):
        path = counted_path(argument, document.budget)
        text = (
            document.print(document.first(path)) if are_legacy else document.print_all(document.values(path))
        )
        members.append(b"%b:%b" % (printed(argument.decode()), text))
    return b"{%b}" % b",".join(members)


def mget(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.MGET key [key …] path

    As in RedisJSON, a key of another type and a path with wrong syntax give null.
    """
    try:
        path = path_argument(args[-1])
    except PathError:
        return array([NULL[ks.resp]] * (len(args) - 2))
    budget = Budget()
    texts = {key: _found(ks, key, path, budget) for key in dict.fromkeys(args[1:-1])}
    return values_reply(ks.repeats().values(args[1:-1], texts.get), ks.resp)


def _found(ks: Keyspace, key: bytes, path: Path, budget: Budget) -> bytes | None:
    try:
        text = stored_text(ks, key)
    except CommandError as error:
        if str(error) != OTHER_TYPE:
            raise
        return None
    if text is None:
        return None
    if not path.steps:
        return text if path.is_legacy else b"[%b]" % text
    document = Document(text, budget)
    values = document.values(path)
    if path.is_legacy:
        return document.print(values[0]) if values else None
    return document.print_all(values)


def type_(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.TYPE key [path]"""
    text = stored_text(ks, args[1])
    reply = NULL[ks.resp]
    if text is not None:
        path = path_argument(args[2] if len(args) > 2 else ROOT)
        names = [_TYPE_REPLIES[type(value)] for value in Document(text).values(path)]
        reply = array(names) if not path.is_legacy else names[0] if names else reply
    return array([reply]) if ks.resp == 3 else reply


def resp(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.RESP key [path]"""
    text = stored_text(ks, args[1])
    if text is None:
        return NULL[ks.resp]
    path, document = path_argument(args[2] if len(args) > 2 else ROOT), Document(text)
    if path.is_legacy:
        return _reply_of(document.first(path), ks.resp, document.budget)
    return array([_reply_of(value, ks.resp, document.budget) for value in document.values(path)])


def _reply_of(root: Any, version: int, budget: Budget) -> bytes:
    pieces, waiting = [], [root]
    while waiting:
        value = waiting.pop()
        kind = type(value)
        if kind is str:
            pieces.append(bulk(value.encode()))
        elif kind is list:
            pieces.append(b"*%d\r\n+[\r\n" % (len(value) + 1))
            waiting += value[::-1]
        elif kind is dict:
            pieces.append(b"*%d\r\n+{\r\n" % (2 * len(value) + 1))
            for name, member in reversed(value.items()):
                waiting += (member, name)
        elif kind is bool:
            pieces.append(b"+true\r\n" if value else b"+false\r\n")
        else:
            pieces.append(number_reply(value, version))
    reply = b"".join(pieces)
    budget.spend(len(pieces) + len(reply) // BYTES_A_STEP)
    return reply


def number_reply(number: float | None, version: int) -> bytes:
    """Encode an integer, a float or null."""
    if number is None:
        return NULL[version]
    if isinstance(number, int) and number <= INT64_MAX:
        return integer(number)
    return score_reply(float(number), version)


def debug_memory(ks: Keyspace, args: list[bytes]) -> bytes:
    """JSON.DEBUG MEMORY key [path]: the bytes of the text."""
    argument = args[3] if len(args) > 3 else ROOT
    text = stored_text(ks, args[2])
    if text is None:
        return ZERO if is_legacy(argument) else EMPTY_ARRAY
    path, document = path_argument(argument), Document(text)
    if path.is_legacy:
        return integer(len(printed(document.first(path))))
    return array([integer(len(document.print(value))) for value in document.values(path)])


def debug_help(_: object, args: list[bytes]) -> bytes:
    """JSON.DEBUG HELP"""
    return bulk_array([b"MEMORY <key> [path] - reports memory usage", b"HELP                - this message"])
