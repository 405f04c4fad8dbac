"""Keep a transaction whole around its **listings**: KEYS, SCAN, DBSIZE and RANDOMKEY.

A listing asks all nodes, so it runs before or after the atomic unit. It must still show the writes that were
queued before it, and no later ones. So the keys that the unit writes are left out of its reply, and the unit
tells which of them exist at the listing's place.
"""

from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.commands.databases import named
from trio_dynomite.commands.patterns import compile_glob, pattern_argument
from trio_dynomite.commands.spec import CommandSpec, Lists, NumberOf, Request, Routing
from trio_dynomite.commands.table import lookup
from trio_dynomite.coordinator.all_keys.keyspace_commands import END, place_of, scan_options
from trio_dynomite.coordinator.all_keys.places import placed
from trio_dynomite.coordinator.requests.internal_commands import KINDS, script_of, unpack
from trio_dynomite.data.databases import key_of, split
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import NULL, array, bulk, integer, is_error

if TYPE_CHECKING:
    from trio_dynomite.access.user import Readable
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Command = tuple[CommandSpec | None, list[bytes] | bytes]
"""A request as it is sent to nodes, or without a spec the reply that is already known."""

_CORRECTED_MAX = 20
"""Each can cost as much as the whole transaction, in one turn."""


def is_on_keys(spec: CommandSpec) -> bool:
    """Whether a command can be a part of an atomic unit."""
    return spec.routing not in (Routing.SESSION, Routing.KEYSPACE)


@define(eq=False)
class Listing:
    """A listing in a transaction that writes."""

    request: Request
    is_first: bool
    """Whether it runs before the unit."""
    names: list[bytes]
    """The written keys that it may list; if it runs first, only those written before its place."""
    kinds: list[str | None] = field(factory=list)
    """Their types at its place; None for an absent key."""
    is_filtered: bool = False
    """Whether its user may read only some keys. Then no page of SCAN is sure to have one."""
    _scans: bool = False
    """RANDOMKEY has chosen one of `names`, so that SCAN must find others."""

    @property
    def to_run(self) -> Request:
        """The request that runs for it."""
        spec, args = self.request
        if self._scans:
            count = b"%d" % (len(self.names) + 1)
            args = [b"KEYS", b"*"] if self.is_filtered else [b"SCAN", b"0", b"COUNT", count]
            return lookup(args), args
        return spec, [*args, *self.names] if spec.lists is Lists.COUNT else args

    def tries_again(self, reply: bytes) -> bool:
        """Whether it must run once more after this reply."""
        is_written = self.request[0].lists is Lists.ONE and reply in self._keys()
        self._scans |= is_written
        return is_written

    def _keys(self) -> set[bytes]:
        return {bulk(key_of(name)) for name in self.names}

    def corrected(self, coordinator: Coordinator, reply: bytes, resp: int) -> bytes:
        """Return the reply that it would have had at its place."""
        if is_error(reply) or not self.names:
            return reply
        spec, args = self.request
        kinds = {name: kind for name, kind in zip(self.names, self.kinds, strict=True) if kind}
        if spec.lists is Lists.COUNT:
            return integer(int(reply[1:]) + len(kinds))
        if spec.lists is Lists.ALL:
            return array(self._replaced(elements(reply), [*kinds], pattern_argument(args[1])))
        if spec.lists is Lists.ONE:
            if not (self._scans or reply in NULL):
                return reply
            found = elements(reply if self.is_filtered else elements(reply)[1]) if self._scans else []
            keys = self._replaced(found, [*kinds], None) or [NULL[resp]]
            return keys[coordinator.keyspace.rng.randrange(len(keys))]
        (cursor, page), (pattern, _, wanted) = elements(reply), scan_options(args[2:])
        start, end = place_of(args[1]), place_of(cursor.split()[1]) or END
        present = [
            name
            for name, kind in kinds.items()
            if wanted in (None, kind.lower().encode())
            and placed(
                coordinator.table.ring.partitioner, coordinator.store.slot_of(name), [name], start, end
            )
        ]
        return array([cursor, array(self._replaced(elements(page), present, pattern))])

    def _replaced(self, found: list[bytes], present: list[bytes], pattern: bytes | None) -> list[bytes]:
        """Return encoded keys: those found that are not written, and the written ones that match."""
        written, matches = self._keys(), compile_glob(b"*" if pattern is None else pattern)
        own = [bulk(key) for key in map(key_of, present) if matches(key)]
        return [key for key in found if key not in written] + own


