"""DEBUG: the subcommands that test suites need and that cannot harm a cluster.

Subcommands that crash or stop a node are refused. Switches for features that do not exist here are accepted.
Source: Valkey's `debug.c`.
"""

import hashlib
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.commands.patterns import matches, pattern_argument
from trio_dynomite.commands.refusals import SYNTAX, wrong_subcommand
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.multi_key import atomic
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import OK, array, error, integer, is_error, simple, text_of
from trio_dynomite.server.answers.answer import Answer, help_answer
from trio_dynomite.server.answers.debug.digest import canonical, digest
from trio_dynomite.server.answers.debug.populate import Population
from trio_dynomite.server.answers.debug.protocol import example
from trio_dynomite.server.deferred import finished_by
from trio_dynomite.server.lua import for_nodes

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_HELP = (
    "DIGEST",
    "    Hashes all keys of which this node has copies into 40 hexadecimal digits.",
    "DIGEST-VALUE <key> ...",
    "    Hashes each key's value. A missing key gives zeros.",
    "ERROR <text>",
    "    Fails with <text>, to test how a client handles errors.",
    "LOG <text>",
    "    Logs <text> on this node, as the event debug.log.",
    "OBJECT <key>",
    "    Tells a key's encoding, the size of its DUMP and how long it has been idle.",
    "POPULATE <count> [<prefix> [<size>]]",
    "    Fills the database with strings <prefix>:0, <prefix>:1 and so on. The default prefix is key.",
    "PROTOCOL <type>",
    "    Sends a sample of one RESP type, to test a client's parser. The types are array, attrib,",
    "    bignum, double, false, integer, map, null, push, set, string, true and verbatim.",
    "SET-ACTIVE-EXPIRE (0 | 1)",
    "    Stops or resumes this node's search for expired keys. Commands never see them either way.",
    "SLEEP <seconds>",
    "    Makes this connection wait, also for a fraction of a second. The node goes on.",
    "STRINGMATCH-LEN <length> <pattern>",
    "    Replies 1 if <pattern> fits a name of <length> times the letter a.",
)
_HARMFUL = frozenset(
    [b"ASSERT", b"CRASH-AND-RECOVER", b"LEAK", b"OOM", b"PANIC", b"RESTART", b"SEGFAULT", b"LOADAOF"]
)
_WITHOUT_EFFECT = frozenset(
    [
        *(
            b"AOF-FLUSH-SLEEP",
            b"CHANGE-REPL-ID",
            b"CLIENT-ENFORCE-REPLY-LIST",
            b"DELAY-RDB-CLIENT-FREE-SECOND",
        ),
        *(b"DICT-RESIZING", b"HASHTABLE-CAN-ABORT-SHRINK", b"PAUSE-AFTER-FORK", b"PAUSE-CRON"),
        *(
            b"QUICKLIST-PACKED-THRESHOLD",
            b"RELOAD",
            b"REPLICATE",
            b"REPLYBUFFER",
            b"SET-DISABLE-DENY-SCRIPTS",
        ),
        *(b"SET-SKIP-CHECKSUM-VALIDATION", b"STRINGMATCH-TEST"),
    ]
)
_NO_DIGEST = "0" * 40


def debug(session: Session, args: list[bytes]) -> bytes | None:
    """DEBUG subcommand …"""
    word = args[1].upper()
    if word in _WITHOUT_EFFECT:
        return OK
    if word in _HARMFUL:
        raise CommandError(f"ERR DEBUG {word.decode()} is refused: it would harm the node")
    answer, least, most = _SUBCOMMANDS.get(word, (None, 0, 0))
    if answer is None or not least <= len(args) - 2 <= most:
        raise wrong_subcommand(args)
    return answer(session, args)


def _sleep(session: Session, args: list[bytes]) -> bytes | None:
    try:
        seconds = float(args[2])
    except ValueError:
        seconds = 0.0
    if not 0 < seconds < 86_400:
        return OK
    place = session.connection.stall()
    server = session.server
    started_s = session.server.coordinator.turn.mono_s

    def wake() -> None:
        server.statistics.tallies.waited(
            session.state, "debug", args, server.coordinator.turn.mono_s - started_s
        )
        place.done(OK)

    server.after(seconds, wake)
    return None


def _log(session: Session, args: list[bytes]) -> bytes:
    session.server.coordinator.log("debug.log", message=args[2][:1024].decode("utf-8", "replace"))
    return OK


def _error(session: Session, args: list[bytes]) -> bytes:
    return error(text_of(args[2]))


