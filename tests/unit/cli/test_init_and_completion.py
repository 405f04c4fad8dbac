"""`init` writes what can be started, `completion` what a shell understands."""

import json
import shutil
import socket
import subprocess
from pathlib import Path

import pytest

from tests.servers import HoldPorts
from tests.unit.cli.running import Typed
from trio_dynomite import cli
from trio_dynomite.cli import _parsers, _ports
from trio_dynomite.config import load


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize("full", [[], ["--full"]])
def test_init_writes_a_secret_and_enables_tls_on_request(
    typed: Typed, tmp_path: Path, full: list[str]
) -> None:
    (tmp_path / "etc").mkdir()
    told = typed("init", "etc/shop.toml", "--tls", *full)[1]

    secret = tmp_path / "etc/shop.secret"
    settings = load("etc/shop.toml", {})
    assert secret.stat().st_mode & 0o777 == 0o600
    assert settings.peers.secret == secret.read_bytes().strip()
    assert len(bytes.fromhex(secret.read_text())) == 32
    assert (settings.peers.tls, settings.tls.ports) == ("all", ("client_port", "admin_port"))
    assert settings.admin.token is not None
    assert (tmp_path / "etc/cluster.token").stat().st_mode & 0o777 == 0o600
    assert "certs init --file etc/shop.toml" in told
    assert secret.read_text().strip() not in told


def test_init_deletes_only_the_record_of_a_file_that_is_gone(typed: Typed, tmp_path: Path) -> None:
    record = tmp_path / "db.id"
    record.write_text("0000000000000001 database\n")
    assert (typed("init", "db.toml")[0], record.exists()) == (0, False)
    record.touch()
    assert (typed("init", "db.toml")[0], record.exists()) == (1, True)


def test_init_keeps_an_existing_secret(typed: Typed, tmp_path: Path) -> None:
    secret = tmp_path / "cluster.secret"
    secret.write_text("of another machine")
    assert "was there before" in typed("init")[1]
    assert secret.read_text() == "of another machine"


@pytest.mark.parametrize("full", [[], ["--full"]])
@pytest.mark.parametrize(("count", "racks"), [(1, 1), (3, 3), (4, 3)])
def test_init_writes_a_valid_configuration(typed: Typed, full: list[str], count: int, racks: int) -> None:
    code, told, _ = typed("init", "--port", "7300", "--nodes", str(count), *full)

    settings = load("cluster.toml", {})
    assert code == 0
    assert f" {count} node" in told.splitlines()[0]
    assert [node.client_port for node in settings.nodes] == [7300 + 10 * at for at in range(count)]
    assert len({node.rack for node in settings.nodes}) == racks
    assert settings.cluster.spreads is (False if count == 3 and not full else None)
    assert (settings.storage.engine, settings.rocksdb.durability) == ("rocksdb", "always")
    assert settings.consistency.read.name == settings.consistency.write.name == "DC_QUORUM"
    assert all(node.admin_port for node in settings.nodes)


def test_init_skips_ports_that_are_in_use(
    typed: Typed, hold_ports: HoldPorts, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = hold_ports(20)[0]
    monkeypatch.setattr(_ports, "FIRST_PORT", first)
    monkeypatch.setattr(_ports, "_NEXT", 10)
    with socket.create_server(("127.0.0.1", first + 1)):
        assert typed("init", "--nodes", "1")[0] == 0
    assert load("cluster.toml", {}).nodes[0].client_port == first + 10


def test_init_does_not_overwrite_an_existing_file(typed: Typed, tmp_path: Path) -> None:
    (tmp_path / "mine.toml").write_text("mine")

    code, _, told = typed("init", "mine.toml")

    assert code == 1
    assert "mine.toml exists, and stays as it is" in told
    assert (tmp_path / "mine.toml").read_text() == "mine"


@pytest.mark.parametrize("arguments", [["--port", "65530"], ["--nodes", "0"]])
def test_init_writes_no_file_that_cannot_start(typed: Typed, tmp_path: Path, arguments: list[str]) -> None:
    assert typed("init", *arguments)[0] == 2
    assert not [*tmp_path.iterdir()]


@pytest.mark.parametrize(
    ("words", "offered"),
    [
        (["comp"], {"completion"}),
        (["completion", ""], {"bash", "zsh", "fish"}),
        (["--log-level", "w"], {"warning"}),
        (["check", "--po"], {"--port"}),
        (["check", "ot"], {"other.toml"}),
        (["restore", "--from", "o"], {"other.toml"}),
    ],
)
def test_bash_completion_offers_the_expected_words(
    typed: Typed, tmp_path: Path, words: list[str], offered: set[str]
) -> None:
    (tmp_path / "other.toml").touch()
    script = typed("completion", "bash")[1]
    typed_words = " ".join([f"'{word}'" for word in ("trio-dynomite", *words)])
    script += f"COMP_WORDS=({typed_words}); COMP_CWORD={len(words)}; _trio_dynomite; echo ${{COMPREPLY[@]}}"

    done = subprocess.run(["bash", "-c", script], capture_output=True, text=True, check=True)

    assert {*done.stdout.split()} == offered
    assert not done.stderr


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_completion_script_of_every_shell_has_every_command(typed: Typed, shell: str) -> None:
    code, script, _ = typed("completion", shell)

    assert code == 0
    assert all(name in script for name in (*cli.names(), "check", "restore"))
    if shutil.which(shell):
        subprocess.run([shell, "-n"], input=script, text=True, check=True)


def test_init_and_completion_print_json_on_request(typed: Typed) -> None:
    written = json.loads(typed("init", "--port", "7300", "--json")[1])
    assert (written["file"], written["nodes"], written["port"]) == ("cluster.toml", 3, 7300)
    known = json.loads(typed("completion", "--json")[1])
    assert ["bash", "zsh", "fish"] in [option["choices"] for option in known["completion"]]


def test_the_help_lists_all_commands(typed: Typed) -> None:
    code, told, _ = typed("--help")

    assert code == 0
    for name in (*cli.names(), "check", "restore", "run"):
        assert f"\n  {name} " in told


def test_mistyped_command_gets_a_did_you_mean_suggestion(typed: Typed) -> None:
    assert "no command 'statsu', and no such file; did you mean 'status'?" in typed("statsu")[2]


def test_plain_init_writes_the_database_setup(typed: Typed, tmp_path: Path) -> None:
    typed("init", "--port", "7300")
    plain = (tmp_path / "cluster.toml").rename(tmp_path / "plain")
    typed("init", "--port", "7300", "--for", "database")

    assert plain.read_text() == (tmp_path / "cluster.toml").read_text()


@pytest.mark.parametrize("command", _parsers.summaries())
def test_each_command_prints_its_help(command: str, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit, match="0"):
        _parsers.parser_of(command).parse_args(["--help"])

    assert "usage: " in capsys.readouterr().out
