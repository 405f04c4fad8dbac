"""Only an operator gives data up: whose disks a node must wait for, and the command that ends the wait.

A disk may have writes that a node lacks until the node has read it. A member that runs with **another disk**
than before does not end that: its former one may only be unmounted. No disk is left to wait for if a member
keeps no data, or if its settings or a restored backup explain what it has lost.
"""

from collections.abc import Callable, Collection
from math import inf

from attrs import define, field

from trio_dynomite.cluster.liveness.failure_detector import FailureDetector
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.cluster.recovery.runs import Runs
from trio_dynomite.cluster.recovery.sources import Sources
from trio_dynomite.cluster.roster import Roster
from trio_dynomite.protocol.calls import AcceptLoss, GiveUpDisk
from trio_dynomite.protocol.frames import Condition

OR_ACCEPT = "if that data is lost, run `trio-dynomite accept-loss`"


@define(eq=False)
class Losses:
    """The data that one node waits for, and what was given up."""

    roster: Roster
    detector: FailureDetector
    sources: Sources
    runs: Runs
    keep: Callable[[], None]
    """Stores the runs."""
    is_accepted: bool = False
    """The node goes on with what the nodes have that ran at the command. That ends when it has done so."""
    _absent: set[str] = field(factory=set)
    """The others."""
    _accepted_s: float = -inf
    _has_used_setting: bool = False

    def __attrs_post_init__(self) -> None:
        self.roster.broadcasts.listen(AcceptLoss, lambda call: self.accept())
        self.roster.broadcasts.listen(GiveUpDisk, self._on_disk_given_up)

    def why_wait(self, names: Collection[str], unread: Callable[[str], bool]) -> str:
        """Which of these members have disks that this node must wait for; "" if none has."""
        peers = [self.roster.peers[name] for name in sorted(names) if name in self.roster.peers]
        away = [peer.name for peer in peers if unread(peer.name) and self._may_have_data(peer)]
        others = self._with_other_disks(names)
        if away := [name for name in away if self.is_accepted or name not in others]:
            return f"{', '.join(away)} must answer"
        if others and not self.is_accepted:
            return f"{', '.join(others)} must start with the former disk"
        return ""

    def _with_other_disks(self, names: Collection[str]) -> list[str]:
        roster = self.roster
        others = [name for name, peer in roster.peers.items() if peer.reported.flags & Condition.OTHER_DISK]
        own = [roster.node.name] if roster.own.data.is_other_disk else []
        return sorted([name for name in others + own if name in names])

    def _may_have_data(self, peer: Peer) -> bool:
        if self.is_accepted and (peer.name in self._absent or peer.name in self.sources.withheld):
            return False
        return self.detector.may_have_data(peer)

    # The operator's commands

    def why_not_force(self, peer: Peer) -> str:
        """Why removing a member by force would give up the disk of another, too; "" if it would not."""
        for names in self.roster.groups_of(peer.node):
            others = self._with_other_disks(set(names) - {peer.name})
            if others and 2 * (len(others) + 1) > len(names):
                return f"{', '.join(others)} must start with the former disk first; {OR_ACCEPT}"
        return ""

    def give_up_disk(self, name: str) -> None:
        """Let all nodes refuse a member's present data. With others like it, it could go on taking writes."""
        self._on_disk_given_up(call := GiveUpDisk(name, self.roster.turn.now_ms))
        self.roster.broadcasts.tell_all(call, but=name)

    def _on_disk_given_up(self, call: GiveUpDisk) -> bool:
        self.runs.give_up(call.member, call.now_ms)
        self.keep()
        return True

    def accept_everywhere(self, done: Callable[[list[str]], None] = lambda names: None) -> None:
        """Accept on all nodes. `done` gets the names of the running nodes that have lacked data."""
        own = self.accept()
        self.roster.broadcasts.send_all(AcceptLoss(), lambda names: done(sorted(filter(None, [own, *names]))))

    def accept_by_setting(self) -> None:
        """Run that command for a node that cannot go on, if its file says so. That holds once in a run."""
        if self.roster.settings.accepts_loss and not self._has_used_setting:
            self._has_used_setting = True
            self.accept_everywhere()

    def accept(self) -> str:
        """Give up what no connected node has. Return this node's name if it lacks data."""
        self.is_accepted, self._accepted_s = True, self.roster.turn.mono_s
        self._absent = {name for name, peer in self.roster.peers.items() if not peer.is_up}
        return "" if self._is_whole else self.roster.node.name

    @property
    def _is_whole(self) -> bool:
        own = self.roster.own
        return not (own.fitness.lacks_data or own.data.is_recovering)

    def tick(self) -> None:
        """End an acceptance, or it would cover the next loss. An edit of `[[nodes]]` gets time to use it."""
        if self._is_whole and self.roster.turn.mono_s > self._accepted_s + self.roster.settings.warm_up_s:
            self.is_accepted = False
