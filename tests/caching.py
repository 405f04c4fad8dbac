"""A seeded search for stale client-side caches. At rest, whatever a client has cached must be current."""

from collections.abc import Callable, Iterator
from functools import partial
from random import Random
from typing import Any, Protocol

import hiredis
from attrs import define, field

Words = tuple[str, ...]
OnReply = Callable[[Any], None]

STRINGS, LISTS, HASHES = ("k0", "k1", "k2", "{k}3", "{k}4"), ("kl0", "kl1", "{k}l"), ("kh0", "{k}h")
STREAM = "kx"
KEYS = frozenset([*STRINGS, *LISTS, *HASHES, STREAM])
MODES = ("", "NOLOOP", "NOLOOP", "OPTIN", "OPTIN NOLOOP", "OPTOUT", "OPTOUT NOLOOP", "BCAST", "BCAST NOLOOP")
GET_BOTH = "return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2])}"
GET_UNDECLARED = "return redis.call('GET', ARGV[1])"
SET_AND_GET = "redis.call('SET', KEYS[1], ARGV[1]) return redis.call('GET', KEYS[1])"


class Wire(Protocol):
    """A connection with RESP3."""

    def send(self, requests: list[Words], callbacks: list[OnReply]) -> None: ...

    def close(self) -> None: ...


class World(Protocol):
    """A cluster, simulated or real."""

    @property
    def size(self) -> int: ...

    def connect(self, node: int, on_push: OnReply) -> Wire: ...

    def run_for(self, seconds: float) -> None: ...

    def has_come_true(self, condition: Callable[[], bool]) -> bool: ...


@define
class Step:
    """A request, and what it means for its client's cache."""

    words: Words
    writes: bool = False
    """The client drops its keys by itself."""
    caches: Words | None = None
    """The read that has the same reply."""
    queued: list[Step] = field(factory=list)
    """For EXEC, its commands."""


def words(text: str) -> Words:
    return tuple(text.split())


@define
class Requests:
    """Draws requests."""

    rng: Random
    may_hide_keys: bool
    """Undeclared keys are tracked only where the script runs."""

    def read(self) -> Step:
        pick = self.rng.choice
        one, other = self.rng.sample(STRINGS, 2)
        reads = [
            *[("GET", one)] * 3,
            ("MGET", one, other),
            ("LCS", one, other),
            ("EXISTS", one, pick(LISTS)),
            ("LRANGE", pick(LISTS), "0", "-1"),
            ("HGET", pick(HASHES), "f"),
            ("EVAL_RO", GET_BOTH, "2", one, other),
            *[("EVAL", GET_UNDECLARED, "0", one)] * self.may_hide_keys,
        ]
        read = pick(reads)
        return Step(read, caches=read)

    def write(self) -> Step:
        pick, value, ms = self.rng.choice, self.rng.randrange(10**6), self.rng.randrange(1, 30)
        (one, other), (source, target) = self.rng.sample(STRINGS, 2), self.rng.sample(LISTS, 2)
        if self.rng.random() < 0.1:
            return Step(("EVAL", SET_AND_GET, "1", one, str(value)), writes=True, caches=("GET", one))
        writes = [
            *(f"SET {one} {value}", f"SET {one} {value} PX {ms}", f"INCR {one}", f"DEL {one} {source}"),
            *(f"MSET {one} {value} {other} {value}", f"COPY {one} {other} REPLACE"),
            *(f"RPUSH {source} {value}", f"BLMOVE {source} {target} LEFT RIGHT 0.02"),
            *(f"BLPOP {source} {target} 0.02", f"PEXPIRE {pick([one, source, *HASHES])} {ms}"),
            *(f"HSET {pick(HASHES)} f {value}", f"HSETEX {pick(HASHES)} PX {ms} FIELDS 1 f {value}"),
            f"XADD {STREAM} MAXLEN 1 * f {value}",
        ]
        return Step(words(pick(writes)), writes=True)

    def single(self) -> Step:
        return self.read() if self.rng.random() < 0.6 else self.write()

    def transaction(self, *first: Step) -> list[Step]:
        queued = [self.single() for _ in range(self.rng.randrange(1, 5))]
        if self.rng.random() < 0.3:
            queued.insert(self.rng.randrange(len(queued)), Step((self.rng.choice(["DBSIZE", "PING"]),)))
        queued = [*first, *queued]
        return [Step(("MULTI",)), *[Step(step.words) for step in queued], Step(("EXEC",), queued=queued)]

    def unit(self) -> list[Step]:
        """A command, or a transaction."""
        chance = self.rng.random()
        if chance < 0.05:
            wait = words(f"XREAD BLOCK 20 STREAMS {STREAM} 0")
            return [Step(wait, caches=(wait[0], *wait[3:]))]
        return self.transaction() if chance < 0.3 else [self.single()]

    def of_tracker(self, mode: str) -> list[Step]:
        """A unit, with the commands that decide whether it may be cached."""
        chance, turn_on = self.rng.random(), Step(words(f"CLIENT TRACKING ON {mode}"))
        if chance < 0.04 and "BCAST" not in mode:
            return [turn_on]
        if chance < 0.08:
            opt_in = [Step(words("CLIENT CACHING yes"))] * ("OPTIN" in mode)
            return [Step(words("CLIENT TRACKING OFF")), *self.transaction(turn_on, *opt_in)]
        if "OPT" not in mode:
            return self.unit()
        caching = Step(words("CLIENT CACHING " + ("yes" if "OPTIN" in mode else "no")))
        if chance < 0.2:
            steps, is_chosen = self.transaction(caching), True
        elif chance < 0.25:
            steps, is_chosen = [caching, Step(("NOSUCH",)), *self.unit()], False
        else:
            is_chosen = chance < 0.65
            steps = [*[caching] * is_chosen, *self.unit()]
        if is_chosen != ("OPTIN" in mode):
            for step in (*steps, *steps[-1].queued):
                step.caches = None
        return steps


