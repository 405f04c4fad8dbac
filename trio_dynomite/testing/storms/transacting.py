"""Storms for transactions and increments across failovers.

Each transaction writes only some of its keys, and clients go on after `UNKNOWN`. So a write of a former
primary that comes back in part, or over later writes, breaks a guarantee.
"""

from collections import Counter
from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.config.settings import Settings
from trio_dynomite.model import Level
from trio_dynomite.testing.contents import parsed
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.replies import Request, Result, result_of
from trio_dynomite.testing.storms.serializability import Transaction, anomaly
from trio_dynomite.testing.storms.shared import Shared, SharedTally
from trio_dynomite.testing.storms.storm import Storm

_CREDIT = 100
"""What each account has while its key is absent or 0."""
_WRITE_S = 0.02
_TRANSFER = b"""
local amount = tonumber(ARGV[1])
if (tonumber(redis.call('GET', KEYS[1])) or 0) + %d < amount then return 0 end
redis.call('DECRBY', KEYS[1], amount)
while ARGV[2] == 'stopped' do end
return redis.call('INCRBY', KEYS[2], amount)""" % (_CREDIT,)


@define(eq=False)
class Group(Shared):
    """Three keys with the hash tag of `key`, and the clients of one datacenter."""

    numbers: count[int] = field(factory=lambda: count(1))

    @property
    def keys(self) -> list[bytes]:
        """The keys."""
        return [b"%b:%d" % (self.key, number) for number in range(3)]

    def held(self, look: Callable[[bytes], Any]) -> Any:
        """The value of each key."""
        return {key: look(key) for key in self.keys}

    def soon(self, read: Callable[[], None]) -> None:
        """Start a read while a write that was just sent is at any of its stages."""
        self.workload.simulation.timeline.after(self.workload.rng.uniform(0, _WRITE_S), read)

    def _audited(self, reply: bytes) -> None:
        if result_of(reply) is Result.DONE and (wrong := self.verdict(dict(enumerate(parsed(reply))))):
            self.workload.fault(f"{self.key!r} {wrong}")


@define(eq=False)
class Appends(Group):
    """Transactions and single commands that append to lists and read them. They must have a serial order."""

    history: list[Transaction] = field(factory=list)

    def act(self, name: str) -> None:
        """Append to some lists, and read some."""
        rng = self.workload.rng
        appends = rng.sample(self.keys, rng.choice((0, 1, 2, 2)))
        self.transact(name, appends, rng.sample(self.keys, rng.randint(not appends, 2)))

    def transact(self, name: str, appends: list[bytes], reads: list[bytes]) -> None:
        """Send one transaction, or a single command."""
        began = next(self.numbers)
        self.history.append(one := Transaction(b"%d" % began, appends, began))
        commands = self._commands(one.value, appends, reads)

        def replied(reply: bytes) -> None:
            one.result, one.ended = result_of(reply), next(self.numbers)
            if one.result is Result.DONE:
                replies = parsed(reply) if len(commands) > 1 else [parsed(reply)]
                one.reads = dict(zip(reads, self._lists_in(replies[len(appends) :]), strict=True))

        self.workload.ask(name, self.level(), commands if len(commands) > 1 else commands[0], replied)

    def _commands(self, value: bytes, appends: list[bytes], reads: list[bytes]) -> list[list[bytes]]:
        return [[b"RPUSH", key, value] for key in appends] + [[b"LRANGE", key, b"0", b"-1"] for key in reads]

    def _lists_in(self, replies: list[Any]) -> list[list[bytes]]:
        return replies

    def verdict(self, held: Any) -> str | None:
        """Check the history against the final lists."""
        return anomaly(self.history, {key: values or () for key, values in held.items()})


@define(eq=False)
class Texts(Appends):
    """The same with words in strings, which MGET reads, mostly outside a transaction."""

    def act(self, name: str) -> None:
        """Append to some strings, and have two nodes read meanwhile."""
        rng = self.workload.rng
        self.transact(name, rng.sample(self.keys, rng.randint(1, 3)), [])
        for reader in rng.choices(self.nodes, k=2):
            self.soon(partial(self.transact, reader, [], rng.sample(self.keys, rng.randint(2, 3))))

    def _commands(self, value: bytes, appends: list[bytes], reads: list[bytes]) -> list[list[bytes]]:
        return [[b"MGET", *reads]] if reads else [[b"APPEND", key, value + b" "] for key in appends]

    def _lists_in(self, replies: list[Any]) -> list[list[bytes]]:
        return [(text or b"").split() for texts in replies for text in texts]

    def verdict(self, held: Any) -> str | None:
        """Check the history against the final strings."""
        return super().verdict({key: (text or b"").split() for key, text in held.items()})


