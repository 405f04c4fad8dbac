"""The keys of this node's copy, by slot: COUNTKEYSINSLOT, GETKEYSINSLOT and SLOT-STATS of CLUSTER."""

from collections.abc import Callable
from itertools import islice
from typing import TYPE_CHECKING

from trio_dynomite.commands.numeric import integer_argument, parse_int64
from trio_dynomite.commands.refusals import SYNTAX, wrong_subcommand
from trio_dynomite.coordinator.all_keys.keyspace_commands import slot_argument
from trio_dynomite.data.databases import key_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import array, bulk, bulk_array, integer, mapping
from trio_dynomite.server.answers.steps import in_steps
from trio_dynomite.topology.partitioner import SLOT_COUNT

if TYPE_CHECKING:
    from trio_dynomite.server.session import Session

_ORDERED_BY_DEFAULT = 16


def _refuse_missing(session: Session, slot: int) -> None:
    coordinator = session.server.coordinator
    if coordinator.table.of_slot(slot).lacks_keys:
        reason = coordinator.cluster.initial_sync.waits_for or f"this node is still copying slot {slot}"
        raise CommandError(f"NOREPLICAS {reason}")


def count_keys(session: Session, args: list[bytes]) -> bytes | None:
    """CLUSTER COUNTKEYSINSLOT slot: in this node's copy."""
    slot = integer_argument(args[2])
    if not 0 <= slot < SLOT_COUNT:
        raise CommandError("ERR Invalid slot")
    _refuse_missing(session, slot)
    coordinator = session.server.coordinator

    def count(again: Callable[[], None]) -> bytes | None:
        if coordinator.store.is_numbered and not coordinator.store.when_open([slot], again, is_full=False):
            return None
        return integer(
            coordinator.store.count_in(
                session.state.database, range(slot, slot + 1), coordinator.turn.present_ms
            )
        )

    return in_steps(session, count)


def get_keys(session: Session, args: list[bytes]) -> bytes | None:
    """CLUSTER GETKEYSINSLOT slot count: of this node's copy."""
    slot, count = integer_argument(args[2]), integer_argument(args[3])
    if not 0 <= slot < SLOT_COUNT or count < 0:
        raise CommandError("ERR Invalid slot or number of keys")
    _refuse_missing(session, slot)
    coordinator = session.server.coordinator

    def keys(again: Callable[[], None]) -> bytes | None:
        store, now_ms = coordinator.store, coordinator.turn.present_ms
        if not store.when_open([slot], again, is_full=False):
            return None
        living = (
            name for name in store.names_in(session.state.database, slot) if store.kind_at(slot, name, now_ms)
        )
        readable, found = session.readable(session.state.database), map(key_of, living)
        return bulk_array([*islice(found if readable is None else filter(readable, found), count)])

    return in_steps(session, keys)


def slot_stats(session: Session, args: list[bytes]) -> bytes:
    """CLUSTER SLOT-STATS SLOTSRANGE first last, or ORDERBY KEY-COUNT [LIMIT count] [ASC|DESC].

    It covers the slots of this node's copy; at `shard_port`, those of which it is primary."""
    coordinator = session.server.coordinator
    has = (
        session.server.shares.has
        if session.state.is_at_shard_port
        else lambda replica_set: replica_set.is_replica
    )
    ranges = [(part, coordinator.table.of_position(part.first)) for part in coordinator.table.ring.ranges]
    parts = [part for part, replica_set in ranges if has(replica_set) and not replica_set.lacks_keys]
    slots = [slot for part in parts for slot in range(part.first, part.last + 1)]

    def count(slot: int) -> int:
        return coordinator.store.key_count(slot, slot)

    if args[2].lower() == b"slotsrange" and len(args) == 5:
        first, last = slot_argument(args[3]), slot_argument(args[4])
        if first > last:
            raise CommandError(f"ERR Start slot number {first} is greater than end slot number {last}")
        slots = [slot for slot in slots if first <= slot <= last]
    elif args[2].lower() == b"orderby":
        limit, is_descending = _order(args[3], args[4:])
        slots = sorted(slots, key=count, reverse=is_descending)[:limit]
    else:
        raise wrong_subcommand(args)
    counts = [
        mapping([(bulk(b"key-count"), integer(count(slot)))], session.connection.resp) for slot in slots
    ]
    return array([array([integer(slot), stats]) for slot, stats in zip(slots, counts, strict=True)])


def _order(metric: bytes, options: list[bytes]) -> tuple[int, bool]:
    """Return the limit, and whether the order is descending."""
    if metric.lower() != b"key-count":
        raise CommandError("ERR Unrecognized sort metric for ORDERBY.")
    limits, orders, words = [], [], iter(options)
    for word in map(bytes.lower, words):
        if word in (b"asc", b"desc"):
            orders.append(word)
        elif word == b"limit" and (value := next(words, None)) is not None:
            limits.append(parse_int64(value) or 0)
        else:
            raise CommandError(SYNTAX)
    if not all([1 <= limit <= SLOT_COUNT for limit in limits]):
        raise CommandError(f"ERR Limit has to lie in between 1 and {SLOT_COUNT} (maximum number of slots).")
    if len(limits) > 1 or len(orders) > 1:
        raise CommandError("ERR Multiple filters of the same type are disallowed.")
    return limits[0] if limits else _ORDERED_BY_DEFAULT, orders != [b"asc"]
