"""The state of a story that is being played: its cluster, its clients, and what has happened to the nodes."""

import random
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from math import inf
from types import MappingProxyType
from typing import Literal

from attrs import define, evolve, field, frozen

from trio_dynomite.cluster.bootstrap.creation import CREATED
from trio_dynomite.config.settings import Repair
from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.sim_client import REPLY_S
from trio_dynomite.testing.sim_cluster import QUORUM, SimCluster, datacenter_of, rack_of
from trio_dynomite.testing.stories.clients import Clients, OnEnd
from trio_dynomite.testing.stories.history import History, Write
from trio_dynomite.testing.stories.impacts import SEVERAL, Impact
from trio_dynomite.testing.stories.limits import MEETING_S, Strangers
from trio_dynomite.testing.stories.losses import BLANK, Loss, Losses
from trio_dynomite.testing.stories.story import BrokenPromiseError, Story, require

Request = Callable[[OnEnd], None]
"""Sends a request."""
_DEFAULTS = MappingProxyType(
    {"consistency.read": QUORUM, "consistency.write": QUORUM, "repair.interval": Repair().interval}
    | dict.fromkeys(["cluster.primaries", "homes.default"])
)
"""They undo the choices of `layouts.layout`, except its short timeouts."""


@frozen
class Backup:
    """The backup of one node."""

    data: bytes
    loss: Loss
    binding: Collection[Write]
    """The writes that the cluster had to have then."""
    changes: int
    """The value of `Stage.changes` when the cluster had last settled."""
    storage: Storage


