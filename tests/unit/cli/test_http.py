"""Which node's answer counts."""

from unittest.mock import Mock

import pytest

from trio_dynomite.cli import _http


@pytest.mark.parametrize(
    ("states", "chosen"), [({"a": "INIT", "b": "NORMAL"}, "b"), ({"a": "INIT"}, "a"), ({"a": "JOINING"}, "a")]
)
def test_node_that_waits_for_its_storage_is_the_last_resort(
    monkeypatch: pytest.MonkeyPatch, states: dict[str, str], chosen: str
) -> None:
    def document(name: str, path: str) -> dict[str, object]:
        return {"answered_by": name, "nodes": [{"name": name, "state": states[name]}]}

    monkeypatch.setattr(_http, "_fetch", document)
    assert _http.ask(Mock(places=list(states)), "/api/cluster")[1]["answered_by"] == chosen


@pytest.mark.parametrize("start", ["../run ../cluster.toml --port 7100", ""])
def test_advice_to_start_a_node_names_the_file_that_was_used(
    monkeypatch: pytest.MonkeyPatch, start: str
) -> None:
    commands = ["trio-dynomite cluster.toml --node b", "trio-dynomite FILE --node d", ""]
    monkeypatch.setattr(_http, "_fetch", lambda *_: {"problems": [{"command": one} for one in commands]})
    problems = _http.ask(Mock(places=["a"], command=start), "/api/cluster")[1]["problems"]
    expected = [f"{start or 'trio-dynomite cluster.toml'} --node b", *commands[1:]]
    assert [problem["command"] for problem in problems] == expected
