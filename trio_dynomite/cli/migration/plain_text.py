"""The text of a file that is converted, and what a message or comment may repeat of it.

Any word that is not understood may be a password, so messages name its line instead.
"""

import io
import re
import unicodedata
from collections.abc import Iterable
from difflib import get_close_matches
from pathlib import Path

from trio_dynomite.config.text import encoding_of
from trio_dynomite.errors import MigrationError

_BYTES_MAX = 1 << 20
_DATA = re.compile(rb"REDIS\d{4}|VALKEY\d{3}|\*\d+\r\n\$|#TS:\d+\r\n|file \S+ seq \d+ type ")
"""The start of an RDB file, of an append-only file, or of its manifest."""
_LATIN_1_SPACE = "\udca0"
_SECRET = re.compile("auth|pass|secret|token|hash-seed")
_NAME = re.compile(r"[a-z]+(?:[-_.][a-z]+)+")


def text_of(path: Path) -> str:
    """The text of a file whose comments may be in any encoding. Raises OSError, UnicodeError and
    MigrationError."""
    with path.open("rb") as file:
        data = file.read(_BYTES_MAX + 1)
    if _DATA.match(data):
        raise MigrationError(f"{path} has data, not settings: `trio-dynomite import` copies it")
    if len(data) > _BYTES_MAX:
        raise MigrationError(f"{path} has more than 1 MiB, so it is no configuration file")
    text = io.TextIOWrapper(io.BytesIO(data), encoding_of(data), "surrogateescape").read()
    if "\0" in text.rstrip("\0"):
        raise MigrationError(f"{path} is no text, or is UTF-16 without a byte-order mark: save it as UTF-8")
    return text.rstrip("\0")


def invisible_in(text: str, spaces: str = " \t") -> str:
    """Name the first character that looks like one of `spaces` or like nothing; "" if there is none."""
    for letter in text:
        if letter in (_LATIN_1_SPACE, "\N{NO-BREAK SPACE}"):
            return "a no-break space (U+00A0)"
        if letter not in spaces and (letter.isspace() or unicodedata.category(letter) == "Cf"):
            name = "tab" if letter == "\t" else unicodedata.name(letter, "control character").lower()
            return f"a {name} (U+{ord(letter):04X})"
    return ""


def is_secret(name: str) -> bool:
    """Whether the value of the setting with this name is a secret."""
    return _SECRET.search(name) is not None and name != "tls-auth-clients"


def unknown(place: str, name: str, known: Iterable[str]) -> str:
    """Describe a setting with an unknown name. A password may be part of the name, or all of it."""
    close = get_close_matches(name[:100], list(known), n=1, cutoff=0.8)
    is_name = (
        abs(len(name) - len(close[0])) <= 1 if close else bool(_NAME.fullmatch(name) and not is_secret(name))
    )
    return f"{place}{f': {name}' if is_name else ''}{f' (did you mean {close[0]}?)' if close else ''}"


def without_login(text: str) -> str:
    """Remove the user and password from addresses such as `redis://user:password@host`."""
    return re.sub(r"(?<!\S)\S*@", "...@", text)