@define(eq=False, repr=False)
class Stage:
    """What the steps of a story work on."""

    story: Story
    cluster: SimCluster
    rng: random.Random
    strangers: Strangers
    history: History = field(factory=History)
    clients: Clients = field(init=False)
    losses: Losses = field(init=False)
    members: list[str] = field(factory=list)
    """The nodes that are to run in the end."""
    settled_members: list[str] = field(factory=list)
    storages: dict[str, Storage] = field(factory=dict)
    leaving: set[str] = field(factory=set)
    outdated: set[str] = field(factory=set)
    """The nodes that run with an older file."""
    paused: set[str] = field(factory=set)
    drained: set[str] = field(factory=set)
    cut: set[str] = field(factory=set)
    """The nodes of which some link is cut or slow."""
    full: set[str] = field(factory=set)
    wiped: set[str] = field(factory=set)
    """The nodes that were new or wiped since the cluster has last settled."""
    changes: int = 0
    """How often an operator has changed the ring."""
    settled_changes: int = 0
    """The same when the cluster has last settled, or when the oldest restored backup was made."""
    unknown_removals: set[str] = field(factory=set)
    """Former members, whose removal may be in none of the backups that all nodes have returned to."""
    backups: dict[str, dict[str, Backup]] = field(factory=dict)
    """By their label, and by node."""
    snapshots: dict[str, Loss] = field(factory=dict)
    """What each node returns to after a kill."""
    is_cold: bool = True
    """The cluster has yet to settle for the first time."""
    load_gap_s: float = inf
    """The time between two requests of the background load."""
    impacts: list[Impact] = field(factory=lambda: [Impact(SEVERAL)])
    _has_load: bool = False

    @classmethod
    def of(cls, story: Story) -> Stage:
        """Set up the machines of a story."""
        settings = {**(_DEFAULTS if story.has_defaults else {}), **story.settings}
        cluster = SimCluster(
            story.nodes, seeds=story.seeds, settings=settings, seed=story.seed, uses_core=story.uses_core
        )
        seeds = None if story.seeds is None else story.seeds.split()
        stage = cls(story, cluster, random.Random(f"clients {story.seed}"), Strangers(cluster, seeds))
        may_be_evicted = story.settings.get("limits.max_memory_policy", "").startswith("allkeys")
        stage.clients = Clients(
            cluster,
            stage.history,
            stage.rng,
            may_be_evicted,
            is_promised=lambda: not (stage.is_cold and stage.has_memory),
            on_reply=stage._count,
        )
        stage.losses = Losses(cluster, stage.clients)
        cluster.follow_log(stage._excuse_new_cache)
        for name in cluster.nodes:
            stage.enrol(name)
        stage.settled_members = list(stage.members)
        for datacenter in sorted(set(map(datacenter_of, stage.members))):
            stage.clients.add_items(datacenter)
        return stage

    def enrol(self, name: str) -> None:
        """Give a new machine its storage, and count it as a member."""
        self.give_storage(name, self.story.racks.get(rack_of(name), self.story.storage))
        self.members.append(name)
        self.strangers.names.add(name)
        self.wiped.add(name)
        if self.losses.unreached:  # it may join these
            self.losses.unreached.add(name)

    def give_storage(self, name: str, storage: Storage) -> None:
        """Give a stopped node empty storage of this kind."""
        self.storages[name] = storage
        self.cluster.wipe(name, storage=storage, keeps_members=True)

    def racks(self, datacenter: str) -> list[frozenset[str]]:
        """Those when the cluster has last settled, and those that it is going to have."""
        return [
            frozenset([rack_of(name) for name in names if datacenter_of(name) == datacenter])
            for names in (self.settled_members, set(self.members) - self.leaving)
        ]

    def level(self, kind: Literal["read", "write"]) -> str:
        """The consistency level in the files."""
        usual = QUORUM if self.story.has_defaults else "DC_ONE"
        return str(self.story.settings.get(f"consistency.{kind}", usual))

    @property
    def has_memory(self) -> bool:
        """Whether some nodes keep no data. Until they have met at the first start, each may be a quorum."""
        return "memory" in self.storages.values()

    @property
    def has_strangers(self) -> bool:
        """Whether the story keeps to the limits of `limits.py`."""
        return self.story.has_limits and self.has_memory and not self.is_cold

    @property
    def stopped(self) -> list[str]:
        """The members that do not run."""
        return [name for name in self.members if name not in self.cluster.running]

    @property
    def healthy(self) -> list[str]:
        """The members that run with the present file, and reach all others."""
        struck = self.paused | self.cut | self.outdated
        return [name for name in self.cluster.running if name in self.members and name not in struck]

    @property
    def serving(self) -> list[str]:
        """The nodes that clients may use."""
        names = [name for name in self.cluster.running if name in self.members and name not in self.paused]
        unsafe = self.strangers.names if self.has_strangers else set()
        return [name for name in names if self.cluster.accepts_clients(name) and name not in unsafe]

    def wait(self, seconds: float) -> None:
        """Let time pass."""
        self.cluster.wait(seconds)
        self._note_recovered()
        if seconds >= MEETING_S:
            self.strangers.meet(self.healthy)

    def _note_recovered(self) -> None:
        unaware = self.strangers.names if self.has_memory else set()
        self.losses.note_recovered([name for name in self.members if name not in unaware], self.healthy)

    def start(self, names: list[str]) -> None:
        """Start nodes. Strangers that could found a cluster first meet an older node."""
        is_early = self.has_strangers and not self.strangers.names.isdisjoint(names)
        must_meet = is_early and self.strangers.would_found(names, self.members)
        if must_meet:
            reachable = self.healthy
            has_contact = self.strangers.can_meet(reachable) and self.cut.isdisjoint(names)
            require(has_contact, "empty nodes must reach an older one")
        self._excuse_destroyed()
        for name in names:
            self.cluster.start(name)
        self.wait(MEETING_S if must_meet else 0.0)

    def _excuse_new_cache(self, name: str, event: str, fields: Mapping[str, object]) -> None:
        """A node in memory on a new machine begins a cache if no older node is left that it could meet."""
        has_created = event == "members.introduced" and fields["how"] == CREATED
        may_begin = self.story.has_limits and self.is_cold and self.storages.get(name) == "memory"
        if has_created and may_begin and not self.cluster.cluster_id(name):
            self.losses.excuse_all()

    def end(self, names: list[str], *, is_orderly: bool, power: bool = False) -> None:
        """Stop or kill nodes, and note what their storage loses."""
        self._note_recovered()
        for name in names:
            if is_orderly:
                self.cluster.resume(name)
                self.cluster.stop(name)
            else:
                self.cluster.kill(name, power=power)
            for states in (self.paused, self.drained, self.outdated):
                states.discard(name)
            self._note_end(name, is_orderly=is_orderly, power=power)

    def unplug(self, names: list[str]) -> None:
        """Cut the power of machines, whose nodes may have ended before."""
        running = [name for name in names if name in self.cluster.running]
        self.end(running, is_orderly=False, power=True)
        for name in [name for name in names if name not in running]:
            self.cluster.lose_power(name)
            if self.storages[name] == "rocksdb":
                self._note_end(name, is_orderly=False, power=True)

    def _note_end(self, name: str, *, is_orderly: bool, power: bool) -> None:
        storage, earlier = self.storages[name], self.losses.of.get(name, Loss(inf))
        if storage == "memory":
            is_remembered = set(self.storages.values()) != {"memory"} and name not in self.wiped
            self.lose(name, evolve(earlier, taken=0), is_wiped=not is_remembered)
        elif storage == "snapshots" and is_orderly:
            self.snapshots[name] = self.losses.copy_of(name)
        elif storage == "snapshots":
            self.lose(name, self.snapshots.get(name, BLANK))
        elif (storage == "redis" and not is_orderly) or (storage == "rocksdb" and power):
            self.lose(name, evolve(earlier, taken=min(earlier.taken, self.history.tick()), is_unsynced=True))

    def lose(self, name: str, loss: Loss | None, *, is_wiped: bool = False) -> None:
        """Note that the data of a node was replaced. Without a `loss`, it has all its acknowledged writes."""
        self.losses.note(name, loss)
        if self.cluster.running:
            self._excuse_destroyed()
        if is_wiped:
            self.strangers.names.add(name)
            self.wiped.add(name)
            if self.has_strangers and self.strangers.names >= set(self.members):
                self.is_cold, self.losses.constants_written = True, inf
                self.backups.clear()  # they belong to a cluster that is no more

    def _excuse_destroyed(self) -> None:
        """Look at the disks after a loss. While no node runs, that waits: a backup may yet be restored."""
        is_due, self.losses.is_new = self.losses.is_new and self.story.has_limits, False
        for datacenter in sorted({item.datacenter for item in self.clients.items}) if is_due else ():
            before, now = self.racks("dc1" if self.story.has_defaults else datacenter)
            if 2 * len(self.losses.racks & (before | now)) > len(before & now):
                owners = self._owners()
                near = [name for name in owners if datacenter_of(name) == datacenter]
                self.losses.excuse(datacenter, owners if self.story.has_defaults else near)

    def _owners(self) -> list[str]:
        """The members, and the deleted nodes that some of them still count on."""
        knowing = [name for name in self.members if self.cluster.cluster_id(name)]
        known = {name for member in knowing for name in self.cluster.ring_of(member)}
        return [name for name in self.storages if name in self.members or name in known]

    def would_be_recognized(self, name: str) -> bool:
        """Whether all other members have met a node's present disk, and have lost no data since."""
        volume, others = self.losses.unmounted[name], set(self.members) - {name}
        has_replicas = min(map(len, self.racks(datacenter_of(name)))) > 1
        return has_replicas and volume.met >= others and others.isdisjoint(self.losses.of)

    def send_all(self, requests: Iterable[Request]) -> list[str]:
        """Send requests at once, wait for all, and return their errors. A success is ""."""
        errors, requests = list[str](), list(requests)
        for send in requests:
            send(errors.append)
        end_s = self.cluster.now_s + REPLY_S
        while len(errors) < len(requests):
            if self.cluster.now_s > end_s:
                raise BrokenPromiseError("hangs", f"requests have no reply after {REPLY_S} s")
            self.cluster.wait(0.02)
        return errors

    def writes(self, name: str, *kinds: str) -> list[Request]:
        """A write of each item of these kinds, or of all but the constant ones."""
        items = self.clients.items_at(name, *kinds or ("string", "field", "counter", "pair"))
        return [partial(self.clients.write, name, item) for item in items]

    def reads(self, name: str, level: str = QUORUM) -> list[Request]:
        """A read of each item that this level can judge, a list of the keys, and writes that only read."""
        clients, constants = self.clients, self.clients.items_at(name, "constant")
        items = clients.items_at(name) if level == QUORUM else constants
        return [
            *[partial(clients.read, name, item, level=level) for item in items],
            *[partial(clients.touch, name, item, level=level) for item in constants[::5]],
            partial(clients.list_keys, name, level=level),
        ]

    def set_load(self, gap_s: float) -> None:
        """Send a write and a read at this interval from now on; `inf` ends that."""
        self.load_gap_s = gap_s
        if not self._has_load:
            self._send_load()

    def _send_load(self) -> None:
        self._has_load = self.load_gap_s < inf
        if not self._has_load:
            return
        self.cluster.after(self.load_gap_s, self._send_load)
        for are_writes in (True, False) if self.serving else ():
            name = self.rng.choice(self.serving)
            if requests := self.clients.items_at(name) and (self.writes if are_writes else self.reads)(name):
                self.rng.choice(requests)(lambda error: None)

    def _count(self, name: str, sent_s: float, error: str) -> None:
        """With fewer than three racks, a quorum survives no fault."""
        if name in self.healthy and len(frozenset.union(*self.racks(datacenter_of(name)))) > 2:
            self.impacts[-1].count(error, self.cluster.now_s - sent_s)
