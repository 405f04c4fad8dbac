"""Links between pages, and mentions of pages in code and settings, lead somewhere."""

import re
from collections import Counter
from pathlib import Path

import pytest

from tests.tidy.source import ROOT

PAGES = sorted([*ROOT.glob("*.md"), *ROOT.glob("docs/*.md"), *ROOT.glob("examples/**/*.md")])
LINK = re.compile(r"\]\((?![a-z]+:)([^)#\s]*)#?([^)\s]*)\)")
MENTION = re.compile(r"(?<![/\w])docs/[\w-]+\.md")
MENTIONING = ("*.toml", "trio_dynomite/**/*.py", "tests/**/*.py", "benchmarks/*.py", "deploy/**/*.*")


def prose(page: Path) -> str:
    """A page without its examples of code."""
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(encoding="utf-8"), flags=re.DOTALL | re.MULTILINE)


def anchors(page: Path) -> set[str]:
    """What can stand behind `#` in a link to a page: its headings, as GitHub writes them."""
    found: set[str] = set()
    seen: Counter[str] = Counter()
    for heading in re.findall(r"^#+ (.+)$", prose(page), re.MULTILINE):
        name = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        found.add(f"{name}-{seen[name]}" if seen[name] else name)
        seen[name] += 1
    return found


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_a_page_links_to_what_is_there(page: Path) -> None:
    dead = []
    for path, heading in LINK.findall(prose(page)):
        target = page.parent / path if path else page
        if not target.exists() or (heading and heading not in anchors(target)):
            dead.append(f"{path}#{heading}")
    assert not dead


@pytest.mark.parametrize("pattern", MENTIONING)
def test_pages_that_are_mentioned_are_there(pattern: str) -> None:
    files = [path for path in ROOT.glob(pattern) if path.is_file()]
    assert files
    mentions = {(path, name) for path in files for name in MENTION.findall(path.read_text(encoding="utf-8"))}
    assert not [f"{path.relative_to(ROOT)}: {name}" for path, name in mentions if not (ROOT / name).exists()]
