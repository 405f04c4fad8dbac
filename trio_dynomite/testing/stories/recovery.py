"""The step `settle`: all faults end, and the cluster must then recover.

It may need an operator only if most replicas of a range have lost data. `status` must then name the command.
"""

from collections import Counter
from contextlib import suppress
from math import inf
from typing import Any

from trio_dynomite.cluster.bootstrap.creation import FORMER_SEEDS
from trio_dynomite.cluster.bootstrap.recognition import GIVEN_UP
from trio_dynomite.testing.mistakes import mistakes_in
from trio_dynomite.testing.sim_cluster import datacenter_of, rack_of
from trio_dynomite.testing.stories.impacts import CALM, Impact
from trio_dynomite.testing.stories.limits import MEETING_S
from trio_dynomite.testing.stories.losses import PROBES
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.steps import actions, faults, requests
from trio_dynomite.testing.stories.story import BrokenPromiseError, ImpossibleStepError

RECOVERY_S = 40.0
_LOOK_S = 0.25
_RESTART_S = 3.0
_PATIENCE_S = 5.0
"""How long an operator waits before each look at `status`: longer than nodes wait for each other."""
_GAPS_S = (0, 0, 0, 0, 0.05, 0.3, 1.5, 4)
"""Between two starts."""
_FOUNDING_S = 5.0
"""A new cluster in memory with seeds gets its id within this time."""
_TWO_CLUSTERS = "they are two"
"""If all data was given up, the cluster has another id."""
_INCIDENTS = ("requests_fail", "writes_discarded", "disk_lost_data", "server_lost_data")
_HARMLESS = (*_INCIDENTS, "loss_accepted")
"""Warnings that tell of the past."""


def settle(stage: Stage) -> None:
    """End all faults, start all members with the present file, and read all keys once they are at rest."""
    load_gap_s, cluster = stage.load_gap_s, stage.cluster
    _end_faults(stage)
    _mend_seeds(stage)
    _start_members(stage)
    stage.set_load(inf)
    end_s, look_s = cluster.now_s + RECOVERY_S, cluster.now_s + _PATIENCE_S
    rebalance_s = cluster.now_s + _RESTART_S
    while reason := _why_not_recovered(stage):
        if cluster.now_s > end_s:
            raise BrokenPromiseError("stuck", reason)
        stage.wait(_LOOK_S)
        if cluster.now_s > look_s:
            _operate(stage)
            look_s = cluster.now_s + _PATIENCE_S
        if cluster.now_s > rebalance_s and stage.strangers.seeds is not None and _has_small_new_rack(stage):
            rebalance_s += _RESTART_S
            with suppress(ImpossibleStepError):
                actions.rebalance(stage)
    _note_settled(stage)
    stage.impacts.append(Impact(CALM))
    stage.set_load(load_gap_s)


def _end_faults(stage: Stage) -> None:
    faults.heal(stage)
    if stage.paused:
        faults.resume(stage)
    if stage.full:
        faults.free(stage)
    for name in sorted(stage.drained):
        actions.undrain(stage, name)
    for name in stage.cluster.running:
        if name in stage.storages and name not in stage.members:
            actions.stop(stage, name)
    for name, volume in list(stage.losses.unmounted.items()):
        if name in stage.cluster.running and not volume.is_outdated:
            actions.stop(stage, name)
        if not volume.is_outdated:  # otherwise, the node has gone on with its new directory
            faults.mount(stage, name)


def _mend_seeds(stage: Stage) -> None:
    """Some seed must lead to a node that knows the cluster. A new cluster waits for all of them."""
    strangers = stage.strangers
    if strangers.seeds is None:
        return
    known = [name for name in stage.members if stage.is_cold or name not in strangers.names]
    hosts = list(map(strangers.host_of, known or stage.members))
    seeds = [host for host in strangers.seeds if host in hosts or not stage.is_cold]
    if set(seeds).isdisjoint(hosts):
        seeds.append(hosts[0])
    if seeds != strangers.seeds:
        actions.set_(stage, "cluster.seeds", ",".join(seeds))


def _start_members(stage: Stage) -> None:
    late = stage.strangers.names if stage.has_memory and not stage.is_cold else set()
    _start(stage, [name for name in stage.stopped if name not in late])
    for name in _in_any_order(stage, [name for name in stage.members if name in stage.outdated]):
        stage.wait(_RESTART_S)
        actions.stop(stage, name)
        stage.cluster.start(name)
    if stage.stopped:
        stage.wait(MEETING_S)
        stage.start(stage.stopped)


