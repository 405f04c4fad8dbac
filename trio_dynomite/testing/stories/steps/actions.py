"""The steps of an operator."""

from ast import literal_eval
from collections.abc import Iterable
from contextlib import suppress
from typing import Any, Literal

from trio_dynomite.testing.machine import SYNCED, Storage
from trio_dynomite.testing.sim_cluster import datacenter_of
from trio_dynomite.testing.stories.losses import BLANK
from trio_dynomite.testing.stories.stage import Backup, Stage
from trio_dynomite.testing.stories.steps.arguments import (
    Field,
    Label,
    ListedNode,
    NewLabel,
    NewNode,
    Node,
    Weight,
)
from trio_dynomite.testing.stories.steps.faults import kill, may_get_data, require_own_seeds, wipe
from trio_dynomite.testing.stories.steps.names import among, known, running, stopped
from trio_dynomite.testing.stories.story import require

_OPERATOR_S = 3.0
"""How long an operator waits for a command before going on."""


def start(stage: Stage, *names: Node) -> None:
    """Start stopped nodes."""
    stage.start(stopped(stage, names))


def stop(stage: Stage, *names: Node) -> None:
    """Stop nodes in order."""
    stage.end(running(stage, names), is_orderly=True)


def restart(stage: Stage, *names: Node) -> None:
    """Kill nodes, and start them at once."""
    require(not stage.has_strangers, "the start may be impossible after the kill")
    chosen = running(stage, names)
    kill(stage, *chosen)
    start(stage, *chosen)


def drain(stage: Stage, name: Node) -> None:
    """Let the others serve a node's keys."""
    stage.drained.update(among([name], stage.serving, "serving"))
    stage.cluster.admin(name, "/api/drain", within_s=_OPERATOR_S)


def undrain(stage: Stage, name: Node) -> None:
    """Let a drained node serve again."""
    stage.drained.difference_update(among([name], stage.drained - stage.paused, "drained"))
    stage.cluster.admin(name, "/api/state", state="NORMAL")


def backup(stage: Stage, label: NewLabel, *names: Node) -> None:
    """Back up running nodes under a label, or stopped ones that are named: `backup monday a1`."""
    there = [*stage.serving, *(stage.stopped if names and not stage.story.has_limits else ())]
    able = [name for name in there if stage.storages[name] != "memory"]
    for name in among(names, able, "serving, with other storage than memory"):
        loss = stage.snapshots[name] = stage.losses.copy_of(name)
        data, binding = stage.cluster.back_up(name), stage.history.binding()
        made = Backup(data, loss, binding, stage.settled_changes, stage.storages[name])
        stage.backups.setdefault(label, {})[name] = made


def restore(stage: Stage, label: Label, *names: Node) -> None:
    """Give stopped nodes, or running storage servers, their backups of a label: `restore monday a1`."""
    made = stage.backups.get(label, {})
    for name in names:
        require(may_get_data(stage, name), f"{name} is running; stop it first")
    fitting = [
        name for name in made if may_get_data(stage, name) and made[name].storage == stage.storages[name]
    ]
    chosen = among(names, fitting, "stopped with such a backup")
    if set(chosen) >= set(stage.members) and not stage.cluster.running:
        for write in made[chosen[0]].binding:  # the cluster begins anew from there
            write.is_lost = False
    for name in chosen:
        stage.cluster.restore(name, made[name].data)
        if stage.storages[name] not in SYNCED:  # it looks like the data after a crash, so peers merge it
            stage.clients.allow_torn({write for write in made[name].binding if not write.binds})
        stage.snapshots[name] = made[name].loss
        stage.settled_changes = min(stage.settled_changes, made[name].changes)
        stage.drained.discard(name)
        stage.losses.note_restore(name)
        stage.lose(name, made[name].loss)
    if stage.losses.of.keys() >= set(stage.members):
        stage.unknown_removals = stage.storages.keys() - set(stage.members)


def value_of(text: str) -> Any:
    """The value of a `set` step: a literal of Python, or else words with commas for spaces."""
    with suppress(ValueError, SyntaxError):
        return literal_eval(text)
    return text.replace(",", " ")


def set_(stage: Stage, setting: str, value: str, *names: Node) -> None:
    """Change a setting in the files: `set cluster.seeds a1,b1`, `set nodes.a2.tokens (31,)`."""
    parsed = value_of(value)
    stage.cluster.configure({setting: parsed}, on=" ".join(known(stage, names)))
    if setting == "cluster.seeds":
        stage.strangers.seeds = None if parsed is None else parsed.split()


def edit(stage: Stage, *names: ListedNode) -> None:
    """List these nodes in all files, which take effect at a start. Deleted nodes that run go on."""
    deleted = [name for name in stage.members if name not in names]
    others = [name for name in stage.cluster.nodes if name not in deleted and name not in names]
    stage.cluster.edit(" ".join(names), on=" ".join(dict.fromkeys([*stage.members, *names, *others])))
    for name in names:
        if name not in stage.storages:
            stage.enrol(name)
    stage.members, stage.outdated = list(names), set(stage.cluster.running)
    stage.changes += 1
    for name in deleted:
        stage.lose(name, BLANK)


def table_of(fields: Iterable[str]) -> dict[str, Any]:
    """The keys and values of an `add` step."""
    return {key: literal_eval(value) for key, _, value in [one.partition("=") for one in fields]}


