"""Recognise the target cluster, which gets its id late, or never if it has one node. No I/O.

Until then, it is known by the ids of its nodes' data, and is the same cluster while one of them is left.
"""

from collections.abc import Collection, Mapping

from attrs import define, field


@define(eq=False)
class ClusterIds:
    """What the nodes have shown of their cluster. Old versions show nothing."""

    cluster: str = ""
    """The first id of the cluster that was seen."""
    data: set[str] = field(factory=set)
    """The ids of the nodes' data, as they were seen until then."""
    successors: set[str] = field(factory=set)
    """An id for each cluster that has taken its place, as nodes do that keep nothing on disk."""

    def see(self, nodes: Collection[Mapping[str, str]]) -> None:
        """Note the fields of INFO of the nodes that answer now."""
        clusters, data = _ids(nodes, "cluster_id"), _ids(nodes, "data_id")
        if not self.cluster:
            if self.data and data and self.data.isdisjoint(data):
                self.successors.add(min(data))
            self.cluster = min(clusters, default="")
            self.data |= data
        self.successors |= clusters - {self.cluster}

    @property
    def name(self) -> str:
        """The id of the cluster, or else the one that it will probably get; "" if there is none."""
        return self.cluster or min(self.data, default="")

    @property
    def marks(self) -> set[str]:
        """What to remember of it. Its own id replaces those of the data, which a copy of it has, too."""
        return {f"cluster {self.cluster}"} if self.cluster else self.data

    def has_any(self, marks: set[str]) -> bool:
        """Whether this is the cluster that had these `marks`."""
        return not marks.isdisjoint(self.marks | self.data)


def _ids(nodes: Collection[Mapping[str, str]], name: str) -> set[str]:
    return {one for facts in nodes if (one := facts.get(name, "")).isalnum()}  # it may name a file
