"""`remove` says that nodes can be stopped only when they have left."""

from typing import Any

import pytest

from tests.unit.cli.documents import document, node, serving
from tests.unit.cli.running import Typed
from trio_dynomite.cli import _moves


def plan(version: int, *leavers: str) -> dict[str, Any]:
    share = dict.fromkeys(_moves.FIELDS, 1) | {"is_leaving": True}
    nodes = [share | {"name": name} for name in leavers]
    return {"version": version, "is_moving": bool(leavers), "slots_to_move": len(leavers), "nodes": nodes}


@pytest.mark.parametrize("words", [["a", "b"], ["a,b"], ["a,", "b"]])
def test_remove_waits_for_all_nodes(typed: Typed, monkeypatch: pytest.MonkeyPatch, words: list[str]) -> None:
    monkeypatch.setattr(_moves, "_POLL_S", 0.001)
    plans = [plan(0), plan(1, "a", "b"), plan(2, "a"), plan(3)]
    with serving({"/api/cluster": document(node("n1")), "/api/plan": lambda body: plans.pop(0)}) as admin:
        assert typed("remove", *words, "--at", admin.at)[0] == 0

    assert (admin.posted[0][1]["remove"], plans) == ("a,b", [])


def test_remove_refuses_an_empty_node_name(typed: Typed) -> None:
    with serving({}) as admin:
        code, _, errors = typed("remove", "", "--at", admin.at)

    assert (code, "NODE is empty" in errors) == (2, True)


def test_progress_says_what_the_move_waits_for_when_nothing_is_left_to_copy() -> None:
    detail = "The move waits for db1.example to read the last writes. Slots to move: 5."
    cluster = {"problems": [{"kind": "slots_moving", "detail": detail}], "work": []}

    assert _moves.progress_text(plan(1, "a"), cluster) == detail
