"""Checks of `[access]`: unique names, valid rules, and a password if other machines can connect.

Checking rules needs the large table of commands, so `load` imports this module only when necessary.
"""

from collections.abc import Iterator

from trio_dynomite.access.user import Draft, User, merged
from trio_dynomite.access.users import Users
from trio_dynomite.access.words import DEFAULT
from trio_dynomite.config.addresses import is_loopback
from trio_dynomite.config.checks import Numbered
from trio_dynomite.config.settings import Access, UserSettings
from trio_dynomite.config.sources import Problem
from trio_dynomite.errors import CommandError


def check_access(access: Access) -> Iterator[Problem]:
    """Check that users have unique names and valid rules."""
    first: dict[str, int] = {}
    for index, user in enumerate(access.users):
        at = first.setdefault(user.name, index)
        if at != index:
            yield ("access", "users", index, "name"), f"{user.name!r} is the name of users[{at}] too"
        for mistake in _rule_mistakes(user):
            yield ("access", "users", index, "rules"), mistake
    if access.requirepass is not None and DEFAULT.decode() in first:
        yield (
            ("access", "requirepass"),
            f"users[{first['default']}] is the default user: give its password there",
        )


def _rule_mistakes(user: UserSettings) -> Iterator[str]:
    """Every rule that is wrong; of what may be a password, only its first character."""
    draft = Draft(User(user.name.encode()))
    try:
        rules = merged(user.rules)
    except CommandError as why:
        yield str(why).removeprefix("ERR ")
        return
    is_secret = False
    for rule in rules:
        # What follows a password and is no rule may be the rest of it, after a space.
        is_password = rule[:1] in (b"#", b"!")
        try:
            draft.apply(rule)
            is_secret = is_password
        except ValueError as why:
            is_secret = is_secret or is_password
            shown = rule[:1] + b"..." if is_secret else rule
            yield f"{shown.decode(errors='replace')!r}: {why}"


def check_protection(access: Access, nodes: Numbered) -> Iterator[Problem]:
    """Check that other machines need a password, unless `allow_unprotected` is set."""
    reachable = [f"{node.name} ({node.host})" for _, node in nodes if not is_loopback(node.host)]
    users = Users()
    users.configure(access.definitions)
    if reachable and users.is_open and not access.allow_unprotected:
        yield (
            ("access", "requirepass"),
            f"missing, while other machines can reach {', '.join(reachable)}: clients would need no "
            "password; give one, or say access.allow_unprotected = true",
        )
