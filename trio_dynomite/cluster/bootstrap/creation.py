"""A cluster is created once. Only its **founders**, the disks that were there, serve without a copy.

A timeout or a refused connection does not show that a node has no data. So:

1. All members and seeds must answer, know the same members, and be empty. Two nodes that create at the same
   time therefore create the same cluster.
2. Unless an operator asks for it, no machine may know of an earlier cluster. Its disks may be unmounted.
3. If no node keeps data, there is none to miss. Such a cache begins without the nodes that are away.

Data of earlier versions, or of a renamed cluster, may have no founders. Its nodes then become these.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from attrs import define

from trio_dynomite.cluster.identity import Founders, Identity, Recorded
from trio_dynomite.cluster.map.members import Members
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.membership.ring import as_owner
from trio_dynomite.membership.seeds import joined
from trio_dynomite.protocol.calls import AskFounder, Founder

EXISTS = "the cluster exists"
"""How the refusal begins if a node has data."""
FORBIDDEN = "it has no data, but"
INCOMPLETE = "it has no data, and a new cluster needs all its nodes and seeds"
"""How an obstacle begins."""
CREATED = "it has created the cluster"
FORMER_SEEDS = "if a seed has left the cluster, delete it from cluster.seeds"
_ASK_S = 0.1
_NO_OWNER = (
    "all nodes only join: if none has kept its data, delete `joins` or `replaces` from the file of one"
)


@define(eq=False)
class Creation:
    """One node's part in creating its cluster."""

    roster: Roster
    identity: Identity
    members: Members
    keep: Callable[[], None]
    """Stores the identity."""
    why_only_by_command: Callable[[], str] = lambda: ""
    """Why this machine cannot tell that there was no cluster before; "" if it can."""
    record: Callable[[Recorded | None], None] = lambda recorded: None
    """Records a cluster that keeps data, apart from that data. None: it has become a cache."""
    recorded: Recorded | None = None
    """What this machine's record has said at the start, or this node has written since."""
    _refusal: str = ""
    """Why the last attempt has failed."""
    _is_asking: bool = False
    _next_s: float = 0.0

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(AskFounder, lambda call: self._founder())

    # The founders

    def join(self, founders: Founders) -> None:
        """Adopt the founders of another node of the cluster, if they are the ones that all nodes adopt."""
        identity, own = self.identity, self.identity.founders
        is_anew = identity.data in founders - own and self._is_empty
        # Caches merge, and nodes of 0.5.0 may found one cluster in overlapping groups.
        is_lower = sorted(founders) < sorted(own) and (founders & own or not identity.durable_nodes)
        if founders and (is_anew or is_lower or not own):
            identity.founders = founders
            self.keep()
            self.members.stored.keep()
            self.keep_record()
            self.roster.log("cluster.identified", cluster=f"{identity.cluster:016x}")

    def keep_record(self) -> None:
        """Let the machine know that the cluster exists, and which nodes have its data."""
        is_behind = self.roster.own.data.is_recovering or not self.roster.has_served
        owners = self._owners | self.forgotten_owners if is_behind else self._owners
        now: Recorded | None = Recorded(self.identity.cluster, owners)
        if self.is_cache:  # a node in memory knows the engines of all others only when it serves
            is_own = self.recorded is not None and self.recorded.cluster == self.identity.cluster
            now = None if is_own and self.roster.has_served else self.recorded
        if self.identity.founders and now != self.recorded:
            self.recorded = now
            self.record(now)

    @property
    def _owners(self) -> frozenset[str]:
        return frozenset([name for name, node in self.roster.own.ring.nodes.items() if node.tokens])

    @property
    def forgotten_owners(self) -> frozenset[str]:
        """The owners in the machine's record of which neither the data nor a peer has told this node."""
        recorded = frozenset[str]() if self.recorded is None else self.recorded.owners
        return recorded.difference(self._owners, self.members.table.data_ring.previous_nodes)

    # What this node can tell

    @property
    def is_cache(self) -> bool:
        """Whether no member keeps data that another could copy."""
        return not (self.roster.settings.copies and self.members.stored.does_any_keep_data)

    @property
    def _is_empty(self) -> bool:
        store = self.roster.store
        has_records = self.roster.settings.copies and not store.is_empty
        return self.members.table.data_ring.ring is None and not (has_records or store.start.other_data)

    def _absent(self) -> list[str]:
        discovery = self.members.discovery
        stopped = [name for name, peer in self.roster.peers.items() if not peer.is_up]
        unmet = [joined(*seed) for seed in discovery.unmet_seeds]
        return sorted(stopped + unmet) + ["the list of seeds"] * discovery.lacks_list

    @property
    def why_wait(self) -> str:
        """Rules 1 and 3, as far as they are about the nodes that this one knows."""
        discovery, absent = self.members.discovery, self._absent()
        answering = [peer for peer in self.roster.peers.values() if peer.is_up]
        if absent and discovery.seeds.refusals:
            address, reason = min(discovery.seeds.refusals.items())
            return f"the seed {joined(*address)} does not accept this node ({reason})"
        if absent and not (self.is_cache and discovery.may_go_on_with(len(answering))):
            remedy = f" ({FORMER_SEEDS})" if self.recorded and discovery.unmet_seeds else ""
            return f"no answer has come from {', '.join(absent)}{remedy}"
        if absent and self.recorded:  # a node in memory has forgotten the engines of its seeds
            return f"no answer has come from {', '.join(absent)}, and `cluster.id` shows that nodes keep data"
        return "a running cluster may yet call" if discovery.may_be_called else ""

    def _why_not_by_itself(self) -> str:
        """Rule 2. An empty founder is in a creation that a crash has interrupted."""
        if self.is_cache or self.identity.is_founder:
            return ""
        if self.identity.founders or self.members.discovery.has_had_data:
            return f"{self.identity.name} has been in a cluster"
        return self.why_only_by_command() if self.identity.is_durable else ""

    def _founder(self) -> Founder:
        table = self.members.table
        ring_digest = 0 if table.has_seeds else self.roster.own.ring.digest
        members = sorted(self.roster.own.ring.nodes)
        why = self.why_wait, self._why_not_by_itself()
        has_ring = table.data_ring.ring is not None
        return Founder(self.identity.data, members, ring_digest, self._is_empty, has_ring, *why)

    @property
    def obstacle(self) -> str:
        """Why an empty node that has met no cluster does not create one, and how to go on; else ""."""
        if not self._is_empty or any(map(self.members.admission.is_unknown_to, self.roster.peers.values())):
            return ""
        waits, forbids = self.why_wait, self._why_not_by_itself()
        if self.is_cache:
            return "" if self.members.table.is_introduced else f"joining: {waits or self._why_not_yet}"
        if self.identity.founders or self.members.discovery.has_had_data:
            return ""
        if forbids:
            return (
                f"{FORBIDDEN} {forbids}{waits and f', and {waits}'}. Mount the data, or start the"
                " nodes that have it. To begin an empty cluster, run `trio-dynomite create`"
            )
        return f"{INCOMPLETE}: {waits or self._why_not_yet}"

    @property
    def is_pending(self) -> bool:
        """Whether nothing shows that there has been a cluster, which could have lost data."""
        has_others = self.members.table.does_any_serve or self.roster.has_served
        return not has_others and self.obstacle.startswith(INCOMPLETE)

    @property
    def _why_not_yet(self) -> str:
        return self._refusal or f"{self._first} has not created the cluster yet"

    @property
    def needs_operator(self) -> bool:
        """Whether somebody must start a node or run a command to end the `obstacle`."""
        return not self.is_cache and bool(self._absent() or self._why_not_by_itself())

    # Creating

    @property
    def _first(self) -> str:
        return min(self.roster.running())

    def tick(self) -> None:
        """Keep the record current. Try to create the cluster, if this is its first node."""
        if self.recorded:
            self.keep_record()
        now_s, table = self.roster.turn.mono_s, self.members.table
        lacks_id = not self.identity.founders and (self.identity.is_durable or bool(self.roster.peers))
        has_ring = table.is_introduced or table.does_any_serve
        lacks_ring = not has_ring and (self.is_cache or self.identity.is_founder)
        if not (lacks_id or lacks_ring) or self._is_asking or now_s < self._next_s:
            return
        if self._first == self.identity.name and not self.why_wait:
            self._is_asking, self._next_s = True, now_s + _ASK_S
            self.create(self._tried, is_command=False)

    def _tried(self, refusal: str) -> None:
        self._is_asking, self._refusal = False, refusal

    def create(self, done: Callable[[str], None], *, is_command: bool = True) -> None:
        """Ask all nodes, and create the cluster if they allow it. `done` gets the reason if not, or ""."""
        answers: dict[str, Any] = {}
        asked = [peer for peer in self.roster.peers.values() if peer.is_up]

        def answered(name: str, answer: Any) -> None:
            answers[name] = answer
            if len(answers) > len(asked):  # the last answer may be the end of a link
                self.roster.turn.soon(lambda: done(self._decide(answers, is_command=is_command)))

        for peer in asked:
            self.roster.broadcasts.send(peer, AskFounder(), partial(answered, peer.name))
        answered(self.identity.name, None)

    def _decide(self, answers: dict[str, Any], *, is_command: bool) -> str:
        own = answers[self.identity.name] = self._founder()
        if reason := _why_not_agreed(answers, own):
            return reason
        if answers.keys() != self.roster.running().keys():
            return "nodes have come or gone meanwhile"
        if with_data := sorted([name for name, one in answers.items() if not one.is_empty]):
            may_lack_nodes = self._absent() or self.members.discovery.may_lack_others
            if not (self.identity.founders or may_lack_nodes or is_command):
                self._found(frozenset([one.data for one in answers.values() if one.has_ring]))
            return f"{EXISTS}: {', '.join(with_data)} has data"
        if reason := _why_not_new(answers, own, is_command=is_command):
            return reason
        has_owner = any([as_owner(one).tokens for one in self.members.table.known.values()])
        if not (has_owner or self.members.discovery.take_default_token()):
            return _NO_OWNER
        self.members.discovery.introduce(CREATED)
        is_lone_cache = not self.identity.is_durable and len(answers) <= 1  # it may still meet its cluster
        if not (self._absent() or is_lone_cache):
            self._found(frozenset([one.data for one in answers.values()]))
        return ""

    def _found(self, founders: Founders) -> None:
        self.join(founders)
        self.roster.report_state()  # a heartbeat has the new founders


def _why_not_agreed(answers: dict[str, Any], own: Founder) -> str:
    for name, one in sorted(answers.items()):
        if not isinstance(one, Founder):
            return f"{name} does not answer, or runs an earlier version"
        if one.why_wait:
            return one.why_wait if one is own else f"{name} says that {one.why_wait}"
        if one.members != own.members:
            return f"{name} knows other members: {', '.join(one.members)}"
    return ""


def _why_not_new(answers: dict[str, Founder], own: Founder, *, is_command: bool) -> str:
    for name, one in sorted(answers.items()):
        if one.ring_digest != own.ring_digest:
            return f"{name} has other [[nodes]]"
        if one.why_only_by_command and not is_command:
            return f"{name} says that {one.why_only_by_command}; `trio-dynomite create` would begin anew"
    return ""
