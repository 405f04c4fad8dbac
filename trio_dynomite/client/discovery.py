"""Ask nodes for the topology: at the start, periodically, and after changes."""

from functools import partial
from math import inf
from typing import Any

from trio_dynomite.client.calls import question
from trio_dynomite.client.link import DEADLINE, Link, State
from trio_dynomite.client.router import SOON_S, Router
from trio_dynomite.client.topology import (
    Address,
    Topology,
    interchangeable,
    is_cut_off,
    locations_in,
    of_slots,
    single,
)
from trio_dynomite.client.wire import pack

_ANSWER_S = 1.0
_PING_S = 5.0
_CACHE_PING_S = 1.0
"""A cache sends no requests, so only pings show that a node reports no more changes."""
_AGAIN_S = 0.5
_INFO, _MEMBERS = pack("INFO", "dynomite"), pack("DYNO_CONFIG:MEMBERS")
_PLACES = ("node:", "datacenter:", "rack:", "peer_")


class Discovery:
    """The requests that a client makes for itself."""

    def __init__(self, router: Router) -> None:
        self.router = router
        self.directory = router.directory
        self._known: Any = None
        """The answers from which the topology was built."""
        self._is_asking = False
        self._second_best: dict[Address, None] = {}
        """The nodes that have answered from a minority or from afar, since the last better answer."""
        self._members_request = _INFO
        """A user may lack the permission for either request."""
        self._pinged_s = 0.0
        self._token_map: Topology | None = None
        self._map_due_s = 0.0
        self._has_slots = False
        """The nodes report the owners of slots, so no token map is needed."""

    def greeted(self, link: Link) -> None:
        """Ask for the topology on a new connection, or where its node is."""
        now = self.router.now
        if self.directory.topology is None:
            self._ask_for_topology(link, now)
            return
        self.router.refresh_soon(now)
        if self.directory.home and not link.node.location.datacenter:
            link.send(
                question(link, [self._members_request], (now, now + _ANSWER_S), partial(self._located, link))
            )

    def _located(self, link: Link, replies: Any) -> None:
        if isinstance(replies, list):
            self._note_location(link, _text_of(replies[0]))

    def _note_location(self, link: Link, info: str) -> None:
        """Note where a node is. That can change the order in which nodes get writes."""
        router, before = self.router, link.node.location
        if locations := list(locations_in(info).values()):
            link.node.location, self.directory.home = locations[0], self.directory.home_among(locations)
        if self.directory.home and link.node.location != before:
            router.arrange()

    def forget(self) -> None:
        """Begin again: the last answer may be half used."""
        self._known, self._is_asking, self.router.refresh_s = None, False, 0.0

    def tick(self, now: float) -> None:
        """Send the requests that are due."""
        router = self.router
        up = router.links_up()
        self.directory.is_lost = not up and self.directory.topology is not None
        if self.directory.is_lost:
            for pool in router.pools.values():
                pool.open(self.directory.seeds)
        if now >= self.router.refresh_s and not self._is_asking:
            self.router.refresh_s = now + router.options.refresh
            if up and router.options.topology is None:
                nearest = self._to_ask([link.node.address for link in up])
                self._ask_for_topology(next(link for link in up if link.node.address == nearest), now)
        if router.options.token_maps and now >= self._map_due_s and not (self._has_slots and up):
            # Imported here because few clients need it, and it takes a megabyte.
            from trio_dynomite.client.token_maps import read

            self._map_due_s = inf
            router.driver.in_thread(partial(read, router.options), self._map_read)
        if now - self._pinged_s > (_PING_S if router.cache is None else _CACHE_PING_S):
            self._pinged_s = now
            for link in up:
                if not link.waiting:
                    self.measure(link, now)

    def _is_near(self, address: Address) -> bool:
        """Whether a node may be in the client's datacenter. Without one, that of a cut-off node counts."""
        cut_off = (self.directory.node(one).location.datacenter for one in self._second_best)
        home = self.directory.home or next(cut_off, "")
        return not home or self.directory.node(address).location.datacenter in ("", home)

    def _to_ask(self, nodes: list[Address]) -> Address:
        """The nearest node; if that is cut off, another one of its datacenter."""
        ordered = self.directory.nearest_first(nodes)
        return min(filter(self._is_near, ordered), key=self._second_best.__contains__, default=ordered[0])

    def _map_read(self, found: Topology | str) -> None:
        """Use the token map that was read, or try again later."""
        router = self.router
        if isinstance(found, str):
            self.router.map_problem, self._map_due_s = found, router.now + _AGAIN_S
            return
        self.router.map_problem, self._map_due_s = "", router.now + router.options.refresh
        self._token_map, self.directory.seeds = found, found.nodes
        if self.directory.topology is None:
            router.arrange()
        elif not self._has_slots:
            self.learn(found)

    def measure(self, link: Link, now: float) -> None:
        """Measure the round trip to a node. A node that does not answer is found silent."""

        def answered(replies: Any) -> None:
            if isinstance(replies, list):
                link.node.rtt_s = self.router.now - now
                link.read_clock(replies)

        # Unlike PING, every user may send these.
        request = pack("HELLO", self.router.options.resp) if link.until is None else pack(DEADLINE)
        link.put(question(link, [request], (now, now + _ANSWER_S), answered))

    def _ask_for_topology(self, link: Link, now: float) -> None:
        self._is_asking = True
        requests = [pack("CLUSTER", "SLOTS"), self._members_request]
        link.send(
            question(link, requests, (now, now + _ANSWER_S), partial(self._answered, link, requests[1]))
        )

    def _answered(self, link: Link, request: bytes, replies: Any) -> None:
        """Build the topology from a node's answers."""
        self._is_asking = False
        if isinstance(replies, Exception):
            self.router.refresh_soon(self.router.now)
            return
        if request is _INFO and isinstance(replies[1], Exception) and str(replies[1]).startswith("NOPERM"):
            self._members_request = _MEMBERS
            self._ask_for_topology(link, self.router.now)
            return
        if isinstance(replies[1], Exception):  # the user may get either permission later
            self._members_request = _INFO
        slots = replies[0] if isinstance(replies[0], list) else []
        text = _text_of(replies[1])
        self._note_location(link, text)
        if not is_cut_off(text) and self._is_near(link.node.address):
            self._second_best.clear()
            self._take(link, slots, text)
        else:
            self._seek_better(link, slots, text)

    def _seek_better(self, link: Link, slots: list[Any], text: str) -> None:
        """Ask other nodes first: this one lacks the majority, or names another datacenter's primaries."""
        router, address, topology = self.router, link.node.address, self.directory.topology
        named = of_slots(slots, address, text).locations
        for other, location in named.items():
            self.directory.node(other).location = location
        was_asked, self._second_best[address] = address in self._second_best, None
        known = [*self.directory.seeds, *named, *(() if topology is None else topology.nodes)]
        better = [other for other in known if self._is_near(other) and other not in self._second_best]
        has_near = any([self._is_near(one.node.address) for one in router.links_up()])
        if (was_asked or not better) and (self._is_near(address) or not has_near):
            self._take(link, slots, text)
            self.router.refresh_s = min(self.router.refresh_s, router.now + _AGAIN_S)
        else:
            self.router.refresh_s = router.now + SOON_S
        self.router.pool(link.level).open(better)

    def _take(self, link: Link, slots: list[Any], text: str) -> None:
        places = [line.split(",hints", 1)[0] for line in text.splitlines() if line.startswith(_PLACES)]
        if (slots, places) == self._known:
            return
        self._known = (slots, places)
        # Taken for a Redis Cluster, our nodes would get commands in parts, and pipelines out of order.
        is_unexplained = bool(slots) and not text and link.until is not None
        self._has_slots = bool(slots) and not is_unexplained
        if self._has_slots:
            self.learn(of_slots(slots, link.node.address, text))
        elif self._token_map is not None:
            self.learn(self._token_map)
        else:
            seeds = sorted(self.directory.seeds, key=self.directory.remoteness)
            self.learn(interchangeable(seeds) if places or is_unexplained else single(link.node.address))

    def learn(self, topology: Topology) -> None:
        """Replace the topology."""
        router = self.router
        if topology == self.directory.topology:
            return
        router.events["topologies"] += 1
        self.directory.topology = topology
        self.directory.is_redis_cluster = not topology.forwards and len(topology.nodes) > 1
        for address, location in topology.locations.items():
            self.directory.node(address).location = location
        for pool in router.pools.values():
            for address in [address for address in pool.links if address not in topology.nodes]:
                self._close_unused(pool.links[address])
        router.arrange()

    def _close_unused(self, link: Link) -> None:
        """Close the connection to a node that has left the topology, once nothing is in flight."""
        link.retry_at = -inf
        if not link.waiting and link.state is State.UP:
            del self.router.pool(link.level).links[link.node.address]
            link.state, link.is_up = State.DOWN, False
            self.router.driver.close(link)
            if self.router.cache is not None:
                self.router.cache.clear()


def _text_of(reply: object) -> str:
    text = reply.decode() if isinstance(reply, bytes) else reply
    return text if isinstance(text, str) else ""
