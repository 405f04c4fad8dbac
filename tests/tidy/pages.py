"""Pages with parts that are generated: between `<!-- NAME begin … -->` and `<!-- NAME end -->`.

A stale part fails its test. `REWRITE_DOCS=1 python -m pytest tests/tidy` writes all of them anew.
"""

import os
import re
import textwrap
from collections.abc import Iterable, Sequence
from pathlib import Path

from tests.tidy.source import ROOT


def check(page: str, name: str, wanted: str) -> None:
    """The part `name` of `docs/page` is `wanted`; it is made so first when REWRITE_DOCS is set."""
    path = ROOT / "docs" / page
    text = path.read_text(encoding="utf-8")
    pattern = re.compile(rf"(<!-- {name} begin[^>]*-->\n)(.*?)(<!-- {name} end -->)", re.DOTALL)
    found = pattern.search(text)
    assert found, f"docs/{page} has no generated part {name!r}"
    if os.environ.get("REWRITE_DOCS") and found[2] != wanted:
        path.write_text(text[: found.start(2)] + wanted + text[found.end(2) :], encoding="utf-8")
        return
    assert found[2] == wanted, f"docs/{page} is stale: REWRITE_DOCS=1 python -m pytest tests/tidy"


def table(head: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    """A Markdown table."""
    lines = [head, ["---"] * len(head), *rows]
    return "".join("| " + " | ".join(line) + " |\n" for line in lines)


def blocks(page: Path, language: str) -> list[str]:
    """The code blocks of a page that are marked with `language`; "": those without a mark."""
    found = re.findall(
        r"^ *```(\w*)\n(.*?)^ *```", page.read_text(encoding="utf-8"), re.DOTALL | re.MULTILINE
    )
    return [textwrap.dedent(text) for mark, text in found if mark == language]


_PROGRAM = (
    r"trio-dynomite|\./\w+|\.venv/\S+|python[\d.]*|pip|git|redis-cli|curl|openssl|docker|helm|kubectl|\w+ctl"
)


def commands(page: Path) -> list[str]:
    """The shell commands of a page, without comments: those in blocks, then those in sentences.

    A block without a language has commands, or a dialogue in which they follow `$`."""
    found: list[str] = []
    for block in [*blocks(page, ""), *blocks(page, "sh")]:
        text = re.sub(r" +# .*| *\\\n *", lambda part: " " * ("\n" in part[0]), block)
        pattern = r"^\$ (.*)" if text.startswith("$ ") else r"^(for (?s:.*?)^done|[^#\n].*)"
        found += re.findall(pattern, text, re.MULTILINE)
    prose = re.sub(r"(?s)```.*?```", "", page.read_text(encoding="utf-8"))
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose)]
    return found + [span for span in spans if re.match(rf"({_PROGRAM}) ", span)]
