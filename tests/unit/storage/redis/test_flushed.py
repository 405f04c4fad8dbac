"""Another program flushes the server of a running node."""

import pytest

from tests.unit.storage.redis.node import RemoteNode
from tests.unit.storage.redis.sync_connection import SyncConnection
from trio_dynomite.storage.redis.room import Room
from trio_dynomite.storage.remote.listed import ListedStore

pytestmark = pytest.mark.usefixtures("few_slots")


def begun(wire: SyncConnection, *, may_lack_writes: bool = False) -> ListedStore:
    store = RemoteNode(wire).store
    assert isinstance(store, ListedStore)
    store.room, store.may_lack_writes = Room(), may_lack_writes
    store.begin(lambda: None)
    wire.pump()
    return store


@pytest.mark.parametrize("is_restarted", [False, True])
@pytest.mark.parametrize("is_idle", [False, True])
def test_the_session_ends_before_a_key_reads_as_absent(
    wire: SyncConnection, is_restarted: bool, is_idle: bool
) -> None:
    store, served = begun(wire), list[bytes]()
    store.keep_identity(b"cluster")
    store.commit()
    store.fetch([b"before"], lambda: served.append(b"before"))
    wire.pump()
    if is_restarted:
        store = begun(wire)

    wire.ask("FLUSHDB")
    if is_idle:
        store.recover(1.0)
    else:
        store.fetch([b"after"], lambda: served.append(b"after"))

    with pytest.raises(AssertionError, match="has flushed"):
        wire.pump()
    wire.ask_anew("PING")
    assert served == [b"before"]


def test_cutoffs_from_after_the_flush_are_ignored(wire: SyncConnection) -> None:
    store = begun(wire)
    store.set_cutoff(0, 1 << 60)
    store.commit()
    wire.pump()

    assert begun(wire).cutoffs[0], "older versions store no identity"
    assert not begun(wire, may_lack_writes=True).cutoffs[0]
