"""Which node's answer counts, and the commands that it suggests."""

import shlex
from argparse import Namespace
from unittest.mock import Mock

import pytest

from trio_dynomite.admin.advice import ADVICE
from trio_dynomite.cli import _http, _parsers


@pytest.fixture(autouse=True)
def _without_tls(monkeypatch: pytest.MonkeyPatch) -> None:
    """The places of these tests are only names."""
    monkeypatch.setattr("trio_dynomite.cli._access.prepare", lambda place: None)


@pytest.mark.parametrize(
    ("states", "chosen"), [({"a": "INIT", "b": "NORMAL"}, "b"), ({"a": "INIT"}, "a"), ({"a": "JOINING"}, "a")]
)
def test_cli_prefers_the_status_of_a_node_that_does_not_wait_for_its_storage(
    monkeypatch: pytest.MonkeyPatch, states: dict[str, str], chosen: str
) -> None:
    def document(name: str, path: str, **_: object) -> dict[str, object]:
        return {"answered_by": name, "nodes": [{"name": name, "state": states[name]}]}

    monkeypatch.setattr(_http, "_fetch", document)
    assert _http.ask(Mock(places=list(states)), "/api/cluster")[1]["answered_by"] == chosen


@pytest.mark.parametrize(
    ("asked", "chosen"),
    [
        ("new old", "old"),
        ("new", "new"),
        ("new opening", "new"),
        ("opening new", "new"),
        ("refused refusing old", "refusing"),
    ],
)
def test_cli_prefers_the_status_of_a_node_that_the_cluster_has_accepted(
    monkeypatch: pytest.MonkeyPatch, asked: str, chosen: str
) -> None:
    states = {"opening": "INIT", "refused": "JOINING"}
    problems = {"new": "node_unknown", "refused": "nodes_refuse", "refusing": "nodes_refuse"}

    def document(name: str, path: str, **_: object) -> dict[str, object]:
        return {
            "answered_by": name,
            "nodes": [{"name": name, "state": states.get(name, "NORMAL")}],
            "problems": [{"kind": problems.get(name, "node_down")}],
        }

    monkeypatch.setattr(_http, "_fetch", document)
    assert _http.ask(Mock(places=asked.split()), "/api/cluster")[1]["answered_by"] == chosen


def advised(monkeypatch: pytest.MonkeyPatch, problem: dict[str, object], **options: object) -> str:
    monkeypatch.setenv("DYNOMITE_RUN_AS", "../run")
    monkeypatch.setattr(_http, "_fetch", lambda *_, **__: {"problems": [problem]})
    _, document = _http.ask(Mock(places=["a"], options=Namespace(**options)), "/api/cluster")
    return str(document["problems"][0]["command"])


@pytest.mark.parametrize(
    ("problem", "expected"),
    [
        ({"arguments": ["--node", "b"]}, "../run --node b ../my.toml --port 7100"),
        ({"arguments": ["FILE", "--node", "d"]}, "../run FILE --node d"),
        ({"arguments": [], "command": "ACL LIST"}, "ACL LIST"),
        ({"command": "trio-dynomite backup"}, "trio-dynomite backup"),
    ],
)
def test_suggested_command_names_the_config_file_that_was_used(
    monkeypatch: pytest.MonkeyPatch, problem: dict[str, object], expected: str
) -> None:
    assert advised(monkeypatch, problem, file="../my.toml", port=7100) == expected


@pytest.mark.parametrize(
    "arguments",
    [
        *sorted({one.command for one in ADVICE.values() if isinstance(one.command, tuple)}),
        *(("--node", "b"), ("drain", "b", "--undo"), ("status",), ("cli",), ("remove", "b")),
    ],
    ids=" ".join,
)
def test_advised_command_gets_the_options_that_it_takes(
    monkeypatch: pytest.MonkeyPatch, arguments: tuple[str, ...]
) -> None:
    given = {"file": "a b/my.toml", "port": 7100, "at": "db1:7102", "token_file": "token"}
    _, *words = shlex.split(advised(monkeypatch, {"arguments": arguments}, **given))
    name = "" if words[0] == "--node" else words.pop(0)
    parsed = vars(_parsers.parser_of(name).parse_args(words))
    assert {"file", "port"} <= {*parsed}
    assert {key: parsed.get(key, value) for key, value in given.items()} == given
