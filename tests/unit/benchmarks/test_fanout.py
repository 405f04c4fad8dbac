"""Messages to many."""

from benchmarks.fanout import FanOut
from tests.unit.benchmarks.commands import sent


def test_expected_message_size_equals_that_of_a_server() -> None:
    work = FanOut(words=("PUBLISH", "news", "xyz"), in_flight=16, subscribers=50)
    assert work.message_bytes == len("*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$3\r\nxyz\r\n")
    assert work.reply_bytes == len(":50\r\n")
    assert sent(work.request) == [[b"PUBLISH", b"news", b"xyz"]] * 16
    assert work.batch == 16
