"""The type of answers, and functions that several of them share."""

from collections.abc import Callable, Collection, Sequence
from typing import TYPE_CHECKING

from trio_dynomite.commands.help import help_reply
from trio_dynomite.commands.numeric import INT64_MAX, parse_int64
from trio_dynomite.commands.refusals import SYNTAX
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

Answer = Callable[["Session", list[bytes]], bytes | None]
"""(session, arguments) → encoded reply; None when it took a place in the session's queue for it."""

REDIS_VERSION = "8.0.0"
"""The newest Redis whose commands are all supported, except vector sets. Clients choose their commands by it:
coredis refuses HPEXPIRE and HGETDEL below 7.4 and 8.0, redis-py disables its cache below 7.4."""


def ok(session: Session, args: list[bytes]) -> bytes:
    """Reply OK without doing anything."""
    return OK


def refused(text: str) -> Answer:
    """Make the answer to a command that nodes know, but never run."""

    def answer(session: Session, args: list[bytes]) -> bytes:
        raise CommandError(f"ERR {text}")

    return answer


def help_answer(name: str, lines: Sequence[str]) -> Answer:
    """Make the answer to `name` HELP from `lines`, as `help_reply` takes them."""
    reply = help_reply(name, lines)
    return lambda session, args: reply


def mode_of(session: Session) -> str:
    """Return the mode in INFO and HELLO. Clients that find "cluster" there refuse keys of several slots."""
    return "cluster" if session.state.is_at_shard_port and session.server.is_cluster else "standalone"


def yes_or_no(word: bytes, yes: bytes, no: bytes) -> bool:
    """Whether a word is `yes`, in any case. Raises CommandError if it is neither."""
    word = word.lower()
    if word not in (yes, no):
        raise CommandError(SYNTAX)
    return word == yes


def number_within(value: bytes, least: int, most: int = INT64_MAX) -> int:
    """Parse an integer between `least` and `most`. Raises ValueError with Redis's text."""
    number = parse_int64(value)
    if number is None:
        raise ValueError("argument couldn't be parsed into an integer")
    if not least <= number <= most:
        raise ValueError(f"argument must be between {least} and {most} inclusive")
    return number


def one_of(word: str, choices: Collection[str]) -> str:
    """Return the value of a parameter if it is among `choices`. Raises ValueError with Redis's text."""
    if word not in choices:
        raise ValueError(f"argument(s) must be one of the following: {', '.join(choices)}")
    return word
