"""Targets of several keys: pairs that change together, elements that move, sets on different nodes.

The keys of a pair are in one slot. A transaction must change both or none, on every replica and for every
reader, at all times. The sets of a union may have different primaries. The result of a union must still be
correct at a quorum.
"""

from typing import Any, ClassVar

from attrs import define, field

from trio_dynomite.model import Level
from trio_dynomite.testing.contents import READS, Look, contents, parsed, read, record_on
from trio_dynomite.testing.replies import Request, Result, result_of
from trio_dynomite.testing.storms.targets import Outcomes, Read, Target
from trio_dynomite.testing.storms.type_targets import NAMES


@define(eq=False)
class Pair(Target):
    """Two keys in one slot. A state consists of both values."""

    allowed: set[Any] = field(factory=lambda: {(None, None)})
    types: ClassVar[tuple[str, str]] = ("string", "string")

    @property
    def keys(self) -> tuple[bytes, bytes]:
        """Both keys."""
        return b"{%b}a" % self.key, b"{%b}b" % self.key

    def held(self, look: Look, now_ms: int) -> Any:
        """The values of both keys."""
        return tuple([contents(look(key), now_ms) for key in self.keys])

    def next_read(self) -> Read:
        """Read both keys in a transaction."""
        request = [READS[kind](key) for kind, key in zip(self.types, self.keys, strict=True)]
        return Read(request, self._seen)

    def _seen(self, reply: Any) -> Any:
        return tuple([read(kind, part) for kind, part in zip(self.types, reply, strict=True)])


@define(eq=False)
class Twins(Pair):
    """Two strings that always have the same value. MGET must return equal values at any level."""

    def next_write(self) -> tuple[Request, Outcomes]:
        """Write the next value to both keys, or delete both."""
        (first, second), value = self.keys, b"%d" % self.number
        if self.number % 5 == 0:
            held = int(self.state[0] is not None)
            return [[b"DEL", first], [b"DEL", second]], {(None, None): [held, held]}
        return [[b"SET", first, value], [b"SET", second, value]], {(value, value): [b"OK", b"OK"]}

    def next_read(self) -> Read:
        """Read both keys in a transaction or with MGET."""
        if self.workload.rng.random() < 0.5:
            return super().next_read()
        return Read([b"MGET", *self.keys], tuple)

    def begin(self) -> None:
        """Send the next request, and check the replicas while a change is being replicated."""
        workload = self.workload
        if workload.is_running:
            for look in (self._look, self._look, self._look, self._glance):
                workload.simulation.timeline.after(workload.rng.uniform(0, 0.012), look)
        super().begin()

    def _look(self) -> None:
        """Check that both keys are equal on every serving node."""
        for name, node in self.workload.simulation.nodes.items():
            if node.is_up and node.coordinator.own.fitness.may_serve:
                held = self.held(record_on(node.coordinator), node.coordinator.turn.now_ms)
                if len(set(held)) > 1:
                    self.workload.fault(f"{name} has half of a change of {self.key!r}: {held}")

    def _glance(self) -> None:
        """Read both keys at DC_ONE. The values may be old, but must be equal."""
        name = self.workload.rng.choice(sorted(self.workload.simulation.nodes))

        def replied(reply: bytes) -> None:
            if result_of(reply) is Result.DONE and len(set(parsed(reply))) > 1:
                self.workload.fault(f"{name} returned half of a change of {self.key!r}: {reply!r}")

        self.workload.ask(name, Level.DC_ONE, [b"MGET", *self.keys], replied)


@define(eq=False)
class Mixed(Pair):
    """A hash and a sorted set that change together in transactions."""

    types: ClassVar[tuple[str, str]] = ("hash", "zset")

    def next_write(self) -> tuple[Request, Outcomes]:
        """Increment both, or remove both."""
        first, second = self.keys
        fields = self.state[0]
        number = int(dict(fields)[b"n"]) + 1 if fields else 1
        if number > 6:
            return [[b"DEL", first], [b"ZREM", second, b"n"]], {(None, None): [1, 1]}
        state = (frozenset([(b"n", b"%d" % number)]), ((b"n", float(number)),))
        requests = [[b"HINCRBY", first, b"n", b"1"], [b"ZINCRBY", second, b"1", b"n"]]
        return requests, {state: [number, b"%d" % number]}


@define(eq=False)
class Movers(Pair):
    """Elements that move between two sets, and whole sets that are moved: SMOVE, RENAME, COPY, SDIFFSTORE."""

    types: ClassVar[tuple[str, str]] = ("set", "set")

    def next_write(self) -> tuple[Request, Outcomes]:
        """Add an element, or move something."""
        first, second = self.keys
        mine, theirs = [held or frozenset() for held in self.state]
        die, element = self.workload.rng.random(), self.workload.rng.choice(NAMES)
        if die < 0.35 or not mine:
            return [b"SADD", first, element], {_sets(mine | {element}, theirs): int(element not in mine)}
        if die < 0.6:
            moved = (mine - {element}, theirs | {element}) if element in mine else (mine, theirs)
            return [b"SMOVE", first, second, element], {_sets(*moved): int(element in mine)}
        if die < 0.75:
            return [b"RENAME", first, second], {_sets((), mine): b"OK"}
        if die < 0.85:
            return [b"COPY", first, second, b"REPLACE"], {_sets(mine, mine): 1}
        left = mine - theirs
        return [b"SDIFFSTORE", first, first, second], {_sets(left, theirs): len(left)}


def _sets(*held: Any) -> Any:
    return tuple([frozenset(one) or None for one in held])


@define(eq=False)
class Unions(Target):
    """Two sets with any primaries, and a third that is computed from them with SUNIONSTORE or SDIFFSTORE."""

    allowed: set[Any] = field(factory=lambda: {(None, None, None)})

    @property
    def keys(self) -> tuple[bytes, bytes, bytes]:
        """The keys, usually in three slots."""
        return b"%b:a" % self.key, b"%b:b" % self.key, b"%b:c" % self.key

    def held(self, look: Look, now_ms: int) -> Any:
        """The values of all keys."""
        return tuple([contents(look(key), now_ms) for key in self.keys])

    def count_copies(self, crashes: int) -> None:
        """Do nothing: no node needs a copy of all three keys."""

    def next_write(self) -> tuple[Request, Outcomes]:
        """Change one of the sets, or compute the third again."""
        first, second, third = self.keys
        a, b, c = [held or frozenset() for held in self.state]
        die, element = self.workload.rng.random(), self.workload.rng.choice(NAMES)
        if die < 0.3:
            return [b"SADD", first, element], {_sets(a | {element}, b, c): int(element not in a)}
        if die < 0.5:
            return [b"SREM", second, element], {_sets(a, b - {element}, c): int(element in b)}
        if die < 0.7:
            return [b"SADD", second, element], {_sets(a, b | {element}, c): int(element not in b)}
        if die < 0.85:
            return [b"SDIFFSTORE", third, first, second], {_sets(a, b, a - b): len(a - b)}
        return [b"SUNIONSTORE", third, first, second], {_sets(a, b, a | b): len(a | b)}

    def next_read(self) -> Read:
        """Read the third set, or the union of the others."""
        first, second, third = self.keys
        if self.workload.rng.random() < 0.4:
            return Read([b"SMEMBERS", third], _set, lambda state: state[2])
        return Read(
            [b"SUNION", first, second], _set, lambda state: _set((state[0] or _NONE) | (state[1] or _NONE))
        )


_NONE: frozenset[bytes] = frozenset()


def _set(reply: Any) -> Any:
    return read("set", reply)
