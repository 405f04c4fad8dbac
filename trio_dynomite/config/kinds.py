"""The kinds of value that settings have: each is an annotation, which carries the function that reads it.

A reader gets what the TOML file held, or a `Text` when the value came from the environment or the command
line and only the setting can say what it means. It returns the value or raises ValueError with what is
allowed.
"""

import difflib
import re
from collections.abc import Callable, Iterable
from typing import Annotated, Literal

from trio_dynomite.access.passwords import hash_of, hashed
from trio_dynomite.access.words import has_spaces
from trio_dynomite.config import units
from trio_dynomite.errors import ProtocolError
from trio_dynomite.membership.seeds import (
    DEFAULT_PORT,
    DNS_TYPES,
    DnsSeeds,
    FileSeeds,
    HttpSeeds,
    ListedSeeds,
    Seed,
    SeedsFrom,
    parse_seed,
    split_address,
)
from trio_dynomite.model import ENGINES
from trio_dynomite.protocol.inline import split_arguments
from trio_dynomite.wording import quoted_value

SLOTS = "slots"
HASHES = (
    "one_at_a_time",
    "md5",
    "crc16",
    "crc32",
    "crc32a",
    "fnv1_64",
    "fnv1a_64",
    "fnv1_32",
    "fnv1a_32",
    "hsieh",
    "hsieh_unsigned",
    "murmur",
    "jenkins",
)
"""Dynomite's hashes, by its names (reference: `hashkit/dyn_hashkit.h`); since 0.6.1 `hsieh` is the unsigned
one."""
AUTO = "auto"
PRIMARIES = {"spread": True, "one rack": False, AUTO: None}
"""The values of `cluster.primaries`, with their `spread` for `Ring.of`."""
MEMORY, ROCKSDB, REDIS, MEMCACHED = "memory", "rocksdb", "redis", "memcached"
SERVED = tuple([name for name, able in ENGINES.items() if able.is_remote])
"""Engines that are servers of their own."""
DURABILITIES = ("always", "everysec", "none")
COMPRESSIONS = ("lz4", "zstd", "none")
POLICIES = (
    *("volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"),
    *("allkeys-lru", "allkeys-lfu", "allkeys-random", "noeviction"),
)
"""Redis's eviction policies."""

_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*", re.ASCII)

_PROCESSES_MAX = 256


class Text(str):
    """A value given as text outside the file, and who gave it."""

    __slots__ = ("origin",)
    origin: str

    def __new__(cls, value: str, origin: str) -> Text:
        text = super().__new__(cls, value)
        text.origin = origin
        return text

    def parts(self) -> list[Text]:
        """The items of a list, which text separates by commas."""
        return [Text(part.strip(), self.origin) for part in self.strip("[] ").split(",")]


def text(value: object) -> str:
    """Plain, non-empty text."""
    if not isinstance(value, str) or not value.strip():
        raise ValueError(f"must be a text that is not empty, not {quoted_value(value)}")
    return str(value)


def name(value: object) -> str:
    """A name that survives file names, labels and command lines."""
    found = text(value)
    if not _NAME.fullmatch(found):
        raise ValueError(f"must be letters, digits, '.', '_' and '-' only, not {found!r}")
    return found


def host(value: object) -> str:
    """A host name or an IP address, without a port."""
    found = text(value)
    if found.count(":") == 1:
        raise ValueError(f"must be a host without a port, not {found!r}; ports have settings of their own")
    if "[" in found or any(letter.isspace() or letter == "/" for letter in found):
        raise ValueError(f"must be a host name or an IP address, not {found!r}")
    return found


def integer(value: object) -> int:
    """A whole number; never a truth value, and text only from outside the file."""
    if isinstance(value, Text) and re.fullmatch(r"[+-]?\d+", value, re.ASCII):
        return int(value)
    if isinstance(value, bool) or not isinstance(value, int):
        raise ValueError(f"must be an integer, not {quoted_value(value)}")
    return value


def count(value: object) -> int:
    """A whole number of at least 1."""
    found = integer(value)
    if found < 1:
        raise ValueError(f"must be at least 1, not {found}")
    return found


def processes(value: object) -> int | Literal["cores"]:
    """A number of processes, or "cores" for one on each core."""
    if value == "cores":
        return "cores"
    if not (str(value).isdecimal() and 1 <= int(str(value)) <= _PROCESSES_MAX):
        raise ValueError(f'must be "cores" or a number from 1 to {_PROCESSES_MAX}, not "{value}"')
    return int(str(value))


