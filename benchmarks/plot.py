"""Draw ratios as horizontal bars, in SVG."""

import math
from collections.abc import Mapping, Sequence
from html import escape

_COLOURS = ("#2a6fbb", "#e08a1e")
_WIDTH, _LEFT, _RIGHT, _TOP, _ROW, _BAR = 720, 230, 40, 56, 30, 11


def bars(series: Sequence[str], rows: Mapping[str, Sequence[float]]) -> str:
    """One bar for each row and series; a row may lack its last series. A line marks the ratio 1."""
    unit = (_WIDTH - _LEFT - _RIGHT) / math.ceil(max([1.0, *map(max, rows.values())]))
    bottom = _TOP + _ROW * len(rows)
    shapes = []
    for at, name in enumerate(series):
        shapes += [_bar(_LEFT, 10 + 18 * at, _BAR, at), _text(_LEFT + 18, 20 + 18 * at, name)]
    for row, (name, ratios) in enumerate(rows.items()):
        top = _TOP + _ROW * row
        shapes.append(_text(_LEFT - 8, top + 16, name, "end"))
        for at, ratio in enumerate(ratios):
            y = top + (_BAR + 1) * at
            label = _text(_LEFT + max(ratio, 1) * unit + 4, y + 10, f"{ratio:.1f}")
            shapes += [_bar(_LEFT, y, ratio * unit, at), label]
    shapes.append(f'<path d="M{_LEFT + unit:.0f} {_TOP - 6}V{bottom}" stroke="#222" stroke-dasharray="3"/>')
    shapes.append(_text(_LEFT + unit, bottom + 14, "equal CPU time", "middle"))
    size = f'width="{_WIDTH}" height="{bottom + 24}"'
    head = f'<svg xmlns="http://www.w3.org/2000/svg" {size} font-family="sans-serif" font-size="12">'
    return "\n".join([head, f'<rect {size} fill="white"/>', *shapes, "</svg>\n"])


def _bar(x: float, y: float, length: float, series: int) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{length:.0f}" height="{_BAR}" fill="{_COLOURS[series]}"/>'


def _text(x: float, y: float, text: str, anchor: str = "start") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" text-anchor="{anchor}">{escape(text)}</text>'
