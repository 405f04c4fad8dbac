"""Steps that check more than the checker always does."""

from functools import partial
from typing import Literal

from trio_dynomite.config.kinds import did_you_mean
from trio_dynomite.testing.sim_client import ErrorReply
from trio_dynomite.testing.stories.clients import TAGS
from trio_dynomite.testing.stories.stage import Stage
from trio_dynomite.testing.stories.steps.arguments import Event, Level, Node, Problem
from trio_dynomite.testing.stories.steps.names import among, running
from trio_dynomite.testing.stories.steps.requests import ONE
from trio_dynomite.testing.stories.story import BrokenPromiseError, require

_READY_S = 10.0
_CALM_S = 6.0
"""Time enough for all nodes to notice a fault."""


def _expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise BrokenPromiseError("unexpected", otherwise)


def expect_ready(stage: Stage, *names: Node) -> None:
    """These nodes become ready. From that moment, they serve the constant keys at `DC_ONE`."""
    cluster, end_s = stage.cluster, stage.cluster.now_s + _READY_S
    for name in among(names, cluster.running, "running"):
        while reason := cluster.why_not_ready(name):
            _expect(cluster.now_s < end_s, f"{name} is not ready: {reason}")
            stage.wait(0.005)
        items = stage.clients.items_at(name, "constant")
        errors = stage.send_all([partial(stage.clients.read, name, item, level=ONE) for item in items])
        _expect(not any(errors), f"{name} is ready, but answers {set(errors)}")


def expect_keys(stage: Stage, name: Node, share: Literal["all", "some", "none"], level: Level = ONE) -> None:
    """A node becomes ready, and reads `all`, `some` or `none` of the constant keys, whatever was promised."""
    running(stage, [name])
    stage.cluster.wait_until(lambda: not stage.cluster.why_not_ready(name), _READY_S)
    reads = [f"EXISTS {item.places[0]}" for item in stage.clients.items_at(name, "constant")]
    found = set(stage.cluster.ask_each(name, reads, level))
    _expect(found == {"all": {1}, "some": {0, 1}, "none": {0}}[share], f"{name} answers EXISTS with {found}")


def expect_info(stage: Stage, name: Node, field: str, value: str = "") -> None:
    """A field of `INFO` has this value: `expect-info a1 tombstones_collected 16`."""
    accepting = list(filter(stage.cluster.accepts_clients, stage.cluster.running))
    fields = stage.cluster.info(*among([name], accepting, "accepting clients"))
    require(field in fields, f"INFO has no field {field!r}{did_you_mean(field, fields)}")
    found = fields[field]
    _expect(found == value, f"{name} has {field}:{found}")


def expect_waiting(stage: Stage, name: Node, *words: str) -> None:
    """A node is not ready, and its reason has these words: `expect-waiting a1 do not answer (b1)`."""
    reason = stage.cluster.why_not_ready(*among([name], stage.cluster.running, "running"))
    _expect(reason and " ".join(words) in reason, f"{name} waits for: {reason or 'nothing'}")


def expect_refused(stage: Stage, name: Node, *words: str) -> None:
    """A node refuses all quorum reads, with errors that have these words."""
    items = stage.clients.items_at(*among([name], stage.cluster.running, "running"), "constant", "string")
    errors = set(stage.send_all([partial(stage.clients.read, name, item) for item in items]))
    _expect(all([error and " ".join(words) in error for error in errors]), f"{name} answers {errors}")


def expect_problem(stage: Stage, name: Node, kind: Problem, *words: str) -> None:
    """`status` shows a problem of this kind, with these words in its text."""
    problems = stage.cluster.problems(*running(stage, [name]))
    seen = f"{name} reports {problems}, and no {' '.join([kind, *words])}"
    _expect(kind in problems and " ".join(words) in problems[kind], seen)


def expect_no_problem(stage: Stage, name: Node, *kinds: Problem) -> None:
    """`status` shows no problem of these kinds, or none at all."""
    problems = stage.cluster.problems(*running(stage, [name]))
    _expect(problems.keys().isdisjoint(kinds or problems), f"{name} reports {problems}")


def expect_no_error(stage: Stage) -> None:
    """Since the last fault or action, no request has failed at a healthy node with three racks or more."""
    impact = stage.impacts[-1]
    _expect(not impact.errors, f"healthy nodes answer {dict(impact.errors)} after {impact.cause}")


def expect_log(stage: Stage, name: Node, event: Event) -> None:
    """A node has logged this event."""
    _expect(stage.cluster.logged(event, name), f"{name} has not logged {event}")


def expect_no_log(stage: Stage, name: Node, event: Event) -> None:
    """A node has never logged this event."""
    _expect(not stage.cluster.logged(event, name), f"{name} has logged {event}")


def expect_members(stage: Stage, name: Node, *members: Node) -> None:
    """`status --json` names these nodes, and no others."""
    known = stage.cluster.members(*running(stage, [name]))
    _expect(sorted(known) == sorted(members), f"{name} knows {known}")


def expect_true_status(stage: Stage, name: Node) -> None:
    """After a calm while, a node serves just the keys that its `status` calls readable."""
    cluster = stage.cluster
    require(stage.level("read") == "DC_QUORUM", 'it needs settings={"consistency.read": "DC_QUORUM"}')
    require(not (stage.cut or stage.outdated or stage.full), "status sees only the links of its own node")
    among([name], stage.serving, "serving")
    stage.wait(_CALM_S)
    if name not in stage.serving:
        return
    said = [_readable(stage, name)]
    replies = cluster.ask_each(name, [f"GET {tag}" for tag in TAGS])
    said.append(_readable(stage, name))
    errors = {reply for reply in replies if isinstance(reply, ErrorReply)}
    if (said == [1, 1] and errors) or (said == [0, 0] and not errors.issuperset(replies)):
        raise BrokenPromiseError("status", f"{name} calls {said[0]:.0%} readable, and answers {set(replies)}")


def _readable(stage: Stage, name: str) -> float:
    """The share of the datacenter that answers a node's quorum reads: the home, or else its own."""
    datacenters = stage.cluster.status(name)["datacenters"]
    return float(next((one for one in datacenters if one["is_home"]), datacenters[0])["readable_ratio"])


EXPECTATIONS = (
    *(expect_ready, expect_waiting, expect_refused, expect_problem, expect_no_problem, expect_no_error),
    *(expect_log, expect_no_log, expect_members, expect_true_status, expect_keys, expect_info),
)
