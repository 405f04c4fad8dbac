"""Delete the documents of an index, and then the index, for `FT.DROPINDEX … DD`.

In this order, the request can be repeated after a failure. It goes on if its client leaves.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import partly_done
from trio_dynomite.commands.scripting.shared import INDEX
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.data.databases import name_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import OK, error, is_error
from trio_dynomite.search.searching import Asking
from trio_dynomite.server import lua

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

LISTED_AT_ONCE = 20_000
"""In each range. A listing looks at all documents, so there should be few."""
DELETED_AT_ONCE = 1000
_REPLACED = error("UNKNOWN the index was created again meanwhile; some of its former documents may be left")


@define(eq=False)
class Dropping:
    """One such request."""

    session: Session
    asking: Asking
    done: Callable[[bytes], None]
    _stamp: int = field(init=False)
    """That of the definition. A later one with its name has other documents, which must stay."""
    _keys: list[bytes] = field(factory=list)
    _has_all_keys: bool = False
    _has_begun: bool = False

    def start(self) -> None:
        """Begin, and call `done` with the reply at the end."""
        self._stamp = self.asking.stamp
        self._go_on()

    def _go_on(self) -> None:
        asking, server = self.asking, self.session.server
        if asking.stamp != self._stamp:  # as after a repetition of this request
            self.done(_REPLACED if asking.name in server.indexes.known else OK)
        elif self._keys:
            self._delete_some()
        elif not self._has_all_keys:
            asking.list_keys(LISTED_AT_ONCE, self._listed, self._end)
        else:
            level = self.session.connection.write_level
            lua.share_data(server, [(INDEX + asking.name, None)], level, OK, self._end)

    def _listed(self, keys: list[bytes]) -> None:
        self._keys, self._has_all_keys = keys, len(keys) < LISTED_AT_ONCE
        self._go_on()

    def _delete_some(self) -> None:
        words = [b"UNLINK", *[name_of(0, key) for key in self._keys[-DELETED_AT_ONCE:]]]
        del self._keys[-DELETED_AT_ONCE:]
        spec, connection = lookup(words), self.session.connection
        try:
            router = self.session.server.homes.router(connection, [spec], words[1:])
        except CommandError as refusal:
            self._end(error(str(refusal)))
        else:
            ask(router, spec, words, (connection.write_level, connection.write_level), ReplyTo(self._deleted))

    def _deleted(self, reply: bytes) -> None:
        if is_error(reply):
            self._end(reply)
        else:
            self._has_begun = True
            self.session.server.coordinator.turn.soon(self._go_on)

    def _end(self, reply: bytes) -> None:
        self.done(partly_done(reply) if self._has_begun and is_error(reply) else reply)