def _start(stage: Stage, names: list[str]) -> None:
    for name in _in_any_order(stage, names):
        stage.start([name])
        if stage.story.has_limits and stage.stopped and (gap_s := stage.rng.choice(_GAPS_S)):
            stage.wait(gap_s)
            if gap_s > MEETING_S and stage.serving:
                requests.try_read(stage, stage.rng.choice(stage.serving))


def _in_any_order(stage: Stage, names: list[str]) -> list[str]:
    return stage.rng.sample(names, len(names)) if stage.story.has_limits else names


def _operate(stage: Stage) -> None:
    """Do what the manual says after a loss, as far as the faults of the story justify that."""
    cluster, losses = stage.cluster, stage.losses
    if refused := _given_up_and_refused(stage):
        _note(stage, f"wipe {' '.join(refused)}")
        actions.stop(stage, *refused)
        faults.wipe(stage, *refused)
        stage.start(refused)
    elif _may_need_operator(stage) and (name := _asks_for(stage, "accept-loss")):
        blank = [name for name, loss in losses.of.items() if loss.is_blank and name in stage.members]
        ready = [name for name in blank if not cluster.why_not_ready(name) and _has_waiting_keys(stage, name)]
        if ready and stage.level("write") != requests.ONE:
            raise BrokenPromiseError("ready", f"{' '.join(ready)} lost data, and is ready while keys wait")
        _note(stage, f"accept-loss {name}")
        actions.accept_loss(stage, name)
    elif _may_need_operator(stage) and (name := _asks_for(stage, "create")):
        if _says(stage, name, FORMER_SEEDS):
            _delete_former_seeds(stage)
        _note(stage, f"create {name}")
        actions.create(stage, name)
    elif _has_foreign_seed(stage) or _waits_at_vacated_seed(stage):
        _delete_former_seeds(stage)
    elif stage.strangers.seeds is not None and stage.serving:
        _remove_again(stage, stage.serving[0])


def _has_waiting_keys(stage: Stage, name: str) -> bool:
    """Whether a quorum read fails for a key of which this node is a replica."""
    own = [key for key in map(str, range(PROBES)) if name in stage.cluster.replicas(name, key)]
    return any([reply != 0 for reply in stage.cluster.ask_each(name, [f"EXISTS {key}" for key in own])])


def _has_foreign_seed(stage: Stage) -> bool:
    """Whether a node waits because another cluster has taken the address of a former seed."""
    hosts = set(stage.strangers.seeds or ()) - set(map(stage.strangers.host_of, stage.members))
    refusals = [f"refused by the seed {host}:" for host in hosts]
    return any([one in stage.cluster.why_not_ready(name) for name in stage.members for one in refusals])


def _waits_at_vacated_seed(stage: Stage) -> bool:
    """Whether a restored node waits for a seed's former address, where a later member could have its keys."""
    vacated = set(stage.strangers.seeds or ()) - set(map(stage.strangers.host_of, stage.storages))
    older = {name for name, loss in stage.losses.of.items() if not (loss.is_blank or loss.is_unsynced)}
    asking = [name for name in stage.members if vacated and name in older]
    return any([_says(stage, name, "correct cluster.seeds") for name in asking])


def _delete_former_seeds(stage: Stage) -> None:
    hosts = list(map(stage.strangers.host_of, stage.members))
    seeds = ",".join([host for host in stage.strangers.seeds or () if host in hosts])
    _note(stage, f"set cluster.seeds {seeds}")
    actions.set_(stage, "cluster.seeds", seeds)
    actions.stop(stage, *stage.members)
    stage.start(stage.members)


def _given_up_and_refused(stage: Stage) -> list[str]:
    losses = stage.losses
    older = [name for name in stage.members if name in losses.of and losses.of[name].taken]
    refused = [name for name in older if losses.is_given_up and _says(stage, name, GIVEN_UP, _TWO_CLUSTERS)]
    return refused or [name for name in _of_former_cluster(stage) if _says(stage, name, _TWO_CLUSTERS)]


def _of_former_cluster(stage: Stage) -> list[str]:
    """The members that an operator's last command has not reached, unless they have joined those it has."""
    unreached, id_of = stage.losses.unreached, stage.cluster.cluster_id
    kept = {id_of(name) for name in stage.members if name not in unreached} - {0}
    return [name for name in stage.members if name in unreached and id_of(name) not in kept]


def _remove_again(stage: Stage, at: str) -> None:
    for name in sorted(stage.unknown_removals.intersection(stage.cluster.ring_of(at))):
        _note(stage, f"forget {name}")
        stage.cluster.admin(at, "/api/forget", node=name, within_s=_RESTART_S)


