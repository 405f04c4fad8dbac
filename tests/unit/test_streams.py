"""Output that nobody reads never blocks the writer, and dropped lines are counted."""

import os
import sys
from collections.abc import Iterator

import pytest
import structlog

from trio_dynomite import logs
from trio_dynomite.streams import Background

PIPE_BYTES = 1 << 16


@pytest.fixture
def pipe() -> Iterator[tuple[int, int]]:
    reading, writing = os.pipe()
    yield reading, writing
    for fd in (reading, writing):
        try:
            os.close(fd)
        except OSError:
            pass


def test_background_stream_writes_its_output_in_order(pipe: tuple[int, int]) -> None:
    stream = Background(pipe[1])

    print("one", "two", file=stream)
    print("ünf", file=stream, flush=True)

    assert stream.finish()
    assert os.read(pipe[0], 100) == "one two\nünf\n".encode()
    assert stream.dropped == 0


def test_writer_never_waits_and_dropped_output_is_counted(pipe: tuple[int, int]) -> None:
    full = os.write(pipe[1], b"x" * PIPE_BYTES)
    stream = Background(pipe[1], waiting_max=1000)

    for _ in range(25):
        stream.write("y" * 99 + "\n")

    assert stream.dropped == 15
    assert stream.newly_dropped() == 0  # there is no room to say so
    assert not stream.finish(0.01)
    os.read(pipe[0], full)
    assert stream.finish()
    assert stream.newly_dropped() == 15
    assert stream.newly_dropped() == 0


def test_background_stream_counts_lines_to_a_closed_pipe_as_dropped(pipe: tuple[int, int]) -> None:
    os.close(pipe[0])
    stream = Background(pipe[1])

    stream.write("x")

    assert stream.finish()
    assert stream.dropped == 1


def test_a_pipe_that_another_process_made_non_blocking_is_waited_for(pipe: tuple[int, int]) -> None:
    os.set_blocking(pipe[1], False)
    stream = Background(pipe[1])
    stream.write("x" * 3 * PIPE_BYTES)

    size = 0
    while size < 3 * PIPE_BYTES:
        size += len(os.read(pipe[0], PIPE_BYTES))

    assert stream.finish()
    assert stream.dropped == 0


def test_log_reports_how_many_lines_were_dropped(
    pipe: tuple[int, int], monkeypatch: pytest.MonkeyPatch
) -> None:
    with open("/dev/full", "wb") as full:
        disk = os.dup(full.fileno())
    stream = Background(disk)
    monkeypatch.setattr(sys, "stderr", stream)
    try:
        logs.configure("n")
        logs.get_logger().info("lost")
        assert stream.finish()
        assert logs.dropped() == 1

        os.dup2(pipe[1], disk)  # there is room again
        logs.get_logger().info("seen")
        assert stream.finish()
    finally:
        structlog.reset_defaults()
        os.close(disk)

    lines = os.read(pipe[0], 1000).decode().splitlines()
    assert "log lines were dropped" in lines[0]
    assert lines[0].endswith("lines=1")
    assert lines[1].endswith("n info  seen")
