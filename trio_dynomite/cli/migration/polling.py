"""Find the streams whose groups have read or acknowledged entries, since that causes no key-space event."""

from collections.abc import Iterable
from itertools import groupby

from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry
from trio_dynomite.cli.migration.server import Server, facts_in, is_error
from trio_dynomite.commands.dump.streams import STREAM_CODES

_OF_GROUPS = tuple(f"cmdstat_{name}" for name in ("xreadgroup", "xack", "xclaim", "xautoclaim", "xackdel"))
_AT_ONCE = 500
_STATE = 8
"""The words of a group in XINFO up to its position. Later ones also change with XADD."""


@define(eq=False)
class StreamPoller:
    """Polls the streams of a source. Its methods raise MigrationError."""

    groups: dict[tuple[int, bytes], object] = field(factory=dict)
    """For each stream, the state of its groups at the last poll."""
    _calls: dict[Server, object] = field(factory=dict)

    def note(self, items: Iterable[object]) -> None:
        """Poll the streams among these from now on."""
        for item in [item for item in items if isinstance(item, Entry) and item.payload[0] in STREAM_CODES]:
            if (item.database, item.key) not in self.groups:
                self.groups[item.database, item.key] = []
                self._calls.clear()  # its groups may have moved since it was read

    async def changed(self, server: Server) -> list[tuple[int, bytes]]:
        """The streams of a server whose groups have changed since the last call."""
        (reply,) = await server.read(("INFO", "commandstats"))
        if not is_error(reply):
            calls = list(map(facts_in(reply).get, _OF_GROUPS))
            if self._calls.get(server) == calls:
                return []
            self._calls[server] = calls
        found = []
        for database, places in groupby(sorted(self.groups), lambda place: place[0]):
            keys = [key for _, key in places]
            for at in range(0, len(keys), _AT_ONCE):
                found += await self._changed_among(server, database, keys[at : at + _AT_ONCE])
        return found

    async def _changed_among(
        self, server: Server, database: int, keys: list[bytes]
    ) -> list[tuple[int, bytes]]:
        found = []
        replies = await server.read(*[("XINFO", "GROUPS", key) for key in keys], database=database)
        for key, reply in zip(keys, replies, strict=True):
            if is_error(reply, "NOPERM"):
                found.append((database, key))
            elif is_error(reply, "WRONGTYPE") or (is_error(reply) and "no such key" in str(reply)):
                del self.groups[database, key]
            elif (
                not is_error(reply)
                and (state := [one[:_STATE] for one in reply]) != self.groups[database, key]
            ):
                self.groups[database, key] = state
                found.append((database, key))
        return found
