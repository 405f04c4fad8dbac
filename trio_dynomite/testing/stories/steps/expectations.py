"""Steps that check more than the checker always does."""

from __future__ import annotations

from functools import partial

from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.spelling import is_in_source
from trio_dynomite.testing.stories.clients import TAGS
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.steps.names import among
from trio_dynomite.testing.stories.steps.requests import ONE
from trio_dynomite.testing.stories.story import BrokenPromiseError, require, require_among

_READY_S = 10.0
_CALM_S = 6.0
"""Time enough for all nodes to notice a fault."""


def _expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise BrokenPromiseError("unexpected", otherwise)


def expect_ready(stage: Stage, *names: str) -> None:
    """These nodes become ready. From that moment, they serve the constant keys at `DC_ONE`."""
    cluster, end_s = stage.cluster, stage.cluster.now_s + _READY_S
    for name in among(names, cluster.running, "running"):
        while reason := cluster.why_not_ready(name):
            _expect(cluster.now_s < end_s, f"{name} is not ready: {reason}")
            stage.wait(0.005)
        items = stage.clients.items_at(name, "constant")
        errors = stage.send_all([partial(stage.clients.read, name, item, level=ONE) for item in items])
        _expect(not any(errors), f"{name} is ready, but answers {set(errors)}")


def expect_keys(stage: Stage, name: str, share: str, level: str = ONE) -> None:
    """A node becomes ready, and reads `all`, `some` or `none` of the constant keys, whatever was promised."""
    require_among(share, ("all", "some", "none"))
    stage.cluster.wait_until(lambda: not stage.cluster.why_not_ready(name), _READY_S)
    reads = [f"EXISTS {item.places[0]}" for item in stage.clients.items_at(name, "constant")]
    found = set(stage.cluster.ask_each(name, reads, level))
    _expect(found == {"all": {1}, "some": {0, 1}, "none": {0}}[share], f"{name} answers EXISTS with {found}")


def expect_info(stage: Stage, name: str, field: str, value: str = "") -> None:
    """A field of `INFO` has this value: `expect-info a1 tombstones_collected 16`."""
    found = stage.cluster.info(name)[field]
    _expect(found == value, f"{name} has {field}:{found}")


def expect_waiting(stage: Stage, name: str, *words: str) -> None:
    """A node is not ready, and its reason has these words: `expect-waiting a1 do not answer (b1)`."""
    reason = stage.cluster.why_not_ready(*among([name], stage.cluster.running, "running"))
    _expect(reason and " ".join(words) in reason, f"{name} waits for: {reason or 'nothing'}")


def expect_refused(stage: Stage, name: str, *words: str) -> None:
    """A node refuses all quorum reads, with errors that have these words."""
    items = stage.clients.items_at(*among([name], stage.cluster.running, "running"), "constant", "string")
    errors = set(stage.send_all([partial(stage.clients.read, name, item) for item in items]))
    _expect(all([error and " ".join(words) in error for error in errors]), f"{name} answers {errors}")


def expect_problem(stage: Stage, name: str, kind: str, *words: str) -> None:
    """`status` shows a problem of this kind, with these words in its text."""
    require(is_in_source(kind), "there is no such kind of problem")
    problems = stage.cluster.problems(name)
    _expect(kind in problems and " ".join(words) in problems[kind], f"{name} reports {problems}")


def expect_no_problem(stage: Stage, name: str, *kinds: str) -> None:
    """`status` shows no problem of these kinds, or none at all."""
    require(all(map(is_in_source, kinds)), "there is no such kind of problem")
    problems = stage.cluster.problems(name)
    _expect(problems.keys().isdisjoint(kinds or problems), f"{name} reports {problems}")


def expect_log(stage: Stage, name: str, event: str) -> None:
    """A node has logged this event."""
    _expect(stage.cluster.logged(event, name), f"{name} has not logged {event}")


def expect_no_log(stage: Stage, name: str, event: str) -> None:
    """A node has never logged this event."""
    _expect(not stage.cluster.logged(event, name), f"{name} has logged {event}")


def expect_members(stage: Stage, name: str, *members: str) -> None:
    """`status` lists these nodes, and no others."""
    known = [node["name"] for node in stage.cluster.status(name)["nodes"]]
    _expect(sorted(known) == sorted(members), f"{name} knows {known}")


def expect_true_status(stage: Stage, name: str) -> None:
    """After a calm while, a node serves just the keys that its `status` calls readable."""
    cluster = stage.cluster
    require(
        stage.story.settings.get("consistency.read") == "DC_QUORUM", "status would speak of another level"
    )
    require(not (stage.cut or stage.outdated or stage.full), "status sees only the links of its own node")
    among([name], stage.serving, "serving")
    stage.wait(_CALM_S)
    if name not in stage.serving:
        return
    said = [cluster.status(name)["datacenters"][0]["readable_ratio"]]
    replies = cluster.ask_each(name, [f"GET {tag}" for tag in TAGS])
    said.append(cluster.status(name)["datacenters"][0]["readable_ratio"])
    errors = {reply for reply in replies if isinstance(reply, ErrorReply)}
    if (said == [1, 1] and errors) or (said == [0, 0] and not errors.issuperset(replies)):
        raise BrokenPromiseError("status", f"{name} calls {said[0]:.0%} readable, and answers {set(replies)}")


EXPECTATIONS = (
    *(expect_ready, expect_waiting, expect_refused, expect_problem, expect_no_problem),
    *(expect_log, expect_no_log, expect_members, expect_true_status, expect_keys, expect_info),
)
