"""Connecting to hosts by name, and waiting until a name resolves."""

import os
import socket
from collections.abc import Callable, Sequence
from math import inf
from typing import Any

import trio

_AGAIN_S = 1.0
"""Between two attempts to resolve a name."""


async def _resolve(host: str, port: int = 0) -> Sequence[tuple[Any, ...]]:
    """Like `getaddrinfo`, but a malformed name, such as `a..b`, is an unknown host."""
    try:
        return await trio.socket.getaddrinfo(host, port, type=trio.socket.SOCK_STREAM)
    except UnicodeError:
        raise socket.gaierror(socket.EAI_NONAME, "not a valid host name") from None


async def connect(host: str, port: int, timeout_s: float = inf) -> socket.socket:
    """Connect to the first address of `host` that accepts. Raises OSError or TooSlowError.

    The timeout begins when the name is resolved. The resolver has its own, and may need seconds each time."""
    found = await _resolve(host, port)
    deadline = trio.current_time() + timeout_s
    mistake: OSError | None = None
    for family, kind, protocol, _, address in found:
        sock = trio.socket.socket(family, kind, protocol)
        try:
            with trio.fail_at(deadline):
                await sock.connect(address)
        except OSError as error:
            sock.close()
            # Without the address that Trio adds, which the reader knows.
            mistake = OSError(error.errno, os.strerror(error.errno)) if error.errno else error
        except BaseException:
            sock.close()
            raise
        else:
            return _plain(sock)
    raise mistake or OSError(f"{host} has no address")


async def addresses_of(host: str) -> set[tuple[socket.AddressFamily, str]]:
    """The addresses of `host`, with their families. Raises OSError."""
    return {(family, str(address[0])) for family, _, _, _, address in await _resolve(host)}


async def other_machines(host: str) -> list[str]:
    """The addresses of `host` that are not this machine's, in the families that have one of its own."""
    addresses = await addresses_of(host)
    own = {one for one in addresses if _is_own(*one)}
    return sorted([address for family, address in addresses - own if family in dict(own)])


def _is_own(family: socket.AddressFamily, address: str) -> bool:
    try:
        with socket.socket(family, socket.SOCK_DGRAM) as sock:
            sock.bind((address, 0))
    except OSError:
        return False
    return True


def is_unknown_host(error: OSError) -> bool:
    """Whether an error means that the host does not exist. Other resolver errors may be temporary."""
    return isinstance(error, socket.gaierror) and error.errno in (socket.EAI_NONAME, socket.EAI_NODATA)


async def until_resolved(host: str, stop: trio.Event, say: Callable[..., None]) -> bool:
    """Wait until `host` resolves; False if `stop` is set before. `say` is called once with the `reason`."""
    is_logged = False
    while not stop.is_set():
        try:
            await _resolve(host)
        except OSError as error:
            if not is_logged:
                say(reason=error.strerror or str(error))
            is_logged = True
            with trio.move_on_after(_AGAIN_S):
                await stop.wait()
        else:
            return True
    return False


def _plain(sock: trio.socket.SocketType) -> socket.socket:
    """Take the plain socket out of a Trio socket."""
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return socket.socket(fileno=sock.detach())
