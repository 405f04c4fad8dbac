"""SLOWLOG, and COMMANDLOG, Valkey's newer name for it (https://valkey.io/commands/slowlog-get).

COMMANDLOG has three kinds of entries. Only slow commands are logged here, not large requests and replies.
"""

from collections.abc import Mapping
from itertools import islice
from typing import TYPE_CHECKING

from trio_dynomite.commands.help import documented_help
from trio_dynomite.commands.numeric import bounded_argument
from trio_dynomite.commands.refusals import wrong_subcommand
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, array, bulk, bulk_array, integer
from trio_dynomite.server.answers.answer import Answer

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session
    from trio_dynomite.server.statistics.slowlog import SlowEntry, SlowLog

_COUNT_DEFAULT = 10
_KINDS = frozenset([b"slow", b"large-request", b"large-reply"])


def slowlog_get(session: Session, args: list[bytes]) -> bytes:
    """SLOWLOG GET [count]."""
    if len(args) > 3:
        raise wrong_subcommand(args)
    return _entries(session.server.statistics.slowlog, _count(args[2]) if len(args) == 3 else _COUNT_DEFAULT)


def slowlog_len(session: Session, args: list[bytes]) -> bytes:
    """SLOWLOG LEN."""
    return integer(len(session.server.statistics.slowlog.entries))


def slowlog_reset(session: Session, args: list[bytes]) -> bytes:
    """SLOWLOG RESET."""
    session.server.statistics.slowlog.entries.clear()
    return OK


def commandlog_get(session: Session, args: list[bytes]) -> bytes:
    """COMMANDLOG GET count type."""
    count = _count(args[2])
    return _entries(session.server.statistics.slowlog, count) if _is_slow(args[3]) else array([])


def commandlog_len(session: Session, args: list[bytes]) -> bytes:
    """COMMANDLOG LEN type."""
    return slowlog_len(session, args) if _is_slow(args[2]) else integer(0)


def commandlog_reset(session: Session, args: list[bytes]) -> bytes:
    """COMMANDLOG RESET type."""
    return slowlog_reset(session, args) if _is_slow(args[2]) else OK


def _is_slow(word: bytes) -> bool:
    if word.lower() not in _KINDS:
        raise CommandError("ERR type should be one of the following: slow, large-request, large-reply")
    return word.lower() == b"slow"


def _count(word: bytes) -> int:
    return bounded_argument(word, "ERR count should be greater than or equal to -1", -1)


def _entries(log: SlowLog, count: int) -> bytes:
    wanted = len(log.entries) if count < 0 else count
    return array([_entry(entry) for entry in islice(log.entries, wanted)])


def _entry(entry: SlowEntry) -> bytes:
    fields = (integer(entry.number), integer(entry.time_s), integer(entry.usec), bulk_array(entry.args))
    return array([*fields, bulk(entry.address.encode()), bulk(entry.name)])


ANSWERS: Mapping[str, Answer] = {
    "slowlog|get": slowlog_get,
    "slowlog|help": documented_help,
    "slowlog|len": slowlog_len,
    "slowlog|reset": slowlog_reset,
    "commandlog|get": commandlog_get,
    "commandlog|help": documented_help,
    "commandlog|len": commandlog_len,
    "commandlog|reset": commandlog_reset,
}
