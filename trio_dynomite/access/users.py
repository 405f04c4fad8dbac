"""The users of a node, and their replication to other nodes.

Every node starts with the users of its configuration, which is the same on all nodes and is not replicated.
Later changes form one map for the whole cluster, from the name to a timestamp and the user's definition.
Nodes send the whole map, and the larger timestamp wins (`changes`, `merge`).
"""

from collections.abc import Iterable, Sequence

from attrs import define, field

from trio_dynomite.access.log import AccessLog
from trio_dynomite.access.passwords import hashed, is_among
from trio_dynomite.access.user import Definition, User
from trio_dynomite.access.words import ALL_RIGHTS, DEFAULT, has_spaces
from trio_dynomite.data import stamp
from trio_dynomite.errors import CommandError

_NOBODY = (hashed(b""),)
"""The hash that the password of an unknown user is compared with, so that it takes the same time."""

Changes = list[tuple[bytes, bytes, Definition | None]]
"""For each changed user: the name, the packed timestamp, the definition or None if it was deleted."""


@define(eq=False)
class Users:
    """All users that this node knows."""

    default: User = field(factory=lambda: User(DEFAULT))
    stranger: User = field(factory=lambda: User(DEFAULT))
    """The user of sessions that must log in first. It has the default user's name, as in Valkey."""
    log: AccessLog = field(factory=AccessLog)
    most: int = 10_000
    """The maximum number of users. Those of other nodes are accepted beyond it."""
    _known: dict[bytes, User] = field(factory=dict)
    _changes: dict[bytes, tuple[int, Definition | None]] = field(factory=dict)

    def __attrs_post_init__(self) -> None:
        self._known[DEFAULT] = self.default
        self.default.change(ALL_RIGHTS)

    def configure(self, users: Iterable[tuple[bytes, Sequence[bytes]]]) -> None:
        """Add the users of the configuration, with their rules. Raises CommandError."""
        for name, rules in users:
            user = self._known.setdefault(name, User(name))
            user.reset()
            user.change(rules)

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
        self._known[name] = user
        self._changes[name] = (since, user.definition)
        return user

    def delete(self, names: Iterable[bytes], since: int) -> list[User]:
        """ACL DELUSER: delete users and return them; their sessions must end. Raises CommandError."""
        names = list(names)
        if DEFAULT in names:
            raise CommandError("ERR The 'default' user cannot be removed")
        gone = [self._known.pop(name) for name in dict.fromkeys(names) if name in self._known]
        for user in gone:
            user.reset()
            self._changes[user.name] = (since, None)
        return gone

    def changes(self) -> Changes:
        """Return all changes, made here or elsewhere, for another node."""
        return [(name, stamp.pack(since), definition) for name, (since, definition) in self._changes.items()]

    @property
    def newest(self) -> int:
        """Return the largest timestamp of a change; 0 if there was none."""
        return max([since for since, _ in self._changes.values()], default=0)

    def merge(self, changes: Changes) -> list[User]:
        """Apply the newer changes of another node, and return the users that changed or were deleted.

        A deleted user has no permissions any more, and `find` does not return it. A user whose definition
        this node does not understand has none either, but is still replicated as it is.
        """
        changed = []
        for name, packed, definition in changes:
            since = stamp.unpack(packed)
            if since > self._changes.get(name, (0, None))[0]:
                self._changes[name] = (since, definition)
                changed += self._take_over(name, definition)
        return changed

    def _take_over(self, name: bytes, definition: Definition | None) -> list[User]:
        user = self._known.get(name)
        if definition is None:
            if user is None or user is self.default:
                return []
            del self._known[name]
            user.reset()
            return [user]
        user = self._known.setdefault(name, User(name))
        try:
            user.redefine(definition)
        except ValueError:
            user.reset()
        return [user]
