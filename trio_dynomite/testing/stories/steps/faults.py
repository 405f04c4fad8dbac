"""The steps in which processes, networks, clocks and storage fail."""

from functools import partial
from itertools import count
from math import inf
from typing import Literal

from trio_dynomite.testing.stories.clients import OnEnd
from trio_dynomite.testing.stories.losses import BLANK, Loss, Volume
from trio_dynomite.testing.stories.stage import Request, Stage
from trio_dynomite.testing.stories.steps.arguments import Node, Offset
from trio_dynomite.testing.stories.steps.names import among, known, running, stopped
from trio_dynomite.testing.stories.story import require

_SLOW_S = 0.3


def kill(stage: Stage, *names: Node) -> None:
    """Kill processes."""
    stage.end(running(stage, names), is_orderly=False)


def unplug(stage: Stage, *names: Node) -> None:
    """Cut the power: what nodes have just sent or not synced is lost. It also strikes killed nodes."""
    stage.unplug(known(stage, names) if names else running(stage, names))


def unplug_at_reply(stage: Stage, through: Node, *names: Node) -> None:
    """As `try-write` through the first node. At the moment of one of the replies, `unplug` the others."""
    writes, chosen = stage.writes(*among([through], stage.serving, "serving")), running(stage, names)
    replies, last = count(), stage.rng.randrange(len(writes))

    def send(write: Request, on_end: OnEnd) -> None:
        def ended(error: str) -> None:
            if next(replies) == last:
                stage.cluster.after(0, partial(stage.unplug, chosen))
            on_end(error)

        write(ended)

    stage.send_all([partial(send, write) for write in writes])
    stage.wait(0.0)


def pause(stage: Stage, *names: Node) -> None:
    """Let processes hang."""
    stage.paused.update(chosen := running(stage, names))
    stage.cluster.pause(" ".join(chosen))


def resume(stage: Stage, *names: Node) -> None:
    """Let them go on."""
    stage.paused.difference_update(chosen := among(names, stage.paused, "paused"))
    stage.cluster.resume(" ".join(chosen))


def isolate(stage: Stage, *names: Node) -> None:
    """Cut these nodes off from all others."""
    stage.cut.update(chosen := known(stage, names))
    stage.cluster.isolate(" ".join(chosen))


def cut(stage: Stage, source: Node, target: Node, way: Literal["", "one-way"] = "") -> None:
    """Cut one link; `cut a1 b1 one-way` only from the first node to the second."""
    require(source != target, "a link needs two different nodes")
    stage.cut.update([source, target])
    stage.cluster.cut(source, target, is_one_way=way == "one-way")


def slow(stage: Stage, name: Node) -> None:
    """Delay all that a node sends."""
    stage.cut.add(name)
    stage.cluster.delay(name, " ".join(stage.storages), _SLOW_S, is_one_way=True)


def heal(stage: Stage) -> None:
    """End all cuts and delays."""
    stage.cluster.delay(" ".join(stage.cut), " ".join(stage.storages), 0.0)
    stage.cluster.heal()
    stage.cut.clear()


def reset(stage: Stage, *names: Node) -> None:
    """Break the connections between these nodes."""
    stage.cluster.reset_connections(" ".join(running(stage, names)))


def clock(stage: Stage, name: Node, ahead_s: Offset) -> None:
    """Let the clock of a machine be ahead, or behind."""
    stage.cluster.set_clock(name, float(ahead_s))


def fill(stage: Stage, *names: Node) -> None:
    """Let RocksDB or the storage server of running nodes refuse writes."""
    chosen = running(stage, names)
    can_fill = all([stage.storages[name].endswith(("redis", "rocksdb")) for name in chosen])
    require(can_fill, "only RocksDB and Redis fill")
    stage.full.update(chosen)
    stage.cluster.fill_storage(" ".join(chosen))


def free(stage: Stage, *names: Node) -> None:
    """Make room again."""
    stage.full.difference_update(chosen := among(names, stage.full, "full"))
    stage.cluster.fill_storage(" ".join(chosen), after_writes=inf)


