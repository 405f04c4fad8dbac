"""Run the commands of a transaction in Python, within the memory of the node.

What a command takes is known only when it has run. So a transaction that writes has an undo, and can still be
refused whole. The native core runs those without an undo whose values it knows to be small.
"""

from collections.abc import Callable
from typing import Any

from attrs import define, field

from trio_dynomite.commands.repeats import TOO_LARGE, UNCOUNTED
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.transaction_replies import TransactionReplies
from trio_dynomite.errors import CommandError
from trio_dynomite.storage.undo import Undo

Entry = bytes | list[bytes]
"""A command, or a reply that is known already."""


@define(eq=False)
class Queued:
    """One run of a transaction. It returns the array of the replies, or raises CommandError."""

    keyspace: Any
    entries: list[Entry]
    spec_of: Callable[[list[bytes]], CommandSpec | None]
    run_command: Callable[[Any, list[bytes]], bytes]
    _undo: Undo | None = field(default=None, init=False)

    def read(self) -> bytes:
        """Run commands of which none writes."""
        keyspace = self.keyspace
        native = keyspace.scripts and keyspace.scripts.native_calls(keyspace, self._undo is not None)
        start, done, last_size = (
            native.run_all(keyspace, self.entries, self._run) if native else self._run_uncounted()
        )
        return start if len(start) <= UNCOUNTED else self._run_counted(start, done, last_size)

    def write(self) -> bytes:
        """Run any commands."""
        keyspace = self.keyspace
        last = keyspace.clock.last
        self._undo = undo = Undo(keyspace)
        end = undo.commit
        try:
            return self.read()
        except CommandError:
            end = undo.roll_back
            keyspace.clock.last = last  # else the client's node would wait for effects with these timestamps
            raise
        finally:
            end()

    def _run(self, entry: Entry) -> bytes:
        if isinstance(entry, bytes):
            return entry
        if self._undo is not None and (spec := self.spec_of(entry)) is not None and spec.write:
            self._undo.keep(spec.keys(entry))
        return self.run_command(self.keyspace, entry)

    def _run_uncounted(self) -> tuple[bytes, int, int]:
        """As `run_all` in `native/script_calls.pyx`."""
        replies, size = [b"*%d\r\n" % len(self.entries)], 0
        for entry in self.entries:
            if size > UNCOUNTED:
                break
            replies.append(self._run(entry))
            size += len(replies[-1])
        return b"".join(replies), len(replies) - 1, len(replies[-1])

    def _run_counted(self, start: bytes, done: int, last_size: int) -> bytes:
        """Go on behind the first replies, of which the last has this size."""
        replies, size, counted = [start], len(start), TransactionReplies(self.keyspace)
        try:
            last = self.entries[done - 1]
            if isinstance(last, list) and (spec := self.spec_of(last)) is not None:
                counted.note(spec, last, last_size)
            for entry in self.entries[done:]:
                replies.append(self._counted_reply(entry, counted))
                size += len(replies[-1])
                if size > self.keyspace.reply_max:
                    raise CommandError(TOO_LARGE)
        finally:
            counted.close()
        return b"".join(replies)

    def _counted_reply(self, entry: Entry, counted: TransactionReplies) -> bytes:
        if isinstance(entry, bytes) or (spec := self.spec_of(entry)) is None:
            return self._run(entry)
        if (refusal := counted.refusal(spec, entry)) is not None:
            return refusal
        reply = self._run(entry)
        counted.note(spec, entry, len(reply))
        return reply
