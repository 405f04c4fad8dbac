"""Play a story, and judge it."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from inspect import signature
from types import MappingProxyType
from typing import Any

from attrs import define, field

from trio_dynomite.testing.stories.recovery import settle
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.steps.actions import ACTIONS
from trio_dynomite.testing.stories.steps.expectations import EXPECTATIONS
from trio_dynomite.testing.stories.steps.faults import FAULTS
from trio_dynomite.testing.stories.steps.requests import REQUESTS
from trio_dynomite.testing.stories.story import ImpossibleStepError, OperatorNeededError, Story, require

_Step = Callable[..., None]


def _by_word(functions: Iterable[_Step]) -> Mapping[str, _Step]:
    return MappingProxyType({one.__name__.strip("_").replace("_", "-"): one for one in functions})


_STRIKES = _by_word([*FAULTS, *ACTIONS, settle])
STEPS = _by_word([*REQUESTS, *_STRIKES.values(), *EXPECTATIONS])
"""The words of a story."""


@define(eq=False)
class Outcome:
    """What has happened in a story."""

    stage: Stage
    played: list[str] = field(factory=list)
    """The steps up to the one that failed."""
    failure: Exception | None = None
    """A `BrokenPromiseError`, or any other exception of a node."""
    waits_for: str = ""
    """Why the story has ended early, if the cluster needs an operator as the manual allows."""

    @property
    def kind(self) -> str:
        """The kind of the failure, or ""."""
        return "" if self.failure is None else getattr(self.failure, "kind", type(self.failure).__name__)

    @property
    def is_over(self) -> bool:
        """Whether no more steps can follow."""
        return bool(self.failure or self.waits_for)

    def play(self, step: str) -> None:
        """Play one more step. Raises ImpossibleStepError."""
        word, *arguments = step.split()
        if word not in STEPS:
            raise ImpossibleStepError(f"{word!r} is no step; the steps are: {', '.join(STEPS)}")
        stage, parameters = self.stage, signature(STEPS[word])
        try:
            parameters.bind(stage, *arguments)
        except TypeError as mistake:
            raise ImpossibleStepError(f"{step!r}: {mistake}. {STEPS[word].__doc__}") from None
        impacts, line = list(stage.impacts), len(stage.cluster.log)
        stage.impacts += impacts[-1].followed_by(word) if word in _STRIKES else []
        stage.cluster.log.append(f"{stage.cluster.now_s:9.4f} STEP {step}")
        try:
            STEPS[word](stage, *arguments)
        except ImpossibleStepError as refusal:
            stage.impacts = impacts
            del stage.cluster.log[line]
            raise ImpossibleStepError(f"{step!r}: {refusal}") from None
        except OperatorNeededError as reason:
            self.waits_for = str(reason)
        except Exception as failure:
            self.failure = failure
        self.played.append(step)

    def then(self, steps: str) -> Outcome:
        """Go on after `end`, and fail as `check` does. No `settle` follows unless the steps have one."""
        for step in Story(steps).steps:
            if self.failure is None:
                self.play(step)
        if self.failure is not None:
            self.failure.add_note("\n".join([*self.stage.cluster.log[-60:], f"after {self.played}"]))
            raise self.failure
        return self


def begin(story: Story) -> Outcome:
    """Set up the cluster of a story, and start it unless the story does."""
    outcome = Outcome(Stage.of(story))
    if not story.is_cold:
        outcome.play("settle")
        outcome.played.clear()
    return outcome


def play(story: Story) -> Outcome:
    """Play a story until its end or its first failure."""
    require("end" not in story.steps[:-1], "steps follow `end`; give them to `then`")
    outcome = begin(story)
    for step in (*story.steps, "settle"):
        if not outcome.is_over:
            outcome.play(step)
    return outcome


def check(steps: str | Iterable[str], **setup: Any) -> Outcome:
    """Fail unless a story keeps all promises: `check("write; kill a1", storage="memory")`."""
    return play(Story(steps, **setup)).then("")
