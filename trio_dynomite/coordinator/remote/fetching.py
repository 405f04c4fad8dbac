"""The engine of a node whose records are on a storage server: it fetches them before a command runs.

All missing records of a turn are requested together. Requests on one key keep their order, since its record
arrives for all of them at once. Later requests of a client wait for one on several keys, for one with a
hash tag, and for a write of another node, which may have to go back undone.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, TypeGuard

from attrs import define, field

from trio_dynomite.commands.row import Gather, Row
from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.coordinator.forwarding.forward import Forward
from trio_dynomite.coordinator.remote import modules
from trio_dynomite.coordinator.remote.cache_warmup import CacheWarmup
from trio_dynomite.coordinator.remote.eviction import ServerEviction
from trio_dynomite.coordinator.remote.read_through import is_passable, read_through
from trio_dynomite.coordinator.requests.internal_commands import SPAN
from trio_dynomite.coordinator.requests.request import over_limit
from trio_dynomite.errors import CommandError
from trio_dynomite.model import NodeState
from trio_dynomite.protocol.replies import error
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore
from trio_dynomite.storage.remote.store import RemoteStore
from trio_dynomite.storage.remote.unlisted import UnlistedStore

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.routing.routes import Route
    from trio_dynomite.coordinator.routing.table import RouteTable

_PLAIN_SET = 3
"""Number of arguments of a SET without options."""


@define(eq=False)
class FetchingEngine(Engine):
    """An engine whose store must fetch records before they can be read."""

    held: int = 0
    """Number of requests that waited for records."""
    warm_up_s: float = 0.0
    """For how long other replicas are asked for keys that a restarted server has lost; 0: never."""
    warmup: CacheWarmup = field(init=False)
    server_eviction: ServerEviction | None = field(init=False, default=None)

    def __attrs_post_init__(self) -> None:
        Engine.__attrs_post_init__(self)
        assert isinstance(self.store, RemoteStore)
        self.store.observe = self.keyspace.clock.observe
        self._note_datacenters()
        self.warmup = CacheWarmup(self.store, self.turn, self.replica, self.log, self.warm_up_s)
        if isinstance(self.store, ListedStore) and isinstance(self.store.room, Room):
            self.server_eviction = ServerEviction(self, self.store, self.store.room)

    def set_state(self, state: NodeState) -> None:
        """Change the state, and start the warm-up of the cache with the first NORMAL."""
        Engine.set_state(self, state)
        if state is NodeState.NORMAL:
            self.warmup.begin()

    def _set_table(self, table: RouteTable) -> None:
        """Also tell a cache which slots have moved: no sync corrects what it still has of them."""
        before = self.replica.own_slots()
        Engine._set_table(self, table)
        self._note_datacenters()
        if isinstance(self.store, UnlistedStore) and self.roster.has_served:
            self.store.change_slots(before, self.replica.own_slots(), self.keyspace.clock.next())

    def _note_datacenters(self) -> None:
        self.store.has_other_datacenter = any([route.remote for route in self.table.routes])

    def tick(self) -> None:
        """Do the periodic work."""
        Engine.tick(self)
        self.warmup.tick()
        if self.server_eviction is not None:
            self.server_eviction.tick()

    def submit(self, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command. Commands of modules without keys go to this node's server."""
        if row.is_module and not row.keys(args):
            return modules.ask_here(self, row, args, caller)
        fetches_itself = row.blocking is not None or row.gather is not Gather.NO
        if fetches_itself and (refusal := self.store.refusal(row.keys(args))) is not None:
            return error(refusal)  # or the server would end the connection
        return Engine.submit(self, row, args, caller)

    def may_wait_for_storage(self, row: Row, args: list[bytes]) -> bool:
        """As in `Router`. A read of one key may be overtaken, except on that key."""
        if (row.has_one_key and not row.write) or row is SPAN:
            return False
        keys = row.keys(args)
        return row.more_keys is not None or bool(self.store.missing(keys)) or self.warmup.may_hold(keys)

    def submit_to(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> bytes | None:
        """Route a command to `route`, after fetching the records that are missing."""
        is_cached = row.has_one_key and args[row.first] in self.store.cache.young  # type: ignore[attr-defined]
        if is_cached and not self.warmup.is_on:
            return Engine.submit_to(self, route, row, args, caller)  # most of all requests
        if row.waits_if is not None and row.waits_if(args):
            return self.long_restores.submit(route, row, args, caller)
        store = self.store
        assert isinstance(store, RemoteStore)
        is_held = (lanes := caller.lanes) and lanes.hold_command(route, row)
        is_here = route.is_ready if row.write else route.serves
        may_run = is_here and not is_held
        missing = self._missing(store, row, args) if may_run and not row.is_module else []
        if is_here and is_held and lanes and lanes.of(route).waits_here and not row.is_module:
            self._fetch_ahead(store, route, row, args, caller)
        if not (missing or row.is_module):
            if may_run and self.warmup.is_on and self.warmup.holds(route, row, args, caller):
                request = self._held(route, row, args, caller)
                self.warmup.ask(route, request, lambda: self._go_on(request))
                return None
            return Engine.submit_to(self, route, row, args, caller)
        if may_run and self.lent and self.recalls.holds(route, row, args, caller):
            return None  # before the server can get it
        if row.is_module:
            return modules.submit_to(self, route, row, args, caller)
        return self._submit_cold(store, route, row, args, caller, missing)

    def _fetch_ahead(
        self, store: RemoteStore, route: Route, row: Row, args: list[bytes], caller: Caller
    ) -> None:
        """Fetch the keys of a request that waits for another. Otherwise, each would cost a round trip."""
        keys = row.keys(args)
        ask = partial(self.warmup.ask_ahead, route, row, keys, caller)
        if not (missing := store.missing(keys)):
            ask()
        elif store.refusal(missing) is None and not _may_pass(store, row, args, caller):
            store.fetch(missing, ask, is_ahead=True)

    def _submit_cold(
        self,
        store: RemoteStore,
        route: Route,
        row: Row,
        args: list[bytes],
        caller: Caller,
        missing: list[bytes],
    ) -> bytes | None:
        """Handle a command whose records are not all in memory."""
        refusal = store.refusal(missing)
        if refusal is not None:
            return error(refusal)
        if row.name == "set" and len(args) == _PLAIN_SET and _may_overwrite(store, args[1]):
            reply = Engine.submit_to(self, route, row, args, caller)
            store.overwritten(args[1])
            return reply
        full = over_limit(self.load, caller)
        if full is not None:
            return full
        if _may_pass(store, row, args, caller):
            read_through(self, store, row, args, caller)
        else:
            self.hold(store, route, row, args, caller, missing)
        return None

    def _missing(self, store: RemoteStore, row: Row, args: list[bytes]) -> list[bytes]:
        """Return the keys that must be fetched next: the command's own, then those that they lead to."""
        missing = store.missing(row.keys(args))
        if missing or row.more_keys is None:
            return missing
        try:
            return store.missing(row.more_keys(self.keyspace, args))
        except CommandError:
            return []  # which the command will say, too

    def hold(
        self,
        store: RemoteStore,
        route: Route,
        row: Row,
        args: list[bytes],
        caller: Caller,
        missing: list[bytes],
    ) -> None:
        """Submit a request again when the records of these keys are here."""
        request = self._held(route, row, args, caller)
        keys = row.keys(args)
        if row.more_keys is not None and not store.missing(keys):
            keys = row.all_keys(self.keyspace, args)
        store.fetch([*keys, *missing], lambda: self._go_on(request))  # it keeps the others

    def _held(self, route: Route, row: Row, args: list[bytes], caller: Caller) -> Forward:
        self.held += 1
        request = self.forwarder.hold(route, row, args, caller)
        if request.lane is not None and self._goes_first(row, args, stays=request.lane.client.stays):
            request.lane.waits_here += (request,)  # later ones may be in the lane already
            if row.has_one_key and not request.is_ordered:
                request.is_ordered = True
                request.lane.sent(None)
        return request

    def _goes_first(self, row: Row, args: list[bytes], *, stays: bool) -> bool:
        """Whether later requests of its client must wait for a held one."""
        if not row.has_one_key:
            return True
        return (row.write and stays) or self.table.view.partitioner.may_have_tag(args[row.first])

    def _go_on(self, request: Forward) -> None:
        if request.is_waiting:
            self.written_keys.run_late(request.waiter, request.resume)


def _may_overwrite(store: RemoteStore, key: bytes) -> TypeGuard[ListedStore]:
    return isinstance(store, ListedStore) and store.may_overwrite(key)


def _may_pass(store: RemoteStore, row: Row, args: list[bytes], caller: Caller) -> TypeGuard[ListedStore]:
    """Whether the server answers a read of an uncached key itself."""
    is_plain = is_passable(row, args) and not caller.read_level
    return is_plain and isinstance(store, ListedStore) and store.may_pass(args[row.first])
