"""Connect gossip to a way of sending datagrams, which a socket or the simulator provides."""

from collections.abc import Callable, Iterable
from math import inf

from attrs import define

from trio_dynomite.membership.events import Event
from trio_dynomite.membership.gossip import Gossip


@define(eq=False)
class Endpoint:
    """The gossip of one node. Its methods are called inside turns."""

    gossip: Gossip
    clock: Callable[[], float]
    """Returns the monotonic time."""
    on_events: Callable[[list[Event]], None]
    send: Callable[[str, int, bytes], None] | None = None
    """Sends a datagram to a host and port, or drops it. While it is None, the node does not gossip."""

    @property
    def due_s(self) -> float:
        """The time at which the next tick has work. A time in the past means as soon as possible."""
        return inf if self.send is None else self.gossip.due_s

    def tick(self) -> None:
        """Do the work that is due."""
        if self.send is not None:
            self.gossip.tick(self.clock())
            self._flush()

    def receive(self, data: bytes, source: tuple[str, int]) -> None:
        """Handle a datagram."""
        self.gossip.receive(data, source, self.clock())
        self._flush()

    def leave(self) -> None:
        """Announce that this node stops."""
        self.gossip.leave(self.clock())
        self._flush()

    def say_busy(self, names: Iterable[str]) -> None:
        """Tell these members that this node is alive. It interrupts a script, so it handles no events."""
        self.gossip.say_busy(names)
        self._send_all()

    def _send_all(self) -> None:
        for (host, port), data in self.gossip.take_datagrams():
            if self.send is not None:
                self.send(host, port, data)

    def _flush(self) -> None:
        self._send_all()
        if events := self.gossip.take_events():
            self.on_events(events)