def _note(stage: Stage, step: str) -> None:
    stage.cluster.log.append(f"{stage.cluster.now_s:9.4f} OPERATOR {step}")


def _may_need_operator(stage: Stage) -> bool:
    """Whether most replicas of a range have lost data, and not all in a way that they know to be harmless."""
    lost, has_moved = stage.losses.of, stage.changes > stage.settled_changes
    if set(stage.storages.values()) == {"memory"}:
        return False
    if not any(map(stage.cluster.cluster_id, stage.members)):  # a damaged file may be of a cluster
        return any([one.is_blank for one in lost.values()])
    if stage.losses.groups and not has_moved:
        groups = [(group, group & lost.keys()) for group in stage.losses.groups]
        return any(
            [2 * len(hit) > len(group) and any([lost[at].is_blank for at in hit]) for group, hit in groups]
        )
    rings = [racks for datacenter in set(map(datacenter_of, lost)) for racks in stage.racks(datacenter)]
    return any([2 * len(racks & stage.losses.racks) > len(racks) for racks in rings])


def _asks_for(stage: Stage, command: str) -> str:
    """A member whose `status` names the command, or ""."""
    names = sorted(stage.members, key=lambda name: name not in stage.losses.of)
    return next((name for name in names if _says(stage, name, f"trio-dynomite {command}")), "")


def _says(stage: Stage, name: str, *texts: str) -> bool:
    problems = str(stage.cluster.status(name)["problems"])
    return any([text in problems for text in texts])


def _has_small_new_rack(stage: Stage) -> bool:
    """Such a rack waits for more nodes, or for `rebalance`. One that all its nodes have left is new again."""
    sizes = Counter([rack_of(name) for name in stage.members if name not in stage.leaving])
    old = {rack_of(name) for name in stage.settled_members if name not in stage.leaving}
    return any([sizes[rack] < sizes[one] for rack in sizes.keys() - old for one in old])


def _why_not_recovered(stage: Stage) -> str:
    cluster = stage.cluster
    staying = [name for name in stage.members if name not in stage.leaving]
    if reason := cluster.why_unsettled(" ".join(staying)):
        return reason
    status = cluster.status(staying[0])
    if reason := _why_other_members(stage, status) or cluster.why_unsettled(" ".join(stage.members)):
        return reason
    serious = [one for one in status["problems"] if one["severity"] != "notice"]
    if problems := [one["text"] for one in serious if one["kind"] not in _HARMLESS]:
        return f"status shows {problems}"
    if differences := cluster.differences(" ".join(stage.members)):
        return differences[0]
    errors = stage.send_all([one for name in stage.members for one in stage.reads(name)[:: len(staying)]])
    return next(filter(None, errors), "")


def _why_other_members(stage: Stage, status: dict[str, Any]) -> str:
    """Stop the nodes that have left, and compare the others with those that the cluster knows."""
    owners = {node["name"] for node in status["nodes"] if node["owned_ratio"]}
    for name in [name for name in stage.members if name in stage.leaving and name not in owners]:
        stage.cluster.stop(name)
        stage.members.remove(name)
    known = {node["name"]: node["host"] for node in status["nodes"]}
    members = {name: stage.strangers.host_of(name) for name in stage.members}
    if removed := status["cluster"]["removed"]:
        return f"{removed} are not forgotten"
    return "" if known == members else f"the members are {members}, but status lists {known}"


def _note_settled(stage: Stage) -> None:
    if mistakes := mistakes_in(stage.cluster.log, "name_taken"):
        raise BrokenPromiseError("logged", mistakes[0])
    stage.settled_members, stage.settled_changes = list(stage.members), stage.changes
    for names in (stage.leaving, stage.wiped, stage.strangers.names, stage.unknown_removals):
        names.clear()
    stage.losses.note_settled(stage.members)
    firsts = {datacenter_of(name): name for name in reversed(stage.members)}.values()
    was_cold, stage.is_cold = stage.is_cold, False
    if was_cold:
        stage.wait(_FOUNDING_S if stage.story.seeds and stage.has_memory else 0.0)
        stage.send_all([one for name in firsts for one in stage.writes(name, "constant")])
        stage.wait(_LOOK_S)
        stage.losses.constants_written = stage.history.tick()
    if stage.story.has_limits:  # see "A lost write returns" in the manual
        stage.clients.stray_keys = stage.cluster.stray_keys(" ".join(stage.members))
    stage.clients.is_settled = True
    requests.read(stage, *firsts)
    stage.clients.is_settled = False
