"""`status`: the answer, what is wrong, the nodes; for people, programs and checks."""

import json
import os
import re
import shlex
import subprocess
import sys
from pathlib import Path

import pytest

from tests.unit.cli import documents
from tests.unit.cli.documents import document, down, node, serving
from tests.unit.cli.running import Typed, toml
from trio_dynomite.admin.words import columns
from trio_dynomite.cli import status
from trio_dynomite.cli._lines import command
from trio_dynomite.cli._style import PLAIN, Style, in_ascii

LONG = "a-node-whose-name-says-all-that-is-known-of-the-machine-on-which-it-runs"
COLOURS = re.compile("\x1b\\[[0-9;]*m")


def shown(told: documents.Any, width: int = 80, *, has_all: bool = False) -> str:
    lines = status.lines(told, width, PLAIN, has_all=has_all)
    assert max(map(columns, lines)) <= width
    coloured = status.lines(told, width, Style(is_coloured=True), has_all=has_all)
    assert [COLOURS.sub("", line).rstrip() for line in coloured] == [line.rstrip() for line in lines]
    return "\n".join(lines)


def test_status_of_a_healthy_cluster_is_a_summary_and_a_table() -> None:
    assert (
        shown(document())
        == """\
shop: every key can be read and written.
Any one node may fail, and every key stays available.

● All 3 nodes are serving. No repair is running, and no hints are waiting.
⇄ 5,883 requests a second. None fails. 99% take less than 1.9 ms.

  node      where       state         primary for  requests/s     p99    memory
● node1     dc1 rack1   serving               33%       1,961  1.9 ms   512 MiB
● node2     dc1 rack2   serving               33%       1,961  1.9 ms   512 MiB
● node3     dc1 rack3   serving               33%       1,961  1.9 ms   512 MiB"""
    )


def test_status_of_a_node_without_storage_reports_the_outage_only_for_that_node() -> None:
    told = document()
    told["nodes"][0]["state"] = "INIT"
    told["datacenters"][0] |= {"readable_ratio": 0.0, "writable_ratio": 0.0}

    assert shown(told).startswith("shop: no key can be read or written through node1.\n")


def test_status_reports_unreadable_and_unwritable_shares_separately() -> None:
    told = document()
    told["datacenters"][0] |= {"readable_ratio": 0.75, "writable_ratio": 0.0}

    assert shown(told).startswith("shop: a quarter of the keys cannot be read, and no key can be written.\n")


def test_status_shows_problems_first_with_their_commands() -> None:
    nodes = [
        node("n1", rack="a"),
        down("n2", rack="b"),
        documents.catching_up("n3", rack="c"),
        node("n4", rack="d"),
    ]
    warming = {"kind": "node_warming", "severity": "notice", "nodes": ["n3"], "since": documents.NOW - 97}
    warming |= {"text": "n3 is syncing", "detail": "It takes writes already.", "advice": "", "command": ""}
    told = document(*nodes, work=[documents.warm_up("n3", "n1"), documents.job("comparison", "n1", "n4")])
    told["problems"].append(warming)
    assert (
        shown(told)
        == """\
shop: no key can be read or written.

✕ n2 is down                                                              14 min
  Since 02:11:56. Connection refused. 33,688 hints are kept for it until 05:11.
  Start it under the same name, and it syncs with its peers:
    trio-dynomite cluster.toml --node n2
◐ n3 is syncing                       ━━━━━━━━━━━━━━━━━───────   71%   41 s left
  It takes writes already.
⇄ n1 and n4 compare                   ━━━━━━━━━━━━━━━─────────   64%  2 min left

  node      where       state         primary for  requests/s     p99    memory
✕ n2        dc1 b       down 14 min            0%           –       –   512 MiB
◐ n3        dc1 c       syncing                0%       1,961  1.9 ms   512 MiB
● n1        dc1 a       serving               33%       1,961  1.9 ms   512 MiB
● n4        dc1 d       serving               33%       1,961  1.9 ms   512 MiB"""  # noqa: RUF001
    )


