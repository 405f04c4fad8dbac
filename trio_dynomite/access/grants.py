"""What a user may do with a command, in a form that the native core can check."""

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from trio_dynomite.access import touched
from trio_dynomite.access.selector import Selector
from trio_dynomite.access.user import User
from trio_dynomite.commands.spec import CommandSpec

_PREFIX = re.compile(rb"[^*?\[\\]*\*")


class Grant(NamedTuple):
    """The keys on which one selector allows a command with any options."""

    prefixes: tuple[bytes, ...]
    lets_touch: Callable[[bytes], bool] | None
    """Checks the keys without such a prefix; None if none of them is allowed."""


def grants(user: User, spec: CommandSpec, database: int) -> Iterator[Grant]:
    """Return the grants for a command that names no database and no patterns of keys.

    A request that one grant covers is allowed. Others may be allowed, too: `User.denial` decides."""
    needs = touched.most_needs(spec)
    for selector in user.selectors:
        if spec.name in selector.allowed and selector.lets_select(database):
            yield _grant(selector, needs)


def _grant(selector: Selector, needs: int) -> Grant:
    if selector.key_patterns is None:
        return Grant((b"",), None)
    patterns = [pattern for pattern, rights in selector.key_patterns.items() if rights & needs == needs]
    prefixes = tuple([pattern[:-1] for pattern in patterns if _PREFIX.fullmatch(pattern)])
    are_all = len(prefixes) == len(patterns)
    return Grant(prefixes, None if are_all else partial(selector.lets_touch, needs=needs))
