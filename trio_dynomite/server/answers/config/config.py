"""CONFIG: read the parameters of a running node, and set those that can change.

Source: https://valkey.io/commands/config-get and config-set, `config.c`.
"""

from collections.abc import Mapping
from typing import TYPE_CHECKING

from trio_dynomite.access.words import DEFAULT
from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.patterns import compile_glob, is_literal, pattern_argument
from trio_dynomite.commands.refusals import SYNTAX, quoted
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, bulk, mapping
from trio_dynomite.server.answers.answer import Answer
from trio_dynomite.server.answers.config.parameters import SHARED, Act, parameters, prepare
from trio_dynomite.server.deferred import reply_of

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_UNKNOWN = "ERR Unknown option or number of arguments for CONFIG SET - "
_FAILED = "ERR CONFIG SET failed (possibly related to argument "


def config_get(session: Session, args: list[bytes]) -> bytes:
    """CONFIG GET pattern [pattern…]. As in Valkey, a literal name comes back in the client's spelling."""
    values = {name.encode(): value for name, value in parameters(session.server).items()}
    patterns: dict[bytes, bytes] = {}
    for word in args[2:]:
        patterns.setdefault(pattern_argument(word).lower(), word)  # as all names are
    wanted: dict[bytes, bytes] = {}
    for pattern, word in patterns.items():
        if is_literal(pattern):
            wanted.setdefault(pattern, word)
        else:
            for name in filter(compile_glob(pattern), values):
                wanted.setdefault(name, name)
    pairs = [(bulk(wanted[name]), bulk(value)) for name, value in values.items() if name in wanted]
    return mapping(pairs, session.connection.resp)


def config_set(session: Session, args: list[bytes]) -> bytes | None:
    """CONFIG SET name value [name value…]: set all of them, or none.

    If all nodes share a parameter, the reply is sent once those that are up have its value.
    """
    if len(args) % 2:
        raise CommandError(SYNTAX)
    acts: dict[str, Act] = {}
    values: dict[str, bytes] = {}
    for word, value in zip(args[2::2], args[3::2], strict=True):
        name = word.decode("utf-8", "replace").lower()
        try:
            if name in acts:
                raise ValueError("duplicate parameter")
            acts[name] = prepare(session.server, name, value)
        except KeyError:
            raise CommandError(_UNKNOWN + f"'{quoted(word)}'") from None
        except ValueError as why:
            raise CommandError(_FAILED + f"'{quoted(word)}') - {why}") from None
        values[name] = value
    for act in acts.values():
        act()
    server, shares = session.server, [*dict.fromkeys([SHARED[name] for name in acts if name in SHARED])]
    last = None if "requirepass" in acts or not shares else shares.pop()
    for share in shares:
        share(server, values, lambda: None)  # peers apply messages in order
    if last is not None:
        return reply_of(session.connection, lambda done: last(server, values, lambda: done(OK)))
    return server.shared_users.confirm(session.connection, [DEFAULT], OK) if "requirepass" in acts else OK


def config_resetstat(session: Session, args: list[bytes]) -> bytes:
    """CONFIG RESETSTAT: reset the counters, except that of connections, which gives clients their ids."""
    server, coordinator = session.server, session.server.coordinator
    server.statistics.reset()
    coordinator.keyspace.hits = coordinator.keyspace.misses = 0
    coordinator.eviction.evicted = coordinator.expiry.expired = 0
    coordinator.counters.reset()
    coordinator.replica.gaps_filled = 0
    return OK


def config_rewrite(session: Session, args: list[bytes]) -> bytes | None:
    """CONFIG REWRITE: answered when the file is written."""
    if session.server.rewrite is None:
        raise CommandError("ERR The server is running without a config file")
    return reply_of(session.connection, session.server.rewrite)


ANSWERS: Mapping[str, Answer] = {
    "config|get": config_get,
    "config|help": documented_help,
    "config|resetstat": config_resetstat,
    "config|rewrite": config_rewrite,
    "config|set": config_set,
}