def test_status_prints_no_control_characters() -> None:
    told = document(node("n\x1b[2J", rack="a\x07"))
    problem = {"kind": "k", "severity": "warning", "nodes": [], "since": None}
    told["problems"].append(
        problem | dict.fromkeys(("text", "detail", "advice", "command"), "/mnt/\x1b]0;\x9b")
    )

    text = shown(told)

    assert (text.replace("\n", "").isprintable(), text.count("/mnt/\\x1b]0;\\x9b")) == (True, 4)


def test_status_names_the_available_and_the_unavailable_datacenter() -> None:
    fra = [node("f1", "fra", "a"), down("f2", "fra", "b"), down("f3", "fra", "c")]
    dub = [node("d1", "dub", "a"), node("d2", "dub", "b"), node("d3", "dub", "c")]
    said = shown(document(*fra, *dub)).splitlines()
    assert said[:2] == [
        "shop: no key can be read or written in fra.",
        "Clients in dub can read and write every key.",
    ]


def test_status_of_a_large_cluster_lists_only_nodes_with_problems() -> None:
    nodes = [node(f"n{at}", rack="abc"[at % 3]) for at in range(60)]
    assert shown(document(*nodes)).endswith("\n\nAll 60 nodes are serving: --all lists them.")
    nodes[7] = down("n7", rack="b")
    few = shown(document(*nodes))
    assert few.endswith("512 MiB\nThe other 59 nodes are serving: --all lists them.")
    assert "● n8 " not in few
    assert "● n8 " in shown(document(*nodes), has_all=True)


@pytest.mark.parametrize("width", [40, 60, 80])
def test_status_fits_long_names_into_narrow_terminals(width: int) -> None:
    nodes = [node(LONG, LONG, LONG), down(LONG + "2", LONG, "b"), node("n3", LONG, "c")]
    work = [documents.warm_up(LONG, LONG), documents.job("hints", "n3", LONG, remaining_seconds=None)]
    assert "71%" in shown(document(*nodes, work=work), width)


def test_status_uses_ascii_signs_without_unicode() -> None:
    lines = status.lines(document(node("n1"), down("n2", rack="b")), 80, PLAIN)
    assert all(line.isascii() for line in map(in_ascii, lines))
    assert "x n2        dc1 b       down 14 min" in in_ascii("\n".join(lines))


def test_piped_status_prints_tab_separated_fields_and_exits_with_0_1_or_2(typed: Typed) -> None:
    with serving({"/api/cluster": document(node("n1"), down("n2", rack="b"), node("n3", rack="c"))}) as admin:
        code, output, _ = typed("status", "--at", admin.at)
        assert code == 1
        assert [line.split("\t") for line in output.splitlines()[:3]] == [
            [*status.FIELDS],
            ["n1", "dc1", "a", "up", "NORMAL", "1797557164", "0.3333", "1961", "0.001856", "536400000"],
            ["n2", "dc1", "b", "down", "NORMAL", "1797559916", "0", "", "", "536400000"],
        ]
        admin.answers["/api/cluster"] = document()
        assert typed("status", "--at", admin.at)[0] == 0
        admin.answers["/api/cluster"] = document(down("n1"))
        assert typed("status", "--at", admin.at)[0] == 2


def test_captured_output_names_each_problem_beside_the_table(typed: Typed) -> None:
    told = document(node("n1"), down("n2", rack="b"), down("n3", rack="c"))
    told["problems"][1]["detail"] = "two\nlines\tand a tab"
    with serving({"/api/cluster": told}) as admin:
        _, output, errors = typed("status", "--at", admin.at)
        assert [line.split("\t")[0] for line in output.splitlines()] == ["node", "n1", "n2", "n3"]
        assert [line.partition(".")[0] for line in errors.splitlines()] == [
            f"warning: node_down: {name} is down" for name in ("n2", "n3")
        ]
        assert told["problems"][0]["advice"] in errors
        assert "\t" not in errors
        assert typed("status", "--json", "--at", admin.at)[2] == ""
        admin.answers["/api/cluster"] = document()
        assert typed("status", "--at", admin.at)[2] == ""


def test_json_output_leaves_out_ranges_and_history(typed: Typed) -> None:
    told = document()
    with serving({"/api/cluster": told}) as admin:
        code, output, _ = typed("status", "--json", "--at", admin.at)
    assert code == 0
    assert output.count("\n") < 40, "an object without others takes one line"
    said = json.loads(output)
    assert said["cluster"] == told["cluster"]
    assert "ranges" not in said["datacenters"][0]
    assert "history" not in said["nodes"][0]


