"""Where each command of a client goes, and when it is sent again.

The router, its pools, their links and the calls on these refer to each other. `core.py` adds what keeps them
up to date.
"""

from __future__ import annotations

import os
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Sequence
from math import inf
from typing import Protocol, TypeVar

from trio_dynomite.client.cache import Cache
from trio_dynomite.client.calls import ALARM, WHOLE, Call, Exchange, Way, unknown
from trio_dynomite.client.commands import WATCH, Command
from trio_dynomite.client.errors import LATE, ConnectionError, TimeoutError
from trio_dynomite.client.link import Link, State
from trio_dynomite.client.options import Options
from trio_dynomite.client.pool import Node, Parking, Pool
from trio_dynomite.client.refusals import OF_ONE_NODE, REDIRECTION
from trio_dynomite.client.topology import NOWHERE, Address, Location
from trio_dynomite.client.wire import pack

T = TypeVar("T")
SOON_S = 0.2
"""Delay before the topology is asked for after a change."""
_PAUSE_S = 0.05
"""Delay before a command is sent again after a temporary error."""
_SHARED = Way.SHARED


class Driver(Protocol):
    """The methods of a driver that the core and its parts call. They return without waiting."""

    def open(self, link: Link) -> None:
        """Start to connect. The driver reports the result to `Core.opened` or `Core.lost`."""

    def close(self, link: Link) -> None:
        """Close the connection's socket."""

    def flush_soon(self, link: Link) -> None:
        """Write the connection's output before this turn ends."""

    def wake(self) -> None:
        """Bring the next tick forward."""

    def in_thread(self, work: Callable[[], T], then: Callable[[T], None]) -> None:
        """Run `work` in a thread, and pass its result to `then`. `work` may take long and raises nothing."""


