"""The steps in which clients send requests, or time passes."""

from functools import partial
from typing import Literal

from trio_dynomite.testing.sim_cluster import QUORUM
from trio_dynomite.testing.stories.clients import TAGS
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.steps.arguments import Interval, Node, Seconds
from trio_dynomite.testing.stories.steps.names import among
from trio_dynomite.testing.stories.story import BrokenPromiseError

ONE = "DC_ONE"
_Kind = Literal["constant", "string", "field", "counter", "pair"]


def wait(stage: Stage, seconds: Seconds) -> None:
    """Let time pass: `wait 1.5`."""
    stage.wait(float(seconds))


def end(stage: Stage) -> None:
    """End the story without `settle`, because the cluster cannot recover by itself from here."""


def write(stage: Stage, name: Node = "", *kinds: _Kind) -> None:
    """Write all keys but the constant ones, or these kinds, at `DC_QUORUM`. That must succeed."""
    name = among(name.split(), stage.serving, "serving")[0]
    if errors := set(stage.send_all(stage.writes(name, *kinds))) - {""}:
        raise BrokenPromiseError("refused", f"writes through {name}: {sorted(errors)}")


def delete(stage: Stage, name: Node) -> None:
    """Delete the 16 constant keys through a node, at `DC_QUORUM`. That must succeed."""
    items = stage.clients.items_at(*among([name], stage.serving, "serving"), "constant")
    deletions = [partial(stage.clients.write, name, item, deletes=True) for item in items]
    if errors := set(stage.send_all(deletions)) - {""}:
        raise BrokenPromiseError("refused", f"deletions through {name}: {sorted(errors)}")


def try_write(stage: Stage, name: Node) -> None:
    """As `write`, but the writes may fail."""
    stage.send_all(stage.writes(*among([name], stage.serving, "serving")))


def read(stage: Stage, *names: Node) -> None:
    """Read all keys through these nodes, at `DC_QUORUM`. That must succeed."""
    for name in among(names, stage.serving, "serving"):
        if errors := set(stage.send_all(stage.reads(name))) - {""}:
            raise BrokenPromiseError("refused", f"reads through {name}: {sorted(errors)}")


def try_read(stage: Stage, *names: Node) -> None:
    """Read all keys at `DC_QUORUM`, and the constant ones at `DC_ONE`. The reads may fail."""
    chosen = among(names, stage.serving, "serving")
    levels = [QUORUM] if stage.losses.may_lack_constants else [ONE, QUORUM]
    stage.send_all([one for name in chosen for level in levels for one in stage.reads(name, level)])


def load(stage: Stage, gap_s: Interval = "0.2") -> None:
    """From now on, write and read through any node at this interval; `load inf` ends that."""
    stage.set_load(float(gap_s))


def delete_beside(stage: Stage, name: Node) -> None:
    """Write and delete other keys in the same slots, so that these have tombstones to collect."""
    among([name], stage.serving, "serving")
    stage.cluster.connect(name, ONE).send(*[one for tag in TAGS for one in (f"SET {tag} v", f"DEL {tag}")])
    stage.wait(0.05)


def flood(stage: Stage, name: Node) -> None:
    """Fill a cache with keys that have an expiry time."""
    among([name], stage.serving, "serving")
    keys = [f"flood:{stage.history.tick()}" for _ in range(60)]
    stage.cluster.connect(name, ONE).send(*[f"SET {key} {'v' * 4000} EX 3600" for key in keys])
    stage.wait(0.1)


REQUESTS = (wait, end, write, delete, try_write, read, try_read, load, delete_beside, flood)
