"""The client without I/O: a router, and the parts that keep it up to date.

Drivers report events with the time (`opened`, `lost`, `tick`, and bytes to a `Link`), and implement `Driver`.
They and the callers do so through `change`.
The clients for Trio, asyncio and threads use the same core, and so does the simulated cluster.
"""

from collections.abc import Callable
from typing import Any

from trio_dynomite.client.connections import Connections
from trio_dynomite.client.discovery import Discovery
from trio_dynomite.client.hedging import Hedging
from trio_dynomite.client.link import Driver
from trio_dynomite.client.maintenance import Maintenance
from trio_dynomite.client.options import Options
from trio_dynomite.client.router import Router


class Core(Router):
    """The state of a client, and its decisions."""

    def __init__(self, options: Options, driver: Driver) -> None:
        super().__init__(options, driver)
        self.is_torn = False
        """A change has begun and not ended."""
        self.discovery = Discovery(self)
        self.connections = Connections(self, self.discovery)
        self.hedging = Hedging(self)
        self.maintenance = Maintenance(self, self.connections, self.hedging)
        self.opened = self.connections.opened
        self.lost = self.connections.lost
        self.tick = self.maintenance.tick

    def change[T](self, act: Callable[..., T], *arguments: Any) -> T:
        """Call `act`, which changes the core or its connections.

        An exception from a signal handler can end `act` at any point. Requests and replies may then no longer
        match, so the next change begins with new connections."""
        if self.is_torn:
            self.connections.cut_all()
        self.is_torn = True
        result = act(*arguments)
        self.is_torn = False
        return result
