"""Colours and signs: how a terminal shows what the commands have to say.

Colours are the terminal's own sixteen, so that its theme decides how they look, and each stands beside a sign
and a word. Texts are written with the signs of Unicode; `in_ascii` has those of a terminal without it.
"""

from typing import NamedTuple

_CODES = {
    "": "",
    "bold": "1",
    "dim": "2",
    "copy": "4",  # a command to copy: underlined
    "bad": "1;31",
    "careful": "33",
    "load": "34",
    "ok": "1;97;44",  # the ground of a first line, by the state of the cluster
    "warning": "1;30;43",
    "critical": "1;97;41",
    "lost": "1;7",
}

SERVES, BUSY, DOWN, PAIR = "●", "◐", "✕", "⇄"
SIGN_COLOURS = {SERVES: "", BUSY: "careful", DOWN: "bad", PAIR: ""}
BLOCKS = "▁▂▃▄▅▆▇█"

_IN_ASCII = str.maketrans("●◐✕⇄█─·╌━…↓\N{EN DASH}▁▂▃▄▅▆▇", "*~x=#-.~#~v-_.-:=+*")


class Style(NamedTuple):
    """Colours, or none."""

    is_coloured: bool = False

    def __call__(self, colour: str, text: str) -> str:
        """`text` in a colour of the list above."""
        if not (self.is_coloured and colour and text):
            return text
        return f"\x1b[{_CODES[colour]}m{text}\x1b[0m"

    def sign(self, sign: str) -> str:
        """A sign in its own colour."""
        return self(SIGN_COLOURS[sign], sign)


PLAIN = Style()


def in_ascii(text: str) -> str:
    """`text` for a terminal without UTF-8: our signs by others, letter by letter."""
    return text.translate(_IN_ASCII)
