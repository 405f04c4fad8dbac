"""Lead one backup: choose a rack, ask its nodes for their parts, and write the manifest."""

import time
from collections.abc import Awaitable, Callable, Collection, Mapping
from typing import TYPE_CHECKING, Any

import msgspec
import trio
from attrs import define, field

from trio_dynomite import __version__
from trio_dynomite.backup import catalog, manifest
from trio_dynomite.backup.destination import Destination
from trio_dynomite.backup.manifest import PARTS, SUFFIX, Manifest, Part
from trio_dynomite.backup.sending import MOVED, UNASKED_S, Survey
from trio_dynomite.backup.uploading import in_thread
from trio_dynomite.cluster.links.link import LOST
from trio_dynomite.data.databases import RESTORING
from trio_dynomite.errors import BackupError
from trio_dynomite.protocol.calls import BackupRun, NodeCall, SendPart, SentPart
from trio_dynomite.storage.backup_names import name_after
from trio_dynomite.topology.ring import Ring

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator

Ask = Callable[[str, NodeCall], Awaitable[Any]]
"""Sends a call to a node, which may be this one. Returns the answer, or LOST."""
Rack = tuple[str, ...]
"""The names of its nodes."""
_RESTORING = (
    "the cluster is not backed up while it is restored. If `restore --cluster` was interrupted, run it again,"
    f" or delete the key {RESTORING.decode()}"
)
_ATTEMPTS = 3
_ASK_S = 0.2
_RACK_S = 10.0
"""How long a backup waits for a rack whose nodes all serve, and for them to have the leader's ring."""


def racks_of(ring: Ring, datacenter: str) -> list[Rack]:
    """Return the racks that have all ranges, in the order in which they are asked.

    A fixed order lets backups share their files. The first rack may have all primaries, so it comes last."""
    owners: dict[tuple[str, str], list[str]] = {}
    for name in [name for part in ring.ranges for name in part.placement.all]:
        owners.setdefault(ring.nodes[name].place, []).append(name)
    places = sorted(owners, key=lambda place: (place[0] == datacenter, place), reverse=True)
    return [tuple(sorted({*owners[place]})) for place in places if len(owners[place]) == len(ring.ranges)]


def serving(coordinator: Coordinator) -> set[str]:
    """Return the nodes that serve, as far as this one knows."""
    return {name for name, fitness in coordinator.roster.running().items() if fitness.may_serve}


def ids_of(coordinator: Coordinator) -> list[str]:
    """Return the ids that the cluster's backups can have. A new one gets the first.

    A single node has no cluster id, and a new cluster serves before it has one. Then the leader's data id
    stands in, which is later that of a founder or a peer."""
    identity, peers = coordinator.cluster.identity, coordinator.roster.peers.values()
    numbers = [
        *sorted(identity.founders),
        identity.data,
        *[peer.identity.data for peer in peers if peer.identity.data],
    ]
    return [f"{number:016x}" for number in numbers]


class _RestoringError(BackupError):
    """A backup of half a restore would count as good, and push its source out. No other rack would help."""


def _surveys(answers: Collection[SentPart]) -> list[Survey]:
    surveys = [msgspec.json.decode(one.result, type=Survey) for one in answers]
    if any([one.is_restoring for one in surveys]):
        raise _RestoringError(_RESTORING)
    return surveys


