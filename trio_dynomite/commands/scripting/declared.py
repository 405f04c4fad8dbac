"""Recognize scripts that plainly use only their declared keys, such as most locks and rate limiters.

They need no preparation for other keys (`coordinator/loans/spanning.py`). Only simple forms count: each call
names its command, which has one key, and that is `KEYS[n]` or a local variable that is set to it once.
"""

import re
from functools import lru_cache

from trio_dynomite.commands.table import ROWS

_KEY = rb"KEYS\[\w+\]"
_API = re.compile(rb"\b(?:redis|server)\b(?!\.(?!p?call\b)\w)")
"""Any use of the table with the functions, except of one that runs no command."""
_CALL = re.compile(rb"""\w+\.p?call\s*\(\s*(['"])(\w+)\1\s*(?:,\s*(%b|\w+)\s*([,)]))?""" % _KEY)
_OTHER_USE = re.compile(
    rb"(?<!#)(?<!pairs\()\bKEYS\b(?!\[\w+\](?!\s*=[^=]))|\b(?:_G|getfenv|loadstring|load)\b"
)
"""What could change the declared keys, or hide a call."""
_WITHOUT_KEYS = frozenset([b"time", b"ping", b"echo", b"publish", b"spublish"])
_SOURCE_MAX = 4096
"""Longer scripts are not examined, since the time for that grows faster than their length."""


def uses_declared_keys_only(source: bytes) -> bool:
    """Whether that is plain from the text of a script."""
    return len(source) <= _SOURCE_MAX and _has_simple_forms(source)


@lru_cache(maxsize=1024)
def _has_simple_forms(source: bytes) -> bool:
    calls = (_CALL.match(source, found.start()) for found in _API.finditer(source))
    return not _OTHER_USE.search(source) and all(call and _is_declared(source, call) for call in calls)


def _is_declared(source: bytes, call: re.Match[bytes]) -> bool:
    name, key, is_last = call[2].lower(), call[3], call[4] == b")"
    if name in _WITHOUT_KEYS:
        return True
    row = ROWS.get(name)
    if row is None or key is None or row.first != 1 or not (row.has_one_key or is_last):
        return False
    return key.startswith(b"KEYS[") or _is_alias(source, key)


def _is_alias(source: bytes, name: bytes) -> bool:
    """Whether a variable is set to a declared key, and is neither set nor declared anywhere else."""
    assigned = re.findall(rb"\b%b\b(?:\s*,\s*\w+)*\s*=[^=]" % name, source)
    declared = re.findall(rb"(?:\blocal\s|\bfor\s|\bfunction\b[^(]*\()[\w\s,]*?\b%b\b" % name, source)
    is_key = re.search(rb"\blocal\s+%b\s*=\s*%b(?=\s*;|\s+(?!or\b|and\b)(?:\w|--))" % (name, _KEY), source)
    return len(assigned) == len(declared) == 1 and is_key is not None