class Router:
    """The nodes, connections and calls of a client."""

    def __init__(self, options: Options, driver: Driver) -> None:
        self.options = options
        self.driver = driver
        self.topology = options.topology
        self.seeds = options.seeds
        """The nodes to ask for the topology."""
        self.is_lost = False
        """No node of the topology can be reached. Since all may have new addresses, the seeds are asked
        again."""
        self.is_redis_cluster = False
        """The servers are a Redis Cluster, whose nodes accept only commands on their own keys."""
        self.nodes: dict[Address, Node] = {}
        self.pools: dict[str, Pool] = {}
        self.parking = Parking(self)
        self.calls: dict[Call, None] = {}
        """All calls, oldest first. Those that are over leave at the next tick at the latest."""
        self.parked: list[Call] = []
        """Calls that wait for a connection."""
        self.later: list[tuple[float, Call]] = []
        """Calls to send again, with the time."""
        self.timers: list[tuple[float, Callable[[], object]]] = []
        self.abandoned: deque[Link] = deque()
        """Reserved connections whose users were collected as garbage, which may happen at any point."""
        self.is_ended = False
        self.counts: dict[Command, list[int]] = defaultdict(_buckets)
        """Answered calls by latency: entry n counts those below 2**n microseconds."""
        self.events: dict[str, int] = defaultdict(int)
        """Counts of other events, for `stats`."""
        self.cache = Cache(options.cache) if options.cache else None
        """Cached replies. Every shared connection asks its server to report changes."""
        self.on_end: set[Callable[[], None]] = set()
        """Callbacks for the end of the client."""
        self.now = -inf
        """The time of the last event."""
        self.refresh_s = 0.0
        """When the topology is asked for next."""
        self.home = self.home_among(() if self.topology is None else self.topology.locations.values())
        """The client's datacenter, if the cluster has it. It may come from a variable such as EC2_REGION."""
        self.map_problem = ""
        """Why the token map could not be read."""
        self._turn = 0

    def at(self, when: float, act: Callable[[], object]) -> None:
        """Call `act` at a time."""
        self.timers.append((when, act))
        self.driver.wake()

    def node(self, address: Address) -> Node:
        """The node at an address."""
        found = self.nodes.get(address)
        if found is None:
            location = NOWHERE if self.topology is None else self.topology.locations.get(address, NOWHERE)
            found = self.nodes[address] = Node(address, location)
        return found

    def pool(self, level: str) -> Pool:
        """The connections of a consistency level, created at the first use."""
        found = self.pools.get(level)
        if found is None:
            found = self.pools[level] = Pool(self, level)
            found.arrange()
        return found

    def refresh_soon(self, now: float) -> None:
        """Have the topology asked for again soon: something has changed."""
        self.refresh_s = min(self.refresh_s, now + SOON_S)

    # Routing

    def nodes_at(self, place: int) -> tuple[Address, ...]:
        """The nodes of one place of the routing table, the primary first."""
        if self.topology is not None:
            for count, nodes in self.topology.ranges:
                place -= count
                if place < 0:
                    return nodes
        return ()

    def anywhere(self) -> int:
        """A place for a command without a key, different each time."""
        self._turn += 1
        count = 1 if self.topology is None else sum([count for count, _ in self.topology.ranges])
        return self._turn * 7919 % count

    def links_up(self) -> list[Link]:
        """The shared connections to nodes that answer."""
        links = [link for pool in self.pools.values() for link in pool.links.values()]
        return [link for link in links if link.state is State.UP and link.node.silent is None]

    def subscription_node(self, key: bytes | None) -> Address:
        """The node for a subscription: the primary of a sharded channel, or any node that is up, in turn."""
        topology = self.topology
        assert topology is not None
        nodes = topology.nodes if key is None else topology.nodes_of(key)
        up = {link.node.address for link in self.links_up()}
        usable = [address for address in nodes if address in up] or list(nodes)
        self._turn += 1
        return usable[self._turn % len(usable) if key is None else 0]

    def home_among(self, locations: Iterable[Location]) -> str:
        """The datacenter of the options, if one of these locations is in it."""
        chosen = self.options.datacenter
        return chosen if chosen in [one.datacenter for one in locations] else ""

    def remoteness(self, address: Address) -> int:
        """0 for a node of the client's datacenter, 1 if its location is unknown, and 2 for others."""
        datacenter = self.node(address).location.datacenter
        return 0 if self.home in ("", datacenter) else 1 + bool(datacenter)

    def nearest_first(self, nodes: Sequence[Address]) -> Sequence[Address]:
        """Nodes in the order in which reads prefer them: own rack, own datacenter, fastest, primary."""
        return sorted(nodes, key=self._distance)

    def replicas_first(self, nodes: Sequence[Address]) -> Sequence[Address]:
        """Nodes of a Redis Cluster in the order in which reads prefer them: own rack, replicas, fastest.

        Primaries come last because they execute all writes. Each process prefers another one of equal
        replicas."""

        def order(address: Address) -> tuple[bool, bool, bool, int, int]:
            is_away, is_apart, slowness = self._distance(address)
            return is_away, is_apart, address == nodes[0], slowness, hash((address, os.getpid()))

        return sorted(nodes, key=order)

    def _distance(self, address: Address) -> tuple[bool, bool, int]:
        node, options = self.node(address), self.options
        # Valkey reports the zones of its nodes, but no datacenters.
        is_away = bool(options.datacenter) and node.location.datacenter not in ("", options.datacenter)
        is_apart = bool(options.rack) and node.location.rack != options.rack
        # Differences below a millisecond are mostly noise, and the primary has the newest values.
        slowness = 99 if node.rtt_s == inf else int(node.rtt_s * 1000).bit_length()
        return is_away, is_away or is_apart, slowness

    def arrange(self) -> None:
        """Rebuild the routing tables, and send the parked calls."""
        for pool in list(self.pools.values()):
            pool.arrange()
        parked, self.parked = self.parked, []
        for call in parked:
            self.resume(call)

    def resume(self, call: Call) -> None:
        """Send a call that has waited, unless it is too late."""
        if call.deadline <= self.now:
            self.expire(call)
        else:
            self.submit(call)

    def submit(self, call: Call) -> None:
        """Send a command to the node for its place."""
        if call.is_over:
            return
        pool = call.pool
        table = pool.reads if call.command.is_read else pool.writes
        link = table[call.place if call.place < len(table) else 0]
        if call.way is _SHARED or isinstance(link, Parking):
            link.send(call)
        else:
            self.send(call, link)

    def send(self, call: Call, link: Link, *, asks: bool = False) -> None:
        """Send a call to the node of a connection; with `asks`, for a slot that is moving there."""
        if isinstance(call, Exchange) and call.way is Way.ALONE:
            call.sent_s = max(call.sent_s, self.now)
            link = call.pool.reserve(link.node.address)
            link.is_watching, link.is_asked = call.command is WATCH, asks
        if asks or link.is_asked:
            link.send(link.question([pack("ASKING")], (call.started, call.deadline)))
        link.send(call)

    def retire(self, call: Call) -> None:
        """Forget a call for which no caller waits any more, and release its connection."""
        call.is_over = True
        if call.way is Way.ALONE and (link := call.link) is not None:
            call.link = None
            link.pool.release(link)
        self.calls.pop(call, None)

    # Retries. A call is sent again only if it has not run, or may run twice; and only before its deadline.

    def retry(self, call: Call, link: Link) -> None:
        """Send a call to another node: this connection has ended or is silent."""
        self._take_back(call)
        if self.now >= call.deadline:
            self.expire(call)
        elif not call.is_over:
            self.events["retries"] += 1
            if not self._ask_another(call, link):
                self._postpone(call)

    def again(self, call: Call, link: Link, refusal: str) -> bool:
        """Send a call again that a node has refused. Returns False if the caller must get the error."""
        if refusal == LATE:
            link.until = -inf  # the node's clock may have leapt
        if call.is_over or call.way is Way.PINNED:
            return False
        self._take_back(call)
        call.refusal = refusal
        if self.now >= call.deadline:
            return False
        self.refresh_soon(self.now)
        if refusal.partition(" ")[0] in OF_ONE_NODE:
            return self._ask_another(call, link)
        moved = REDIRECTION.fullmatch(refusal)
        if moved is not None:
            target = call.pool.link((moved["host"] or link.node.address[0], int(moved["port"])))
            self._redirect(call, link, target, asks=moved["word"] == "ASK")
        elif not (call.command.is_read and call.pool.reads_replicas and self._ask_another(call, link)):
            self._postpone(call)
        return True

    def _take_back(self, call: Call) -> None:
        """Note that a call is with no node."""
        link, call.link = call.link, None
        if not isinstance(call, Exchange):
            return
        call.replies = []
        if link is not None and call.way is Way.ALONE:
            blocked_s = min(max(self.now - call.sent_s, 0.0), call.blocks_s)
            call.deadline, call.blocks_s = call.deadline + blocked_s, call.blocks_s - blocked_s
            if call.reword is not None and call.blocks_s < inf:
                call.request = call.reword(call.blocks_s)
            link.pool.release(link)

    def _ask_another(self, call: Call, link: Link) -> bool:
        """Send a call to the next node. Returns False if all were tried."""
        call.tried = (*call.tried, link.node)
        other = call.pool.other(call)
        if other is not None:
            self.send(call, other)
        return other is not None

    def _postpone(self, call: Call) -> None:
        """Begin again with the first node, after a pause."""
        call.tried = ()
        self.later.append((self.now + _PAUSE_S, call))
        self.driver.wake()

    def _redirect(self, call: Call, link: Link, target: Link, *, asks: bool) -> None:
        self.events["redirections"] += 1
        is_down = target.state is State.DOWN and self.now < target.retry_at
        if is_down or target.node.silent is not None or link.node in call.tried:  # nodes may name each other
            self._postpone(call)
            return
        call.tried = (*call.tried, link.node)
        if target.state in (State.NEW, State.DOWN):
            target.open()
        self.send(call, target, asks=asks)

    def expire(self, call: Call) -> None:
        """End a call at its deadline."""
        if call.is_over:
            return
        command, link = call.command, call.link
        if command is ALARM:
            call.done(False)
            return
        self.events["timeouts"] += 1
        waited = f"{call.deadline - call.started:g} s"
        if command is WHOLE:
            call.fail(unknown(command, f"no reply came within {waited}"))
        elif link is None or call in link.early:
            problems = [f"{node}: {node.problem}" for node in self.nodes.values() if node.problem]
            problems += [problem for problem in (self.map_problem, call.refusal) if problem]
            why = f" ({', '.join(problems)})" if problems else ""
            call.fail(
                ConnectionError(f"no node accepted {command.title} within {waited}; nothing was sent{why}")
            )
        elif command.is_repeatable:
            call.fail(
                TimeoutError(f"{command.title} was not answered within {waited}; {link.node} was asked last")
            )
        else:
            call.fail(unknown(command, f"{link.node} did not answer within {waited}"))


def _buckets() -> list[int]:
    return [0] * 48
