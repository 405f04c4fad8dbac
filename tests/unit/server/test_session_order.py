"""Sessions reply once to each request, in order, also when other nodes delay replies."""

import pytest

from tests.unit.server.session_subject import Stage
from trio_dynomite.model import Level
from trio_dynomite.server.connection.connection import QUEUE_MAX

PING, PONG = ("PING",), b"+PONG\r\n"


@pytest.fixture
def stage() -> Stage:
    return Stage()


def test_ready_replies_are_sent_together(stage: Stage) -> None:
    key = stage.key_led_by("n1")

    assert stage.say(("SET", key, "v"), ("GET", key), PING) == b"+OK\r\n$1\r\nv\r\n+PONG\r\n"


def test_replies_wait_behind_a_delayed_one(stage: Stage) -> None:
    ours, theirs = stage.key_led_by("n1"), stage.key_led_by("n2")

    assert stage.say(PING, ("SET", theirs, "v"), ("SET", ours, "w"), PING) == PONG
    assert [args for _, _, args in stage.asked] == [[b"SET", theirs, b"v"]]
    assert stage.answer(0, b"+OK\r\n") == b"+OK\r\n+OK\r\n+PONG\r\n"
    assert stage.say(PING) == PONG


def test_mistake_in_a_delayed_command_costs_only_its_connection(stage: Stage, monkeypatch) -> None:
    server, mistakes = stage.subject.server, []
    server.connections.on_error = mistakes.append
    stage.connection.put_off(0)
    stage.connection.received(b"PING\r\n")
    monkeypatch.setattr(type(stage.connection.session), "run_ready", lambda self, commands: 1 / 0)

    assert stage.turn() == b""

    assert [type(mistake) for mistake in mistakes] == [ZeroDivisionError]
    assert stage.pipe.closed_for == "internal error"


def test_replies_that_come_in_another_order_are_put_in_order(stage: Stage) -> None:
    one, two, three = (stage.key_led_by(name) for name in ("n2", "n3", "n2"))
    stage.say(("SET", one, "1"), ("SET", two, "2"), ("APPEND", three, "3"))

    assert [args[1] for _, _, args in stage.asked] == [one, three, two]
    assert stage.answer(2, b"+2\r\n") == b""
    assert stage.answer(1, b":3\r\n") == b""
    assert stage.answer(0, b"+1\r\n") == b"+1\r\n+2\r\n:3\r\n"


def test_read_follows_a_pending_write_to_its_node(stage: Stage) -> None:
    theirs = stage.key_led_by("n2")
    stage.say(("SET", theirs, "new"), ("GET", theirs))

    assert [args[0] for _, _, args in stage.asked] == [b"SET", b"GET"]
    stage.answer(0, b"+OK\r\n")
    stage.answer(1, b"$3\r\nnew\r\n")
    assert stage.say(("GET", theirs)) == b"$-1\r\n", "once it is answered, our own copy is as good as any"


def test_writes_acknowledged_together_are_answered_in_order(stage: Stage) -> None:
    key = stage.key_led_by("n1")
    stage.choose(Level.DC_QUORUM)

    assert stage.say(("SET", key, "5"), ("INCR", key), ("INCR", key), PING) == b""
    assert stage.acknowledge("n2") == b"+OK\r\n:6\r\n:7\r\n+PONG\r\n"
    assert stage.acknowledge("n3") == b""


def test_a_lost_majority_fails_every_write_of_the_frame(stage: Stage) -> None:
    key = stage.key_led_by("n1")
    stage.choose(Level.DC_QUORUM)
    stage.say(("SET", key, "5"), ("INCR", key), PING)
    for name in ("n2", "n3"):
        link = stage.subject.peer(name).link
        assert link is not None
        link.closed("gone")

    replies = stage.turn().split(b"\r\n")
    assert [reply[:8] for reply in replies] == [b"-UNKNOWN", b"-UNKNOWN", b"+PONG", b""]


@pytest.mark.parametrize("command", ["KEYS", "keys"])
def test_a_command_on_all_keys_waits_for_pending_writes(stage: Stage, command: str) -> None:
    theirs = stage.key_led_by("n2")
    stage.say(("SET", theirs, "v"), (command, "*"), PING)
    assert stage.pipe.is_held

    assert stage.answer(0, b"+OK\r\n")[:5] == b"+OK\r\n"


class TestUnheard:
    """CLIENT REPLY OFF and SKIP."""

    def test_client_reply_skip_drops_one_reply_of_a_pipeline(self, stage: Stage) -> None:
        key = stage.key_led_by("n1")

        assert stage.say(("CLIENT", "REPLY", "SKIP"), ("SET", key, "v"), ("GET", key)) == b"$1\r\nv\r\n"

    def test_delayed_reply_is_skipped_and_keeps_its_place(self, stage: Stage) -> None:
        theirs = stage.key_led_by("n2")
        stage.say(("CLIENT", "REPLY", "SKIP"), ("SET", theirs, "v"), ("APPEND", theirs, "w"))

        assert stage.answer(1, b":2\r\n") == b""
        assert stage.answer(0, b"+OK\r\n") == b":2\r\n"

    def test_client_reply_skip_drops_only_one_of_several_quorum_write_replies(self, stage: Stage) -> None:
        key = stage.key_led_by("n1")
        stage.choose(Level.DC_QUORUM)
        stage.say(("SET", key, "1"), ("CLIENT", "REPLY", "SKIP"), ("INCR", key), ("INCR", key))

        assert stage.acknowledge("n2") == b"+OK\r\n:3\r\n"

    def test_client_reply_off_silences_replies_until_on(self, stage: Stage) -> None:
        key = stage.key_led_by("n1")
        off, on = ("CLIENT", "REPLY", "OFF"), ("CLIENT", "REPLY", "ON")

        assert stage.say(off, ("SET", key, "1"), ("NOSUCH",), ("GET",), PING, on, ("GET", key)) == (
            b"+OK\r\n$1\r\n1\r\n"
        )


