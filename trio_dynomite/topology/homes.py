"""Homes: the datacenter in which a key is written. They are a part of the cluster map.

`coordinator/homes/` routes requests by them, and carries out their changes.
"""

from collections.abc import Collection, Iterable, Iterator

import msgspec
from msgspec.structs import replace

from trio_dynomite.data.databases import HIDDEN, MARK, split

NO_HOME = "none"
"""In place of a datacenter: the keys are written in all of them, and merged."""
UNCHOSEN = (
    "No default home is chosen. A list, stream, lock or script without a home loses acknowledged writes if"
    " two datacenters write it, without any failure."
)
"""The warning until an operator has chosen."""
Scope = int | bytes | None
"""What a rule is for: a database, a prefix of keys in any database, or else all other keys."""


class Homes(msgspec.Struct, array_like=True, frozen=True):
    """The rules. The longest prefix decides, then the database, then the default."""

    default: str = ""
    """Empty until an operator has chosen."""
    databases: tuple[tuple[int, str], ...] = ()
    prefixes: tuple[tuple[bytes, str], ...] = ()
    """The longest first."""

    def of(self, name: bytes) -> str:
        """Return the home of a name (`data/databases.py`); "" if it has none."""
        database, key = (0, name) if name < MARK else split(name)
        if database >= HIDDEN:
            return ""
        for prefix, home in self.prefixes:
            if key.startswith(prefix):
                return "" if home == NO_HOME else home
        return self.of_database(database)

    def decides(self, stem: bytes) -> bool:
        """Whether all names that begin with `stem` have one home, and the same."""
        key, home = split(stem)[1], self.of(stem)
        return bool(home) and all([its == home for prefix, its in self.prefixes if prefix.startswith(key)])

    def of_database(self, database: int) -> str:
        """Like `of`, for the keys that no prefix decides."""
        home = next((home for number, home in self.databases if number == database), self.default)
        return "" if home == NO_HOME else home

    def rules(self) -> Iterator[tuple[Scope, str]]:
        """Iterate over the rules, in the order in which they decide."""
        yield from self.prefixes
        yield from self.databases
        if self.default:
            yield None, self.default

    @property
    def datacenters(self) -> set[str]:
        """Those that are the home of any keys."""
        return {home for _, home in self.rules()} - {NO_HOME}

    def with_rule(self, scope: Scope, home: str) -> Homes:
        """Return the rules with this one in place of that for the same scope. "" removes it."""
        rules = {one: its for one, its in (*self.rules(), (scope, home)) if its}
        if not home:
            rules.pop(scope, None)
        prefixes = [(one, its) for one, its in rules.items() if isinstance(one, bytes)]
        return Homes(
            rules.get(None, ""),
            tuple(sorted([(one, its) for one, its in rules.items() if isinstance(one, int)])),
            tuple(sorted(prefixes, key=lambda rule: (-len(rule[0]), rule[0]))),
        )

    def moved(self, source: str, target: str) -> Homes:
        """Return the rules with `target` wherever they name `source`."""
        homes = self
        for scope in [scope for scope, home in self.rules() if home == source]:
            homes = homes.with_rule(scope, target)
        return homes

    def changes(self, following: Homes) -> set[tuple[str, str]]:
        """Return each home that some keys leave, with the one that they get. "" stands for none."""
        both = [*self.rules(), *following.rules()]
        databases = {scope for scope, _ in both if isinstance(scope, int)}
        databases.add(max(databases, default=0) + 1)
        prefixes = {b"", *[scope for scope, _ in both if isinstance(scope, bytes)]}
        names = [b"%b%d}%b" % (MARK, database, prefix) for database in databases for prefix in prefixes]
        return {pair for name in names if len(set(pair := (self.of(name), following.of(name)))) > 1}


class Homing(msgspec.Struct, array_like=True, frozen=True):
    """The homes of a cluster, and the change that is under way."""

    now: Homes
    number: int = 0
    """Counts the changes. 0: these are the homes of a node's file, since the cluster map has none."""
    following: Homes | None = None
    """The homes after the move."""
    taken_from: tuple[Homes, ...] = ()
    """The homes before each takeover, until all nodes have finished the demotion."""
    awaited: tuple[str, ...] = ()
    """Those nodes. One that is removed stays among them, since it may return with its data."""

    def is_moving(self, name: bytes) -> bool:
        """Whether a key is getting another home."""
        return self.following is not None and self.following.of(name) != self.now.of(name)

    def is_taken(self, name: bytes) -> bool:
        """Whether a former home of a key may have writes that do not count."""
        home = self.now.of(name)
        return bool(home) and any([former.of(name) not in ("", home) for former in self.taken_from])

    @property
    def takeovers(self) -> set[tuple[str, str]]:
        """Each datacenter whose keys were taken over, with the one that has them now."""
        return {pair for former in self.taken_from for pair in former.changes(self.now) if all(pair)}

    @property
    def former_homes(self) -> list[str]:
        """The former ones of `takeovers`."""
        return sorted({source for source, _ in self.takeovers})

    def moving_to(self, homes: Homes) -> Homing:
        """Begin a move, or give the present one another goal. Rules that move no key apply at once."""
        if self.now.changes(homes):
            return replace(self, number=self.number + 1, following=homes)
        return replace(self, now=homes, number=self.number + 1, following=None)

    def moved(self) -> Homing:
        """End the move."""
        return replace(self, now=self.following or self.now, number=self.number + 1, following=None)

    def taken_over(self, homes: Homes, members: Iterable[str]) -> Homing:
        """Change the homes without the former ones."""
        awaited = tuple(sorted({*self.awaited, *members}))
        return Homing(homes, self.number + 1, None, (*self.taken_from, self.now), awaited)

    def demoted(self, members: Collection[str]) -> Homing:
        """Wait for these nodes no longer. The takeovers end with the last one."""
        awaited = tuple([name for name in self.awaited if name not in members])
        taken_from = self.taken_from if awaited else ()
        return replace(self, number=self.number + 1, taken_from=taken_from, awaited=awaited)
