"""Program order does not depend on how a command's name is written."""

import pytest

from tests.unit.server.session_subject import Stage


@pytest.mark.parametrize("command", ["KEYS", "keys", "Keys", "kEYS"])
def test_a_command_on_all_keys_waits_for_pending_writes_in_any_letter_case(command: str) -> None:
    stage = Stage()
    theirs = stage.key_led_by("n2")
    stage.say(("SET", theirs, "v"), (command, "*"))

    assert stage.pipe.is_held
    assert len(stage.asked) == 1
