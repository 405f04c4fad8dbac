"""Drive a node's beacon (`membership/beacon.py`) from a thread, which sends on the socket of gossip. Its loop
is in `native/beacon.pyx`.

The thread cannot use the node, so ticks load it with all that it may send during one turn. With a secret,
each of these datagrams is sealed with its own number, so that none can be forged or replayed.
"""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from math import inf
from typing import TYPE_CHECKING

from attrs import define

from trio_dynomite.native.beacon import Speaker

if TYPE_CHECKING:
    from trio_dynomite.cluster.liveness.busy import BusyNodes
    from trio_dynomite.membership.gossip import Gossip
    from trio_dynomite.network.sealing import Seal

_LOOK_S = 1.0
"""How often the members are checked for news."""


@define(eq=False)
class Loader:
    """The node's part."""

    speaker: Speaker
    gossip: Gossip
    seal: Seal | None
    address_of: Callable[[str], str | None]
    """Returns the numeric address of a host, if that is known."""
    _loaded: object = None
    _said_s: float = -inf
    _look_s: float = -inf

    def tick(self) -> None:
        """Load the speaker again if it has spoken, or if the members have changed."""
        beacon = self.speaker.beacon
        if beacon.said_s == self._said_s and beacon.ticked_s < self._look_s:
            return
        self._said_s, self._look_s = beacon.said_s, beacon.ticked_s + _LOOK_S
        data, members = self.gossip.busy_datagram()
        addresses = [(address, port) for host, port in members if (address := self.address_of(host))]
        if self._loaded != (loaded := (data, addresses, self._said_s)):
            self._loaded, times = loaded, range(beacon.most if addresses else 0)
            self.speaker.load([self.seal.close(data) if self.seal else [data] for _ in times], addresses)


@contextmanager
def beacon_on(
    sock: socket.socket,
    busy: BusyNodes,
    gossip: Gossip,
    seal: Seal | None,
    address_of: Callable[[str], str | None],
) -> Iterator[None]:
    """Let the beacon of `busy` speak on a socket."""
    speaker = Speaker(busy.beacon, sock)
    # Datagrams that wait here would be too old by the numbers of those that gossip sends meanwhile.
    loader = Loader(speaker, gossip, seal and seal.with_own_numbers(), address_of)
    before, busy.beacon, busy.on_tick = busy.on_tick, speaker.beacon, loader.tick
    stop, stopper = socket.socketpair()
    thread = threading.Thread(target=speaker.run, args=(stop.fileno(),), name="beacon", daemon=True)
    with stop, stopper:
        thread.start()
        try:
            yield
        finally:
            busy.on_tick = before
            stopper.send(b"\0")
            thread.join()
