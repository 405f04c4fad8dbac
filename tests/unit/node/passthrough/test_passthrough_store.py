"""The store without timestamps runs a replicated write or deletes its keys, and only then confirms it."""

import pytest

from tests.unit.node.passthrough.tiny_server import Queue, TinyServer
from trio_dynomite.data.effect import FLUSH, PUT, RECORD, REQUEST
from trio_dynomite.errors import ProtocolError
from trio_dynomite.node.passthrough.store import SOURCE, PassthroughStore
from trio_dynomite.storage.servers.handshake import packed
from trio_dynomite.topology.partitioner import make


@pytest.fixture
def later() -> Queue:
    return Queue()


@pytest.fixture
def server(later: Queue) -> TinyServer:
    return TinyServer(later)


@pytest.fixture
def store(server: TinyServer) -> PassthroughStore:
    return server.open_store(make("slots", "{}"))


def test_replicated_writes_run_in_order_and_count_when_they_have_run(
    store: PassthroughStore, server: TinyServer, later: Queue
) -> None:
    requests = [packed("SET", "a", "1"), packed("INCR", "a"), packed("DEL", "b")]
    effects = [part for said in requests for part in (REQUEST, 0, b"a", 1, said, 0)]
    assert store.apply(7, effects) == []
    assert store.peer_gate.is_shut
    later.run()
    assert not store.peer_gate.is_shut
    assert server.held == {b"a": b"2"}
    assert [args[0] for args in server.heard] == [b"SET", b"INCR", b"DEL"]


def test_refused_write_drops_all_its_keys(store: PassthroughStore, server: TinyServer, later: Queue) -> None:
    server.held |= {b"a": b"old", b"b": b"old"}
    server.refuses = {b"a"}
    store.apply(7, [REQUEST, 0, b"a", 1, packed("MSET", "a", "1", "b", "2"), 0])
    later.run()
    assert server.held == {}
    assert store.dropped == 1
    assert not store.peer_gate.is_shut
    assert not server.why_closed


@pytest.mark.parametrize(
    "effect",
    [
        [REQUEST, 0, b"a", 1, packed("SET", "a", "new"), 0],
        [RECORD, 0, b"a", 0, [], 0],
        [FLUSH, 0, b"", 0, [0, 16383], 0],
        None,
    ],
    ids=["write", "hint", "flush of a peer", "own flush"],
)
def test_storage_server_that_cannot_delete_an_old_value_is_disconnected(
    store: PassthroughStore, server: TinyServer, later: Queue, effect: list[object] | None
) -> None:
    server.held[b"a"] = b"old"
    server.cannot_save = True
    if effect is None:
        store.flush(0, 16383, 1)
    else:
        store.apply(7, effect)
    later.run()
    assert "refuses to delete old values: MISCONF" in server.why_closed


def test_a_hint_deletes_its_key_and_a_flush_deletes_all(
    store: PassthroughStore, server: TinyServer, later: Queue
) -> None:
    server.held |= {b"a": b"old", b"b": b"kept"}
    store.apply(7, [RECORD, 0, b"a", 0, [], 0])
    later.run()
    assert server.held == {b"b": b"kept"}
    store.apply(7, [FLUSH, 0, b"", 0, [0, 16383], 0])
    later.run()
    assert server.held == {}


def test_effect_with_a_timestamp_is_a_protocol_error(store: PassthroughStore) -> None:
    with pytest.raises(ProtocolError, match="no meaning without timestamps"):
        store.apply(7, [PUT, 0, b"a", 1, b"1", 0])


EARLIER = b"#!lua name=trio_dynomite_plain_1"
"""The library of nodes that put no mark into their database."""


@pytest.mark.parametrize(
    ("is_marked", "library", "databases", "may_empty"),
    [
        (True, b"", 1, True),
        (False, b"", 1, False),
        (False, EARLIER, 1, True),
        (False, EARLIER, 2, False),  # which of them is the node's nobody knows
        (False, SOURCE, 1, False),
    ],
)
def test_start_empties_the_database_unless_keys_are_foreign(
    store: PassthroughStore,
    server: TinyServer,
    later: Queue,
    is_marked: bool,
    library: bytes,
    databases: int,
    may_empty: bool,
) -> None:
    begun: list[bool] = []
    server.held[b"a"] = b"1"
    server.is_marked, server.library, server.databases = is_marked, library, databases
    store.begin(lambda: begun.append(True))
    later.run()
    assert bool(begun) is server.is_marked is may_empty
    assert server.held == ({} if may_empty else {b"a": b"1"})
    assert ("would be emptied" in server.why_closed) is not may_empty


def test_the_ownership_mark_survives_a_flush_and_an_eviction(
    store: PassthroughStore, server: TinyServer, later: Queue
) -> None:
    store.flush(0, 16383, 1)
    later.run()
    assert server.is_marked

    server.is_marked = False
    store.recover(10.0)
    later.run()
    assert server.is_marked


def test_store_sends_hello_only_when_the_resp_version_changes(
    store: PassthroughStore, server: TinyServer, later: Queue
) -> None:
    for resp in (2, 3, 3, 2):
        store.speak(resp)
    later.run()
    assert server.heard == [[b"HELLO", b"3"], [b"HELLO", b"2"]]
