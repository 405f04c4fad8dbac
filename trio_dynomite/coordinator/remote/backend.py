"""The backend of a node whose records are on a storage server: it fetches them before a command runs.

All missing records of a turn are requested together. Requests on one key keep their order, since its record
arrives for all of them at once. Later requests of a client wait for one on several keys, for one with a
hash tag, and for a write of another node, which may have to go back undone.
"""

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, ClassVar, TypeGuard

from attrs import define, field

from trio_dynomite.commands.spec import CommandSpec, Gather
from trio_dynomite.commands.table import EVERY_SPEC
from trio_dynomite.coordinator.forwarding.forward import Forward
from trio_dynomite.coordinator.remote import modules
from trio_dynomite.coordinator.remote.cache_warmup import CacheWarmup
from trio_dynomite.coordinator.remote.eviction import ServerEviction
from trio_dynomite.coordinator.remote.read_through import is_passable, read_through
from trio_dynomite.coordinator.requests.backend import Backend
from trio_dynomite.coordinator.requests.internal_commands import SPAN
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.storage.remote.unlisted import UnlistedStore

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_PLAIN_SET = 3
"""Number of arguments of a SET without options."""


@define(eq=False)
class ServerBackend(Backend):
    """Holds the requests of one node until their records have come from its server."""

    coordinator: Coordinator
    store: RemoteStore
    warm_up_s: float
    """For how long other replicas are asked for keys that a restarted server has lost; 0: never."""
    holds_any: ClassVar[bool] = True
    warmup: CacheWarmup | None = field(init=False, default=None)
    eviction: ServerEviction | None = field(init=False, default=None)

    def __attrs_post_init__(self) -> None:
        coordinator, store = self.coordinator, self.store
        store.observe = coordinator.keyspace.clock.observe
        self._note_datacenters()
        if isinstance(store, UnlistedStore):
            self.warmup = CacheWarmup(
                store, coordinator.turn, coordinator.replica, coordinator.log, self.warm_up_s
            )
        if isinstance(store, ListedStore) and isinstance(store.room, Room):
            self.eviction = ServerEviction(coordinator, store, store.room)

    @property
    def warms_up(self) -> bool:
        """As in `Backend`."""
        return self.warmup is not None

    def serve(self) -> None:
        """Start the warm-up of the cache, the first time."""
        if self.warmup is not None:
            self.warmup.begin()

    def ring_changed(self, before: set[int]) -> None:
        """Tell a cache which slots have moved: no sync corrects what it still has of them."""
        coordinator = self.coordinator
        self._note_datacenters()
        if isinstance(self.store, UnlistedStore) and coordinator.roster.has_served:
            self.store.change_slots(
                before, coordinator.replica.own_slots(), coordinator.keyspace.clock.next()
            )

    def _note_datacenters(self) -> None:
        self.store.has_other_datacenter = any([one.remote for one in self.coordinator.table.replica_sets])

    def tick(self) -> None:
        """Do the periodic work."""
        if self.warmup is not None:
            self.warmup.tick()
        if self.eviction is not None:
            self.eviction.tick()

    def submit(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command. Commands of modules without keys go to this node's server."""
        if spec.is_module:
            if not spec.keys(args):
                return modules.ask_here(self.coordinator, spec, args, caller)
            # A node without the module sends an id, and counts on a reply record.
            if caller.request_id is not None:
                spec = EVERY_SPEC.get(spec.name, spec)
        fetches_itself = spec.blocking is not None or spec.gather is not Gather.NO
        if fetches_itself and (refusal := self.store.refusal(spec.keys(args))) is not None:
            return error(refusal)  # or the server would end the connection
        return self.router.dispatch(spec, args, caller)

    def may_hold(self, spec: CommandSpec, args: list[bytes]) -> bool:
        """As in `Backend`. A read of one key may be overtaken, except on that key."""
        if (spec.has_one_key and not spec.write) or spec is SPAN:
            return False
        keys = spec.keys(args)
        if spec.more_keys is not None or self.store.missing(keys):
            return True
        return self.warmup is not None and self.warmup.may_hold(keys)

    def submit_to(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Route a command to `replica_set`, after fetching the records that are missing."""
        coordinator, warmup = self.coordinator, self.warmup
        if spec.has_one_key and args[spec.first] in self.store.cache.young and not (warmup and warmup.is_on):
            return self.router.dispatch_to(replica_set, spec, args, caller)  # most of all requests
        if spec.waits_if is not None and spec.waits_if(args):
            return coordinator.router.long_restores.submit(replica_set, spec, args, caller)
        is_held = (lanes := caller.lanes) and lanes.hold_command(replica_set, spec)
        is_here = replica_set.is_ready if spec.write else replica_set.serves
        if is_held or not is_here:
            if is_here and lanes and lanes.of(replica_set).waits_here and not spec.is_module:
                self._fetch_ahead(replica_set, spec, args, caller)
            return coordinator.router.elsewhere(replica_set, spec, args, caller)
        missing = [] if spec.is_module else self._missing(spec, args)
        if not (missing or spec.is_module):
            return self._submit_cached(replica_set, spec, args, caller)
        if (
            coordinator.router.locked
            and (locks := coordinator.router.locks)
            and locks.recalls.holds(replica_set, spec, args, caller)
        ):
            return None  # before the server can get it
        if spec.is_module:
            return modules.run(
                coordinator,
                replica_set,
                spec,
                args,
                caller,
                partial(self._fetch, replica_set, spec, args, caller),
            )
        return self._submit_cold(replica_set, spec, args, caller, missing)

    def _fetch_ahead(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> None:
        """Fetch the keys of a request that waits for another. Otherwise, each would cost a round trip."""
        store, keys = self.store, spec.keys(args)
        ask: Callable[[], None] = (
            partial(self.warmup.ask_ahead, replica_set, spec, keys, caller) if self.warmup else lambda: None
        )
        if not (missing := store.missing(keys)):
            ask()
        elif store.refusal(missing) is None and not _may_pass(store, spec, args, caller):
            store.fetch(missing, ask, is_ahead=True)

    def _submit_cached(
        self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller
    ) -> bytes | None:
        """Handle a command whose records are in memory. A cold cache may have to ask other replicas."""
        if not (self.warmup and self.warmup.is_on and self.warmup.holds(replica_set, spec, args, caller)):
            return self.router.dispatch_to(replica_set, spec, args, caller)
        request = self._hold(replica_set, spec, args, caller)
        self.warmup.ask(replica_set, request, request.resume)
        return None

    def _submit_cold(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        missing: list[bytes],
    ) -> bytes | None:
        """Handle a command whose records are not all in memory."""
        coordinator, store = self.coordinator, self.store
        if (refusal := store.refusal(missing)) is not None:
            return error(refusal)
        if spec.name == "set" and len(args) == _PLAIN_SET and _may_overwrite(store, args[1]):
            reply = self.router.dispatch_to(replica_set, spec, args, caller)
            store.overwritten(args[1])
            return reply
        if (full := over_limit(coordinator.load, caller)) is not None:
            return full
        if _may_pass(store, spec, args, caller):
            read_through(coordinator, store, spec, args, caller)
        else:
            self._fetch(replica_set, spec, args, caller, missing)
        return None

    def _missing(self, spec: CommandSpec, args: list[bytes]) -> list[bytes]:
        """Return the keys that must be fetched next: the command's own, then those that they lead to."""
        missing = self.store.missing(spec.keys(args))
        if missing or spec.more_keys is None:
            return missing
        try:
            return self.store.missing(spec.more_keys(self.coordinator.keyspace, args))
        except CommandError:
            return []  # which the command will say, too

    def _fetch(
        self,
        replica_set: ReplicaSet,
        spec: CommandSpec,
        args: list[bytes],
        caller: Caller,
        missing: list[bytes],
    ) -> None:
        """Submit a request again when the records of these keys are here."""
        request, keys = self._hold(replica_set, spec, args, caller), spec.keys(args)
        if spec.more_keys is not None and not self.store.missing(keys):
            keys = spec.all_keys(self.coordinator.keyspace, args)
        self.store.fetch([*keys, *missing], request.resume)  # it keeps the others

    def _hold(self, replica_set: ReplicaSet, spec: CommandSpec, args: list[bytes], caller: Caller) -> Forward:
        goes_first = self._goes_first(spec, args, caller)
        request = self.coordinator.forwarder.hold(replica_set, spec, args, caller, goes_first=goes_first)
        if goes_first and spec.has_one_key and not request.is_ordered:
            request.keep_place()
        return request

    def _goes_first(self, spec: CommandSpec, args: list[bytes], caller: Caller) -> bool:
        """Whether later requests of its client must wait for a held one."""
        if not spec.has_one_key:
            return True
        # A request that has waited before is submitted without its lanes.
        lane = caller.lane if isinstance(caller, Forward) and caller.args is args else None
        lanes = caller.lanes if lane is None else lane.client
        stays = spec.write and lanes is not None and lanes.stays
        return stays or self.coordinator.table.ring.partitioner.may_have_tag(args[spec.first])


def _may_overwrite(store: RemoteStore, key: bytes) -> TypeGuard[ListedStore]:
    return isinstance(store, ListedStore) and store.may_overwrite(key)


def _may_pass(
    store: RemoteStore, spec: CommandSpec, args: list[bytes], caller: Caller
) -> TypeGuard[ListedStore]:
    """Whether the server answers a read of an uncached key itself."""
    is_plain = is_passable(spec, args) and not caller.read_level
    return is_plain and isinstance(store, ListedStore) and store.may_pass(args[spec.first])
