"""The `FT.*` commands. `search/` has the indexes."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from trio_dynomite.access.gate import acting
from trio_dynomite.access.touched import READ, WRITE
from trio_dynomite.commands.refusals import quoted
from trio_dynomite.commands.scripting.shared import INDEX
from trio_dynomite.commands.table import lookup
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.calls import CheckIndex
from trio_dynomite.protocol.replies import OK, bulk, error, set_of
from trio_dynomite.search.creating import definition_of
from trio_dynomite.search.indexes import no_index
from trio_dynomite.search.searching import Asking
from trio_dynomite.server import libraries, lua
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.answers.dropping import Dropping
from trio_dynomite.server.deferred import reply_of, slow_ok

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_INDEXES_MAX = 1000
_EXISTS = "Index already exists"
_UNKNOWN = {"ft.info": "Unknown index name", "ft.dropindex": "Unknown Index name"}
"""The errors of RediSearch 2. Redis 8 has other words, which Redis OM for Node.js does not know."""


def create(session: Session, args: list[bytes]) -> bytes | None:
    """FT.CREATE index … SCHEMA …"""
    _check(session)
    if session.state.database:
        raise CommandError("Cannot create index on db != 0")
    indexes, words = session.server.indexes, [b"FT.CREATE", *args[1:]]
    if args[1] in indexes.names:
        raise CommandError(_EXISTS)
    definition_of(args)
    if len(indexes.names) >= _INDEXES_MAX:
        raise CommandError(f"ERR a cluster can have {_INDEXES_MAX} indexes; drop one first")
    if refusal := indexes.refusal(words):
        return refusal

    def checked(done: Callable[[bytes], None], refusals: list[bytes]) -> None:
        if args[1] in indexes.names:  # another client was quicker
            done(error(_EXISTS))
        elif any(refusals):
            done(max(refusals))
        else:
            _define(session, args[1], words, done)

    ask = partial(session.server.coordinator.broadcasts.send_all, CheckIndex(words))
    return reply_of(session.connection, lambda done: ask(partial(checked, done)), stalls=True)


def search(session: Session, args: list[bytes]) -> bytes | None:
    """FT.SEARCH index query …"""
    _check(session)
    return reply_of(session.connection, partial(_asking(session, args).search, args), stalls=True)


def info(session: Session, args: list[bytes]) -> bytes | None:
    """FT.INFO index"""
    _check(session)
    lists_definition = libraries.needs_listed_definition(session.state.library)
    describe = partial(_asking(session, args).describe, lists_definition=lists_definition)
    return reply_of(session.connection, describe, stalls=True)


def list_(session: Session, args: list[bytes]) -> bytes:
    """FT._LIST"""
    _check(session)
    names = sorted(session.server.indexes.names)
    return set_of([bulk(name) for name in names], session.connection.resp)


def drop(session: Session, args: list[bytes]) -> bytes | None:
    """FT.DROPINDEX index [DD]"""
    options = [word.upper() for word in args[2:] if word]  # redis-py sends an empty word in place of DD
    if options not in ([], [b"DD"]):
        raise CommandError(f"ERR FT.DROPINDEX has no option '{quoted(b' '.join(args[2:]))}'")
    _check_current(session)
    _check_name(session, args)
    writable, known = _patterns(session, args, WRITE), session.server.indexes.known.get(args[1])
    prefixes = (b"",) if known is None else known.definition.prefixes  # an unreadable one may have any key
    if writable is not None and not all([_covers(writable, prefix) for prefix in prefixes]):
        raise CommandError(
            "NOPERM dropping an index needs the permission to write all keys with its prefixes"
        )
    if not options:
        return reply_of(session.connection, partial(_define, session, args[1], None), stalls=True)
    _check(session)
    asking = _asking(session, args)
    asking.readable = None
    return slow_ok(session.connection, lambda done: Dropping(session, asking, done).start())


def _covers(patterns: list[bytes], prefix: bytes) -> bool:
    """Whether one of some patterns evidently matches all keys with a prefix."""
    starts = [pattern[:-1] for pattern in patterns if pattern.endswith(b"*")]
    return any([prefix.startswith(start) and not set(start) & set(b"*?[\\") for start in starts])


def _define(session: Session, name: bytes, words: list[bytes] | None, done: Callable[[bytes], None]) -> None:
    stored = None if words is None else msgspec.msgpack.encode(words)
    lua.share_data(session.server, [(INDEX + name, stored)], session.connection.write_level, OK, done)


def _check(session: Session) -> None:
    if refusal := session.server.coordinator.roster.types.search_refusal:
        raise CommandError(refusal)
    _check_current(session)


def _check_current(session: Session) -> None:
    """While the ring changes, too few replicas may serve for a moment. A search then waits for them."""
    server, connection = session.server, session.connection
    outdated = lua.why_outdated(server, connection)
    if outdated is not None and not server.functions.is_current(connection.read_level):
        raise CommandError(outdated)


def _check_name(session: Session, args: list[bytes]) -> None:
    indexes = session.server.indexes
    if session.state.database:
        raise CommandError("ERR indexes are in database 0; select that first")
    if args[1] not in indexes.known and args[1] not in indexes.unusable:
        raise CommandError(_UNKNOWN.get(lookup(args).name) or no_index(args[1]))


def _asking(session: Session, args: list[bytes]) -> Asking:
    connection, readable = session.connection, _patterns(session, args, READ)
    _check_name(session, args)
    if args[1] not in session.server.indexes.known:
        raise CommandError(session.server.indexes.why_unusable(args[1]))
    resp = libraries.resp_of_searches(session.state.library, connection.resp)
    return Asking(session.server.indexes, args[1], connection.read_level, resp, readable)


def _patterns(session: Session, args: list[bytes], needs: int) -> list[bytes] | None:
    user = acting(session.server.users, session.state.user)
    return None if user.is_all else user.key_patterns(lookup(args), args, needs)


ANSWERS: Mapping[str, Answer] = {
    "ft.create": create,
    "ft.search": search,
    "ft.info": info,
    "ft._list": list_,
    "ft.dropindex": drop,
}
