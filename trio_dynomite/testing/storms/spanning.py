"""Storms for transactions on keys of several primaries: those of `transacting.py` without hash tags."""

import json
from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.config.settings import Settings
from trio_dynomite.data.databases import commit_log_of
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.replies import Request, Result, result_of
from trio_dynomite.testing.storms.growing import GrowingStorm
from trio_dynomite.testing.storms.shared import Shared
from trio_dynomite.testing.storms.transacting import (
    Alike,
    Appends,
    Bank,
    Group,
    Stages,
    Texts,
    TransactingStorm,
)
from trio_dynomite.testing.storms.type_targets import PADDING
from trio_dynomite.testing.storms.workload import Workload

_MOVE = b"""
local job = redis.call('LPOP', KEYS[1])
if job then
  redis.call('HINCRBY', 'job:' .. job, 'moves', 1)
  redis.call('RPUSH', ARGV[1], job)
end"""


@define(eq=False)
class Dispatched(Stages):
    """Jobs that are also moved by blocked clients, and by scripts that do not declare all their keys."""

    def act(self, name: str) -> None:
        """Add a job, or move one."""
        source, target = self.workload.rng.sample(self.keys, 2)
        blocking = [b"BLMOVE", source, target, b"LEFT", b"RIGHT", b"0.3"]
        request = self.workload.rng.choice([None, None, blocking, [b"EVAL", _MOVE, b"1", source, target]])
        if request is None:
            super().act(name)
        else:
            self.workload.ask(name, self.level(), request, lambda reply: None)


@define(eq=False)
class Accounts(Group):
    """Transfers between JSON documents, of which the first is large. The total stays 0."""

    def act(self, name: str) -> None:
        """Transfer an amount, or read all accounts."""
        rng = self.workload.rng
        if rng.random() < 0.2:
            self.workload.ask(name, self.level(), [[b"JSON.GET", key] for key in self.keys], self._audited)
            return
        request, amount = [], rng.randint(1, 999)
        for key, change in zip(rng.sample(self.keys, 2), (-amount, amount), strict=True):
            text = b'{"balance":0,"padding":"%b"}' % (PADDING if key == self.keys[0] else b"")
            request += [
                [b"JSON.SET", key, b"$", text, b"NX"],
                [b"JSON.NUMINCRBY", key, b".balance", b"%d" % change],
            ]
        self.workload.ask(name, self.level(), request, lambda reply: None)

    def verdict(self, held: Any) -> str | None:
        """Check the balances."""
        balances = [json.loads(text)["balance"] for text in held.values() if text]
        return f"has the balances {balances}" if sum(balances) else None


@define(eq=False)
class Priorities(Group):
    """Queues that get each job together. A pop takes from a later one only if the earlier ones are empty.

    So a job leaves the queues in their order: no earlier one has it once a later one has delivered it."""

    taken: set[tuple[bytes, bytes]] = field(factory=set)

    def act(self, name: str) -> None:
        """Add a job to all queues, and let about as many workers take one meanwhile."""
        rng, job = self.workload.rng, b"%d" % next(self.numbers)
        self.workload.ask(name, self.level(), [[b"RPUSH", key, job] for key in self.keys], lambda reply: None)
        for worker in rng.choices(self.nodes, k=rng.randint(2, 5)):
            self.soon(partial(self._pop, worker))

    def _pop(self, name: str) -> None:
        def replied(reply: bytes) -> None:
            if result_of(reply) is not Result.DONE or (found := parsed(reply)) is None:
                return
            key, job = found
            if (key, job) in self.taken:
                self.workload.fault(f"{key!r} delivered {job!r} twice")
            self.taken.add((key, job))
            for earlier in self.keys[: self.keys.index(key)]:
                self.send_next(name, [b"LPOS", earlier, job], partial(self._looked_for, earlier, job))

        self.workload.ask(name, self.level(), [b"BLPOP", *self.keys, b"0.3"], replied)

    def _looked_for(self, key: bytes, job: bytes, reply: bytes) -> None:
        if result_of(reply) is Result.DONE and parsed(reply) is not None:
            self.workload.fault(f"a pop passed over {job!r} in {key!r}")

    def verdict(self, held: Any) -> str | None:
        """Check that no job is left that was delivered."""
        left = {(key, job) for key, jobs in held.items() for job in jobs or ()}
        return f"still has the delivered jobs {left & self.taken}" if left & self.taken else None


@define(eq=False)
class Feeds(Group):
    """Streams that get each entry together. A consumer gets it from all of them, or from none."""

    def act(self, name: str) -> None:
        """Add an entry to all streams, and let two consumers read meanwhile."""
        rng, entry = self.workload.rng, b"%d" % next(self.numbers)
        add = [[b"XGROUP", b"CREATE", key, b"group", b"0", b"MKSTREAM"] for key in self.keys]
        add += [[b"XADD", key, b"*", b"entry", entry] for key in self.keys]
        self.workload.ask(name, self.level(), add, lambda reply: None)
        for consumer in rng.choices(self.nodes, k=2):
            self.soon(partial(self._read, consumer))

    def _read(self, name: str) -> None:
        def replied(reply: bytes) -> None:
            if result_of(reply) is Result.DONE and (found := parsed(reply)) is not None:
                entries = [[fields for _, fields in stream] for _, stream in found]
                if entries != entries[:1] * len(self.keys):
                    self.workload.fault(f"{name} delivered {found}, a part of a transaction")

        options = self.workload.rng.choice(([], [b"BLOCK", b"300"], [b"BLOCK", b"300", b"COUNT", b"1"]))
        request = [b"XREADGROUP", b"GROUP", b"group", name.encode(), *options, b"STREAMS", *self.keys]
        request += [b">"] * len(self.keys)
        self.workload.ask(name, self.level(), request, replied, refusals=(b"-NOGROUP",))

    def verdict(self, held: Any) -> str | None:
        """Check that all streams have the same entries."""
        entries = {tuple([fields for _, fields in stream or ()]) for stream in held.values()}
        return f"has the entries {held}" if len(entries) > 1 else None