def port(value: object) -> int:
    """A TCP port."""
    found = integer(value)
    if not 1 <= found <= 65535:
        raise ValueError(f"must be a port from 1 to 65535, not {found}")
    return found


def port_or_zero(value: object) -> int:
    """A TCP port; 0 where that means none."""
    return 0 if integer(value) == 0 else port(value)


def duration(value: object) -> float:
    """A time longer than nothing, in seconds."""
    found = units.seconds(value)
    if found == 0:
        raise ValueError("must be longer than zero")
    return found


def chance(value: object) -> float:
    """A number from 0 (never) to 1 (always)."""
    if isinstance(value, Text) and re.fullmatch(r"(?:\d*\.)?\d+", value, re.ASCII):
        value = float(value)
    if isinstance(value, bool) or not isinstance(value, int | float) or not 0 <= value <= 1:
        raise ValueError(f"must be a number from 0 to 1, not {quoted_value(value)}")
    return float(value)


def size(value: object) -> int:
    """At least one byte."""
    found = units.size_bytes(value)
    if found < 1:
        raise ValueError(f"must be at least 1 byte, not {quoted_value(value)}")
    return found


def size_or_zero(value: object) -> int:
    """Bytes; 0 where that means no limit."""
    found = units.size_bytes(value)
    if found < 0:
        raise ValueError(f"must be 0 or more bytes, not {quoted_value(value)}")
    return found


def partitioner(value: object) -> str:
    """`slots` or one of Dynomite's hashes."""
    if value == "murmur3":
        raise ValueError(
            "murmur3 cannot be had: its body in Dynomite is a stub, so there is no behaviour to match; "
            "Dynomite's default is 'murmur'"
        )
    return one_of(text(value), [SLOTS, *HASHES])


def hash_tag(value: object) -> str:
    """Two characters, or none."""
    if not isinstance(value, str) or len(value) not in (0, 2) or not value.isascii():
        raise ValueError(
            f'must be two ASCII characters such as "{{}}", or "" for none, not {quoted_value(value)}'
        )
    return str(value)


def flag(value: object) -> bool:
    """A truth value."""
    if isinstance(value, Text):
        value = {"true": True, "false": False}.get(value.lower(), value)
    if not isinstance(value, bool):
        raise ValueError(f"must be true or false, not {quoted_value(value)}")
    return value


def user_name(value: object) -> str:
    """A name that can stand in a line of rules."""
    found = text(value)
    if has_spaces(found.encode()):
        raise ValueError(f"must have no spaces, not {found!r}")
    return found


def secret(value: object) -> bytes:
    """A password as it is. No message shows it."""
    if not isinstance(value, str) or not value:
        raise ValueError("must be a text that is not empty; leave it out for none")
    return value.encode()


def password(value: object) -> bytes:
    """A password, or "sha256:" and its hash."""
    return hash_of(secret(value))


def number(value: object) -> int:
    """A whole number of 0 or more."""
    found = integer(value)
    if found < 0:
        raise ValueError(f"must be 0 or more, not {found}")
    return found


def within(least: int, most: int) -> Callable[[object], int]:
    """Make the reader of a whole number within limits."""

    def read(value: object) -> int:
        if not least <= (found := integer(value)) <= most:
            raise ValueError(f"must be from {least} to {most}, not {found}")
        return found

    return read


def output_limits(value: object) -> str:
    """Limits as for Redis's client-output-buffer-limit."""
    try:
        units.parse_output_limits(text(value))
    except ValueError:
        raise ValueError(
            "must have a class (normal, replica or pubsub), a hard limit, a soft limit and seconds, such as"
            f' "pubsub 32mb 8mb 60", not {quoted_value(value)}'
        ) from None
    return str(value)


def rules(value: object) -> tuple[bytes, ...]:
    """Rules as after ACL SETUSER. Their passwords become hashes at once."""
    if not isinstance(value, str):
        raise ValueError("must be a text of rules, as after ACL SETUSER")
    try:
        words = split_arguments(value.encode())
    except ProtocolError:
        raise ValueError("has quotes that do not close") from None
    return tuple([_without_password(word) for word in words])


