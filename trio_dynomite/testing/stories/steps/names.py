"""The arguments of a step: nodes and numbers."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.story import ImpossibleStepError, require


def among(names: Iterable[str], possible: Collection[str], state: str) -> list[str]:
    """These nodes, or all that are possible. Refuses the step if one is not in that state."""
    chosen = list(names) or sorted(possible)
    wrong = " ".join([name for name in chosen if name not in possible]) or "no node"
    fitting = " ".join(possible) or "none"
    require(chosen and set(chosen) <= set(possible), f"not possible with {wrong}; {state}: {fitting}")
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
    return among(names, stage.storages, "the nodes")


def number(text: str) -> float:
    """A number of seconds."""
    try:
        return float(text)
    except ValueError:
        raise ImpossibleStepError(f"{text!r} is no number") from None
