"""The nodes that have lost data, and the two excuses for a lost write.

1. All disks that had it were destroyed. That needs losses in most racks, before these have recovered. The
   checker then reads the disks that are left, also those of stopped nodes and those that are not mounted.
   To restore a backup in place of a volume is to overwrite it, wherever the operator has put that volume.
2. An operator has accepted the loss, and none of the nodes that the command has reached had the write.

A disk has a write if it is a replica of the key, and has that record or a later acknowledged one.
"""

from collections.abc import Collection, Iterable, Mapping
from math import inf

from attrs import define, field, frozen

from trio_dynomite.testing.machine import Stored
from trio_dynomite.testing.sim_cluster import SimCluster, datacenter_of, rack_of
from trio_dynomite.testing.stories.clients import Clients

PROBES = 200
"""So many keys reach all ranges of a story's cluster."""


@frozen
class Loss:
    """A node may lack writes that it has acknowledged."""

    taken: float
    """The time of the data that it has left; 0 if it has none."""
    is_blank: bool = False
    """It has lost all its data, and cannot know how."""
    is_unsynced: bool = False
    """It has lost what it had not synced."""
    is_hidden: bool = False
    """Only its peers can tell it."""


BLANK = Loss(0, is_blank=True)


@define(eq=False)
class Volume:
    """A node's disk while it is not mounted."""

    taken: float
    stored: Mapping[str, Stored]
    loss: Loss | None
    snapshot: Loss
    is_outdated: bool = False
    """The node has gone on with another disk, so this one is only an older copy."""
    met: set[str] = field(factory=set)
    """The nodes that have run beside that other disk, and have lost no data since."""
    is_restored_over: bool = False
    """An operator has restored a backup in its place, and the node still has that."""


@define(eq=False, repr=False)
class Losses:
    """Those of one story."""

    cluster: SimCluster
    clients: Clients
    of: dict[str, Loss] = field(factory=dict)
    """The nodes that have not recovered."""
    is_new: bool = False
    """Whether data was replaced since the disks were read."""
    unmounted: dict[str, Volume] = field(factory=dict)
    groups: set[frozenset[str]] = field(factory=set)
    """The replicas of each range in each datacenter, when the cluster has last settled."""
    is_given_up: bool = False
    """Whether an operator has ever accepted a loss, or most replicas have lost data."""
    unreached: set[str] = field(factory=set)
    """The nodes whose data an operator's last command has given up."""
    constants_written: float = inf
    _oldest: float = inf
    """The time of the oldest data that a node has returned to, since the cluster has last settled."""

    @property
    def racks(self) -> set[str]:
        """Those of the nodes that have not recovered."""
        return set(map(rack_of, self.of))

    @property
    def may_lack_constants(self) -> bool:
        """Whether a node has data from before the constant keys, which it may serve at `DC_ONE`.

        An empty node may have copied such data from one that has recovered since."""
        return self._oldest < self.constants_written or any([one.is_unsynced for one in self.of.values()])

    def note_restore(self, name: str) -> None:
        """Note that an operator restores a backup of a node, which gives up a volume that is not mounted."""
        if name in self.unmounted:
            self.unmounted[name].is_restored_over = True

    def note(self, name: str, loss: Loss | None) -> None:
        """Note that the data of a node was replaced."""
        self.is_new = True
        for volume in self.unmounted.values():
            volume.met.discard(name)
        if name in self.unmounted and loss is not None and loss.is_blank:  # it waits for its volume again
            self.unmounted[name].is_restored_over = False
        if loss is not None:
            self._oldest = min(self._oldest, loss.taken or inf)
            self.of[name] = loss
            self.clients.history.bring_back(0 if loss.is_unsynced else loss.taken)

    def copy_of(self, name: str) -> Loss:
        """What it would mean for a node to return to its present data."""
        return Loss(self.clients.history.tick(), is_blank=name in self.of and self.of[name].is_blank)

    def note_recovered(self, names: Iterable[str], healthy: Collection[str]) -> None:
        """Take these nodes at their word: from now on, a write that they lack is not excused."""
        for name in filter(self.cluster.serves_quorums, names):
            if name in self.of and not self.of[name].is_hidden:
                del self.of[name]
            if (volume := self.unmounted.get(name)) is not None:
                volume.is_outdated = True
                volume.met.update(filter(self.cluster.serves_quorums, healthy) if name in healthy else ())

    def note_settled(self, members: Collection[str]) -> None:
        """Note that all members have all data."""
        self.of.clear()
        self._oldest = inf
        if self.unreached:  # these may have brought constant keys back that were given up
            self.constants_written = self.clients.history.tick()
        self.unreached.clear()
        firsts = {datacenter_of(name): name for name in members}.values()
        self.groups = {
            frozenset(self.cluster.replicas(name, str(at))) for name in firsts for at in range(PROBES)
        }

    def on(self, name: str) -> dict[str, Stored]:
        """What a node has of the clients' items."""
        return self.cluster.stored(name, [place for item in self.clients.items for place in item.places])

    def excuse(self, datacenter: str, owners: Collection[str]) -> None:
        """Excuse the writes of a datacenter's clients that are on no disk of these nodes."""
        self.is_given_up = True
        absent = [one for name, one in self.unmounted.items() if name in owners]
        intact = [one.stored for one in absent if not (one.is_outdated or one.is_restored_over)]
        disks = [*map(self.on, owners), *intact]
        for item in self.clients.items:
            if item.datacenter == datacenter:
                item.keep_only(disks)

    def excuse_all(self) -> None:
        """Excuse all writes so far."""
        for item in self.clients.items:
            item.keep_only([])

    def accept(self, reached: Collection[str]) -> None:
        """Excuse the writes that none of the nodes has that an operator's command has reached."""
        disks = list(map(self.on, reached))
        for item in self.clients.items:
            item.keep_only(disks)
        self.is_given_up, self.unreached = True, set(self.cluster.nodes) - set(reached)
        for name in self.unmounted.keys() & reached:
            self.unmounted[name].is_outdated = True
