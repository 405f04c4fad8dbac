"""A selector: a set of commands, and the keys, channels and databases on which they may be used.

A user has a selector of its own and any number of others. One of them must allow a request completely.
Selectors are values: rules make a new one (`rules.Draft`).
"""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from attrs import field, frozen

from trio_dynomite.access import touched
from trio_dynomite.access.denial import Reason
from trio_dynomite.access.touched import READ, WRITE, Key
from trio_dynomite.commands.patterns import Glob, compile_glob
from trio_dynomite.commands.spec import CommandSpec
from trio_dynomite.commands.table import EVERY_SPEC

_MARKS = {READ: b"%R~", WRITE: b"%W~", READ | WRITE: b"~"}
_TELL_OF_KEYS = ("subscribe", "psubscribe", "client|tracking", "cluster|getkeysinslot", "pubsub|channels")


class Lack(NamedTuple):
    """The reason why a selector refuses a request; the greatest of several counts."""

    reason: Reason
    place: int
    """The index of the refused key or channel."""
    object: bytes


@frozen
class Selector:
    """The permissions of a selector, and its rules for ACL LIST."""

    allowed: frozenset[str] = field(default=frozenset(), repr=False)
    """The names of the allowed specs."""
    first_arguments: Mapping[str, tuple[bytes, ...]] = field(factory=dict)
    """For specs that are not allowed: the first arguments, in lower case, with which they are."""
    begins_with_all: bool = False
    """Whether all commands were allowed before `commands`, or none."""
    commands: tuple[bytes, ...] = ()
    """The later rules about commands, as in ACL LIST."""
    key_patterns: Mapping[bytes, int] | None = field(factory=dict)
    """What is allowed on matching keys: READ, WRITE or both. None: everything on every key."""
    channels: tuple[bytes, ...] | None = ()
    """Allowed patterns. None means all channels."""
    databases: tuple[int, ...] | None = None
    """None means all databases."""

    # Compiled at their first use, because each change makes a new selector.
    @cached_property
    def _globs(self) -> tuple[tuple[int, Glob], ...]:
        patterns = self.key_patterns or {}
        return tuple((rights, compile_glob(pattern)) for pattern, rights in patterns.items())

    @cached_property
    def _channel_globs(self) -> tuple[Glob, ...]:
        return tuple(map(compile_glob, self.channels or ()))

    @cached_property
    def _reads(self) -> bool:
        specs = [EVERY_SPEC[name] for name in (*self.allowed, *self.first_arguments) if name in EVERY_SPEC]
        return any(["read" in spec.categories or spec.name in _TELL_OF_KEYS for spec in specs])

    def words(self) -> list[bytes]:
        """Return the rules that turn a new selector into this one, as in ACL LIST."""
        words = self.key_words()
        if self.channels is not None:
            words.append(b"resetchannels")
        words += self.channel_words()
        if self.databases is not None:
            words.append(self.database_word() or b"resetdbs")
        return words + self.command_words()

    def key_words(self) -> list[bytes]:
        """Return the rules about keys."""
        if self.key_patterns is None:
            return [b"~*"]
        return [_MARKS[rights] + pattern for pattern, rights in self.key_patterns.items()]

    def channel_words(self) -> list[bytes]:
        """Return the rules about channels."""
        return [b"&*"] if self.channels is None else [b"&" + pattern for pattern in self.channels]

    def database_word(self) -> bytes:
        """Return the rule about databases; nothing if there is none."""
        if self.databases is None:
            return b"alldbs"
        return b"db=" + b",".join([b"%d" % number for number in self.databases]) if self.databases else b""

    def command_words(self) -> list[bytes]:
        """Return the rules about commands."""
        return [b"+@all" if self.begins_with_all else b"-@all", *self.commands]

    def lack(self, spec: CommandSpec, args: list[bytes], keys: Sequence[Key], database: int) -> Lack | None:
        """Return why a request in `database` is refused, or None. The order of the checks is Valkey's."""
        if self.databases is not None and touched.has_database(spec):
            refused = touched.refused_database(spec, args, database, self.databases)
            if refused is not None:
                return Lack(Reason.DATABASE, 0, refused)
        if not self._lets_run(spec, args):
            return Lack(Reason.COMMAND, 0, spec.name.encode())
        return next(self._refused_keys(keys), None) or next(self._refused_channels(spec, args), None)

    def _lets_run(self, spec: CommandSpec, args: list[bytes]) -> bool:
        if self._allows(spec):
            return True
        first = self.first_arguments.get(spec.name, ())
        return len(args) > 1 and args[1].lower() in first

    def _allows(self, spec: CommandSpec) -> bool:
        """Whether the command is allowed with any arguments. That of a module also is if all commands
        are, unless its category or its name is forbidden."""
        if spec.name in self.allowed:
            return True
        if spec.is_module:
            names = [spec.name, spec.container, *[f"@{category}" for category in spec.categories]]
            return self.begins_with_all and not any([f"-{name}".encode() in self.commands for name in names])
        return "no_auth" in spec.flags

    def _refused_keys(self, keys: Sequence[Key]) -> Iterator[Lack]:
        if self.key_patterns is not None:
            for place, key in enumerate(keys):
                if not self.lets_touch(key.name, key.needs):
                    yield Lack(Reason.KEY, place, key.name)

    def lets_touch(self, key: bytes, needs: int) -> bool:
        """Whether `key` may be accessed as `needs` says (READ, WRITE)."""
        if self.key_patterns is None:
            return True
        # A loop, not a generator, because it runs for every command of a user with patterns.
        for rights, glob in self._globs:  # noqa: SIM110
            if rights & needs == needs and glob(key):
                return True
        return False

    def _refused_channels(self, spec: CommandSpec, args: list[bytes]) -> Iterator[Lack]:
        for place, (channel, is_pattern) in enumerate(touched.channels(spec, args)):
            if not self.lets_use(channel, is_pattern=is_pattern):
                yield Lack(Reason.CHANNEL, place, channel)

    def lets_use(self, channel: bytes, *, is_pattern: bool) -> bool:
        """Whether this channel may be used. A pattern must be allowed literally."""
        if self.channels is None:
            return True
        if is_pattern:
            return channel in self.channels
        return any(glob(channel) for glob in self._channel_globs)

    def lets_touch_every_key(self, needs: int) -> bool:
        """Whether every key may be accessed as `needs` says."""
        patterns = self.key_patterns
        return patterns is None or patterns.get(b"*", 0) & needs == needs

    def shows_keys(self, database: int) -> bool:
        """Whether its patterns apply to a command that reads keys of `database`, or tells of them."""
        return self._reads and self.lets_select(database)

    def lets_select(self, database: int) -> bool:
        """Whether `database` may be used."""
        return self.databases is None or database in self.databases
