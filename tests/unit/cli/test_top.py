"""`top`: a screen of any size, keys, and a terminal that is left as it was found."""

import json
import os
import pty
import re
import select
import subprocess
import sys
import termios
import time

import pytest

from tests.unit.cli.documents import document, down, job, node, serving, warm_up
from trio_dynomite.admin.words import columns
from trio_dynomite.cli import _screen, top
from trio_dynomite.cli._overview import HELP, View, blocks, screen
from trio_dynomite.cli._style import PLAIN

LONG = "a-name-that-is-as-long-as-those-which-machines-give-to-machines"
SLOW = {
    "time": 0,
    "node": "n1",
    "command": "SORT",
    "key": "\x1b[2J" * 30,
    "arguments": 3,
    "duration_seconds": 0.0412,
}


def test_top_shows_nodes_by_load_with_slow_commands_and_help() -> None:
    nodes = [
        node("n1", requests_per_second=5),
        node("n2", rack="b", requests_per_second=7),
        down("n3", rack="c"),
    ]
    told = document(*nodes, work=[job("comparison", "n1", "n2")], slow_commands=[{**SLOW, "client": None}])
    lines = screen(told, View(), 80, 24, PLAIN)
    assert lines[0] == "shop: every key can be read and written.                          02:26:04  ● n1"
    assert lines[1] == "✕ n3 down 14 min   ⇄ n1, n2 2 min left"
    assert lines[3].startswith(" 12 requests/s       ▁▁▁")
    assert lines[6] == "  node       requests/s ↓                     p99   pause  clients   memory"
    assert [line[:4] for line in lines[7:10]] == ["● n2", "● n1", "✕ n3"], "the busiest first, the down last"
    assert lines[11].startswith("  41 ms  SORT \\x1b[2J")
    assert lines[-1] == HELP
    assert len(lines) == 24


def test_sparklines_scale_to_the_highest_value() -> None:
    assert blocks([None, None, 0, 4, 8, 1], 3, 8) == " ▅█"
    assert blocks([0, 0], 2, 0) == "▁▁"


@pytest.mark.parametrize(("width", "height"), [(80, 24), (80, 60), (40, 12), (20, 5)])
def test_top_fits_the_terminal(width: int, height: int) -> None:
    nodes = [node(f"{LONG}-{at}", LONG, "abc"[at % 3]) for at in range(60)]
    nodes[7] = down(nodes[7]["name"], LONG, "b")
    told = document(*nodes, work=[warm_up(LONG, LONG)], slow_commands=[{**SLOW, "client": LONG}] * 9)
    names = [each["name"] for each in nodes]
    views = [
        View(),
        View(marked=names[40]),
        View(marked=names[7], is_open=True),
        View(age=12.0),
        View(typed=LONG),
    ]
    for view in views:
        lines = [
            line.replace("\x1b[2m", "").replace("\x1b[0m", "")
            for line in screen(told, view, width, height, PLAIN)
        ]
        assert len(lines) <= height
        assert max(map(columns, lines)) <= width
    if height >= 24:
        seen = "\n".join(screen(told, View(marked=names[40]), width, height, PLAIN))
        assert names[40][-10:] in seen or "…" in seen
        assert "✕ a-name" in seen, "what is down stays"


def test_top_node_view_leaves_out_unknown_values() -> None:
    gone = down("n2", rack="b", version=None, keys=None, clients=None)
    seen = "\n".join(screen(document(node("n1"), gone), View(marked="n2", is_open=True), 80, 24, PLAIN))
    assert "trio-dynomite cluster.toml --node n2" in seen
    assert "memory         512 MiB" in seen
    assert not [word for word in ("None", "keys  ", "clients", "p50") if word in seen]


def test_top_shows_the_age_of_an_outdated_document() -> None:
    assert (
        "12 s ago every key could be read and written."
        in screen(document(), View(age=12.0), 80, 24, PLAIN)[0]
    )


def test_key_presses_select_sort_and_pause() -> None:
    told, view = document(), View()
    for key in ("down", "down", "enter", "p", " "):
        view = top.press(told, view, key)
    assert view == View(sort="p", marked="node2", is_open=True, is_paused=True)
    assert top.press(told, view, "esc").is_open is False
    assert top.press(told, view, "x") == view
    assert _screen.split("\x1b[Aq\x1b[15~ä\x1b\x01") == ["up", "q", "ä", "esc"]


def test_top_takes_keys_in_a_real_terminal_and_restores_it() -> None:
    """Shown, steered, and left as it was; also by Ctrl-C."""
    with serving({"/api/cluster": document(), "/api/where?key=ab": {"position": 7}}) as admin:
        for keys, code, seen in ((b"\x1b[B/ab\r", 0, "ab is in slot 7."), (b"\x03", 130, "")):
            leader, follower = pty.openpty()
            termios.tcsetwinsize(follower, (24, 80))
            before = termios.tcgetattr(follower)
            command = [sys.executable, "-m", "trio_dynomite", "top", "--at", admin.at]
            process = subprocess.Popen(
                command, stdin=follower, stdout=follower, stderr=follower, env={**os.environ, "TERM": "xterm"}
            )
            try:
                read_until(leader, "q quit")
                if keys == b"\x03":
                    process.send_signal(2)
                else:
                    os.write(leader, keys)
                    read_until(leader, seen)
                    os.write(leader, b"q")
                left = read_until(leader, "\x1b[?1049l")
                assert process.wait(10) == code
                assert "Traceback" not in left
                assert termios.tcgetattr(follower) == before
            finally:
                process.kill()
                process.wait()
                os.close(leader)
                os.close(follower)


def read_until(fd: int, text: str) -> str:
    seen, deadline = b"", time.monotonic() + 15
    while text not in (shown := re.sub("\x1b\\[[0-9;]*m", "", seen.decode(errors="ignore"))):
        ready, _, _ = select.select([fd], [], [], max(0.0, deadline - time.monotonic()))
        assert ready, f"there is no {text!r} in {shown!r}"
        seen += os.read(fd, 1 << 16)
    return shown


def test_top_with_json_prints_documents_until_it_is_interrupted() -> None:
    with serving({"/api/cluster": document()}) as admin:
        command = [sys.executable, "-m", "trio_dynomite", "top", "--json", "--at", admin.at]
        with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            assert process.stdout is not None
            assert process.stderr is not None
            assert json.loads(process.stdout.readline())["cluster"]["name"] == "shop"
            process.send_signal(2)
            assert (process.wait(10), process.stderr.read()) == (130, b"")


def test_top_shows_the_texts_of_a_problem_without_obeying_them() -> None:
    texts = dict.fromkeys(("text", "detail", "advice", "command"), "\x1b[2J")
    problem = {"kind": "job_fails", "severity": "warning", "nodes": ["n1"], "since": None, **texts}
    told = document(node("n1"), problems=[problem])
    for view in (View(), View(marked="n1", is_open=True)):
        seen = "".join(screen(told, view, 80, 24, PLAIN))
        assert seen.isprintable()
        assert r"\x1b[2J" in seen
