"""A closing channel reads nothing more, does not spin, and is freed."""

import gc
import socket
import weakref

from tests.unit.network.hub.lines import make_line


def test_after_close_when_sent_nothing_more_is_read() -> None:
    line = make_line()
    line.send(b"ignored")
    line.channel.write(b"goodbye")
    line.channel.close_when_sent()
    line.turn()
    line.hub.close()
    line.far.close()

    assert line.handler.got == b""
    assert line.handler.ends == ["closed here"]


def test_closing_channel_with_unread_output_does_not_spin() -> None:
    line = make_line(output_max=1 << 30)
    line.channel.write(bytes(1 << 22))
    line.turn()
    line.far.shutdown(socket.SHUT_WR)
    line.channel.close_when_sent()

    assert not line.hub.turn()
    line.hub.close()
    line.far.close()


def test_closed_channel_and_handler_are_freed_without_gc() -> None:
    """The collector no longer looks at what lived long (`collector.py`): a cycle would stay for ever."""
    line = make_line()
    gone = weakref.ref(line.channel)
    line.handler.channel = line.channel
    gc.disable()
    try:
        line.channel.close()
        line.hub.close()
        line.far.close()
        del line
        assert gone() is None
    finally:
        gc.enable()
