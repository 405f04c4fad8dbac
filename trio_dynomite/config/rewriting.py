"""Edits to the text of `cluster.toml`: comments, order and everything else stay as they are."""

import re
from collections.abc import Sequence
from typing import Any, TypeGuard

import tomli
import tomlkit
from tomlkit.exceptions import TOMLKitError
from tomlkit.items import Array, Item, Table

from trio_dynomite.config.edits import ACCESS, USERS, AnyEdit, UserEdit, Value

_USER = r"\[\[\s*access\s*\.\s*users\s*\]\]"


def rewritten(text: str, edits: Sequence[AnyEdit]) -> str:
    """`text` with these edits. Raises ValueError when there is no place for one of them."""
    is_dos = text.count("\r\n") == text.count("\n") > 0
    if is_dos:
        text = text.replace("\r\n", "\n")
    text = text if not text or text.endswith("\n") else f"{text}\n"
    try:
        document = tomlkit.parse(text)
        new = [edit for edit in edits if not _change(document, edit, text)]
        text = document.as_string()
    except (TOMLKitError, RecursionError) as error:
        raise ValueError(str(error)) from None
    for edit in new:
        text = _delete_user(text, edit.name) if _is_end(edit) else _insert(text, edit)
    _check(text, edits)
    return text.replace("\n", "\r\n") if is_dos else text


# What the file has already, or what is in one line there


def _change(document: dict[str, Any], edit: AnyEdit, text: str) -> bool:
    """Make an edit that changes no more than values; False where lines must come or go."""
    if isinstance(edit, UserEdit):
        return _change_user(document, edit)
    section, _, key = edit.setting.partition(".")
    table = document.get(section, {})
    if edit.value is None:
        if key in table:
            del table[key]
    elif isinstance(edit.value, dict) and isinstance(table.get(key), Table):  # it has a header of its own
        table[key] = edit.value
    elif key in table or (section in document and _block(text.splitlines(), _header(section)) is None):
        table[key] = _item(edit.value)
    else:
        return False
    return True


def _change_user(document: dict[str, Any], edit: UserEdit) -> bool:
    users = document.get(ACCESS, {}).get(USERS, [])
    at = next((at for at, user in enumerate(users) if user.get("name") == edit.name), None)
    if isinstance(users, Array):  # users = [{ … }, { … }]
        if edit.rules is None:
            if at is not None:
                del users[at]
            return True
        if at is None:
            user = tomlkit.inline_table()
            users.append(user.append("name", edit.name).append("rules", edit.rules))
            return True
    if at is None or edit.rules is None:
        return at is None and edit.rules is None
    users[at]["rules"] = edit.rules
    if not edit.keeps_password and "password" in users[at]:
        del users[at]["password"]
    return True


# Lines that come or go


def _is_end(edit: AnyEdit) -> TypeGuard[UserEdit]:
    return isinstance(edit, UserEdit) and edit.rules is None


def _delete_user(text: str, name: str) -> str:
    """Without the table of that user; comments around it may be about something else, and stay."""
    lines = text.splitlines(keepends=True)
    users = tomli.loads(text)[ACCESS][USERS]
    at = next(at for at, user in enumerate(users) if user.get("name") == name)
    blocks = _blocks(lines, _USER)
    if len(blocks) != len(users):
        raise ValueError(f"there is no telling where the user {name!r} is")
    begin, end = blocks[at][0], _last_setting(lines, blocks[at]) + 1
    while begin and end < len(lines) and not lines[end].strip() and not lines[begin - 1].strip():
        end += 1
    return "".join([*lines[:begin], *lines[end:]])


def _insert(text: str, edit: AnyEdit) -> str:
    lines = text.splitlines(keepends=True)
    if isinstance(edit, UserEdit):
        at = _place_of_user(lines)
        new = ["\n", f"[[{edit.setting}]]\n", _line("name", edit.name), _line("rules", edit.rules)]
    else:
        section, _, key = edit.setting.partition(".")
        found = _place_of_key(lines, section, key)
        at = len(lines) if found is None else found
        new = [_line(key, edit.value)]
        if found is None:
            new = ["\n", f"[{section}]\n", *new]
    return "".join([*lines[:at], *new, *lines[at:]])


def _line(key: str, value: Value | None) -> str:
    return f"{key} = {_item(value).as_string()}\n"


def _item(value: Value | None) -> Item:
    if not isinstance(value, dict):
        return tomlkit.item(value)
    table = tomlkit.inline_table()
    table.update(value)
    return table


def _place_of_key(lines: list[str], section: str, key: str) -> int | None:
    """Below the comment that has the setting's default, if there is one, else behind the last setting."""
    block = _block(lines, _header(section))
    if block is None:
        return None
    default = re.compile(rf"\s*#\s*{key}\s*=")
    places = [at for at in range(*block) if default.match(lines[at])]
    return 1 + (places[0] if places else _last_setting(lines, block))


def _place_of_user(lines: list[str]) -> int:
    """Behind the last user, or the rest of `[access]`, and the comments that follow without a gap."""
    block = _block(lines, _USER) or _block(lines, _header(ACCESS))
    if block is None:
        return len(lines)
    at = _last_setting(lines, block) + 1
    while at < block[1] and lines[at].strip():
        at += 1
    return at


def _header(section: str) -> str:
    return rf"\[\s*{section}\s*\]"


def _block(lines: list[str], header: str) -> tuple[int, int] | None:
    return next(reversed(_blocks(lines, header)), None)


def _blocks(lines: list[str], header: str) -> list[tuple[int, int]]:
    """The lines of each table with that header, which is the first of them."""
    headers = [at for at, line in enumerate(lines) if line.lstrip().startswith("[")]
    return [
        (at, next((end for end in headers if end > at), len(lines)))
        for at in headers
        if re.match(rf"\s*{header}\s*(#.*)?$", lines[at])
    ]


def _last_setting(lines: list[str], block: tuple[int, int]) -> int:
    return max(at for at in range(*block) if lines[at].strip() and not lines[at].lstrip().startswith("#"))


def _check(text: str, edits: Sequence[AnyEdit]) -> None:
    """Check that the edit is in the right section: a line like a header may be part of a string."""
    try:
        tree = tomli.loads(text)
    except tomli.TOMLDecodeError as error:
        raise ValueError(
            f"there is no place for {', '.join({edit.setting for edit in edits})}: {error}"
        ) from None
    for edit in edits:
        if isinstance(edit, UserEdit):
            users = tree.get(ACCESS, {}).get(USERS, [])
            found = next((user.get("rules") for user in users if user.get("name") == edit.name), None)
            is_right = found == edit.rules
        else:
            section, _, key = edit.setting.partition(".")
            is_right = tree.get(section, {}).get(key) == edit.value
        if not is_right:
            raise ValueError(f"there is no place for {edit.setting}")
