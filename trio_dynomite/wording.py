"""Counts, values and exceptions as they stand in messages: with right plurals, and not as Python literals."""

import re

REPLACE_DATA = "check the disk, and give the node an empty directory or a backup"
RUN_AS = "DYNOMITE_RUN_AS"
"""The variable in which a script that starts this program says how it was typed, for suggested commands."""
_LOGIN = re.compile(r"""(:/+)\S*@|(?<![^\s'"\[=,])[\w.%-]*:(?!/)\S*@""")
"""The user and password in a URL, or in an address without a scheme."""
_TEXT_MAX = 4096


def clean(text: str) -> str:
    """On one line, with escapes in the place of whatever a terminal would not just show."""
    return (
        text
        if text.isprintable()
        else "".join([one if one.isprintable() else ascii(one)[1:-1] for one in text])
    )


def shortened(text: str) -> str:
    """A text that is kept or logged, within a length that only those of clients exceed."""
    return text if len(text) <= _TEXT_MAX else text[:_TEXT_MAX] + "..."


def counted(number: int, one: str, several: str = "") -> str:
    """1 key, 2,000 keys. `several` is the plural, if that is more than an added s."""
    return f"{number:,} {one if number == 1 else several or one + 's'}"


def hide_logins(text: str, mark: str = "...") -> str:
    """`text` without the logins of its addresses, such as `redis://user:password@host`."""
    return _LOGIN.sub(lambda login: f"{login[1] or ''}{mark}@", text)


def quoted_text(data: bytes) -> str:
    """`data` in quotes, with escapes for what is not printable ASCII."""
    return repr(bytes(data))[1:]


def quoted_value(value: object) -> str:
    """A value of a setting: a text in quotes, and others as in TOML, or by their kind. Long ones are cut."""
    if isinstance(value, list | tuple | dict):
        return "a table" if isinstance(value, dict) else "a list"
    if isinstance(value, bool):
        return "true" if value else "false"
    shown = repr(hide_logins(value)) if isinstance(value, str) else str(value)
    return shown if len(shown) <= 60 else shown[:57] + "..."


def reason_of(error: BaseException) -> str:
    """The text of an exception, or its name if it has none."""
    return str(error) or type(error).__name__


def cannot_read(node: str) -> str:
    """Return the reason why a request that needs a damaged block fails."""
    return f"{node} cannot read some keys from its disk; see its log"