@define(eq=False)
class Client:
    """A connection, and its cache."""

    world: World
    node: int
    mode: str = ""
    cache: dict[Words, Any] = field(factory=dict)
    log: list[tuple[Words, Any]] = field(factory=list)
    unanswered: int = 0
    wire: Wire = field(init=False)

    def __attrs_post_init__(self) -> None:
        self.wire = self.world.connect(self.node, self._pushed)
        self.send([Step(("HELLO", "3"))])

    def send(self, steps: list[Step]) -> None:
        self.unanswered += len(steps)
        self.wire.send([step.words for step in steps], [partial(self._replied, step) for step in steps])

    def _replied(self, step: Step, reply: Any) -> None:
        self.unanswered -= 1
        self._take(step, reply)
        if step.queued:
            assert isinstance(reply, list), reply
            for queued, its_reply in zip(step.queued, reply, strict=True):
                self._take(queued, its_reply)

    def _take(self, step: Step, reply: Any) -> None:
        if reply != b"QUEUED":
            self.log.append((step.words, reply))
        if step.words[1:] == ("TRACKING", "OFF"):
            self.cache.clear()
        if step.writes and "NOLOOP" in self.mode:
            self._drop(KEYS.intersection(step.words))
        if step.caches is not None and not isinstance(reply, hiredis.ReplyError):
            self.cache[step.caches] = reply

    def _pushed(self, message: Any) -> None:
        keys = KEYS if message[1] is None else frozenset([key.decode() for key in message[1]])
        self.log.append((("invalidate", *sorted(keys)), None))
        self._drop(keys)

    def _drop(self, keys: frozenset[str]) -> None:
        self.cache = {read: reply for read, reply in self.cache.items() if keys.isdisjoint(read)}


@define
class Search:
    """Three clients that track, and a plain one on each node."""

    world: World
    rng: Random
    trackers: list[Client] = field(factory=list)
    plain: list[Client] = field(factory=list)

    def run(self, rounds: int) -> None:
        requests = Requests(self.rng, may_hide_keys=self.world.size == 1)
        self.plain = [Client(self.world, node) for node in range(self.world.size)]
        for _ in range(rounds):
            self._replace_trackers()
            for _ in range(self.rng.randrange(3, 25)):
                self._send(requests)
                if self.rng.random() < 0.5:
                    self.world.run_for(self.rng.random() ** 3 * 0.01)
            self._check()
            # A key that is no longer tracked shows only at its next write.
            self.rng.choice(self.plain).send(list(self._changes()))
            self._check()

    def _replace_trackers(self) -> None:
        if self.trackers:
            self.trackers.pop(0).wire.close()
        while len(self.trackers) < 3:
            client = Client(self.world, self.rng.randrange(self.world.size), self.rng.choice(MODES))
            client.send([Step(words(f"CLIENT TRACKING ON {client.mode}"))])
            self.trackers.append(client)

    def _send(self, requests: Requests) -> None:
        count = self.rng.randrange(1, 4)
        if self.rng.random() < 0.6:
            client = self.rng.choice(self.trackers)
            client.send([step for _ in range(count) for step in requests.of_tracker(client.mode)])
        else:
            self.rng.choice(self.plain).send([requests.write() for _ in range(count)])

    def _changes(self) -> Iterator[Step]:
        for key in self.rng.sample(sorted(KEYS), len(KEYS) * 2 // 3):
            value = self.rng.randrange(10**6)
            if key in STRINGS:
                yield Step(words(f"SET {key} {value}"))
            elif key in HASHES:
                yield Step(words(f"HSET {key} f {value}"))
            else:
                yield Step(words(f"DEL {key}" if value % 2 or key == STREAM else f"RPUSH {key} {value}"))

    def _wait(self) -> None:
        clients = [*self.trackers, *self.plain]
        assert self.world.has_come_true(lambda: not any([client.unanswered for client in clients]))

    def _check(self) -> None:
        self._wait()
        if not self.world.has_come_true(lambda: not self._stale()):
            for client, read, now in self._stale():
                keys = KEYS.intersection(read)
                last = [entry for entry in client.log if keys.intersection(entry[0]) or "CLIENT" in entry[0]]
                lines = "\n".join([repr(entry) for entry in last[-10:]])
                raise AssertionError(f"node {client.node}, {client.mode!r}: {read} is {now!r}\n{lines}")

    def _stale(self) -> list[tuple[Client, Words, Any]]:
        """Return the cached reads whose reply has changed, with the new reply."""
        for client in self.trackers:
            self.plain[client.node].send([Step(read, caches=read) for read in client.cache])
        self._wait()
        return [
            (client, read, now)
            for client in self.trackers
            for read, reply in client.cache.items()
            if (now := self.plain[client.node].cache.get(read, reply)) != reply
        ]
