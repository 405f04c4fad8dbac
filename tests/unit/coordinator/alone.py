"""A coordinator without a server, gossip or a driver."""

from math import inf

from trio_dynomite.node.coordinator_factory import build_coordinator
from trio_dynomite.protocol.replies import OK


def ignore(*anything):
    pass


def build_alone(*arguments, **options):
    """As `build_coordinator`. What it would ask of the missing parts has no effect."""
    coordinator = build_coordinator(*arguments, **options)
    coordinator.read_mono_s = lambda: -inf
    coordinator.is_indexing = coordinator.roster.lacks_majority = lambda: False
    coordinator.failover.on_state = coordinator.failover.on_replica_sets = ignore
    coordinator.roster.busy.on_busy = coordinator.disk.on_unstored = ignore
    coordinator.acknowledgements.on_primary_failed = coordinator.eviction.look_at_indexes = ignore
    coordinator.homes.steps.is_drained = lambda: True
    coordinator.walker.drop_indexes = lambda level, done: done(OK)
    return coordinator
