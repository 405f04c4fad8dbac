"""Planted bugs: how many short storms does it take until one of them breaks a promise?"""

import os
from unittest.mock import patch

import pytest

from trio_dynomite.testing.invariants import Invariants
from trio_dynomite.testing.stories.generator import draw
from trio_dynomite.testing.stories.story import BrokenPromiseError
from trio_dynomite.testing.storms.forms import SHORT
from trio_dynomite.testing.storms.kinds import STORMS

SEEDS_MAX = int(os.environ.get("PLANTED_SEEDS", "250"))


@patch.object(Invariants, "check", lambda self: None)  # the checkers must see it as clients do
def find(name: str, kind: str, known: int) -> None:
    """Fail unless a storm of this kind, or a random `story`, finds what was planted.

    `known` is a seed that found it, and spares the search, until the code under test changes the storm.
    `./test -s tests/sim/planted` prints the seeds of today."""
    for seed in (known, *range(SEEDS_MAX)):
        if _is_found(kind, seed):
            print(f"{name}: found by {kind} {seed}")
            return
    pytest.fail(f"{name} was not found in {SEEDS_MAX} storms")


def _is_found(kind: str, seed: int) -> bool:
    if kind == "story":
        return isinstance(draw(seed)[1].failure, BrokenPromiseError)
    try:
        return bool(STORMS[kind](seed, SHORT).run())
    except AssertionError:
        return True