def _protocol(session: Session, args: list[bytes]) -> bytes:
    return example(args[2].lower(), session.connection.resp)


def _set_active_expire(session: Session, args: list[bytes]) -> bytes:
    session.server.coordinator.store.expires_actively = integer_argument(args[2]) != 0
    return OK


def _stringmatch(session: Session, args: list[bytes]) -> bytes:
    length = integer_argument(args[2])
    if not 0 <= length <= 1 << 24:
        raise CommandError(SYNTAX)
    return integer(matches(pattern_argument(args[3]), b"a" * length))


def _structsize(session: Session, args: list[bytes]) -> bytes:
    return simple("bits:64 robj:0 dictentry:0")


def _asked_of_keys(
    session: Session, requests: list[list[bytes]], finish: Callable[[list[bytes]], bytes]
) -> bytes | None:
    """Run requests on keys in one step wherever they are, and make a reply of the replies."""

    def made(reply: bytes) -> bytes:
        return reply if is_error(reply) else finish(elements(reply))

    wanted = [
        for_nodes(session.server, session.connection, lookup(request), request, session.state.database)
        for request in requests
    ]
    router, connection = session.server.coordinator.router, session.connection
    return finished_by(connection, lambda: atomic.submit_transaction(router, [*wanted], [], connection), made)


_AROUND_VALUE = 1 + 10 + 2
"""The bytes of DUMP's type, of its version and checksum, and of the reply's end."""


def _object(session: Session, args: list[bytes]) -> bytes | None:
    key = args[2]

    def finish(replies: list[bytes]) -> bytes:
        encoding, dumped, idle = replies
        if is_error(encoding) or encoding in (b"$-1\r\n", b"_\r\n"):
            return error("ERR no such key")
        size = max(0, len(dumped.partition(b"\r\n")[2]) - _AROUND_VALUE)
        name = encoding.split(b"\r\n")[1].decode()
        idle_s = int(idle[1:-2])
        lru = (session.server.coordinator.turn.present_ms // 1000 - idle_s) & 0xFFFFFF
        form = f"refcount:1 encoding:{name} serializedlength:{size}"
        return simple(f"Value at:0x0 {form} lru:{lru} lru_seconds_idle:{idle_s}")

    requests = [[b"OBJECT", b"ENCODING", key], [b"DUMP", key], [b"OBJECT", b"IDLETIME", key]]
    return _asked_of_keys(session, requests, finish)


def _digest_value(session: Session, args: list[bytes]) -> bytes | None:
    def finish(replies: list[bytes]) -> bytes:
        digests = dict(zip(keys, map(_digest_of, replies), strict=True))
        return array([simple(digests[key]) for key in args[2:]])

    keys = dict.fromkeys(args[2:])
    return _asked_of_keys(session, [[b"DUMP", key] for key in keys], finish)


def _digest_of(dumped: bytes) -> str:
    return _NO_DIGEST if dumped in (b"$-1\r\n", b"_\r\n") else hashlib.sha1(canonical(dumped)).hexdigest()


def _populate(session: Session, args: list[bytes]) -> bytes | None:
    count = integer_argument(args[2])
    prefix = name_of(session.state.database, args[3] if len(args) > 3 else b"key")
    size = integer_argument(args[4]) if len(args) > 4 else 0
    if count < 0 or not 0 <= size <= session.server.limits.bulk:
        raise CommandError("ERR value is out of range, must be positive")
    place = session.connection.stall()
    Population(session.server.coordinator, session.connection.write_level, count, prefix, size, place).go_on()
    return None


_ANY = 1 << 30
_SUBCOMMANDS: Mapping[bytes, tuple[Answer, int, int]] = {
    b"DIGEST": (digest, 0, 0),
    b"DIGEST-VALUE": (_digest_value, 1, _ANY),
    b"ERROR": (_error, 1, 1),
    b"HELP": (help_answer("DEBUG", _HELP), 0, 0),
    b"LOG": (_log, 1, 1),
    b"OBJECT": (_object, 1, 2),
    b"POPULATE": (_populate, 1, 3),
    b"PROTOCOL": (_protocol, 1, 1),
    b"SET-ACTIVE-EXPIRE": (_set_active_expire, 1, 1),
    b"SLEEP": (_sleep, 1, 1),
    b"STRINGMATCH-LEN": (_stringmatch, 2, 2),
    b"STRUCTSIZE": (_structsize, 0, 0),
}
"""By name: the answer, and the minimum and maximum number of arguments."""

ANSWERS: Mapping[str, Answer] = {"debug": debug}
