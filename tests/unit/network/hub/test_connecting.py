"""Host names: one that does not resolve yet is waited for; few failures mean that there is no such host."""

import socket
from typing import Any
from unittest.mock import Mock

import pytest
import trio
import trio.testing

from trio_dynomite.network.hub.connecting import connect, is_unknown_host, until_resolved


class Late(trio.abc.HostnameResolver):
    """Knows a host after it was asked some times."""

    def __init__(self, failures: int) -> None:
        self.failures = failures

    async def getaddrinfo(self, *question: Any) -> Any:
        if self.failures:
            self.failures -= 1
            raise socket.gaierror(socket.EAI_AGAIN, "try again")
        return [(socket.AF_INET, socket.SOCK_STREAM, 6, "", ("127.0.0.1", 0))]

    async def getnameinfo(self, *question: Any) -> Any:
        raise AssertionError("nobody asks for names")


async def test_until_resolved_retries_a_host_name_and_reports_it_once(
    autojump_clock: trio.testing.MockClock,
) -> None:
    trio.socket.set_custom_hostname_resolver(Late(3))
    said: list[str] = []
    assert await until_resolved("db1.test", trio.Event(), lambda reason: said.append(reason))
    assert said == ["try again"]
    assert trio.current_time() == pytest.approx(3.0)


async def test_stop_ends_the_wait_for_a_name(autojump_clock: trio.testing.MockClock) -> None:
    trio.socket.set_custom_hostname_resolver(Late(1000))
    stop = trio.Event()
    async with trio.open_nursery() as nursery:

        async def wait() -> None:
            assert not await until_resolved("db1.test", stop, lambda reason: None)

        nursery.start_soon(wait)
        await trio.sleep(2.5)
        stop.set()


@pytest.mark.parametrize(
    ("error", "is_unknown"),
    [
        (socket.gaierror(socket.EAI_NONAME, ""), True),
        (socket.gaierror(socket.EAI_NODATA, ""), True),
        (socket.gaierror(socket.EAI_AGAIN, ""), False),
        (socket.gaierror(socket.EAI_FAIL, ""), False),
        (ConnectionRefusedError(), False),
        (TimeoutError(), False),
    ],
    ids=repr,
)
def test_is_unknown_host_is_true_only_for_a_definite_dns_answer(error: OSError, is_unknown: bool) -> None:
    assert is_unknown_host(error) is is_unknown


async def test_connecting_times_out(autojump_clock: trio.testing.MockClock, monkeypatch) -> None:
    async def hang(address: object) -> None:
        await trio.sleep_forever()

    hanging = Mock(connect=hang)
    monkeypatch.setattr(trio.socket, "socket", lambda *_: hanging)

    with pytest.raises(trio.TooSlowError):
        await connect("127.0.0.1", 1, 2.0)

    assert (trio.current_time(), hanging.close.call_count) == (2.0, 1)


@pytest.mark.parametrize("host", ["node..test", "\u201cnode.test", "n" * 64 + ".test"])
async def test_malformed_name_is_an_unknown_host(host: str) -> None:
    with pytest.raises(socket.gaierror) as raised:
        await connect(host, 1)

    assert is_unknown_host(raised.value)