@define(eq=False)
class Alike(Group):
    """Strings that are always written and deleted together. Values recur, so they are no versions."""

    def act(self, name: str) -> None:
        """Change all keys, and have two nodes read meanwhile."""
        rng, keys = self.workload.rng, self.keys
        value = rng.choice((b"0", b"1"))
        mset = [b"MSET", *[word for key in keys for word in (key, value)]]
        sets = [[b"SET", key, value] for key in keys]
        writes: list[Request] = [mset, mset, sets, [b"DEL", *keys], [b"UNLINK", *keys]]
        self._ask(name, rng.choice(writes))
        for reader in rng.choices(self.nodes, k=2):
            self.soon(
                partial(self._ask, reader, [rng.choice((b"MGET", b"MGET", b"EXISTS", b"TOUCH")), *keys])
            )

    def _ask(self, name: str, request: Request, then: Callable[[Any], None] = lambda found: None) -> None:
        def replied(reply: bytes) -> None:
            if result_of(reply) is not Result.DONE:
                return
            then(found := parsed(reply))
            is_part = found not in (0, len(self.keys)) if isinstance(found, int) else False
            if is_part or (isinstance(found, list) and len(set(found)) > 1):
                self.workload.fault(f"{name} answered {request} with {found}, a part of a write")

        self.workload.ask(name, self.level(), request, replied)

    def verdict(self, held: Any) -> str | None:
        """Check that all keys are equal."""
        return f"has the values {held}" if len(set(held.values())) > 1 else None