def wipe(stage: Stage, *names: Node) -> None:
    """Delete the data and the directories of stopped nodes."""
    chosen = stopped(stage, names)
    require_own_seeds(stage)
    for name in chosen:
        stage.cluster.wipe(name)
        _note_empty(stage, name)


def _note_empty(stage: Stage, name: str) -> None:
    stage.snapshots.pop(name, None)
    stage.full.discard(name)
    stage.lose(name, BLANK, is_wiped=True)


def replace(stage: Stage, *names: Node) -> None:
    """As `wipe`, but the machines are new, so they also lack `cluster.id`."""
    chosen = stopped(stage, names)
    others = [name for name in stage.members if name not in chosen and stage.strangers.is_seed(name)]
    is_recorded = any(map(stage.cluster.cluster_id, set(others) - stage.leaving))
    require(is_recorded or not stage.story.has_limits, "that is how a new cluster is set up")
    wipe(stage, *chosen)
    for name in chosen:
        stage.cluster.lose_cluster_id(name)


def unmount(stage: Stage, *names: Node) -> None:
    """Let stopped nodes find empty directories, while their volumes stay intact."""
    chosen, losses = stopped(stage, names), stage.losses
    require(losses.unmounted.keys().isdisjoint(chosen), "it is not mounted")
    require_own_seeds(stage)
    for name in chosen:
        if name in stage.full:
            free(stage, name)
        snapshot = stage.snapshots.get(name, BLANK)
        losses.unmounted[name] = Volume(stage.history.tick(), losses.on(name), losses.of.get(name), snapshot)
        stage.cluster.unmount(name)
        _note_empty(stage, name)


def mount(stage: Stage, *names: Node) -> None:
    """Give stopped nodes those volumes back."""
    losses = stage.losses
    chosen = among(names, losses.unmounted.keys() - stage.cluster.running, "stopped and unmounted")
    outdated = [name for name in chosen if losses.unmounted[name].is_outdated]
    # Otherwise, no node can detect this fault.
    is_noticed = not outdated or (len(outdated) == 1 and stage.would_be_recognized(outdated[0]))
    require(is_noticed or not stage.story.has_limits, "no peer may recognize the older copy")
    for name in chosen:
        volume = losses.unmounted.pop(name)
        stage.cluster.mount(name)
        stage.snapshots[name] = volume.snapshot
        stage.full.discard(name)
        if name in stage.members:  # the volume of a deleted node does not bring that node back
            losses.of.pop(name, None)
        stage.lose(name, Loss(volume.taken, is_hidden=True) if volume.is_outdated else volume.loss)


def lose(stage: Stage, *names: Node) -> None:
    """Empty storage servers, or damage the snapshots of stopped nodes. Their directories stay."""
    chosen = known(stage, names)
    can_lose = all([_has_server(stage, name) or stage.storages[name] == "snapshots" for name in chosen])
    require(can_lose, "it needs snapshots or a storage server; with other storage, write `wipe`")
    require(all([may_get_data(stage, name) for name in chosen]), "the node runs; stop it first")
    for name in chosen:
        stage.cluster.lose_data(name)
        stage.snapshots.pop(name, None)
        stage.drained.discard(name)
        stage.lose(name, BLANK, is_wiped=name in stage.wiped)


def _has_server(stage: Stage, name: str) -> bool:
    return stage.storages[name].endswith("redis")


def may_get_data(stage: Stage, name: str) -> bool:
    """Whether the data of a node can be replaced now."""
    return name not in stage.cluster.running or (_has_server(stage, name) and name in stage.healthy)


def require_own_seeds(stage: Stage) -> None:
    """Refuse an empty node that may call the other cluster ("Two clusters with the same name merge")."""
    hosts = set(map(stage.strangers.host_of, stage.members))
    are_own = "other.a1" not in stage.cluster.nodes or hosts.issuperset(stage.strangers.seeds or ())
    require(are_own or not stage.story.has_limits, "it would join the other cluster")


FAULTS = (
    *(kill, unplug, unplug_at_reply, pause, resume, isolate, cut, slow, heal, reset, clock, fill, free),
    *(wipe, replace, unmount, mount, lose),
)