@define(eq=False, repr=False)
class Lead:
    """One backup. Its methods raise BackupError."""

    coordinator: Coordinator
    cluster: str
    ask: Ask
    destination: Destination
    run: BackupRun
    """Gets the progress."""
    _failed: list[Rack] = field(factory=list)
    _refused_s: dict[int, float] = field(factory=dict)
    """For the digest of a ring, when a node first had another."""

    async def make(self) -> Manifest:
        """Make the backup."""
        failures: list[str] = []
        while len(failures) < _ATTEMPTS:
            ring, rack = await self._usable_rack(failures)
            names = await in_thread(catalog.listed, self.destination)
            try:
                made = await self._of_rack(ring, rack, name_after(names, time.time_ns() // 1_000_000))
            except _RestoringError:
                raise
            except BackupError as why:
                if self._is_moving(ring, why):
                    await trio.sleep(_ASK_S)
                else:
                    failures.append(str(why))
                    self._failed.append(rack)
            else:
                await in_thread(self._finish, made)
                return made
        raise BackupError("; then ".join(dict.fromkeys(failures)))

    def _is_moving(self, ring: Ring, why: BackupError) -> bool:
        """Whether an attempt has met a change of the ring. Each rack that switches makes one."""
        if self.coordinator.table.ring.digest != ring.digest:
            return True
        now_s = trio.current_time()
        return str(why).endswith(MOVED) and now_s < self._refused_s.setdefault(ring.digest, now_s) + _RACK_S

    async def _usable_rack(self, failures: list[str]) -> tuple[Ring, Rack]:
        """Return a rack with its ring. In a later one, the same nodes may have only some of the keys."""
        coordinator, self.run.doing = self.coordinator, "waits for a rack whose nodes all serve"
        with trio.move_on_after(_RACK_S):
            while True:
                ring, able = coordinator.table.ring, serving(coordinator)
                racks = racks_of(ring, coordinator.node.datacenter)
                if usable := [rack for rack in racks if able.issuperset(rack)]:
                    return ring, min(usable, key=self._failed.count)
                await trio.sleep(_ASK_S)
        missing = ", ".join(sorted({name for rack in racks for name in rack} - able))
        why = f"a backup needs a rack whose nodes all serve, but these do not: {missing}"
        raise BackupError("; then ".join([*failures, why]))

    async def _of_rack(self, ring: Ring, rack: Rack, name: str) -> Manifest:
        call = SendPart(name, str(self.destination), ring.digest, is_survey=True)
        logs = await self._ask_all(rack, call)
        commit_logs = [each for one in _surveys(logs) for each in one.commit_logs]
        parts = await self._ask_all(rack, msgspec.structs.replace(call, is_survey=False))
        _surveys(await self._ask_all(rack, call))  # a restore may have begun meanwhile
        return Manifest(
            name=name,
            cluster=self.cluster,
            cluster_id=ids_of(self.coordinator)[0],
            version=__version__,
            parts=[msgspec.json.decode(one.result, type=Part) for one in parts],
            commit_logs=commit_logs,
            unread=sorted({datacenter for one in (*logs, *parts) for datacenter in one.unread}),
        )

    async def _ask_all(self, rack: Rack, call: SendPart) -> Collection[SentPart]:
        """Repeat the call until all nodes have a result."""
        states = {name: SentPart() for name in rack}
        answered_s = dict.fromkeys(rack, trio.current_time())
        while waiting := [name for name, state in states.items() if not state.result]:
            for name in waiting:
                if (answer := await self.ask(name, call)) is not LOST:
                    states[name], answered_s[name] = answer, trio.current_time()
                elif (
                    name not in serving(self.coordinator)
                    or trio.current_time() > answered_s[name] + UNASKED_S
                ):
                    raise BackupError(f"{name} has stopped answering")
                if states[name].failure:
                    raise BackupError(f"{name}: {states[name].failure}")
            self.run.doing = next((f"{name} {one.doing}" for name, one in states.items() if one.doing), "")
            if not call.is_survey:
                self._note(states)
            await trio.sleep(_ASK_S if any([not state.result for state in states.values()]) else 0)
        return states.values()

    def _note(self, states: Mapping[str, SentPart]) -> None:
        run, each = self.run, states.values()
        run.done_bytes, run.bytes = sum([one.done for one in each]), sum([one.total for one in each])
        run.sent_bytes, run.nodes = sum([one.sent for one in each]), [*states]

    def _finish(self, made: Manifest) -> None:
        sizes = {name: one.size for name, one in self.destination.listed(PARTS).items()}
        for name, chunk in made.chunks.items():
            if why := catalog.why_incomplete(chunk, sizes.get(name)):
                raise BackupError(
                    f"{self.destination}/{name} {why} for {self.coordinator.node.name}. All nodes must see"
                    " the same destination: use S3, or a directory on a shared file system"
                )
        self.destination.put(made.name + SUFFIX, manifest.encode(made))
