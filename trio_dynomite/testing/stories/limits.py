"""What is not promised with nodes in memory: those cannot know at a start that there was a cluster."""

from attrs import define, field

from trio_dynomite.testing.sim_cluster import SimCluster, datacenter_of, rack_of

MEETING_S = 1.0
"""Time enough for two nodes that reach each other to connect."""


@define(eq=False, repr=False)
class Strangers:
    """The new or wiped nodes that have not met an older one. In memory, they may begin a new cluster."""

    cluster: SimCluster
    seeds: list[str] | None
    """The hosts in the files; None if these list all nodes."""
    names: set[str] = field(factory=set)
    hosts: dict[str, str] = field(factory=dict)
    """Those of the nodes that have moved."""

    def host_of(self, name: str) -> str:
        """The present host of a node."""
        return self.hosts.get(name, name)

    def is_seed(self, name: str) -> bool:
        """Whether new nodes call this one."""
        return self.seeds is None or self.host_of(name) in self.seeds

    def would_found(self, starting: list[str], members: list[str]) -> bool:
        """Whether the strangers that run with these would be most nodes, racks or seeds."""
        running = self.names.intersection([*self.cluster.running, *starting])
        known = [name for name in members if name not in self.names]
        for datacenter in {datacenter_of(name) for name in running}:
            theirs = {rack_of(name) for name in running if datacenter_of(name) == datacenter}
            racks = {rack_of(name) for name in members if datacenter_of(name) == datacenter}
            if 2 * len(theirs) > len(racks):
                return True
        seeds = list(filter(self.is_seed, running))
        return len(running) > len(known) or (self.seeds is not None and 2 * len(seeds) >= len(self.seeds))

    def can_meet(self, reachable: list[str]) -> bool:
        """Whether a stranger finds an older node among these."""
        return any([self.is_seed(name) for name in reachable if name not in self.names])

    def meet(self, reachable: list[str]) -> None:
        """Note that these nodes have reached each other for `MEETING_S`."""
        if self.can_meet(reachable):
            self.names.difference_update(reachable)