@define(eq=False)
class Bank(Group):
    """Transfers by scripts and under WATCH. The total never changes, and no balance is negative."""

    def act(self, name: str) -> None:
        """Transfer an amount, or read all accounts."""
        rng = self.workload.rng
        pair, amount = rng.sample(self.keys, 2), rng.randint(1, _CREDIT)
        how = rng.choice((b"script", b"script", b"stopped", b"watch", b"watch", b"audit"))
        if how == b"audit":
            self.workload.ask(name, self.level(), [[b"GET", key] for key in self.keys], self._audited)
        elif how == b"watch":
            self._watch(name, pair, amount)
        else:
            request = [b"EVAL", _TRANSFER, b"2", *pair, b"%d" % amount, how]
            self.workload.ask(name, self.level(), request, lambda reply: None, refusals=(b"-ERR Script ran",))

    def _watch(self, name: str, pair: list[bytes], amount: int) -> None:
        def watched(reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                # Versions have 64 bits and no sign, which is too much for a parser of replies.
                versions = list(zip(pair, map(int, reply.split(b":")[1:]), strict=True))
                self.send_next(name, [[b"GET", key] for key in pair], lambda held: read(versions, held))

        def read(versions: list[tuple[bytes, int]], reply: bytes) -> None:
            if result_of(reply) is Result.DONE:
                source, target = (int(value or 0) for value in parsed(reply))
                writes = [
                    [b"SET", pair[0], b"%d" % (source - amount)],
                    [b"SET", pair[1], b"%d" % (target + amount)],
                ]
                if source + _CREDIT >= amount:
                    self.send_next(name, writes, lambda reply: None, watched=versions)

        self.workload.watch(name, self.level(), pair, watched)

    def verdict(self, held: Any) -> str | None:
        """Check the balances."""
        balances = [_CREDIT + int(value or 0) for value in held.values()]
        is_right = sum(balances) == _CREDIT * len(balances) and min(balances) >= 0
        return None if is_right else f"has the balances {balances}"


@define(eq=False)
class Stages(Group):
    """Jobs that move between lists. Each acknowledged job is in exactly one of them."""

    results: dict[bytes, Result] = field(factory=dict)

    def act(self, name: str) -> None:
        """Add a job, or move one."""
        source, target = self.workload.rng.sample(self.keys, 2)
        if self.workload.rng.random() < 0.6:
            move = [b"LMOVE", source, target, b"LEFT", b"RIGHT"]
            self.workload.ask(name, self.level(), move, lambda reply: None)
            return
        job = b"%d" % next(self.numbers)
        self.results[job] = Result.UNKNOWN
        push = [b"RPUSH", target, job]
        self.workload.ask(
            name, self.level(), push, lambda reply: self.results.update({job: result_of(reply)})
        )

    def verdict(self, held: Any) -> str | None:
        """Count each job in all lists."""
        found = Counter([job for jobs in held.values() for job in jobs or ()])
        allowed = {Result.DONE: (1,), Result.UNKNOWN: (0, 1)}
        wrong = {
            job: found[job] for job, one in self.results.items() if found[job] not in allowed.get(one, (0,))
        }
        return f"has these jobs so often: {wrong}" if wrong else None


@define(eq=False)
class Restarted(Shared):
    """A counter that one client increments, sets and deletes. An increment ends all earlier tails."""

    possible: set[int] = field(factory=lambda: {0})
    is_waiting: bool = False
    is_uncertain: bool = False
    """After an unknown outcome it only increments, since a later SET would hide a loss."""

    def act(self, name: str) -> None:
        """Send the next request, if the last one has its reply."""
        if self.is_waiting:
            return
        key, self.is_waiting = self.key, True
        resets = [] if self.is_uncertain else [[b"SET", key, b"0"], [b"DEL", key]]
        request: list[bytes] = self.workload.rng.choice([[b"INCR", key], *resets])

        def replied(reply: bytes) -> None:
            result, self.is_waiting = result_of(reply), False
            after = {number + 1 for number in self.possible} if request[0] == b"INCR" else {0}
            if result is Result.UNKNOWN:
                self.possible, self.is_uncertain = self.possible | after, True
            elif result is Result.DONE:
                number = parsed(reply) if request[0] == b"INCR" else 0
                if number not in after:
                    self.workload.fault(f"{key!r} was counted to {number}, and not to one of {after}")
                self.possible = {number}

        self.workload.ask(name, self.level(), request, replied)

    def verdict(self, held: Any) -> str | None:
        """Check the final number."""
        return (
            None if int(held or 0) in self.possible else f"ends as {held}, and not as one of {self.possible}"
        )


CHECKERS: tuple[type[Shared], ...] = (Appends, Bank, Stages, Restarted, Texts, Alike)


@define(eq=False)
class TransactingStorm(Storm):
    """Transactions on one primary continue after UNKNOWN.

    Every fault strikes a primary, and may move on to its successor. Every other cluster has disks."""

    kind: ClassVar[str] = "transacting"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1], [1, 1]),
        lambda: layout([1, 1, 1]),
        lambda: layout([2, 1, 2], partitioner="murmur"),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1, 1, 1]),
        lambda: layout([1, 1, 1], [1]),
        lambda: layout([1, 1, 1], partitioner="murmur"),
    )

    @property
    def _has_disks(self) -> bool:
        return self.seed // 6 % 2 == 1

    def _start(self) -> None:
        if self._has_disks:
            self.simulation.give_disks()
        self.simulation.start()

    def _begin(self) -> None:
        workload, everywhere = self.workload, sorted(self.simulation.nodes)
        home = self._datacenters()["dc1"]
        tally = SharedTally(workload, b"expired", everywhere, self.rng.choice(("string", "hash")))
        self._let_expire(tally)
        for name in everywhere:
            tally.act(name)
        workload.share(
            [tally, *[kind(workload, b"{t}%b" % kind.__name__.encode(), home) for kind in CHECKERS]]
        )

    def run(self) -> list[str]:
        """Run the storm. Its clients use only the quorum levels, so no node may report a conflict."""
        return [*super().run(), *[note for note in self.simulation.notes if "write.discarded" in note]]

    def _let_expire(self, tally: SharedTally) -> None:
        """Make the counter one that has expired, as that of a rate limiter."""
        requests: dict[str, list[bytes]] = {
            "string": [b"SET", tally.key, b"7", b"PX", b"1"],
            "hash": [b"HSETEX", tally.key, b"PX", b"1", b"FIELDS", b"1", b"n", b"7"],
        }
        reply = self.simulation.ask(tally.nodes[0], Level.DC_EACH_SAFE_QUORUM, *requests[tally.kind])
        assert result_of(reply) is Result.DONE, reply
        self.simulation.run_for(0.7)  # by every clock

    def _key(self) -> bytes:
        """A key of the replica set that the next fault strikes."""
        return b"{t}"

    def _primary(self, asked: str) -> str:
        """The primary of the keys, as a node sees it."""
        return self.simulation.nodes[asked].coordinator.table.of_key(self._key()).primary_name or asked

    def _strike(self) -> None:
        victim = self._primary(self._datacenters()["dc1"][0])
        faults = [
            self._isolate,
            self._move_on,
            self._move_on,
            self._cut_in_turn,
            self._deliver_late,
            *self._faults(),
        ]
        self.rng.choice([*faults, *[self._cut_and_crash] * 3 * self._has_disks])(victim)
        self.simulation.network.heal()
        self._recover()

    def _neighbours(self, victim: str) -> list[str]:
        """The other replicas of the keys in its datacenter."""
        names = self.simulation.nodes[victim].coordinator.table.of_key(self._key()).local_names
        return [name for name in names if name != victim]

    def _write_unheard(self, side: list[str]) -> None:
        """Cut off these nodes, and let every client send the first a request."""
        self.simulation.isolate(side)
        for shared in self.workload.shared:
            shared.act(side[0])

    def _side_of(self, victim: str) -> list[str]:
        """The nodes that are cut off together."""
        return [victim]

    def _isolate(self, victim: str) -> None:
        self._note(f"isolate {victim}")
        self._write_unheard(self._side_of(victim))
        self.simulation.run_for(self.rng.choice((0.3, 1.2, 2.5, 3.5)))

    def _deliver_late(self, victim: str) -> None:
        """Pause a primary, so that its last frames arrive after the failover."""
        self._note(f"isolate and pause {victim}")
        self._write_unheard(self._side_of(victim))
        self.simulation.run_for(0.05)
        self.simulation.nodes[victim].pause()
        self.simulation.run_for(self.rng.uniform(1.0, 3.0))
        self.simulation.network.heal()
        self.simulation.run_for(0.1)
        self.simulation.nodes[victim].resume()

    def _move_on(self, victim: str) -> None:
        """Cut off a node, and another one in the moment in which the first is back."""
        self._isolate(victim)
        self.simulation.network.heal()
        self._isolate(self.rng.choice(self._neighbours(victim)))

    def _cut_in_turn(self, victim: str) -> None:
        """Cut a primary off from one replica, then from the other. Other datacenters still hear it."""
        for other in self.rng.sample(self._neighbours(victim), 2):
            self._cut(victim, other)
            self.simulation.run_for(self.rng.choice((0.0, 0.1, 1.0)))
        self.simulation.run_for(self.rng.uniform(0.5, 3.0))

    def _cut_and_crash(self, victim: str) -> None:
        """Restart a node, or all, while it has writes that nobody else has."""
        self._isolate(victim)
        if self.rng.random() < 0.5:
            self._crash(victim)
            return
        self.simulation.crash(victim, power=True)
        self.simulation.network.heal()
        self._blackout((0.0, 0.3))


