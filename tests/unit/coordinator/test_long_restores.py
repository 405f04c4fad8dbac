"""The value of a long RESTORE is built while other clients are served, and appears whole."""

from typing import Any

import pytest
from attrs import evolve

from tests.keyspace import memory_keyspace
from tests.unit.simulated.large_values import FEW, in_order, sent, value
from trio_dynomite.cluster.links import long_frames
from trio_dynomite.commands.dump.dump import decode, encode, payload_of, put_loaded
from trio_dynomite.commands.dump.rdb import length_bytes, string_bytes
from trio_dynomite.commands.dump.streams import STREAM, stream_bytes
from trio_dynomite.commands.dump.values import LIST, SET
from trio_dynomite.config.settings import Repair, Timeouts
from trio_dynomite.coordinator import long_restores
from trio_dynomite.data.cells import Cells
from trio_dynomite.data.entry_id import encode as encode_id
from trio_dynomite.data.record import COUNTS, digest
from trio_dynomite.data.stream import StreamBody
from trio_dynomite.data.stream_groups import Group
from trio_dynomite.storage.drafts import Steps, decode_in_steps
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")
LONG_LIST = encode(LIST, length_bytes(len(FEW)) + b"".join(map(string_bytes, FEW)))


def started(*, uses_core: bool = True) -> Simulation:
    settings = evolve(layout([1, 1, 1], repair=Repair(interval=0)), timeouts=Timeouts(request=0.2))
    simulation = Simulation(settings, seed=1)
    for node in simulation.nodes.values():
        node.uses_core = node.uses_core and uses_core
    simulation.start()
    return simulation


@pytest.fixture
def obstacle(monkeypatch: pytest.MonkeyPatch) -> list[bool]:
    """While it has an element, no value gets further."""
    blocks: list[bool] = []

    def slowly(*args: Any) -> Steps:
        while blocks:
            yield
        return (yield from decode_in_steps(*args))

    monkeypatch.setattr(long_restores, "decode_in_steps", slowly)
    return blocks


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("uses_core", [True, False])
def test_long_restore_replaces_any_type_and_is_equal_on_all_replicas(uses_core: bool) -> None:
    simulation = started(uses_core=uses_core)
    for kind in ("hash", "set", "zset", "list", "stream", "expiring", "hash"):
        source = memory_keyspace()
        put_loaded(source, b"k", value(kind), 0)
        payload = payload_of(source, b"k") or b""

        restoring = [b"RESTORE", b"k", b"50000", payload, b"REPLACE"]
        assert sent(simulation, "d1r1n1", restoring, [b"PERSIST", b"k"]) == [b"OK", 1]

        digests = set()
        for node in simulation.nodes.values():
            store = node.coordinator.store
            assert in_order(decode(payload_of(node.coordinator.keyspace, b"k") or b"")) == in_order(
                value(kind)
            )
            record = store.get(slot := store.slot_of(b"k"), b"k")
            digests.add((digest(record) % (1 << 192), *store.slot_digests([slot])))
            if isinstance(body := record[COUNTS], Cells):
                assert not body.parts or (sum(body.parts) - body.sum) % (1 << 192) == 0
                assert body.verify()
        assert len(digests) == 1


def test_pending_entries_are_built_in_steps_on_every_node(monkeypatch: pytest.MonkeyPatch) -> None:
    body, ids = StreamBody(), list(map(encode_id, range(1, 3501)))
    body.set_id(ids[-1], len(ids), encode_id(0))
    for group, consumer, part in ((b"g", b"a", ids[::2]), (b"g", b"b", ids[1::2]), (b"h", b"a", ids[:1])):
        body.set_group(group, ids[-1], None)
        body.read(group, consumer, part, 5, None)
    payload = encode(STREAM, stream_bytes(body))
    monkeypatch.setattr(long_frames, "LONG", 1000)
    monkeypatch.setattr("trio_dynomite.protocol.frames.LONG_BYTES", 1000)
    simulation, assign, assigned = started(), Group.assign, [0]

    def counted(steps: Any) -> Any:
        while True:
            assigned.append(0)
            try:
                yield next(steps)
            except StopIteration as end:
                return end.value

    fields = long_frames._Reader.fields
    monkeypatch.setattr(long_frames._Reader, "fields", lambda reader: counted(fields(reader)))
    monkeypatch.setattr(long_restores, "decode_in_steps", lambda *args: counted(decode_in_steps(*args)))
    monkeypatch.setattr(Group, "assign", lambda *args: (assigned.append(assigned.pop() + 1), assign(*args)))

    assert sent(simulation, "d1r1n1", [b"RESTORE", b"k", b"0", payload]) == [b"OK"]

    assert max(assigned) < 600
    assert {payload_of(node.coordinator.keyspace, b"k") for node in simulation.nodes.values()} == {payload}


@pytest.mark.sampled
@pytest.mark.slow
@pytest.mark.parametrize("name", ["d1r1n1", "d1r2n1", "d1r3n1"])
def test_restore_keeps_its_place_and_outlasts_the_request_timeout(name: str, obstacle: list[bool]) -> None:
    simulation = started()
    obstacle.append(True)
    restoring = [b"RESTORE", b"k", b"0", LONG_LIST, b"REPLACE"]

    replies = sent(simulation, name, [b"RPUSH", b"k", b"a"], restoring, [b"RPUSH", b"k", b"b"])
    assert sent(simulation, name, [b"RPUSH", b"k", b"c"]) == [2]
    simulation.run_for(0.3)
    assert replies == [1]
    obstacle.clear()
    simulation.run_for(0.1)

    assert replies == [1, b"OK", len(FEW) + 1]
    assert [node.coordinator.load.in_flight for node in simulation.nodes.values()] == [0] * 3


def test_long_restore_gets_busykey_if_the_key_was_created_meanwhile(obstacle: list[bool]) -> None:
    simulation = started()
    obstacle.append(True)

    replies = sent(simulation, "d1r1n1", [b"RESTORE", b"k", b"0", LONG_LIST], [b"GET", b"k"])
    sent(simulation, "d1r1n1", [b"SET", b"k", b"v"])
    obstacle.clear()
    simulation.run_for(0.1)

    assert "BUSYKEY" in str(replies[0])
    assert replies[1] == b"v"


def test_restore_does_not_run_after_its_deadline(
    obstacle: list[bool], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(long_restores, "_BYTES_A_SECOND", 10_000_000)
    simulation = started()
    obstacle.append(True)

    replies = sent(simulation, "d1r1n1", [b"RESTORE", b"k", b"0", LONG_LIST])
    simulation.run_for(0.5)
    obstacle.clear()

    assert "in time" in str(replies[0])
    assert sent(simulation, "d1r1n1", [b"EXISTS", b"k"]) == [0]


def test_long_restore_of_a_damaged_payload_changes_nothing() -> None:
    simulation = started()
    sent(simulation, "d1r1n1", [b"SET", b"k", b"v"])
    body = b"".join(map(string_bytes, FEW))
    for payload, why in (
        (encode(SET, length_bytes(len(FEW) + 1) + body + string_bytes(FEW[0])), "Bad data"),
        (encode(LIST, length_bytes(len(FEW) - 1) + body), "Bad data"),
        (encode(LIST, length_bytes(len(FEW) + 1) + body), "Bad data"),
        (LONG_LIST + b"x", "checksum"),
    ):
        replies = sent(simulation, "d1r1n1", [b"RESTORE", b"k", b"0", payload, b"REPLACE"], [b"GET", b"k"])

        assert why in str(replies[0])
        assert replies[1] == b"v"