@define(eq=False)
class Listings:
    """The listings of a transaction. Those that are not `moved` simply run after the unit."""

    moved: dict[int, Listing] = field(factory=dict)
    """By index in the transaction."""
    _probes: dict[int, Listing] = field(factory=dict)
    """Those that take a reply of the unit, by its index."""

    @property
    def have_names(self) -> bool:
        """Whether the unit must run for them, even if all its commands are refused."""
        return any([one.names for one in self.moved.values()])

    def with_probes(self, unit: list[int], commands: list[Command]) -> list[Command]:
        """Add the questions for types to the commands with these indexes in the transaction."""
        entries = dict(zip(unit, commands, strict=True))
        entries |= {
            at: (KINDS, [KINDS.name.encode(), *one.names]) for at, one in self.moved.items() if one.names
        }
        order = sorted(entries)
        self._probes = {index: self.moved[at] for index, at in enumerate(order) if at in self.moved}
        return [entries[at] for at in order]

    def take(self, replies: list[bytes]) -> list[bytes]:
        """Note the types among the unit's replies, and return the others."""
        for index, listing in self._probes.items():
            listing.kinds = unpack(replies[index])
        return [reply for index, reply in enumerate(replies) if index not in self._probes]


def arrange(
    coordinator: Coordinator,
    requests: list[Request],
    databases: list[int],
    number_of: NumberOf,
    share_for: Callable[[CommandSpec], Callable[[ReplicaSet], bool] | None],
    readable_in: Callable[[int], Readable | None],
) -> Listings | None:
    """Choose an end for each listing. Return None if there is none, or the transaction must be divided."""
    places = [at for at, (spec, _) in enumerate(requests) if spec.routing is Routing.KEYSPACE]
    is_divided = any([spec.is_module or (spec.write and not is_on_keys(spec)) for spec, _ in requests])
    if is_divided or not (places and coordinator.router.may_lock):
        return None
    writes = dict(_written(requests, databases, number_of))
    first, last = min(writes, default=len(requests)), max(writes, default=-1)
    behind = [at for at in places if at > first]
    if any([at < last for at in behind[_CORRECTED_MAX:]]):
        return None
    moved = {at: Listing(requests[at], is_first=True, names=[]) for at in places if at < first}
    undeclared = [at for at in writes if script_of(coordinator.keyspace, *requests[at])]
    for at in behind[:_CORRECTED_MAX]:
        is_first = not undeclared or at < undeclared[0]
        if not is_first and at < undeclared[-1]:
            return None
        names = dict.fromkeys([name for one in writes if one < at or not is_first for name in writes[one]])
        listed = [name for name in names if split(name)[0] == databases[at]]
        share = share_for(requests[at][0])
        listed = [name for name in listed if share is None or share(coordinator.table.of_key(name))]
        readable = None if requests[at][0].lists is Lists.COUNT else readable_in(databases[at])
        listed = [name for name in listed if readable is None or readable(key_of(name))]
        moved[at] = Listing(requests[at], is_first, listed, is_filtered=readable is not None)
    return Listings(moved)


def _written(
    requests: list[Request], databases: list[int], number_of: NumberOf
) -> Iterator[tuple[int, list[bytes]]]:
    """Iterate over the indexes of writes, with the names of their declared keys."""
    for at, request in enumerate(requests):
        if request[0].write:
            with suppress(CommandError):  # which the command will say, too
                spec, args = named(*request, databases[at], number_of)
                yield at, spec.keys(args)
