"""A draft of `cluster.toml`: settings with their origin, and source lines without a counterpart."""

import json
from textwrap import wrap
from typing import Any

from attrs import define, field, frozen

from trio_dynomite.access.passwords import HASH_MARK, hashed
from trio_dynomite.config.load import KEYS
from trio_dynomite.config.upgrade import NEW_FILE

PASSWORD_FILE = "cluster.password"
_SECRET_FILE = "cluster.secret"
_WIDTH = 110
_UNKNOWN = "Check the unknown settings at the end of the result. Correct any typo, and convert again."


@frozen
class Setting:
    """A setting in the file."""

    key: str
    value: Any
    why: str
    """The line that the setting comes from, or the reason for it."""


@define
class Draft:
    """The file so far."""

    source: str
    """The name of the converted file."""
    sections: dict[str, list[Setting]] = field(factory=dict)
    nodes: list[list[Setting]] = field(factory=list)
    users: list[list[Setting]] = field(factory=list)
    without: list[tuple[str, str]] = field(factory=list)
    """Lines without a counterpart, with the reason."""
    open: list[str] = field(factory=list)
    """Problems that `trio-dynomite check` would report."""
    todo: list[str] = field(factory=list)
    """Steps that the user must take before the first start."""
    promises: dict[str, str] = field(factory=dict)
    """The values of Redis's parameters that promise safety."""
    files: dict[str, str | None] = field(factory=dict, repr=False)
    """The secrets that belong beside the file, by the name of their own. None stands for a random one."""

    def put(self, name: str, value: Any, why: str) -> None:
        """Set `section.key`, and replace an earlier value."""
        section, _, key = name.partition(".")
        lines = [line for line in self.sections.get(section, []) if line.key != key]
        self.sections[section] = [*lines, Setting(key, value, why)]

    def in_file(self, name: str, secret: str | None = None) -> dict[str, str]:
        """Return the value of a setting whose secret is in the file `name`, and so is not printed."""
        self.files[name] = secret
        return {"file": name}

    def require_secret(self) -> None:
        """Set `peers.secret` to a random one."""
        self.put("peers.secret", self.in_file(_SECRET_FILE), "nodes without it cannot join")

    def require_tls(self) -> None:
        """Tell the user what clients need that came from other machines in plain text."""
        self.todo.append(
            "Clients on other machines must use TLS. To allow plain text, set tls.ports = []. Otherwise, give"
            " them the CA:\n    trio-dynomite certs ca > ca.pem"
        )

    def drop(self, line: str, why: str) -> None:
        """Note a line without a counterpart."""
        self.without.append((line, why))

    def drop_unknown(self, line: str, product: str) -> None:
        """Note a line that is not understood, and so may have been meant to protect something."""
        self.drop(line, f"unknown to {product}, perhaps a typo. Values are left out: they may be passwords")
        if _UNKNOWN not in self.todo:
            self.todo.append(_UNKNOWN)

    def text(self) -> str:
        """The text of the file."""
        head = (
            f"Converted from {self.source} by `trio-dynomite convert`. Each setting is followed by its "
            "original line. Lines without a counterpart are listed at the end, with the reason."
        )
        found = [
            f"{_comment(head)}\n{NEW_FILE}",
            *[_comment(f"STILL TO DECIDE: {problem}") for problem in self.open],
        ]
        for step in self.todo:
            text, *commands = step.splitlines()
            found.append("\n# ".join([_comment(f"TO DO: {text}"), *map(_plain, commands)]))
        for section in sorted(self.sections, key=list(KEYS).index):
            found.append(table(f"[{section}]", self.sections[section]))
        found += [table("[[access.users]]", user) for user in self.users]
        found += [table("[[nodes]]", node) for node in self.nodes]
        found += [_reason(why, lines) for why, lines in self._reasons().items()]
        return "\n\n".join(found) + "\n"

    def _reasons(self) -> dict[str, list[str]]:
        found: dict[str, list[str]] = {}
        for line, why in self.without:
            found.setdefault(why, []).append(line)
        return found


def password_text(password: bytes) -> str:
    """Return a password for its file: as it is, or its hash if it would be read back as another."""
    text = password.decode(errors="surrogateescape")
    is_plain = password and text.isprintable() and not password.startswith(HASH_MARK)
    return text if is_plain else (HASH_MARK + hashed(password)).decode()


def table(head: str, settings: list[Setting]) -> str:
    """The lines of a table in TOML."""
    return "\n".join([head, *map(_line, settings)])


def _line(setting: Setting) -> str:
    line = f"{setting.key} = {_value(setting.value)}"
    return f"{line} # {_plain(setting.why)}" if setting.why else line


def _reason(why: str, lines: list[str]) -> str:
    return "\n".join([_comment(f"No counterpart: {why}."), *[f"#     {_plain(line)}" for line in lines]])


def _comment(text: str) -> str:
    return "\n".join([f"# {line}" for line in wrap(_plain(text), _WIDTH - 2, break_on_hyphens=False)])


def _plain(text: str) -> str:
    """Replace the characters that a comment cannot contain."""
    return "".join([letter if letter.isprintable() else " " for letter in text])


def _value(value: Any) -> str:
    if isinstance(value, dict):
        return "{ " + ", ".join([f"{key} = {_value(each)}" for key, each in value.items()]) + " }"
    if isinstance(value, list):
        return "[" + ", ".join(map(_value, value)) + "]"
    # TOML has no escapes for surrogate pairs, and needs one for DEL.
    text = json.dumps(value, ensure_ascii=False).replace("\x7f", "\\u007f")
    return text.encode(errors="replace").decode()
