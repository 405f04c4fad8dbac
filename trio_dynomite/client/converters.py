"""Convert replies in RESP3 to the types that redis-py returns."""

from collections.abc import Callable
from datetime import datetime
from typing import Any

Convert = Callable[[Any], Any]
_CLIENT_NUMBERS = "id age idle db sub psub multi qbuf qbuf-free obl argv-mem oll omem tot-mem"
_COMMAND_FACTS = (
    "name arity flags first_key_pos last_key_pos step_count acl_categories tips "
    "key_specifications subcommands"
)


def ok(reply: Any) -> Any:
    """True for OK; None when nothing was done."""
    return True if reply in ("OK", b"OK") else reply


def pong(reply: Any) -> bool:
    """Whether the reply is PONG."""
    return reply in ("PONG", b"PONG")


def flag(reply: Any) -> bool:
    """A number as a bool."""
    return bool(reply)


def flags(reply: Any) -> list[bool]:
    """Numbers as bools."""
    return [bool(one) for one in reply]


def integers(reply: Any) -> tuple[int, ...]:
    """Numbers that arrive as text."""
    return tuple(int(one) for one in reply)


def raw(reply: Any) -> Any:
    """Bytes, also when the connection decodes replies."""
    if isinstance(reply, list):
        return [raw(part) for part in reply]
    if isinstance(reply, dict):
        return {raw(name): raw(value) for name, value in reply.items()}
    return reply.encode("utf-8", "surrogateescape") if isinstance(reply, str) else reply


def text(reply: Any) -> Any:
    """Text, also when the connection does not decode replies."""
    return reply.decode("utf-8", "replace") if isinstance(reply, bytes) else reply


def texts(reply: Any) -> list[Any]:
    """A list of texts."""
    return [text(one) for one in reply]


def pair(reply: Any) -> Any:
    """A tuple, or None."""
    return None if reply is None else tuple(reply)


triple = pair


def scored(reply: Any) -> list[tuple[Any, float]]:
    """Members with their scores."""
    return [(member, score) for member, score in reply]


def cast(convert: Convert) -> Convert:
    """Members with their scores, converted by `convert`."""
    if convert is float:
        return scored
    return lambda reply: [(member, _cast(convert, score, member)) for member, score in reply]


def ranked(convert: Convert) -> Convert:
    """A rank with its score, converted by `convert`."""
    return lambda reply: reply and [reply[0], _cast(convert, reply[1], b"")]


def _cast(convert: Convert, score: Any, member: Any) -> Any:
    """As in redis-py, the function gets the score as RESP2 has it, or as a float if it cannot read that."""
    try:
        return convert(_written(score, member) if isinstance(score, float) else score)
    except TypeError, ValueError:
        return convert(float(score))


def _written(score: float, member: Any) -> Any:
    """A score as text or as bytes, like its member."""
    written = repr(score).removesuffix(".0")
    return written if isinstance(member, str) else written.encode()


def flat_scores(reply: Any) -> list[Any]:
    """Members and their scores in one list, as RESP2 has them."""
    return [word for member, score in reply for word in (member, _written(score, member))]


def popped_from(reply: Any) -> Any:
    """A key with its popped members, whose scores are as RESP2 has them."""
    return reply and [reply[0], [[member, _written(score, member)] for member, score in reply[1]]]


def number(reply: Any) -> float | None:
    """A float, or None."""
    return None if reply is None else float(reply)


def flattened(reply: Any) -> Any:
    """A reply with lists of names and values in place of maps, as RESP2 has it."""
    if isinstance(reply, dict):
        return [word for name, value in reply.items() for word in (name, flattened(value))]
    return [flattened(part) for part in reply] if isinstance(reply, list) else reply


def flat_texts(reply: Any) -> list[Any]:
    """A map as a list of texts."""
    return texts(flattened(reply))


def popped(reply: Any) -> list[tuple[Any, float]]:
    """One scored member or several, as a list."""
    return scored(reply if not reply or isinstance(reply[0], list) else [reply])


def unnested(reply: Any) -> Any:
    """Pairs as one flat list."""
    if isinstance(reply, list) and reply and isinstance(reply[0], list):
        return [word for one in reply for word in one]
    return reply


def grouped(patterns: Any) -> Convert:
    """Group the reply to SORT: one tuple for each element."""
    size = 1 if isinstance(patterns, str | bytes) else len(patterns)
    return lambda reply: [tuple(reply[at : at + size]) for at in range(0, len(reply), size)]


def scanned(reply: Any) -> tuple[int, Any]:
    """The next cursor, and the elements."""
    return int(reply[0]), reply[1]


def _pairs(words: Any) -> list[tuple[Any, Any]]:
    return list(zip(words[::2], words[1::2], strict=True))


def scanned_pairs(reply: Any) -> tuple[int, dict[Any, Any]]:
    """The next cursor, and fields with their values."""
    return int(reply[0]), dict(_pairs(reply[1]))


def scanned_scores(convert: Convert) -> Convert:
    """The next cursor, and members with their scores."""
    return lambda reply: (
        int(reply[0]),
        [(name, _cast(convert, score, name)) for name, score in _pairs(reply[1])],
    )


def positions(reply: Any) -> list[Any]:
    """Longitudes and latitudes."""
    return [pair(one) for one in reply]


def found_places(reply: Any) -> list[Any]:
    """Members with their distance, hash and position, as requested."""
    return [
        [part if not isinstance(part, list) else tuple(part) for part in (row[0], *map(_number, row[1:]))]
        for row in reply
    ]


def _number(part: Any) -> Any:
    return float(part) if isinstance(part, str | bytes) else part