def test_status_is_coloured_if_asked(typed: Typed) -> None:
    with serving({"/api/cluster": document()}) as admin:
        output = typed("status", "--color", "always", "--at", admin.at)[1]
    assert output.startswith("\x1b[1;97;44mshop: every key can be read and written.\x1b[0m\n")


def test_status_starts_without_slow_imports(tmp_path: Path) -> None:
    """Each of these takes longer than all else that the command does."""
    heavy = {"attr", "cattrs", "trio", "asyncio", "trio_dynomite.config"}
    code = f"""
import sys
from trio_dynomite.__main__ import main
code = main(["status", "cluster.toml"])
sys.exit(f"imported {{sorted({heavy} & set(sys.modules))}}, ended with {{code}}")
"""
    with serving({"/api/cluster": document()}) as admin:
        (tmp_path / "cluster.toml").write_text(toml(admin.port), encoding="utf-8")
        command = [sys.executable, "-c", code]
        environment = {name: value for name, value in os.environ.items() if "DYNOMITE" not in name}
        environment["PYTHONPATH"] = str(Path(__file__).parents[3])
        ran = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert ran.stderr == "imported [], ended with 0\n"


def test_status_asks_the_next_configured_node_if_the_first_fails(typed: Typed, tmp_path: Path) -> None:
    file = tmp_path / "cluster.toml"
    with serving({"/api/cluster": document()}) as admin, serving({}) as other:
        file.write_text(toml(other.port, admin.port), encoding="utf-8-sig")
        assert typed("status", str(file))[0] == 0


def test_status_reports_that_no_node_answers(typed: Typed, tmp_path: Path) -> None:
    file = tmp_path / "cluster.toml"
    with serving({}) as one, serving({}) as two, serving({}) as three:
        ports = one.port, two.port, three.port
    file.write_text(toml(*ports), encoding="utf-8")
    code, output, errors = typed("status", str(file))
    assert (code, output) == (3, "")
    first, second = (f"n{at} (127.0.0.1:{port}, connection refused)" for at, port in enumerate(ports[:2]))
    said = f"No node answers: {first}, {second} and 1 more. Is the cluster started? trio-dynomite {file}"
    assert " ".join(errors.split()) == said


def test_suggested_commands_start_as_the_user_did(
    typed: Typed, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("DYNOMITE_RUN_AS", "./run")
    file = tmp_path / "cluster.toml"
    with serving({}) as stopped:
        file.write_text(toml(stopped.port), encoding="utf-8")
    port = str(stopped.port - 2)
    assert typed("status", str(file), "--port", port)[2].split()[-4:] == ["./run", str(file), "--port", port]


def test_wrapped_command_keeps_its_words() -> None:
    words = ["./run", "drain", "n2", "/long" * 10, "a file's name with spaces.toml", "--port", "7100"]
    lines = command(shlex.join(words), 30, PLAIN)
    assert len(lines) > 1
    assert shlex.split("\n".join(lines).replace("\\\n", "")) == words


def test_a_refusal_from_a_node_is_printed_as_its_answer(typed: Typed, tmp_path: Path) -> None:
    file, reason = tmp_path / "cluster.toml", "n1 has not found its cluster yet: ask another node"
    with serving({"/api/plan": (409, {"error": reason})}) as admin:
        with serving({}) as stopped:
            pass
        file.write_text(toml(stopped.port, admin.port), encoding="utf-8")
        code, _, errors = typed("remove", "n0", "--file", str(file))
    assert (code, " ".join(errors.split())) == (1, f"n1 (127.0.0.1:{admin.port}): {reason}")


def test_wrong_usage_exits_with_3_and_not_with_the_code_of_an_outage(typed: Typed, tmp_path: Path) -> None:
    """2 would say that keys are unavailable."""
    assert typed("status", "--colour", "no")[0] == 3
    assert typed("status", "--at", "host:port")[0] == 3
    code, _, errors = typed("status", str(tmp_path / "none.toml"))
    assert code == 3
    assert "none.toml" in errors
