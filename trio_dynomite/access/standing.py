"""Whether two nodes have different users because their files differ, as during a rolling restart.

Nodes replicate whole users, and none can tell which file is newer. So a change that builds on such a user
could give an old password to all nodes.
"""

from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from trio_dynomite.access.user import Definition, User
from trio_dynomite.errors import CommandError


class Standing(NamedTuple):
    """A user on one node."""

    definition: Definition | None = None
    changed: int = 0
    """The timestamp of the change that is in force; 0 if the file is."""
    skipped: int = 0
    """That of the newest change which the file has replaced."""


def stay_different(one: Standing, other: Standing) -> bool:
    """Whether the users differ, and no change is on its way from one node to the other."""
    is_on_its_way = any([a.changed > max(b.changed, b.skipped) for a, b in ((one, other), (other, one))])
    return one.definition != other.definition and not is_on_its_way


def differ_after(rules: Sequence[bytes], own: Standing, other: Standing) -> bool:
    """Whether rules that are valid here would give another user on the other node."""
    return stay_different(own, other) and _after(rules, own) not in (None, _after(rules, other))


def _after(rules: Sequence[bytes], before: Standing) -> Definition | None:
    user = User(b"")
    with suppress(CommandError, ValueError):
        if before.definition is not None:
            user.redefine(before.definition)
        user.change(rules)
        return user.definition
    return None
