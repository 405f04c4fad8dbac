"""The interface between the native core and the server.

The core runs the requests of clients who are free for it. Here it learns, after each turn of Python's,
whether it may, and where keys belong; and from here come the numbers of what it has run.
"""

from __future__ import annotations

from functools import partial
from math import inf
from typing import TYPE_CHECKING

from attrs import define, field

from trio_dynomite.coordinator.engine import Engine
from trio_dynomite.coordinator.forwarding import bundles
from trio_dynomite.native import why_missing
from trio_dynomite.protocol.requests import Limits, RequestReader
from trio_dynomite.server.statistics.tallies import FAILURES
from trio_dynomite.storage.memory import NativeStore

if TYPE_CHECKING:
    from collections.abc import Callable

    from trio_dynomite.coordinator.routing.table import RouteTable
    from trio_dynomite.data.effect import Flat
    from trio_dynomite.hub.channel import Channel
    from trio_dynomite.native.turn import Core
    from trio_dynomite.server.server import Server
    from trio_dynomite.server.session import Session
    from trio_dynomite.topology.view import View


@define(eq=False)
class NativeServer:
    """The core of one node."""

    core: Core
    server: Server
    _view: View | None = field(default=None, init=False)
    """The ring whose routes the core knows."""

    def serve(self, session: Session, channel: Channel) -> None:
        """From now on the core has a part in serving this client."""
        from trio_dynomite.native.clients import Client  # compiled, or not

        session.client = channel.client = client = Client(channel.fd, session)
        if (pipe := channel.tls) is not None:
            from trio_dynomite.native.tls import Tls  # compiled, or not

            client.tls = Tls(pipe.tls, pipe.incoming, pipe.outgoing)
        self.core.add(client)

    def collect(self, read: Callable[[int], None]) -> None:
        """A turn ends: what the core has for others goes with it. `read` goes on with a client's socket."""
        engine = self.server.engine
        engine.sender.dirty += self.core.take_dirty()
        bundles.send(engine.forwarder, self.core)
        for fd in self.core.take_resumed():
            engine.turn.soon(partial(read, fd))

    def ended(self) -> None:
        """Update the core after a turn in Python."""
        server, engine = self.server, self.server.engine
        keyspace, store = engine.keyspace, engine.keyspace.store
        if engine.table.view is not self._view:
            self._learn_routes(engine.table)
        listens = store.written is not None or store.on_new is not None or keyspace.wants_events
        counts = store.usage is not None or keyspace.accesses is not None or engine.eviction.is_limited
        self.core.is_on = not (server.modes or listens or counts)

    def _learn_routes(self, table: RouteTable) -> None:
        from trio_dynomite.native.clients import Route  # compiled, or not
        from trio_dynomite.native.effects import Effects  # compiled, or not

        self._view = table.view
        natives = []
        for route in table.routes:
            if route.native is None:
                route.native = Route(route)
                route.new_effects = Effects
                route.batch.effects = _copied(Effects(), route.batch.effects)
                route.note()
            natives.append(route.native)
        places = {id(route): at for at, route in enumerate(table.routes)}
        numbers = [places[id(table.of_position(slot))] for slot in range(table.view.partitioner.slot_count)]
        self.core.set_routes(natives, numbers)

    def catch_up(self) -> None:
        """Count what the core has run since the last time."""
        sessions, commands, slow, *waits = self.core.report()
        tallies, now_s = self.server.tallies, self.server.engine.turn.mono_s
        hits, misses, received, sent, *errors = self.core.take_counts()
        keyspace, traffic = self.server.engine.keyspace, self.server.traffic
        keyspace.hits, keyspace.misses = keyspace.hits + hits, keyspace.misses + misses
        traffic.received, traffic.sent = traffic.received + received, traffic.sent + sent
        for counts, total_s in waits:
            self.server.durations.learn(counts, total_s)
        for session, count, name in sessions:
            session.commands += count
            session.last_command, session.last_active_s = name, now_s
            self.server.commands += count
        for reply, times in errors:
            if reply.startswith(FAILURES):
                tallies.gave_failure(reply, times)
        for name, (calls, usec, spans) in commands.items():
            tallies.of(name).add(calls, usec, spans)
        for session, data, seconds in slow:
            args = RequestReader(Limits()).feed(data)[0]
            tallies.on_slow(session, args[0].decode().lower(), args, seconds)
        self.core.slow_ns = 0 if tallies.slow_s == inf else int(tallies.slow_s * 1e9)


def _copied(to: Flat, effects: Flat) -> Flat:
    to.extend(effects)
    return to


def native_server(server: Server, begin: Callable[[], None]) -> NativeServer | None:
    """The core for a server, where it can be of use."""
    engine = server.engine
    store, partitioner = engine.keyspace.store, engine.table.view.partitioner
    is_usual = (
        type(engine) is Engine
        and engine.read_repair is None
        and partitioner.ring_size == partitioner.slot_count
    )
    if why_missing() or not isinstance(store, NativeStore) or not is_usual:
        return None
    from trio_dynomite.native.turn import Core  # compiled, or not

    store.strings.count_as(engine.keyspace.origin)
    core = Core(store.strings, engine.keyspace.clock, begin)
    engine.serving.run_group = core.run_group
    return NativeServer(core, server)


def core_of(server: Server) -> str:
    """Describe which core runs simple commands, and why, if it is not the native one."""
    if server.native is not None:
        return "native"
    why = why_missing() or "the native core needs storage in memory, slots, and no repair.read_chance"
    return f"Python: {why}"
