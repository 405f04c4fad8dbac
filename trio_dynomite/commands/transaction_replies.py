"""Bound what the replies of a transaction repeat (`repeats.py`).

The size of a reply is known only when its command has run. But the same read gives the same reply until
something is written, so it is refused before it runs again if that would exceed the limit. Like any error of
a command, that does not stop the others. So nothing may be refused that the client has not got yet: a later
command could delete it.
"""

from typing import Protocol

from attrs import define, field

from trio_dynomite.commands.repeats import REPEATED_MAX, SHORT, TOO_OFTEN, Repeats
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.protocol.replies import error

_REFUSAL = error(TOO_OFTEN)


class Sharing(Protocol):
    """A keyspace whose commands can count together."""

    shared_repeats: Repeats | None
    reply_max: int


@define(eq=False)
class TransactionReplies:
    """Follows one transaction from the command with which its replies exceed `UNCOUNTED`, until `close`."""

    keyspace: Sharing | None = None
    _repeats: Repeats = field(factory=Repeats, init=False)
    _sizes: dict[tuple[bytes, ...], int] = field(factory=dict, init=False)
    """Of the long replies since the last write, by their requests."""
    _spent: int = field(default=0, init=False)
    """The count before the running command, which may add to it by itself."""

    def __attrs_post_init__(self) -> None:
        if self.keyspace is not None:
            self._repeats.reply_max = self.keyspace.reply_max

    def refusal(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Return the reply for a command that must not run."""
        expected = self._sizes.get(tuple(args), 0) if self._sizes and not spec.write else 0
        return _REFUSAL if expected and self._spent + expected > REPEATED_MAX else None

    def note(self, spec: CommandSpec, args: list[bytes], size: int) -> None:
        """Count the reply of a command that has run."""
        if spec.write:
            self._sizes.clear()
        elif size > SHORT and not spec.is_internal:
            if (request := tuple(args)) in self._sizes:
                self._repeats.spent = max(self._repeats.spent, self._spent + size)
            self._sizes[request] = size
        self._spent = self._repeats.spent
        if self.keyspace is not None:
            self.keyspace.shared_repeats = self._repeats

    def close(self) -> None:
        """Let later commands count for themselves."""
        if self.keyspace is not None:
            self.keyspace.shared_repeats = None
