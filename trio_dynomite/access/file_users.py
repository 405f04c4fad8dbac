"""The users of one node's file, and which of its differences are edits (`history.py`)."""

from collections.abc import Iterable, Sequence

from attrs import define, field

from trio_dynomite.access.history import Change, History, Version, digest_of
from trio_dynomite.access.user import Definition, User
from trio_dynomite.access.words import ALL_RIGHTS, DEFAULT

Configured = Iterable[tuple[bytes, Sequence[bytes]]]
"""The users of a file, with their rules."""
_ABSENT = digest_of(None)


def defined(users: Configured) -> dict[bytes, Definition]:
    """Return the definitions of a file's users, the default user included. Raises CommandError."""
    found = {}
    for name, rules in [(DEFAULT, ALL_RIGHTS), *users]:
        user = User(name)
        user.change(rules)
        found[name] = user.definition
    return found


@define(eq=False)
class FileUsers:
    """What a node knows of its own file."""

    users: dict[bytes, Definition] = field(factory=lambda: defined(()))
    """As the node has read them last."""
    id: bytes = b""
    """Equal on nodes that share one file; empty if this node has none."""
    counted: dict[bytes, bytes] = field(factory=dict)
    """The digests of the users in the file, without its `pending` edits. The node stores them."""
    is_remembered: bool = False
    """Whether `counted` goes back to the node's earlier runs. A new or wiped node lacks them."""
    pending: dict[bytes, Change] = field(factory=dict)
    """Edits that only this node has in force. A peer may know that they are old."""

    def begin(self, users: Configured) -> None:
        """Take the file with which the node starts."""
        self.users = defined(users)
        self.counted = {name: digest_of(definition) for name, definition in self.users.items()}

    def read(self, users: dict[bytes, Definition], since: bytes) -> list[bytes]:
        """Note the edits of a file, and return the names of all users that it has or had."""
        names = list(self.users | self.counted | users)
        self.users = users
        for name in names:
            if not self.differs(name, users.get(name)):
                self.pending.pop(name, None)
            elif name not in self.pending or self.pending[name].definition != users.get(name):
                self.pending[name] = Change(since, users.get(name))
        return names

    def differs(self, name: bytes, definition: Definition | None) -> bool:
        """Whether a definition is another than the file is known to have."""
        return digest_of(definition) != self.counted.get(name, _ABSENT)

    def is_edit(self, history: History, name: bytes, definition: Definition | None) -> bool:
        """Whether this definition in the file is an edit that no node has reported."""
        is_known = history.has_edit(name, self.counted.get(name, _ABSENT), digest_of(definition))
        return self.differs(name, definition) and not is_known

    def new_edit(self, history: History, name: bytes) -> Change | None:
        """Return the pending edit of a user, unless the history has it."""
        edit = self.pending.get(name)
        return edit if edit is not None and self.is_edit(history, name, edit.definition) else None

    def report(self, history: History) -> list[bytes]:
        """Move the pending edits into the history, and return the names of their users."""
        names = list(self.pending)
        for name in names:
            if (edit := self.new_edit(history, name)) is not None:
                history.note_edit(name, edit, self.id)
            self.count(history, name, self.pending.pop(name).definition)
        return names

    def count(self, history: History, name: bytes, definition: Definition | None) -> None:
        """Note a user's new definition in the file. The former one is old from now on."""
        history.note_version(name, self.counted.get(name, _ABSENT), Version())
        self.counted[name] = digest_of(definition)

    def introduce(self, history: History, node: str, now: bytes) -> list[bytes]:
        """Add the file of a node that begins to serve to the history. Return the names of edited users.

        A wiped node cannot tell whether its file is old or edited. It takes for edits only the versions that
        no file has had, and never removes the password. A new node edits nothing."""
        was_wiped, edited = node in history.nodes and not self.is_remembered, []
        history.note_version(DEFAULT, digest_of(defined(())[DEFAULT]), Version())
        for name in list(self.counted | history.versions):
            is_unseen = history.note_version(name, self.counted.get(name, _ABSENT), Version())
            if is_unseen and was_wiped and name not in self.pending:
                if len(history.versions[name]) == 1:  # the former files lack this user
                    history.note_version(name, _ABSENT, Version())
                history.note_edit(name, Change(now, self.users.get(name)), self.id)
                edited.append(name)
        for name, edit in self.pending.items():  # the clock may have been ahead at the start
            self.pending[name] = Change(min(edit.since, now), edit.definition)
        history.nodes.setdefault(node, now)
        self.is_remembered = True
        return edited

    def follow(self, history: History, name: bytes) -> None:
        """Count what a node that shares this very file has found in it, so that undoing it is an edit."""
        versions = history.versions.get(name, {})
        digest = max(versions, key=versions.__getitem__, default=None)
        if (
            digest is not None
            and self.id
            and versions[digest].file_id == self.id
            and name not in self.pending
        ):
            self.counted[name] = digest
