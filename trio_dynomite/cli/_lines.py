"""Lines of text: tables, paragraphs and bars of a given width."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from trio_dynomite.admin import words
from trio_dynomite.cli._style import Style

_SHELL_WORD = re.compile(r"""(?:'[^']*'|"[^"]*"|\S)+""")
_GAP = 2


class Column(NamedTuple):
    """A column of a table."""

    head: str
    least: int = 0
    """Its width where there is room."""
    is_right: bool = False
    """Whether its cells are aligned to the right."""
    rank: int = 0
    """Where there is no room, the highest is left out first; 0 always stays."""


class Cell(NamedTuple):
    """A cell of a table."""

    text: str
    colour: str = ""


def table(columns: Sequence[Column], rows: Sequence[Sequence[Cell]], width: int, style: Style) -> list[str]:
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
    lines = [_line([Cell(column.head, "dim") for column in columns], columns, wide, style)]
    lines += [_line(row, columns, wide, style) for row in cells]
    return lines if any(column.head for column in columns) else lines[1:]


def _texts(columns: Sequence[Column], rows: Sequence[Sequence[Cell]]) -> list[list[str]]:
    return [[column.head, *(row[at].text for row in rows)] for at, column in enumerate(columns)]


def _total(widths: Sequence[int]) -> int:
    return sum(widths) + _GAP * (len(widths) - 1) - 1  # behind the sign is one space


def _line(cells: Sequence[Cell], columns: Sequence[Column], widths: Sequence[int], style: Style) -> str:
    parts = []
    for at, (cell, column, width) in enumerate(zip(cells, columns, widths, strict=True)):
        text = words.cut(cell.text, width)
        room = " " * (width - words.columns(text))
        shown = style(cell.colour, text)
        parts.append(" " * (min(at, _GAP)) + (room + shown if column.is_right else shown + room))
    return "".join(parts).rstrip()


def paragraph(text: str, width: int, indent: int = 0, *, colour: str = "", style: Style) -> list[str]:
    """`text` in as many lines as it needs."""
    return [" " * indent + style(colour, line) for line in words.wrap(text, width - indent)]


def item(sign: str, text: str, width: int, style: Style) -> list[str]:
    """An indented paragraph that starts with a sign."""
    first, *more = paragraph(text, width, 2, style=style)
    return [f"{style.sign(sign)} {first[2:]}", *more]


def command(text: str, width: int, style: Style, indent: int = 4) -> list[str]:
    """Wrap a command so that it can still be copied into a shell."""
    room, margin = width - indent - 2, " " * indent
    lines: list[str] = []
    for word in _SHELL_WORD.findall(text):
        if lines and words.columns(f"{lines[-1]} {word}") <= room:
            lines[-1] += f" {word}"
        else:
            lines.append(word)
    shown = []
    for line in lines:
        # Within a long word, a break must add no space. Within quotes, there can be none.
        parts = [line] if "'" in line else words.wrap(line, room)
        shown += (margin + "\\\n".join([style("copy", part) for part in parts]) + " \\").split("\n")
    return [*shown[:-1], *(last.removesuffix(" \\") for last in shown[-1:])]


def ends(left: str, right: str, width: int, sign: str, style: Style) -> list[str]:
    """A sign, `left`, and `right` at the end of the line."""
    room = width - 3 - words.columns(right)
    first, *more = words.wrap(left, room) or [""]
    shown = style("bold", first)
    end = " " * (room - words.columns(first) + 1) + right if right else ""
    return [f"{style.sign(sign)} {shown}{end}", *(f"  {style('bold', line)}" for line in more)]


def bar(part: float, width: int, style: Style) -> str:
    """`part` of a line of `width` columns, from 0 to 1, and its rest."""
    done = round(max(0.0, min(1.0, part)) * width)
    return style("load", "━" * done) + style("dim", "─" * (width - done))