@define(eq=False)
class MinorityStorm(TransactingStorm):
    """With four racks or more, a primary's last writes reach only a minority of its replicas."""

    kind: ClassVar[str] = "minority"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1] * 5),
        lambda: layout([1] * 7),
        lambda: layout([2, 1, 1, 2], [1], partitioner="murmur"),
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = (
        lambda: layout([1] * 5),
        lambda: layout([1] * 5, partitioner="murmur"),
        lambda: layout([1] * 4),
    )

    def _begin(self) -> None:
        home = self._datacenters()["dc1"]
        self.workload.share([Restarted(self.workload, b"{t}%d" % number, home) for number in range(4)])

    def _side_of(self, victim: str) -> list[str]:
        others = self._neighbours(victim)
        return [victim, *self.rng.sample(others, (len(others) - 1) // 2)]

    def _faults(self) -> list[Callable[[str], None]]:
        return [*super()._faults(), self._restart_apart, self._return_unevenly]

    def _restart_apart(self, victim: str) -> None:
        """Restart a primary among the majority, while the replicas with its last writes are still away."""
        side = self._side_of(victim)
        self._note(f"isolate {side}, and restart {victim} without the others")
        self._write_unheard(side)
        self.simulation.run_for(self.rng.choice((0.05, 1.5)))
        self.simulation.crash(victim, power=True)
        self.simulation.run_for(self.rng.choice((0.1, 1.5)))
        self.simulation.network.heal()
        self.simulation.isolate(side[1:])
        self.simulation.restart(victim)
        self.simulation.run_for(4.0)

    def _return_unevenly(self, victim: str) -> None:
        """Let a primary come back to some replicas sooner than to the others."""
        self._isolate(victim)
        self.simulation.network.heal()
        others = self._neighbours(victim)
        for other in self.rng.sample(others, len(others) // 2):
            self._cut(victim, other)
        self.simulation.run_for(self.rng.uniform(0.1, 1.5))
