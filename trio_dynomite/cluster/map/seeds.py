"""The addresses at which a node asks for the members of its cluster, and what it has learned there."""

from collections.abc import Callable, Collection, Iterable, Mapping

from attrs import define, field

from trio_dynomite.membership.member import Member
from trio_dynomite.model import Node

Address = tuple[str, int]
"""Host and peer port."""
SOURCE = "source"
"""Stands for the list of seeds."""


def address_of(node: Member | Node) -> Address:
    """Where its peers call a node."""
    return node.host, node.peer_port


@define(eq=False)
class Seeds:
    """The seeds of one node."""

    met: dict[Address, None] = field(factory=dict)
    """Seeds from CLUSTER MEET."""
    on_met: Callable[[], None] = lambda: None
    """Called when there is a new one."""
    silent: Collection[Address | str] = ()
    """Seeds that did not answer the last question, and SOURCE if their list could not be read."""
    refusals: dict[Address, str] = field(factory=dict)
    """Why seeds have refused this node. Another seed's answer does not change that."""
    ourselves: set[Address] = field(factory=set)
    """Addresses that turned out to be this node's."""
    answered: dict[Address, str] = field(factory=dict)
    """Who has answered at each address. A member may announce another name for its host.

    That is stored, because a member that has left cannot show it again in the next run."""
    are_all_away: bool = False
    """At the last check, no seed was connected. If they return empty, they do not know the cluster."""
    all: Collection[Address] = ()
    """The seeds at that check."""
    others: Collection[Address] = ()
    """The same without this node."""
    _listed_others: Collection[Address] | None = None
    """The same without those from CLUSTER MEET; None if there was no list."""
    _unconnected: Collection[Address] | None = None
    """The result of that check; None while the seeds are unknown."""

    def meet(self, address: Address) -> None:
        """Add a seed."""
        self.met[address] = None
        self.on_met()

    def refused(self, address: Address, reason: str) -> None:
        """Note a refusal: this node must not start a second cluster beside the seed's."""
        self.refusals[address] = reason

    def stored(self) -> list[tuple[str, int, str]]:
        """`answered`, in the form that `recall` reads."""
        return sorted([(*address, name) for address, name in self.answered.items()])

    def recall(self, stored: Iterable[tuple[str, int, str]]) -> None:
        """Read the answers of earlier runs."""
        self.answered |= {(host, port): name for host, port, name in stored}

    def check(
        self,
        listed: Collection[Address] | None,
        own: Address,
        up: Mapping[str, Address],
        away: Iterable[Address],
    ) -> list[Address]:
        """Return the seeds and peers without a connection.

        `listed` is None while there is no list. `up` has the peers that are up, and `away` the addresses at
        which the others may be."""
        ours = {*self.ourselves, own}
        connected = ours.union(up.values())
        self.all = dict.fromkeys([*(listed or ()), *self.met])
        self.others = [one for one in self.all if one not in ours]
        found = [one for one in dict.fromkeys([*self.all, *away]) if one not in connected]
        self._listed_others = None if listed is None else set(listed) - ours
        is_any_up = any([one in connected or self.answered.get(one) in up for one in self.all])
        self.are_all_away = bool(self.all) and not is_any_up
        if listed is not None or self.met:
            self.answered = {one: self.answered[one] for one in found if one in self.answered}
            self._unconnected = found
        self.refusals = {one: self.refusals[one] for one in found if one in self.refusals}
        return found

    @property
    def are_unknown(self) -> bool:
        """Whether there has been no list yet."""
        return self._unconnected is None

    @property
    def are_connected(self) -> bool:
        """Whether all seeds and members were connected at the last check."""
        return self._unconnected is not None and not self._unconnected

    @property
    def name_no_other(self) -> bool:
        """Whether no seed can show this node its cluster, not even one of a list that is yet to be read."""
        return not (self.others or self.silent)

    def name_only(self, peers: Mapping[str, Address]) -> bool:
        """Whether there is a list, and it names no other nodes than this one and these."""
        if self._listed_others is None:
            return False
        return all([one in peers.values() or self.answered.get(one) in peers for one in self._listed_others])

    def unmet(self, known: Mapping[str, Member]) -> list[Address]:
        """The seeds that are no members, present or forgotten."""
        met = self.ourselves.union(map(address_of, known.values()))
        return [one for one in self.all if one not in met and self.answered.get(one) not in known]
