"""The words of a story, and the functions that play them."""

from collections.abc import Callable, Iterable, Mapping
from types import MappingProxyType

from trio_dynomite.testing.stories.recovery import settle
from trio_dynomite.testing.stories.steps.actions import ACTIONS
from trio_dynomite.testing.stories.steps.expectations import EXPECTATIONS
from trio_dynomite.testing.stories.steps.faults import FAULTS
from trio_dynomite.testing.stories.steps.requests import REQUESTS

_Step = Callable[..., None]


def _by_word(functions: Iterable[_Step]) -> Mapping[str, _Step]:
    return MappingProxyType({one.__name__.strip("_").replace("_", "-"): one for one in functions})


STRIKES = _by_word([*FAULTS, *ACTIONS, settle])
"""The steps whose errors and stalls are recorded."""
STEPS = _by_word([*REQUESTS, *STRIKES.values(), *EXPECTATIONS])
