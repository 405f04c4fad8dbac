"""A client of a `SimCluster`: commands and replies as text, over one connection."""

import re
from collections.abc import Callable, Sequence
from typing import Any

import hiredis
from attrs import define, field

from trio_dynomite.model import Level
from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.sim_node import SimNode

Command = str | Sequence[str | bytes | int]
"""`"SET key 'two words'"`, or a list of words."""
_WORD = re.compile(r"""'([^']*)'(?!\S)|"([^"]*)"(?!\S)|(\S+)""")
REPLY_S = 10.0
"""Virtual seconds for which a client waits for a reply."""


class ErrorReply(str):
    """The text of an error reply, such as `NOREPLICAS …`."""

    __slots__ = ()


NOT_CONNECTED = ErrorReply("REFUSED the node accepts no connection")
DISCONNECTED = ErrorReply("DISCONNECTED the connection ended before the reply")


@define(eq=False, repr=False)
class SimClient:
    """One connection. Replies are `str`, `int`, `None`, lists of these, or `ErrorReply`."""

    _node: SimNode
    _level: str | None
    pushed: list[Any] = field(factory=list, init=False)
    """The messages that the node has pushed after `HELLO 3`."""
    on_message: Callable[[Any, bool], object] = field(default=lambda message, is_push: None, init=False)
    """Called with each reply and each pushed message, in their order."""
    _connection: Connection | None = field(default=None, init=False)

    def __attrs_post_init__(self) -> None:
        if self._node.is_serving:
            level = None if self._level is None else Level[self._level]
            self._connection = Connection.open(self._node, level, self._push)

    def _push(self, message: Any) -> None:
        self.pushed.append(_text(message))
        self.on_message(self.pushed[-1], True)

    @property
    def is_open(self) -> bool:
        """Whether neither side has closed the connection."""
        return self._connection is not None and self._connection.is_open

    def send(self, *commands: Command, then: Callable[[list[Any]], object] | None = None) -> list[Any]:
        """Send a pipeline, and do not wait. The list gets the replies, and `then` is called with all."""
        replies: list[Any] = []

        def replied(reply: Any) -> None:
            replies.append(_text(reply))
            self.on_message(replies[-1], False)
            if then is not None and len(replies) == len(commands):
                then(replies)

        if self._connection is None:
            for _ in commands:
                replied(NOT_CONNECTED)
        else:
            self._connection.send(list(map(_words, commands)), [replied] * len(commands))
        return replies

    def pipeline(self, *commands: Command, within_s: float = REPLY_S) -> list[Any]:
        """Send a pipeline, and return all replies."""
        replies = self.send(*commands)
        has_replied = self._node.simulation.timeline.run_while(lambda: len(replies) < len(commands), within_s)
        assert has_replied, f"{self._node.name} has not answered {commands[len(replies)]!r} in {within_s} s"
        return replies

    def ask(self, *commands: Command, within_s: float = REPLY_S) -> Any:
        """Send a pipeline, and return the last reply."""
        return self.pipeline(*commands, within_s=within_s)[-1]

    def close(self) -> None:
        """Close the connection. The node still reads what was sent."""
        if self._connection is not None and self._connection.is_open:
            self._connection.leave()


def _words(command: Command) -> list[bytes]:
    words = map("".join, _WORD.findall(command)) if isinstance(command, str) else command
    return [one if isinstance(one, bytes) else str(one).encode(errors="surrogateescape") for one in words]


def _text(reply: Any) -> Any:
    if isinstance(reply, bytes):
        return reply.decode(errors="surrogateescape")
    if isinstance(reply, list):
        return list(map(_text, reply))
    if isinstance(reply, dict):
        return {_text(name): _text(value) for name, value in reply.items()}
    if isinstance(reply, hiredis.ReplyError):
        return ErrorReply(reply)
    return DISCONNECTED if reply is LOST else reply
