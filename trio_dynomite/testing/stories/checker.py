"""Play a story, and judge it."""

import re
from collections.abc import Iterable, Sequence
from typing import Any

from attrs import define, field

from trio_dynomite.testing.stories.clients import KEY_LEGEND
from trio_dynomite.testing.stories.proofreading import Proofreader, proofread, proofread_options
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.story import BrokenPromiseError, ImpossibleStepError, Story
from trio_dynomite.testing.stories.vocabulary import STEPS, STRIKES

_LOSSES = ("absent", "stale", "undeleted", "torn")
"""The kinds of failure that `allow-loss` excuses."""
_REPLACE_DATA = ("restore", "wipe", "replace", "lose", "change-storage")


@define(eq=False)
class Outcome:
    """What has happened in a story."""

    stage: Stage
    played: list[str] = field(factory=list)
    """The steps up to the one that failed."""
    failure: Exception | None = None
    """A `BrokenPromiseError`, or any other exception of a node."""

    @property
    def kind(self) -> str:
        """The kind of the failure, or ""."""
        return "" if self.failure is None else getattr(self.failure, "kind", type(self.failure).__name__)

    @property
    def is_over(self) -> bool:
        """Whether no more steps can follow."""
        return self.failure is not None or self.played[-1:] == ["end"]

    @property
    def operators_steps(self) -> list[str]:
        """The first word of each step that the story's operator has added, since the cluster waited."""
        return [line.split()[2] for line in self.stage.cluster.log if " OPERATOR " in line]

    def proofread(self, steps: Sequence[str]) -> None:
        """Raise ImpossibleStepError if these further steps have a mistake."""
        stage = self.stage
        reader = Proofreader(list(stage.storages), list(stage.backups), stage.strangers.seeds is not None)
        reader.read(steps, len(self.played))

    def play(self, step: str) -> None:
        """Play one more step that was proofread. Raises ImpossibleStepError if it makes no sense now."""
        stage, (word, *arguments) = self.stage, step.split()
        impacts, line = list(stage.impacts), len(stage.cluster.log)
        stage.impacts += impacts[-1].followed_by(word) if word in STRIKES else []
        stage.cluster.log.append(f"{stage.cluster.now_s:9.4f} STEP {step}")
        try:
            STEPS[word](stage, *arguments)
        except ImpossibleStepError as refusal:
            stage.impacts = impacts
            del stage.cluster.log[line]
            raise ImpossibleStepError(f"step {len(self.played) + 1}, {step!r}: {refusal}") from None
        except Exception as failure:
            self.failure = failure
        self.played.append(step)

    def then(self, steps: str) -> Outcome:
        """Go on after `end`, and fail as `check` does. No `settle` follows unless the steps have one."""
        self.proofread(further := Story(steps).steps)
        for step in further:
            if self.failure is None:
                self.play(step)
        if self.failure is not None:
            if isinstance(self.failure, BrokenPromiseError):
                self.failure.args = ("\n".join([str(self.failure), *self._explanations()]),)
            self.failure.add_note("\n".join([*self.stage.cluster.log[-60:], f"after {self.played}"]))
            raise self.failure
        return self

    def _explanations(self) -> list[str]:
        """What the writer of the story needs to know about a broken promise."""
        lines, unexcused = [], ""
        for step in self.played:
            if (word := step.split()[0]) in (*_REPLACE_DATA, "allow-loss", "accept-loss"):
                unexcused = step if word in _REPLACE_DATA else ""
        if unexcused and self.kind in _LOSSES and not self.stage.story.has_limits:
            lines.append(
                f"If docs/guarantees.md lets `{unexcused}` lose writes, put the step `allow-loss` after it."
                " Otherwise, this is a bug."
            )
        if self.kind == "refused":
            lines.append(
                "Without a quorum, use `try-write` or `try-read`. Just after a fault, `wait 1.5` first."
            )
        return lines + [KEY_LEGEND] * bool(re.search(r"dc\d:", str(self.failure)))


def begin(story: Story) -> Outcome:
    """Proofread a story, set up its cluster, and start that unless the story does."""
    proofread(story)
    outcome = Outcome(Stage.of(story))
    if not story.is_cold:
        outcome.play("settle")
        outcome.played.clear()
    return outcome


def play(story: Story) -> Outcome:
    """Play a story until its end or its first failure."""
    outcome = begin(story)
    for step in (*story.steps, "settle"):
        if not outcome.is_over:
            outcome.play(step)
    return outcome


def check(steps: str | Iterable[str], **setup: Any) -> Outcome:
    """Fail unless a story keeps all promises: `check("write; kill a1", storage="memory")`."""
    proofread_options(setup)
    return play(Story(steps, **setup)).then("")
