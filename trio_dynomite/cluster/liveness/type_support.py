"""What the members allow for the data types of `commands/data_types.py`, for search, and for group locks.

All members count, not only the neighbours. Any of them can be the primary of a request that this node
forwards, or a replica of a key that this node writes as the transaction coordinator.
"""

from collections.abc import Collection

from attrs import define

from trio_dynomite.cluster.liveness.own_state import OwnState
from trio_dynomite.cluster.liveness.peer import Peer
from trio_dynomite.commands.refusals import STRINGS_ONLY
from trio_dynomite.protocol.frames import Ability
from trio_dynomite.storage.store import Store

_ENCODES_ANEW, _SEARCH = int(Ability.ENCODES_ANEW), int(Ability.SEARCH)
_GROUPS = int(Ability.EXCERPTS | Ability.SEARCH)
"""Group locks came with excerpts. Like search, they need a node that has no storage server."""
_PASSES_THROUGH = "ERR this data type does not work in a plain cache (redis.stamps)"
_NO_SEARCH = "ERR search needs memory or RocksDB as storage, which {} lacks"


@define(eq=False)
class TypeSupport:
    """The conclusions of one node or proxy."""

    own: OwnState
    store: Store
    peers: Collection[Peer]
    search_refusal: str = ""
    """Why search is refused now. A member that is down, or not known yet, is no reason."""
    may_splice: bool = False
    """Whether all members, also those that are down, are known to take splices."""
    may_group_locks: bool = False
    """Whether they are known to have `coordinator/locks/groups.py`."""

    def __attrs_post_init__(self) -> None:
        self.update()

    @property
    def refusal(self) -> str:
        """Why the commands of data types are refused."""
        if not self.store.capabilities.has_stamps:
            return _PASSES_THROUGH
        return "" if self.store.capabilities.has_types else STRINGS_ONLY

    @property
    def can_index(self) -> bool:
        """Whether this node sees each change of its records, which a storage server can make by itself."""
        return bool(self.own.abilities & _SEARCH)

    def hear(self, before: int, flags: int) -> None:
        """Follow the flags of a peer's report."""
        if (before ^ flags) & (_ENCODES_ANEW | _GROUPS) or not before:
            self.update()

    def update(self) -> None:
        """Look at the members again."""
        self.own.encodes_anew = self.store.encodes_anew
        everyone = [self.own.flags, *[peer.reported.flags for peer in self.peers]]
        self.may_splice = all([flags and not flags & _ENCODES_ANEW for flags in everyone])
        self.may_group_locks = all([flags & _GROUPS == _GROUPS for flags in everyone])
        known = [peer for peer in self.peers if peer.is_up and peer.reported.flags]
        unable = [peer.name for peer in known if not peer.reported.flags & _SEARCH]
        if not self.can_index:
            unable = ["this node"]
        self.search_refusal = _NO_SEARCH.format(min(unable)) if unable else ""
