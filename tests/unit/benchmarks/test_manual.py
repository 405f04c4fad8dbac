"""The tables and the plot of the manual."""

import shutil
from pathlib import Path
from xml.etree import ElementTree

import pytest

from benchmarks import manual, stored
from benchmarks.workloads import WORKLOADS


def test_a_run_replaces_the_tables_and_the_plot(tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    pages = [shutil.copy(manual.TOP / name, tmp_path / name) for name in ("README.md", "docs/performance.md")]
    ratios = {name: [1.0, 2.0, 3.0, 44.44] for name in manual.TITLES} | {"lru-full": [5.0, 6.0]}

    manual.write_workloads(tmp_path, ratios)

    readme, page = (Path(path).read_text(encoding="utf-8") for path in pages)
    assert "| Sessions in hashes | 1.0 (2.0) | 3.0 (44.4) |" in readme
    assert "| Full cache: each write evicts | 5.0 (6.0) |  |" in page
    assert page.count("Leaderboards |") == 1
    assert "44.4" in ElementTree.parse(tmp_path / "docs/workloads.svg").getroot().itertext()


def test_a_missing_part_is_an_error(tmp_path: Path) -> None:
    (page := tmp_path / "page.md").write_text("text")
    with pytest.raises(ValueError, match="generated part named memory"):
        manual.place(page, "memory", "new")


def test_the_manual_names_existing_workloads_and_parts() -> None:
    page = (manual.TOP / "docs/performance.md").read_text(encoding="utf-8")
    assert {*manual.TITLES} <= {workload.name for workload in WORKLOADS}
    assert {*manual.ENGINES} <= {*stored.MODES}
    assert [name for name in (*manual.PARTS, "setup") if f"<!-- {name} begin" not in page] == []
