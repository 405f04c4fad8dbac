"""Outcome queries: revoke the ids of groups that got no replies, ask the replicas, and end the groups."""

from functools import partial

from attrs import define, field

from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.coordinator.forwarding.group import Group, Unknown
from trio_dynomite.coordinator.forwarding.parking import Parking
from trio_dynomite.coordinator.forwarding.parts import spec_of
from trio_dynomite.coordinator.once.outcome import Evidence, outcome_of
from trio_dynomite.coordinator.once.reply_lookup import ReplyLookup
from trio_dynomite.coordinator.once.revocation import Revocation
from trio_dynomite.coordinator.requests.internal_commands import SPAN, inner_of
from trio_dynomite.coordinator.requests.request_id import UNDONE
from trio_dynomite.coordinator.requests.router import Router
from trio_dynomite.coordinator.requests.safe_levels import compare_keys
from trio_dynomite.coordinator.routing.replica_sets import ReplicaSet
from trio_dynomite.model import Level
from trio_dynomite.protocol.calls import AskReplies, FoundReplies, Revoke

_UNDER_WAY_S = 1.0
"""A question and its answer may take so long. If they take longer, it is asked again."""


@define(eq=False)
class OutcomeQueries:
    """The outcome queries of one node."""

    roster: Roster
    router: Router
    parking: Parking
    revocation: Revocation
    reply_lookup: ReplyLookup
    _new: dict[tuple[Peer, ReplicaSet], list[Group]] = field(factory=dict)

    def add(self, group: Group) -> None:
        """Find the outcome of a group. Those that fail together have one outcome query."""
        if not self._new:
            self.roster.turn.soon(self._begin)
        self._new.setdefault((group.peer, group.replica_set), []).append(group)

    def _begin(self) -> None:
        new, self._new = self._new, {}
        for (primary, replica_set), groups in new.items():
            OutcomeQuery(self, primary, replica_set, groups).go_on()


@define(eq=False)
class OutcomeQuery:
    """About groups that went to one primary. It repeats each call that fails, until they have ended."""

    node: OutcomeQueries
    primary: Peer
    replica_set: ReplicaSet
    """As it was when they were sent."""
    groups: list[Group]
    _revoked: set[ReplicaSet] = field(factory=set)
    _evidence: dict[str, Evidence] = field(factory=dict)
    _asked: set[object] = field(factory=set)
    """The replica sets and nodes whose answers are due."""

    def go_on(self) -> None:
        """Take the next step, now and whenever something may have changed."""
        self.groups = [group for group in self.groups if not group.is_over]
        if self.groups:
            self.node.parking.call(self.go_on)
            self._step()

    def _step(self) -> None:
        """After a change of the ring, the keys may have several replica sets."""
        table = self.node.router.table
        present = table.abroad.get(self.replica_set.local, table).of_spans(self.replica_set.spans)
        if unrevoked := [one for one in present if one not in self._revoked]:
            for replica_set in unrevoked:
                self._revoke(replica_set)
        elif self.groups:
            for name in sorted({name for names in self._replica_sets() for name in names} - self._asked):
                self._ask(name)

    def _replica_sets(self) -> set[tuple[str, ...]]:
        """Return the replicas in each ring that the primary may have had."""
        later = [self.replica_set, *self._revoked]
        joints = [one.joint_quorums for one in later] + [group.joint_quorums for group in self.groups]
        return {one.local_names for one in later} | {joint.names for each in joints for joint in each}

    def _revoke(self, replica_set: ReplicaSet) -> None:
        roster, primary = self.node.roster, replica_set.primary
        replica_set.use()
        if replica_set in self._asked or not (replica_set.is_primary or (primary and primary.is_open)):
            return

        def answered(answer: object) -> None:
            self._asked.remove(replica_set)
            if answer is True:
                self._revoked.add(replica_set)
                self._step()

        self._asked.add(replica_set)
        request_ids = [group.request_id for group in self.groups]
        call = Revoke(self.primary.node.id, request_ids, replica_set.spans[0][0], roster.own.ring.digest)
        if primary is None:
            self.node.revocation.revoke(call, answered)
        else:
            roster.broadcasts.send(primary, call, answered)

    def _ask(self, name: str) -> None:
        roster, peer = self.node.roster, self.node.roster.peers.get(name)
        if not (self.groups and (peer.is_up if peer else name == roster.node.name)):
            return
        self._asked.add(name)
        age_s = (roster.turn.steady_ms - min([group.sent_ms for group in self.groups])) / 1000
        request_ids = [group.request_id for group in self.groups]
        call = AskReplies(self.primary.node.id, request_ids, self.replica_set.spans, age_s + _UNDER_WAY_S)
        if peer is None:
            self.node.reply_lookup.look_up(roster.node.id, call, partial(self._heard, name))
        else:
            roster.broadcasts.send(peer, call, partial(self._heard, name))

    def _heard(self, name: str, found: object) -> None:
        self._asked.remove(name)
        if not isinstance(found, FoundReplies):
            return
        self._evidence[name] = Evidence.of(found, self.node.roster.turn.steady_ms)
        facts = self.primary.name, self._replica_sets(), self._evidence
        groups, self.groups = [group for group in self.groups if not group.is_over], []
        for group in groups:
            replies = [
                known or outcome_of((group.request_id, at), group.sent_ms, *facts) or b""
                for at, known in enumerate(group.known)
            ]
            if all(replies):
                self.node.roster.turn.soon(partial(self._end, group, replies))
            else:
                self.groups.append(group)

    def _end(self, group: Group, replies: list[bytes]) -> None:
        """A record shows that a majority has a write. Where a reply promises more, compare the replicas."""
        keys, level = list[bytes](), group.level
        for args, reply in zip(group.requests, replies, strict=False):
            is_joint = spec_of(args) is SPAN
            if reply != UNDONE and (level is not Level.DC_QUORUM or (is_joint and self.replica_set.remote)):
                spec, inner = inner_of(args[1:]) if is_joint else (spec_of(args), args)
                keys += spec.keys(inner)

        def compared(reason: str | None) -> None:
            if reason is None:
                group.settle(replies)
            else:
                group.end(Unknown(reason))

        if keys:
            compare_keys(self.node.router, keys, level, compared)
        else:
            group.settle(replies)