def add(stage: Stage, name: NewNode, *fields: Field) -> None:
    """Set up a new node with seeds, without starting it: `add a2 joins=True`, `add a3 replaces='a1'`."""
    require_own_seeds(stage)
    table = table_of(fields)
    if "replaces" in table:
        old = among([table["replaces"]], set(stage.members) - stage.leaving, "members")[0]
        _leave(stage, [old])
    settings = {f"nodes.{name}.{key}": value for key, value in table.items()}
    stage.cluster.add(name, settings=settings | {"cluster.seeds": " ".join(stage.strangers.seeds or ())})
    stage.enrol(name)
    stage.changes += 1


def _leave(stage: Stage, names: list[str]) -> None:
    staying = set(stage.members) - stage.leaving - set(names)
    require(any(map(stage.strangers.is_seed, staying)) or not stage.has_strangers, "no seed would be left")
    stage.leaving.update(names)


def _operator_at(stage: Stage) -> str:
    return among([], set(stage.serving) & set(stage.healthy), "there to ask")[0]


def remove(stage: Stage, *names: Node) -> None:
    """Let nodes hand their slots over. `settle` stops them if they have none left."""
    chosen, at = among(names, set(stage.members) - stage.leaving, "members"), _operator_at(stage)
    staying = set(stage.settled_members) & set(stage.members) - stage.leaving - set(chosen)
    require(set(map(datacenter_of, chosen)) <= set(map(datacenter_of, staying)), "a datacenter would end")
    _leave(stage, chosen)
    stage.changes += 1
    stage.cluster.admin(at, "/api/plan", remove=",".join(chosen), whole_racks=True, within_s=_OPERATOR_S)


def rebalance(stage: Stage, *weights: Weight) -> None:
    """Make the shares equal, or give nodes other weights: `rebalance a1=3`."""
    at = _operator_at(stage)
    stage.changes += 1
    stage.cluster.admin(at, "/api/plan", rebalance=True, weights=",".join(weights), within_s=_OPERATOR_S)


def forget(stage: Stage, name: Node) -> None:
    """`CLUSTER FORGET` of a stopped node. The cluster may refuse that."""
    among([name], stage.stopped, "stopped members")
    at = _operator_at(stage)
    _leave(stage, [name])
    stage.changes += 1
    if "error" not in stage.cluster.admin(at, "/api/forget", node=name, within_s=_OPERATOR_S):
        stage.members.remove(name)
        stage.lose(name, BLANK)


def move(stage: Stage, name: Node, host: str, how: Literal["", "void"] = "") -> None:
    """Give a stopped node with seeds another host. With `void`, the old one does not even refuse."""
    stage.cluster.move(stopped(stage, [name])[0], host, leaves_void=bool(how))
    stage.strangers.hosts[name] = host


def start_other_cluster(stage: Stage, host: str) -> None:
    """Start a second cluster with the same names. One of its nodes then gets a host that ours has left."""
    cluster, names = stage.cluster, "other.a1 other.b1 other.c1"
    require("other.a1" not in cluster.nodes and stage.strangers.host_of(host) != host, "it is in use")
    require(host not in stage.strangers.hosts.values(), "it is in use")
    is_known = not stage.strangers.names and not stage.is_cold and "memory" not in stage.storages.values()
    require(is_known or not stage.story.has_limits, "an empty node could join it")
    cluster.add(names, storage="disk", settings={"cluster.seeds": names})
    cluster.start(names)
    stage.wait(8.0)  # until it has its id
    cluster.ask("other.b1", "SET other:key value")
    cluster.stop("other.a1")
    cluster.move("other.a1", host)
    cluster.start("other.a1")


def allow_loss(stage: Stage) -> None:
    """Excuse the loss of all writes so far."""
    stage.losses.excuse_all()


def accept_loss(stage: Stage, name: Node) -> None:
    """Run `trio-dynomite accept-loss` at a node. That excuses what none of the nodes has that it reaches."""
    among([name], set(stage.cluster.running) - stage.paused, "running")
    reached = [name] if name not in stage.healthy else stage.healthy
    stage.losses.accept(reached)
    stage.cluster.admin(name, "/api/accept-loss", within_s=_OPERATOR_S)


def create(stage: Stage, name: Node) -> None:
    """Run `trio-dynomite create` at a node. If it succeeds, that excuses what no running node has."""
    among([name], stage.healthy, "healthy")
    if stage.cluster.admin(name, "/api/create", within_s=_OPERATOR_S).get("created"):
        stage.losses.accept(stage.healthy)
        for lost in stage.losses.of:  # they were empty, also if only the power had failed
            stage.losses.of[lost] = BLANK


def change_storage(stage: Stage, name: Node, storage: Storage, how: Literal["", "in-place"] = "") -> None:
    """As `wipe`, and give the node another kind of storage. With `in-place`, its directory stays."""
    require(name not in stage.losses.unmounted, "it is not mounted")
    if how != "in-place":
        wipe(stage, name)
    stage.give_storage(stopped(stage, [name])[0], storage)


ACTIONS = (
    *(start, stop, restart, drain, undrain, backup, restore, set_, edit, add, remove, rebalance, forget),
    *(move, change_storage, start_other_cluster, allow_loss, accept_loss, create),
)
