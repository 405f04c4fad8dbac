"""What a node stores beside its records. Its owners encode it; storage only keeps the bytes."""

from collections.abc import Callable, Mapping
from enum import Enum
from functools import partial

from attrs import define


class Item(Enum):
    """The parts of the metadata, by their names in a snapshot."""

    IDENTITY = "identity"
    MEMBERS = "members"
    LIBRARIES = "libraries"
    UNCOMMITTED = "unsettled"


@define(eq=False)
class Metadata:
    """The metadata of one store. Once it is open, only the `keep` methods change what is stored."""

    identity: bytes = b""
    """The owner of the records, and what it knows about them (`cluster/bootstrap/stored.py`)."""
    members: bytes = b""
    """The members of the owner's cluster (`membership/stored.py`)."""
    libraries: bytes = b""
    """The libraries of functions (`server/lua.py`)."""
    uncommitted: Callable[[], bytes] = bytes
    """Returns the keys of uncommitted writes (`replication/uncommitted.py`): at first the stored ones."""
    write: Callable[[Item], None] = lambda item: None
    """Has the engine write a changed item with the records of this turn. A snapshot reads the fields."""
    on_members: Callable[[bytes], None] = lambda members: None
    """Called with new members, for their copy in the node's directory (`members_file.py`)."""

    def load(self, stored: Mapping[Item, bytes]) -> None:
        """Take what an engine has found when it opened."""
        self.identity, self.members = stored[Item.IDENTITY], stored[Item.MEMBERS]
        self.libraries, self.uncommitted = stored[Item.LIBRARIES], partial(bytes, stored[Item.UNCOMMITTED])

    def encoded(self, item: Item) -> bytes:
        """Return the present value of an item."""
        if item is Item.UNCOMMITTED:
            return self.uncommitted()
        return {Item.IDENTITY: self.identity, Item.MEMBERS: self.members, Item.LIBRARIES: self.libraries}[
            item
        ]

    def keep_identity(self, identity: bytes) -> None:
        """Store the owner's identity."""
        self.identity = identity
        self.write(Item.IDENTITY)

    def keep_members(self, members: bytes) -> None:
        """Store the members of the owner's cluster."""
        self.members = members
        self.on_members(members)
        self.write(Item.MEMBERS)

    def copy_members_again(self) -> None:
        """Renew the file of the members, which may have been refused or deleted."""
        if self.members:
            self.on_members(self.members)

    def keep_libraries(self, libraries: bytes) -> None:
        """Store the libraries of functions."""
        self.libraries = libraries
        self.write(Item.LIBRARIES)

    def keep_uncommitted(self) -> None:
        """Store what `uncommitted` returns."""
        self.write(Item.UNCOMMITTED)
