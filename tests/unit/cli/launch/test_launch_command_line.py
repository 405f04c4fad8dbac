"""The launcher's arguments, output and exit codes."""

import argparse
import os
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import trio
from structlog.testing import capture_logs

from tests.servers import HoldPorts
from trio_dynomite.__main__ import main
from trio_dynomite.cli import _ports, _program
from trio_dynomite.cli.launch import command_line, commands, machine
from trio_dynomite.cli.launch.welcome import welcome
from trio_dynomite.config import checks, load
from trio_dynomite.config.upgrade import NEW_FILE

SECURED = ("access.requirepass=x", "peers.secret=sixteen letters!")
CLUSTER_TOML = str(Path(__file__).parents[4] / "cluster.toml")


def test_check_prints_the_nodes_and_what_they_own(capsys: pytest.CaptureFixture[str]) -> None:
    assert command_line.run(["check", CLUSTER_TOML, "--set", "nodes.node1.tokens=8191,16383"]) == 0

    printed = capsys.readouterr().out
    assert "cluster demo: the configuration is right" in printed
    assert "8191 16383" in printed
    assert "node3" in printed


@pytest.mark.parametrize(
    "arguments", [["check", CLUSTER_TOML], [CLUSTER_TOML], [CLUSTER_TOML, "--node", "node1"]]
)
def test_a_wrong_configuration_is_reported_with_exit_code_2(
    arguments: list[str], capsys: pytest.CaptureFixture[str]
) -> None:
    assert command_line.run([*arguments, "--set", "limits.clients=none", "--set", "cluster.nam=x"]) == 2

    told = capsys.readouterr().err
    assert "limits.clients: must be an integer" in told
    assert "did you mean 'name'?" in told


