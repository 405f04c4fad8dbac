"""A forwarded request without a reply: whether it is sent again, and which error it gets if not."""

import pytest

from trio_dynomite.coordinator.forwarding.group import Failure, NotRun, Unknown, final_reply

MAYBE = b"-UNKNOWN why; the write may have happened\r\n"
TIMEOUT = b"-TIMEOUT no replica answered in time\r\n"


@pytest.mark.parametrize(
    ("failure", "of_write", "of_read"),
    [
        (NotRun("why"), None, None),
        (NotRun("why", is_late=True), b"-NOREPLICAS why; nothing was written\r\n", TIMEOUT),
        (Unknown("why"), MAYBE, None),
        (Unknown("why", is_late=True), MAYBE, TIMEOUT),
    ],
)
def test_write_is_sent_again_only_if_it_has_not_run(
    failure: Failure, of_write: bytes | None, of_read: bytes | None
) -> None:
    assert final_reply(failure, is_write=True) == of_write
    assert final_reply(failure, is_write=False) == of_read
