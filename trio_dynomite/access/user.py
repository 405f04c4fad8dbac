"""A user: a name, passwords, and selectors, the first of which is the user's own.

`change` applies all rules of ACL SETUSER, or none. A user stays the same object while its name exists, so
that a change immediately applies to all its sessions. Source: `ACLSetUser` in Valkey's `acl.c`.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, partial
from itertools import chain

from attrs import define, field

from trio_dynomite.access import rules, touched
from trio_dynomite.access.denial import Denial
from trio_dynomite.access.passwords import hashed, is_hash
from trio_dynomite.access.selector import Lack, Selector
from trio_dynomite.access.touched import READ
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import EVERY_SPEC
from trio_dynomite.errors import CommandError, ProtocolError
from trio_dynomite.protocol.inline import split_arguments
from trio_dynomite.protocol.replies import text_of

Definition = list[list[bytes]]
"""The rules that turn a new user into this one: its flags and passwords, then the rules of each selector."""
Readable = Callable[[bytes], bool]
"""Whether a user may read a key."""

_BAD_HASH = (
    "The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters"
)
_NO_SUCH_PASSWORD = "The password you are trying to remove from the user does not exist"
_IGNORED = frozenset([b"", b"sanitize-payload", b"skip-sanitize-payload"])
"""These are ignored, because payloads of RESTORE are always checked."""
_WITHOUT_LOGIN = frozenset([name for name, spec in EVERY_SPEC.items() if "no_auth" in spec.flags])


@define(eq=False)
class User:
    """A user and its permissions. A new one has none."""

    name: bytes
    is_enabled: bool = False
    needs_no_password: bool = False
    passwords: tuple[bytes, ...] = field(default=(), repr=False)
    """The password hashes (`passwords.hashed`)."""
    selectors: tuple[Selector, ...] = (Selector(),)
    free: frozenset[str] = field(default=frozenset(), repr=False)
    """The names of the specs that are allowed with any arguments, so that nothing has to be checked."""
    is_all: bool = False
    """Whether these are all specs."""
    _by_key: Mapping[str, int] = field(factory=dict, repr=False, alias="by_key")
    """Specs with one key in a fixed position that the user's own selector allows, with their access: only the
    key remains to be checked."""

    def change(self, words: Iterable[bytes]) -> None:
        """Apply rules. Raises CommandError without changing anything."""
        draft = Draft(self)
        for rule in merged(words):
            try:
                draft.apply(rule)
            except ValueError as why:
                shown = text_of(rule)
                raise CommandError(f"ERR Error in ACL SETUSER modifier '{shown}': {why}") from None
        self._become(draft)

    def redefine(self, definition: Definition) -> None:
        """Replace everything by `definition`. Raises ValueError if it is invalid."""
        draft = Draft(User(self.name))
        own, root, *others = definition
        for rule in own:
            draft.apply(rule)
        draft.root, draft.others = rules.Draft(selector_of(root)), [selector_of(words) for words in others]
        self._become(draft)

    @property
    def definition(self) -> Definition:
        """Return the definition for `redefine`. It contains password hashes only."""
        own = [*self.flags, *(b"#" + known for known in self.passwords)]
        return [own, *(selector.words() for selector in self.selectors)]

    def reset(self) -> None:
        """Become a new user, without permissions."""
        self._become(Draft(User(self.name)))

    def _become(self, draft: Draft) -> None:
        self.is_enabled, self.needs_no_password = draft.is_enabled, draft.needs_no_password
        self.passwords, self.selectors = tuple(draft.passwords), (draft.root.selector(), *draft.others)
        self.free = frozenset(chain.from_iterable(map(_let_free, self.selectors)))
        self.is_all = len(self.free) == len(EVERY_SPEC)
        self._by_key = {} if self.is_all else _let_by_key(self.selectors[0])

    @property
    def flags(self) -> list[bytes]:
        """Return the words that are no permissions, as in ACL LIST."""
        flags = [b"on" if self.is_enabled else b"off"]
        return [*flags, b"nopass"] if self.needs_no_password else flags

    def describe(self) -> bytes:
        """Return the user's rules in one line, as in ACL LIST."""
        own, root, *others = self.definition
        return b" ".join([*own, *root, *[b"(%b)" % b" ".join(words) for words in others]])

    def denial(self, spec: CommandSpec, args: list[bytes], database: int = 0) -> Denial | None:
        """Return why a request in `database` is refused, or None. Its number of arguments must be valid."""
        if spec.name in self.free:
            return None
        needs = self._by_key.get(spec.name)
        if needs is not None and self.selectors[0].lets_touch(args[spec.first], needs):
            return None
        keys = touched.keys(spec, args) if touched.has_keys(spec) else []
        found: Lack | None = None
        for selector in self.selectors:
            lack = selector.lack(spec, args, keys, database)
            if lack is None:
                return None
            if found is None or lack[:2] > found[:2]:
                found = lack
        assert found is not None
        return Denial(found.reason, self.name, spec.name, found.object)

    def may_use_channel(self, channel: bytes, *, is_pattern: bool = False) -> bool:
        """Whether this user may publish to a channel and subscribe to it. A pattern must be allowed
        literally."""
        return any(selector.lets_use(channel, is_pattern=is_pattern) for selector in self.selectors)

    def may_touch_every_key(self, spec: CommandSpec, args: list[bytes], database: int, needs: int) -> bool:
        """Whether one selector allows the request, and also the access `needs` to every key."""
        keys = touched.keys(spec, args)
        return any(
            selector.lets_touch_every_key(needs) and selector.lack(spec, args, keys, database) is None
            for selector in self.selectors
        )

    def key_patterns(self, spec: CommandSpec, args: list[bytes], needs: int) -> list[bytes] | None:
        """Return the keys to which a request that names none has the access `needs`; None: all."""
        selectors = [one for one in self.selectors if one.lack(spec, args, (), 0) is None]
        if any([one.lets_touch_every_key(needs) for one in selectors]):
            return None
        given = [pair for one in selectors for pair in (one.key_patterns or {}).items()]
        return [pattern for pattern, rights in given if rights & needs == needs]

    def may_read(self, database: int, key: bytes) -> bool:
        """Whether this user may read a key, and so learn of it by listings and events."""
        return any(
            selector.shows_keys(database) and selector.lets_touch(key, READ) for selector in self.selectors
        )

    def readable(self, database: int) -> Readable | None:
        """Return `may_read` for a database; None if that is true of all its keys."""
        if self.is_all or any(
            [one.shows_keys(database) and one.lets_touch_every_key(READ) for one in self.selectors]
        ):
            return None
        return partial(self.may_read, database)


