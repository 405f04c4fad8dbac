"""Storms whose clients send at any moment, and mix commands of the native core with others."""

from collections.abc import Callable
from functools import partial
from typing import Any, ClassVar

import hiredis
from attrs import define, evolve, field

from trio_dynomite.commands.table import lookup
from trio_dynomite.config.settings import Settings
from trio_dynomite.model import Level, NodeState
from trio_dynomite.protocol.replies import bytes_of
from trio_dynomite.testing.connection import LOST, Connection
from trio_dynomite.testing.replies import Result, result_of
from trio_dynomite.testing.storms.programs import Program
from trio_dynomite.testing.storms.storm import FEW_NODES, LAYOUTS, Storm

STRING_MAX = 40
"""`limits.bulk` of these storms, so that a few appends reach it."""
_GAP_MAX_S = 0.004
"""Between two pieces of a burst: about a round trip between nodes."""
_TOO_LONG = "ERR string exceeds maximum allowed size"
_TAKE = b"return redis.call('GETDEL',KEYS[1])"

Values = dict[bytes, bytes]
Model = Callable[[Values], Any]
"""Changes the values as a request does, and returns its reply. A tuple has several replies that are right."""


@define(eq=False)
class Pipeliner(Program):
    """Sends bursts of requests on keys of its own without waiting, and checks each reply in its order."""

    level: Level = Level.DC_QUORUM
    is_checking: bool = True
    """Whether replies must have the right values. Their order is always checked."""
    _values: Values = field(factory=dict, init=False)
    _unknown: set[bytes] = field(factory=set, init=False)
    """Keys whose value a request of unknown outcome may have changed."""
    _keys: list[bytes] = field(factory=list, init=False)
    _serial: int = field(default=0, init=False)

    def opened(self, connection: Connection) -> None:
        """Choose the level, and new keys."""
        connection.at_node.read_level = connection.at_node.write_level = self.level
        self._keys = []

    def act(self, connection: Connection) -> None:
        """Send a burst in several pieces."""
        rng, timeline = self.workload.rng, self.workload.simulation.timeline
        if not self._keys or self._unknown.intersection(self._keys):
            tag = self._new_word()
            self._keys = [b"{%b}a" % tag, b"{%b}b" % tag, self._new_word(), self._new_word()]
        if rng.random() < 0.3:
            connection.node.keep_busy(rng.uniform(0, _GAP_MAX_S))
        after_s = 0.0
        for _ in range(rng.randint(1, 4)):
            timeline.after(after_s, partial(self._send, connection, self._keys))
            after_s += rng.uniform(0, _GAP_MAX_S)
        timeline.after(after_s, self.go_on)

    def _new_word(self) -> bytes:
        self._serial += 1
        return b"p%d.%d" % (self.number, self._serial)

    def _send(self, connection: Connection, keys: list[bytes]) -> None:
        requests = [self._request(keys) for _ in range(self.workload.rng.randint(1, 3))]
        self.workload.requests += len(requests)
        checks = [partial(self._check, words, model) for words, model in requests]
        connection.send([words for words, _ in requests], checks)

    def _request(self, keys: list[bytes]) -> tuple[list[bytes], Model]:
        rng, word = self.workload.rng, self._new_word()
        key, (first, second, *_) = rng.choice(keys), keys
        brief, longest = first + b":brief", self.workload.simulation.settings.string_max
        requests: list[tuple[list[bytes], Model]] = [
            ([b"SET", key, word], partial(_set, key, word, b"OK")),
            ([b"GETSET", key, word], lambda values: _set(key, word, values.get(key), values)),
            ([b"APPEND", key, word * 3], partial(_append, key, word * 3, longest)),
            ([b"GET", key], lambda values: values.get(key)),
            ([b"MGET", first, second], lambda values: [values.get(first), values.get(second)]),
            ([b"SET", brief, word, b"PX", b"1"], lambda values: b"OK"),
            ([b"DEL", first, second, brief], partial(_delete, [first, second])),
            ([b"MGET", *keys], lambda values: [values.get(one) for one in keys]),
            ([b"GETRANGE", key, b"0", b"-1"], lambda values: values.get(key, b"")),
            ([b"EVAL", _TAKE, b"1", key], lambda values: values.pop(key, None)),
            ([b"ECHO", word], lambda values: word),  # the core leaves it to Python
        ]
        return rng.choice(requests)

    def _check(self, words: list[bytes], model: Model, reply: Any) -> None:
        keys = set(lookup(words).keys(words))
        is_refusal = isinstance(reply, hiredis.ReplyError) and not str(reply).startswith(_TOO_LONG)
        result = result_of(b"-" + bytes_of(str(reply))) if is_refusal else Result.DONE
        if reply is LOST or result is Result.UNKNOWN:
            self._unknown |= keys
            return
        if result is Result.UNDONE and keys:
            return
        wanted = model(self._values)
        is_read = words[0] in (b"GET", b"MGET", b"GETRANGE")
        is_known = self.is_checking and not keys & self._unknown and not (is_read and not self.level)
        if isinstance(reply, hiredis.ReplyError) and result is Result.DONE:
            reply = _TOO_LONG
        is_right = reply in wanted if type(wanted) is tuple else reply == wanted
        if not is_right and (is_known or not keys or result is Result.WRONG):
            self.workload.fault(f"{words} at {self.level.name} was answered {reply!r}, not {wanted!r}")


