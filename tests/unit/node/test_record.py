"""The record beside a configuration objects to a new cluster unless it can show that there was none."""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from trio_dynomite.cluster.identity import Recorded
from trio_dynomite.node.record import Record, record_of

BOTH = frozenset(["a1", "b1"])


@pytest.fixture
def record(tmp_path: Path) -> Record:
    return Record(tmp_path / "db.id", "shop")


@pytest.mark.parametrize(("file", "name"), [("db.toml", "db.id"), ("db.a", "db.a.id"), ("db.id", "db.id.id")])
def test_it_is_named_after_its_configuration(file: str, name: str) -> None:
    assert record_of(file) == Path.cwd() / name


def test_it_objects_for_as_long_as_it_exists(record: Record) -> None:
    assert (record.objection(), record.find()) == ("", None)
    record.keep(Recorded(0xAB, BOTH))
    assert record.find() == Recorded(0xAB, BOTH)
    assert record.path.read_text() == "00000000000000ab a1,b1 shop\n"
    assert record.objection().startswith(f"{record.path} shows that a cluster exists")
    record.path.unlink()
    assert record.objection() == ""
    assert not [*record.path.parent.iterdir()]


def test_a_cluster_with_another_name_begins_and_keeps_the_first_one_recorded(record: Record) -> None:
    record.keep(Recorded(1, BOTH))
    other = Record(record.path, "other")
    assert other.objection() == ""
    other.keep(Recorded(2, BOTH))
    assert record.objection()
    assert other.objection()

    record.keep(None)
    assert (record.objection(), other.find()) == ("", Recorded(2, BOTH))
    other.keep(None)
    assert not record.path.exists()


def test_only_a_change_is_written(record: Record) -> None:
    record.keep(Recorded(1, BOTH))
    inode = record.path.stat().st_ino
    record.keep(Recorded(1, BOTH))
    assert record.path.stat().st_ino == inode
    record.keep(Recorded(2, BOTH))
    assert record.path.read_text() == "0000000000000002 a1,b1 shop\n"
    record.keep(alone := Recorded(2, frozenset(["a1"])))
    assert (record.path.read_text(), record.find()) == ("0000000000000002 a1 shop\n", alone)


def test_nodes_that_write_together_leave_one_whole_file(record: Record) -> None:
    with ThreadPoolExecutor(8) as nodes:
        list(nodes.map(record.keep, [Recorded(1, BOTH)] * 8))
    assert [path.read_text() for path in record.path.parent.iterdir()] == ["0000000000000001 a1,b1 shop\n"]


@pytest.mark.parametrize("content", [b"", b"\xff", b"0000000000000001 a1,b1 other\nsh"])
def test_a_damaged_record_objects_and_stays(record: Record, content: bytes) -> None:
    record.path.write_bytes(content)
    record.keep(Recorded(1, BOTH))
    assert "cannot be read (it is damaged)" in record.objection()
    assert record.path.read_bytes() == content


def test_a_record_that_cannot_be_written_objects_and_ends_no_node(tmp_path: Path) -> None:
    record = Record(tmp_path / "missing" / "db.id", "shop")
    record.keep(Recorded(1, BOTH))
    assert "cannot be written" in record.objection()
    assert record.failure == f"{record.path}: No such file or directory"

    record.path.parent.mkdir()
    record.keep(Recorded(1, BOTH))
    assert not record.failure
