"""Data and backups are for their owner, and for a group with which an operator shares them."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path

import pytest

from trio_dynomite.backup.destination import Directory
from trio_dynomite.errors import ConfigError
from trio_dynomite.storage.files import keep_private, write_whole
from trio_dynomite.storage.users_file import USERS, read_users, write_users

PART = "parts/node1/chunk"


@pytest.fixture(autouse=True, params=[0o000, 0o077])
def _any_umask(request: pytest.FixtureRequest) -> Iterator[None]:
    before = os.umask(request.param)
    yield
    os.umask(before)


def modes(folder: Path) -> list[int]:
    return [stat.S_IMODE(path.stat().st_mode) for path in (folder, *sorted(folder.rglob("*")))]


def test_a_file_is_private_although_a_crash_has_left_an_open_one(tmp_path: Path) -> None:
    (tmp_path / "snapshot.tmp").touch(0o666)
    write_whole(tmp_path / "snapshot", [b"value"])
    assert modes(tmp_path)[1:] == [0o600]


@pytest.mark.parametrize(("is_mount", "after"), [(False, [0o700, 0o644]), (True, [0o755, 0o600])])
def test_an_old_directory_is_closed_but_a_mount_point_keeps_its_mode(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_mount: bool, after: list[int]
) -> None:
    (tmp_path / "snapshot").touch()
    (tmp_path / "snapshot").chmod(0o644)
    tmp_path.chmod(0o755)
    monkeypatch.setattr(Path, "is_mount", lambda path: is_mount)
    keep_private(tmp_path)
    assert modes(tmp_path) == after


@pytest.mark.parametrize(
    ("mode", "is_shared"), [(0o755, False), (0o1777, False), (0o770, True), (0o2775, True), (0o2777, True)]
)
@pytest.mark.parametrize("below", ["", "new"])
def test_a_destination_keeps_its_mode_and_shares_only_with_its_group(
    tmp_path: Path, mode: int, is_shared: bool, below: str
) -> None:
    if not os.geteuid():
        os.chown(tmp_path, -1, 4321)
    tmp_path.chmod(mode)
    Directory(tmp_path / below).put(PART, b"value")
    folder, file = (0o770, 0o660) if is_shared else (0o700, 0o600)
    assert modes(tmp_path) == [mode, *[folder] * (2 + bool(below)), file]
    assert not is_shared or (tmp_path / below / PART).stat().st_gid == tmp_path.stat().st_gid


def test_older_backups_are_closed_and_other_files_stay(tmp_path: Path) -> None:
    (tmp_path / "parts").mkdir()
    for name in ("20270101T185740.711Z.json", "other.json", "parts"):
        (tmp_path / name).touch()
        (tmp_path / name).chmod(0o755)
    Directory(tmp_path).close_to_others()
    assert modes(tmp_path)[1:] == [0o700, 0o755, 0o700]


def test_a_damaged_file_of_users_is_not_taken_for_none(tmp_path: Path) -> None:
    assert read_users(tmp_path / "node") == b""
    write_users(tmp_path / "node", b"users")
    assert (read_users(tmp_path / "node"), modes(tmp_path)[1:]) == (b"users", [0o700, 0o600])
    (tmp_path / "node" / USERS).write_bytes(b"")
    with pytest.raises(ConfigError, match="is damaged"):
        read_users(tmp_path / "node")