def test_check_prints_the_lines_that_keep_the_former_defaults(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "cluster.toml"
    file.write_text('[cluster]\nbase_port = 7100\n[[nodes]]\nname = "a"\nrack = "a"\n')

    assert command_line.run(["check", str(file), "--set", "rocksdb.durability=always"]) == 0
    assert capsys.readouterr().out.endswith('lose writes:\n\n[storage]\nengine = "memory"\n')


def test_check_prints_no_such_lines_for_new_files(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    file = str(tmp_path / "cluster.toml")
    assert command_line.run(["init", "--hosts", "192.0.2.1,192.0.2.2,192.0.2.3", "--port", "7100", file]) == 0
    capsys.readouterr()

    assert command_line.run(["check", file]) == 0
    assert command_line.run(["check", CLUSTER_TOML, "--set", "admin.host=0.0.0.0"]) == 0
    assert "upgrade" not in capsys.readouterr().out


def test_node_without_rocksdict_says_so_and_never_falls_back_to_memory(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(checks, "find_spec", lambda name: None)

    assert command_line.run([CLUSTER_TOML, "--node", "node1"]) == 2
    assert "-m pip install rocksdict" in capsys.readouterr().err
    assert command_line.run(["check", CLUSTER_TOML, "--set", "storage.engine=memory"]) == 0


def test_environment_variables_override_the_file(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("TRIO_DYNOMITE__CLUSTER__NAME", "elsewhere")

    assert command_line.run(["check", CLUSTER_TOML]) == 0
    assert "cluster elsewhere" in capsys.readouterr().out


def test_check_prints_the_lines_for_an_upgrade_also_if_the_secret_is_missing(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = tmp_path / "cluster.toml"
    file.write_text(Path(CLUSTER_TOML).read_text().replace(NEW_FILE, ""))
    given = ["--set", "nodes.node1.host=192.0.2.1", "--set", "access.requirepass=x"]
    assert command_line.run(["check", str(file), *given]) == 2
    output, errors = capsys.readouterr()
    assert "peers.secret: missing" in errors
    assert "[peers]\nstrict = false\n\n[tls]\nports = []\n" in output


def test_a_node_that_is_not_in_the_file_is_refused_with_a_hint(capsys: pytest.CaptureFixture[str]) -> None:
    assert command_line.run([CLUSTER_TOML, "--node", "nod1"]) == 2
    assert "has no such node; did you mean 'node1'?" in capsys.readouterr().err


def test_a_file_without_nodes_of_this_machine_is_refused(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(machine, "is_own_address", lambda host: False)
    elsewhere = [*(f"nodes.node{i}.host=192.0.2.{i}" for i in (1, 2, 3)), *SECURED]

    assert command_line.run([CLUSTER_TOML, *(part for one in elsewhere for part in ("--set", one))]) == 2
    assert "no node's host is an address of this machine: node1 (192.0.2.1)" in capsys.readouterr().err


def test_launcher_waits_for_host_names_that_do_not_resolve_yet(monkeypatch: pytest.MonkeyPatch) -> None:
    looked: list[str] = []
    monkeypatch.setattr(machine, "is_own_address", lambda host: len(looked) > 3)
    monkeypatch.setattr(machine, "resolves", looked.append)
    monkeypatch.setattr(commands, "_LOOK_AGAIN_S", 0.001)
    late = [f"nodes.node{i}.host=db{i}.test" for i in (1, 2, 3)]
    settings = load(CLUSTER_TOML, {}, [*late, *SECURED])
    said: list[bool] = []

    assert trio.run(commands._local_nodes, settings, lambda: said.append(True)) == settings.nodes
    assert looked == ["db1.test", "db2.test", "db3.test"] * 2
    assert said == [True]


def test_unknown_option_exits_with_code_2(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as caught:
        command_line.run(["--nod", "x", "--bogus"])
    assert caught.value.code == 2


def test_child_command_passes_on_the_supervisors_options() -> None:
    options = argparse.Namespace(file="c.toml", set=["a.b=1", "c.d=2"], log_level="debug", port=7000)

    command = commands.child_command(options, "n1")

    assert command[:5] == [sys.executable, "-m", "trio_dynomite", "c.toml", "--node"]
    assert command[5:] == ["n1", "--log-level", "debug", "--set", "a.b=1", "--set", "c.d=2", "--port", "7000"]


def test_the_module_runs_as_a_program() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "trio_dynomite", "check", CLUSTER_TOML],
        cwd=Path(CLUSTER_TOML).parent,
        capture_output=True,
        text=True,
        check=True,
    )

    assert "datacenter dc1: 3 racks" in done.stdout
    assert done.stderr == ""


def test_main_leaves_ignored_signals_ignored(monkeypatch: pytest.MonkeyPatch) -> None:
    import signal

    before = {signum: signal.getsignal(signum) for signum in (signal.SIGINT, signal.SIGTERM)}
    try:
        signal.signal(signal.SIGINT, signal.SIG_IGN)
        assert main(["check", CLUSTER_TOML]) == 0
        assert signal.getsignal(signal.SIGINT) is signal.SIG_IGN
        assert signal.getsignal(signal.SIGTERM) is not before[signal.SIGTERM]
    finally:
        for signum, handler in before.items():
            signal.signal(signum, handler)


PIDS = {"node1": 71, "node2": 72, "node3": 73}


def test_welcome_text_shows_the_first_commands_to_try() -> None:
    settings = load(CLUSTER_TOML, {}, ["storage.engine=memory"])

    told = welcome(settings, settings.nodes, PIDS, cli="./run cli")

    for line in (
        "redis-cli -p 8102 set greeting hello\n",
        "redis-cli -p 8302 get greeting\n",
        "kill -9 71 ",
        " http://127.0.0.1:22222/\n",
        "in memory, and gone when all nodes have stopped",
    ):
        assert line in told


def test_welcome_text_suggests_the_own_cli_without_redis_cli() -> None:
    settings = load(CLUSTER_TOML, {})

    told = welcome(settings, settings.nodes, PIDS, cli="./run cli", has_redis_cli=False)

    assert "./run cli 127.0.0.1:8102 set greeting hello\n" in told
    assert "redis-cli" not in told


def test_welcome_text_includes_a_host_other_than_localhost() -> None:
    settings = load(CLUSTER_TOML, {}, ["nodes.node1.host=10.0.0.5", *SECURED])
    plain = load(CLUSTER_TOML, {}, ["nodes.node1.host=10.0.0.5", "tls.ports=", *SECURED])

    assert "trio-dynomite cli 10.0.0.5:8102 set" in welcome(settings, settings.nodes[:1], PIDS)
    assert "redis-cli --askpass -h 10.0.0.5 -p 8102 set" in welcome(plain, plain.nodes[:1], PIDS)


def test_welcome_text_leaves_out_features_that_are_off() -> None:
    overrides = [f"nodes.node{number}.admin_port=0" for number in (1, 2, 3)]
    settings = load(CLUSTER_TOML, {}, overrides)

    told = welcome(settings, settings.nodes, PIDS)

    assert "http" not in told
    assert "memory" not in told


def test_an_address_is_local_if_a_socket_can_bind_it() -> None:
    assert machine.is_own_address("127.0.0.1")
    assert not machine.is_own_address("240.0.0.1")  # reserved: no machine has it (RFC 1112)
    assert not machine.is_own_address("no.such.host.invalid")


def test_run_and_test_scripts_are_executable_and_valid_shell() -> None:
    top = Path(CLUSTER_TOML).parent

    for script in ("run", "test", ".ci/run"):
        assert os.access(top / script, os.X_OK)
        subprocess.run(["sh", "-n", str(top / script)], check=True)


def test_suggested_commands_use_the_program_name_that_was_typed(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    script = tmp_path / "trio-dynomite"
    script.touch(0o755)

    monkeypatch.setattr(sys, "argv", [str(script)])
    assert _program.typed() == str(script)
    monkeypatch.setenv("PATH", str(tmp_path))
    assert _program.typed() == "trio-dynomite"
    monkeypatch.setattr(sys, "argv", ["/somewhere/trio_dynomite/__main__.py"])
    monkeypatch.setattr(sys, "orig_argv", ["python3.14", "-m", "trio_dynomite"])
    assert _program.typed() == "python3.14 -m trio_dynomite"
    monkeypatch.setenv("DYNOMITE_RUN_AS", "./run")
    assert _program.typed() == "./run"


def test_missing_packages_are_reported_with_the_command_to_type() -> None:
    done = subprocess.run(
        [sys.executable, "-S", "-m", "trio_dynomite"],
        cwd=Path(CLUSTER_TOML).parent,
        capture_output=True,
        text=True,
        env={},
    )

    assert done.returncode == 2
    assert done.stderr.endswith("start it with ./run, which installs all into .venv\n")


@pytest.mark.parametrize(
    ("overrides", "warns"),
    [
        (["nodes.node1.host=192.0.2.1"], False),
        (["nodes.node1.host=192.0.2.1", "peers.strict=false"], True),
        (["peers.strict=false"], False),
    ],
)
def test_an_open_peer_port_is_a_warning(overrides: list[str], warns: bool) -> None:
    settings = load(CLUSTER_TOML, {}, [*overrides, *SECURED])
    with capture_logs() as lines:
        commands.warn_unless_strict(settings, settings.nodes)
    assert [line["nodes"] for line in lines] == ([["node1"]] if warns else [])


def test_advice_for_taken_ports_names_free_ones(
    hold_ports: HoldPorts, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = hold_ports(40)[0]
    monkeypatch.setattr(_ports, "FIRST_PORT", first)
    monkeypatch.setattr(_ports, "_NEXT", 20)
    with socket.create_server(("127.0.0.1", first + 10)):
        assert commands.on_free_ports(["my.toml"], 2).endswith(f" my.toml --port {first + 20}")
