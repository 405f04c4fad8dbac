"""What the data of releases before 0.3.0 says about the members, which these did not store."""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING

from attrs import frozen

from trio_dynomite.storage.authors import has_other_authors
from trio_dynomite.topology.view import View

if TYPE_CHECKING:
    from trio_dynomite.membership.member import Member
    from trio_dynomite.model import Node
    from trio_dynomite.storage.store import Store


@frozen
class OldData:
    """What a node with seeds has found at its start. The default stands for any other data, or none."""

    lacks_members: bool = False
    """The node has run, but has stored no members."""
    had_others: bool = False
    """Such data shows that there were other members."""

    @classmethod
    def of(cls, store: Store, node: Node, *, has_founders: bool) -> OldData:
        """Examine an open store."""
        has_run = store.is_restored or (store.capabilities.is_scannable and has_founders)
        if store.last_members or not has_run:
            return cls()
        return cls(lacks_members=True, had_others=has_founders or has_other_authors(store, node.id))

    def presumed_ring(self, view: View, without_seeds: Collection[Node]) -> View:
        """The ring of data that names none. These releases needed tokens to divide a rack with seeds."""
        return View.of(without_seeds, view.partitioner) if without_seeds and self.lacks_members else view


def names_no_members(store: Store, stored: Collection[Member]) -> bool:
    """Whether there is data, but only the file can say whose."""
    return store.is_restored and not stored


def is_of_old_release(member: Member) -> bool:
    """Whether a stored member last ran a release that did not announce whether it keeps its data."""
    return member.is_durable is None and bool(member.incarnation)
