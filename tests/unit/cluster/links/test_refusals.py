"""Refused peers are logged with each reason, at a limited rate."""

from typing import Any

from trio_dynomite.cluster.links.refusals import ADDRESSES_MAX, REASONS_MAX, SPAN_S, TEXT_MAX, Refusals
from trio_dynomite.turn import Turn


def make() -> tuple[Refusals, list[dict[str, Any]]]:
    lines = list[dict[str, Any]]()
    return Refusals(Turn(), lambda event, **facts: lines.append({"event": event, **facts})), lines


def test_refusal_reason_is_logged_once_a_minute() -> None:
    refusals, lines = make()
    for _ in range(1000):
        refusals.log("refused", address="10.0.0.1", reason="no secret")
    assert lines == [{"event": "refused", "address": "10.0.0.1", "reason": "no secret"}]
    refusals.turn.mono_s += SPAN_S
    refusals.log("refused", address="10.0.0.1", reason="no secret")
    assert lines[1:] == [
        {"event": "refused", "address": "10.0.0.1", "reason": "no secret", "left_out": 999},
    ]


def test_refusals_of_many_addresses_do_not_keep_another_reason_out_of_the_log() -> None:
    refusals, lines = make()
    for at in range(100):
        refusals.log("refused", address=f"10.0.0.{at}", reason="no secret")
    refusals.log("refused", address="10.0.0.1", reason="no certificate")
    assert len(lines) == ADDRESSES_MAX + 1
    assert lines[-1]["reason"] == "no certificate"


def test_logged_reasons_from_peers_are_limited_in_number_and_length() -> None:
    refusals, lines = make()
    for at in range(100):
        refusals.log("refused", address="10.0.0.1", reason=f"{at} is unknown" + "x" * 100_000)
    refusals.log("broken", address="10.0.0.1", reason="another event")
    assert len(lines) == REASONS_MAX + 1
    assert max(len(line["reason"]) for line in lines) <= TEXT_MAX + 1
