"""At the limit of pending connections, the address that has the most loses one."""

from attrs import frozen

from trio_dynomite.cluster.links.pending import PendingConnections


@frozen
class Connection:
    caller: str
    number: int = 0


def test_address_with_the_most_pending_connections_loses_one() -> None:
    pending = PendingConnections[Connection]()
    first = Connection("10.0.0.1")
    many = [Connection("10.0.0.2", at) for at in range(5)]
    for at, one in enumerate([first, *many]):
        pending.add(one, float(at))
    assert pending.one_to_drop() == many[0]
    pending.discard(many[0])
    pending.discard(many[0])
    assert pending.one_to_drop() == many[1]
    assert pending.one_to_drop(lambda one: one is first) == first
    assert pending.one_to_drop(lambda one: False) is None
    assert len(pending) == 5


def test_the_oldest_connection_is_dropped_if_all_addresses_have_as_many() -> None:
    pending = PendingConnections[Connection]()
    for at in range(5):
        pending.add(Connection(f"10.0.0.{at}"), float(at))
    assert pending.one_to_drop() == Connection("10.0.0.0")
    assert [one.caller for one in pending.added_before(1.0)] == ["10.0.0.0", "10.0.0.1"]
    pending.extend_deadlines(1.0)
    assert [one.caller for one in pending.added_before(1.0)] == ["10.0.0.0"]
    assert PendingConnections[Connection]().one_to_drop() is None
