"""What a log line looks like, and that logging harms nobody."""

import io
import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
import structlog

from trio_dynomite import logs
from trio_dynomite.cli._parsers import LEVELS
from trio_dynomite.node.events import WARNINGS, log_event


@pytest.fixture(autouse=True)
def _defaults_again() -> Iterator[None]:
    yield
    structlog.reset_defaults()


@pytest.fixture
def stream() -> io.StringIO:
    return io.StringIO()


def test_log_line_has_time_node_level_event_and_key_value_pairs(stream: io.StringIO) -> None:
    logs.configure("node1", "info", stream)

    logs.get_logger().info("peer is down", peer="node2", silent_s=2.1)

    line = stream.getvalue()
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", line.split(" ")[0])
    assert line.partition(" ")[2] == "node1 info  peer is down peer=node2 silent_s=2.1\n"


def test_log_values_are_quoted_and_stay_on_one_line(stream: io.StringIO) -> None:
    logs.configure("n", "info", stream)

    logs.get_logger().warning("a\nb", reason='say "x"', empty="", lines="1\n2", equal="a=b")

    assert stream.getvalue().partition(" ")[2] == (
        r'n warning a\nb reason="say \"x\"" empty="" lines="1\n2" equal="a=b"' + "\n"
    )


@pytest.mark.parametrize(
    ("level", "seen"), [("debug", "diwe"), ("info", "iwe"), ("warning", "we"), ("error", "e")]
)
def test_events_below_the_level_are_not_written(stream: io.StringIO, level: str, seen: str) -> None:
    logs.configure("n", level, stream)

    for known in LEVELS:
        getattr(logs.get_logger(), known)("x")

    assert "".join(line.split()[2][0] for line in stream.getvalue().splitlines()) == seen


def test_the_level_of_existing_loggers_changes_too(stream: io.StringIO) -> None:
    logs.configure("n", "error", stream)
    log = logs.get_logger()
    log.info("before")

    logs.configure("n", "info", stream)
    log.info("after")

    assert [line.split()[-1] for line in stream.getvalue().splitlines()] == ["after"]


def test_a_traceback_follows_its_line_indented(stream: io.StringIO) -> None:
    logs.configure("n", "info", stream)
    try:
        raise ValueError("no")
    except ValueError:
        logs.get_logger().exception("crashed", part="hub")

    first, *rest = stream.getvalue().splitlines()
    assert first.endswith("n error crashed part=hub")
    assert rest[0] == "    Traceback (most recent call last):"
    assert rest[-1] == "    ValueError: no"
    assert all(line.startswith("    ") for line in rest)


def test_logging_to_a_closed_stream_raises_nothing(stream: io.StringIO) -> None:
    logs.configure("n", "info", stream)
    stream.close()

    logs.get_logger().info("x")

    assert stream.closed


def test_without_a_stream_lines_go_to_standard_error(capsys: pytest.CaptureFixture[str]) -> None:
    logs.configure("n")

    logs.get_logger().info("x")

    captured = capsys.readouterr()
    assert captured.err.endswith("n info  x\n")
    assert captured.out == ""


def test_events_that_need_an_operator_are_warnings_with_the_next_step(stream: io.StringIO) -> None:
    logs.configure("n", "warning", stream)

    log_event("snapshot.made")
    log_event("memcached.flush_failed")

    assert stream.getvalue().partition(" ")[2] == 'n warning memcached.flush_failed todo="repeat flush_all"\n'


def test_monitoring_manual_lists_every_warning_event() -> None:
    page = (Path(__file__).parents[2] / "docs" / "monitoring.md").read_text(encoding="utf-8")
    assert [event for event in WARNINGS if f"`{event}`" not in page] == []


def test_list_in_a_log_line_is_joined_with_commas(stream: io.StringIO) -> None:
    logs.configure("n", "info", stream)

    logs.get_logger().info("down", nodes=["node1", "node2"])

    assert stream.getvalue().endswith(" nodes=node1,node2\n")


@pytest.mark.parametrize(
    "letter", ["\x1b", "\x07", "\x7f", "\x9b", "\r", "\x85", "\u2028", "\u202e", "\udcff"]
)
def test_a_clients_text_can_neither_steer_a_terminal_nor_forge_a_line(
    stream: io.StringIO, letter: str
) -> None:
    logs.configure("n", "info", stream)
    text = f"ä{letter}[2J"

    logs.get_logger().error("failed", text=text, exc_info=ValueError(text))

    first, *trace = stream.getvalue().removesuffix("\n").split("\n")
    assert first.isprintable()
    assert json.loads(first.partition("text=")[2]) == text
    assert all([line.isprintable() and line.startswith("    ") for line in trace])


def test_a_long_text_is_neither_written_nor_kept_whole(stream: io.StringIO) -> None:
    logs.configure("n", "info", stream)

    logs.get_logger().info("script.log", text="a://" * 1_000_000)

    assert len(stream.getvalue()) < 5000
    assert len(logs.recent()[-1].facts["text"]) < 5000
