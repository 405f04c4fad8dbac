"""Convert arguments of methods to words of requests. They have the types that redis-py accepts."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime, timedelta
from math import inf
from typing import Any

from trio_dynomite.client.errors import DataError
from trio_dynomite.client.wire import as_key


def seconds(time: Any) -> Any:
    """A number of seconds, or a timedelta."""
    return int(time.total_seconds()) if isinstance(time, timedelta) else time


def milliseconds(time: Any) -> Any:
    """A number of milliseconds, or a timedelta."""
    return round(time.total_seconds() * 1000) if isinstance(time, timedelta) else time


in_seconds, in_milliseconds = seconds, milliseconds
"""Aliases, since some functions have parameters called `seconds` and `milliseconds`."""


def unix(when: Any) -> Any:
    """A Unix time in seconds, or a datetime."""
    return int(when.timestamp()) if isinstance(when, datetime) else when


def unix_ms(when: Any) -> Any:
    """A Unix time in milliseconds, or a datetime."""
    return int(when.timestamp() * 1000) if isinstance(when, datetime) else when


def expiry(
    ex: Any, px: Any, exat: Any, pxat: Any, keepttl: bool = False, persist: bool = False
) -> tuple[bytes, Any]:
    """The option for the one of these four times that is given. It excludes the two flags."""
    if keepttl or persist or (ex, px, exat, pxat).count(None) < 3:
        one_of(ex=ex, px=px, exat=exat, pxat=pxat, keepttl=keepttl, persist=persist)
    if ex is not None:
        return b"EX", seconds(ex)
    if px is not None:
        return b"PX", milliseconds(px)
    return (b"EXAT", unix(exat)) if exat is not None else (b"PXAT", unix_ms(pxat))


def conditions(nx: bool, xx: bool, gt: bool, lt: bool) -> list[bytes]:
    """The options that say when an expiry or a score may change."""
    return [word for word, is_given in ((b"NX", nx), (b"XX", xx), (b"GT", gt), (b"LT", lt)) if is_given]


def scan_filter(match: Any, count: int | None) -> list[Any]:
    """The options MATCH and COUNT of a scan, if given."""
    return [*(() if match is None else (b"MATCH", match)), *(() if count is None else (b"COUNT", count))]


def forever(timeout: float | None) -> float:
    """The timeout, or 0 for None: the servers take 0 for "forever"."""
    return timeout or 0


def flat(keys: Any, more: Iterable[Any] = ()) -> list[Any]:
    """One key or several as a list, followed by `more`."""
    several = [keys] if isinstance(keys, str | bytes | bytearray | int | float | memoryview) else list(keys)
    return [*several, *more]


def pairs(mapping: Mapping[Any, Any]) -> list[Any]:
    """Names and values, alternating. Raises DataError unless `mapping` is a mapping with entries."""
    if not isinstance(mapping, Mapping) or not mapping:
        raise DataError(f"needs a dict with entries, not {mapping!r}")
    return [word for pair in mapping.items() for word in pair]


def scores(mapping: Mapping[Any, float]) -> list[Any]:
    """Scores and members, alternating."""
    if not mapping:
        raise DataError("ZADD needs a dict of members and their scores")
    return [word for member, score in mapping.items() for word in (score, member)]


def fields_of(
    key: Any, value: Any, mapping: Mapping[Any, Any] | None, items: Iterable[Any] | None
) -> list[Any]:
    """The fields and values of HSET, from any of its forms."""
    found = list(items or ())
    if len(found) % 2:
        raise DataError("items must be fields and values, alternating")
    if key is not None:
        found += [key, value]
    if mapping:
        found += pairs(mapping)
    if not found:
        raise DataError("HSET needs a key and a value, a mapping, or items")
    return found


def limit(offset: int | None, number: int | None) -> tuple[Any, ...]:
    """The option LIMIT, if given."""
    if offset is None and number is None:
        return ()
    if offset is None or number is None:
        raise DataError("the offset and the number of a range must be given together")
    return "LIMIT", offset, number


def each(word: str, patterns: Any) -> list[Any]:
    """The word before each pattern."""
    return [part for pattern in flat(patterns) for part in (word, pattern)] if patterns is not None else []


def weights(keys: Any) -> list[Any]:
    """The option WEIGHTS, if `keys` is a dict of keys and weights."""
    return ["WEIGHTS", *keys.values()] if isinstance(keys, Mapping) else []


def end_of(least: bool, most: bool) -> str:
    """MIN or MAX. Exactly one of the arguments must be true."""
    if least == most:
        raise DataError("either min or max must be true")
    return "MIN" if least else "MAX"


def trim(maxlen: int | None, minid: Any, approximate: bool, most: int | None) -> list[Any]:
    """The options that trim a stream."""
    if maxlen is not None and minid is not None:
        raise DataError("maxlen and minid exclude each other")
    if maxlen is None and minid is None:
        return [] if most is None else ["LIMIT", most]
    natural(maxlen)
    found: list[Any] = ["MAXLEN" if minid is None else "MINID"]
    if approximate:
        found.append("~")
    found.append(maxlen if minid is None else minid)
    return [*found, "LIMIT", most] if most is not None else found


def area(
    member: Any,
    longitude: float | None,
    latitude: float | None,
    unit: str,
    radius: float | None,
    width: float | None,
    height: float | None,
) -> list[Any]:
    """The options of GEOSEARCH that define the area."""
    if not _is_either(member, longitude, latitude):
        raise DataError("GEOSEARCH needs either a member, or a longitude and a latitude")
    if not _is_either(radius, width, height):
        raise DataError("GEOSEARCH needs either a radius, or a width and a height")
    if distance_unit(unit) is None:
        raise DataError("GEOSEARCH needs a unit")
    centre = ["FROMLONLAT", longitude, latitude] if member is None else ["FROMMEMBER", member]
    return [*centre, *(["BYBOX", width, height, unit] if radius is None else ["BYRADIUS", radius, unit])]


def _is_either(single: Any, *pair: Any) -> bool:
    """Whether only `single` is given, or only the whole pair."""
    return all([(one is None) != (single is None) for one in pair])


def as_bit(value: Any) -> Any:
    """A truth value as 0 or 1. Text is left to the server, since "0" is true."""
    return value if isinstance(value, str | bytes) else int(bool(value))


def value_of(option: Any) -> Any:
    """A word, which may be given as a member of an enumeration."""
    return getattr(option, "value", option)


def counted_fields(words: list[Any]) -> list[Any]:
    """The option FIELDS, for fields and values."""
    return ["FIELDS", len(words) // 2, *words]


def gets(items: Iterable[Any] | None) -> list[Any]:
    """GET before each pair of an encoding and an offset."""
    return [word for item in items or () for word in ("GET", *item)]


def filters(**given: Any) -> list[Any]:
    """The option FILTERBY, if given."""
    words = [word for name, value in given.items() if value is not None for word in (name, value)]
    return ["FILTERBY", *words] if words else []


def read_limits(count: int | None, max_count: int | None, max_size: int | None) -> list[Any]:
    """The options that limit a read of all streams together."""
    limits = {"MAXCOUNT": (max_count, count or 1), "MAXSIZE": (max_size, 1)}
    for name, (number, least) in limits.items():
        if number is not None and not (isinstance(number, int) and number >= least):
            raise DataError(f"{name} must be an integer of at least {least}, not {number!r}")
    return [word for name, (number, _) in limits.items() if number is not None for word in (name, number)]


def ids_of(clients: Any) -> list[Any]:
    """The option ID, if given."""
    return ["ID", *flat(clients)] if clients else []


def _signed(texts: Any, plus: bytes, minus: bytes) -> list[bytes]:
    """Rules of an ACL from texts that begin with + or -."""
    words = [as_key(text) for text in flat(texts or ())]
    if not all(word.startswith((b"+", b"-")) for word in words):
        raise DataError("passwords, categories and commands must begin with + to add, or with - to remove")
    return [(plus if word.startswith(b"+") else minus) + word[1:] for word in words]


def _key_rule(pattern: Any) -> bytes:
    word = as_key(pattern)
    return word if word.startswith((b"%", b"~")) else b"~" + word


def password_rules(passwords: Any, hashes: Any, nopass: bool) -> list[bytes]:
    """The rules of ACL SETUSER for passwords."""
    one_of(nopass=nopass, passwords=bool(passwords or hashes))
    return [b"nopass"] if nopass else _signed(passwords, b">", b"<") + _signed(hashes, b"#", b"!")


def rules(categories: Any, commands: Any, keys: Any, channels: Any, selectors: Any) -> list[bytes]:
    """The rules of ACL SETUSER for permissions."""
    return [
        *[rule.replace(b"@@", b"@") for rule in _signed(categories, b"+@", b"-@")],
        *_signed(commands, b"+", b"-"),
        *map(_key_rule, flat(keys or ())),
        *[b"&" + as_key(channel) for channel in flat(channels or ())],
        *[b"(%s %s)" % (_signed(command, b"+", b"-")[0], _key_rule(key)) for command, key in selectors or ()],
    ]


# Checks of one argument. They return it, and raise DataError as redis-py does.


def among(word: Any, *words: str) -> Any:
    """One of these words, or None."""
    if word is not None and as_key(word).decode(errors="replace").upper() not in words:
        raise DataError(f"{word!r} is none of {', '.join(words)}")
    return word


def distance_unit(unit: str | None, default: str | None = None) -> Any:
    """A unit of distances, or the default."""
    return among(unit, "M", "KM", "MI", "FT") or default


def policy(word: str | None) -> Any:
    """What happens to the references of a stream's deleted entries, or None."""
    return among(word, "KEEPREF", "DELREF", "ACKED")


