"""Typed messages have the bytes of the released versions.

`released_frames.txt` has frames of the releases, without their lengths: most were recorded in
running clusters. Each is followed by its meaning. Add lines for new messages; never change the bytes."""

from pathlib import Path
from typing import Any

import pytest

from trio_dynomite.errors import ProtocolError
from trio_dynomite.model import Level
from trio_dynomite.protocol import calls, messages
from trio_dynomite.protocol.calls import NodeCall, read_call
from trio_dynomite.protocol.frames import FrameReader, Kind, effects_head, encode_body, frame
from trio_dynomite.protocol.messages import (
    Effects,
    Message,
    Results,
    Run,
    RunEntry,
    read_answer,
    read_request,
)

LINES = Path(__file__).with_name("released_frames.txt").read_text(encoding="utf-8").splitlines()
RECORDED = [
    (*head.split()[1:], meaning.strip()) for head, meaning in zip(LINES[::2], LINES[1::2], strict=True)
]
"""Role, bytes and meaning. The role is `request`, `answer`, or the call that is answered."""


def read(role: str, data: bytes) -> tuple[Any, bytes]:
    """The meaning of a frame, and the frame that this version makes of that."""
    ((kind, fields),) = FrameReader().feed(data)
    message = (read_request if role == "request" else read_answer)(kind, fields)
    if isinstance(message, Effects):
        body = encode_body([message.origin, message.effects])
        return message, effects_head(kind, message.view_number, len(body)) + body
    if isinstance(message, Run):
        (entry,) = message.entries
        call = read_call(entry)
        assert call is not None
        return call, Run([call.entry(entry.number)]).encoded()
    if isinstance(message, Results):
        (result,), form = message.entries, getattr(calls, role)
        answer = form.read_answer(result.value)
        result.value = form.write_answer(answer) if issubclass(form, NodeCall) else answer
        return answer, message.encoded()
    assert isinstance(message, Message)
    return message, message.encoded()


@pytest.mark.slow
@pytest.mark.parametrize(("role", "body", "meaning"), RECORDED, ids=range(len(RECORDED)))
def test_released_frame_keeps_its_meaning_and_bytes(role: str, body: str, meaning: str) -> None:
    kind, *rest = bytes.fromhex(body)
    data = frame(kind, bytes(rest))

    message, again = read(role, data)

    assert repr(message) == meaning
    assert again == data


def test_every_message_and_call_has_a_recorded_frame() -> None:
    forms = {
        name
        for module in (messages, calls)
        for name, form in vars(module).items()
        if isinstance(form, type)
        and isinstance(getattr(form, "kind", getattr(form, "name", 0)), Kind | bytes)
    }
    assert forms - {meaning.partition("(")[0] for *_, meaning in RECORDED} == {"Run", "Results"}


def test_verdict_of_the_last_release_has_no_terms() -> None:
    message, _ = read("AskVerdict", frame(11, bytes.fromhex("91919303969107c2c3c2c2c200")))

    assert message == calls.Verdict((7,), has_copied=False, has_data=True, is_unresolved=False, terms=None)


def test_history_of_the_last_release_keeps_its_places_and_gives_no_disk_up() -> None:
    released = [[0, 5], True, False, [], [], [], False, 4, 3, [], None, [[0, 9, 6]], 7, [], [], 2, 8, []]

    old, new = (messages.Claim.read([1, 2, [], fields]).history for fields in (released, [*released, 9]))

    assert old is not None
    assert new is not None
    assert (old.runs_ms, old.is_behind, old.heard_ms, old.gave_up_ms) == ((0, 5), True, 8, 0)
    assert new.gave_up_ms == 9


def test_unknown_last_fields_are_ignored() -> None:
    assert read_answer(Kind.GAP, [[b"k"], [], "more"]) == messages.Gap([b"k"])
    assert read_call(RunEntry(1, Level.DC_ONE, Level.DC_ONE, 2, -2, [b"ready", [7, "more"]])) == calls.Ready(
        7
    )


@pytest.mark.parametrize("hops", [-1, -2])
def test_peer_call_of_an_unknown_name_is_read_as_none(hops: int) -> None:
    assert read_call(RunEntry(1, Level.DC_ONE, Level.DC_ONE, 2, hops, [b"newer", []])) is None


def test_malformed_message_names_the_field() -> None:
    with pytest.raises(ProtocolError, match=r"malformed Fetch: Expected `array`, got `int` - at `\$\[1\]`"):
        read_request(Kind.FETCH, [1, 2])
