"""Wherever a crash cuts the requests, the server's notes are true of its records."""

import pytest

from tests.unit.storage.remote.server import KEY, SLOT, STAMP, TICK, at_server, connected, fetch, put
from tests.unit.storage.remote.test_refusals import full, recover
from trio_dynomite.data.stamp import horizon_at
from trio_dynomite.storage.contract import SLOTS

pytestmark = pytest.mark.slow

HORIZON = b"C" + SLOT.to_bytes(2)


def delayed():
    """A store whose changes wait for the reply to an earlier write."""
    store, server = connected()
    fetch(store, server, KEY, b"copied")
    put(store, b"1", STAMP)
    store.commit()
    put(store, b"2", STAMP + TICK)
    return store, server


def test_identity_is_stored_with_the_records_that_it_describes() -> None:
    store, server = delayed()
    put(store, b"v", STAMP, b"copied")
    store.metadata.keep_identity(b"complete")
    store.commit()

    while server.answer(1):
        assert (b"I" in server.held.notes) == (at_server(server, b"copied") is not None)
        store.commit()
    assert server.held.notes[b"I"] == b"complete"


def test_flush_timestamp_is_stored_before_the_keys_of_a_slot_are_deleted() -> None:
    store, server = delayed()
    store.flush(0, SLOTS - 1, STAMP + 2 * TICK)
    store.commit()
    server.answer()

    assert at_server(server) is None
    assert any(name.startswith(b"F") for name in server.held.notes)


@pytest.mark.sampled
@pytest.mark.parametrize("count", [1, 3, 7])
def test_gc_horizon_is_stored_with_the_last_writes_of_its_commit(count: int) -> None:
    store, server = connected()
    keys = [b"{key}%d" % number for number in range(count)]
    fetch(store, server, *keys)
    store.set_horizon(SLOT, horizon_at(1))
    for key in keys:
        put(store, b"v", STAMP, key)
    store.commit()

    while server.answer(1):
        assert (HORIZON in server.held.notes) == (len(server.held.held) == count)
    assert HORIZON in server.held.notes


def test_metadata_that_a_full_server_refused_is_stored_later() -> None:
    store, server = full()
    put(store, b"2", STAMP + TICK)
    store.metadata.keep_identity(b"complete")
    store.set_horizon(SLOT, horizon_at(1))
    store.commit()
    server.answer()
    server.held.space.free()

    recover(store, server, 10.0)
    assert server.held.notes[b"I"] == b"complete"
    assert HORIZON not in server.held.notes
    store.commit()
    server.answer()
    assert HORIZON in server.held.notes
