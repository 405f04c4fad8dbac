"""The scenarios and their targets.

Ratios are CPU time per operation divided by redis-server's, under the same load in the same round.
"""

import enum
import itertools
from collections.abc import Iterator

from attrs import evolve, frozen

from benchmarks.fill import Fill
from benchmarks.load import RANDOM_KEYS, Load, Work
from benchmarks.operations import INCR, PUBLISH, SET, STRINGS, Operation
from trio_dynomite.model import Level


class Share(enum.Enum):
    """The processes whose CPU time a ratio includes."""

    SERVING = "serving node"
    BUSIEST = "busiest node"
    REPLICA = "each replica"
    ALL = "all nodes"


class Keys(enum.Enum):
    """The keys of a load, which determine the node that does the work."""

    ANY = "any node"
    """Random keys sent to one node, as a plain client does. It forwards those of other primaries."""
    PRIMARY = "token-aware"
    """Keys with one hash tag, sent to their primary, as a token-aware client does."""
    OWNERS = "token-aware, all nodes"
    """Keys of all nodes, each sent to its primary (redis-benchmark --cluster). All nodes count."""


@frozen(kw_only=True)
class Shape:
    """A cluster to start: `nodes` in each of `racks` racks, with reads and writes at `level`."""

    name: str
    racks: int
    level: Level
    nodes: int = 1
    over: "Shape | None" = None
    """Another cluster to compare with instead of redis-server."""

    @property
    def primaries(self) -> int:
        """The number of nodes: each is primary for its share of the keys."""
        return self.racks * self.nodes


@frozen
class Limit:
    """A target: the highest acceptable ratio for a share."""

    share: Share
    ratio: float


class Part(enum.Enum):
    """A part of the scenarios: one table of the results, and a value for `--only`."""

    STRINGS = "strings"
    MESSAGES = "messages"


_OWNERS_KEY = "key:{tag}"
"""redis-benchmark --cluster replaces the tag by one that belongs to the receiving node."""


def _on_all(work: Work, primaries: int) -> Load:
    assert isinstance(work, Load)
    return evolve(work, cluster=True, random_keys=RANDOM_KEYS // primaries)


@frozen(kw_only=True)
class Scenario:
    """One row of the results."""

    part: Part
    shape: Shape
    keys: Keys
    op: Operation
    value_bytes: int
    in_flight: int

    @property
    def name(self) -> str:
        """The name that `--only` matches: `3-racks-quorum/token-aware/SET/32/16`."""
        keys = self.keys.value.replace(", ", "-").replace(" ", "-")
        return f"{self.shape.name}/{keys}/{self.op.name}/{self.value_bytes}/{self.in_flight}"

    @property
    def group(self) -> tuple[Part, Shape, Keys]:
        """The group of scenarios that are measured on the same servers."""
        return self.part, self.shape, self.keys

    @property
    def limits(self) -> tuple[Limit, ...]:
        """The targets for this row; may be empty."""
        return TARGETS.get(self.name, ())

    def work(self, tag: str) -> Work:
        """The load on one server. `tag` is a hash tag whose primary is the node under test."""
        return self.op.work(self._key(tag), self.value_bytes, self.in_flight)

    def cluster_work(self, primaries: int) -> Work:
        """The load of a cluster client on the primaries of a cluster."""
        return _on_all(self.op.work(_OWNERS_KEY, self.value_bytes, self.in_flight), primaries)

    def fill(self, tag: str) -> Fill:
        """The data for a run."""
        return self.op.fill_for(self._key(tag), self.value_bytes)

    def cluster_fill(self, primaries: int) -> Load:
        """Writes random keys to each primary. Only redis-benchmark knows their tags."""
        work = evolve(self.op, words=self.op.fill).work(_OWNERS_KEY, self.value_bytes, 16)
        return _on_all(work, primaries)

    def _key(self, tag: str) -> str:
        return {Keys.ANY: "key", Keys.PRIMARY: f"{{{tag}}}", Keys.OWNERS: _OWNERS_KEY}[self.keys]


ONE_NODE = Shape(name="1-node", racks=1, level=Level.DC_ONE)
RACKS_ONE = Shape(name="3-racks-one", racks=3, level=Level.DC_ONE)
RACKS_QUORUM = Shape(name="3-racks-quorum", racks=3, level=Level.DC_QUORUM)
SHAPES = (ONE_NODE, RACKS_ONE, RACKS_QUORUM)
FOUR_NODES = Shape(name="4-nodes-over-1", racks=1, nodes=4, level=Level.DC_ONE, over=ONE_NODE)

TARGETS = {
    "1-node/any-node/GET/32/1": (Limit(Share.ALL, 1.2),),
    "1-node/any-node/SET/32/1": (Limit(Share.ALL, 1.2),),
    "1-node/any-node/GET/32/16": (Limit(Share.ALL, 1.2),),
    "1-node/any-node/SET/32/16": (Limit(Share.ALL, 1.2),),
    "1-node/any-node/INCR/32/16": (Limit(Share.ALL, 1.2),),
    "3-racks-one/any-node/GET/32/16": (Limit(Share.ALL, 1.3),),
    "3-racks-one/any-node/SET/32/16": (Limit(Share.BUSIEST, 3), Limit(Share.ALL, 5)),
    "3-racks-one/any-node/INCR/32/16": (Limit(Share.BUSIEST, 3), Limit(Share.ALL, 5)),
    "3-racks-quorum/any-node/SET/32/16": (Limit(Share.BUSIEST, 3.5), Limit(Share.ALL, 6)),
    "3-racks-quorum/any-node/GET/32/16": (Limit(Share.ALL, 6),),
    "3-racks-quorum/token-aware-all-nodes/SET/32/16": (Limit(Share.ALL, 3.5),),
    "4-nodes-over-1/token-aware-all-nodes/SET/32/16": (Limit(Share.ALL, 1.1),),
}
"""The targets by scenario name."""
JUDGED = "targets"
"""Selects the scenarios with targets."""


def every() -> Iterator[Scenario]:
    """All scenarios, ordered by group."""
    yield from _strings()
    yield from _messages()


def _strings() -> Iterator[Scenario]:
    for shape in SHAPES:
        # On one node the choice of keys makes no difference; all nodes together are measured with one size.
        choices = (Keys.ANY,) if shape.racks == 1 else tuple(Keys)
        for keys in choices:
            sizes = (32,) if keys is Keys.OWNERS else (32, 1024)
            for size, op, in_flight in itertools.product(sizes, STRINGS, (1, 16)):
                if op is INCR and size != 32:  # counters have a fixed size
                    continue
                yield Scenario(
                    part=Part.STRINGS, shape=shape, keys=keys, op=op, value_bytes=size, in_flight=in_flight
                )
    yield Scenario(
        part=Part.STRINGS, shape=FOUR_NODES, keys=Keys.OWNERS, op=SET, value_bytes=32, in_flight=16
    )


def _messages() -> Iterator[Scenario]:
    for shape, in_flight in itertools.product((ONE_NODE, RACKS_QUORUM), (1, 16)):
        yield Scenario(
            part=Part.MESSAGES,
            shape=shape,
            keys=Keys.PRIMARY,
            op=PUBLISH,
            value_bytes=32,
            in_flight=in_flight,
        )


def select(only: str | None) -> list[Scenario]:
    """The scenario or part named `only`, or all whose names contain it, in order; all for None."""
    scenarios = list(every())
    if only == JUDGED:
        return [each for each in scenarios if each.limits]
    if exact := [each for each in scenarios if only in (each.name, each.part.value)]:
        return exact
    return [each for each in scenarios if only is None or only in each.name]
