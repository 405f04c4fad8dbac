"""Connections to admin ports, with TLS and an admin token where they are needed."""

from collections.abc import Callable
from contextlib import suppress
from functools import cached_property
from http.client import HTTPConnection
from typing import TYPE_CHECKING

from trio_dynomite.cli._running import RefusedError

if TYPE_CHECKING:
    import ssl

    from trio_dynomite.cli._nodes import AdminPort
    from trio_dynomite.network.trust import Trust


class Access:
    """The credentials for the admin ports of one cluster, loaded on first use."""

    def __init__(
        self,
        find_admin_token: Callable[[], str | None],
        find_trust: Callable[[], Trust],
        tls: Callable[[str], bool],
    ) -> None:
        self._find_admin_token, self._find_trust = find_admin_token, find_trust
        self.has_tls = tls
        """Whether the port at a host is asked with TLS."""

    @cached_property
    def admin_token(self) -> str | None:
        """The admin token for reading. Raises RefusedError."""
        return self._find_admin_token()

    @cached_property
    def trusted(self) -> ssl.SSLContext:
        """The TLS context. Raises RefusedError."""
        from trio_dynomite.cli import _tls

        return _tls.context(self._find_trust())


def prepare(place: AdminPort) -> None:
    """Make the TLS context for a node now. Deriving a CA takes time, which is no silence of that node."""
    if place.access is not None and place.access.has_tls(place.host):
        with suppress(RefusedError):  # `connect` reports it
            _ = place.access.trusted


def connect(place: AdminPort, timeout_s: float, on_connected: Callable[[], None]) -> HTTPConnection:
    """Connect to a node. `on_connected` is called before a handshake. Raises OSError and RefusedError."""
    wire = HTTPConnection(place.host, place.port, timeout=timeout_s)
    if place.access is not None and place.access.has_tls(place.host):
        from trio_dynomite.cli import _tls

        wire.sock = _tls.connect(
            (place.host, place.port), timeout_s, place.access.trusted, place.name, on_connected
        )
    else:
        wire.connect()
        on_connected()
    return wire
