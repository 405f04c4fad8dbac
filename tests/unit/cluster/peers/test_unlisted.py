"""A node keeps its tombstones for a datacenter that calls, although `[[nodes]]` lacks it."""

from trio_dynomite.cluster.peers.unlisted import Unlisted


def test_unlisted_node_is_remembered_for_a_minute_after_its_last_connection() -> None:
    unlisted = Unlisted()
    unlisted.note_call("far", "dc2", {}, 0.0)
    unlisted.note_call("far", "dc2", {}, 30.0)

    assert unlisted.callers(89.0) == ["far"]
    assert unlisted.callers(91.0) == []
