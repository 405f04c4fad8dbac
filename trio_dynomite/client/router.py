"""Where each command of a client goes, and when it is sent again.

The router has a pool for each consistency level (`pool.py`), a pool has links, and a link has the calls that
wait for its replies (`link.py`). They know the router only as their `Owner`. `core.py` adds what keeps them
up to date.
"""

from collections import defaultdict, deque
from collections.abc import Callable
from math import inf

from trio_dynomite.client.cache import Cache
from trio_dynomite.client.calls import ALARM, WHOLE, Exchange, question
from trio_dynomite.client.commands import WATCH, Command
from trio_dynomite.client.directory import Directory
from trio_dynomite.client.errors import LATE, ConnectionError, TimeoutError
from trio_dynomite.client.link import Call, Driver, Link, State, Way, unknown
from trio_dynomite.client.options import Options
from trio_dynomite.client.pool import Parking, Pool
from trio_dynomite.client.refusals import OF_ONE_NODE, REDIRECTION
from trio_dynomite.client.topology import Address
from trio_dynomite.client.wire import pack

SOON_S = 0.2
"""Delay before the topology is asked for after a change."""
_PAUSE_S = 0.05
"""Delay before a command is sent again after a temporary error."""
_SHARED = Way.SHARED


class Router:
    """The nodes, connections and calls of a client."""

    def __init__(self, options: Options, driver: Driver) -> None:
        self.options = options
        self.driver = driver
        self.directory = Directory(options)
        self.pools: dict[str, Pool] = {}
        self.parking = Parking(self)
        self.calls: dict[Call, None] = {}
        """All calls, oldest first. Those that are over leave at the next tick at the latest."""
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
        self.map_problem = ""
        """Why the token map could not be read."""
        self._turn = 0

    def at(self, when: float, act: Callable[[], object]) -> None:
        """Call `act` at a time."""
        self.timers.append((when, act))
        self.driver.wake()

    def pool(self, level: str) -> Pool:
        """The connections of a consistency level, created at the first use."""
        found = self.pools.get(level)
        if found is None:
            found = self.pools[level] = Pool(self, self.directory, self.parking, level)
            found.arrange()
        return found

    def refresh_soon(self, now: float) -> None:
        """Have the topology asked for again soon: something has changed."""
        self.refresh_s = min(self.refresh_s, now + SOON_S)

    # Routing

    def anywhere(self) -> int:
        """A place for a command without a key, different each time."""
        self._turn += 1
        topology = self.directory.topology
        count = 1 if topology is None else sum([count for count, _ in topology.ranges])
        return self._turn * 7919 % count

    def links_up(self) -> list[Link]:
        """The shared connections to nodes that answer."""
        links = [link for pool in self.pools.values() for link in pool.links.values()]
        return [link for link in links if link.state is State.UP and link.node.silent is None]

    def subscription_node(self, key: bytes | None) -> Address:
        """The node for a subscription: the primary of a sharded channel, or any node that is up, in turn."""
        topology = self.directory.topology
        assert topology is not None
        nodes = (() if key is None else topology.nodes_of(key)) or topology.nodes
        up = {link.node.address for link in self.links_up()}
        usable = [address for address in nodes if address in up] or list(nodes)
        self._turn += 1
        return usable[self._turn % len(usable) if key is None else 0]

    def arrange(self) -> None:
        """Rebuild the routing tables, and send the parked calls."""
        for pool in list(self.pools.values()):
            pool.arrange()
        parked, self.parking.calls = self.parking.calls, []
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
        pool = self.pools.get(call.level) or self.pool(call.level)
        table = pool.reads if call.command.is_read else pool.writes
        link = table[call.place if call.place < len(table) else 0]
        if call.way is _SHARED or isinstance(link, Parking):
            link.send(call)
        else:
            self.send(call, link)

    def send(self, call: Call, link: Link, *, asks: bool = False) -> None:
        """Send a call to the node of a connection; with `asks`, for a slot that is moving there."""
        if call.way is Way.ALONE:
            if isinstance(call, Exchange):
                call.sent_s = max(call.sent_s, self.now)
            link = self.pool(call.level).reserve(link.node.address)
            link.is_watching, link.is_asked = call.command is WATCH, asks
        if asks or link.is_asked:
            link.send(question(link, [pack("ASKING")], (call.started, call.deadline)))
        link.send(call)

    def retire(self, call: Call) -> None:
        """Forget a call for which no caller waits any more, and release its connection."""
        call.is_over = True
        if call.way is Way.ALONE and (link := call.link) is not None:
            call.link = None
            self.release(link)
        self.calls.pop(call, None)

    def release(self, link: Link) -> None:
        """Give a private connection back to its pool."""
        self.pool(link.level).release(link)

    def drop(self, link: Link) -> None:
        """Close a private connection."""
        self.pool(link.level).drop(link)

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
            target = self.pool(call.level).link((moved["host"] or link.node.address[0], int(moved["port"])))
            self._redirect(call, link, target, asks=moved["word"] == "ASK")
        elif not (
            call.command.is_read and self.pool(call.level).reads_replicas and self._ask_another(call, link)
        ):
            self._postpone(call)
        return True

    def _take_back(self, call: Call) -> None:
        """Note that a call is with no node."""
        link, call.link = call.link, None
        is_alone = link is not None and call.way is Way.ALONE
        if isinstance(call, Exchange):
            call.replies = []
            if is_alone:
                blocked_s = min(max(self.now - call.sent_s, 0.0), call.blocks_s)
                call.deadline, call.blocks_s = call.deadline + blocked_s, call.blocks_s - blocked_s
                if call.reword is not None and call.blocks_s < inf:
                    call.request = call.reword(call.blocks_s)
        if link is not None and is_alone:
            self.release(link)

    def _ask_another(self, call: Call, link: Link) -> bool:
        """Send a call to the next node. Returns False if all were tried."""
        call.tried = (*call.tried, link.node)
        other = self.pool(call.level).other(call)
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
            problems = [f"{node}: {node.problem}" for node in self.directory.nodes.values() if node.problem]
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
