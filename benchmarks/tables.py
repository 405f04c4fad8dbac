"""Format figures: numbers, tables and paragraphs of Markdown."""

import textwrap
from collections.abc import Sequence

Cells = Sequence[Sequence[str]]
Figures = dict[str, str]
"""Markdown, by the name of its generated part in the manual."""


def rounded(value: float) -> str:
    """The value with two significant digits, since a second run rarely repeats the third."""
    value = float(f"{value:.2g}")
    return f"{value:,.0f}" if value >= 10 else f"{value:#.2g}"


def paragraph(text: str) -> str:
    """The text in lines as long as those of the manual."""
    return textwrap.fill(text, 120, break_on_hyphens=False)


def aligned(table: Cells) -> str:
    """The table in aligned columns, for a terminal."""
    widths = [max(map(len, column)) for column in zip(*table, strict=True)]
    lines = ("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)) for row in table)
    return "\n".join(line.rstrip() for line in lines)


def markdown_table(table: Cells) -> str:
    """The table as Markdown, with its first row as headings."""
    head, *rows = table
    return "\n".join(f"| {' | '.join(row)} |" for row in [head, ["---"] * len(head), *rows])
