"""Commands between nodes. Clients cannot call them; they are routed and served like any other.

They carry the version of a key (WATCH), whole records (commands on keys with different primaries),
transactions, and requests for the transaction coordinator (`locks/`).
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from copy import copy
from types import MappingProxyType
from typing import Any

import msgspec
from attrs import define, field

from trio_dynomite.commands.databases import MOVE
from trio_dynomite.commands.keys.sort_options import sort_keys
from trio_dynomite.commands.keyspace import BLOCKED
from trio_dynomite.commands.memcached.specs import MEMCACHED_SPECS
from trio_dynomite.commands.numeric import parse_int64
from trio_dynomite.commands.scripting.declared import uses_declared_keys_only
from trio_dynomite.commands.spec import CommandSpec, Lua, Routing
from trio_dynomite.commands.table import TABLE, find, lookup
from trio_dynomite.coordinator.requests.queued import Queued
from trio_dynomite.coordinator.requests.versions import has_changed, version
from trio_dynomite.data.databases import name_of
from trio_dynomite.data.effect import pack_record
from trio_dynomite.data.excerpts import Extent
from trio_dynomite.data.uses import Use
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import NULL, NULL_ARRAY, OK, ONE, ZERO, array, bulk, error, integer
from trio_dynomite.storage.undo import Undo
from trio_dynomite.topology.partitioner import SLOT_COUNT

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder().decode

STRAYED, BLOCKED_BY_LOCK, TOO_EARLY = b"!strayed\r\n", b"!lent\r\n", b"!early\r\n"
"""Replies to TRY, which no script can give: it has used a key of another slot, has used a locked one, or has
listed keys that are locked or not committed."""
BEHIND = b"!behind\r\n"
"""The reply to TRY or SPAN if the attempt that it follows has not succeeded on this node."""
LISTS = b"!lists "
"""Begins the reply to TRY for a script without declared keys that uses a hash tag, and to SPAN for a
script that lists one. Nothing was written. A key with the tag follows."""
ON_TXN_COORDINATOR = (
    "ERR a script that borrows keys can list keys only if one node is primary for all keys: use only keys"
    " with the pattern's hash tag (with four racks or more, in EVAL_RO), or call KEYS or SCAN outside"
)
CROSS_SLOT = error("CROSSSLOT Keys in request don't hash to the same slot")
KEYS_MAX = 100_000
"""The most keys that one request may lock."""
_PASSED_MAX = 10_000
_SLOTS_A_KEY = 16
"""A request with fewer keys takes single locks, which can serve the next transaction, too."""


def is_large(keys: int) -> bool:
    """Whether a request on so many keys is worth the locks of `locks/groups.py`."""
    return keys * _SLOTS_A_KEY > SLOT_COUNT


@define(eq=False)
class Reach:
    """The declared keys of a request that is tried at their primary."""

    keys: set[bytes]
    positions: set[int] | None = None
    """Their places on the ring, once these are needed."""
    failure: bytes = b""
    """Its reply, once a script has used a key that it cannot have here."""
    errors: list[Callable[[], None]] = field(factory=list)
    """Each counts one of its commands that has failed."""

    def count_errors(self) -> None:
        """Count the failed commands, once this run is known to be the last."""
        for count in self.errors:
            count()


def _versions(ks: Any, args: list[bytes]) -> bytes:
    return array([integer(version(ks, key)) for key in args[1:]])


def _kinds(ks: Any, args: list[bytes]) -> bytes:
    return bulk(_encode([ks.kind(key) for key in args[1:]]))


def _records(ks: Any, args: list[bytes]) -> bytes:
    store = ks.store
    return bulk(_encode([pack_record(store.get(store.slot_of(key), key)) for key in args[1:]]))


def _probe(ks: Any, args: list[bytes]) -> bytes:
    return OK


def _with_digest(ks: Any, args: list[bytes]) -> bytes:
    digest = ks.store.digests_of([_keys_within(args)])[0]
    return integer(digest) + Queued(ks, [args[2:]], _spec_of, _run).read()


def without_digest(reply: bytes) -> bytes:
    """Return the read's own part of a reply to WITH_DIGEST."""
    return reply.split(b"\r\n", 2)[2]


def _as_user(ks: Any, args: list[bytes]) -> bytes:
    """Run a command of a user with limited rights, so that its script has the same limits."""
    return _run(ks, args[2:], user=args[1])


def _in_database(ks: Any, args: list[bytes]) -> bytes:
    """Run a command in a numbered database, so that its script starts there."""
    with ks.scripts.calls.within(int(args[1])):
        return _run(ks, args[2:])


