"""Planted bugs: how many short storms does it take until one of them breaks a promise?"""

import os
from collections.abc import Callable
from unittest.mock import patch

import pytest

from trio_dynomite.testing.invariants import Invariants
from trio_dynomite.testing.stories.generator import draw
from trio_dynomite.testing.stories.story import BrokenPromiseError
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.kinds import STORMS

Plant = Callable[[pytest.MonkeyPatch], None]
SEEDS_MAX = int(os.environ.get("PLANTED_SEEDS", "250"))


@patch.object(Invariants, "check", lambda self: None)  # the checkers must see it as clients do
def find(plant: Plant, kind: str, known: int, name: str = "") -> None:
    """Fail unless a storm of this kind, or a random `story`, fails with the planted bug and passes without.

    `known` is a seed that found it, and spares the search, until the code under test changes the storm.
    `./test -s tests/sim/planted` prints the seeds of today."""
    name = name or plant.__name__
    for seed in (known, *range(SEEDS_MAX)):
        with pytest.MonkeyPatch.context() as planted:
            plant(planted)
            has_failed = _fails(kind, seed)
        if has_failed and not _fails(kind, seed):
            print(f"{name}: found by {kind} {seed}")
            return
    pytest.fail(f"{name} was not found in {SEEDS_MAX} storms")


def _fails(kind: str, seed: int) -> bool:
    if kind == "story":
        return isinstance(draw(seed)[1].failure, BrokenPromiseError)
    try:
        return bool(STORMS[kind](seed, SHORT).run())
    except AssertionError:
        return True
