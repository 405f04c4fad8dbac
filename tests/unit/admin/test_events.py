"""What the logs of several nodes say becomes one list of sentences."""

import io

import structlog

from trio_dynomite import logs
from trio_dynomite.admin.events import merged
from trio_dynomite.logs import Record
from trio_dynomite.server.report.events import events_of


def test_an_event_that_several_nodes_saw_is_listed_once() -> None:
    def seen(own: str, time_s: float) -> list[Record]:
        return [
            Record(time_s, "info", "peer.down", {"peer": "n3", "reason": "Connection refused", "hints": 0})
        ]

    told = merged({"n1": events_of("n1", seen("n1", 100.0)), "n2": events_of("n2", seen("n2", 100.4))})

    assert told == [
        {
            "time": 100.0,
            "level": "warning",
            "event": "peer.down",
            "node": "n3",
            "text": "n3 is down: connection refused",
            "seen_by": 2,
        }
    ]


def test_repeated_event_is_listed_again_newest_first() -> None:
    record = Record(100.0, "info", "node.state", {"state": "NORMAL"})
    again = Record(102.0, "info", "node.state", {"state": "NORMAL"})
    told = merged({"n1": events_of("n1", [record, again])})
    assert [(event["time"], event["text"], event["seen_by"]) for event in told] == [
        (102.0, "n1 is serving", 1),
        (100.0, "n1 is serving", 1),
    ]


def test_event_texts_use_the_singular_for_a_count_of_one() -> None:
    records = [
        Record(1.0, "info", "ring.adopted", {"members": 1}),
        Record(2.0, "info", "ring.shed", {"records": 1}),
    ]
    assert [event.text for event in events_of("n1", records)] == [
        "n1 has a new ring, of 1 node",
        "n1 has handed over 1 record to new owners",
    ]


def test_debug_log_messages_of_clients_are_not_listed_as_events() -> None:
    assert not events_of("n1", [Record(1.0, "info", "debug.log", {"message": "secret"})])


def test_info_events_are_listed_although_the_log_level_is_warning() -> None:
    stream = io.StringIO()
    try:
        logs.configure("n1", "warning", stream)
        logs.get_logger().info("node.state", state="STANDBY")
        assert logs.get_logger().is_enabled_for(30)
        assert not logs.get_logger().is_enabled_for(20)
    finally:
        structlog.reset_defaults()
    assert not stream.getvalue()
    assert events_of("n1", logs.recent())[-1].text == "n1 is drained"
