"""The replicas of each part of the ring, and whether it can be read and written.

For its own datacenter, a node uses its replica sets. For another one, it uses the report of a node there, or,
until one arrives, its own view of which nodes are up.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import takewhile
from typing import TYPE_CHECKING, Any

from attrs import field, frozen

from trio_dynomite.coordinator.routing.levels import needed, shortfall
from trio_dynomite.model import Level
from trio_dynomite.server.report.report import NO_PRIMARY, Report, Standing, standing

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.topology.ring import Range


@frozen
class Levels:
    """What the nodes of a datacenter ask for; where they differ, the strictest."""

    read: Level
    write: Level


@frozen
class Availability:
    """The ring of one datacenter at this moment."""

    coordinator: Coordinator
    datacenter: str
    levels: Levels
    standings: Mapping[int, Standing]
    """By number of the replica set."""
    full: frozenset[str] = frozenset()
    """The nodes that would refuse writes as primaries."""
    passed_over: frozenset[str] = frozenset()
    """The nodes that leave their keys to the next replica. Not all full ones do."""

    _states: dict[tuple[tuple[str, ...], Standing], dict[str, Any]] = field(factory=dict)
    """What ranges have in common whose replicas here stand alike: with many tokens there are thousands."""

    def needed(self, level: Level, racks: Mapping[str, int]) -> int:
        """Copies here that `level` needs."""
        return needed(level, racks, self.datacenter).get(self.datacenter, 0)

    def state_of(self, part: Range, replica_set: ReplicaSet) -> dict[str, Any]:
        """The fields of a range, except its position."""
        replicas, now = part.placement.in_datacenter(self.datacenter), self.standings[replica_set.number]
        state = self._states.get((replicas, now))
        if state is None:
            state = self._states[replicas, now] = {
                "replicas": list(replicas),
                "leader": None if now.primary == NO_PRIMARY else replicas[now.primary],
                "serving": now.serving,
                "writers": self._writers(replicas),
                "is_readable": bool(now.readable >> self.levels.read & 1),
                "is_writable": bool(now.writable >> self.levels.write & 1),
            }
        return state

    def _writers(self, replicas: Sequence[str]) -> list[str]:
        """The primary and its successors, up to the first that would refuse writes."""
        successors = [name for name in replicas if name not in self.passed_over]
        return list(takewhile(lambda name: name not in self.full, successors))

    def at(self, position: int) -> dict[str, Any]:
        """The datacenter with the one range that has a position."""
        ring, replica_set = self.coordinator.table.ring, self.coordinator.table.of_position(position)
        part = ring.range_at(position)
        return {
            "name": self.datacenter,
            "read_replicas_needed": self.needed(self.levels.read, replica_set.racks),
            "write_replicas_needed": self.needed(self.levels.write, replica_set.racks),
            "ranges": [{"first": part.first, "last": part.last, **self.state_of(part, replica_set)}],
        }

    def ranges(self) -> list[dict[str, Any]]:
        """All ranges; neighbours that have all in common are one, for other datacenters cut the ring, too."""
        ranges: list[dict[str, Any]] = []
        before, of_position = None, self.coordinator.table.of_position
        for part in self.coordinator.table.ring.ranges:
            state = self.state_of(part, of_position(part.first))
            if state is before:
                ranges[-1]["last"] = part.last
            elif state["replicas"]:
                ranges.append({"first": part.first, "last": part.last, **state})
                before = state
        return ranges

    def all(self) -> dict[str, Any]:
        """The datacenter's entry in the document."""
        ring, replica_sets = self.coordinator.table.ring, self.coordinator.table.replica_sets
        racks = [dict(each) for each in {tuple(replica_set.racks.items()) for replica_set in replica_sets}]
        read_needed, write_needed = (
            max([self.needed(level, each) for each in racks], default=0)
            for level in (self.levels.read, self.levels.write)
        )
        ranges, wanted = self.ranges(), max(read_needed, write_needed)
        sizes = [one["last"] - one["first"] + 1 for one in ranges]
        spare = [min(one["serving"] - wanted, len(one["writers"]) - 1) for one in ranges]

        def part_of(marks: Iterable[object]) -> float:
            marked = sum([size for size, is_marked in zip(sizes, marks, strict=True) if is_marked])
            return float(marked / max(1, sum(sizes)))

        return {
            "name": self.datacenter,
            "racks": sorted(
                {node.rack for node in ring.nodes.values() if node.datacenter == self.datacenter}
            ),
            "read_consistency": self.levels.read.name,
            "write_consistency": self.levels.write.name,
            "read_replicas_needed": read_needed,
            "write_replicas_needed": write_needed,
            "readable_ratio": part_of([one["is_readable"] for one in ranges]),
            "writable_ratio": part_of([one["is_writable"] for one in ranges]),
            "spare_replicas": min(spare, default=0),
            "without_spare_ratio": part_of([left <= 0 for left in spare]),
            "ranges": ranges,
        }


