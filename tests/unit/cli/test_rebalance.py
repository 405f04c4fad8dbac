"""`rebalance --wait`: nodes that are slow at first are not taken for stopped."""

import threading
from typing import Any

import pytest

from tests.unit.cli.documents import serving
from tests.unit.cli.running import Typed
from trio_dynomite.cli import _http


def test_rebalance_wait_succeeds_after_a_slow_first_answer(
    typed: Typed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_http, "_TIMEOUT_S", 0.5)
    asked, asked_again = list[Any](), threading.Event()

    def plan(body: Any) -> Any:
        asked.append(body)
        if len(asked) == 1:
            asked_again.wait(10)
        asked_again.set()
        return {"is_moving": False, "nodes": []}

    with serving({"/api/plan": plan}) as admin:
        assert typed("rebalance", "--wait", "--at", admin.at)[0] == 0
