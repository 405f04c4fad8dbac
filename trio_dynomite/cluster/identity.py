"""Identity: ids that distinguish nodes, data and clusters with equal names.

All ids are random 64-bit numbers. Each start of a node gets one, its **run**. A node's data has one, stored
with it: the run that first wrote there. A cluster has the data ids of its **founders**, the disks with which
it was created (`bootstrap/creation.py`), and is known by the lowest.
"""

from collections.abc import Collection

from attrs import define, frozen

Founders = frozenset[int]


@frozen
class Recorded:
    """What a machine knows of a cluster apart from its data (`node/record.py`)."""

    cluster: int
    owners: frozenset[str]
    """The nodes that own slots. A backup cannot know those that have joined since."""


@define(eq=False)
class Identity:
    """The ids of one node."""

    name: str
    run: int = 0
    data: int = 0
    founders: Founders = frozenset()
    durable_nodes: Collection[str] = ()
    """Names of nodes whose data outlives them."""
    is_upgraded: bool = False
    """The data was begun by a version before 0.3.0."""

    @property
    def cluster(self) -> int:
        """The id of this node's cluster; 0 before it has founders."""
        return min(self.founders, default=0)

    @property
    def ids(self) -> set[int]:
        """The ids that backups of this data have. Those of older versions have 0."""
        return {self.data, 0} if self.is_upgraded else {self.data}

    @property
    def is_founder(self) -> bool:
        """Whether the cluster was created with this disk, so that it has missed nothing by being empty."""
        return self.data in self.founders

    @property
    def is_durable(self) -> bool:
        """Whether this node's records are there when it starts again."""
        return self.name in self.durable_nodes