def entries(reply: Any) -> list[Any]:
    """Entries of a stream; (None, None) for a deleted one."""
    return [(None, None) if row is None else (row[0], _fields(row[1]), *row[2:]) for row in reply or []]


def _fields(words: Any) -> Any:
    return dict(_pairs(words or ()))


def streams_read(reply: Any) -> list[Any]:
    """Streams with their new entries."""
    return [[name, entries(rows)] for name, rows in (reply or {}).items()]


def claimed(reply: Any) -> list[Any]:
    """The next id, the claimed entries, and the ids of deleted entries."""
    return [reply[0], entries(reply[1]), *reply[2:]]


def claimed_ids(reply: Any) -> Any:
    """The claimed ids."""
    return reply[1]


def fact(reply: Any) -> dict[str, Any]:
    """A map whose names are text."""
    return {text(name): value for name, value in reply.items()}


def text_fact(reply: Any) -> dict[str, Any]:
    """A map whose names and values are text."""
    return {text(name): text(value) for name, value in reply.items()}


def memory_facts(reply: Any) -> dict[str, Any]:
    """The reply to MEMORY STATS."""
    return {name: fact(value) if isinstance(value, dict) else value for name, value in fact(reply).items()}


def facts(reply: Any) -> list[dict[str, Any]]:
    """Maps whose names are text."""
    return [fact(one) for one in reply]


def stream_facts(reply: Any) -> dict[str, Any]:
    """The reply to XINFO STREAM, with the first and last entry converted."""
    found = fact(reply)
    for name in ("first-entry", "last-entry"):
        if found.get(name) is not None:
            found[name] = entries([found[name]])[0]
    return found


def full_stream_facts(reply: Any) -> dict[str, Any]:
    """The reply to XINFO STREAM FULL."""
    found = fact(reply)
    groups = [group | {"consumers": facts(group["consumers"])} for group in facts(found["groups"])]
    return found | {"entries": dict(entries(found["entries"])), "groups": groups}


def pending(reply: Any) -> dict[str, Any]:
    """A summary of the entries that a group has not acknowledged."""
    total, least, most, consumers = reply
    rows = [{"name": name, "pending": int(number)} for name, number in consumers or []]
    return {"pending": total, "min": least, "max": most, "consumers": rows}


def pending_entries(reply: Any) -> list[dict[str, Any]]:
    """The entries that a group has not acknowledged."""
    names = ("message_id", "consumer", "time_since_delivered", "times_delivered")
    return [dict(zip(names, row, strict=True)) for row in reply]


def counted(reply: Any) -> list[tuple[Any, int]]:
    """Names with numbers."""
    return list(reply.items()) if isinstance(reply, dict) else _pairs(reply)


def moment(reply: Any) -> datetime:
    """A Unix time as a datetime."""
    return datetime.fromtimestamp(int(reply))


def client_lines(reply: Any) -> list[dict[str, str]]:
    """The reply to CLIENT LIST: a dict for each client."""
    lines = text(reply).splitlines()
    return [dict(word.split("=", 1) for word in line.split(" ") if "=" in word) for line in lines if line]


def client_facts(reply: Any) -> dict[str, Any]:
    """The reply to CLIENT INFO."""
    found = next(iter(client_lines(reply)), {})
    return {name: int(value) if name in _CLIENT_NUMBERS.split() else value for name, value in found.items()}


def denials(reply: Any) -> list[dict[str, Any]]:
    """The reply to ACL LOG."""
    return [one | {"client-info": client_facts(one["client-info"])} for one in map(text_fact, reply)]


def user_facts(reply: Any) -> dict[str, Any] | None:
    """The reply to ACL GETUSER, with a list for each kind of rule."""
    if reply is None:
        return None
    found = fact(reply)
    for name in found.keys() & {"flags", "passwords", "commands", "keys", "channels"}:
        found[name] = texts(found[name]) if isinstance(found[name], list) else text(found[name]).split()
    if "selectors" in found:
        found["selectors"] = [flat_texts(selector) for selector in found["selectors"]]
    rules = found["commands"]
    found["commands"] = [rule for rule in rules if "@" not in rule]
    return found | {"categories": [rule for rule in rules if "@" in rule], "enabled": "on" in found["flags"]}


def command_facts(reply: Any) -> dict[str, Any]:
    """The reply to COMMAND, by name."""
    found = [dict(zip(_COMMAND_FACTS.split(), row, strict=False)) for row in reply]
    for one in found:
        one.update({name: texts(one[name]) for name in one.keys() & {"flags", "acl_categories"}})
        one["name"] = text(one["name"])
    return {one["name"]: one for one in found}


def slow_commands(reply: Any) -> list[dict[str, Any]]:
    """The reply to SLOWLOG GET."""
    names = ("id", "start_time", "duration", "command", "client_address", "client_name")
    found = [dict(zip(names, row, strict=False)) for row in reply]
    for one in found:
        one["command"] = (" " if isinstance(one["command"][0], str) else b" ").join(one["command"])
    return found


def information(reply: Any) -> dict[str, Any]:
    """The reply to INFO. Numbers are converted, and lists of fields become dicts."""
    lines = [line for line in text(reply).splitlines() if ":" in line and not line.startswith("#")]
    pairs = [(name, _value(value)) for name, value in (line.split(":", 1) for line in lines)]
    modules = [value for name, value in pairs if name == "module"]  # redis-py lists these, too
    return {name: value for name, value in pairs if name != "module"} | (
        {"modules": modules} if modules else {}
    )


def _value(value: str) -> Any:
    if "=" in value:
        return {name: _value(part) for name, _, part in (one.partition("=") for one in value.split(","))}
    try:
        return float(value) if "." in value else int(value)
    except ValueError:
        return value
