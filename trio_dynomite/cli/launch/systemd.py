"""Notify systemd of a node's state: sd_notify(3), datagrams to the socket in NOTIFY_SOCKET."""

import os
import socket
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager

import trio
from attrs import define

from trio_dynomite.logs import get_logger

_SEND_S = 1.0

log = get_logger()


@define
class Service:
    """This process as a service of systemd. Without an address, it sends nothing."""

    address: str = ""
    watchdog_s: float = 0.0
    """systemd kills the process if it sends nothing for this long; 0 means never."""
    is_ready: bool = False

    @classmethod
    def of(cls, env: Mapping[str, str]) -> Service:
        """Read the service's settings from the environment."""
        is_watched = env.get("WATCHDOG_PID", str(os.getpid())) == str(os.getpid())
        usec = env.get("WATCHDOG_USEC", "") if is_watched else ""
        return cls(env.get("NOTIFY_SOCKET", ""), int(usec) / 1e6 if usec.isdecimal() else 0.0)

    def ready(self) -> None:
        """Report that clients are served."""
        self.is_ready = True
        self._notify("READY=1", "STATUS=Serving clients")

    def stopping(self, reason: str) -> None:
        """Report that the node is stopping."""
        self.is_ready = False
        self._notify("STOPPING=1", f"STATUS=Stopping: {reason}")

    @contextmanager
    def reloading(self) -> Iterator[None]:
        """Report a reload of the configuration. During start and stop, systemd expects no such state."""
        if self.is_ready:
            self._notify("RELOADING=1", f"MONOTONIC_USEC={time.monotonic_ns() // 1000}", "STATUS=Reloading")
        yield
        if self.is_ready:
            self.ready()

    async def watchdog(self) -> None:
        """Report regularly that the event loop is running."""
        while self.address and self.watchdog_s:
            self._notify("WATCHDOG=1")
            await trio.sleep(self.watchdog_s / 2)

    def _notify(self, *lines: str) -> None:
        if not self.address:
            return
        address = f"\0{self.address[1:]}" if self.address.startswith("@") else self.address
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sock:
                sock.settimeout(_SEND_S)
                sock.sendto("\n".join(lines).encode(), address)
        except OSError as why:
            log.warning("systemd cannot be told", what=lines[0], reason=why.strerror or str(why))
