"""Bound what the replies of a transaction repeat (`repeats.py`).

A transaction cannot be undone, and the size of a reply is known only when its command has run. So the long
reply of a command predicts that of the next one with the same name and key, which is refused before it runs
if that would exceed the limit. Like any error of a command, that does not stop the others.
"""

from collections.abc import Hashable
from typing import Protocol

from attrs import define, field

from trio_dynomite.commands.repeats import REPEATED_MAX, SHORT, TOO_OFTEN, Repeats
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.protocol.replies import error

_REFUSAL = error(TOO_OFTEN)


class Sharing(Protocol):
    """A keyspace whose commands can count together."""

    shared_repeats: Repeats | None


@define(eq=False)
class TransactionReplies:
    """Follows one transaction from the command with which its replies exceed `UNCOUNTED`, until `close`."""

    keyspace: Sharing | None = None
    _repeats: Repeats = field(factory=Repeats, init=False)
    _sizes: dict[Hashable, int] = field(factory=dict, init=False)
    _spent: int = field(default=0, init=False)
    """The count before the running command, which may add to it by itself."""

    def refusal(self, spec: CommandSpec, args: list[bytes]) -> bytes | None:
        """Return the reply for a command that must not run."""
        if not self._sizes:
            return None
        expected = max([self._sizes.get(name, 0) for name in _names(spec, args)], default=0)
        return _REFUSAL if expected and self._spent + expected > REPEATED_MAX else None

    def note(self, spec: CommandSpec, args: list[bytes], size: int) -> None:
        """Count the reply of a command that has run."""
        if size > SHORT:
            names = _names(spec, args)
            if not self._sizes.keys().isdisjoint(names):
                self._repeats.spent = max(self._repeats.spent, self._spent + size)
            self._sizes.update(dict.fromkeys(names, size))
        self._spent = self._repeats.spent
        if self.keyspace is not None:
            self.keyspace.shared_repeats = self._repeats

    def close(self) -> None:
        """Let later commands count for themselves."""
        if self.keyspace is not None:
            self.keyspace.shared_repeats = None


def _names(spec: CommandSpec, args: list[bytes]) -> list[Hashable]:
    """Return what identifies the values in a reply. Scripts and SORT can read keys that they do not name."""
    if spec.is_internal and spec.keys_of is None:  # a node's own question, not the wrapper of a script
        return []
    keys = [] if spec.is_internal or spec.script or spec.patterns else spec.keys(args)
    return [(spec.name, key) for key in keys] or [spec.name]
