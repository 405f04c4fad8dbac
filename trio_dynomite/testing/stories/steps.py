"""The steps of a story. Each is a word and its arguments, such as `kill a1 b1`, and a function here.

Without names, a step concerns all nodes for which it makes sense. `expectations.py` has more steps.
"""

from __future__ import annotations

from ast import literal_eval
from collections.abc import Collection, Iterable
from contextlib import suppress
from functools import partial
from math import inf
from typing import Any

from trio_dynomite.testing.sim_cluster import datacenter_of, rack_of
from trio_dynomite.testing.stories.clients import TAGS
from trio_dynomite.testing.stories.stage import Backup, Stage
from trio_dynomite.testing.stories.story import BrokenPromiseError, OperatorNeededError, require

ONE = "DC_ONE"
_OPERATOR_S = 3.0
"""How long an operator waits for a command before going on."""
_SLOW_S = 0.3


def among(names: Iterable[str], possible: Collection[str], state: str) -> list[str]:
    """These nodes, or all that are possible. Refuses the step if one is not in that state."""
    chosen = list(names) or sorted(possible)
    require(chosen and set(chosen) <= set(possible), f"not {state}: {sorted(set(chosen) - set(possible))}")
    return chosen


def _running(stage: Stage, names: Iterable[str]) -> list[str]:
    return among(names, [name for name in stage.cluster.running if name in stage.storages], "running")


def _stopped(stage: Stage, names: Iterable[str]) -> list[str]:
    chosen = list(names) or stage.stopped
    return among(chosen, set(stage.storages) - set(stage.cluster.running), "stopped")


def _known(stage: Stage, names: Iterable[str]) -> list[str]:
    return among(names, stage.storages, "a node")


def wait(stage: Stage, seconds: str) -> None:
    """Let time pass."""
    stage.wait(float(seconds))


# Clients


def write(stage: Stage, name: str = "", *kinds: str) -> None:
    """Write all keys but the constant ones, or these kinds, at `DC_QUORUM`. That must succeed."""
    name = among(name.split(), stage.serving, "serving")[0]
    if errors := set(stage.send_all(stage.writes(name, *kinds))) - {""}:
        raise BrokenPromiseError("refused", f"writes through {name}: {sorted(errors)}")


def delete(stage: Stage, name: str) -> None:
    """Delete the 16 constant keys through a node, at `DC_QUORUM`. That must succeed."""
    items = stage.clients.items_at(*among([name], stage.serving, "serving"), "constant")
    deletions = [partial(stage.clients.write, name, item, deletes=True) for item in items]
    if errors := set(stage.send_all(deletions)) - {""}:
        raise BrokenPromiseError("refused", f"deletions through {name}: {sorted(errors)}")


def try_write(stage: Stage, name: str) -> None:
    """As `write`, but the writes may fail."""
    stage.send_all(stage.writes(*among([name], stage.serving, "serving")))


def read(stage: Stage, *names: str) -> None:
    """Read all keys through these nodes, at `DC_QUORUM`. That must succeed."""
    for name in among(names, stage.serving, "serving"):
        if errors := set(stage.send_all(stage.reads(name))) - {""}:
            raise BrokenPromiseError("refused", f"reads through {name}: {sorted(errors)}")


def try_read(stage: Stage, *names: str) -> None:
    """Read all keys at `DC_QUORUM`, and the constant ones at `DC_ONE`. The reads may fail."""
    chosen = among(names, stage.serving, "serving")
    stage.send_all([one for name in chosen for one in [*stage.reads(name, ONE), *stage.reads(name)]])


def load(stage: Stage, gap_s: str = "0.2") -> None:
    """From now on, write and read through any node at this interval; `load inf` ends that."""
    stage.set_load(float(gap_s))


def delete_beside(stage: Stage, name: str) -> None:
    """Write and delete other keys in the same slots, so that these have tombstones to collect."""
    among([name], stage.serving, "serving")
    stage.cluster.connect(name, ONE).send(*[one for tag in TAGS for one in (f"SET {tag} v", f"DEL {tag}")])
    stage.wait(0.05)


def flood(stage: Stage, name: str) -> None:
    """Fill a cache with keys that have an expiry time."""
    among([name], stage.serving, "serving")
    keys = [f"flood:{stage.history.tick()}" for _ in range(60)]
    stage.cluster.connect(name, ONE).send(*[f"SET {key} {'v' * 4000} EX 3600" for key in keys])
    stage.wait(0.1)


# Faults


def kill(stage: Stage, *names: str) -> None:
    """Kill processes."""
    stage.end(_running(stage, names), is_orderly=False)


def unplug(stage: Stage, *names: str) -> None:
    """As `kill`, but what they have just sent is lost, too."""
    stage.end(_running(stage, names), is_orderly=False, power=True)


