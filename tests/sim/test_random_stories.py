"""Random stories keep every promise. `STORY_SEEDS` and `SIM_FIRST` choose the seeds of a long search."""

import os

import pytest

from trio_dynomite.testing.stories.checker import check
from trio_dynomite.testing.stories.generator import draw
from trio_dynomite.testing.stories.shrinking import shrink

FIRST, SEEDS = int(os.environ.get("SIM_FIRST", "0")), int(os.environ.get("STORY_SEEDS", "20"))


@pytest.mark.ends_within(900)
@pytest.mark.parametrize("seed", range(FIRST, FIRST + SEEDS))
def test_random_story_keeps_every_promise(seed):
    story, outcome = draw(seed)

    assert outcome.failure is None, f"{outcome.failure!r} in {shrink(story, outcome.kind, plays_max=40)}"
    assert outcome.stage.clients.judged, "a story without a judged read proves nothing"


def test_printed_story_repeats_the_run_that_drew_it():
    story, drawn = draw(1)

    again = eval(str(story), {"check": check})

    assert again.stage.cluster.log == drawn.stage.cluster.log
