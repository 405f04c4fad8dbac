"""How long Hypothesis searches for faults.

A usual run draws half of the examples that a test asks for, the same ones each time. With TIMES_EXAMPLES=20
it is 20 times as many, and others in each run. Examples have no time limit, because machines are noisy.
"""

import os
from typing import Any

from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import engine, providers

TIMES = float(os.environ.get("TIMES_EXAMPLES", "0.5"))
engine.MAX_SHRINKING_SECONDS = 100  # else a test's time is over before it tells what was found
if TIMES <= 1:
    # Hypothesis also draws the constants of all loaded modules. Examples would then change with every edit,
    # and with the tests that a worker has run before.
    providers._get_local_constants = lambda: providers._local_constants

as_asked = settings.__init__


def searching(self: settings, *args: Any, **options: Any) -> None:
    """The settings that a test asks for, but for how many examples it draws, and by what chance."""
    if TIMES > 1:
        options.pop("derandomize", None)
    if "max_examples" in options:
        options["max_examples"] = _times(options["max_examples"])
    as_asked(self, *args, **options)


def _times(examples: int) -> int:
    return max(int(examples * TIMES), min(examples, 5))


settings.register_profile("search", max_examples=_times(100), derandomize=TIMES <= 1, deadline=None)
settings.load_profile("search")
settings.__init__ = searching  # type: ignore[method-assign]


def settings_for(examples: int, steps: int = 50) -> settings:
    """So many examples, the same each time, however slow they are and whatever fixtures they share."""
    return settings(
        derandomize=True,
        deadline=None,
        suppress_health_check=list(HealthCheck),
        max_examples=examples,
        stateful_step_count=steps,
    )
