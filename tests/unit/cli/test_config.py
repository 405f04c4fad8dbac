"""`config`: the settings in force, and where each came from."""

import json
from pathlib import Path

import pytest

from tests.unit.cli.running import Typed
from trio_dynomite.admin.words import columns
from trio_dynomite.cli import config
from trio_dynomite.cli._style import PLAIN

FILE = """
[cluster]
seeds = { http = "http://user:hush1@seeds/x" }
[peers]
secret = "hush7, and long enough"
[limits]
clients = 500
max_memory = "1536mb"
[admin]
token = "hush2"
[redis]
address = "127.0.0.1:6379"
password = "hush3"
[access]
requirepass = "hush4"
[[access.users]]
name = "shop"
rules = "on >hush5 +@all"
password = { env = "HUSH" }
[[nodes]]
name = "node1"
rack = "a"
client_port = 1
peer_port = 2
admin_port = 3
"""


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> str:
    (tmp_path / "cluster.toml").write_text(FILE, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HUSH", "hush6")
    monkeypatch.setenv("TRIO_DYNOMITE__TIMEOUTS__REQUEST", "1500ms")
    return "cluster.toml"


def test_config_shows_the_origin_of_each_setting(typed: Typed, file: str) -> None:
    code, output, _ = typed("config", "--set", "limits.clients=7", "--set", "nodes.node1.host=::1")
    assert code == 0
    origins = {
        name: (value, origin) for name, value, origin in (line.split("\t") for line in output.splitlines())
    }
    assert origins["limits.clients"] == ("7", "--set limits.clients=7")
    assert origins["nodes.node1.host"] == ("::1", "--set nodes.node1.host=::1")
    assert origins["timeouts.request"] == ("1.5", "TRIO_DYNOMITE__TIMEOUTS__REQUEST")
    assert origins["limits.max_memory"] == ("1610612736", file)
    assert origins["limits.hints"] == ("268435456", "default")


def test_config_shows_values_as_they_are_written_in_the_file(file: str) -> None:
    found = {each.name: each for each in config.in_force(file, ())}
    shown = {
        name: found[name].shown for name in ("limits.max_memory", "timeouts.request", "hints.max_window")
    }
    assert shown == {"limits.max_memory": "1536mb", "timeouts.request": "1500ms", "hints.max_window": "3h"}
    assert [found[name].shown for name in ("repair.read_chance", "consistency.read", "access.users")] == [
        *("0", "DC_QUORUM", "shop")
    ]
    assert found["limits.max_memory"].is_changed
    assert not found["limits.hints"].is_changed
    assert max(map(columns, config.lines(list(found.values()), 60, PLAIN))) <= 60


def test_config_names_the_base_port_as_the_origin_of_ports(typed: Typed, file: str) -> None:
    output = typed("config", "nodes.node1", "--port", "7000", "--set", "nodes.node1.peer_port=5")[1]
    origins = {line.split("\t")[0]: line.split("\t")[1:] for line in output.splitlines()}
    assert origins["nodes.node1.admin_port"] == ["7002", "--port 7000"]
    assert origins["nodes.node1.peer_port"] == ["5", "--set nodes.node1.peer_port=5"]
    assert origins["nodes.node1.rack"] == ["a", file]


def test_config_hides_secrets(typed: Typed, file: str) -> None:
    for form in ("--plain", "--json"):
        code, output, _ = typed("config", form, "--set", "redis.password=hush7")
        assert code == 0
        assert "hush" not in output
        assert "secret" in output


def test_config_shows_one_setting_or_one_section(typed: Typed, file: str) -> None:
    assert typed("config", "limits.clients")[1].splitlines()[1:] == [f"limits.clients\t500\t{file}"]
    sections = json.loads(typed("config", "nodes.node1", file, "--json")[1])
    assert sections["settings"][0] == {"setting": "nodes.node1.name", "value": "node1", "from": file}
    code, _, errors = typed("config", "limits.cliants")
    assert (code, errors) == (2, "there is no setting 'limits.cliants'; did you mean 'limits.clients'?\n")
    assert typed("config", "other.toml")[0] == 2
