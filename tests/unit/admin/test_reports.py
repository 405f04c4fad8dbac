"""Reports of other nodes are requested rarely, and a silent node delays the document only briefly."""

from collections.abc import Callable
from typing import Any

import msgspec
import trio
import trio.testing

from tests.unit.admin.observed import make, observer_of
from tests.unit.server.answers_subject import Subject
from trio_dynomite.protocol.frames import FrameReader, Kind, encode
from trio_dynomite.server.report.report import report_of


def questions(subject: Subject, name: str) -> list[tuple[int, list[Any]]]:
    """(number, values) of the reports that a peer was asked for since the last look."""
    link = subject.peer(name).link
    assert link is not None
    sent: list[bytes] = link.pipe.sent  # type: ignore[attr-defined]
    frames = FrameReader().feed(b"".join(sent))
    sent.clear()
    runs = [run for kind, fields in frames if kind == Kind.RUN for run in fields[0]]
    return [(run[0], run[-1][1]) for run in runs if run[-1][0] == b"report"]


def answer(subject: Subject, name: str, value: Any) -> None:
    link = subject.peer(name).link
    assert link is not None
    for number, _ in questions(subject, name):
        link.received(encode(Kind.RESULTS, [[number, value, 0]]))


def look(subject: Subject, *acts: Callable[[], None]) -> list[dict[str, Any]]:
    """Documents that are asked for one after the other; while each is made, one of `acts` happens."""
    observer = observer_of(subject)
    observer.turn = observer.reports.turn = lambda act: (act(), subject.coordinator.end())[1]
    documents = []

    async def ask() -> None:
        for act in acts:
            async with trio.open_nursery() as nursery:

                async def make_one() -> None:
                    documents.append(await observer.document())

                nursery.start_soon(make_one)
                await trio.testing.wait_all_tasks_blocked()
                act()

    trio.run(ask, clock=trio.testing.MockClock(autojump_threshold=0))
    return documents


def nothing() -> None:
    pass


def test_status_json_includes_the_reports_of_peers() -> None:
    subject = make()
    told = report_of(subject.server)
    told.keys = 4711

    def answer_all() -> None:
        for name in ("n2", "n3"):
            answer(subject, name, msgspec.to_builtins(told))

    (document,) = look(subject, answer_all)
    assert [node["keys"] for node in document["nodes"]] == [0, 4711, 4711]


def test_missing_or_unreadable_peer_report_leaves_its_values_unknown() -> None:
    subject = make()

    def answer_nothing() -> None:
        answer(subject, "n2", None)
        answer(subject, "n3", ["a later version", "that says", "something else"])

    (document,) = look(subject, answer_nothing)
    assert [node["version"] is None for node in document["nodes"]] == [False, True, True]
    assert document["status"] == "ok"


def test_status_waits_only_once_for_the_report_of_a_silent_node() -> None:
    subject = make()
    times: list[float] = []

    observer = observer_of(subject)

    async def ask() -> None:
        for _ in range(2):
            began_s = trio.current_time()
            await observer.document()
            times.append(trio.current_time() - began_s)
            subject.coordinator.begin(
                subject.coordinator.turn.now_ms + 2000, subject.coordinator.turn.mono_s + 2
            )

    trio.run(ask, clock=trio.testing.MockClock(autojump_threshold=0))
    first_s, second_s = times
    assert 2 < first_s < 3  # the command line waits for three seconds
    assert second_s == 0


def test_concurrent_viewers_cause_one_request_to_each_peer() -> None:
    subject = make()
    look(subject, nothing, nothing, nothing)
    assert len(questions(subject, "n2")) == 1


def test_status_json_is_returned_although_peer_links_close_meanwhile() -> None:
    subject = make()

    def lose() -> None:
        for name in ("n2", "n3"):
            link = subject.peer(name).link
            assert link is not None
            link.closed("cut")

    (document,) = look(subject, lose)
    assert [node["liveness"] for node in document["nodes"]] == ["up", "limbo", "limbo"]
