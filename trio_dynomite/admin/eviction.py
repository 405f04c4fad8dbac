"""Find replicas of the same keys that evict by different policies, or at different limits. No I/O."""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from itertools import combinations
from typing import TYPE_CHECKING

from trio_dynomite.admin import words
from trio_dynomite.config.units import written_size
from trio_dynomite.server.report.troubles import Trouble

if TYPE_CHECKING:
    from trio_dynomite.server.report.report import Report
    from trio_dynomite.topology.ring import Ring


def differences(ring: Ring, reports: Mapping[str, Report], now: float) -> Iterator[Trouble]:
    """Compare the nodes on which CONFIG SET can change these values."""
    policies = {name: one.eviction_policy for name, one in reports.items() if one.eviction_policy}
    if names := _differing(ring, policies):
        yield Trouble("policies_differ", now, names, _listed(names, policies, str))
    limits = {name: one.max_memory for name, one in reports.items() if one.max_memory is not None}
    if names := _differing(ring, limits):
        names = _differing(ring, limits, _may_differ(ring, limits))
    if names:
        reason = _listed(names, limits, lambda limit: str(written_size(limit)) if limit else "no limit")
        yield Trouble("memory_limits_differ", now, names, reason)


def _may_differ(ring: Ring, limits: Mapping[str, int]) -> Callable[[str, str], bool]:
    """The nodes of a smaller rack have more keys each, and so need a higher limit."""
    owners = {name for part in ring.ranges for name in part.placement.all}
    racks = {name: (ring.nodes[name].datacenter, ring.nodes[name].rack) for name in owners}
    sizes = Counter(racks.values())
    return lambda one, other: bool(limits[one] and limits[other]) and sizes[racks[one]] != sizes[racks[other]]


def _differing[Value: (str, int)](
    ring: Ring, values: Mapping[str, Value], may_differ: Callable[[str, str], bool] = lambda one, other: False
) -> list[str]:
    """Return the nodes whose value is not that of another replica of their keys."""
    found = set[str]()
    if len(set(values.values())) > 1:
        for replicas in {part.placement.all for part in ring.ranges}:
            for one, other in combinations([name for name in replicas if name in values], 2):
                if values[one] != values[other] and not may_differ(one, other):
                    found |= {one, other}
    return sorted(found)


def _listed[Value: (str, int)](
    names: Iterable[str], values: Mapping[str, Value], worded: Callable[[Value], str]
) -> str:
    groups: dict[Value, list[str]] = {}
    for name in names:
        groups.setdefault(values[name], []).append(name)
    return "; ".join([f"{worded(value)} on {words.names(group)}" for value, group in groups.items()])
