"""Damaged HTTP requests: the admin port answers or closes the connection, and serves other clients."""

import socket
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from functools import partial

import pytest
import trio

from tests.fuzz.spoiling import spoil, spoilt
from tests.unit.server.answers_subject import make_subject
from trio_dynomite.admin import serving
from trio_dynomite.admin.observer import Observer
from trio_dynomite.admin.task import AdminTask

HEAD = b"GET /ping HTTP/1.1\r\nHost: localhost\r\n"
POST = b"POST /api/where HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
HIDDEN = b"GET /api/openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n"
CHUNKED = b"Transfer-Encoding: chunked\r\n"
REQUESTS = [
    HEAD + b"\r\n" + b"GET /api/where?key=a%20b HTTP/1.1\r\nHost: localhost\r\n\r\n",
    HEAD + b"Content-Length: 3\r\n" + CHUNKED + b"\r\n0\r\n\r\n" + HIDDEN,
    HEAD + CHUNKED + b"Content-Length: 74\r\n\r\n0\r\n\r\n" + HIDDEN,
    HEAD + b"Content-Length: 3\r\nContent-Length: 0\r\n\r\n" + HIDDEN,
    HEAD + b"X-Folded: a\r\n b\r\n\tContent-Length: 5\r\n\r\n" + HIDDEN,
    POST + CHUNKED + b"\r\n2\r\n{}\r\n0\r\nTrailer: x\r\n\r\n",
    POST + b"Content-Length: 2\r\nConnection: close\r\n\r\n{}",
    b"GET /state/get_state HTTP/1.0\r\n\r\n",
    b"GET /livez HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"
    b"HTTP2-Settings: AAMAAABkAAQAAP__\r\n\r\n",
    b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0",
]
TEMPTING = [
    *[
        b"\r\n",
        b"\n",
        b"\r",
        b"\0",
        b" ",
        b"\t",
        b":",
        b"\r\n ",
        b"0\r\n\r\n",
        b"ffffffffffffffff\r\n",
        b"%",
        b"%ff",
        b"//",
    ],
    *[
        b"Content-Length: 1\r\n",
        b"Content-Length: -1\r\n",
        b"Content-Length: " + b"9" * 30 + b"\r\n",
        CHUNKED,
    ],
    *[
        b"Transfer-Encoding : chunked\r\n",
        b"Transfer-Encoding: gzip, chunked\r\n",
        b"Expect: 100-continue\r\n",
    ],
    *[
        b"Host: [::1\r\n",
        b"Upgrade: websocket\r\n",
        b"Authorization: Bearer \xff\r\n",
        b"X: " + b"x" * 20_000 + b"\r\n",
    ],
]


AT_ONCE = 50
"""Concurrent connections. Some wait seconds for the end of a request."""


async def answers(port: int, data: bytes) -> bytes:
    """Send a request, and return all bytes until the connection ends."""
    said = b""
    with trio.fail_after(60):
        async with await trio.open_tcp_stream("127.0.0.1", port) as stream:
            with suppress(trio.BrokenResourceError):  # it may hang up before it has read everything
                await stream.send_all(data)
                await stream.send_eof()
                async for piece in stream:
                    said += piece
    return said


@asynccontextmanager
async def admin_port() -> AsyncIterator[int]:
    """Serve the admin port of one node, and yield its number."""
    task = AdminTask(Observer(make_subject().server, lambda act: act()), trio.lowlevel.checkpoint)
    with socket.create_server(("127.0.0.1", 0)) as listener:
        async with trio.open_nursery() as nursery:
            nursery.start_soon(serving.serve, listener, task, None)
            yield listener.getsockname()[1]
            nursery.cancel_scope.cancel()


async def test_a_connection_gets_answers_or_its_end(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(serving, "LINGER_S", 1.0)
    room = trio.CapacityLimiter(AT_ONCE)

    async def ask(what: str, data: bytes) -> None:
        async with room:
            try:
                assert b"HTTP/1.1 500" not in await answers(port, data)
            except Exception as mistake:
                raise AssertionError(f"{mistake!r} at {what}") from mistake

    async with admin_port() as port:
        async with trio.open_nursery() as nursery:
            sound = [(repr(data), data) for data in REQUESTS]
            for what, data in [*sound, *spoilt(REQUESTS, partial(spoil, tempting=TEMPTING))]:
                nursery.start_soon(ask, what, data)
        assert (await answers(port, HEAD + b"\r\n")).endswith(b"\r\n\r\nOK\r\n")


@pytest.mark.parametrize("data", REQUESTS[1:4])
async def test_data_behind_a_second_length_is_no_request(data: bytes) -> None:
    async with admin_port() as port:
        said = await answers(port, data)
    # The refusal may be lost: the connection ends with bytes that nobody has read.
    assert b"HTTP/1.1 200" not in said
