"""A request that no node can serve now: whether it may wait, and what its error says."""

from trio_dynomite.cluster.bootstrap.initial_sync import InitialSync
from trio_dynomite.cluster.replication.batch import nothing_done
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.coordinator.requests.request import Caller
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.protocol.replies import error


def may_wait(replica_set: ReplicaSet) -> bool:
    """Whether a replica may soon be back, or this node may soon be ready."""
    may_answer = any(not peer.is_down for peer in replica_set.copies)
    return (
        replica_set.is_primary
        or may_answer
        or (replica_set.is_replica and not replica_set.serves)
        or replica_set.is_retired
    )


def refusal(replica_set: ReplicaSet, spec: CommandSpec, caller: Caller) -> bytes:
    """Return the error for a request that no node can serve."""
    if spec.write:
        return nothing_done(
            replica_set.write_shortfall[caller.write_level] or "no replica can become primary"
        )
    return error(f"NOREPLICAS {replica_set.read_shortfall[caller.read_level] or 'no replica can answer'}")


def why_unserved(
    replica_set: ReplicaSet, caller: Caller, initial_sync: InitialSync, *, writes: bool
) -> str | None:
    """Return why too few replicas can serve a request that has waited; None if they are only late."""
    shortfall = (
        replica_set.write_shortfall[caller.write_level]
        if writes
        else replica_set.read_shortfall[caller.read_level]
    )
    if replica_set.is_replica and not replica_set.serves and initial_sync.waits_for:
        return initial_sync.waits_for
    if not replica_set.has_left:  # it has waited for previous replicas
        return shortfall
    if replica_set.is_retired:
        return None
    uncounted = sorted([one.name for one in replica_set.copies if one.is_open and not one.counts_for_quorums])
    if shortfall and uncounted:
        return f"{shortfall}; {', '.join(uncounted)} may lack data (see `status`)"
    return shortfall
