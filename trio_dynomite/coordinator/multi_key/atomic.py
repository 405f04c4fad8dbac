"""Commands on several keys, or on none, that run without interruption at one primary.

Keys of one slot always have the same primary. If all keys of a command have one replica set, it runs there,
as on a single server. Otherwise it is one for the transaction coordinator (`locks/spanning.py`). Where that
is not used, a command that only reads the other keys runs on copies of them (`gather.py`), and any other is
refused. Also here: WATCH and transactions.
"""

from contextlib import suppress
from typing import TYPE_CHECKING

from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.spec import Gather as How
from trio_dynomite.coordinator.multi_key import scatter
from trio_dynomite.coordinator.multi_key.gather import Gather
from trio_dynomite.coordinator.requests.internal_commands import (
    BLOCKED_BY_LOCK,
    CROSS_SLOT,
    LISTS,
    STRAYED,
    TRANSACTION,
    TRY,
    TRY_READING,
    VERSIONS,
    Reach,
    leads_to_lock,
    pack_transaction,
    queued_script_of,
)
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.data.databases import key_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import array, error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

ANY_KEYS = b"*"
"""In place of a script: the request is known to use keys of other slots."""
_NOT_LOCAL = "ERR Attempted to access a non local key in a cluster node"


def submit(router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
    """Route a command with several keys, or with keys in places of their own."""
    replica_sets = replica_sets_of(router, spec.keys(args))
    if len(replica_sets) > 1 or reads_more_keys(router, spec, args):
        if spec is TRY or spec is TRY_READING:
            return STRAYED  # the ring has changed
        if spec.gather is How.NO:
            return CROSS_SLOT
        return Gather.start(router, spec, args, caller) if caller.request_id is None else UNDONE
    if not replica_sets:  # it has no keys, and may use none
        return router.executor.execute(spec, args, caller.resp)
    return router.submit_to(replica_sets[0], spec, args, caller)


def reads_more_keys(router: Router, spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether the command may read further keys, not yet known, that may have other primaries."""
    return spec.patterns is not None and _straying_option(router, spec, args, is_strict=True) is not None


def _straying_option(
    router: Router, spec: CommandSpec, args: list[bytes], *, is_strict: bool
) -> bytes | None:
    """Return the first option whose pattern may lead to another primary, as it lacks the key's hash tag.

    `is_strict`: only a tag before the star counts, since an element can bring its own."""
    if spec.patterns is None or len(router.table.replica_sets) == 1:
        return None
    position_of = router.table.ring.partitioner.position
    for word, pattern in spec.patterns(args):
        before, _, after = pattern.partition(b"*")
        names = [before + element + (b"" if is_strict else after) for element in (b"0", b"1")]
        if any([position_of(name) != position_of(args[1]) for name in names]):
            return word
    return None


def replica_sets_of(router: Router, keys: list[bytes]) -> list[ReplicaSet]:
    """Return the replica sets of some keys, each once, in order. Without keys: the only replica set, if there
    is just one."""
    if not keys:
        return router.table.replica_sets if len(router.table.replica_sets) == 1 else []
    return router.table.of_keys(keys)


def may_touch(router: Router, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Return why a script that runs here may not call this command; None if it may."""
    keys, reach = spec.keys(args), router.keyspace.reach
    if reach is None:
        is_local = all([router.table.of_key(key) is router.executor.replica_set for key in keys])
    else:
        keys = [key for key in keys if key not in reach.keys]
        is_local = not keys or _are_beside(router, reach, keys)
    failure = STRAYED
    refusal = (
        (_why_patterns_are_refused(router, spec, args) or router.keyspace.store.why_unreadable(keys))
        if is_local
        else _NOT_LOCAL
    )
    if refusal is None and spec.lookups and router.backend.holds_any:
        refusal = _why_lookups_are_not_here(router, spec, args)
    if refusal is None and (
        (keys and not router.are_free(keys)) or leads_to_lock(router.keyspace, spec, args)
    ):
        refusal, failure = _NOT_LOCAL, BLOCKED_BY_LOCK
    if refusal is not None and reach is not None:
        # It may go on to list the keys of that tag, which the transaction coordinator cannot.
        has_found_tag = not is_local and not reach.keys and b"{" in key_of(keys[0])
        reach.failure = LISTS + keys[0] if has_found_tag else failure
    elif refusal is None:
        router.executor.note_found(keys)
    return refusal


def _are_beside(router: Router, reach: Reach, keys: list[bytes]) -> bool:
    """Whether undeclared keys are here in any ring. Keys that are here by chance do not count: a script that
    strays must do so from its first run, before it is pipelined."""
    position_of = router.table.ring.partitioner.position
    if reach.positions is None:
        reach.positions = set(map(position_of, reach.keys))
    return len(router.table.replica_sets) == 1 or reach.positions.issuperset(map(position_of, keys))


def _why_lookups_are_not_here(router: Router, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Return the error for what SORT's patterns cannot read. GET reads only for the elements within LIMIT."""
    with suppress(CommandError):  # which the command will say, too
        for lookup in spec.lookups:
            keys, _ = lookup(router.keyspace, args)
            if (refusal := router.keyspace.store.why_unreadable(keys)) is not None:
                return refusal
    return None


def _why_patterns_are_refused(router: Router, spec: CommandSpec, args: list[bytes]) -> str | None:
    """Return why SORT's patterns cannot be used in a script or transaction, whose keys must have one
    primary."""
    if not reads_more_keys(router, spec, args):
        return None
    # Without a transaction coordinator, a tag behind the star is accepted.
    if (word := _straying_option(router, spec, args, is_strict=router.may_lock)) is None:
        return None
    return (
        f"ERR {word.decode()} option of SORT denied in cluster mode when keys formed by the pattern"
        " may be in different slots."
    )


def versions(router: Router, keys: list[bytes], caller: Caller) -> bytes | None:
    """Return the version of each key as an array of integers.

    Until its transaction, the caller reads from primaries, since another copy may be older than the version.
    """
    if caller.lanes is not None:
        caller.lanes.watch(replica_sets_of(router, keys))
    return scatter.submit(router, VERSIONS, [VERSIONS.name.encode(), *keys], caller)


def submit_transaction(
    router: Router,
    commands: list[tuple[CommandSpec | None, list[bytes] | bytes]],
    watched: list[tuple[bytes, int]],
    caller: Caller,
) -> bytes | None:
    """Run commands without interruption on the primary of all their keys, if no watched key has changed.

    An entry without a spec is a reply that is known already."""
    if caller.lanes is not None:
        caller.lanes.is_watching = False
    keys = [key for key, _ in watched]
    requests: list[list[bytes] | bytes] = []
    scripts: dict[bytes, None] = {}
    for spec, args in commands:
        refusal = None
        if spec is not None and isinstance(args, list):
            if spec.has_one_key:  # so it is no script, and has no patterns
                keys.append(args[spec.first])
                requests.append(args)
                continue
            keys += spec.keys(args)
            scripts[queued_script_of(router.keyspace, spec, args)] = None
            refusal = _why_patterns_are_refused(router, spec, args)
            if refusal is not None and router.may_lock:
                refusal, scripts[ANY_KEYS] = None, None
        requests.append(args if refusal is None else error(refusal))
    packed = pack_transaction(watched, requests)
    request = [TRANSACTION.name.encode(), packed, *dict.fromkeys(keys)]
    if not keys and all(spec is None for spec, _ in commands):
        return array([args for _, args in commands if isinstance(args, bytes)])
    script = ANY_KEYS if ANY_KEYS in scripts else b"".join(scripts)
    return router.submit_joint(TRANSACTION, request, caller, script)
