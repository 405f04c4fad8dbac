"""What all endpoints have: the node that they are about, and answers that several visitors share."""

import gzip
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite.logs import get_logger

if TYPE_CHECKING:
    from trio_dynomite.admin.observer import Observer
    from trio_dynomite.admin.task import AdminTask
    from trio_dynomite.config.admin import Admin
    from trio_dynomite.coordinator.coordinator import Coordinator

SHARED_S = 0.9
"""How old an answer may be that several visitors get: one who asks every second gets a new one each time."""
_QUIET_S = 60.0
_LONG = 4096
"""Longer answers are compressed."""

log = get_logger()


@define(eq=False)
class Shared:
    """A cached reply, so that many requests cost no more than one. It does not outlive its ring."""

    make: Callable[[], Awaitable[bytes]]
    age_max_s: float = SHARED_S
    _plain: bytes = b""
    _zipped: bytes = b""
    _made_s: float = 0.0
    _generation: int | None = None
    _lock: trio.Lock = field(factory=trio.Lock)

    async def get(self, generation: int, *, zipped: bool) -> tuple[bytes, bool]:
        """The answer for this generation of the ring, and whether it is compressed."""
        async with self._lock:
            if generation != self._generation or trio.current_time() - self._made_s > self.age_max_s:
                made_s = trio.current_time()
                self._plain, self._zipped = await self.make(), b""
                self._made_s, self._generation = made_s, generation
            if not zipped or len(self._plain) < _LONG:
                return self._plain, False
            if not self._zipped:
                # zlib lets others run meanwhile.
                self._zipped = await trio.to_thread.run_sync(gzip.compress, self._plain, 6)
            return self._zipped, True


@define(eq=False)
class Site:
    """The state that the endpoints of one port share."""

    task: AdminTask
    shared: dict[str, Shared] = field(factory=dict)
    """By path."""
    _refused_s: float = float("-inf")
    """When a wrong admin token was last logged."""

    @property
    def observer(self) -> Observer:
        """The node's view of its cluster."""
        return self.task.observer

    @property
    def coordinator(self) -> Coordinator:
        """The node's coordinator."""
        return self.observer.server.coordinator

    @property
    def settings(self) -> Admin:
        """`[admin]`."""
        return self.observer.server.settings.admin

    def note_wrong_admin_token(self, address: str) -> None:
        """Log a wrong admin token, at most once a minute."""
        if trio.current_time() >= self._refused_s + _QUIET_S:
            self._refused_s = trio.current_time()
            log.warning("admin.wrong_token", address=address)

    @property
    def takes_plain_text(self) -> bool:
        """Whether other machines may do without TLS."""
        return self.observer.server.settings.tls.ports is not None