def pause(stage: Stage, *names: str) -> None:
    """Let processes hang."""
    stage.paused.update(chosen := _running(stage, names))
    stage.cluster.pause(" ".join(chosen))


def resume(stage: Stage, *names: str) -> None:
    """Let them go on."""
    stage.paused.difference_update(chosen := among(names, stage.paused, "paused"))
    stage.cluster.resume(" ".join(chosen))


def isolate(stage: Stage, *names: str) -> None:
    """Cut these nodes off from all others."""
    stage.cut.update(chosen := _known(stage, names))
    stage.cluster.isolate(" ".join(chosen))


def cut(stage: Stage, source: str, target: str, way: str = "") -> None:
    """Cut one link; `cut a1 b1 one-way` only from the first node to the second."""
    stage.cut.update(_known(stage, [source, target]))
    stage.cluster.cut(source, target, is_one_way=way == "one-way")


def slow(stage: Stage, name: str) -> None:
    """Delay all that a node sends."""
    stage.cut.update(_known(stage, [name]))
    stage.cluster.delay(name, " ".join(stage.storages), _SLOW_S, is_one_way=True)


def heal(stage: Stage) -> None:
    """End all cuts and delays."""
    stage.cluster.delay(" ".join(stage.cut), " ".join(stage.storages), 0.0)
    stage.cluster.heal()
    stage.cut.clear()


def reset(stage: Stage, *names: str) -> None:
    """Break the connections between these nodes."""
    stage.cluster.reset_connections(" ".join(_running(stage, names)))


def clock(stage: Stage, name: str, ahead_s: str) -> None:
    """Let the clock of a machine be ahead, or behind."""
    stage.cluster.set_clock(_known(stage, [name])[0], float(ahead_s))


def fill(stage: Stage, *names: str) -> None:
    """Let RocksDB or the storage server of running nodes refuse writes."""
    chosen = _running(stage, names)
    require(all([stage.storages[name].endswith(("redis", "rocksdb")) for name in chosen]), "it never fills")
    stage.full.update(chosen)
    stage.cluster.fill_storage(" ".join(chosen))


def free(stage: Stage, *names: str) -> None:
    """Make room again."""
    stage.full.difference_update(chosen := among(names, stage.full, "full"))
    stage.cluster.fill_storage(" ".join(chosen), after_writes=inf)


def wipe(stage: Stage, *names: str) -> None:
    """Delete the data and the directories of stopped nodes."""
    chosen = _stopped(stage, names)
    stage.require_within_limits(not _lists_other_cluster(stage), "it would join the other cluster")
    for name in chosen:
        stage.cluster.wipe(name)
        stage.snapshots.pop(name, None)
        stage.full.discard(name)
        stage.lose(name, None, is_wiped=True)


def change_storage(stage: Stage, name: str, storage: Any, how: str = "") -> None:
    """As `wipe`, and give the node another kind of storage. With `in-place`, its directory stays."""
    if how != "in-place":
        wipe(stage, name)
    stage.give_storage(_stopped(stage, [name])[0], storage)


def lose(stage: Stage, *names: str) -> None:
    """Empty storage servers, or damage the snapshots of stopped nodes. Their directories stay."""
    chosen = _known(stage, names)
    require(
        all([_has_server(stage, name) or stage.storages[name] == "snapshots" for name in chosen]), "wipe it"
    )
    require(all([_may_get_data(stage, name) for name in chosen]), "it runs")
    for name in chosen:
        stage.cluster.lose_data(name)
        stage.snapshots.pop(name, None)
        stage.drained.discard(name)
        stage.lose(name, None, is_wiped=name in stage.wiped)


def _has_server(stage: Stage, name: str) -> bool:
    return stage.storages[name].endswith("redis")


def _may_get_data(stage: Stage, name: str) -> bool:
    return name not in stage.cluster.running or (_has_server(stage, name) and name in stage.healthy)


# Operators


def start(stage: Stage, *names: str) -> None:
    """Start stopped nodes."""
    chosen = _stopped(stage, names)
    stage.require_within_limits(set(chosen) <= set(stage.members), "it has left the cluster")
    stage.start(chosen)


def stop(stage: Stage, *names: str) -> None:
    """Stop nodes in order."""
    stage.end(_running(stage, names), is_orderly=True)


def restart(stage: Stage, *names: str) -> None:
    """Kill nodes, and start them at once."""
    require(not stage.story.has_limits, "the start may be impossible after the kill")
    chosen = _running(stage, names)
    kill(stage, *chosen)
    start(stage, *chosen)


def drain(stage: Stage, name: str) -> None:
    """Let the others serve a node's keys."""
    stage.drained.update(among([name], stage.serving, "serving"))
    stage.cluster.admin(name, "/api/drain", within_s=_OPERATOR_S)


