"""Convert the passwords, users and disabled commands of a `redis.conf`. No I/O."""

from collections.abc import Sequence
from urllib.parse import quote

from attrs import frozen

from trio_dynomite.access.passwords import HASH_MARK, hashed
from trio_dynomite.access.user import Draft as UserDraft
from trio_dynomite.access.user import User, merged
from trio_dynomite.cli.migration.draft import PASSWORD_FILE, Draft, Setting, password_text
from trio_dynomite.cli.migration.redis_lines import Line
from trio_dynomite.commands.table import named
from trio_dynomite.errors import CommandError
from trio_dynomite.protocol.replies import bytes_of

NAMES = frozenset(["user", "requirepass", "rename-command", "enable-debug-command", "acl-pubsub-default"])
"""The settings that are converted here."""
_CHOICES = {
    "acl-pubsub-default": ("allchannels", "resetchannels"),
    "enable-debug-command": ("yes", "no", "local"),
}
_DEFAULT = "default"
_OF_COMMANDS = (b"+", b"-")
_WITHOUT_PASSWORDS = (b"nopass", b"resetpass", b"reset")
_ALL = [b"~*", b"&*", b"+@all"]


@frozen
class Default:
    """The default user."""

    is_on: bool
    needs_no_password: bool
    """Protected mode depends on this alone, also if the user is off."""


def convert(draft: Draft, lines: Sequence[Line], unread: Sequence[Line]) -> Default:
    """Add the users to `draft`. Returns how the default user logs in. Raises MigrationError."""
    for line in lines:
        if line.name in _CHOICES and line.value.lower() not in _CHOICES[line.name]:
            raise line.refused("has a value that Redis refuses")
    channels = [line.words[0].lower() for line in lines if line.name == "acl-pubsub-default"]
    initial = [b"allchannels"] if channels[-1:] == ["allchannels"] else []
    users: dict[str, list[bytes]] = {}
    for line in lines:
        if line.name == "user":
            if line.words[0] in users:
                raise line.refused("has the name of an earlier user")
            users[line.words[0]] = _rules(line, initial)
    password = next((bytes_of(line.words[0]) for line in lines[::-1] if line.name == "requirepass"), b"")
    forbidden = _forbidden(draft, lines)
    for line in unread:
        draft.todo.append(
            f"`{line.shown}` cannot be read here, and may have passwords and other settings. Convert again"
            " where it can. Until then, the default user is off."
        )
    if unread:
        users[_DEFAULT] = [*users.get(_DEFAULT, _ALL), b"off"]
    if password and _DEFAULT in users:
        draft.drop("requirepass", "the rules of the default user replace it")
    elif forbidden:
        users.setdefault(_DEFAULT, [b"on", b">" + password if password else b"nopass", *_ALL])
    elif password:
        draft.put("access.requirepass", draft.in_file(PASSWORD_FILE, password_text(password)), "requirepass")
    for name, rules in users.items():
        # A selector has rights of its own.
        limited = [b" ".join([rule[:-1], *forbidden]) + b")" if rule[:1] == b"(" else rule for rule in rules]
        draft.users.append(_user(draft, name, [*limited, *forbidden]))
    return _default(users[_DEFAULT]) if _DEFAULT in users else Default(True, not password)


def _user(draft: Draft, name: str, rules: Sequence[bytes]) -> list[Setting]:
    """The table of a user. It can name one file, so further passwords are hashes in its rules."""
    rights, passwords = _split_passwords(rules)
    rights += [b"#" + digest for digest in [*passwords][1:]]
    settings = [Setting("name", name, ""), Setting("rules", " ".join(map(_quoted, rights)), "user")]
    if passwords:
        file = PASSWORD_FILE if name == _DEFAULT else f"cluster.{quote(bytes_of(name), safe='')}.password"
        settings.append(Setting("password", draft.in_file(file, next(iter(passwords.values()))), ""))
    return settings


def _split_passwords(rules: Sequence[bytes]) -> tuple[list[bytes], dict[bytes, str]]:
    """Return the rules that name no password, and the passwords that are valid at the end, by their hash."""
    rights: list[bytes] = []
    passwords: dict[bytes, str] = {}
    for rule in rules:
        mark, given = rule[:1], rule[1:]
        digest = hashed(given) if mark in (b">", b"<") else given
        if mark in (b">", b"#"):
            passwords[digest] = password_text(given) if mark == b">" else (HASH_MARK + digest).decode()
            rights = [one for one in rights if one.lower() != b"nopass"]  # also if it is removed again
        elif mark in (b"<", b"!"):
            passwords.pop(digest, None)
        else:
            rights.append(rule)
            if rule.lower() in _WITHOUT_PASSWORDS:
                passwords.clear()
    return rights, passwords


def _rules(line: Line, initial: list[bytes]) -> list[bytes]:
    """The rules of a user. `initial` applies to a new user, to each selector, and after `reset`."""
    try:
        rules = merged(map(bytes_of, line.words[1:]))
    except CommandError:
        raise line.refused("has a selector without an end") from None
    _check(line, rules)
    found = [*initial]
    for rule in rules:
        found.append(b"(" + b" ".join([*initial, rule[1:]]) if rule[:1] == b"(" else rule)
        found += initial if rule.lower() == b"reset" else []
    return found


def _check(line: Line, rules: Sequence[bytes]) -> None:
    """Refuse what is no rule, without a word of it: it may be a password.

    `trio-dynomite check` names the commands that are unknown here."""
    if line.words[0].startswith((">", "#")):
        raise line.refused("has no name")
    user = UserDraft(User(bytes_of(line.words[0])))
    for number, rule in enumerate(rules, 1):
        if rule[:1] in _OF_COMMANDS:
            continue
        others = [word for word in rule[1:-1].split() if word[:1] not in _OF_COMMANDS]
        try:
            user.apply(b"(%b)" % b" ".join(others) if rule[:1] == b"(" else rule)
        except ValueError as why:
            raise line.refused(f"has a mistake in rule {number}: {why}") from None


def _forbidden(draft: Draft, lines: Sequence[Line]) -> list[bytes]:
    """The rules that forbid the commands that clients of Redis could not use by their names."""
    names = [line.words[0].lower() for line in lines if line.name == "rename-command"]
    if names:
        draft.todo.append(
            "Commands cannot be renamed, so all users are forbidden those of rename-command. Allow them to"
            " the users who need them."
        )
    debug = [line.words[0].lower() for line in lines if line.name == "enable-debug-command"]
    if debug[-1:] not in ([], ["yes"]):
        names.append("debug")
    return [b"-" + name for name in dict.fromkeys(map(bytes_of, names)) if named(name) is not None]


def _default(rules: Sequence[bytes]) -> Default:
    is_on = needs_none = False
    for rule in map(bytes.lower, rules):
        if rule in (b"on", b"off", b"reset"):
            is_on = rule == b"on"
        if rule in _WITHOUT_PASSWORDS or rule.startswith((b">", b"#")):
            needs_none = rule == b"nopass"
    return Default(is_on, needs_none)


def _quoted(rule: bytes) -> str:
    """A rule as one word of a line."""
    plain = "".join(
        [chr(byte) if 32 < byte < 127 and byte not in b"\"'\\" else f"\\x{byte:02x}" for byte in rule]
    )
    return '"' + plain.replace("\\x20", " ") + '"' if "\\" in plain else plain
