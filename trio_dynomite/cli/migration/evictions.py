"""Count the keys that a cluster evicts during a copy. It accepts every write, so no reply shows the loss."""

from contextlib import aclosing, suppress

import trio
from attrs import define, evolve, field

from trio_dynomite.cli.migration.nursery import open_nursery
from trio_dynomite.cli.migration.server import Server, facts_in, is_error
from trio_dynomite.client.options import Options
from trio_dynomite.errors import MigrationError

_ANSWER_S = 3.0
_COUNTERS = ("evicted_keys", "storage_server_evicted_keys")
_STORAGE_LAG_S = 2.5
"""An idle node reads the counter of its storage server every two seconds."""


@define(eq=False)
class Evictions:
    """The counters of all nodes. Nodes that do not answer, or have restarted, are left out."""

    facts: dict[str, dict[str, str]] = field(factory=dict)
    """The fields of each node's latest INFO, by run id."""
    _nodes: list[Options] = field(factory=list)
    _before: dict[str, int] = field(factory=dict)
    _may_lag: bool = False
    """Whether a storage server has a memory limit, so that it may evict keys."""

    async def begin(self, server: Server) -> None:
        """Count from now on, in the cluster of `server`. Raises MigrationError."""
        addresses = {*server.options.seeds, *await _addresses(server)}
        self._nodes = [evolve(server.options, seeds=(one,)) for one in addresses]
        self._before = await self._counters()

    async def refresh(self) -> list[dict[str, str]]:
        """Bring `facts` up to date. Returns those of the nodes that have answered."""
        return [self.facts[run] for run in await self._counters()]

    async def count(self) -> int:
        """The number of keys that were evicted since `begin`."""
        await trio.sleep(_STORAGE_LAG_S if self._may_lag else 0)
        now = await self._counters()
        return sum([max(0, now.get(run, 0) - before) for run, before in self._before.items()])

    async def _counters(self) -> dict[str, int]:
        """The counters by run id, since a node can have several addresses."""
        found = {}

        async def read(options: Options) -> None:
            with suppress(MigrationError), trio.move_on_after(_ANSWER_S):
                async with aclosing(Server(options)) as server:
                    replies = await server.ask(("INFO",), ("INFO", "commandstats"))
                facts = facts_in(b"".join([info for info in replies if not is_error(info)]))
                self.facts[facts.get("run_id", "")] = facts
                found[facts.get("run_id", "")] = sum([int(facts.get(name, 0)) for name in _COUNTERS])
                self._may_lag |= facts.get("storage_server_maxmemory", "0") != "0"

        async with open_nursery() as nursery:
            for options in self._nodes:
                nursery.start_soon(read, options)
        return found


async def _addresses(server: Server) -> set[tuple[str, int]]:
    """The nodes that a server names. With a hash function of Dynomite, only those of its datacenter."""
    (rows,) = await server.ask(("CLUSTER", "SLOTS"))
    if not is_error(rows):
        return {(host.decode(), port) for row in rows for host, port, *_ in row[2:] if host}
    (rows,) = await server.ask(("SENTINEL", "SENTINELS", "mymaster"))
    nodes = [] if is_error(rows) else [dict(zip(row[::2], row[1::2], strict=True)) for row in rows]
    return {(node[b"ip"].decode(), int(node[b"port"])) for node in nodes}
