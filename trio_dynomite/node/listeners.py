"""The listeners of a node, one for each port, and how their connections are served."""

from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import TYPE_CHECKING

import trio
from attrs import define, field

from trio_dynomite.config.addresses import host_of, is_loopback
from trio_dynomite.config.security import TLS_ONLY, Use
from trio_dynomite.errors import DynomiteError
from trio_dynomite.logs import get_logger
from trio_dynomite.network.hub.handshakes import Handshakes
from trio_dynomite.network.hub.unread import Unread
from trio_dynomite.node.memory_limits import unread_max
from trio_dynomite.node.sockets import open_client
from trio_dynomite.protocol.replies import error
from trio_dynomite.server.leaving import follow_majority
from trio_dynomite.server.listener import Listener, endpoint

if TYPE_CHECKING:
    from trio_dynomite.network.certificates import Certificates
    from trio_dynomite.network.entrance import Entrance
    from trio_dynomite.network.hub.channel import Channel
    from trio_dynomite.network.hub.hub import Hub
    from trio_dynomite.network.hub.tls import TlsPipe
    from trio_dynomite.server.memcached.service import Memcached
    from trio_dynomite.server.sentinel.port import SentinelPort
    from trio_dynomite.server.server import Server

Accept = Callable[["Channel | TlsPipe", "Channel", str], None]
"""Called with a connection, the channel below it, and the client's address."""
Serve = Callable[["Channel", str], None]
_PLAIN_REDIS = error(f"ERR {TLS_ONLY}")
_TOO_MANY = error("ERR max number of clients reached")
_PLAIN_MEMCACHED = f"SERVER_ERROR {TLS_ONLY}\r\n".encode()

log = get_logger()