def undrain(stage: Stage, name: str) -> None:
    """Let a drained node serve again."""
    stage.drained.difference_update(among([name], stage.drained - stage.paused, "drained"))
    stage.cluster.admin(name, "/api/state", state="NORMAL")


def backup(stage: Stage, label: str, *names: str) -> None:
    """Back up running nodes under a label, or stopped ones that are named: `backup monday a1`."""
    there = [*stage.serving, *(stage.stopped if names and not stage.story.has_limits else ())]
    able = [name for name in there if stage.storages[name] not in ("memory", "rocksdb")]
    for name in among(names, able, "able to back up"):
        copy = stage.snapshots[name] = stage.history.copy(name)
        made = Backup(stage.cluster.back_up(name), copy, stage.settled_changes, stage.storages[name])
        stage.backups.setdefault(label, {})[name] = made


def restore(stage: Stage, label: str, *names: str) -> None:
    """Give stopped nodes, or running storage servers, their backups of a label."""
    made = stage.backups.get(label, {})
    fitting = [
        name for name in made if _may_get_data(stage, name) and made[name].storage == stage.storages[name]
    ]
    chosen = among(names, fitting, "stopped with such a backup")
    copies = [made[name].copy for name in chosen]
    if set(chosen) >= set(stage.members) and not stage.cluster.running:
        stage.history.take_back(copies)
    elif any([write.is_given_up for copy in copies for write in copy.writes]):
        stage.require_within_limits(_can_be_put_back(stage, made[chosen[0]]), "put all nodes back together")
        stage.require_within_limits(len(chosen) == 1, "put all nodes back together")
        if stage.story.has_limits:
            stage.history.put_back(copies[0])
            stage.backups.clear()  # deleted keys could return from them
    for name in chosen:
        stage.cluster.restore(name, made[name].data)
        stage.snapshots[name] = made[name].copy
        stage.settled_changes = min(stage.settled_changes, made[name].changes)
        stage.drained.discard(name)
        stage.lose(name, made[name].copy)


def _can_be_put_back(stage: Stage, made: Backup) -> bool:
    """The cases of "Copies are put back one at a time" in `docs/rare-failures.md`."""
    newest = max([write.sent for write in made.copy.writes if write.value not in (None, "1")], default=0)
    return newest > stage.left and made.changes == stage.changes


def set_(stage: Stage, setting: str, value: str, *names: str) -> None:
    """Change a setting in the files: `set cluster.seeds a1,b1`, `set nodes.a2.tokens (31,)`."""
    parsed: Any = value.replace(",", " ")
    with suppress(ValueError, SyntaxError):
        parsed = literal_eval(value)
    stage.cluster.configure({setting: parsed}, on=" ".join(_known(stage, names)))
    if setting == "cluster.seeds":
        stage.strangers.seeds = None if parsed is None else parsed.split()


def edit(stage: Stage, *names: str) -> None:
    """List these nodes in all files, which take effect at a start. Deleted nodes that run go on."""
    deleted = [name for name in stage.members if name not in names]
    stage.require_within_limits(stage.story.seeds is None, "it has seeds")
    stage.require_within_limits(set(deleted) <= set(stage.stopped), "stop a node before you delete it")
    stage.require_within_limits(
        set(names).isdisjoint(set(stage.storages) - set(stage.members)), "it was deleted"
    )
    _require_other_copies(stage, deleted)
    others = [name for name in stage.cluster.nodes if name not in deleted and name not in names]
    stage.cluster.edit(" ".join(names), on=" ".join(dict.fromkeys([*stage.members, *names, *others])))
    for name in names:
        if name not in stage.storages:
            stage.enrol(name)
    for name in deleted:
        stage.lose(name, None)
    stage.members, stage.outdated = list(names), set(stage.cluster.running)
    stage.change_ring()


def _require_other_copies(stage: Stage, names: Collection[str]) -> None:
    for name in names:
        racks, quorum = stage.racks_of(datacenter_of(name))
        gone = racks.intersection(map(rack_of, [*stage.lost, *names]))
        stage.require_within_limits(
            len(gone) < quorum and len(gone) < len(racks), "it may have the last copy"
        )


def add(stage: Stage, name: str, *fields: str) -> None:
    """Set up a machine for a new node with seeds: `add a2 joins=True`, `add a3 replaces='a1'`."""
    require(name not in stage.storages and stage.strangers.seeds is not None, "it cannot be added")
    table = {key: literal_eval(value) for key, _, value in [one.partition("=") for one in fields]}
    if "replaces" in table:
        old = among([table["replaces"]], set(stage.members) - stage.leaving, "a member")[0]
        _require_other_copies(stage, [old])
        _leave(stage, [old])
    settings = {f"nodes.{name}.{key}": value for key, value in table.items()}
    stage.cluster.add(name, settings=settings | {"cluster.seeds": " ".join(stage.strangers.seeds or ())})
    stage.enrol(name)
    stage.change_ring()


