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

_HAS_TYPES, _ENCODES_ANEW = int(Ability.DATA_TYPES), int(Ability.ENCODES_ANEW)
_SEARCH = int(Ability.SEARCH)
_GROUPS = int(Ability.EXCERPTS | Ability.SEARCH)
"""Group locks came with excerpts. Like search, they need a node that has no storage server."""
_BOTH = _HAS_TYPES | _ENCODES_ANEW
_PASSES_THROUGH = "ERR this data type does not work in a plain cache (redis.stamps)"
_TOO_OLD = "ERR {} runs a version that lacks this data type; upgrade all nodes to 0.5.0 or later first"
_NO_SEARCH = (
    "ERR search needs version 0.5.0 or later, and memory or RocksDB as storage; {} lacks one of these"
)


@define(eq=False)
class TypeSupport:
    """The conclusions of one node or proxy."""

    own: OwnState
    store: Store
    peers: Collection[Peer]
    refusal: str = ""
    """Why their commands are refused now. A member that is down, or not known yet, is no reason."""
    search_refusal: str = ""
    """The same for search."""
    may_splice: bool = False
    """Whether all members, also those that are down, are known to take splices."""
    may_group_locks: bool = False
    """Whether they are known to have `coordinator/locks/groups.py`."""

    def __attrs_post_init__(self) -> None:
        self.own.flags |= _HAS_TYPES | _SEARCH * self.can_index
        self.update()

    @property
    def can_index(self) -> bool:
        """Whether this node sees each change of its records, which a storage server can make by itself."""
        return not self.store.capabilities.is_remote

    def hear(self, before: int, flags: int) -> None:
        """Follow the flags of a peer's report."""
        if (before ^ flags) & (_BOTH | _GROUPS) or not before:
            self.update()

    def update(self) -> None:
        """Look at the members again."""
        own, able = self.own, self.store.capabilities
        own.flags = own.flags & ~_ENCODES_ANEW | _ENCODES_ANEW * self.store.encodes_anew
        flags = {peer: peer.reported.flags for peer in self.peers}
        self.may_splice = all([one & _BOTH == _HAS_TYPES for one in (own.flags, *flags.values())])
        self.may_group_locks = all([one & _GROUPS == _GROUPS for one in (own.flags, *flags.values())])
        old = [peer.name for peer, one in flags.items() if one and not one & _HAS_TYPES and peer.is_up]
        unable = [peer.name for peer, one in flags.items() if one and not one & _SEARCH and peer.is_up]
        unable = unable if self.can_index else ["this node"]
        self.search_refusal = _NO_SEARCH.format(min(unable)) if unable else ""
        if not able.has_stamps:
            self.refusal = _PASSES_THROUGH
        elif not able.has_types:
            self.refusal = STRINGS_ONLY
        else:
            self.refusal = _TOO_OLD.format(min(old)) if old else ""
