"""What has happened to the users of a cluster. Every node stores it, and nodes merge theirs.

A user is changed by a command, or by an **edit** of the file, and the later change wins. A user without any
change is as a node's file defines it.

Each node has a copy of the file, so the same edit can arrive many times, and an old copy can turn up at any
time. Neither may undo later changes. So the history has the **versions** that each user has had in the files.
Timestamps are packed, which keeps their order.
"""

import hashlib
from collections.abc import Container

from msgspec import Struct, field

from trio_dynomite.access.user import Definition
from trio_dynomite.data import stamp

NEVER = stamp.pack(0)


class Change(Struct, frozen=True, array_like=True):
    """A user as a command or an edit has left it."""

    since: bytes
    definition: Definition | None
    """None if it was deleted."""


class Version(Struct, frozen=True, array_like=True, order=True):
    """When a definition was last written into a file."""

    since: bytes = NEVER
    """NEVER if no edit is known to have made it."""
    file_id: bytes = b""
    """Which file that was, if it is known."""


class History(Struct, array_like=True):
    """The history of all users, or of some, by their names."""

    commands: dict[bytes, Change] = field(default_factory=dict)
    edits: dict[bytes, Change] = field(default_factory=dict)
    versions: dict[bytes, dict[bytes, Version]] = field(default_factory=dict)
    """For each user, by the `digest_of` a definition."""
    nodes: dict[str, bytes] = field(default_factory=dict)
    """When each node first served."""

    @property
    def began(self) -> bytes:
        """When the first node served; NEVER if none has."""
        return min(self.nodes.values(), default=NEVER)

    @property
    def changed(self) -> list[bytes]:
        """The names of the users that have a change."""
        return list(self.commands | self.edits)

    @property
    def newest(self) -> int:
        """The timestamp of the last change; 0 if there was none."""
        changes = (*self.commands.values(), *self.edits.values())
        return stamp.unpack(max([change.since for change in changes], default=NEVER))

    def last(self, name: bytes) -> Change | None:
        """Return the change of a user that is in force."""
        return latest(self.edits.get(name), self.commands.get(name))

    def has_edit(self, name: bytes, before: bytes, after: bytes) -> bool:
        """Whether some file has already gone from one version to the other. Both are digests."""
        versions = self.versions.get(name, {})
        return versions.get(after, Version()).since > versions.get(before, Version()).since

    def note_version(self, name: bytes, digest: bytes, version: Version) -> bool:
        """Note that a file has had this version of a user. Return whether that is news."""
        versions = self.versions.setdefault(name, {})
        is_news = digest not in versions or version > versions[digest]
        if is_news:
            versions[digest] = version
        return is_news

    def note_edit(self, name: bytes, edit: Change, file_id: bytes = b"") -> None:
        """Note an edit of a user."""
        self.note_version(name, digest_of(edit.definition), Version(edit.since, file_id))
        if name not in self.edits or edit.since > self.edits[name].since:
            self.edits[name] = edit

    def merge(self, other: History) -> set[bytes]:
        """Add what `other` knows. Return the names of the users of which it has news."""
        news = set()
        for own, theirs in ((self.commands, other.commands), (self.edits, other.edits)):
            for name, change in theirs.items():
                if name not in own or change.since > own[name].since:
                    own[name] = change
                    news.add(name)
        for name, versions in other.versions.items():
            if any([self.note_version(name, *version) for version in versions.items()]):
                news.add(name)
        for node, since in other.nodes.items():
            self.nodes[node] = min(since, self.nodes.get(node, since))
        return news

    def of(self, names: Container[bytes]) -> History:
        """Return the part about these users."""
        return History(
            {name: change for name, change in self.commands.items() if name in names},
            {name: change for name, change in self.edits.items() if name in names},
            {name: versions for name, versions in self.versions.items() if name in names},
            self.nodes,
        )

    def changes_after(self, since: bytes) -> History:
        """Return only the commands and edits after a timestamp."""
        return History(
            {name: change for name, change in self.commands.items() if change.since > since},
            {name: change for name, change in self.edits.items() if change.since > since},
        )


def latest(*changes: Change | None) -> Change | None:
    """Return the latest of these changes; in a tie, the first."""
    return max(filter(None, changes), key=lambda change: change.since, default=None)


def digest_of(definitions: object) -> bytes:
    """Return a digest of one or more definitions, or of None."""
    return hashlib.sha256(repr(definitions).encode()).digest()[:16]
