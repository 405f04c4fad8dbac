"""KEYS, SCAN, DBSIZE and RANDOMKEY in a script, which must find all keys on its own node, in the same turn.

That holds if the pattern has a hash tag of this node, or if this node is primary for all keys.

On the transaction coordinator, DBSIZE and RANDOMKEY cost as much as `KEYS *`. A script there can time out
while clients keep adding the keys that it finds and uses.
"""

from typing import TYPE_CHECKING

from trio_dynomite.commands.patterns import compile_glob, pattern_argument
from trio_dynomite.commands.spec import Lists
from trio_dynomite.coordinator.all_keys import keyspace_commands, survey
from trio_dynomite.coordinator.all_keys.keyspace_commands import only
from trio_dynomite.coordinator.all_keys.places import FINE_BITS
from trio_dynomite.coordinator.requests.internal_commands import (
    LISTS,
    ON_TXN_COORDINATOR,
    PROBE,
    STRAYED,
    TOO_EARLY,
)
from trio_dynomite.data.databases import key_of, split
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import CountKeys, ListKeys, RandomKey, Scan
from trio_dynomite.protocol.replies import NULL, array, bulk, bulk_array, integer
from trio_dynomite.storage.contract import SLOTS

if TYPE_CHECKING:
    from trio_dynomite.access.user import Readable
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.all_keys.survey import Surveyor
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.storage.keyspace import StoreKeyspace
    from trio_dynomite.topology.partitioner import Partitioner

_ON_SERVER = "ERR scripts cannot list keys that are stored in a Redis or memcached: call KEYS or SCAN outside"
_NOT_NOW = "TRYAGAIN some of these keys are on loan for a transaction, or not on a majority"
_ANY_KEY = b"any"
_SPREAD = (
    "ERR scripts can list keys only if the pattern has a hash tag before any wildcard, or if one node is"
    " primary for all keys (cluster.primaries)"
)


def tagged_key(partitioner: Partitioner, spec: CommandSpec, args: list[bytes]) -> bytes | None:
    """Return a key with the hash tag of all keys that KEYS or SCAN can find; None if there is none."""
    if len(args) == 1:
        return None
    pattern = args[1] if spec.lists is Lists.ALL else keyspace_commands.scan_options(args[2:])[0]
    return keyspace_commands.tag_of(partitioner, pattern)


def why_incomplete(surveyor: Surveyor, key: bytes | None) -> str | None:
    """Return why the keys with the hash tag of `key`, or all, cannot be listed here and now."""
    participant, reach = surveyor.participant, surveyor.router.keyspace.reach
    if key is None and not all([replica_set.is_ready for replica_set in surveyor.table.replica_sets]):
        if reach is None or len({one.primary_name for one in surveyor.table.replica_sets}) > 1:
            return None  # they never can
        reach.failure = STRAYED  # the primary of all keys is the transaction coordinator
        return _SPREAD
    if reach is not None and surveyor.router.executor.replica_set is None:
        reach.failure = LISTS + _ANY_KEY  # without a replica set, no replica would confirm its reply
        return _SPREAD
    partitioner = surveyor.table.ring.partitioner
    stretch = (0, partitioner.ring_size - 1) if key is None else (partitioner.position(key),) * 2
    if participant and (locked := surveyor.locked(*stretch)):
        participant.recalls.recall_some(locked)
    elif (
        key is not None
        or reach is None
        or _are_others_committed(surveyor, surveyor.router.executor.replica_set)
    ):
        return None
    if reach is not None:
        reach.failure = TOO_EARLY
    return _NOT_NOW


def _are_others_committed(surveyor: Surveyor, own: ReplicaSet | None) -> bool:
    """Whether the replica sets beside a script's own have all acknowledged writes here, and none that may be
    rolled back. Its reply waits only for the replicas of its own."""
    if own is not None and own.read_shortfall[Level.DC_QUORUM] and own.write_shortfall[Level.DC_QUORUM]:
        return True  # so it runs at DC_ONE
    others = [one for one in surveyor.table.replica_sets if one is not own and one.has_quorum_frames]
    is_writing = surveyor.quorums.comparing.uncommitted.is_writing
    return all([one.may_list(Level.DC_QUORUM) and not is_writing(one) for one in others])