def availability_of(
    coordinator: Coordinator, datacenter: str, default: Levels, reports: Mapping[str, Report]
) -> Availability:
    """The ring of a datacenter, by the newest `reports` of its nodes, this one's own among them."""
    table, own = coordinator.table, coordinator.node.datacenter
    local = [report for name, report in reports.items() if _is_in(coordinator, name, datacenter)]
    levels = Levels(
        Level(max([report.read_level for report in local], default=default.read)),
        Level(max([report.write_level for report in local], default=default.write)),
    )
    kin = [report for report in local if report.ring_digest == table.ring.digest]
    others = next(
        (report.standings for report in kin if len(report.standings) == len(table.replica_sets)), None
    )
    if datacenter == own:
        found: Sequence[Standing] = [
            _for_own_clients(coordinator, replica_set, reports) for replica_set in table.replica_sets
        ]
    else:
        found = others or list(_seen_from_here(coordinator, datacenter))
    unready = {number for report in kin for number in report.unready}
    # The replica sets of another ring have other numbers, so all replica sets of such a primary count.
    unable = {
        name for name, report in reports.items() if report.unready and report.ring_digest != table.ring.digest
    }
    for replica_set, now in zip(table.replica_sets, found, strict=True):
        if (
            now.primary != NO_PRIMARY
            and replica_set.placement.in_datacenter(datacenter)[now.primary] in unable
        ):
            unready.add(replica_set.number)
    return Availability(
        coordinator,
        datacenter,
        levels,
        {
            replica_set.number: _stopped(now) if replica_set.number in unready else now
            for replica_set, now in zip(table.replica_sets, found, strict=True)
        },
        frozenset([name for name, report in reports.items() if report.has_full_storage]),
        frozenset(_passed_over(coordinator)),
    )


def _passed_over(coordinator: Coordinator) -> Iterator[str]:
    if not coordinator.own.fitness.may_serve or coordinator.own.rank:
        yield coordinator.node.name
    yield from [
        name
        for name, peer in coordinator.roster.peers.items()
        if peer.reported.rank or not peer.may_be_primary
    ]


def _is_in(coordinator: Coordinator, name: str, datacenter: str) -> bool:
    node = coordinator.table.ring.nodes.get(name)
    return node is not None and node.datacenter == datacenter


def _stopped(now: Standing) -> Standing:
    """Mark a replica set as not writable, because its primary is not ready."""
    return Standing(now.primary, now.serving, now.readable, 0)


def _for_own_clients(
    coordinator: Coordinator, replica_set: ReplicaSet, reports: Mapping[str, Report]
) -> Standing:
    """Without a copy, reads depend on the replica that gets them. Only it knows its previous replicas."""
    now = standing(coordinator, replica_set)
    reader = None if replica_set.is_replica else replica_set.nearest_reader(coordinator.node.rack)
    report = None if reader is None else reports.get(reader.name)
    if report is None or report.ring_digest != coordinator.table.ring.digest:
        return now
    if replica_set.number in report.without_keys:  # it would have copied them from another replica
        return Standing(now.primary, 0, 0, 0)
    if replica_set.number not in report.without_previous_owners:
        return now
    return Standing(now.primary, now.serving, now.readable & 1 << Level.DC_ONE, now.writable)


def _seen_from_here(coordinator: Coordinator, datacenter: str) -> Iterator[Standing]:
    """Estimate each replica set's primary and reachable levels there, from this node's connections."""
    known: dict[Any, int] = {}

    def reachable(replica_set: ReplicaSet, there: Mapping[str, int]) -> int:
        key = (*replica_set.racks.items(), *there.items())
        if key not in known:
            short = [shortfall(level, replica_set.racks, datacenter, there) for level in Level]
            known[key] = sum([1 << level for level in Level if short[level] is None])
        return known[key]

    for replica_set in coordinator.table.replica_sets:
        peers = replica_set.remote.get(datacenter, [])
        own = {coordinator.node.datacenter: len(replica_set.order)}
        primary = next((at for at, peer in enumerate(peers) if peer.may_be_primary), NO_PRIMARY)
        alive = own | {
            name: sum([peer.is_up for peer in others]) for name, others in replica_set.remote.items()
        }
        serving = own | {
            name: sum(map(replica_set.may_know, others)) for name, others in replica_set.remote.items()
        }
        has_primary = primary != NO_PRIMARY and peers[primary].is_up
        writable = reachable(replica_set, alive) if has_primary else 0
        yield Standing(primary, serving.get(datacenter, 0), reachable(replica_set, serving), writable)
