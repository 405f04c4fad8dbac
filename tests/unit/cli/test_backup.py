"""`backup`: all nodes at once, and what became of each. Real ones are made in `tests/integration`."""

import json
from pathlib import Path
from unittest.mock import Mock

import pytest

from tests.unit.cli.documents import document, down, node, serving
from tests.unit.cli.running import Typed, toml
from trio_dynomite.admin.words import columns
from trio_dynomite.cli import _saving, backup
from trio_dynomite.cli._saving import Login, Saved
from trio_dynomite.cli._style import PLAIN
from trio_dynomite.client.errors import AuthenticationError

NODES = node("n0"), node("n1", rack="b", engine=None), down("n2", rack="c")
"""The report of n1 has not arrived yet."""


def test_backup_prints_the_location_of_each_nodes_backup(
    typed: Typed, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    logins = set()

    def save(it: backup.Document, login: Login) -> Saved:
        logins.add(login)
        if it["liveness"] == "down":
            return Saved(it["name"], "it is down")
        return Saved(it["name"], "", 2.04, "rocksdb" if it["name"] == "n1" else "memory")

    monkeypatch.setattr(backup, "save", save)
    monkeypatch.delenv(backup.PASSWORD, raising=False)
    monkeypatch.chdir(tmp_path)
    made = tmp_path / "backups" / "n1" / "20261124T160844.123Z"
    made.mkdir(parents=True)
    made.with_name("20261123T160844.123Z").mkdir()
    with serving({"/api/cluster": document(*NODES)}) as admin:
        file = tmp_path / "cluster.toml"
        file.write_text(
            'peers.secret = "sixteen letters!"\naccess.requirepass = "secret"\n' + toml(admin.port, 201, 202),
            encoding="utf-8",
        )
        code, output, _ = typed("backup", str(file))
        assert code == 1, "one is down"
        assert [line.split("\t") for line in output.splitlines()[1:]] == [
            ["n0", "true", "2", "data/n0/snapshot", ""],
            ["n1", "true", "2", "backups/n1/20261124T160844.123Z", ""],
            ["n2", "false", "0", "", "it is down"],
        ]
        code, output, _ = typed("backup", str(file), "--node", "n0", "--user", "me", "--json")
        assert (code, len(json.loads(output)["backups"])) == (0, 1)
        assert typed("backup", str(file), "--node", "n7")[0] == 2
        assert typed("backup", str(file), "--to", "s3:/bucket/x")[0] == 2
    assert logins == {Login(None, "secret"), Login("me", None)}


def test_backup_suggests_password_file_after_a_refused_login(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object, **__: object) -> None:
        raise AuthenticationError("NOAUTH")

    monkeypatch.setattr("trio_dynomite.client.sync.Dynomite", refuse)
    assert "give --password-file" in _saving.save(node("n0"), Login(None, None)).failure


def test_backup_lists_failures_first_and_fits_the_terminal() -> None:
    saved = [Saved("n0", "", 12.0), Saved("n1", "ERR " * 30)]
    lines = backup.lines(saved, {"n0": "data/" * 30}, 60, PLAIN)
    assert lines[0].startswith("✕ n1 was not backed up: ERR")
    assert max(map(columns, lines)) <= 60


def test_a_backup_is_over_when_info_shows_a_new_save_or_failure() -> None:
    idle = {"rdb_bgsave_in_progress": "0", "rdb_saves": "3", "rdb_last_bgsave_status": "ok"}
    failed = {**idle, "rdb_last_bgsave_status": "err"}
    assert not _saving.is_over(idle, idle, 9), "it has not begun"
    assert not _saving.is_over({**idle, "rdb_saves": "4", "rdb_bgsave_in_progress": "1"}, idle, 9)
    assert _saving.is_over({**idle, "rdb_saves": "4"}, idle, 0)
    assert _saving.is_over(failed, idle, 0)
    assert not _saving.is_over(failed, failed, 0), "that may be the failure of the one before"
    assert _saving.is_over(failed, failed, 9)


def test_backup_logs_in_at_the_tls_port(
    typed: Typed, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    used = []

    def save(it: backup.Document, login: Login) -> Saved:
        used.append((it["client_port"], dict(login.tls).get("tls"), login.password))
        return Saved(it["name"])

    monkeypatch.setattr(backup, "save", save)
    monkeypatch.delenv(backup.PASSWORD, raising=False)
    secrets = "access.requirepass = 'secret'\npeers.secret = { file = 'unreadable' }"
    with serving({"/api/cluster": document(node("n0"))}) as admin:
        (tmp_path / "cluster.toml").write_text(f"{secrets}\n{toml(admin.port)}\nclient_tls_port = 7")
        assert typed("backup", str(tmp_path / "cluster.toml"))[0] == 0
    assert used == [(7, True, "secret")]


def test_import_of_a_missing_folder_says_so(
    typed: Typed, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("trio.open_tcp_stream", Mock(side_effect=OSError("Name or service not known")))

    code, _, errors = typed("import", "backups", "127.0.0.1:1")

    assert (code, "backups: no such file or directory" in errors) == (2, True)
