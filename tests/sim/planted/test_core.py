"""Storms find faults between the native core and Python. Each test plants one."""

from collections.abc import Callable
from typing import Any

import pytest

from tests.sim.planted.planting import Plant, find
from trio_dynomite.coordinator.coordinator import Coordinator
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.data.stamp import horizon_at
from trio_dynomite.node import raw
from trio_dynomite.server.native import NativeServer, native_server
from trio_dynomite.server.requests import Limits, RequestReader


def around_serve(patch: pytest.MonkeyPatch, faulty: Callable[..., bool]) -> None:
    """Call `faulty` with the coordinator, a client's bytes and the honest call, whenever the core serves."""

    class FaultyCore:
        def __init__(self, native: NativeServer) -> None:
            vars(self).update(core=native.core, coordinator=native.server.coordinator)

        def __getattr__(self, name: str) -> Any:
            return getattr(self.core, name)

        def __setattr__(self, name: str, value: Any) -> None:
            setattr(self.core, name, value)

        def serve(self, client: Any, data: bytes, *time: Any) -> bool:
            return faulty(self.coordinator, data, lambda: self.core.serve(client, data, *time))

    def make(server: Any) -> NativeServer | None:
        native = native_server(server)
        if native is not None:
            native.core = FaultyCore(native)
        return native

    patch.setattr(raw, "native_server", make)


def overtake_the_core(patch: pytest.MonkeyPatch) -> None:
    """Python answers a client whose earlier requests still wait in the core."""
    honest = NativeServer.received

    def received(self: NativeServer, connection: Any, client: Any, data: bytes) -> None:
        if client.has_work():
            connection.session.parse(data)
        else:
            honest(self, connection, client, data)

    patch.setattr(NativeServer, "received", received)


def delete_a_key_before_the_command_is_repeated(patch: pytest.MonkeyPatch) -> None:
    """The first key of a DEL is gone already when the command runs for all."""

    def faulty(coordinator: Coordinator, data: bytes, serve: Callable[[], bool]) -> bool:
        name, key, *_ = RequestReader(Limits()).feed(data)[0]
        if name == b"DEL" and (replica_set := coordinator.table.locate(key)).is_ready:
            coordinator.keyspace.effects = replica_set.batch.effects
            coordinator.keyspace.delete(key)
            coordinator.sender.dirty.append(replica_set)
        return serve()

    around_serve(patch, faulty)


def append_without_a_limit(patch: pytest.MonkeyPatch) -> None:
    """The core does not know `limits.bulk`."""

    def faulty(coordinator: Coordinator, data: bytes, serve: Callable[[], bool]) -> bool:
        limit, coordinator.keyspace.string_max = coordinator.keyspace.string_max, 1 << 26
        is_served = serve()
        coordinator.keyspace.string_max = limit
        return is_served

    around_serve(patch, faulty)


def add_a_pause_twice(patch: pytest.MonkeyPatch) -> None:
    """The core moves the clock to the present, and Python then adds the time that has passed."""
    honest = Coordinator.set_time

    def set_time(self: Coordinator, now_ms: int, mono_s: float) -> None:
        self.keyspace.clock.observe(horizon_at(now_ms + 1))
        honest(self, now_ms, mono_s)

    patch.setattr(Coordinator, "set_time", set_time)


def miss_the_batch(patch: pytest.MonkeyPatch) -> None:
    """If a batch leaves before the end of the turn, the core's writes do not wait for it, but forever."""
    honest = Sender.send_all

    def send_all(self: Sender) -> None:
        for replica_set in self.dirty:
            waiting = replica_set.batch.waiting
            waiting[:] = [entry for entry in waiting if type(entry[1]).__name__ != "Bundle"]
        honest(self)

    patch.setattr(Sender, "send_all", send_all)


@pytest.mark.parametrize(
    ("plant", "known"),
    [
        (overtake_the_core, 1),
        (delete_a_key_before_the_command_is_repeated, 2),
        (append_without_a_limit, 2),
        (add_a_pause_twice, 0),
        (miss_the_batch, 2),
    ],
)
def test_fault_of_the_core_is_found(plant: Plant, known: int) -> None:
    find(plant, "pipelined", known)
