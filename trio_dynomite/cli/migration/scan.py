"""Read all data of a running server with SCAN and DUMP, which need only read access.

Keys that exist throughout the scan are copied. Keys that change meanwhile may be copied or not.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Sequence

import hiredis
from attrs import define, field

from trio_dynomite.cli.migration.entries import Entry, Item, Library
from trio_dynomite.cli.migration.server import OWN_LIBRARY, WITH_FUNCTIONS, Server, Size, connected
from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Address
from trio_dynomite.data.databases import MARK

_KEYS_MAX = 1000
_BYTES = 4 << 20
"""The approximate size of a piece. The number of keys is adapted to the size of the last ones."""
_OWN = (b"\x01", MARK)
"""Prefixes of a node's internal keys, on the storage server of a node."""


async def primaries(server: Server) -> list[Address | None]:
    """The servers that together have all keys: the primaries of a Redis Cluster, or this server (None)."""
    if server.is_dynomite or server.facts.get("cluster_enabled") != "1":
        return [None]
    slots = await server.call("CLUSTER", "SLOTS")
    found: dict[Address, None] = {}
    for _, _, primary, *_ in slots:
        host = primary[0].decode() if primary[0] else server.address[0]
        found[host, int(primary[1])] = None
    return list(found)


@define(eq=False)
class Scan:
    """Reads one server."""

    server: Server
    keys_at_once: int = 100

    async def items(self) -> AsyncIterator[Sequence[Item]]:
        """All items, in pieces of one database each."""
        if self.server.version >= WITH_FUNCTIONS:
            libraries = await self._libraries()
            if libraries:
                yield libraries
        for database in sorted(self.server.databases):
            if database:
                await self.server.call("SELECT", database)
            cursor = b"0"
            while True:
                cursor, keys = await self.server.call("SCAN", cursor, "COUNT", _KEYS_MAX)
                if self.server.is_storage:
                    keys = [key for key in keys if not key.startswith(_OWN)]
                while keys:
                    now, keys = keys[: self.keys_at_once], keys[self.keys_at_once :]
                    if entries := await self.read(database, now):
                        yield entries
                if cursor == b"0":
                    break

    async def read(self, database: int, keys: Sequence[bytes]) -> list[Entry]:
        """Read keys of the selected database, without deleted ones."""
        requests: list[tuple[str | bytes, ...]] = [("TIME",)]
        for key in keys:
            requests += [("DUMP", key), (self.server.asks_for_expiry, key)]
        moment, *replies = await self.server.ask(*requests)
        entries = self.server.entries(database, keys, replies, moment)
        size = sum([len(entry.payload) for entry in entries])
        self.keys_at_once = max(1, min(_KEYS_MAX, len(keys) * _BYTES // max(size, 1), 2 * self.keys_at_once))
        return entries

    async def _libraries(self) -> list[Item]:
        (reply,) = await self.server.ask(("FUNCTION", "LIST", "WITHCODE"))
        if isinstance(reply, hiredis.ReplyError):
            return []
        libraries = [dict(zip(each[::2], each[1::2], strict=True)) for each in reply]
        return [
            Library(library[b"library_code"])
            for library in libraries
            if not library[b"library_name"].startswith(OWN_LIBRARY.encode())
        ]


@define(eq=False)
class Running:
    """A running server or Redis Cluster as a source."""

    options: Options
    addresses: list[Address | None] = field(factory=list)
    databases: dict[int, Size] = field(factory=dict)
    """The sizes of the databases, over all servers."""
    is_storage: bool = False
    """Whether it is the storage server of a node, whose keys the cluster is to adopt."""

    async def inspect(self) -> None:
        """Find the servers and the sizes of their databases. Raises MigrationError."""
        async with connected(self.options) as server:
            self.addresses = await primaries(server)
        self.databases = {}
        for address in self.addresses:
            async with connected(self.options, address) as server:
                self.is_storage = server.is_storage
                for number, size in server.databases.items():
                    known = self.databases.get(number, Size(0, 0))
                    self.databases[number] = Size(known.keys + size.keys, known.lasting + size.lasting)

    @property
    def size(self) -> int:
        """The number of keys."""
        return sum([size.keys for size in self.databases.values()])

    async def pieces(self) -> AsyncIterator[Sequence[Item]]:
        """All items, in pieces."""
        for address in self.addresses:
            async with connected(self.options, address) as server:
                async for items in Scan(server).items():
                    yield items

    async def read(self, database: int, keys: Sequence[bytes]) -> list[Entry]:
        """The present values of these keys."""
        found = []
        for address in self.addresses:
            async with connected(self.options, address) as server:
                if database:
                    await server.call("SELECT", database)
                found += await Scan(server).read(database, keys)
        return found
