"""`where` and `ring`: who has a key, and who has which part of them."""

import json

import pytest

from tests.unit.cli.documents import catching_up, document, down, node, serving
from tests.unit.cli.running import Typed
from trio_dynomite.admin.words import columns
from trio_dynomite.cli import ring, where
from trio_dynomite.cli._style import PLAIN

LONG = "a-name-that-is-as-long-as-those-which-machines-give-to-machines"
NODES = [node("a1"), node("a2"), down("b1", rack="b"), catching_up("c1", rack="c"), node("d1", rack="d")]


def test_where_lists_the_replicas_of_a_key() -> None:
    told = document(*NODES, parts=4)
    assert where.lines(told, where.part(told, "user:42", 15880), 80, PLAIN) == [
        "user:42 is in slot 15880.",
        "",
        "dc1   ● d1       primary       10.1.1.1:6379",
        "      ● a2       replica       10.1.1.1:6379",
        "      ✕ b1       down 14 min   10.1.1.1:6379",
        "      ◐ c1       syncing       10.1.1.1:6379",
        "      2 of 4 serving, 3 needed: unavailable",
    ]


def test_where_escapes_control_characters_in_a_key() -> None:
    told = document()
    told["cluster"]["partitioner"] = "murmur"
    assert (
        where.lines(told, where.part(told, "a\x1b[2J", 7), 80, PLAIN)[0] == "a\\x1b[2J is at 7 of the ring."
    )


def test_where_prints_fields_and_json_for_programs(typed: Typed) -> None:
    answers = {"/api/cluster": document(), "/api/where?key=a%20%C3%A4%2F": {"position": 9000}}
    with serving(answers) as admin:
        code, output, _ = typed("where", "a ä/", "--at", admin.at)
        said = json.loads(typed("where", "a ä/", "--at", admin.at, "--json")[1])
        admin.answers["/api/cluster"] = document(node("n1"), down("n2", rack="b"))
        assert typed("where", "a ä/", "--at", admin.at)[0] == 1, "it is unavailable"
    assert code == 0
    assert output.splitlines()[1] == "a ä/\t9000\tdc1\tnode2\tnode2\tup\tNORMAL\t10.1.1.1\t6379"
    assert said["position"] == 9000
    assert [each["first"] for each in said["datacenters"][0]["ranges"]] == [5461]


def test_ring_draws_a_bar_for_each_rack() -> None:
    assert ring.lines(document(*NODES, parts=2), 60, PLAIN) == [
        "dc1",
        "   a1                          a2",
        "a  ███████████████████████████ ─────────────────────────────",
        "   b1 down",
        "b  ·························································",
        "   c1 syncing",
        "c  ╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌",
        "   d1",
        "d  ────────────────────────────█████████████████████████████",
        "   2 of 4 serving, unavailable",
    ]


@pytest.mark.parametrize("width", [40, 80])
@pytest.mark.parametrize("parts", [1, 20, 600])
def test_ring_and_where_fit_the_terminal_for_large_clusters(width: int, parts: int) -> None:
    nodes = [node(f"{LONG}-{at}", LONG[: at % 2 + 4], "abc"[at % 3]) for at in range(60)]
    nodes[7] = down(nodes[7]["name"], nodes[7]["datacenter"], nodes[7]["rack"])
    told = document(*nodes, parts=parts)
    drawn = ring.lines(told, width, PLAIN)
    assert max(map(columns, drawn)) <= width
    assert parts == 1 or any(line.startswith("✕ a-name") for line in drawn), "who is down is always said"
    found = where.lines(told, where.part(told, "k" * 100, 5), width, PLAIN)
    assert max(map(columns, found)) <= width


def test_ring_prints_fields_and_json_for_programs(typed: Typed) -> None:
    with serving({"/api/cluster": document(node("n1"), down("n2", rack="b"), parts=1)}) as admin:
        assert typed("ring", "--at", admin.at)[1].splitlines() == [
            "\t".join(ring.FIELDS),
            "dc1\t0\t16383\tn1\tn1,n2\t1\tfalse\tfalse",
        ]
        assert set(json.loads(typed("ring", "--at", admin.at, "--json")[1])) == {
            "time",
            "cluster",
            "datacenters",
        }
