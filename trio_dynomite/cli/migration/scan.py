"""Read a running server or Redis Cluster: all of it with SCAN and DUMP, or some keys as they are now.

A scan needs only read access. Keys that exist throughout it are copied. Keys that change meanwhile may be
copied or not.
"""

from collections.abc import AsyncIterator, Sequence
from contextlib import suppress
from typing import Any

import trio
from attrs import define, evolve, field, frozen

from trio_dynomite.cli.migration.entries import Entry, Item, Library, Unreadable
from trio_dynomite.cli.migration.indexes import indexes_at
from trio_dynomite.cli.migration.server import (
    OWN_LIBRARY,
    REDIRECTIONS,
    WITH_FUNCTIONS,
    GapError,
    LostError,
    Server,
    Size,
    SourceError,
    facts_in,
    is_error,
)
from trio_dynomite.client.options import Options
from trio_dynomite.client.topology import Address
from trio_dynomite.commands.dump.export import Request
from trio_dynomite.data.databases import MARK
from trio_dynomite.errors import MigrationError
from trio_dynomite.wording import quoted_text

_KEYS_MAX = 1000
_ANSWER_S = 3.0
_BYTES = 4 << 20
"""The approximate size of a piece. The number of keys is adapted to the size of the last ones."""
_OWN = (b"\x01", MARK)
"""Prefixes of a node's internal keys, on the storage server of a node."""
_HOPS_MAX = 1000
"""Servers of a Redis Cluster can redirect to each other until both know who has a slot."""
_GREETING = (("CLIENT", "SETNAME", "trio-dynomite-import"), ("CLIENT", "NO-TOUCH", "ON"))
"""Otherwise, every key that is read counts as used, and the source evicts the wrong ones."""
_NOT_SERVING = frozenset(["fail", "noaddr", "handshake"])


@frozen
class Reading:
    """A key at one moment."""

    key: bytes
    item: Entry | Unreadable | None
    """None if it does not exist."""
    server: Server
    offset: int
    """The replication offset of the server that has it, at that moment."""


