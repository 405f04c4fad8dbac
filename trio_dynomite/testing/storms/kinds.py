"""All kinds of storms by name."""

from collections.abc import Mapping
from types import MappingProxyType

from trio_dynomite.testing.storms.calling import CallingStorm
from trio_dynomite.testing.storms.collecting import CollectingStorm, ServedStorm
from trio_dynomite.testing.storms.evicting import EvictingStorm
from trio_dynomite.testing.storms.forgetting import ForgettingStorm
from trio_dynomite.testing.storms.growing import GrowingStorm, RestartingStorm
from trio_dynomite.testing.storms.moving import MovingStorm
from trio_dynomite.testing.storms.pipelining import PipelinedStorm, SlowStorm
from trio_dynomite.testing.storms.proxied import ProxiedStorm
from trio_dynomite.testing.storms.refusing import RefusingStorm
from trio_dynomite.testing.storms.searching import MovingSearchStorm, SearchStorm
from trio_dynomite.testing.storms.spanning import SpanningStorm, SpreadingStorm
from trio_dynomite.testing.storms.storm import (
    DiskStorm,
    FlushedStorm,
    LastingStorm,
    PartedStorm,
    Storm,
    SuccessionStorm,
)
from trio_dynomite.testing.storms.transacting import MinorityStorm, TransactingStorm

_KINDS = (
    Storm,
    PartedStorm,
    SuccessionStorm,
    FlushedStorm,
    CallingStorm,
    LastingStorm,
    CollectingStorm,
    GrowingStorm,
    ServedStorm,
    RestartingStorm,
    PipelinedStorm,
    TransactingStorm,
    ForgettingStorm,
    EvictingStorm,
    SpanningStorm,
    SpreadingStorm,
    SlowStorm,
    DiskStorm,
    MovingStorm,
    MinorityStorm,
    RefusingStorm,
    ProxiedStorm,
    SearchStorm,
    MovingSearchStorm,
)
STORMS: Mapping[str, type[Storm]] = MappingProxyType({storm.kind: storm for storm in _KINDS})
"""The storms by kind."""