class Draft:
    """A user while rules change it. The time for a rule does not grow with the earlier ones."""

    def __init__(self, user: User) -> None:
        self._begin(user)

    def _begin(self, user: User) -> None:
        self.is_enabled, self.needs_no_password = user.is_enabled, user.needs_no_password
        self.passwords = dict.fromkeys(user.passwords)
        self.root, self.others = rules.Draft(user.selectors[0]), list(user.selectors[1:])

    def apply(self, rule: bytes) -> None:
        """Apply one rule. Raises ValueError without changing anything."""
        word, mark = rule.lower(), rule[:1]
        if word in _IGNORED:
            return
        if word in (b"on", b"off"):
            self.is_enabled = word == b"on"
        elif word in (b"nopass", b"resetpass"):
            self.needs_no_password, self.passwords = word == b"nopass", {}
        elif mark in (b">", b"#"):
            self.passwords[_kept(rule)] = None
            self.needs_no_password = False
        elif mark in (b"<", b"!"):
            if (known := _kept(rule)) not in self.passwords:
                raise ValueError(_NO_SUCH_PASSWORD)
            del self.passwords[known]
        elif mark == b"(" and rule.endswith(b")"):
            self.others.append(selector_of(_inside(rule)))
        elif word == b"clearselectors":
            self.others = []
        elif word == b"reset":
            self._begin(User(b""))
        else:
            self.root.apply(rule)


def merged(words: Iterable[bytes]) -> list[bytes]:
    """Join the words of selectors that were split at spaces.

    Raises CommandError if a parenthesis is not closed."""
    found: list[bytes] = []
    selector: list[bytes] = []
    for word in words:
        if word[:1] == b"(" and word[-1:] != b")":
            selector = [word]
        elif not selector:
            found.append(word)
        else:
            selector.append(word)
            if word[-1:] == b")":
                found.append(b" ".join(selector))
                selector = []
    if selector:
        shown = text_of(selector[0])
        raise CommandError(f"ERR Unmatched parenthesis in acl selector starting at '{shown}'.")
    return found


def selector_of(words: Sequence[bytes]) -> Selector:
    """Make a selector from rules. Raises ValueError."""
    draft = rules.Draft(Selector())
    for word in words:
        draft.apply(word)
    return draft.selector()


def _inside(rule: bytes) -> list[bytes]:
    """Return the rules in `(…)`; none if its quotes do not close, as in Valkey."""
    try:
        return split_arguments(rule[1:-1])
    except ProtocolError:
        return []


def _kept(rule: bytes) -> bytes:
    """Return the hash in >password, #hash, <password or !hash. Raises ValueError."""
    if rule[:1] in (b">", b"<"):
        return hashed(rule[1:])
    if not is_hash(rule[1:]):
        raise ValueError(_BAD_HASH)
    return rule[1:]


def _let_free(selector: Selector) -> frozenset[str]:
    """Return the names of the specs that a selector allows with any arguments."""
    free = selector.allowed | _WITHOUT_LOGIN
    for limit, names in zip(
        (selector.databases, selector.key_patterns, selector.channels),
        _limited(tuple(EVERY_SPEC)),
        strict=True,
    ):
        if limit is not None:
            free -= names
    return free


@cache
def _limited(names: tuple[str, ...]) -> list[frozenset[str]]:
    """Return those of the commands that use databases, keys, and channels."""
    return [
        frozenset([name for name in names if uses(EVERY_SPEC[name])])
        for uses in (touched.has_database, touched.has_keys, touched.has_channels)
    ]


def _let_by_key(selector: Selector) -> dict[str, int]:
    if selector.databases is not None:
        return {}
    needs = {name: touched.needs_of_one_key(EVERY_SPEC[name]) for name in selector.allowed}
    return {name: found for name, found in needs.items() if found is not None}