@define(eq=False)
class Listeners:
    """The listeners of one node."""

    server: Server
    sentinel_port: SentinelPort
    hub: Hub
    certificates: Certificates | None
    handshakes: Handshakes
    memcached: Memcached | None = None
    """Serves memcached clients, if there is a port for them."""
    peers: Listener = field(init=False)
    clients: list[Listener] = field(factory=list)
    shards: list[Listener] = field(factory=list)
    """For Redis Cluster clients. If the ports are taken, the node starts without these."""
    unread: Unread = field(init=False)

    def __attrs_post_init__(self) -> None:
        each_max = self.server.settings.limits.client_output
        all_max = partial(unread_max, self.server.coordinator.keyspace, each_max)
        self.unread = Unread(each_max, all_max, self._limit_output, self._count_cut_off)

    def _limit_output(self, most: int) -> None:
        self.server.connections.output_max = most

    def _count_cut_off(self) -> None:
        self.server.statistics.cut_off += 1

    def make(self, entrance: Entrance) -> None:
        """Make the listeners, without opening them."""
        server = self.server
        settings, node, store = server.settings, server.coordinator.node, server.coordinator.store
        own, limits = settings.node(node.name), settings.limits

        def add(
            listeners: list[Listener], setting: str, ports: tuple[int, int], accept: Accept, refusal: bytes
        ) -> None:
            """Add a listener for each of `ports`; the second one always uses TLS."""
            with_tls: Serve = partial(self._agree, accept, refusal)
            ways: dict[Use, Serve] = {
                Use.NEVER: _plainly(accept),
                Use.BEYOND_LOOPBACK: partial(self._by_origin, _plainly(accept), with_tls),
                Use.ALWAYS: with_tls,
            }
            for port, serve in zip(ports, (ways[settings.tls_at(own, setting)], with_tls), strict=True):
                if port:
                    listeners.append(self._listener(port, serve))

        self.peers = self._listener(own.peer_port, entrance.accept)
        self.peers.output_max, self.peers.gate = 2 * limits.peer_output, store.peer_gate
        self.peers.traffic, self.peers.spool_max = server.statistics.peer_traffic, 0
        self.peers.unread = None
        ports = own.client_port, own.client_tls_port
        add(self.clients, "client_port", ports, self._accept_client, _PLAIN_REDIS)
        ports = node.shard_port, node.shard_tls_port if own.client_tls_port else 0
        add(self.shards, "client_port", ports, partial(self._accept_client, of_shard=True), _PLAIN_REDIS)
        server.coordinator.own.has_shard_port = bool(self.shards)
        add(self.clients, "sentinel_port", (own.sentinel_port, 0), self._accept_sentinel, _PLAIN_REDIS)
        if own.memcached_port or own.memcached_tls_port:
            from trio_dynomite.server.memcached.service import Memcached

            self.memcached = Memcached(server, limits.item_size)
            ports = own.memcached_port, own.memcached_tls_port
            add(self.clients, "memcached_port", ports, self._accept_memcached, _PLAIN_MEMCACHED)

    def make_for_proxy(self, path: str) -> None:
        """The same for a proxy, which has a port for clients, a Unix socket at `path`, or both."""
        serve = _plainly(self._accept_client)
        if port := self.server.coordinator.node.client_port:
            self.clients.append(self._listener(port, serve))
        if path:
            self.clients.append(self._listener(0, serve, path))

    def _listener(self, port: int, serve: Serve, path: str = "") -> Listener:
        server, limits = self.server, self.server.settings.limits
        host, gate = server.settings.node(server.coordinator.node.name).host, server.coordinator.store.gate
        listener = Listener(
            self.hub,
            host,
            port,
            serve,
            limits.client_output,
            gate,
            path=path,
            unread=self.unread,
            keepalive_s=lambda: server.keepalive_s,
            on_no_room=self._count_no_room,
        )
        listener.traffic, listener.spool_max = server.statistics.traffic, limits.client_input
        return listener

    async def serve_peers(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Accept peers until cancelled. Raises DynomiteError if the port is taken."""
        with closing(self.peers):
            self.peers.open()
            task_status.started()
            await trio.sleep_forever()

    async def serve_clients(self, *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
        """Accept clients until cancelled; connected ones stay. Raises DynomiteError if a port is taken."""
        try:
            for listener in self.clients:
                listener.open()
            for listener in self.shards:
                try:
                    listener.open()
                except DynomiteError as failure:
                    why = str(failure)
                    self.server.coordinator.own.has_shard_port = False
                    self.server.troubles.reasons["shard_port_closed"] = partial(str, why)
                    log.warning("cluster clients are served at client_port: set shard_port", reason=why)
            task_status.started()
            await trio.sleep_forever()
        finally:
            for listener in [*self.clients, *self.shards]:
                listener.close()

    def _count_no_room(self) -> None:
        self.server.statistics.failed_accepts += 1

    def _by_origin(self, plainly: Serve, with_tls: Serve, channel: Channel, address: str) -> None:
        """Demand TLS from other machines. A client on this one has the choice."""
        if is_loopback(host_of(address)):
            self.handshakes.sniff(channel, lambda is_tls: (with_tls if is_tls else plainly)(channel, address))
        else:
            with_tls(channel, address)

    def _agree(self, accept: Accept, refusal: bytes, channel: Channel, address: str) -> None:
        """Start the TLS handshake with a client. It is served afterwards."""
        assert self.certificates is not None
        context, caller = self.certificates.now.clients, host_of(address)
        self.handshakes.begin(
            channel,
            caller,
            context,
            lambda pipe: accept(pipe, channel, address),
            partial(self.server.tls_failed, caller),
            refusal=refusal,
        )

    def _accept_client(
        self, pipe: Channel | TlsPipe, channel: Channel, address: str, *, of_shard: bool = False
    ) -> None:
        server = self.server
        server.shares.look()  # so that no earlier share counts for this connection
        connection = server.open_session(pipe, address, endpoint(channel.sock.getsockname()))
        connection.state.is_at_shard_port, connection.state.is_secure = of_shard, pipe is not channel
        follow_majority(server, connection)
        open_client(self.hub, connection, pipe, channel)
        server.refuse_if_too_many(pipe, _TOO_MANY)

    def _accept_sentinel(self, pipe: Channel | TlsPipe, channel: Channel, address: str) -> None:
        pipe.open(self.sentinel_port.open_session(pipe, is_secure=pipe is not channel))
        self.server.refuse_if_too_many(pipe, _TOO_MANY)

    def _accept_memcached(self, pipe: Channel | TlsPipe, channel: Channel, address: str) -> None:
        assert self.memcached is not None
        connection = self.memcached.open_session(pipe, address, endpoint(channel.sock.getsockname()))
        open_client(self.hub, connection, pipe, channel)
        self.memcached.refuse_if_too_many(connection)


def _plainly(accept: Accept) -> Serve:
    return lambda channel, address: accept(channel, channel, address)