def _leave(stage: Stage, names: list[str]) -> None:
    staying = set(stage.members) - stage.leaving - set(names)
    stage.require_within_limits(any(map(stage.strangers.is_seed, staying)), "no seed would be left")
    stage.leaving.update(names)


def _operator_at(stage: Stage) -> str:
    require(stage.strangers.seeds is not None, "it has no seeds")
    return among([], set(stage.serving) & set(stage.healthy), "there to ask")[0]


def remove(stage: Stage, *names: str) -> None:
    """Let nodes hand their slots over. `settle` stops them if they have none left."""
    chosen, at = among(names, set(stage.members) - stage.leaving, "a member"), _operator_at(stage)
    staying = set(stage.settled_members) & set(stage.members) - stage.leaving - set(chosen)
    require(set(map(datacenter_of, chosen)) <= set(map(datacenter_of, staying)), "a datacenter would end")
    _leave(stage, chosen)
    stage.change_ring()
    stage.cluster.admin(at, "/api/plan", remove=",".join(chosen), whole_racks=True, within_s=_OPERATOR_S)


def rebalance(stage: Stage, *weights: str) -> None:
    """Make the shares equal, or give nodes other weights: `rebalance a1=3`."""
    at = _operator_at(stage)
    stage.change_ring()
    stage.cluster.admin(at, "/api/plan", rebalance=True, weights=",".join(weights), within_s=_OPERATOR_S)


def forget(stage: Stage, name: str) -> None:
    """`CLUSTER FORGET` of a stopped node. The cluster may refuse that."""
    among([name], stage.stopped, "a stopped member")
    at = _operator_at(stage)
    _require_other_copies(stage, [name])
    _leave(stage, [name])
    stage.change_ring()
    if "error" not in stage.cluster.admin(at, "/api/forget", node=name, within_s=_OPERATOR_S):
        stage.members.remove(name)
        stage.lose(name, None)


def move(stage: Stage, name: str, host: str, *how: str) -> None:
    """Give a stopped node with seeds another host. With `void`, the old one does not even refuse."""
    require(stage.strangers.seeds is not None, "it has no seeds")
    stage.cluster.move(_stopped(stage, [name])[0], host, leaves_void="void" in how)
    stage.strangers.hosts[name] = host


def start_other_cluster(stage: Stage, host: str) -> None:
    """Start a second cluster with the same names. One of its nodes then gets a host that ours has left."""
    cluster, names = stage.cluster, "other.a1 other.b1 other.c1"
    require("other.a1" not in cluster.nodes and stage.strangers.hosts.get(host, host) != host, "it is in use")
    require(host not in stage.strangers.hosts.values(), "it is in use")
    is_known = not stage.strangers.names and not stage.is_cold and "memory" not in stage.storages.values()
    stage.require_within_limits(is_known, "an empty node could join it")
    cluster.add(names, storage="disk", settings={"cluster.seeds": names})
    cluster.start(names)
    stage.wait(8.0)  # until it has its id
    cluster.ask("other.b1", "SET other:key value")
    cluster.stop("other.a1")
    cluster.move("other.a1", host)
    cluster.start("other.a1")


def _lists_other_cluster(stage: Stage) -> bool:
    hosts = {stage.strangers.hosts.get(name, name) for name in stage.members}
    return "other.a1" in stage.cluster.nodes and not hosts.issuperset(stage.strangers.seeds or ())


def allow_loss(stage: Stage) -> None:
    """Excuse the loss of all writes so far."""
    stage.history.give_up_all()
    stage.allow_torn()


def accept_loss(stage: Stage, name: str) -> None:
    """Restart a node with `storage.accept_loss`, once. That is an `allow-loss`, too."""
    stop(stage, name)
    allow_loss(stage)
    stage.cluster.configure({"storage.accept_loss": True}, on=name)
    stage.cluster.start(name)
    stage.cluster.configure({"storage.accept_loss": False}, on=name)


def end(stage: Stage) -> None:
    """End the story without `settle`, because the cluster cannot recover by itself from here."""
    raise OperatorNeededError("the story says so")


CLIENTS = (wait, end, write, delete, try_write, read, try_read, load, delete_beside, flood)
"""The steps that are neither faults nor an operator's actions."""
FAULTS = (kill, unplug, pause, resume, isolate, cut, slow, heal, reset, clock, fill, free, wipe, lose)
ACTIONS = (
    *(start, stop, restart, drain, undrain, backup, restore, set_, edit, add, remove, rebalance, forget),
    *(move, change_storage, start_other_cluster, allow_loss, accept_loss),
)
