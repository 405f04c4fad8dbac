"""Recognize scripts that plainly use only their declared keys, such as most locks and rate limiters.

They need no preparation for other keys (`coordinator/locks/spanning.py`). Only simple forms count: each call
names its command, which has one key, and that is `KEYS[n]` or a local variable that is set to it once.
"""

import re
from collections import Counter
from collections.abc import Iterator
from functools import lru_cache

from trio_dynomite.commands.table import SPECS

_KEY = rb"KEYS\[\w+\]"
_API = re.compile(rb"\b(?:redis|server)\b(?!\.(?!p?call\b)\w)")
"""Any use of the table with the functions, except of one that runs no command."""
_CALL = re.compile(rb"""\w+\.p?call\s*\(\s*(['"])(\w+)\1\s*(?:,\s*(%b|\w+)\s*([,)]))?""" % _KEY)
_TEXT = re.compile(rb"""(?:--)?\[(=*+)\[.*?(?:\]\1\]|\Z)|--[^\r\n]*+|(['"])(?:\\.|(?!\2).)*+\2?""", re.DOTALL)
"""A comment or a string."""
_OTHER_USE = re.compile(
    rb"(?<!#)(?<!\bin pairs\()(?<!\bin ipairs\()\bKEYS\b(?!\[\w+\])|\b(?:_G|getfenv|loadstring|load)\b"
)
"""What could change the declared keys other than by an assignment, or hide a call."""
_SET_TO_KEY = re.compile(rb"\blocal\s+(\w+)\s*=\s*%b(?=\s*;|\s+(?!or\b|and\b)\w)" % _KEY)
_PIECE = re.compile(rb"""([A-Za-z_]\w*+)|\d[\w.]*+|['"]\w*+['"]|[=~<>]=|\.++|\S""")
"""A name, or any other token."""
_TOKEN = re.compile(rb"(\w+)|([^\s,])")
_WITHOUT_KEYS = frozenset([b"time", b"ping", b"echo", b"publish", b"spublish"])
_SOURCE_MAX = 4096
"""Longer scripts are not examined, since the cache would keep them."""


def uses_declared_keys_only(source: bytes) -> bool:
    """Whether that is plain from the text of a script."""
    return len(source) <= _SOURCE_MAX and _has_simple_forms(source)


@lru_cache(maxsize=1024)
def _has_simple_forms(source: bytes) -> bool:
    source = _TEXT.sub(_without_prose, source)
    assigned = Counter(_targets(source))
    if b"KEYS" in assigned or _OTHER_USE.search(source):
        return False
    calls = (_CALL.match(source, found.start()) for found in _API.finditer(source))
    aliases = _aliases(source, assigned)
    return all(call and _is_declared(call, aliases) for call in calls)


def _without_prose(text: re.Match[bytes]) -> bytes:
    """Drop a comment, and empty a string that cannot name a command. Either may look like code."""
    if text[0].startswith(b"--"):
        return b" "
    return text[0] if text[2] and text[0][1:-1].replace(b"_", b"").isalnum() else b"''"


def _is_declared(call: re.Match[bytes], aliases: set[bytes]) -> bool:
    name, key, is_last = call[2].lower(), call[3], call[4] == b")"
    if name in _WITHOUT_KEYS:
        return True
    spec = SPECS.get(name)
    if spec is None or key is None or spec.first != 1 or not (spec.has_one_key or is_last):
        return False
    return key.startswith(b"KEYS[") or key in aliases


def _aliases(source: bytes, assigned: Counter[bytes]) -> set[bytes]:
    """Return the variables that are set to a declared key, and are neither set nor declared anywhere else."""
    declared = Counter(_declarations(source))
    return {name for name in _SET_TO_KEY.findall(source) if assigned[name] == declared[name] == 1}


def _targets(source: bytes) -> Iterator[bytes]:
    """Return the variable that each target of an assignment begins with: `a` and `b` for `a, b[c].d = …`."""
    lists: list[list[bytes]] = [[]]  # the last list of names within each open bracket
    last = b""
    for piece in _PIECE.finditer(source):
        token = piece[0]
        if piece[1] and last == b",":
            lists[-1].append(token)
        elif piece[1] and last not in (b".", b":"):
            lists[-1] = [token]
        elif token in (b"(", b"[", b"{"):
            lists.append([])
        elif token in (b")", b"]", b"}") and len(lists) > 1:
            lists.pop()
        elif token == b"=":
            yield from lists[-1]
            lists[-1] = []
        last = token


def _declarations(source: bytes) -> Iterator[bytes]:
    """Return the words behind each `local`, `for` or function's parenthesis, up to the next sign."""
    seen: set[bytes] | None = None
    is_function = False
    for word, sign in _TOKEN.findall(source):
        if sign:
            seen = set() if is_function and sign == b"(" else None
            is_function &= sign != b"("
        elif word in (b"local", b"for"):
            seen = set()
        elif word == b"function":
            is_function = True
        elif seen is not None and word not in seen:
            seen.add(word)
            yield word
