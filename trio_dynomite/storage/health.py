"""How well a node's storage works. The store reports here, and the node decides what to refuse."""

from collections.abc import Callable

from attrs import define

from trio_dynomite.errors import UnreadableError


@define(eq=False)
class Health:
    """The present troubles of one store, and who hears of new ones."""

    failure: str | None = None
    """Why writes should be refused now."""
    shortage: str | None = None
    """Why writes that need memory should be refused now."""
    has_unstored: bool = False
    """Whether some writes are only in memory, because storage refused them."""
    damage: str = ""
    """Why it could not read a part of its data, in this run or an earlier one."""
    members_failure: str = ""
    """Why the file of the members could not be read or written; "" once it has been written."""
    server_memory: int = 0
    server_limit: int = 0
    """The bytes that a storage server takes, and that it may take; 0 if unknown."""
    server_fullness: float = 0.0
    """The used part of a storage server's memory limit; 0 while evictions keep the server below it."""
    server_refusals: int = 0
    """Writes that a memcached or the server of a plain cache has refused: there, the server decides."""
    eviction_refusals: int = 0
    """How often a storage server has not let the node choose keys to evict."""
    on_refused: Callable[[], None] = lambda: None
    """Called when storage refuses writes that have run."""
    on_unreadable: Callable[[UnreadableError], None] = lambda error: None
    """Called by work that has met damaged records."""
    keep_damage: Callable[[str], None] = lambda reason: None
    """Stores the first damage for later runs."""

    @property
    def refusal(self) -> str | None:
        """Why any writes should be refused now."""
        return self.shortage if self.failure is None else self.failure

    def note_damage(self, reason: str) -> None:
        """Note that a part of the data cannot be read."""
        if not self.damage:
            self.keep_damage(reason)
        self.damage = reason
