"""Numbers, durations and names, as the commands and the dashboard write them.

Texts in a document come from anywhere (a client names itself, keys are anybody's), so `clean` takes out what
a terminal would obey.
"""

import time
import unicodedata
from collections.abc import Iterable, Sequence

from trio_dynomite.wording import clean as clean

UNKNOWN = "\N{EN DASH}"
"""For what is not known."""
_FRACTIONS = {
    "half": 1 / 2,
    "a third": 1 / 3,
    "two thirds": 2 / 3,
    "a quarter": 1 / 4,
    "three quarters": 3 / 4,
    "a sixth": 1 / 6,
}
_CLOSE = 0.006


def count(number: float | None) -> str:
    """1,961; from a million on 1.2 M."""
    if number is None:
        return UNKNOWN
    if number < 1e6:
        return f"{round(number):,}"
    return f"{number / 1e6:.{1 if number < 1e7 else 0}f} M"


def many(number: int, one: str) -> str:
    """1 record, 2 records."""
    return f"{count(number)} {one}{'' if number == 1 else 's'}"


def size(number: float | None) -> str:
    """Bytes: 512 MiB."""
    if number is None:
        return UNKNOWN
    unit = 0
    while number >= 1000 and unit < 4:
        number /= 1024
        unit += 1
    shown = f"{number:.1f}" if unit and number < 9.95 else f"{number:.0f}"
    return f"{shown} {('B', 'KiB', 'MiB', 'GiB', 'TiB')[unit]}"


def short_time(seconds: float | None) -> str:
    """How long a request takes: 2.3 ms."""
    if seconds is None:
        return UNKNOWN
    if seconds >= 0.9995:
        return f"{seconds:.1f} s"
    return f"{seconds * 1000:.{1 if seconds < 0.00995 else 0}f} ms"


def span(seconds: float) -> str:
    """How long something has lasted: 48 s, 14 min, 3 h 20 min, 12 days."""
    seconds = max(0.0, seconds)
    if seconds < 100:
        return f"{seconds:.0f} s"
    if seconds < 5940:
        return f"{seconds / 60:.0f} min"
    if seconds < 36000:
        return f"{seconds // 3600:.0f} h {seconds % 3600 // 60:.0f} min"
    return f"{seconds // 3600:.0f} h" if seconds < 172800 else f"{seconds // 86400:.0f} days"


def clock(moment: float, now: float) -> str:
    """02:11:56, in UTC as in the log; with the date when that was long before `now`."""
    form = "%m-%d %H:%M" if abs(now - moment) > 72000 else "%H:%M:%S"
    return time.strftime(form, time.gmtime(moment))


def percent(ratio: float | None) -> str:
    """17%; never rounded to 0% or 100%."""
    if ratio is None:
        return UNKNOWN
    if 0 < ratio < 0.01:
        return "< 1%"
    return "> 99%" if 0.99 < ratio < 1 else f"{ratio * 100:.0f}%"


def share(ratio: float) -> str:
    """`half`, where that is close enough; otherwise 12%."""
    if ratio == 1:
        return "all"
    return next((word for word, part in _FRACTIONS.items() if abs(ratio - part) < _CLOSE), percent(ratio))


def names(all_of_them: Sequence[str], last: str = "and") -> str:
    """`a`, `a and b`, `a, b and c`."""
    if len(all_of_them) < 2:
        return "".join(all_of_them)
    return f"{', '.join(all_of_them[:-1])} {last} {all_of_them[-1]}"


def columns(text: str) -> int:
    """How many columns of a terminal `text` takes."""
    return len(text) if text.isascii() else sum(map(_columns, text))


def _columns(letter: str) -> int:
    if unicodedata.combining(letter):
        return 0
    return 2 if unicodedata.east_asian_width(letter) in "WF" else 1


def cut(text: str, width: int) -> str:
    """`text`, or as much of it as fits, with a sign that there is more."""
    if columns(text) <= width:
        return text
    while text and columns(text) > width - 1:
        text = text[:-1]
    return text + "…" if width > 0 else ""


def pad(text: str, width: int) -> str:
    """`text` with spaces behind it, `width` columns in all."""
    return text + " " * (width - columns(text))


def wrap(text: str, width: int) -> list[str]:
    """`text` in lines of at most `width` columns; a word that is longer is divided."""
    lines = [""]
    for word in _pieces(text.split(), width):
        if lines[-1] and columns(lines[-1]) + 1 + columns(word) > width:
            lines.append("")
        lines[-1] += f" {word}" if lines[-1] else word
    return lines if lines[0] else []


def _pieces(words: Iterable[str], width: int) -> Iterable[str]:
    for word in words:
        rest = word
        while columns(rest) > width:
            at = len(rest)
            while columns(rest[:at]) > width:
                at -= 1
            yield rest[: max(at, 1)]
            rest = rest[max(at, 1) :]
        yield rest
