"""Clients take turns to send large requests, and none keeps the others waiting."""

import socket
from collections.abc import Iterator
from contextlib import suppress

import pytest
from attrs import define

from tests.conformance.native_subject import NativeSubject, asked, encoded, heard
from trio_dynomite.server.connection import intake
from trio_dynomite.server.connection.intake import AHEAD_BYTES, LARGE_BYTES, TURN_S, Intake

MB = 1 << 20
NOTHING = (0, 0)


@define(eq=False)
class Sender:
    unfinished: tuple[int, int] = NOTHING
    is_idle: bool = False
    waits: bool = False

    def wait_for_turn(self, waits: bool) -> None:
        self.waits = waits


def begin(shared: Intake, *sizes: int) -> list[Sender]:
    senders = [Sender((1000, size)) for size in sizes]
    for sender in senders:
        shared.note(sender, 0)
    return senders


def waiting(senders: list[Sender]) -> list[bool]:
    return [sender.waits for sender in senders]


def test_request_waits_only_if_it_is_large_and_much_is_ahead() -> None:
    senders = begin(Intake(), AHEAD_BYTES, 500 * MB, LARGE_BYTES - 1, LARGE_BYTES)

    assert waiting(senders) == [False, False, False, True]


def test_request_counts_until_it_is_answered() -> None:
    first, *others = begin(shared := Intake(), 40 * MB, 40 * MB, MB)

    first.unfinished = NOTHING
    shared.tick(0.1)
    assert waiting(others) == [True, True]

    first.is_idle = True
    shared.tick(0.2)
    assert waiting(others) == [False, True]


def test_clients_that_stop_sending_count_for_one_turn_each() -> None:
    senders = begin(shared := Intake(), 40 * MB, 40 * MB, MB)

    shared.tick(TURN_S)
    assert waiting(senders) == [False, False, True]
    shared.tick(2 * TURN_S)
    assert waiting(senders) == [False, False, False]


def test_client_that_has_left_counts_no_more() -> None:
    first, second = begin(shared := Intake(), 40 * MB, MB)

    shared.forget(first)
    shared.tick(0.1)

    assert not second.waits


def test_next_request_of_a_pipeline_goes_behind_those_that_wait() -> None:
    senders = first, _ = begin(shared := Intake(), 40 * MB, 40 * MB)

    for received in (39 * MB, 1000):
        first.unfinished = received, 40 * MB
        shared.note(first, 0.1)

    assert waiting(senders) == [True, False]


def test_transaction_that_grows_stops_the_later_ones() -> None:
    senders = first, _ = begin(shared := Intake(), MB, MB)

    first.unfinished = 40 * MB, 40 * MB
    shared.note(first, 0.1)

    assert waiting(senders) == [False, True]


def test_client_whose_request_is_complete_is_read_again() -> None:
    """Else the node would not notice that it leaves during a blocking command."""
    _, second = begin(shared := Intake(), 40 * MB, MB)

    second.unfinished = NOTHING
    shared.note(second, 0.1)

    assert not second.waits


@pytest.fixture(params=[True, False], ids=["core", "Python"])
def subject(request, few_slots, monkeypatch) -> Iterator[NativeSubject]:
    monkeypatch.setattr(intake, "AHEAD_BYTES", MB)
    subject = NativeSubject(request.param)
    yield subject
    subject.close()


def read_on(subject: NativeSubject) -> None:
    for _ in range(10):  # the core reads once in each
        subject.turns()


def send(subject: NativeSubject, wire: socket.socket, data: bytes) -> bytes:
    """Send as much as the node takes, and return the rest."""
    wire.setblocking(False)
    with suppress(BlockingIOError):
        while data:
            read_on(subject)
            data = data[wire.send(data) :]
    read_on(subject)
    wire.settimeout(10)
    return data


@pytest.mark.parametrize(
    ("requests", "replies"),
    [
        ([(b"SET", b"k", bytes(3 * MB))], b"+OK\r\n"),
        (
            [(b"MULTI",), *[(b"SET", b"k", bytes(MB // 10))] * 30, (b"EXEC",)],
            b"+OK\r\n" + b"+QUEUED\r\n" * 30 + b"*30\r\n" + b"+OK\r\n" * 30,
        ),
    ],
    ids=["command", "transaction"],
)
def test_large_request_stays_in_its_socket_until_the_earlier_one_is_answered(
    subject, requests, replies
) -> None:
    first, second, small = subject.connect(), subject.connect(), subject.connect()
    data = b"".join(map(encoded, requests))

    assert not send(subject, first, data[: 2 * MB])
    rest = send(subject, second, data)
    assert len(rest) > 2 * MB
    assert asked(subject, small, "INCR n") == b":1\r\n"

    assert not send(subject, first, data[2 * MB :])
    subject.hub.turn(subject.server.connections.tick)
    assert not send(subject, second, rest)
    assert [heard(first), heard(second)] == [replies, replies]
