"""The user's choice of a side for the keys that a comparison cannot decide. No I/O."""

import os
from collections.abc import Iterable
from enum import Enum, auto

from attrs import define, field

from trio_dynomite.commands.patterns import matches

HOW_TO_CHOOSE = (
    "Choose a side for these keys: start this command again with --prefer-source 'PATTERN' for the keys of"
    " applications that still use the source, and with --prefer-cluster 'PATTERN' for those of applications"
    " that have moved. The other side's changes to them are dropped. '*' stands for all such keys"
)


class Side(Enum):
    """Whose value a key gets."""

    CLUSTER = auto()
    SOURCE = auto()


@define(eq=False)
class Choices:
    """The patterns of both flags, and the keys that they have decided."""

    _patterns: list[tuple[bytes, Side]] = field(factory=list)
    """The longest is first, so that '*' can stand for all other keys."""
    decided: dict[tuple[int, bytes], Side] = field(factory=dict)

    @classmethod
    def of(cls, source: Iterable[str], cluster: Iterable[str]) -> Choices:
        """Of two matching patterns of the same length, that of the cluster counts: it overwrites nothing."""
        sides = [(one, Side.CLUSTER) for one in cluster] + [(one, Side.SOURCE) for one in source]
        return cls(sorted([(os.fsencode(one), side) for one, side in sides], key=lambda one: -len(one[0])))

    def side_of(self, key: bytes) -> Side | None:
        """The side that the user prefers for a key."""
        return next((side for pattern, side in self._patterns if matches(pattern, key)), None)

    def decide(self, database: int, key: bytes) -> Side | None:
        """Like `side_of`, for a key that would otherwise be named."""
        if side := self.side_of(key):
            self.decided[database, key] = side
        return side
