"""Drive a node with a hub: this machine's sockets and clocks."""

import socket
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, cast

from trio_dynomite.coordinator.coordinator import LAPSE_S
from trio_dynomite.native.poll import Loop, learn_channels
from trio_dynomite.native.steps import filled, reached
from trio_dynomite.native.tls import Tls
from trio_dynomite.network.hub.channel import READING, Channel
from trio_dynomite.network.hub.clock import both_clocks
from trio_dynomite.network.hub.hub import Hub
from trio_dynomite.network.hub.tls import TlsPipe

if TYPE_CHECKING:
    from trio_dynomite.node.raw import RawNode
    from trio_dynomite.server.connection.connection import Connection


def make_hub(
    raw: RawNode,
    on_error: Callable[[Exception], None],
    read_clocks: Callable[[], tuple[int, float]] = both_clocks,
) -> Hub:
    """Make the hub that runs a node's turns, with the loop around its native core if it has one."""
    coordinator, native = raw.coordinator, raw.native
    hub = Hub(lambda: raw.begin(*read_clocks()), raw.end, raw.has_more, on_error)
    hub.on_wait, durations = raw.ticker.look, raw.server.statistics.durations
    is_of_note = filled(durations, "answered late") + reached(hub, "took_s", durations, "longest_s")
    hub.follow_turns((lambda: durations.ended(hub.took_s), is_of_note), (raw.flushed, []))

    def set_time() -> None:
        coordinator.set_time(*read_clocks())

    def look_at_clock() -> None:
        if read_clocks()[1] - coordinator.turn.mono_s > LAPSE_S:
            set_time()

    coordinator.look_at_clock, hub.between = look_at_clock, coordinator.keep_time
    raw.server.connections.on_error = on_error
    if native is not None:
        learn_channels(Channel, READING)
        hub.quick = Loop(native.core, hub, coordinator.keep_pace, set_time, raw.is_unfinished, native.fail)
    return hub


def open_client(hub: Hub, connection: Connection, pipe: Channel | TlsPipe, channel: Channel) -> None:
    """Start to read a client's requests. `pipe` is `channel`, or the TLS layer on top of it."""
    client = channel.client = connection.client
    channel.answers_first = connection.answers_first
    connection.input = channel
    connection.stretch = pipe.stretch
    if pipe is channel:  # a record of TLS may have no request in it
        connection.has_unread = partial(_has_unread, channel.sock)
    if client is not None:
        tls = None
        if isinstance(pipe, TlsPipe):
            tls = Tls(pipe.tls, pipe.incoming, pipe.outgoing)
            client.resume = _followed_by(client.resume, pipe.read_on)
        cast("Loop", hub.quick).add(channel.fd, client, tls, channel.write, channel.spool)
    pipe.open(connection)


def _has_unread(sock: socket.socket) -> bool:
    try:
        return bool(sock.recv(1, socket.MSG_PEEK))
    except OSError:  # nothing is there; if the connection has ended, the next read notices that
        return False


def _followed_by(first: Callable[[], None], second: Callable[[], None]) -> Callable[[], None]:
    def both() -> None:
        first()
        second()

    return both
