"""Split a command by the replica sets of its keys, and join the replies.

Each part has its own level and outcome; together they are not atomic. If a part fails, the whole command
fails with its error, and the other parts stay done (Dynomite §4.2). So at the quorum levels,
`locks/spanning.py` keeps writes whole, and has the parts of a read run by `read_atomically`.
"""

from collections.abc import Iterable
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.cluster.replication.batch import Waiter, is_undone, nothing_done, partly_done
from trio_dynomite.commands.refusals import wrong_arity
from trio_dynomite.commands.repeats import Repeats
from trio_dynomite.commands.spec import CommandSpec, Routing
from trio_dynomite.coordinator.requests import primary_reads
from trio_dynomite.coordinator.requests.double_read import DoubleRead
from trio_dynomite.coordinator.requests.internal_commands import may_change
from trio_dynomite.coordinator.requests.lanes import NO_LANES
from trio_dynomite.coordinator.requests.request import NOBODY, Request
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.errors import CommandError
from trio_dynomite.model import Level
from trio_dynomite.protocol.arrays import elements
from trio_dynomite.protocol.replies import OK, array, error, integer, is_error

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.request import Caller
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

_KEYS_A_READ = 500
"""The native core runs a command of so many keys, which makes up for running it twice."""
_REPEATS_SENT = 16
"""A read may name so many keys again, and still sends them, so that each counts in `keyspace_hits`."""


@define(eq=False)
class Part(Request):
    """The part of a command that one replica set serves: that command's caller, and who gets its reply."""

    whole: Scatter = field(kw_only=True)
    keys_at: list[int] = field(factory=list)
    """The places of its keys in the whole command, from 0."""
    reply: bytes | None = b""
    """None: nothing was done, because the keys have another primary now."""
    reading: ReplicaSet | None = None

    def wait(self, reading: ReplicaSet | None = None) -> Part:
        """Return who gets the reply."""
        self.reading = reading
        self.whole.caller.note(reading, 1)
        return self

    def block(self) -> Part:
        """Like `wait`. The caller's next write must not overtake a read that is held."""
        return self.wait(None if self.spec.write else self.replica_set)

    def done(self, reply: bytes | None) -> None:
        """Take the reply."""
        self.reply = reply
        self.whole.caller.note(self.reading, -1)
        postponed = None if self.lanes is None else self.lanes.postponed
        if reply and postponed is not None and self.whole.waiter is not None:
            postponed.hold(self.whole.waiter, len(reply))  # it may wait long for the other parts
        self.whole.part_done()


@define(eq=False)
class Scatter:
    """A command that runs in parts."""

    spec: CommandSpec
    args: list[bytes]
    caller: Caller
    reply_max: int
    parts: list[Part] = field(factory=list)
    missing: int = 0
    waiter: Waiter | None = None
    """None while the parts are being sent."""

    def part_done(self) -> None:
        """Count a reply, and answer after the last one."""
        self.missing -= 1
        if not self.missing and self.waiter is not None:
            self.waiter.done(self.joined())  # type: ignore[arg-type]  # None: to another node

    def joined(self) -> bytes | None:
        """Join the replies, once. None: nothing was done, so the command may go elsewhere."""
        parts, self.parts = self.parts, []  # they point back here, and would keep their replies
        replies = [part.reply for part in parts if part.reply is not None]
        if len(replies) < len(parts):
            if not self.spec.write or not replies:
                return None
            replies.append(nothing_done("the ring has changed meanwhile"))
        return _joined(self.spec, self.args, [part.keys_at for part in parts], replies, self.reply_max)


def _joined(
    spec: CommandSpec, args: list[bytes], places: Iterable[list[int]], replies: list[bytes], reply_max: int
) -> bytes:
    """Join the replies of all parts. `places` has the `keys_at` of each."""
    if (failure := failure_of(replies, may_change(spec))) is not None:
        return failure
    if spec.routing is Routing.SUM:
        return integer(sum([int(reply[1:-2]) for reply in replies]))
    if spec.routing is Routing.SCATTER:
        return OK
    keys, found = spec.keys(args), dict[bytes, bytes]()
    for keys_at, reply in zip(places, replies, strict=True):
        found.update(zip([keys[at] for at in keys_at], elements(reply), strict=True))
    try:
        return array(Repeats(reply_max).values(keys, found.__getitem__))
    except CommandError as refusal:
        return error(str(refusal))


