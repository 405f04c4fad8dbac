"""Shorten a failing story, so that it still fails in the same way."""

from collections.abc import Callable, Iterator
from typing import Any

from attrs import evolve

from trio_dynomite.testing.stories.checker import play
from trio_dynomite.testing.stories.story import ImpossibleStepError, Story


def shrink(story: Story, kind: str, plays_max: int = 200, tell: Callable[[Story], object] = id) -> Story:
    """The shortest story found that fails with this kind. It drops large parts first, then single steps.

    `tell` gets each shorter one."""
    size, plays = max(len(story.steps) // 2, 1), 0
    while size and plays < plays_max:
        before, at = story, len(story.steps)
        while at > 0 and plays < plays_max:
            start = max(at - size, 0)
            if shorter := _failing(evolve(story, steps=story.steps[:start] + story.steps[at:]), kind):
                tell(story := shorter)
            at, plays = min(start, len(story.steps)), plays + 1
        size = size // 2 if size > 1 or story == before else 1
    for simpler in _simpler_setups(story):
        story = _failing(evolve(story, **simpler), kind) or story
    return story


def _failing(story: Story, kind: str) -> Story | None:
    """The steps that were possible up to such a failure. Others depended on a step that is gone."""
    try:
        outcome = play(story)
    except ImpossibleStepError:
        return None
    return evolve(story, steps=story.steps[: len(outcome.played)]) if outcome.kind == kind else None


def _simpler_setups(story: Story) -> Iterator[dict[str, Any]]:
    usual = Story(())
    for name in ("racks", "storage", "uses_core", "is_cold", "settings", "has_defaults"):
        if getattr(story, name) != getattr(usual, name):
            yield {name: getattr(usual, name)}
