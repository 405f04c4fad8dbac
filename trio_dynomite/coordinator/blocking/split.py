"""Split a blocking command by the replica sets of its keys, and join the replies of streams."""

from collections.abc import Callable
from functools import partial
from itertools import groupby
from typing import TYPE_CHECKING

from trio_dynomite.cluster.replication.batch import is_undone, is_unknown
from trio_dynomite.commands.streams.read_options import parse
from trio_dynomite.commands.streams.reads import after_in_group, no_group_to_read
from trio_dynomite.coordinator.requests.internal_commands import AS
from trio_dynomite.coordinator.requests.request import ReplyTo
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.data.databases import key_of
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import NULL_ARRAY, array, bulk, error, is_error, mapping

if TYPE_CHECKING:
    from trio_dynomite.commands.spec import CommandSpec
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
    from trio_dynomite.model import Level


def split(router: Router, spec: CommandSpec, args: list[bytes]) -> list[tuple[ReplicaSet, list[bytes]]]:
    """Return the parts of a command, each with its replica set, in the order in which they must be tried."""
    keys, of_key = spec.keys(args), router.table.of_key
    runs = [(replica_set, list(run)) for replica_set, run in groupby(keys, of_key)]
    if len(runs) == 1 or spec.waits_to_move:
        return [(replica_set, args) for replica_set, _ in runs]
    if spec.waits_for != "stream":
        return [(replica_set, pop_from(spec, args, run)) for replica_set, run in runs]
    streams: dict[ReplicaSet, dict[int, bytes]] = {}
    for at, key in enumerate(keys):
        streams.setdefault(of_key(key), {})[at] = key
    options, ids = args[: -2 * len(keys)], args[-len(keys) :]
    return [
        (replica_set, [*options, *own.values(), *[ids[at] for at in own]])
        for replica_set, own in streams.items()
    ]


def pop_from(spec: CommandSpec, args: list[bytes], keys: list[bytes]) -> list[bytes]:
    """Return a blocking pop with other keys."""
    if spec.keys_of is None:
        return [args[0], *keys, args[-1]]
    # The timeout and the number of keys come first.
    return [*args[:2], b"%d" % len(keys), *keys, *args[3 + int(args[2]) :]]


def joined(keys: list[bytes], replies: list[bytes], resp: int) -> bytes | None:
    """Join the replies of the parts of XREAD or XREADGROUP in the order of the keys. None: all are null."""
    found: list[tuple[bytes, bytes]] = []
    for reply in replies:
        if reply != NULL_ARRAY[resp]:
            flat = elements(reply) if resp == 3 else [x for pair in elements(reply) for x in elements(pair)]
            found += zip(flat[::2], flat[1::2], strict=True)
    if not found:
        return None
    places: dict[bytes, list[int]] = {}
    for at, key in reversed(list(enumerate(keys))):
        places.setdefault(bulk(key_of(key)), []).append(at)
    found.sort(key=lambda pair: places[pair[0]].pop())
    return mapping(found, 3) if resp == 3 else array([array(list(pair)) for pair in found])


def check_groups(
    router: Router, args: list[bytes], levels: tuple[Level, Level], then: Callable[[bytes | None], None]
) -> None:
    """Call `then` with the error of XREADGROUP for any of its streams, or with None.

    One part must not deliver entries if a later one fails. Primaries are asked, since a group may be new."""
    reading = parse(args)
    group = reading.group or b""
    refusals: dict[int, bytes | None] = {}

    def answered(at: int, reply: bytes) -> None:
        refusals[at] = _refusal(group, reading.keys[at], reading.ids[at], reply)
        if len(refusals) == len(reading.keys):
            then(next((refusal for _, refusal in sorted(refusals.items()) if refusal), None))

    for at, key in enumerate(reading.keys):
        request = [AS.name.encode(), b"", b"XPENDING", key, group, b"-", b"+", b"0"]
        ask(router, AS, request, levels, ReplyTo(partial(answered, at)))


def _refusal(group: bytes, key: bytes, after: bytes, reply: bytes) -> bytes | None:
    """Return the error of XREADGROUP for one stream, given the reply to XPENDING."""
    if is_undone(reply) or is_unknown(reply):
        return None  # it has no primary or is locked: its own attempts wait for that
    if is_error(reply):
        return error(str(no_group_to_read(key, group))) if reply.startswith(b"-NOGROUP") else reply
    try:
        after_in_group(after)
    except CommandError as refusal:
        return error(str(refusal))
    return None
