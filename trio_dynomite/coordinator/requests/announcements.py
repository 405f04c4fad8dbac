"""Decide whether a push or a message must wait for the earlier writes of its connection.

Another client acts on an **announcement**, so what was written before must be readable by then. Requests on
different replica sets run in parallel, so an announcement waits until the earlier writes have their replies.
If one of them fails, it is refused (`skipping.py`). A pipeline that would wait very often runs as a
transaction (`pipelines.py`).
"""

import re
from collections.abc import Sequence
from functools import lru_cache
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.commands.spec import MESSAGE, CommandSpec, Routing
from trio_dynomite.commands.table import SPECS
from trio_dynomite.coordinator.requests.internal_commands import (
    AS,
    IN,
    NEAR,
    TRANSACTION,
    TRY,
    contents_of,
    inner_of,
)
from trio_dynomite.data.databases import name_of

if TYPE_CHECKING:
    from trio_dynomite.coordinator.requests.router import Router
    from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet

Requests = Sequence[tuple[CommandSpec, list[bytes]]]
"""One request, or those of a transaction, as their client sent them."""

_WRAPPERS = (AS.name.encode(), IN.name.encode())
_ANNOUNCING = b"|".join([re.escape(name) for name, spec in SPECS.items() if spec.announces])
_MAY_ANNOUNCE = re.compile(
    rb"""call(?!\s*\(\s*["'](?!(?:%b)["'])\w+["']\s*[,)])""" % _ANNOUNCING, re.IGNORECASE
)
"""Finds `redis.call` and `pcall`, except with the literal name of a command that announces nothing."""


@define
class Unanswered:
    """The writes of one connection since it last had all its replies, without those answered immediately."""

    kinds: int = 0
    """Their `CommandSpec.write_kind`, combined."""
    replica_set: ReplicaSet | None = None
    """Their replica set; None if they have several, or the next requests cannot travel with them."""

    def add(self, kind: int, replica_set: ReplicaSet | None) -> None:
        """Note a write whose reply comes later."""
        self.replica_set = replica_set if self.replica_set is replica_set or not self.kinds else None
        self.kinds |= kind

    def hold(self, announces: int, replica_set: ReplicaSet | None) -> bool:
        """Whether an announcement must wait.

        Requests of one read and one replica set share their frames and their deadline, so they fail together.
        A later push could outlive a write, and reach the next primary. All replicas keep their order, and the
        reply to a blocking command waits for the copy on its node.
        """
        return depends(announces, self.kinds) and (replica_set is None or replica_set is not self.replica_set)

    def add_requests(self, router: Router, requests: Requests) -> None:
        """Like `add`, for any requests that have run together."""
        kinds = 0
        for spec, _ in requests:
            kinds |= spec.write_kind
        if kinds:
            self.add(kinds, _replica_set_of(router, requests))

    def hold_requests(self, router: Router, requests: Requests) -> bool:
        """Like `hold`, for any requests that run together."""
        kinds = of_requests(router, requests)
        return bool(kinds) and self.hold(kinds, _replica_set_of(router, requests))


def depends(announces: int, kinds: int) -> bool:
    """Whether an announcement depends on earlier writes of these kinds. Pushes of one kind do not."""
    has_one_kind = not announces & (announces - 1)
    return bool(announces and kinds & ~(announces if has_one_kind else announces & MESSAGE))


def refusal_after(error: bytes) -> str:
    """Return the error for an announcement behind a write that has ended with `error`.

    It is not TRYAGAIN, on which libraries would repeat the push without the write."""
    cause = error[1:].split(maxsplit=1)[0].decode("ascii", "replace")
    return (
        f"SKIPPED an earlier write of this pipeline has failed with {cause}, and this request may"
        " announce it; nothing was done, send both again"
    )


def of_requests(router: Router, requests: Requests) -> int:
    """Return what requests that run together may announce."""
    kinds = 0
    for spec, args in requests:
        kinds |= of_script(router, args) if spec.write and _runs_script(spec) else spec.announces
    return kinds


def may_announce(router: Router, spec: CommandSpec, args: list[bytes]) -> bool:
    """Whether a request announces anything, in the form in which it goes to another node."""
    if spec is AS or spec is IN or spec is NEAR or spec is TRY:
        return may_announce(router, *inner_of(args[1:]))
    if spec is TRANSACTION:
        return any([one and may_announce(router, one, entry) for one, entry in contents_of(spec, args)[1]])
    return bool(of_requests(router, [(spec, args)]))


def of_script(router: Router, args: list[bytes]) -> int:
    """Return what a request that runs a script announces: MESSAGE if it may push or publish, else 0."""
    while args[0] in _WRAPPERS:
        args = args[2:]
    source = router.keyspace.scripts.source_of(args[0].lower(), args[1])
    return MESSAGE if source is None or _may_call_one(source) else 0


@lru_cache(maxsize=64)
def _may_call_one(source: bytes) -> bool:
    return _MAY_ANNOUNCE.search(source) is not None


def _runs_script(spec: CommandSpec) -> bool:
    return spec.routing is Routing.KEY and "scripting" in spec.categories


def _replica_set_of(router: Router, requests: Requests) -> ReplicaSet | None:
    """Return the replica set of all that the requests use; None if there may be several."""
    table = router.table
    if any([spec.routing is Routing.SESSION for spec, _ in requests]):
        return None
    if len(table.replica_sets) == 1:
        return table.replica_sets[0]
    if any([_runs_script(spec) for spec, _ in requests]):
        return None  # it may use keys that it does not declare
    replica_sets = {table.of_key(name_of(0, key)) for spec, args in requests for key in spec.keys(args)}
    return replica_sets.pop() if len(replica_sets) == 1 else None