@define(eq=False)
class Crowd(Alike):
    """So many keys that a small ring locks them in groups, except in a transaction.

    Single keys are read, too, and no read may miss a write that was acknowledged before it."""

    times: list[tuple[bytes | None, float, list[float]]] = field(factory=lambda: [(None, -inf, [-inf])])
    """For each write, its value, when it was sent, and when it was acknowledged, if it was."""

    @property
    def keys(self) -> list[bytes]:
        """The keys."""
        return [b"%b:%d" % (self.key, number) for number in range(8)]

    def act(self, name: str) -> None:
        """Change all keys, and have two nodes read meanwhile."""
        rng, value = self.workload.rng, b"%d" % next(self.numbers)
        keys = self.keys
        more = [b"%b:other%d" % (self.key, rng.randrange(2))]  # so that groups overlap
        mset = [b"MSET", *[word for key in keys + more for word in (key, value)]]
        deletion = [b"DEL", *keys]
        writes: list[Request] = [mset, mset, [[b"SET", key, value] for key in keys], deletion]
        request = rng.choice(writes)
        acknowledged: list[float] = []
        self.times.append((None if request is deletion else value, self._now_s, acknowledged))
        self._ask(name, request, lambda found: acknowledged.append(self._now_s))
        for reader in rng.choices(self.nodes, k=2):
            self.soon(partial(self._read, reader, rng.choice([keys, [rng.choice(keys)]])))

    @property
    def _now_s(self) -> float:
        return self.workload.simulation.timeline.now_s

    def _read(self, name: str, keys: list[bytes]) -> None:
        since_s = self._now_s

        def read(found: list[bytes | None]) -> None:
            if self._was_replaced(found[0], since_s):
                self.workload.fault(f"{name} has read the old value {found[0]!r} of {keys}")

        self._ask(name, [b"MGET", *keys], read)

    def _was_replaced(self, value: bytes | None, by_s: float) -> bool:
        """Whether all writes of a value had ended before another began that was acknowledged by that time."""
        last_s = max([sent_s for _, sent_s, acknowledged in self.times if min(acknowledged or [inf]) < by_s])
        return all([min(ends or [inf]) < last_s for written, _, ends in self.times if written == value])

    def verdict(self, held: Any) -> str | None:
        """Check that all keys have the last value."""
        is_old = any([self._was_replaced(value, inf) for value in held.values()])
        return f"has the old values {held}" if is_old else super().verdict(held)


CHECKERS: tuple[type[Shared], ...] = (
    *(Appends, Bank, Dispatched, Accounts, Texts, Alike, Priorities, Feeds, Crowd),
)


def start_clients(workload: Workload, nodes: list[str]) -> None:
    """Start them. The names of the keys, and so their primaries, differ from storm to storm."""
    names = [b"%b%d" % (kind.__name__.encode(), workload.rng.randrange(100)) for kind in CHECKERS]
    workload.share([kind(workload, name, nodes) for kind, name in zip(CHECKERS, names, strict=True)])


@define(eq=False)
class SpanningStorm(TransactingStorm):
    """Cross-shard transactions. Each fault strikes their coordinator or a participant, or its successor."""

    kind: ClassVar[str] = "spanning"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([2, 2, 2]),
        lambda: layout([1, 1, 1, 1, 1]),
        lambda: layout([2, 1, 2], [1, 1], partitioner="murmur"),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([2, 1, 1]),
        lambda: layout([1, 1, 1, 1, 1]),
        lambda: layout([1, 1, 1], [1], partitioner="murmur"),
    )
    _target: bytes = b""

    def _start(self) -> None:
        if self.seed // 6 % 4 == 2:
            self.simulation.give_servers()
        super()._start()

    def _begin(self) -> None:
        start_clients(self.workload, self._datacenters()["dc1"])

    def _key(self) -> bytes:
        return self._target

    def _strike(self) -> None:
        keys = [b"%b:%d" % (shared.key, self.rng.randrange(3)) for shared in self.workload.shared]
        self._target = self.rng.choice([commit_log_of("dc1"), self.rng.choice(keys)])
        super()._strike()


@define(eq=False)
class SpreadingStorm(GrowingStorm):
    """The same clients while nodes join and leave, so that locks and the commit log move."""

    kind: ClassVar[str] = "spreading"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1], partitioner="murmur"),
    )
    few = layouts

    def _begin(self) -> None:
        start_clients(self.workload, sorted(self.simulation.nodes))