def failure_of(replies: list[bytes], is_write: bool) -> bytes | None:
    """Return the error of a command whose parts have these replies; None if no part has failed."""
    failures = [reply for reply in replies if is_error(reply)]
    if not failures:
        return None
    is_sure = not is_write or len(failures) == len(replies)
    return next(
        (failure for failure in failures if not is_undone(failure)),
        failures[0] if is_sure else partly_done(failures[0]),
    )


def submit(router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> bytes | None:
    """Split a command by the replica sets of its keys. With one replica set, it stays whole."""
    if (len(args) - spec.first) % spec.step:
        # Before it is split: the whole pairs of an MSET must not be written when one lacks its value.
        return error(wrong_arity(spec.name))
    if primary_reads.compares_first(router, spec, args, caller):
        primary_reads.submit(router, spec, args, caller, lambda request: submit(router, spec, args, request))
        return None
    groups = _group(router, spec, args)
    if len(groups) == 1:
        return router.submit_to(next(iter(groups)), spec, args, caller)
    if caller.request_id is not None:
        return UNDONE  # the ring has changed
    if spec.write and (reason := shortfall_of(groups, caller.write_level)) is not None:
        return nothing_done(reason)
    scatter = Scatter(spec, args, caller, router.keyspace.reply_max, missing=len(groups))
    for replica_set, keys_at in groups.items():
        some = _part_args(spec, args, keys_at)
        part = Part.of(caller, spec, some, NOBODY, replica_set=replica_set, whole=scatter, keys_at=keys_at)
        part.order = caller.order if isinstance(caller, Request) else 0
        scatter.parts.append(part)
        reply = router.submit_to(replica_set, spec, some, part)
        if reply is not None:
            part.done(reply)
    if not scatter.missing and (joined := scatter.joined()) is not None:
        return joined
    scatter.waiter = caller.wait()
    if not scatter.missing:
        scatter.waiter.done(None)  # type: ignore[arg-type]  # it is another node
    return None


def read_atomically(router: Router, spec: CommandSpec, args: list[bytes], caller: Caller) -> None:
    """Split a quorum read, and have all parts show one moment."""
    parts = [
        (replica_set, keys_at[at : at + _KEYS_A_READ])
        for replica_set, keys_at in _group(router, spec, args).items()
        for at in range(0, len(keys_at), _KEYS_A_READ)
    ]
    reads = [(replica_set, _part_args(spec, args, keys_at)) for replica_set, keys_at in parts]
    waiter = caller.stall()

    def answer(replies: list[bytes]) -> None:
        places = [keys_at for _, keys_at in parts]
        waiter.done(_joined(spec, args, places, replies, router.keyspace.reply_max))

    lanes = NO_LANES if caller.lanes is None else caller.lanes
    DoubleRead(router, reads, caller.read_level, caller.resp, answer, lanes).start()


def shortfall_of(replica_sets: Iterable[ReplicaSet], level: Level) -> str | None:
    """Return why a write cannot reach its level on one of these replica sets; None if it can on all."""
    return next(
        (short for one in replica_sets if (short := one.write_shortfall[level]) and not one.may_recover), None
    )


def _group(router: Router, spec: CommandSpec, args: list[bytes]) -> dict[ReplicaSet, list[int]]:
    """Return the places of the keys of each replica set. With many repeats, a value is read only once."""
    groups: dict[ReplicaSet, list[int]] = {}
    of_key, keys = router.table.of_key, spec.keys(args)
    places: Iterable[tuple[bytes, int]] = zip(keys, range(len(keys)), strict=True)
    if spec.routing is Routing.GATHER and len(keys) - len(set(keys)) > _REPEATS_SENT:
        places = dict(places).items()
    for key, at in places:
        groups.setdefault(of_key(key), []).append(at)
    return groups


def _part_args(spec: CommandSpec, args: list[bytes], keys_at: list[int]) -> list[bytes]:
    """Return the name, the keys at these places (MSET: with their values), and what follows the last key."""
    part = [args[0]]
    for at in keys_at:
        start = spec.first + at * spec.step
        part += args[start : start + spec.step]
    return part if spec.last == -1 else part + args[spec.last + 1 :]
