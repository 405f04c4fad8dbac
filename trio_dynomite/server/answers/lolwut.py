"""LOLWUT: draw the ring, or one of Redis's pictures of early computer art.

VERSION 5 is after "Schotter" by Georg Nees (1968): squares in a grid that fall into disorder row by row.
VERSION 6 is a skyline at night.
"""

from math import cos, pi, sin
from random import Random
from string import ascii_letters
from typing import TYPE_CHECKING

from trio_dynomite import __version__
from trio_dynomite.commands.numeric import integer_argument
from trio_dynomite.protocol.replies import verbatim
from trio_dynomite.server.answers.cluster.shards import primary_of

if TYPE_CHECKING:
    from trio_dynomite.coordinator.coordinator import Coordinator
    from trio_dynomite.server.session import Session

_BRAILLE = 0x2800
_DOTS = ((0x01, 0x08), (0x02, 0x10), (0x04, 0x20), (0x40, 0x80))
"""The dot of a braille character at (row, column)."""


class Canvas:
    """A sheet of dots, of which braille characters hold two by four."""

    def __init__(self, width: int, height: int) -> None:
        self.width, self.height = width, height
        self._rows = [[0] * ((width + 1) // 2) for _ in range((height + 3) // 4)]

    def dot(self, x: int, y: int) -> None:
        """A dot, if it is on the sheet."""
        if 0 <= x < self.width and 0 <= y < self.height:
            self._rows[y // 4][x // 2] |= _DOTS[y % 4][x % 2]

    def line(self, start: tuple[float, float], end: tuple[float, float]) -> None:
        """A straight line."""
        (x0, y0), (x1, y1) = start, end
        steps = max(1, round(max(abs(x1 - x0), abs(y1 - y0))))
        for step in range(steps + 1):
            share = step / steps
            self.dot(round(x0 + (x1 - x0) * share), round(y0 + (y1 - y0) * share))

    def square(self, x: float, y: float, size: float, angle: float) -> None:
        """A square around (x, y), turned by `angle`."""
        radius = size / 2**0.5
        corners = [
            (
                x + radius * cos(angle + pi / 4 + turn * pi / 2),
                y + radius * sin(angle + pi / 4 + turn * pi / 2),
            )
            for turn in range(4)
        ]
        for at, corner in enumerate(corners):
            self.line(corners[at - 1], corner)

    def __str__(self) -> str:
        return "\n".join(["".join([chr(_BRAILLE + dots) for dots in row]) for row in self._rows])


def schotter(columns: int, squares_a_row: int, squares_a_column: int, rng: Random) -> str:
    """Squares that fall into disorder, in `columns` characters."""
    width = columns * 2
    padding = 2 if width > 4 else 0
    side = (width - padding * 2) / squares_a_row
    canvas = Canvas(width, round(side * squares_a_column + padding * 2))
    for row in range(squares_a_column):
        disorder = max(0, row - 1) / max(1, squares_a_column - 1)
        for column in range(squares_a_row):
            x = column * side + side / 2 + padding + rng.uniform(-1, 1) * disorder * side / 3
            y = row * side + side / 2 + padding + rng.uniform(-1, 1) * disorder * side / 3
            canvas.square(x, y, side, rng.uniform(-1, 1) * disorder)
    return str(canvas)


def skyline(columns: int, rows: int, rng: Random) -> str:
    """Towers with lit windows under a few stars."""
    sheet = [["." if rng.random() < 0.02 else " " for _ in range(columns)] for _ in range(rows)]
    left = 0
    while left < columns:
        width = rng.randint(5, 11)
        height = rng.randint(max(1, rows // 4), max(2, rows * 4 // 5))
        for y in range(max(0, rows - height), rows):
            for x in range(left, min(columns, left + width)):
                edge = y == rows - height or x in (left, left + width - 1)
                is_lit = (x - left) % 2 == 1 and (rows - y) % 2 == 1 and rng.random() < 0.5
                sheet[y][x] = "#" if edge else (":" if is_lit else " ")
        left += width + rng.randint(0, 2)
    return "\n".join(["".join(line).rstrip() for line in sheet])


_POINTS = 60
_RADIUS = 9
_WIDENING = 2
"""A character is about twice as high as wide."""


def ring_picture(coordinator: Coordinator) -> str:
    """Draw the ring as this node sees it: a letter for each primary, clockwise from the top, a dot if there
    is none."""
    primaries = [_primary_at(coordinator, point) for point in range(_POINTS)]
    names = sorted({name for name in primaries if name is not None})
    letters = {name: ascii_letters[at % len(ascii_letters)] for at, name in enumerate(names)}
    canvas = [[" "] * (2 * _RADIUS * _WIDENING + 1) for _ in range(2 * _RADIUS + 1)]
    for point, name in enumerate(primaries):
        angle = 2 * pi * point / _POINTS
        row, column = round(-_RADIUS * cos(angle)), round(_RADIUS * sin(angle) * _WIDENING)
        canvas[row + _RADIUS][column + _RADIUS * _WIDENING] = "." if name is None else letters[name]
    lines = ["".join(row).rstrip() for row in canvas]
    return "\n".join([*lines, "", *(f"{letter} {name}" for name, letter in letters.items()), ""])


def _primary_at(coordinator: Coordinator, point: int) -> str | None:
    """Return the name of the primary at one of the 60 points."""
    table = coordinator.table
    replica_set = table.of_position(point * table.ring.partitioner.ring_size // _POINTS)
    primary = primary_of(replica_set, coordinator.roster)
    return None if primary is None else primary.name


def lolwut(session: Session, args: list[bytes]) -> bytes:
    """LOLWUT: the ring with its primaries; with VERSION 5 or 6 and sizes, Redis's pictures."""
    version, sizes = _which_picture(args)
    rng = Random()
    if version == 5:
        columns, across, down = _sizes(sizes, (66, 8, 12), (1000, 200, 200))
        picture = schotter(columns, across, down, rng)
        title = "Order turns to gravel, after Georg Nees."
    elif version == 6:
        columns, rows = _sizes(sizes, (80, 20), (1000, 1000))
        picture = skyline(columns, rows, rng)
        title = "Somebody in this city is on call."
    else:
        picture, title = ring_picture(session.server.coordinator), "A ring has no master."
    text = f"{picture}\n\n{title} trio-dynomite ver. {__version__}\n"
    return verbatim(text.encode(), session.connection.resp)


def _which_picture(args: list[bytes]) -> tuple[int, list[bytes]]:
    """Return (VERSION, or 0 if it is missing, the arguments after it)."""
    if len(args) < 3 or args[1].upper() != b"VERSION":
        return 0, []
    return integer_argument(args[2]), args[3:]


def _sizes(words: list[bytes], defaults: tuple[int, ...], most: tuple[int, ...]) -> list[int]:
    asked = [integer_argument(word) for word in words[: len(defaults)]]
    wanted = [*asked, *defaults[len(asked) :]]
    return [min(max(1, size), limit) for size, limit in zip(wanted, most, strict=True)]