def list_keys(
    surveyor: Surveyor,
    spec: CommandSpec,
    args: list[bytes],
    database: int,
    resp: int,
    readable: Readable | None,
) -> bytes:
    """Answer one of these commands. The caller has checked the `tagged_key`. Raises CommandError."""
    table = surveyor.table
    partitioner = table.ring.partitioner
    if not surveyor.store.divides:  # a script cannot wait until whole slots have come
        raise CommandError(_ON_SERVER)
    if (key := tagged_key(partitioner, spec, args)) is not None:
        first = last = partitioner.position(key)
    elif all(
        [
            replica_set.is_ready or replica_set is surveyor.router.executor.replica_set
            for replica_set in table.replica_sets
        ]
    ):
        first, last = 0, partitioner.ring_size - 1
    else:
        raise CommandError(_SPREAD)
    surveyor.router.executor.note_list(table.replica_sets if key is None else [])
    if spec.lists is Lists.COUNT:
        return integer(survey.count_keys(surveyor, CountKeys(first, last, Level.DC_ONE, database)))
    if spec.lists is Lists.ONE and readable is None:
        any_key = RandomKey(first, last, Level.DC_ONE, database)
        chosen = survey.random_key(surveyor, any_key, survey.slots_to_list(surveyor, any_key))
        return bulk(chosen[0]) if chosen else NULL[resp]
    if spec.lists is not Lists.PAGE:
        wanted = pattern_argument(args[1]) if spec.lists is Lists.ALL else b"*"
        asked = ListKeys(first, last, Level.DC_ONE, wanted, database)
        keys = only(readable, survey.list_keys(surveyor, asked, survey.slots_to_list(surveyor, asked)))
        if spec.lists is Lists.ALL:
            return bulk_array(keys)
        return bulk(keys[surveyor.router.keyspace.rng.randrange(len(keys))]) if keys else NULL[resp]
    place = keyspace_commands.place_of(args[1])
    pattern, count, kind = keyspace_commands.scan_options(args[2:])
    page = surveyor.scanner(Scan(first, last, Level.DC_ONE, place, count, pattern, kind, database)).page()
    assert page is not None
    return array([bulk(b"%d" % ((page.cursor or 0) >> FINE_BITS)), bulk_array(only(readable, page.keys))])


def list_locked(
    surveyor: Surveyor,
    copies: StoreKeyspace,
    spec: CommandSpec,
    args: list[bytes],
    database: int,
    resp: int,
    readable: Readable | None,
) -> bytes:
    """Like `list_keys`, for a script on the transaction coordinator's `copies`. SCAN has one step."""
    store = surveyor.store
    if not store.divides or surveyor.participant is None:
        raise CommandError(_ON_SERVER)
    if not all([replica_set.is_ready for replica_set in surveyor.table.replica_sets]):
        if (tagged := tagged_key(surveyor.table.ring.partitioner, spec, args)) is not None:
            copies.reach.failure = LISTS + tagged
        raise CommandError(ON_TXN_COORDINATOR)
    if not _are_others_committed(surveyor, surveyor.table.of_key(surveyor.participant.post.commit_log)):
        copies.reach.failure = TOO_EARLY
        raise CommandError(_NOT_NOW)
    pattern = wanted = None
    if spec.lists is Lists.ALL:
        pattern = pattern_argument(args[1])
    elif spec.lists is Lists.PAGE:
        keyspace_commands.place_of(args[1])
        pattern, _, wanted = keyspace_commands.scan_options(args[2:])
    glob = compile_glob(b"*" if pattern is None else pattern)
    shown = None if spec.lists is Lists.COUNT else readable
    matches = glob if shown is None else lambda key: glob(key) and shown(key)
    slots = store.filled(range(SLOTS))
    kinds = {
        name: store.kind_at(slot, name, copies.now_ms)
        for slot in slots
        for name in store.names_in(database, slot)
        if matches(key_of(name))
    }
    # This node's own records of locked keys may be outdated. So the script uses these keys, too.
    for name in surveyor.participant.recalls.locks:
        number, key = split(name)
        if number == database and matches(key):
            copies.call(PROBE, [PROBE.name.encode(), name], copies.resp, None)
            kinds[name] = copies.kind(name)
    names = [name for name, kind in kinds.items() if kind and wanted in (None, kind.encode())]
    if spec.lists is Lists.COUNT:
        return integer(len(names))
    if spec.lists is Lists.ONE:
        return bulk(key_of(sorted(names)[copies.rng.randrange(len(names))])) if names else NULL[resp]
    keys = bulk_array([*map(key_of, names)])
    return keys if spec.lists is Lists.ALL else array([bulk(b"0"), keys])
