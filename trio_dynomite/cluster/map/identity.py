"""Identity: ids that distinguish nodes, data and clusters with equal names.

All ids are random 64-bit numbers. Each start of a node gets one, its **run**. A node's data has one, stored
with it: the run that first wrote there. A cluster has the data ids of its **founders** and is known by the
lowest. Nodes become founders when a majority of the cluster is connected for the first time. Two majorities
overlap, so nodes that do this at the same time in different groups recognise each other, and all adopt the
same founders.

* A node without founders joins a cluster and merges its data. So do older versions, which send no identity.
* Clusters without a common founder refuse each other, unless no node's data outlives it: then every restart
  forgets the founders.
* Where the founders cannot decide, a caller is **familiar** if this node knows it at its address, or if it
  is or knows this node's seeds (`likeness.py`).
* If two processes use one name, the connected one stays, provided that it answers a ping sent after the other
  has connected. The other one ends with an error, unless it may remember another cluster: then it is only
  refused.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Any

import msgspec
from attrs import define

from trio_dynomite.cluster.map.likeness import expectation, find_namesake, is_alike
from trio_dynomite.cluster.map.seeds import address_of
from trio_dynomite.data.stamp import milliseconds
from trio_dynomite.membership.member import decode_member
from trio_dynomite.membership.stored import founders_of, is_beside_disks, since_ms_of
from trio_dynomite.model import Node, NodeState
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.protocol.messages import Claim, Refuse

if TYPE_CHECKING:
    from trio_dynomite.cluster.acceptor import Acceptor
    from trio_dynomite.cluster.links.link import Link
    from trio_dynomite.cluster.liveness.peer import Peer
    from trio_dynomite.cluster.roster import Roster

TAKEN = 1
"""Code of a REFUSE frame: another node with your name is running, so stop."""
UNPROVEN = 2
"""Code of a REFUSE frame: you must prove the secret, or use TLS."""
LATER_S = 1.0
"""How long other nodes wait for the one with the lowest id to found the cluster."""
_FOREIGN_S = 60.0
"""A refused node that has not called for this time has stopped."""
_UNMET = "this node has yet to meet its own cluster"
_encode = msgspec.msgpack.encode
Founders = frozenset[int]


@define(eq=False)
class Identity:
    """One node's identity, and its checks of others."""

    roster: Roster
    run: int = 0
    """0: this node sends no identity."""
    data: int = 0
    founders: Founders = frozenset()
    durable_nodes: Collection[str] = ()
    """Names of nodes whose data outlives them. If there are any, the founders are a majority of these."""
    on_taken: Callable[[str], None] = lambda reason: None
    """Called when another node with this name is running."""
    is_taken: bool = False
    """`on_taken` was called."""
    _met_s: float | None = None
    """Since when a majority without founders is connected."""
    _has_begun: bool = False
    _kept_loss: int = 0
    _is_upgraded: bool = False
    """The data was begun by a version before 0.3.0."""
    _foreign: tuple[str, str, float] | None = None
    """The last caller of another cluster, why it was refused, and when. With seeds, it may be no peer."""

    def begin(self) -> None:
        """Read from the open store whose data it has, the members of its cluster, and its holdings."""
        if self._has_begun:
            return
        self._has_begun = bool(self.run)
        roster, store = self.roster, self.roster.store
        kept = roster.members.last_ring.identity
        is_copy = kept.get("cluster") != self._cluster_name  # to begin another cluster
        is_own = kept.get("node") == roster.node.name
        if self.run:
            self.founders = frozenset(() if is_copy else kept["founders"])
            if roster.members.has_seeds and store.last_members and not self.founders:
                # The members can outlive the data. Without their id, they could get into another cluster.
                self.founders = frozenset(founders_of(store.last_members, self._cluster_name))
            self.data = kept["data"] if is_own else self.run
        self._kept_loss = kept.get("last_loss", 0)
        self._is_upgraded = kept.get("is_upgraded", store.is_restored)
        newest_ms = milliseconds(store.newest)
        found_ms = (kept.get("found_ms") or newest_ms) if store.is_restored else 0
        roster.histories.setbacks.begin(
            kept.get("setbacks", {}) if is_own else {}, newest_ms, roster.turn.now_ms
        )
        roster.histories.lost_ranges.begin(kept, found_ms)
        roster.latecomers.recall(kept.get("unknown_until", {}).items())
        roster.members.seeds.recall(() if is_copy else kept.get("seeds", ()))
        roster.members.begin(had_no_seeds="awaited" in kept)
        if self.run:
            now_ms = roster.turn.now_ms
            roster.runs.begin({} if is_copy else kept, now_ms, is_own=is_own, is_restored=store.is_restored)
            if store.start.has_lost_data:
                roster.runs.since_ms = since_ms_of(store.last_members) if store.last_members else 0
        holdings = kept.get("holdings")
        if is_copy:  # it needs no former replica, and its new peers must not seem to be older
            holdings = (
                holdings | {"began_ms": 0} if holdings and roster.members.last_ring.has_other_slots else None
            )
        expects_data = self.is_durable or is_beside_disks(store.start.members)
        roster.holdings.recall(holdings, store, roster.members.presumed_ring, expects_data=expects_data)
        if roster.holdings.is_emptied and store.last_members:
            roster.holdings.remember(store.last_members, self._cluster_name, roster.own.view)
        roster.members.keep()
        if is_own and not is_copy:
            self._recall_partitions(kept)
        self.keep()

    def _recall_partitions(self, kept: dict[str, Any]) -> None:
        """Outdated data may lack the end of a partition. Each failover since would look like a conflict."""
        roster = self.roster
        for name, since_ms in kept.get("apart", {}).items():
            if (node := roster.own.view.nodes.get(name)) is None:
                continue
            is_near = node.datacenter == roster.node.datacenter
            if not (is_near and roster.store.start.may_lack_writes):
                heard_ms = kept.get("heard_ms", {}).get(name) or since_ms
                roster.conflicts.recall(
                    node.id, since_ms, heard_ms, has_relay=is_near and not kept["was_alone"]
                )

    def keep(self) -> None:
        """Store the identity, with the holdings, which describe the same data, and the times of starts."""
        store, histories = self.roster.store, self.roster.histories
        stored: dict[str, Any] = {
            "cluster": self._cluster_name,
            "node": self.roster.node.name,
            "data": self.data,
            "founders": sorted(self.founders),
            "is_upgraded": self._is_upgraded,
        }
        if self.last_loss:
            stored["last_loss"] = self.last_loss
        if store.capabilities.is_scannable:
            stored["holdings"] = self.roster.holdings.stored()
            if not self.roster.members.has_seeds:
                stored["awaited"] = sorted(self.roster.peers.keys() - self.roster.members.listed.keys())
            elif seeds := self.roster.members.seeds.stored():
                stored["seeds"] = seeds
            stored["unknown_until"] = dict(self.roster.latecomers.entries())
            stored |= histories.lost_ranges.stored(self.roster.peers)
            stored["setbacks"] = histories.setbacks.stored(self.roster.peers)
            stored["was_alone"] = bool(self.roster.own.abilities & Ability.WAS_ALONE)
            stored |= self.roster.conflicts.stored(self.roster.own.view.nodes.values())
            if stored["apart"] or not self.roster.has_served:  # a replica may yet tell of a loss
                stored["found_ms"] = histories.lost_ranges.found_ms
            stored |= self.roster.runs.stored(self.roster.peers)
        if self.run and (identity := _encode(stored)) != store.metadata.identity:
            store.metadata.keep_identity(identity)
        self.roster.members.keep_age()

    @property
    def _cluster_name(self) -> str:
        return self.roster.settings.cluster

    @property
    def cluster(self) -> int:
        """The id of this node's cluster; 0 before it has founders."""
        return min(self.founders, default=0)

    @property
    def last_loss(self) -> int:
        """The last run in which writes may have been lost that no other replica had; 0 if there was none."""
        roster, start = self.roster, self.roster.store.start
        is_behind = start.has_lost_data or (start.may_lack_writes and self.is_durable)
        if (is_behind and roster.holdings.were_most_behind) or roster.histories.lost_ranges.is_in_this_run:
            return self.run
        return self._kept_loss

    @property
    def ids(self) -> set[int]:
        """The ids that backups of this data have. Those of older versions have 0."""
        return {self.data, 0} if self._is_upgraded else {self.data}

    @property
    def may_be_wiped(self) -> bool:
        """Whether this node's data began empty, and has not been in a whole cluster since."""
        return self.is_durable and not (self.founders or self._is_upgraded)

    @property
    def is_durable(self) -> bool:
        """Whether this node's records are there when it starts again."""
        return self.roster.node.name in self.durable_nodes

    def claim(self, caller: Peer | None = None, *, callee: str | None = None) -> list[Any] | None:
        """The identity for a call to `callee`, or for the answer to a caller; None if none is sent."""
        if not self.run:
            return None
        history, expects = self.roster.histories.own(caller, callee), None
        if callee is not None:
            away = (peer.node for peer in self.roster.peers.values() if not peer.is_up)
            expects = expectation(callee, self.roster.members.seeds.all, away, self._running())
        return Claim(self.run, self.data, self.founders, history, expects).packed()

    def _running(self) -> Iterator[Node]:
        return (peer.node for peer in self.roster.peers.values() if peer.is_up)

    # Incoming connections

    def welcome(self, peer: Peer, claim: Claim) -> list[Any] | None:
        """Accept the identity of a caller, and return the one for the answer."""
        self.join(claim.founders)
        self.roster.histories.hear(peer, claim.history)
        return self.claim(peer)

    def why_refuse(self, members: Sequence[bytes], claim: Claim) -> Refuse | None:
        """Why the caller cannot be the first of `members`; None if it can."""
        if not members:
            return None
        member = decode_member(members[0])
        name, address, seeds = member.name, address_of(member), self.roster.members.seeds
        peer = self.roster.peers.get(name)
        is_expected = peer is not None and address_of(peer.node) == address
        is_familiar, namesake = is_expected or address in seeds.others, None
        if not is_familiar and claim.expects is not None:
            namesake = find_namesake(claim.expects, self._running())
            is_familiar = namesake is None and is_alike(claim.expects, self.roster.node.name, seeds.others)
        foreign = self.why_foreign(claim, is_familiar=is_familiar)
        if foreign is not None:
            self._foreign = name, foreign, self.roster.turn.mono_s
            return Refuse(foreign)
        if not is_familiar and (reason := self._why_unfamiliar(name, peer, claim, namesake)):
            return Refuse(reason)
        refusal = self._why_second(name, peer, claim.run, is_expected=is_expected)
        if refusal is not None and not (is_familiar or self._is_ours(claim)):
            return Refuse(f"another {name!r} runs in this node's cluster, which may not be yours")
        return refusal

    def _is_ours(self, claim: Claim) -> bool:
        """Whether an unfamiliar caller is of this cluster: by its id, or since only its file names one."""
        remembers_cluster = (
            self.roster.members.has_seeds and claim.expects is not None and claim.expects.peers
        )
        return bool(claim.founders & self.founders) or not remembers_cluster

    def _why_unfamiliar(self, name: str, peer: Peer | None, claim: Claim, namesake: str | None) -> str:
        """Why such a caller may be of another cluster, if no two ids can show that."""
        members, own_name = self.roster.members, self.roster.node.name
        if (claim.founders and self.founders) or not (claim.founders or members.has_seeds):
            return ""
        callee = None if claim.expects is None else claim.expects.name  # CLUSTER MEET takes any node
        if callee and callee != own_name:
            return f"this is {own_name!r}, not {callee!r}, and it knows no {name!r} at your address"
        if namesake:
            return f"your cluster and this node's each have a {namesake!r}: they are two"
        if not claim.founders:
            return ""
        if peer is not None or name == own_name:
            return f"{_UNMET}, in which {name!r} is at another address"
        # Only the caller has an id. It may have a seed that has left, at this address.
        seeds = members.seeds
        is_lone = seeds.name_no_other and (callee is None or not seeds.are_unknown)
        is_meant = members.has_seeds and (bool(callee) or is_lone)
        if seeds.are_connected and (is_meant or callee is None):
            return ""
        if is_meant and members.admit_stranger():
            return ""
        return f"{_UNMET}, and knows no {name!r}: give it cluster.seeds that run"

    def why_foreign(self, claim: Claim, *, is_familiar: bool = True) -> str | None:
        """Why a node belongs to another cluster of the same name; None if it does not."""
        if not claim.founders or not self.founders or claim.founders & self.founders:
            return None
        if is_familiar and not self.durable_nodes:
            return None
        return _two(self._cluster_name, min(claim.founders), self.cluster)

    def _why_second(self, name: str, peer: Peer | None, run: int, *, is_expected: bool) -> Refuse | None:
        """Why another process is the node `name`; None if this one can be."""
        if not run or not self.run:
            return None
        if name == self.roster.node.name and run != self.run:
            node = self.roster.node
            return _taken(
                name, node.host, node.peer_port, is_sure=self.roster.own.state is not NodeState.STANDBY
            )
        if peer is None or not peer.is_up or peer.run in (0, run):
            return None
        if peer.link is None or not peer.is_open:
            if is_expected:
                return None  # no other process can have that address
            peer.use()
            return _taken(name, peer.node.host, peer.node.peer_port, is_sure=False)
        if peer.rival != run:
            peer.rival, peer.rival_s = run, self.roster.turn.mono_s
            peer.link.ping()
        is_alive = peer.leased_s >= peer.rival_s and peer.state is not NodeState.STANDBY
        return _taken(name, peer.node.host, peer.node.peer_port, is_sure=is_alive)

    # Outgoing connections

    def met(self, peer: Peer, claim: Claim) -> None:
        """Note the identity of a peer that accepted this node; drop connections of other processes with its
        name."""
        peer.run, peer.data, peer.refusal = claim.run, claim.data, ""
        self.roster.histories.hear_answer(peer, claim.history)
        for acceptor in list(self.roster.acceptors):
            if acceptor.peer is peer and acceptor.run and claim.run and acceptor.run != claim.run:
                acceptor.pipe.close(f"another run of {peer.name} answers at its address")
        self.join(claim.founders)

    def refused(self, peer: Peer | None, refusal: Refuse) -> None:
        """Handle a refusal by a peer or a seed."""
        reason = refusal.reason
        self.roster.members.give_way(reason)
        if peer is not None:
            peer.was_refused = False  # something listens there
            if peer.refusal != reason:
                self.roster.log("peer.refuses", peer=peer.name, reason=reason)
            peer.refusal = reason
            if self.roster.members.is_unknown_to(peer):
                self.roster.holdings.note_elder(peer.name)
                self.keep()
        is_welcome = any(other.is_up for other in self.roster.peers.values())
        if refusal.code == TAKEN and not is_welcome and not self.is_taken:
            self.is_taken = True
            self.on_taken(reason)

    def met_foreign(self, peer: Peer, claim: Claim) -> None:
        """Note a peer of another cluster that has accepted this node, as nodes without data do."""
        self.refused(peer, Refuse(_two(self._cluster_name, self.cluster, min(claim.founders))))

    def has_met(self, peer: Peer) -> bool:
        """Whether a peer has accepted this node's data at some time. Older versions tell no runs."""
        return peer.was_learned or self.roster.runs.has_met(peer.name)

    def unproven(self, peer: Peer, reason: str) -> None:
        """Handle a peer with another secret or authority. That counts as a refusal, whichever is wrong."""
        if peer.refusal != reason:
            self.roster.log("peer.unproven", peer=peer.name, reason=reason)
        peer.refusal = reason

    @property
    def is_refused(self) -> bool:
        """Whether peers refuse this node and none accepts it."""
        peers = self.roster.peers.values()
        return any(peer.refusal for peer in peers) and not any(peer.is_up for peer in peers)

    def refusals(self) -> dict[str, str]:
        """The nodes that run, but refuse this node or are of another cluster, with the reasons."""
        peers = self.roster.peers
        found = {name: f"{name} says: {peer.refusal}" for name, peer in peers.items() if peer.refusal}
        if self._foreign is not None:
            name, reason, called_s = self._foreign
            if name not in peers and self.roster.turn.mono_s - called_s < _FOREIGN_S:
                found[name] = f"{self.roster.node.name} says: {reason}"
        return {name: reason for name, reason in found.items() if name not in peers or not peers[name].is_up}

    # The founders

    def join(self, founders: Founders) -> None:
        """Adopt the founders of another node of the cluster, if they are the ones that all nodes adopt."""
        if self.run and founders and (not self.founders or sorted(founders) < sorted(self.founders)):
            self.founders = founders
            self.keep()
            self.roster.members.keep()
            self.roster.log("cluster.identified", cluster=f"{self.cluster:016x}")

    @property
    def changing(self) -> object:
        """The parts of the identity that peers must learn without a new connection."""
        histories = self.roster.histories
        return self.founders, histories.setbacks.own, histories.lost_ranges.known

    def news(self, link: Link) -> list[Any] | None:
        """The identity for the next ping, if it has changed since the last one."""
        if link.told == self.changing:
            return None
        link.told = self.changing
        return self.claim()

    def hear(self, acceptor: Acceptor, claim: Claim) -> None:
        """Process a peer's new founders, setbacks and lost ranges."""
        foreign = self.why_foreign(claim)
        if foreign is None:
            self.join(claim.founders)
            if acceptor.peer is not None and claim.history is not None:
                self.roster.histories.hear_news(acceptor.peer, claim.history)
        else:
            acceptor.pipe.close(foreign)

    def tick(self) -> None:
        """Found the cluster when a majority of its nodes is connected."""
        voices = self._voices() if self.run and not self.founders else None
        if not voices:
            self._met_s = None
            return
        now, roster = self.roster.turn.mono_s, self.roster
        self._met_s = now if self._met_s is None else self._met_s
        wait_s = 0.0 if self.data == min(voices) else LATER_S
        # Nodes that are still unknown here may be connecting. One that starts late may have an older cluster.
        if roster.members.has_seeds or len(voices) < len(self.durable_nodes):
            wait_s += roster.settings.warm_up_s
        if now - self._met_s >= wait_s:
            self.join(frozenset(voices))
            roster.neighbours.call_all()

    def _voices(self) -> list[int]:
        """The data ids of the nodes that can found the cluster now; empty without a majority."""
        roster = self.roster
        members = roster.members
        if roster.holdings.is_emptied or (roster.store.other_data and not roster.has_served):
            return []  # its former data may name founders, whose nodes would be refused
        here = {peer.name: peer.data for peer in roster.peers.values() if peer.is_up and peer.data}
        if not here or any(peer.refusal for peer in roster.peers.values()):
            return []
        here[self.roster.node.name] = self.data
        if members.has_seeds:  # there is no list of all nodes: all known ones must be connected
            return list(here.values()) if members.seeds.are_among(here) else []
        owners = {name for name, node in roster.own.view.nodes.items() if node.tokens}
        electors = owners.intersection(self.durable_nodes) or owners
        voices = [data for name, data in here.items() if name in electors]
        return (
            voices if 2 * len(voices) > len(electors) and 2 * len(here.keys() & owners) > len(owners) else []
        )


def _two(name: str, yours: int, own: int) -> str:
    return f"your cluster {name!r} is {yours:016x}, this node's is {own:016x}: they are two"


def _taken(name: str, host: str, port: int, *, is_sure: bool) -> Refuse:
    where = f"another node {name!r} is connected, from {host} port {port}"
    if not is_sure:
        return Refuse(f"{where}; call again when it has ended")
    return Refuse(f"{where}, and runs: stop it first, or give this one a name of its own", TAKEN)