def _set(key: bytes, value: bytes, reply: bytes | None, values: Values) -> bytes | None:
    values[key] = value
    return reply


def _append(key: bytes, suffix: bytes, longest: int, values: Values) -> int | str:
    value = values.get(key, b"") + suffix
    if len(value) > longest:
        return _TOO_LONG
    values[key] = value
    return len(value)


def _delete(keys: list[bytes], values: Values) -> tuple[int, int]:
    """One more key is deleted, which may have expired."""
    count = sum([values.pop(key, None) is not None for key in keys])
    return count, count + 1


def _with_short_strings(layout: Callable[[], Settings]) -> Settings:
    settings = layout()
    return evolve(settings, limits=evolve(settings.limits, bulk=STRING_MAX))


@define(eq=False)
class PipelinedStorm(Storm):
    """Clients send at any moment, and mix commands of the native core with others.

    Checks that every request is answered, in its order, and as if the requests had run in that order."""

    kind: ClassVar[str] = "pipelined"
    layouts: ClassVar[tuple[Callable[[], Settings], ...]] = tuple(
        [partial(_with_short_strings, layout) for layout in LAYOUTS]
    )
    few: ClassVar[tuple[Callable[[], Settings], ...]] = tuple(
        [partial(_with_short_strings, layout) for layout in FEW_NODES]
    )
    _at_one: list[Pipeliner] = field(factory=list)

    def _begin(self) -> None:
        home = self.workload.home()
        self._at_one = [Pipeliner(self.workload, home, Level.DC_ONE) for _ in range(2)]
        for program in [*self._at_one, *[Pipeliner(self.workload, home) for _ in range(2)]]:
            program.begin()

    def _strike(self) -> None:
        for program in self._at_one:
            program.is_checking = False  # a fault may lose writes at DC_ONE
        super()._strike()

    def _faults(self) -> list[Callable[[str], None]]:
        return [*super()._faults(), self._stop, self._stop]

    def _stop(self, victim: str) -> None:
        """Stop a node while the others are busy: they hear of it in one turn with clients' requests."""
        self._note(f"stop {victim}")
        node, busy_s = self.simulation.nodes[victim], self.rng.uniform(0.02, 0.2)
        for other in self.simulation.nodes.values():
            if other is not node:
                other.keep_busy(busy_s + _GAP_MAX_S)
        self.simulation.run_for(busy_s)
        node.turn(lambda: node.coordinator.failover.set_state(NodeState.STANDBY))
        self.simulation.run_for(self.rng.uniform(0.05, 0.3))
        self._crash(victim)


@define(eq=False)
class SlowStorm(PipelinedStorm):
    """The nodes have RocksDB on slow disks, and tiny caches."""

    kind: ClassVar[str] = "slow"

    def __attrs_post_init__(self) -> None:
        PipelinedStorm.__attrs_post_init__(self)
        self.simulation.give_slow_disks()