class TestTheEnd:
    def test_protocol_error_follows_earlier_replies(self, stage: Stage) -> None:
        assert stage.raw(b"PING\r\n*1\r\n:5\r\nPING\r\n") == (
            PONG + b"-ERR Protocol error: expected '$', got ':'\r\n"
        )
        assert stage.is_ending()

    def test_a_protocol_error_waits_for_the_replies_before_it(self, stage: Stage) -> None:
        theirs = stage.key_led_by("n2")
        stage.say(("SET", theirs, "v"))

        assert stage.raw(b"*x\r\n") == b""
        assert stage.pipe.is_held
        assert not stage.is_ending()
        assert stage.answer(0, b"+OK\r\n") == b"+OK\r\n-ERR Protocol error: invalid multibulk length\r\n"
        assert stage.is_ending()

    def test_commands_before_a_protocol_error_are_run_though_they_wait(self, stage: Stage) -> None:
        theirs = stage.key_led_by("n2")
        stage.raw(b"SET %b v\r\nKEYS nothing*\r\nPING\r\n*x\r\n" % theirs)
        found = stage.answer(0, b"+OK\r\n")
        for _ in range(200):
            found += stage.turn()

        assert found == b"+OK\r\n*0\r\n+PONG\r\n-ERR Protocol error: invalid multibulk length\r\n"
        assert stage.is_ending()

    def test_nothing_runs_behind_a_protocol_error_that_waits(self, stage: Stage) -> None:
        ours = stage.key_led_by("n1")
        stage.raw(b"BLPOP %b 0\r\n*x\r\n" % ours)
        stage.raw(b"PING\r\n")
        stage.connection.shared.coordinator.blocking.unblock(stage.connection, as_error=False)

        assert stage.turn() == b"*-1\r\n-ERR Protocol error: invalid multibulk length\r\n"
        assert stage.is_ending()

    def test_quit_waits_for_earlier_replies_and_drops_later_commands(self, stage: Stage) -> None:
        ours, theirs = stage.key_led_by("n1"), stage.key_led_by("n2")

        assert stage.say(("SET", theirs, "v"), ("QUIT",), ("SET", ours, "late")) == b""
        assert not stage.is_ending()
        assert stage.answer(0, b"+1\r\n") == b"+1\r\n+OK\r\n"
        assert stage.is_ending()
        assert stage.subject.coordinator.keyspace.get(ours) is None

    def test_no_protocol_error_follows_the_reply_to_a_quit_that_has_waited(self, stage: Stage) -> None:
        stage.raw(b"BLPOP %b 0\r\nQUIT\r\n*x\r\n" % stage.key_led_by("n1"))
        stage.connection.shared.coordinator.blocking.unblock(stage.connection, as_error=False)

        assert stage.turn() == b"*-1\r\n+OK\r\n"
        assert stage.is_ending()

    def test_replies_that_come_after_the_client_left_go_nowhere(self, stage: Stage) -> None:
        theirs = stage.key_led_by("n2")
        stage.say(("SET", theirs, "v"), PING)
        stage.pipe.close("reset")

        assert stage.answer(0, b"+OK\r\n") == b""
        assert stage.connection.state.id not in stage.subject.server.connections.of_redis
        assert not stage.connection.lanes.are_busy
        assert stage.subject.coordinator.load.in_flight == 0


class TestTooMuch:
    @pytest.mark.thorough
    def test_reading_stops_when_too_many_replies_are_pending(self, stage: Stage) -> None:
        theirs = stage.key_led_by("n2")
        for _ in range(QUEUE_MAX + 1):  # the requests of one read would be one group, with one place
            stage.say(("APPEND", theirs, "x"))
        assert stage.pipe.is_held

        replies = [b":%d\r\n" % at for at in range(QUEUE_MAX + 1)]
        assert b"".join([stage.answer(at, reply) for at, reply in enumerate(replies)]) == b"".join(replies)
        assert not stage.pipe.is_held

    def test_large_replies_are_sent_in_order_over_several_loop_iterations(self, stage: Stage) -> None:
        key = stage.key_led_by("n1")
        value = "v" * 300_000
        stage.say(("SET", key, value))
        found = stage.say(*[("GET", key), PING] * 20)
        for _ in range(20):
            found += stage.turn()

        one = b"$300000\r\n" + value.encode() + b"\r\n" + PONG
        assert found == one * 20
        assert not stage.pipe.is_held

    @pytest.mark.parametrize("is_told", [True, False])
    def test_nothing_more_is_run_while_the_client_does_not_read(self, stage: Stage, is_told: bool) -> None:
        key = stage.key_led_by("n1")
        stage.say(("SET", key, "v" * 300_000))
        stage.pipe.unsent = stage.subject.server.settings.limits.client_output + 1
        first = stage.say(*[("GET", key)] * 20)
        for _ in range(5):
            assert stage.turn() == b""
        assert stage.pipe.is_held
        stage.pipe.unsent = 0
        (stage.connection.drained if is_told else stage.subject.server.connections.tick)()
        for _ in range(20):
            first += stage.turn()

        assert first.count(b"$300000\r\n") == 20