@define(eq=False)
class Running:
    """A running server or Redis Cluster as a source. Its methods raise MigrationError."""

    options: Options
    servers: list[Server] = field(factory=list)
    """The servers that together have all keys: the primaries of a Redis Cluster, or the only one."""
    is_cluster: bool = False
    runs: dict[Server, str] = field(factory=dict)
    """The `Server.run` of each of them when it was found."""
    _ids: set[str] = field(factory=set)
    _replicas: list[Server] = field(factory=list)
    """If no primary of a Redis Cluster answers, these know the next ones."""
    _connections: dict[Address, Server] = field(factory=dict)

    async def open(self) -> None:
        """Find the servers, and the sizes of their databases. After a gap, it finds them again."""
        if self.is_cluster:
            first = (await self._views() or [(self.servers[0], {})])[0][0]
            await first.greet()
        else:
            first = self._at(self.options.seeds[0])
            await (first.read(("PING",)) if self.servers else first.greet())
        await first.inspect()
        servers = [first]
        self.is_cluster = not first.is_dynomite and first.facts.get("cluster_enabled") == "1"
        if self.is_cluster:
            primaries = await _primaries(first)
            servers = list(map(self._at, primaries.values()))
            for server in servers:
                await server.greet()
                await server.inspect()
            places = [words[1].partition("@")[0] for words in await _nodes(first) if "slave" in words[2]]
            self._ids, self._replicas = set(primaries), [self._at(_address(one, first)) for one in places]
        self.servers, self.runs = servers, {server: server.run for server in servers}

    async def _views(self) -> list[tuple[Server, dict[str, Address]]]:
        """The primaries according to each primary that answers soon, or else to each such replica."""
        found: list[tuple[Server, dict[str, Address]]] = []
        for servers in (self.servers, self._replicas):
            for server in [] if found else servers:
                with suppress(LostError), trio.move_on_after(_ANSWER_S):
                    await server.greet()
                    found.append((server, await _primaries(server)))
        return found

    def _at(self, address: Address) -> Server:
        if address not in self._connections:
            self._connections[address] = Server(evolve(self.options, seeds=(address,)), _GREETING)
        return self._connections[address]

    async def aclose(self) -> None:
        """Close all connections."""
        for server in self._connections.values():
            await server.aclose()

    @property
    def is_storage(self) -> bool:
        """Whether it is the storage server of a node, whose keys the cluster is to adopt."""
        return any(server.is_storage for server in self.servers)

    @property
    def databases(self) -> dict[int, Size]:
        """The sizes of the databases, over all servers."""
        found: dict[int, Size] = {}
        for server in self.servers:
            for number, size in server.databases.items():
                known = found.get(number, Size(0, 0))
                found[number] = Size(known.keys + size.keys, known.lasting + size.lasting)
        return found

    @property
    def offsets(self) -> list[tuple[str, int]]:
        """The `Server.offsets` of all servers that it has had."""
        return [pair for server in self._connections.values() for pair in server.offsets.items()]

    @property
    def size(self) -> int:
        """The number of keys."""
        return sum([size.keys for size in self.databases.values()])

    async def check_runs(self, servers: Sequence[Server]) -> None:
        """Raise GapError if what was just read from these servers may be older than what was read before."""
        for server in servers:
            server.facts = facts_in(await server.call("INFO"))
            server.note_replicas(server.facts)
            if server.run != self.runs[server]:
                raise GapError(f"{server.name} has restarted or failed over")
            if history := server.facts.get("master_replid"):
                server.offsets[history] = int(server.facts["master_repl_offset"])

    async def check_replicas(self) -> None:
        """Raise SourceError if another server may have newer writes. Sentinel tells an old primary late."""
        for server in [] if self.is_cluster else self.servers:
            gone = server.note_replicas(facts_in(await server.call("INFO", "replication")))
            if server.is_cut_off:
                raise SourceError(
                    f"{server.name} is a replica that has lost its primary, so the cluster may lack the last"
                    " writes. Start again when it is connected, or with the address of the primary"
                )
            if gone and not server.is_dynomite:
                raise SourceError(
                    f"{server.name} has just lost its replica {gone[0]}. If that was a failover, the cluster"
                    " lacks the writes to the new primary. Find out which server is the primary now, and"
                    " start again with its address"
                )

    async def check_primaries(self, silent: Sequence[str] = ()) -> None:
        """Check that a Redis Cluster has got no other primaries, and has not given up the `silent` ones."""
        for _, primaries in await self._views() if self.is_cluster else []:
            if failed := set(silent) - {self._at(address).name for address in primaries.values()}:
                raise GapError(f"{min(failed)} is no primary of the source any more")
            for id_, address in primaries.items():
                if id_ not in self._ids:
                    name = self._at(address).name
                    raise GapError(f"{name} has become a primary of the source")

    async def pieces(self) -> AsyncIterator[Sequence[Item]]:
        """All items, in pieces of one database each. Afterwards, `databases` has the present sizes."""
        runs, slots = [server.facts.get("run_id") for server in self.servers], await self._slots()
        yield await self.libraries()
        yield await indexes_at(self.servers) or []
        async for items in self.scan():
            yield items
        for server, run in zip(self.servers, runs, strict=True):
            await server.inspect()
            if server.facts.get("run_id") != run and not server.is_dynomite:
                raise MigrationError(f"{server.name} has restarted, so keys may be missing: start again")
        if slots != await self._slots() or any("[" in word for words in slots for word in words):
            raise MigrationError(
                "slots of the source were moving, so keys may be missing: start again when the resharding"
                " has ended, or use --follow"
            )

    async def scan(self) -> AsyncIterator[list[Entry | Unreadable]]:
        """The keys of all servers, in pieces of one database each. A key can come twice."""
        for server in self.servers:
            most = 100
            for database in sorted(server.databases):
                async for keys in keys_of(server, database):
                    while keys:
                        now = [keys.pop() for _ in range(min(most, len(keys)))]
                        items = await _read(server, database, now)
                        size = sum([len(item.payload) for item in items if isinstance(item, Entry)])
                        most = max(1, min(_KEYS_MAX, len(now) * _BYTES // max(size, 1), 2 * most))
                        yield items

    async def _slots(self) -> list[list[str]]:
        """The epoch and the slots of each primary. Those that are moving are in brackets."""
        servers = self.servers if self.is_cluster else []
        nodes = [words for server in servers for words in await _nodes(server)]
        return [words[6:] for words in nodes if "myself" in words[2]]

    async def libraries(self) -> list[Library | Unreadable]:
        """The function libraries of all servers."""
        found: dict[bytes, Library | Unreadable] = {}
        for server in self.servers:
            if server.version < WITH_FUNCTIONS:
                continue
            (reply,) = await server.read(("FUNCTION", "LIST", "WITHCODE"))
            if is_error(reply, "NOPERM"):
                found[b""] = Unreadable(0, b"(functions)", f"the source refuses to list them: {reply}")
            for each in [] if is_error(reply) else reply:
                library = dict(zip(each[::2], each[1::2], strict=True))
                if not library[b"library_name"].startswith(OWN_LIBRARY.encode()):
                    found[library[b"library_name"]] = Library(library[b"library_code"])
        return list(found.values())

    async def read(self, database: int, keys: Sequence[bytes]) -> list[Entry]:
        """The present values of these keys."""
        items = [item for server in self.servers for item in await _read(server, database, keys)]
        return [item for item in items if isinstance(item, Entry)]

    async def read_now(
        self, first: Server, database: int, keys: Sequence[bytes]
    ) -> dict[bytes, Entry | Unreadable | None]:
        """Read keys wherever they are, which is probably at `first`. Those that do not exist are None."""
        found: dict[bytes, Entry | Unreadable | None] = dict.fromkeys(keys)
        for server in sorted(self.servers, key=lambda one: one is not first):
            replies = await server.read(*server.requests_for(keys), database=database)
            found |= {item.key: item for item in server.items(database, keys, replies)}
            pairs = zip(keys, replies[1::2], replies[2::2], strict=True)
            keys = [key for key, *two in pairs if any(is_error(one, *REDIRECTIONS) for one in two)]
            if not keys:
                return found
        return found | {one.key: one.item for one in await self.read_at_offset(first, database, keys)}

    async def read_at_offset(self, server: Server, database: int, keys: Sequence[bytes]) -> list[Reading]:
        """Read keys with the replication offset, at `server` or where it redirects to."""
        found: list[Reading] = []
        # A Redis Cluster refuses transactions with keys of several slots, or of a slot that is moving.
        groups = [[key] for key in keys] if self.is_cluster else [keys]
        for group, replies in zip(groups, await _atomically(server, database, groups, []), strict=True):
            owner, answers = server, replies
            for _ in range(_HOPS_MAX):
                redirection = next((str(one) for one in answers if is_error(one, *REDIRECTIONS)), None)
                if redirection is None:
                    break
                kind, _, where = redirection.split()
                owner = self._at(_address(where, owner))
                if not owner.facts:
                    await owner.inspect()
                (answers,) = await _atomically(owner, database, [group], [("ASKING",)] * (kind == "ASK"))
            result = answers[-1]
            if is_error(result) or is_error(result[-1]):
                error = next(filter(is_error, answers), None) or result[-1]
                raise MigrationError(f"{owner.name} refuses to read {quoted_text(group[0][:100])}: {error}")
            items = {item.key: item for item in owner.items(database, group, result[:-1])}
            offset = int(facts_in(result[-1])["master_repl_offset"])
            found += [Reading(key, items.get(key), owner, offset) for key in group]
        return found


async def keys_of(server: Server, database: int) -> AsyncIterator[list[bytes]]:
    """The keys of a database, in pieces. Raises MigrationError."""
    cursor = b"0"
    while True:
        cursor, keys = await server.call("SCAN", cursor, "COUNT", _KEYS_MAX, database=database)
        yield [key for key in keys if not (server.is_storage and key.startswith(_OWN))]
        if cursor == b"0":
            return


async def _read(server: Server, database: int, keys: Sequence[bytes]) -> list[Entry | Unreadable]:
    return server.items(database, keys, await server.read(*server.requests_for(keys), database=database))


async def _atomically(
    server: Server, database: int, groups: Sequence[Sequence[bytes]], before: Sequence[Request]
) -> list[list[Any]]:
    """Read each group of keys in a transaction. Returns the replies of each; the last is that of EXEC."""
    transactions = [
        [*before, ("MULTI",), *server.requests_for(keys), ("INFO", "replication"), ("EXEC",)]
        for keys in groups
    ]
    replies = iter(await server.read(*[one for each in transactions for one in each], database=database))
    return [[next(replies) for _ in each] for each in transactions]


async def _nodes(server: Server) -> list[list[str]]:
    """The words of each line of CLUSTER NODES: id, address, flags, three more, epoch, link, slots."""
    return [line.split() for line in (await server.call("CLUSTER", "NODES")).decode().splitlines()]


async def _primaries(server: Server) -> dict[str, Address]:
    """The primaries of a Redis Cluster by their ids. Those without slots count, since they may get some."""
    found = {}
    for id_, where, flags, *rest in await _nodes(server):
        words, has_slots = flags.split(","), len(rest) > 5
        if "master" in words and (has_slots or _NOT_SERVING.isdisjoint(words)):
            found[id_] = _address(where.partition("@")[0], server)
    # Only CLUSTER SLOTS has the addresses that the cluster prefers, such as host names.
    for _, _, (host, port, *more), *_ in await server.call("CLUSTER", "SLOTS"):
        if more and host not in (None, b"", b"?"):
            found[more[0].decode()] = host.decode(), port
    return found


def _address(text: str, server: Server) -> Address:
    """Parse `host:port` from a reply of `server`, which leaves out the host if it is its own."""
    host, _, port = text.rpartition(":")
    return host or server.address[0], int(port)
