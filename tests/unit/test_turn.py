"""The time of a turn, and what waits for the next one."""

from trio_dynomite.turn import FLUSHES_MAX, Turn, end_turn


def test_the_steady_clock_goes_on_while_the_wall_clock_is_set_back() -> None:
    turn = Turn()
    turn.begin(1_000_000, 10.0)
    assert turn.steady_ms == 1_000_000
    lapse_s, leap_ms = turn.begin(400_000, 12.0)
    assert (lapse_s, leap_ms) == (2.0, -602_000)
    assert (turn.now_ms, turn.steady_ms) == (400_000, 1_002_000)


def test_deferred_callback_runs_once_and_may_defer_another_to_the_next_iteration() -> None:
    turn, done = Turn(), list[str]()
    turn.soon(lambda: (done.append("first"), turn.soon(lambda: done.append("second"))))
    turn.run_waiting()
    assert (done, turn.has_more) == (["first"], True)
    turn.run_waiting()
    assert (done, turn.has_more) == (["first", "second"], False)


def test_end_turn_stops_flushing_at_its_limit_although_output_keeps_coming() -> None:
    unsent, sent = list[bytes](), list[bytes]()

    def flush() -> bool:
        sent.append(unsent.pop())
        return True

    end_turn(lambda: unsent.append(b"request"), flush)

    assert (unsent, len(sent)) == ([], FLUSHES_MAX)
