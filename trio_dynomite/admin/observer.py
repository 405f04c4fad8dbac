"""Build the cluster document and the metrics from a node's view of its cluster."""

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any

import trio
from attrs import define, field

from trio_dynomite.admin import document, eviction
from trio_dynomite.admin.availability import Availability, Levels, availability_of
from trio_dynomite.admin.events import merged
from trio_dynomite.admin.problems import Settings, find_problems, status_of
from trio_dynomite.admin.reports import Reports, with_other_homes, with_other_users
from trio_dynomite.config import kinds
from trio_dynomite.data.databases import name_of
from trio_dynomite.server.report.troubles import Trouble
from trio_dynomite.topology.ring import owned_share

if TYPE_CHECKING:
    from trio_dynomite.server.report.report import Report
    from trio_dynomite.server.server import Server
    from trio_dynomite.topology.ring import Ring


@define(eq=False)
class Observer:
    """One node's view of its cluster. Call it between turns."""

    server: Server
    turn: Callable[..., object]
    """Runs something as a turn of the node (`Hub.turn`): whatever sends or changes anything."""
    platform: str = ""
    """As in `problems.Settings`."""
    reports: Reports = field(init=False)
    _owned: tuple[Ring, dict[str, float]] | None = field(default=None, init=False)
    """The part of its datacenter's keys that each node has, in the ring that was there last."""

    def __attrs_post_init__(self) -> None:
        self.reports = Reports(self.server, self.turn)

    async def result_of[T](self, begin: Callable[[Callable[[T], None]], object]) -> T:
        """Begin something in a turn, and return the result with which it calls back."""
        results, has_ended = list[T](), trio.Event()

        def ended(result: T) -> None:
            results.append(result)
            has_ended.set()

        self.turn(lambda: begin(ended))
        await has_ended.wait()
        return results[0]

    async def document(self) -> dict[str, Any]:
        """The cluster as this node sees it (`docs/admin.md`)."""
        await self.reports.ask()
        datacenters = []
        for name in self._datacenters:
            datacenters.append(self._availability(name).all())
            await trio.lowlevel.checkpoint()  # with many tokens it takes time: clients come first
        fresh = self.reports.fresh
        others = with_other_users(self.server.coordinator.node.name, fresh)
        result = self._seen(
            fresh,
            datacenters,
            users_differ=others,
            homes_differ=with_other_homes(self.server.coordinator.node.name, fresh),
            reports_missing=self.reports.missing,
        )
        heard = self.reports.heard
        result["slow_commands"] = document.slow_commands_of(heard)
        result["events"] = merged({name: one.report.events for name, one in heard.items()})
        return result

    def _seen(
        self, reports: Mapping[str, Report], datacenters: list[dict[str, Any]], **seen_here: list[str]
    ) -> dict[str, Any]:
        """Build the document from these reports. `seen_here` has the nodes for further kinds of problems."""
        server, coordinator = self.server, self.server.coordinator
        result: dict[str, Any] = {
            "format": document.FORMAT,
            "time": round(coordinator.turn.now_ms / 1000, 1),
            "answered_by": coordinator.node.name,
            "status": "ok",
            "cluster": document.cluster_of(server),
            "datacenters": datacenters,
            "homes": document.homes_of(coordinator),
            "problems": [],
            "work": document.work_of(reports),
            "hints": document.hints_of(reports),
            "nodes": document.nodes_of(
                server, self.reports.heard, reports, datacenters, self._owned_ratios()
            ),
        }
        for datacenter in datacenters:
            datacenter["lag_seconds"] = document.lag_of(result["nodes"], datacenter["name"])
            datacenter["is_home"] = datacenter["name"] in coordinator.homes.routing.homing.now.datacenters
        troubles = {name: report.troubles for name, report in reports.items()}
        own = coordinator.node.name
        found = [Trouble(kind, result["time"], nodes) for kind, nodes in seen_here.items() if nodes]
        found += eviction.differences(coordinator.table.ring, reports, result["time"])
        troubles[own] = [*troubles[own], *found]
        of_proxies = {name: each for one in reports.values() for name, each in one.proxy_troubles.items()}
        result["problems"] = find_problems(result, troubles, self._settings(), of_proxies)
        result["status"] = status_of(result["problems"])
        return result

    def _settings(self) -> Settings:
        settings, coordinator = self.server.settings, self.server.coordinator
        moves, routing = coordinator.moves, coordinator.homes.routing
        peers, shares = moves.roster.peers, moves.members.cluster_map.shares
        return Settings(
            hint_window_s=settings.hints.max_window,
            listed=frozenset([node.name for node in settings.nodes if node.may_be_first]),
            has_storage_servers=any([settings.engine_of(node) in kinds.SERVED for node in settings.nodes]),
            follows_files=moves.from_file.decides,
            leaving=frozenset([*moves.from_file.leaving, *[one.name for one in shares if one.is_leaving]]),
            hanging=frozenset([name for name, peer in peers.items() if peer.presence.hangs]),
            former_homes=frozenset(routing.homing.former_homes if routing.awaited else ()),
            platform=self.platform,
        )

    def where(self, key: bytes) -> dict[str, Any]:
        """Where a key is: its position, its home and its ranges."""
        self.turn(self.reports.look)
        coordinator = self.server.coordinator
        position = coordinator.table.ring.partitioner.position(name_of(0, key))
        return {
            "time": round(coordinator.turn.now_ms / 1000, 1),
            "key": key.decode("utf-8", "replace"),
            "position": position,
            "home": coordinator.homes.routing.homing.now.of(name_of(0, key)) or None,
            "datacenters": [self._availability(name).at(position) for name in self._datacenters],
        }

    def metrics(self) -> bytes:
        """This node's numbers, in Prometheus's text format."""
        from trio_dynomite.admin.metrics import text_of  # few nodes are asked, and it takes time to load

        self.turn(self.reports.look)
        self.turn(self.reports.compare_users)
        node, peers = self.server.coordinator.node, self.server.coordinator.roster.peers.values()
        # Each node tells of its own datacenter, and of those in which no node may be left to tell.
        telling = {node.datacenter} | {peer.node.datacenter for peer in peers if peer.is_up}
        names = [node.datacenter, *[name for name in self._datacenters if name not in telling]]
        datacenters = [self._availability(name).all() for name in names]
        reports = {node.name: self.reports.heard[node.name].report}
        seen = self._seen(reports, datacenters, users_differ=self.reports.with_other_users)
        return text_of(self.server, seen | {"datacenters": datacenters[:1]})

    def _owned_ratios(self) -> dict[str, float]:
        ring = self.server.coordinator.table.ring
        if self._owned is None or self._owned[0] is not ring:
            shares = [owned_share(ring, datacenter) for datacenter in self._datacenters]
            self._owned = ring, {name: share for shared in shares for name, share in shared.items()}
        return self._owned[1]

    @property
    def _datacenters(self) -> list[str]:
        """Those with a part in the ring, this node's first."""
        ring, own = self.server.coordinator.table.ring, self.server.coordinator.node.datacenter
        names = {name for part in ring.ranges[:1] for name, _ in part.placement.replicas}
        return sorted(names, key=lambda name: (name != own, name))

    def _availability(self, datacenter: str) -> Availability:
        server = self.server
        return availability_of(
            server.coordinator, datacenter, Levels(server.read_level, server.write_level), self.reports.fresh
        )