def seeds(value: object) -> SeedsFrom:
    """A list of addresses, or a table that says where such a list is."""
    if isinstance(value, Text):
        value = value.parts()
    if isinstance(value, list):
        return ListedSeeds(tuple([parse_seed(text(part)) for part in value]))
    table = value if isinstance(value, dict) else {}
    kind = next((one for one in _SEED_TABLES if one in table), "")
    if not kind or set(table) - _SEED_TABLES[kind]:
        raise ValueError(
            "must be a list of host:port, or one of the tables { file = ... }, "
            "{ dns = ..., type = ..., port = ..., servers = ... } and { http = ... }"
        )
    if kind == "file":
        return FileSeeds(text(table["file"]))
    return _dns_seeds(table) if kind == "dns" else _http_seeds(table)


_SEED_TABLES = {"file": {"file"}, "dns": {"dns", "type", "port", "servers"}, "http": {"http"}}


def _dns_seeds(table: dict[str, object]) -> SeedsFrom:
    servers = table.get("servers", [])
    if not isinstance(servers, list):
        raise ValueError(f"servers must be a list of name servers, not {quoted_value(servers)}")
    return DnsSeeds(
        name=text(table["dns"]),
        type=one_of(text(table.get("type", "A")).upper(), DNS_TYPES),
        port=port(table.get("port", DEFAULT_PORT)),
        servers=tuple([Seed(*split_address(text(server), 53)) for server in servers]),
    )


def _http_seeds(table: dict[str, object]) -> SeedsFrom:
    url = text(table["http"])
    if not url.startswith(("http://", "https://")):
        raise ValueError(
            f"http must be an address that begins with http:// or https://, not {quoted_value(url)}"
        )
    return HttpSeeds(url)


def _without_password(rule: bytes) -> bytes:
    mark = {b">": b"#", b"<": b"!"}.get(rule[:1])
    return rule if mark is None else mark + hashed(rule[1:])


def one_of(value: str, allowed: Iterable[str]) -> str:
    """The one of `allowed` that `value` is, in any case."""
    choices = list(allowed)
    found = next((word for word in choices if word.casefold() == value.strip().casefold()), None)
    if found is None:
        raise ValueError(
            f"must be {listed(choices)}, not {quoted_value(value)}{did_you_mean(value, choices)}"
        )
    return found


def choice(allowed: Iterable[str]) -> Callable[[object], str]:
    """Make the reader of one of these words."""
    return lambda value: one_of(text(value), allowed)


def listed(choices: list[str]) -> str:
    """`a, b or c`."""
    quoted = [repr(word) for word in choices]
    return quoted[0] if len(quoted) == 1 else f"{', '.join(quoted[:-1])} or {quoted[-1]}"


def did_you_mean(value: str, choices: Iterable[str]) -> str:
    """`; did you mean 'x'?`, or nothing when no choice is close."""
    close = difflib.get_close_matches(value, list(choices), n=1)
    return f"; did you mean {close[0]!r}?" if close else ""


Name = Annotated[str, name]
Host = Annotated[str, host]
Partitioner = Annotated[str, partitioner]
Primaries = Annotated[str, choice(PRIMARIES)]
HashTag = Annotated[str, hash_tag]
Engine = Annotated[str, choice(ENGINES)]
Folder = Annotated[str, text]
Durability = Annotated[str, choice(DURABILITIES)]
Compression = Annotated[str, choice(COMPRESSIONS)]
Seconds = Annotated[float, duration, "duration"]
"""A word after the reader tells `trio-dynomite config` in which units to show the value."""
SecondsOrZero = Annotated[float, units.seconds, "duration"]
Chance = Annotated[float, chance]
Bytes = Annotated[int, size, "size"]
BytesOrZero = Annotated[int, size_or_zero, "size"]
Policy = Annotated[str, choice(POLICIES)]
Count = Annotated[int, count]
Processes = Annotated[int | Literal["cores"], processes]
Port = Annotated[int, port]
PortOrZero = Annotated[int, port_or_zero]
Token = Annotated[int, integer]
Tokens = tuple[Token, ...]
Flag = Annotated[bool, flag]
UserName = Annotated[str, user_name]
Secret = Annotated[bytes, secret]
"""A password that this node says to others, as it is."""
Password = Annotated[bytes, password]
"""As `access.passwords` keeps it: a password itself is in no setting."""
Number = Annotated[int, number]
Int32 = Annotated[int, within(0, 2**31 - 1)]
Int64 = Annotated[int, within(0, 2**63 - 1)]
Samples = Annotated[int, within(1, 64)]
OutputLimits = Annotated[str, output_limits]
Seeds = Annotated[SeedsFrom, seeds]
Rules = Annotated[tuple[bytes, ...], rules]
"""Of access control, without passwords."""
