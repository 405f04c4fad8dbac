"""`join` and `replace` give the new node the engine of the nodes whose place or rack it takes."""

import os
from pathlib import Path

import pytest

from tests.unit.cli.running import Typed, toml
from trio_dynomite.cli._nodes import settings


@pytest.mark.parametrize(
    ("on_disks", "words", "engine"),
    [
        ("n1", ["replace", "n1"], "rocksdb"),
        ("n1", ["replace", "n0"], "memory"),
        ("n1", ["join", "127.0.0.1:101", "--rack", "r1"], "rocksdb"),
        ("n1", ["join", "127.0.0.1:101", "--rack", "new"], "memory"),
        ("n0 n1", ["join", "127.0.0.1:101", "--rack", "new"], "rocksdb"),
    ],
)
def test_join_and_replace_give_the_new_node_the_storage_engine_of_its_rack(
    typed: Typed, monkeypatch, tmp_path: Path, on_disks, words, engine
) -> None:
    is_mixed = on_disks == "n1"  # then the file may have settings for each engine
    text = (
        'storage.snapshot_every = "1m"\nlimits.max_memory = "1GB"\nrocksdb.backup_every = "1h"\n' * is_mixed
    )
    text += toml(0, 0)
    for name in on_disks.split():
        text = text.replace(f'name = "{name}"', f'name = "{name}"\nstorage = "rocksdb"')
    (tmp_path / "cluster.toml").write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "execv", lambda program, words: 0)

    code, _, errors = typed(*words, "--name", "new", "--host", "127.0.0.1", "--base-port", "7000")

    assert code == 0, errors
    found = settings("new.toml")
    assert found.engine_of(found.node("new")) == engine


def test_new_node_on_redis_gets_no_read_repair(typed: Typed, monkeypatch, tmp_path: Path) -> None:
    text = "repair.read_chance = 0.1\n" + toml(0, 0).replace('name = "n1"', 'name = "n1"\nstorage = "redis"')
    (tmp_path / "cluster.toml").write_text(text)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "execv", lambda program, words: 0)

    code, _, errors = typed("replace", "n1", "--name", "new", "--host", "127.0.0.1", "--base-port", "7000")

    assert code == 0, errors
    assert settings("new.toml").repair.read_chance == 0


def test_join_names_the_command_for_a_certificate_with_the_new_address(typed: Typed, monkeypatch, tmp_path):
    head = 'cluster.seeds = []\naccess.allow_unprotected = true\ntls.ports = ["client_port"]\n'
    (tmp_path / "cluster.toml").write_text(head + toml(0, 0))
    monkeypatch.chdir(tmp_path)
    typed("certs", "init")
    words = ("join", "127.0.0.1:101", "--rack", "r1", "--name", "new", "--host", "127.0.0.9", "--no-start")

    code, _, errors = typed(*words, "--base-port", "7000")
    assert (code, "certs node new --host 127.0.0.9" in errors) == (2, True)

    assert "Warning: the address of new is unknown" in typed("certs", "node", "new")[1]
    code, _, errors = typed(*words, "--base-port", "7000")
    assert (code, "certs node new --host 127.0.0.9 --renew" in errors) == (0, True)

    typed("certs", "node", "new", "--host", "127.0.0.9", "--renew")
    assert "Warning" not in typed(*words, "--base-port", "7000")[2]
