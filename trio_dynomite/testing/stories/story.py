"""A story as data, and the ways in which it can fail."""

from collections.abc import Iterable, Mapping

from attrs import field, frozen

from trio_dynomite.testing.machine import Storage
from trio_dynomite.testing.sim_cluster import Changes


def _split(steps: str | Iterable[str]) -> tuple[str, ...]:
    parts = steps.replace("\n", ";").split(";") if isinstance(steps, str) else steps
    return tuple([" ".join(part.split()) for part in parts if part.strip()])


@frozen
class Story:
    """A cluster, and what happens to it: `Story("write; kill a1; wait 2; read b1")`.

    Before the first step, all nodes serve and have some keys. After the last one comes `settle`."""

    steps: tuple[str, ...] = field(converter=_split)
    nodes: str = "a1 b1 c1"
    storage: Storage = "disk"
    racks: Mapping[str, Storage] = field(factory=dict)
    """The racks with another kind of storage."""
    seeds: str | None = None
    settings: Changes = field(factory=dict)
    seed: int = 1
    uses_core: bool = True
    is_cold: bool = False
    """Whether the steps begin before any node has started. The first `settle` then writes the keys."""
    has_limits: bool = False
    """Whether a write may be lost with the last disk that had it, and `settle` starts nodes in any order.
    Otherwise, only `allow-loss` and `accept-loss` excuse a loss."""
    has_defaults: bool = False
    """Whether levels, primaries, homes and repair are those of a file that states none."""

    def __str__(self) -> str:
        """Python source that checks this story."""
        usual = Story(())
        names = [one.name for one in Story.__attrs_attrs__[1:]]
        given = [name for name in names if getattr(self, name) != getattr(usual, name)]
        lines = ['"""', *self.steps, '""",', *[f"{name}={getattr(self, name)!r}," for name in given]]
        return "\n    ".join(["check(", *lines]) + "\n)"


class BrokenPromiseError(AssertionError):
    """The checker's verdict."""

    def __init__(self, kind: str, details: str) -> None:
        super().__init__(f"{kind}: {details}")
        self.kind = kind


class ImpossibleStepError(Exception):
    """A mistake in a story, or a step that is impossible now or that the manual forbids. It is not played."""


def require(condition: object, what: str) -> None:
    """Refuse a step unless its condition holds."""
    if not condition:
        raise ImpossibleStepError(what)
