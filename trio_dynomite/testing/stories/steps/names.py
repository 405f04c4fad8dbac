"""The nodes of a step, which must be in a certain state."""

from collections.abc import Collection, Iterable

from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.story import require


def among(names: Iterable[str], possible: Collection[str], state: str) -> list[str]:
    """These nodes, or all that are possible. Refuses the step if one is not in that state."""
    chosen = list(names) or sorted(possible)
    require(chosen, f"it needs nodes that are {state}, and there are none now")
    wrong = " ".join([name for name in chosen if name not in possible])
    require(not wrong, f"it needs nodes that are {state} (now: {' '.join(possible) or 'none'}), not {wrong}")
    return chosen


def running(stage: Stage, names: Iterable[str]) -> list[str]:
    """These running nodes, or all."""
    return among(names, [name for name in stage.cluster.running if name in stage.storages], "running")


def stopped(stage: Stage, names: Iterable[str]) -> list[str]:
    """These stopped nodes, or all such members."""
    chosen = list(names) or stage.stopped
    return among(chosen, set(stage.storages) - set(stage.cluster.running), "stopped")


def known(stage: Stage, names: Iterable[str]) -> list[str]:
    """These nodes, or all."""
    return among(names, stage.storages, "known")
