"""The filters of CLIENT LIST and CLIENT KILL: ID, ADDR, TYPE, USER, FLAGS, NAME and more, and their NOT
forms.

A client must match all of them. Source: `parseClientFiltersOrReply` in Valkey's `networking.c`.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.numeric import bounded_argument, parse_int64
from trio_dynomite.commands.refusals import SYNTAX, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.server.answers.answer import yes_or_no
from trio_dynomite.server.connection.connection import Connection
from trio_dynomite.server.connection.line import FLAGS, flags
from trio_dynomite.server.modes import SUBSCRIBED

if TYPE_CHECKING:
    from trio_dynomite.server.server import Server

Filter = Callable[[Connection], bool]

_TYPES = frozenset([b"normal", b"master", b"primary", b"replica", b"slave", b"pubsub"])
_CAPABILITIES = frozenset(b"r")


@define
class Filters:
    """The parsed filters of one request."""

    skips_me: bool
    by_option: dict[bytes, Filter] = field(factory=dict)
    """Of a repeated option, the last one counts; but ids add up."""
    ids: set[int] = field(factory=set)
    """Those of ID filters."""

    def among(self, server: Server, but: Connection | None = None) -> list[Connection]:
        """Return the clients of a node that match."""
        clients = [client for client in server.connections.by_id.values() if client is not but]
        return [client for client in clients if all([keeps(client) for keeps in self.by_option.values()])]

    def are_all_in(self, found: list[Connection]) -> bool:
        """Whether no other node can have a client that matches."""
        return bool(self.ids) and self.ids <= {client.state.id for client in found}


def parse_filters(server: Server, words: list[bytes], *, skips_me: bool = False) -> Filters:
    """Parse filters; `skips_me` applies unless they have SKIPME. Raises CommandError with Valkey's text."""
    filters = Filters(skips_me)
    ids: dict[bytes, list[bytes]] = {b"ID": [], b"NOT-ID": []}
    at = 0
    while at < len(words):
        option, values = words[at].upper(), _values(words, at)
        make = _MAKERS.get(option.removeprefix(b"NOT-"))
        if option == b"SKIPME" and values:
            filters.skips_me = yes_or_no(values[0], b"yes", b"no")
        elif make is None or not values or (option[:4] == b"NOT-" and option[4:] in _WITHOUT_NOT):
            raise CommandError(SYNTAX)
        else:
            _add(filters, option, make(server, values))
            ids.get(option, []).extend(values)
        at += 1 + len(values)
    for option, values in ids.items():
        if values:
            _add(filters, option, _by_id(server, values))
    filters.ids = {*map(int, ids[b"ID"])}
    return filters


def _add(filters: Filters, option: bytes, keeps: Filter) -> None:
    filters.by_option[option] = _negated(keeps) if option[:4] == b"NOT-" else keeps


def _negated(keeps: Filter) -> Filter:
    return lambda connection: not keeps(connection)


def _values(words: list[bytes], at: int) -> list[bytes]:
    """Return the arguments of the option at `at`: for ID all following numbers, otherwise one."""
    if words[at].upper() not in (b"ID", b"NOT-ID"):
        return words[at + 1 : at + 2]
    end = at + 2
    while end < len(words) and parse_int64(words[end]) is not None:
        end += 1
    return words[at + 1 : end]


def _by_id(server: Server, values: list[bytes]) -> Filter:
    ids = {parse_int64(value) for value in values}
    if None in ids:
        raise CommandError(SYNTAX)
    if any(number is not None and number < 1 for number in ids):
        raise CommandError("ERR client-id should be greater than 0")
    return lambda connection: connection.state.id in ids


def _by_type(server: Server, values: list[bytes]) -> Filter:
    """Peers have a port of their own, so that every client is a normal one or a subscriber."""
    kind = values[0].lower()
    if kind not in _TYPES:
        raise CommandError(f"ERR Unknown client type '{quoted(values[0])}'")
    return lambda connection: kind == (b"pubsub" if connection.state.modes & SUBSCRIBED else b"normal")


def _by_user(server: Server, values: list[bytes]) -> Filter:
    if server.users.find(values[0]) is None:
        raise CommandError(f"ERR No such user '{quoted(values[0])}'")
    return lambda connection: connection.state.user.name == values[0]


def _by_flags(server: Server, values: list[bytes]) -> Filter:
    wanted = set(quoted(values[0]))
    if not wanted <= FLAGS:
        raise CommandError(f"ERR Unknown flags found in the provided filter: {quoted(values[0])}")
    return lambda connection: wanted <= set(flags(connection))


def _by_capability(server: Server, values: list[bytes]) -> Filter:
    if not set(values[0]) <= _CAPABILITIES:
        raise CommandError(f"ERR Unknown capa found in the provided filter: {quoted(values[0])}")
    return lambda connection: set(values[0]) <= set(connection.state.capabilities)


def _by_database(server: Server, values: list[bytes]) -> Filter:
    number = bounded_argument(values[0], "ERR DB is not an integer or out of range")
    last = server.databases.count - 1
    if not 0 <= number <= last:
        raise CommandError(f"ERR DB number should be between 0 and {last}")
    return lambda connection: connection.state.database == number


def _seconds(value: bytes, what: str) -> int:
    seconds = bounded_argument(value, f"ERR {what} is not an integer or out of range")
    if seconds <= 0:
        raise CommandError(f"ERR {what} should be greater than 0")
    return seconds


def _by_age(server: Server, values: list[bytes]) -> Filter:
    born_s = server.coordinator.turn.mono_s - _seconds(values[0], "maxage")
    return lambda connection: connection.state.created_s <= born_s


def _by_idleness(server: Server, values: list[bytes]) -> Filter:
    last_s = server.coordinator.turn.mono_s - _seconds(values[0], "idle")
    return lambda connection: connection.state.last_active_s <= last_s


def _by(attribute: Callable[[Connection], bytes]) -> Callable[[Server, list[bytes]], Filter]:
    return lambda server, values: lambda connection: attribute(connection) == values[0]


_MAKERS: dict[bytes, Callable[[Server, list[bytes]], Filter]] = {
    b"ADDR": _by(lambda connection: connection.state.address.encode()),
    b"CAPA": _by_capability,
    b"DB": _by_database,
    b"FLAGS": _by_flags,
    b"ID": _by_id,
    b"IDLE": _by_idleness,
    b"IP": _by(lambda connection: connection.state.address.rpartition(":")[0].encode()),
    b"LADDR": _by(lambda connection: connection.state.local_address.encode()),
    b"LIB-NAME": _by(lambda connection: connection.state.library),
    b"LIB-VER": _by(lambda connection: connection.state.library_version),
    b"MAXAGE": _by_age,
    b"NAME": _by(lambda connection: connection.state.name),
    b"TYPE": _by_type,
    b"USER": _by_user,
}
_WITHOUT_NOT = frozenset([b"MAXAGE", b"IDLE"])
