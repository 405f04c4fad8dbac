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
