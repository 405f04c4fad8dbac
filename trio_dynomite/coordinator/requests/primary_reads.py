"""Give the read level to reads that go the way of writes.

These are transactions that only read, read-only scripts with a user or database, and reads after WATCH. They
run once, on the primary's copy, at the write level. If the read level promises more, the primaries first
compare and repair their copies of the keys. They also do for a read-only script that the transaction
coordinator may run, since its copies have only what has reached this datacenter, and for commands
such as SUNION that it runs.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING

from trio_dynomite.cluster.replication.batch import is_unknown
from trio_dynomite.commands.spec import CommandSpec, Gather
from trio_dynomite.coordinator.requests.internal_commands import VERSIONS, only_reads
from trio_dynomite.coordinator.requests.request import ReplyTo, Request
from trio_dynomite.coordinator.requests.router import ask
from trio_dynomite.model import Level
from trio_dynomite.protocol.replies import error, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router

UNCONFIRMED = error("TIMEOUT not enough replicas answered in time")


def compares_first(
    router: Router, spec: CommandSpec, args: list[bytes], caller: Caller, script: bytes = b""
) -> bool:
    """Whether a client's request is such a read, and the write level is not enough for it.

    `script` is that of `script_of`."""
    if not caller.read_level or caller.lanes is None or isinstance(caller, Request):
        return False
    is_everywhere = reads_everywhere(router, caller.read_level)
    if caller.write_level and not is_everywhere:
        return False
    if is_everywhere and spec.gather is not Gather.NO and router.is_for_txn_coordinator(spec, args, caller):
        return True
    if spec.write:
        return only_reads(spec, args) and bool(spec.keys(args))
    keys = spec.keys(args) if is_everywhere or caller.lanes.is_watching else ()
    may_lock = spec.script is not None and bool(script or len(keys) > 1)
    return bool(keys) and (caller.lanes.is_watching or may_lock)


def submit(
    router: Router,
    spec: CommandSpec,
    args: list[bytes],
    caller: Caller,
    run: Callable[[Request], bytes | None],
) -> None:
    """Compare the keys, then `run` the request. The caller's next requests wait for the reply."""
    request = Request.of(caller, spec, args, caller.stall())

    def compared(failure: bytes | None) -> None:
        if (reply := failure or run(request)) is not None:
            request.waiter.done(reply)

    compare(router, spec.keys(args), caller.read_level, compared)


def compare(router: Router, keys: list[bytes], level: Level, then: Callable[[bytes | None], None]) -> None:
    """Have the primaries compare and repair their copies of some keys. `then` gets an error, or None."""

    def compared(outcome: bytes) -> None:
        then(UNCONFIRMED if is_unknown(outcome) else outcome if is_error(outcome) else None)

    ask(router, VERSIONS, [VERSIONS.name.encode(), *keys], (level, level), ReplyTo(compared))


def reads_everywhere(router: Router, level: Level) -> bool:
    """Whether reads at this level must see the writes of other datacenters."""
    return level is Level.DC_EACH_SAFE_QUORUM and bool(router.table.replica_sets[0].remote)