def _keys_within(args: list[bytes]) -> list[bytes]:
    spec = _spec_of(args[2:])
    return [] if spec is None else spec.keys(args[2:])


def _names_within(args: list[bytes]) -> list[bytes]:
    database = parse_int64(args[1]) or 0
    return [name_of(database, key) for key in _keys_within(args)]


def inner_of(args: list[bytes]) -> tuple[CommandSpec, list[bytes]]:
    """Return the request after the first word."""
    return INTERNAL.get(args[1]) or lookup(args[1:]), args[1:]


def script_of(ks: Any, spec: CommandSpec, args: list[bytes]) -> bytes:
    """Return what identifies the script that a request runs, if that may use undeclared keys."""
    while spec is AS or spec is IN:
        spec, args = inner_of(args[1:])
    if spec.script is None:
        return b""
    if spec.script is not Lua.FUNCTION:
        source = ks.scripts.scripts.source(args[1]) if spec.script is Lua.SHA else args[1]
        if source is not None and uses_declared_keys_only(source):
            return b""
    return b" " + args[1]


def is_script(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a request is one script, also in wrappers."""
    while spec is AS or spec is IN or spec is TRY or spec is TRY_READING or spec is NEAR:
        inner = _spec_of(args[2:])
        if inner is None:
            return False
        spec, args = inner, args[2:]
    return spec.script is not None


def queued_script_of(ks: Any, spec: CommandSpec, args: list[bytes]) -> bytes:
    """Like `script_of`, within a transaction. There, SORT finds further keys as a script does."""
    return b" sort" if spec.patterns and spec.patterns(args) else script_of(ks, spec, args)


def leads_to_lock(ks: Any, spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a command would read a locked key through a pattern."""
    locks = ks.store.hidden.locks
    return spec.more_keys is not None and bool(locks) and not locks.keys().isdisjoint(spec.all_keys(ks, args))


def scripts_of(ks: Any, spec: CommandSpec, args: list[bytes]) -> bytes:
    """Like `script_of`, also for a packed transaction."""
    if spec is not TRANSACTION:
        return script_of(ks, spec, args)
    _, commands = contents_of(spec, args)
    return b"".join({queued_script_of(ks, one, entry): None for one, entry in commands if one is not None})


def _try(ks: Any, args: list[bytes]) -> bytes:
    """Run a request with scripts, or nothing of it."""
    name, _, earlier = args[1].partition(b" ")
    if earlier and earlier not in ks.passed:
        return BEHIND
    ks.reach = reach = Reach(set(_keys_within(args)))
    last, undo = ks.clock.last, Undo(ks) if INTERNAL.get(args[2]) is TRANSACTION else None
    try:
        if undo is not None:  # a single script has its own
            undo.keep(reach.keys)
        reply = _run(ks, args[2:])
    finally:
        ks.reach = None
        if undo is not None:
            (undo.roll_back if reach.failure else undo.commit)()
    if reach.failure:
        ks.clock.last = last  # else the client's node would wait for effects with these timestamps
        return reach.failure
    if reply:  # else it waits for the disk, and runs again
        reach.count_errors()
        note_passed(ks, name)
    return reply


def note_passed(ks: Any, attempt: bytes) -> None:
    """Let the attempt that follows this one run here."""
    if len(ks.passed) >= _PASSED_MAX:
        ks.passed.clear()
    ks.passed.add(attempt)


def for_primary(spec: CommandSpec, args: list[bytes]) -> tuple[CommandSpec, list[bytes]]:
    """Return a read as a request that only its primary serves."""
    if _stores_nothing(spec, args):
        return TABLE[b"SORT"], [b"SORT", *args[1:]]  # in a wrapper, nothing would fetch its patterns' keys
    if spec.is_module:  # the server runs it, so no wrapper can
        as_write = copy(spec)
        as_write.write = True
        return as_write, args
    return AS, [AS.name.encode(), b"", *args]


def _stores_nothing(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a request is a SORT with patterns and without STORE, which may stand for a SORT_RO."""
    return spec.patterns is not None and bool(spec.patterns(args)) and len(sort_keys(args)) == 1


def near(key: bytes, args: list[bytes]) -> list[bytes]:
    """Return a request without keys as one that has declared `key`."""
    return [*args, key] if INTERNAL.get(args[0]) is TRANSACTION else [NEAR.name.encode(), key, *args]


def _await(ks: Any, args: list[bytes]) -> bytes:
    return OK if ks.kind(args[1]) == "list" else BLOCKED


def _drop(ks: Any, args: list[bytes]) -> bytes:
    for key in args[1:]:
        ks.delete(key)
    return OK


def _evict(ks: Any, args: list[bytes]) -> bytes:
    key = args[1]
    if ks.kind(key) is None or (args[2] == VOLATILE and not ks.expires_ms(key)):
        return ZERO
    ks.delete(key)
    if ks.wants_events:
        ks.event("evicted", key)
    return ONE


def pack_transaction(watched: list[tuple[bytes, int]], commands: list[bytes | list[bytes]]) -> bytes:
    """Pack a transaction: the watched keys, then commands, or the replies that are known already."""
    return _encode([watched, commands])


def contents_of(
    spec: CommandSpec, args: list[bytes]
) -> tuple[bool, list[tuple[CommandSpec | None, list[bytes]]]]:
    """Return whether a request has watched keys, and its commands: those of a transaction, or itself."""
    if spec is not TRANSACTION:
        return False, [(spec, args)]
    watched, entries = _decode(args[1])
    commands = [entry for entry in entries if isinstance(entry, list)]
    return bool(watched), [(_spec_of(entry), entry) for entry in commands]


def _transaction(ks: Any, args: list[bytes]) -> bytes:
    """Run all commands without interruption, unless a watched key has changed."""
    watched, commands = _decode(args[1])
    if any(has_changed(ks, key, seen) for key, seen in watched):
        return NULL_ARRAY[ks.resp]
    queued = Queued(ks, commands, _spec_of, _run)
    return queued.write() if any(map(_may_write, commands)) else queued.read()


def _spec_of(args: list[bytes]) -> CommandSpec | None:
    return INTERNAL.get(args[0]) or find(args)


def _may_write(entry: bytes | list[bytes]) -> bool:
    return isinstance(entry, list) and (spec := _spec_of(entry)) is not None and not only_reads(spec, entry)


def uses_of(requests: Iterable[list[bytes]], database: int = 0) -> Iterator[tuple[bytes, Use]]:
    """Iterate over the elements that requests in a database read, also in transactions and wrappers."""
    for args in requests:
        spec = TABLE.get(args[0]) or INTERNAL.get(args[0]) or find(args)
        if spec is TRANSACTION:
            yield from uses_of([entry for entry in _decode(args[1])[1] if isinstance(entry, list)])
        elif spec is IN:
            yield from uses_of([args[2:]], parse_int64(args[1]) or 0)
        elif spec is TRY or spec is TRY_READING or spec is AS or spec is NEAR:
            yield from uses_of([args[2:]], database)
        elif spec is not None and spec.uses is not None and spec.takes(len(args)):
            with suppress(CommandError):  # which the command will say, too
                yield from [
                    (name_of(database, key) if database else key, use) for key, use in spec.uses(args)
                ]


def needs_memory(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a full node refuses this request."""
    if spec is TRANSACTION:
        return may_grow(args)
    return "denyoom" in spec.flags and not _stores_nothing(spec, args)


def may_grow(args: list[bytes]) -> bool:
    """Whether this packed transaction has a command that may need more memory."""
    _, commands = contents_of(TRANSACTION, args)
    return any("denyoom" in spec.flags for spec, _ in commands if spec is not None)


def _run(ks: Any, args: list[bytes], user: bytes | None = None) -> bytes:
    spec = _spec_of(args)
    if spec is None or spec.handler is None:
        return error("ERR this command cannot run in a transaction here")
    if ks.reach is not None and leads_to_lock(ks, spec, args):
        ks.reach.failure = BLOCKED_BY_LOCK
        return BLOCKED_BY_LOCK
    reply: bytes = ks.call(spec, args, ks.resp, user, is_request=True)
    return reply


def _spec(name: str, flags: str, handler: Any, **more: Any) -> CommandSpec:
    return CommandSpec(
        name=name,
        arity=-2,
        flags=frozenset(flags.split()),
        handler=handler,
        **more,
    )


VERSIONS = _spec("\0versions", "write", _versions, first=1, last=-1, routing=Routing.GATHER)
"""The version of each key, from its primary."""
KINDS = _spec("\0kinds", "write", _kinds, first=1, last=-1)
"""The type of each key, within a transaction that writes them. It counts no hits or misses."""
RECORDS = _spec("\0records", "readonly", _records, first=1, last=-1)
"""The whole records of some keys."""
OWNED = _spec("\0owned", "write", _records, first=1, last=-1)
"""Like RECORDS, from the keys' primary."""
PROBE = _spec("\0probe", "readonly", _probe, first=1, last=-1)
"""Does nothing. At a quorum level, its reply means that this node's copy of the keys is current."""
WITH_DIGEST = _spec("\0with_digest", "readonly", _with_digest, keys_of=_keys_within)
"""Arguments: the locks at which it gets BLOCKED_BY_LOCK instead of waiting, then a read. Replies with the
digest of its records, and then an array with the read's own reply."""
NO_LOCK, ANY_LOCK, LARGE_WRITE = b"", b"any", b"large"
DIGEST = _spec("\0digest", "readonly", lambda ks, args: NULL[ks.resp])
"""Ends a group of reads. If the native core runs all in one step, it replies with their records' digest."""
TRANSACTION = _spec("\0transaction", "write", _transaction, keys_of=lambda args: args[2:])
"""Arguments: the packed transaction, then all of its keys."""
AS = _spec("\0as", "write", _as_user, keys_of=_keys_within)
"""Arguments: the name of a user, then the command that runs a script."""
IN = _spec("\0in", "write", _in_database, keys_of=_names_within)
"""Arguments: the number of a database, then the command that runs a script, with its original keys."""
DROP = _spec("\0drop", "write", _drop, first=1, last=-1)
"""Delete keys without events, because their whole database is deleted."""
EVICT = _spec("\0evict", "write", _evict, first=1, last=1)
"""Arguments: a key that a replica has no room for, and whether it must have an expiry time."""
VOLATILE, ANY_KEY = b"volatile", b"any"
COMPARE = _spec("\0compare", "readonly", _probe, first=1, last=-1, routing=Routing.SCATTER)
"""Like PROBE, for keys of any replica sets."""
SPAN = _spec("\0span", "write", None)
"""Arguments: names of attempts as for TRY, followed by the id of the client's node and the client's deadline;
then a request for the transaction coordinator."""
TRY = _spec("\0try", "write", _try, keys_of=_keys_within)
TRY_READING = _spec("\0try_ro", "readonly", _try, keys_of=_keys_within)
"""Arguments: the name of this attempt, and after a space that of one which it follows; then a request with
scripts, which the transaction coordinator runs if they stray from its declared keys."""
NEAR = _spec("\0near", "write", lambda ks, args: _run(ks, args[2:]), first=1, last=1)
"""Arguments: a key, then a request without keys that must run at its primary."""
AWAIT = _spec("\0await", "write", _await, first=1, last=1)
"""Blocks until its key is a list."""

_SPECS = (VERSIONS, RECORDS, OWNED, PROBE, TRANSACTION, AS, IN, DROP, COMPARE, SPAN, TRY, TRY_READING, AWAIT)
_MORE = (KINDS, NEAR, WITH_DIGEST, DIGEST, MOVE, EVICT, *MEMCACHED_SPECS)
INTERNAL: Mapping[bytes, CommandSpec] = MappingProxyType(
    {spec.name.encode(): spec for spec in (*_SPECS, *_MORE)}
)


def may_change(spec: CommandSpec) -> bool:
    """Whether a request may change keys. Some reads count as writes only so that the primary serves them."""
    return spec.write and spec is not VERSIONS and spec is not OWNED


def only_reads(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a request is a read, or a wrapper or a transaction with nothing but reads."""
    while spec is AS or spec is IN:
        spec, args = inner_of(args[1:])
    if spec.is_module:  # `for_primary` may have made it a write
        return not (find(args) or spec).write
    if spec is not TRANSACTION:
        return not spec.write or _stores_nothing(spec, args)
    _, commands = contents_of(spec, args)
    return all(one is None or only_reads(one, entry) for one, entry in commands)


def reads_only_records(spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a command or transaction needs nothing but the records of its keys, and changes none."""
    is_watching, commands = contents_of(spec, args)
    for one, entry in commands:
        if one is None or one.write or one.script or one.patterns or one.tells_usage or not one.keys(entry):
            return False
    return not is_watching


def extents_of(spec: CommandSpec, args: list[bytes]) -> dict[bytes, Extent]:
    """Return how much a request needs of each key; nothing if it needs the whole values.

    WATCH does, because it compares their versions."""
    is_watching, commands = contents_of(spec, args)
    extents: dict[bytes, Extent] = {}
    for one, entry in commands:
        if is_watching or one is None or one.extents is None:
            return {}
        keys = one.keys(entry)
        try:
            for key, extent in zip(keys, one.extents(entry, keys), strict=True):
                extents[key] = extents[key].plus(extent) if key in extents else extent
        except CommandError:  # which the command will say, too
            return {}
    return extents


def unpack(reply: bytes) -> Any:
    """Decode the MessagePack value in a bulk string."""
    return _decode(reply[reply.index(b"\n") + 1 : -2])
