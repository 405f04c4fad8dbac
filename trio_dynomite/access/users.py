"""The users of a node: its file's (`file_users.py`), as the cluster has changed them (`history.py`)."""

from collections.abc import Iterable

from attrs import define, field
from msgspec import msgpack

from trio_dynomite.access.file_users import Configured, FileUsers, defined
from trio_dynomite.access.history import Change, History, Version, digest_of, latest
from trio_dynomite.access.log import AccessLog
from trio_dynomite.access.passwords import hashed, is_among
from trio_dynomite.access.user import Definition, User
from trio_dynomite.access.words import DEFAULT, has_spaces
from trio_dynomite.data.stamp import TICK, pack
from trio_dynomite.errors import CommandError

_NOBODY = (hashed(b""),)
"""The hash that the password of an unknown user is compared with, so that it takes the same time."""
_Stored = tuple[History, dict[bytes, bytes] | None]
"""The history, and `FileUsers.counted` if the node has served."""


@define(eq=False)
class Users:
    """All users that this node knows."""

    default: User = field(factory=lambda: User(DEFAULT))
    stranger: User = field(factory=lambda: User(DEFAULT))
    """The user of sessions that must log in first. It has the default user's name, as in Valkey."""
    log: AccessLog = field(factory=AccessLog)
    most: int = 10_000
    """The maximum number of users. Those of the file and of other nodes are accepted beyond it."""
    history: History = field(factory=History)
    file: FileUsers = field(factory=FileUsers)
    _known: dict[bytes, User] = field(factory=dict)
    _digest: bytes = b""

    def __attrs_post_init__(self) -> None:
        self._known[DEFAULT] = self.default
        self.configure(())

    def find(self, name: bytes) -> User | None:
        """Return the user called `name`."""
        return self._known.get(name)

    def everybody(self) -> list[User]:
        """Return all users in order of their names."""
        return [self._known[name] for name in sorted(self._known)]

    def newcomer(self) -> User:
        """Return the user of a new session: the default one, if it needs no password."""
        return self.default if self.is_open else self.stranger

    @property
    def is_open(self) -> bool:
        """Whether sessions may run commands without logging in."""
        return self.default.is_enabled and self.default.needs_no_password

    def authenticate(self, name: bytes, password: bytes) -> User | None:
        """Return the user called `name` if the password is right. An unknown user takes the same time."""
        user = self._known.get(name)
        fits = is_among(password, _NOBODY if user is None else user.passwords or _NOBODY)
        if user is None or not user.is_enabled:
            return None
        return user if user.needs_no_password or (fits and user.passwords) else None

    def change(self, name: bytes, rules: Iterable[bytes], since: int) -> User:
        """Create or change a user (ACL SETUSER). Raises CommandError without changing anything."""
        if has_spaces(name):
            raise CommandError("ERR Usernames can't contain spaces or null characters")
        if name not in self._known and len(self._known) >= self.most:
            raise CommandError(f"ERR there are {len(self._known)} users already: limits.users")
        user = self._known.get(name) or User(name)
        user.change(rules)
        self._known[name], self._digest = user, b""
        self.history.commands[name] = Change(pack(since), user.definition)
        return user

    def delete(self, names: Iterable[bytes], since: int) -> list[User]:
        """ACL DELUSER: delete users and return them; their sessions must end. Raises CommandError."""
        names = list(dict.fromkeys(names))
        if DEFAULT in names:
            raise CommandError("ERR The 'default' user cannot be removed")
        found = [name for name in names if name in self._known]
        self.history.commands |= dict.fromkeys(found, Change(pack(since), None))
        return self._refresh(found)

    @property
    def digest(self) -> bytes:
        """Return a digest of all users. It is kept until one changes, since there can be thousands."""
        if not self._digest:
            self._digest = digest_of([(user.name, user.definition) for user in self.everybody()])
        return self._digest

    # The file. Each method that returns users has changed or deleted them.

    def configure(self, users: Configured) -> None:
        """Add the users of the file at the start. Raises CommandError."""
        self.file.begin(users)
        self._refresh(self.file.users)

    def reconfigure(self, users: Configured, since: int) -> list[User]:
        """Apply the edits of the file."""
        return self._refresh(self.file.read(defined(users), pack(since)))

    def introduce(self, node: str, now: int) -> list[User]:
        """Add a node that begins to serve, and its file, to the history."""
        return self._refresh(self.file.introduce(self.history, node, pack(now)))

    def report_edits(self) -> list[bytes]:
        """Add the edits that are in force here to the history. Return the names of their users."""
        return self.file.report(self.history)

    @property
    def in_files(self) -> dict[bytes, Definition]:
        """The users as the newest file defines them."""
        edited = {name: edit.definition for name, edit in self.history.edits.items()}
        return {name: one for name, one in (self.file.users | edited).items() if one is not None}

    def follow_files(self, users: dict[bytes, Definition]) -> list[User]:
        """On a proxy, take the `in_files` of the nodes."""
        before, self.file.users = self.file.users, users
        names = [name for name in before | users if before.get(name) != users.get(name)]
        if not self.history.nodes:  # those of 0.5.0 do not report an edit that they find at their start
            self.history = self.history.of(set(self.history.changed).difference(names))
        return self._refresh(names)

    def are_news(self, users: Configured) -> bool:
        """Whether reading this file would change a user."""
        now = defined(users)
        return any(
            self.file.is_edit(self.history, name, now.get(name)) and now.get(name) != self._definition(name)
            for name in self.file.counted | now
        )

    def unsaved(self) -> list[bytes]:
        """Return the users that differ from the file, as this node or one that shares it has left it."""
        names = self.file.counted | self._known
        return [name for name in names if self.file.differs(name, self._definition(name))]

    def saved(self, users: Configured, since: int) -> list[bytes]:
        """Note that CONFIG REWRITE has written these users, which changes none. Return their names."""
        names, self.file.users = self.report_edits(), defined(users)
        for name in list(self.file.counted | self.file.users):
            definition = self.file.users.get(name)
            if self.file.differs(name, definition):
                names.append(name)
                self.file.count(self.history, name, definition)
                self.history.note_version(name, digest_of(definition), Version(pack(since), self.file.id))
        return names

    # Other nodes, and earlier runs

    def merge(self, other: History, *, follows_file: bool = True) -> tuple[set[bytes], list[User]]:
        """Add another node's history. Return the names of which it has news, and the changed users.

        `follows_file`: this node has read its file before whatever that history tells of it."""
        news = self.history.merge(other)
        if follows_file:
            for name in news:
                self.file.follow(self.history, name)
        return news, self._refresh(sorted(news))

    def forget_until(self, since: bytes) -> list[User]:
        """On a proxy, drop the history of nodes that have all lost theirs, and begun another."""
        names, self.history = self.history.changed, self.history.changes_after(since)
        return self._refresh(names)

    @property
    def is_bare(self) -> bool:
        """Whether there has never been a password or a user."""
        return not self.history.changed and self.file.users == defined(())

    def stored(self) -> bytes:
        """Return what the node must remember."""
        return msgpack.encode((self.history, self.file.counted if self.file.is_remembered else None))

    def recall(self, stored: bytes, started: int) -> None:
        """Take what an earlier run has `stored`, and apply the edits since."""
        self.history, counted = msgpack.decode(stored, type=_Stored)
        if counted is not None:
            self.file.counted, self.file.is_remembered = counted, True
        names = self.file.read(self.file.users, pack(max(started, self.history.newest + TICK)))
        self._refresh([*names, *self.history.changed])

    def _definition(self, name: bytes) -> Definition | None:
        change = latest(self.history.last(name), self.file.new_edit(self.history, name))
        return self.file.users.get(name) if change is None else change.definition

    def _refresh(self, names: Iterable[bytes]) -> list[User]:
        """Give these users the definitions that are in force.

        A deleted user has no permissions any more, and `find` does not return it. A user whose definition
        this node does not understand has none either, but is still replicated as it is."""
        changed = []
        for name in names:
            user, definition = self._known.get(name), self._definition(name)
            if definition == (user and user.definition) or (definition is None and name == DEFAULT):
                continue
            user = self._known.setdefault(name, User(name))
            if definition is None:
                self._known.pop(name).reset()
            else:
                _redefine(user, definition)
            changed.append(user)
            self._digest = b""
        return changed


def _redefine(user: User, definition: Definition) -> None:
    try:
        user.redefine(definition)
    except ValueError:
        user.reset()
