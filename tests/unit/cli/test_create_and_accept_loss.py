"""`create` and `accept-loss` change a cluster only if that is needed, and wanted."""

import io
from typing import Any

import pytest

from tests.unit.cli.documents import document, down, node, serving
from tests.unit.cli.running import Typed
from trio_dynomite.cli import accept_loss, create

EMPTY = document(node("n1", state="JOINING"))
WAIT = {"kind": "no_quorum", "nodes": ["n1"], "text": "n1 does not count", "detail": "n2 must answer."}
WAITING = document(node("n1"), down("n2"), node("n3")) | {"problems": [WAIT]}


class Terminal(io.StringIO):
    def isatty(self) -> bool:
        return True


@pytest.fixture(autouse=True)
def _quickly(monkeypatch: pytest.MonkeyPatch) -> None:
    for command in (create, accept_loss):
        monkeypatch.setattr(command, "_POLL_S", 0.001)


def in_turn(*answers: Any) -> Any:
    left = [*answers]
    return lambda body: left.pop(0)


def test_create_tries_again_until_the_nodes_agree_and_then_waits_until_they_serve(typed: Typed) -> None:
    attempts = in_turn((409, {"error": "only 1 of 3 nodes have met"}), {"created": True})
    with serving(
        {"/api/cluster": in_turn(EMPTY, EMPTY, EMPTY, document()), "/api/create": attempts}
    ) as admin:
        assert typed("create", "--nodes", "3", "--at", admin.at)[:2] == (0, "created\ntrue\n")
    assert [body for _, body, _ in admin.posted] == [{"nodes": 3}] * 2


def test_create_leaves_a_serving_cluster_alone_even_if_its_nodes_lack_the_command(typed: Typed) -> None:
    with serving({"/api/cluster": document()}) as admin:
        assert typed("create", "--at", admin.at)[:2] == (0, "created\nfalse\n")


def test_create_does_not_wait_after_a_refused_token(typed: Typed) -> None:
    with serving({"/api/cluster": EMPTY, "/api/create": (403, {"error": "a viewer's token"})}) as admin:
        assert (typed("create", "--at", admin.at)[0], len(admin.posted)) == (1, 1)


@pytest.mark.parametrize(("answer", "is_accepted"), [("y\n", True), ("\n", False), ("", False)])
def test_accept_loss_shows_the_wait_and_asks(
    typed: Typed, monkeypatch: pytest.MonkeyPatch, answer: str, is_accepted: bool
) -> None:
    monkeypatch.setattr("sys.stdin", Terminal(answer))
    documents = in_turn(WAITING, WAITING, WAITING, document(node("n1")))
    with serving({"/api/cluster": documents, "/api/accept-loss": {"nodes": ["n1"]}}) as admin:
        code, _, errors = typed("accept-loss", "--at", admin.at)

    assert (code == 0, bool(admin.posted)) == (is_accepted, is_accepted)
    assert "n2 must answer." in errors
    assert "Writes that are only on n2" in " ".join(errors.split())


def test_accept_loss_gives_up_no_node_that_stopped_during_the_question(
    typed: Typed, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("sys.stdin", Terminal("y\n"))
    with serving({"/api/cluster": in_turn(WAITING, document(node("n1"), down("n2"), down("n3")))}) as admin:
        code, _, errors = typed("accept-loss", "--at", admin.at)
    assert (code, admin.posted, "n3 fell silent" in errors) == (1, [], True)


def test_accept_loss_looks_again_until_a_starting_node_knows_that_it_lacks_nothing(typed: Typed) -> None:
    with serving({"/api/cluster": in_turn(EMPTY, document())}) as admin:
        assert typed("accept-loss", "--force", "--at", admin.at)[:2] == (0, "accepted\tnodes\nfalse\t\n")
