"""Translate the commands that servers record, in append-only files and for replicas, for a node. No I/O."""

from collections.abc import Mapping

from trio_dynomite.commands.numeric import parse_int64

Words = list[bytes]

_UNITS_MS: Mapping[bytes, int] = {b"EX": 1000, b"PX": 1, b"EXAT": 1000, b"PXAT": 1}
_RELATIVE = (b"EX", b"PX")
_EXPIRES: Mapping[bytes, bytes] = {
    b"EXPIRE": b"EX",
    b"PEXPIRE": b"PX",
    b"EXPIREAT": b"EXAT",
    b"PEXPIREAT": b"PXAT",
}
"""The commands whose second argument is an expiry time, with the option that means the same."""
_OPTIONS_AT: Mapping[bytes, int] = {b"SET": 3, b"GETEX": 2, b"HSETEX": 2, b"HGETEX": 2}
"""The commands with an expiry time among their options, and where these begin."""
_STREAM_OPTIONS: Mapping[bytes, int] = {
    **dict.fromkeys([b"NOMKSTREAM", b"KEEPREF", b"DELREF", b"ACKED"], 1),
    **dict.fromkeys([b"MAXLEN", b"MINID", b"LIMIT", b"IDMPAUTO"], 2),
    b"IDMP": 3,
}
"""The options of XADD and XTRIM, with their number of words."""
_OF_PRODUCERS = (b"XCFGSET", b"XIDMPRECORD")
_OF_FIELDS: Mapping[bytes, int] = {b"HSETEX": 2, b"HPEXPIREAT": 1}
"""The commands that may be recorded with options after their fields, and the words of each field."""
_DIGEST_CONDITIONS = (b"IFDEQ", b"IFDNE")
_ON_SEARCH_KEYS = (b"SUGADD", b"SUGDEL", b"ADD", b"SAFEADD", b"DEL")
"""The commands of RediSearch that change one key, without their prefix."""
_DEFINING = (b"CREATE", b"ALTER", b"DROP", b"INTERNAL_UPDATE")
"""How the names of those begin that change a definition, such as FT._CREATEIFNX and FT._DROPINDEXIFX."""


def translated(words: Words) -> Words:
    """The command for a node, with its name in upper case; empty if there is nothing to do."""
    name = words[0].upper()
    if name in _OF_PRODUCERS:
        return []
    if name in (b"XADD", b"XTRIM"):
        return [name, *_for_streams(words[1:])]
    if name in _OF_FIELDS:
        return [name, *_fields_last(words[1:], _OF_FIELDS[name])]
    if name == b"SET":
        return [name, *_without_digest(words[1:])]
    if name in (b"SETEX", b"PSETEX") and len(words) == 4:
        return [b"SET", words[1], words[3], b"EX" if name == b"SETEX" else b"PX", words[2]]
    return [b"RESTORE" if name == b"RESTORE-ASKING" else name, *words[1:]]


def _fields_last(arguments: Words, width: int) -> Words:
    """Move all options before FIELDS: Redis 8 accepts them in any order, and records them so."""
    for at, word in enumerate(arguments[1:-1], 1):
        if word.upper() == b"FIELDS" and (count := parse_int64(arguments[at + 1]) or 0) > 0:
            end = at + 2 + width * count
            return arguments[:at] + arguments[end:] + arguments[at:end]
    return arguments


def _without_digest(arguments: Words) -> Words:
    """Leave out a condition of SET that nodes do not know. It was met, or SET would not be recorded."""
    at = 2
    while at < len(arguments):
        if (word := arguments[at].upper()) in _DIGEST_CONDITIONS:
            return arguments[:at] + arguments[at + 2 :]
        at += 2 if word.startswith(b"IF") else 1
    return arguments


def _for_streams(arguments: Words) -> Words:
    """Leave out the ids of idempotent producers, the default KEEPREF, and LIMIT: servers trim exactly."""
    found, at = arguments[:1], 1
    while at + 1 < len(arguments) and (word := arguments[at].upper()) in _STREAM_OPTIONS:
        size = _STREAM_OPTIONS[word] + (word in (b"MAXLEN", b"MINID") and arguments[at + 1] in (b"=", b"~"))
        if word not in (b"IDMP", b"IDMPAUTO", b"KEEPREF", b"LIMIT"):
            found += arguments[at : at + size]
        at += size
    return found + arguments[at:]


def with_fixed_expiry(words: Words, now_ms: int) -> tuple[Words, int | None, bool]:
    """Replace the expiry time in a translated command by one in Unix milliseconds.

    Returns the command, the time if it has one, and whether that counted from `now_ms`."""
    name, fixed = words[0], [*words]
    if name.removeprefix(b"H") in _EXPIRES:
        unit, at = _EXPIRES[name.removeprefix(b"H")], 2
        fixed[0] = b"HPEXPIREAT" if name.startswith(b"H") else b"PEXPIREAT"
    elif name == b"RESTORE" and words[2:3] != [b"0"] and b"ABSTTL" not in map(bytes.upper, words[4:]):
        unit, at = b"PX", 2
        fixed.append(b"ABSTTL")
    elif name in _OPTIONS_AT and (at := _expiry_at(words, _OPTIONS_AT[name])):
        unit, fixed[at - 1] = words[at - 1].upper(), b"PXAT"
    else:
        return words, None, False
    try:
        time_ms = int(words[at]) * _UNITS_MS[unit] + (now_ms if unit in _RELATIVE else 0)
    except IndexError, ValueError:
        return words, None, False
    fixed[at] = b"%d" % time_ms
    return fixed, time_ms, unit in _RELATIVE


def _expiry_at(words: Words, at: int) -> int:
    """The position of the expiry time in the options from `at` on; 0 if there is none."""
    while at < len(words) and (word := words[at].upper()) != b"FIELDS":
        if word in _UNITS_MS:
            return at + 1
        at += 2 if word.startswith(b"IF") else 1
    return 0


def is_on_index(words: Words) -> bool:
    """Whether a translated command is one of search that names no key, whatever COMMAND GETKEYS says."""
    return _search_name(words) not in (b"", *_ON_SEARCH_KEYS)


def changes_index(words: Words) -> bool:
    """Whether a translated command creates, alters or drops a search index."""
    return _search_name(words).startswith(_DEFINING)


def deletes_documents(words: Words) -> bool:
    """Whether a translated command drops a search index with its keys. The old FT.DROP does by default."""
    name, options = _search_name(words), {word.upper() for word in words[2:]}
    if name.startswith(b"DROPINDEX"):
        return b"DD" in options
    return name.startswith(b"DROP") and options.isdisjoint([b"KEEPDOCS", b"_FORCEKEEPDOCS"])


def _search_name(words: Words) -> bytes:
    """The name after `FT.`, without the underscores of internal forms; empty for other commands."""
    family, _, name = words[0].partition(b".")
    return name.lstrip(b"_") if family in (b"FT", b"_FT") else b""
