"""`[homes]`: the datacenters in which keys are written.

The section counts while the cluster map has no homes. Afterwards, nodes write the map's into it."""

from collections.abc import Iterator, Sequence
from typing import Annotated

from attrs import frozen

from trio_dynomite.config import kinds
from trio_dynomite.config.edits import Edit
from trio_dynomite.topology import homes
from trio_dynomite.wording import quoted_value


def _pairs(value: object, example: str) -> Iterator[tuple[str, str]]:
    """Outside the file, a table is written as KEY=DATACENTER, between commas."""
    if isinstance(value, kinds.Text):
        value = dict([part.rpartition("=")[::2] for part in value.parts() if part])
    if not isinstance(value, dict) or "" in value:
        raise ValueError(f'must be a table such as {{ {example} = "dc1" }}, not {quoted_value(value)}')
    return ((key, kinds.name(home)) for key, home in value.items())


def by_database(value: object) -> tuple[tuple[int, str], ...]:
    """Read the homes of numbered databases."""
    pairs = list(_pairs(value, "1"))
    if wrong := [key for key, _ in pairs if not (key.isascii() and key.isdecimal() and len(key) < 10)]:
        raise ValueError(f"must have the numbers of databases as keys, not {wrong[0]!r}")
    return tuple([(int(key), home) for key, home in pairs])


def by_prefix(value: object) -> tuple[tuple[bytes, str], ...]:
    """Read the homes of the keys with certain prefixes."""
    return tuple([(key.encode(), home) for key, home in _pairs(value, '"jobs:"')])


ByDatabase = Annotated[tuple[tuple[int, str], ...], by_database]
ByPrefix = Annotated[tuple[tuple[bytes, str], ...], by_prefix]


@frozen(kw_only=True)
class Homes:
    """Each value is a datacenter, or "none" for keys that are written anywhere and merged."""

    default: kinds.Name | None = None
    """Of all other keys. None: the one that the cluster has chosen (`cluster/bootstrap/choices.py`)."""
    databases: ByDatabase = ()
    prefixes: ByPrefix = ()

    @property
    def rules(self) -> homes.Homes:
        """The same as the cluster map has them."""
        rules = homes.Homes(self.default or "")
        scoped: Sequence[tuple[homes.Scope, str]] = (*self.databases, *self.prefixes)
        for scope, home in scoped:
            rules = rules.with_rule(scope, home)
        return rules


def edits_for(rules: homes.Homes) -> list[Edit]:
    """Return the edits that give a file these rules."""
    return [
        Edit("homes.default", rules.default or None),
        Edit("homes.databases", {str(number): home for number, home in rules.databases} or None),
        Edit("homes.prefixes", {prefix.decode(): home for prefix, home in rules.prefixes} or None),
    ]