def client_type(word: str | None) -> Any:
    """A type of clients, or None."""
    return among(word, "NORMAL", "MASTER", "SLAVE", "REPLICA", "PUBSUB")


def natural(number: Any, most: float = inf) -> Any:
    """A number from 0 to `most`, or None."""
    if number is not None and not (as_key(number).replace(b".", b"", 1).isdigit() and float(number) <= most):
        raise DataError(f"needs a number from 0{'' if most == inf else f' to {most}'}, not {number!r}")
    return number


def whole(time: Any) -> Any:
    """A time without a fraction."""
    if time.__class__ is not int and not as_key(time).isdigit():
        raise DataError(f"needs an integer or a timedelta, not {time!r}")
    return time


def one_bit(bit: int) -> int:
    """0 or 1."""
    return int(natural(int(bit) if isinstance(bit, bool) else bit, 1))


def yes_or_no(value: Any) -> str:
    """A bool as a word."""
    if not isinstance(value, bool):
        raise DataError(f"needs True or False, not {value!r}")
    return "YES" if value else "NO"


# Checks that add no word to a request.

_VALUES = ("ex", "px", "exat", "pxat", "ifeq", "ifne", "ifdeq", "ifdne", "byint", "byfloat")
"""Arguments that are given although they are 0 or empty."""


def _is_given(value: Any) -> bool:
    return value is not None and value is not False


def one_of(**arguments: Any) -> None:
    """At most one of these is given."""
    given = [name for name, value in arguments.items() if value or (name in _VALUES and value is not None)]
    if len(given) > 1:
        raise DataError(f"{' and '.join(given)} exclude each other")


def needs(**arguments: Any) -> None:
    """The first argument is only given with the second."""
    (name, value), (other, other_value) = arguments.items()
    if _is_given(value) and not _is_given(other_value):
        raise DataError(f"{name} needs {other}")


def some(**arguments: Any) -> None:
    """The argument is not empty."""
    for name, value in arguments.items():
        if not value:
            raise DataError(f"needs {name.replace('_or_', ' or ')}")


def triples(values: Sequence[Any]) -> None:
    """The values are longitudes, latitudes and names."""
    if len(values) % 3:
        raise DataError("GEOADD needs a longitude, a latitude and a name for each place")


def groupable(patterns: Any, groups: bool) -> None:
    """SORT has patterns if it is to group their values."""
    if groups and not patterns:
        raise DataError("groups needs patterns in get")
