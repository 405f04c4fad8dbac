"""Lines of text: tables, paragraphs and bars of a given width."""

from collections.abc import Sequence
from typing import NamedTuple

from trio_dynomite.admin import words
from trio_dynomite.cli._style import Ink

_GAP = 2


class Column(NamedTuple):
    """Of a table."""

    head: str
    least: int = 0
    """Its width where there is room."""
    is_right: bool = False
    """Are its cells flush with its right side?"""
    rank: int = 0
    """Where there is no room, the highest is left out first; 0 always stays."""


class Cell(NamedTuple):
    """Of a table."""

    text: str
    colour: str = ""


def table(columns: Sequence[Column], rows: Sequence[Sequence[Cell]], width: int, ink: Ink) -> list[str]:
    """A line for the heads, unless there are none, and a line a row. The first column has signs."""
    columns, cells = list(columns), [list(row) for row in rows]
    wide = [max(words.columns(text) for text in texts) for texts in _texts(columns, cells)]
    roomy = [max(need, column.least) for need, column in zip(wide, columns, strict=True)]
    if _total(roomy) <= width:
        wide = roomy
    while _total(wide) > width and (rank := max(column.rank for column in columns)):
        at = next(at for at, column in enumerate(columns) if column.rank == rank)
        del columns[at], wide[at]
        for row in cells:
            del row[at]
    while _total(wide) > width:
        wide[wide.index(max(wide))] -= 1
    lines = [_line([Cell(column.head, "dim") for column in columns], columns, wide, ink)]
    lines += [_line(row, columns, wide, ink) for row in cells]
    return lines if any(column.head for column in columns) else lines[1:]


def _texts(columns: Sequence[Column], rows: Sequence[Sequence[Cell]]) -> list[list[str]]:
    return [[column.head, *(row[at].text for row in rows)] for at, column in enumerate(columns)]


def _total(widths: Sequence[int]) -> int:
    return sum(widths) + _GAP * (len(widths) - 1) - 1  # behind the sign is one space


def _line(cells: Sequence[Cell], columns: Sequence[Column], widths: Sequence[int], ink: Ink) -> str:
    parts = []
    for at, (cell, column, width) in enumerate(zip(cells, columns, widths, strict=True)):
        text = words.cut(cell.text, width)
        room = " " * (width - words.columns(text))
        shown = ink(cell.colour, text)
        parts.append(" " * (min(at, _GAP)) + (room + shown if column.is_right else shown + room))
    return "".join(parts).rstrip()


def paragraph(text: str, width: int, indent: int = 0, *, colour: str = "", ink: Ink) -> list[str]:
    """`text` in as many lines as it needs."""
    return [" " * indent + ink(colour, line) for line in words.wrap(text, width - indent)]


def item(sign: str, text: str, width: int, ink: Ink) -> list[str]:
    """An indented paragraph that starts with a sign."""
    first, *more = paragraph(text, width, 2, ink=ink)
    return [f"{ink.sign(sign)} {first[2:]}", *more]


def command(text: str, width: int, ink: Ink, indent: int = 4) -> list[str]:
    """What can be copied into a shell, also where it takes several lines."""
    lines = words.wrap(text, width - indent - 2)
    return [
        " " * indent + ink("copy", line) + (" \\" if at < len(lines) else "")
        for at, line in enumerate(lines, 1)
    ]


def ends(left: str, right: str, width: int, sign: str, ink: Ink) -> list[str]:
    """A sign, `left`, and `right` at the end of the line."""
    room = width - 3 - words.columns(right)
    first, *more = words.wrap(left, room) or [""]
    shown = ink("bold", first)
    end = " " * (room - words.columns(first) + 1) + right if right else ""
    return [f"{ink.sign(sign)} {shown}{end}", *(f"  {ink('bold', line)}" for line in more)]


def bar(part: float, width: int, ink: Ink) -> str:
    """`part` of a line of `width` columns, from 0 to 1, and its rest."""
    done = round(max(0.0, min(1.0, part)) * width)
    return ink("load", "━" * done) + ink("dim", "─" * (width - done))
