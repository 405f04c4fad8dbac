"""Messages to many."""

from benchmarks.fanout import FanOut
from tests.unit.benchmarks.commands import sent


def test_what_is_due_of_a_message_is_what_a_server_sends() -> None:
    work = FanOut(words=("PUBLISH", "news", "xyz"), in_flight=16, subscribers=50)
    assert work.message_bytes == len("*3\r\n$7\r\nmessage\r\n$4\r\nnews\r\n$3\r\nxyz\r\n")
    assert work.reply_bytes == len(":50\r\n")
    assert sent(work.request) == [[b"PUBLISH", b"news", b"xyz"]] * 16
    assert work.batch == 16
