"""Questions for a long string take turns, and none waits for an answer that does not come."""

import pytest

from tests.rocks import keyspace
from trio_dynomite.cluster.replication.copying import Asker, Copying
from trio_dynomite.cluster.replication.gaps import Gaps
from trio_dynomite.data.long_string import LONG
from trio_dynomite.protocol.messages import Gap
from trio_dynomite.storage.memory import MemoryStore
from trio_dynomite.topology.partitioner import redis_slot
from trio_dynomite.turn import Turn

PATIENCE_S = 1.0


class Node:
    """It has gaps on two connections, and has asked on the first."""

    def __init__(self, value: bytes | None = None) -> None:
        ks, self.turn, self.arrived, self.late = keyspace(MemoryStore(redis_slot)), Turn(), 0, list[Gap]()
        if value is not None:
            ks.put(b"k", value)
        self.copying = Copying(ks.store, self.turn)
        self.first = Gaps(ks, asker=Asker(self.copying, lambda: self.arrived), ask_late=lambda gap: None)
        self.second = Gaps(ks, asker=Asker(self.copying, lambda: 0), ask_late=self.late.append)
        assert self.first.found([b"k"], 1) is not None
        self.is_waiting = self.second.found([b"k"], 1) is None

    def wait(self, seconds: float) -> None:
        self.turn.mono_s += seconds
        self.copying.tick(PATIENCE_S)
        self.turn.run_waiting()


@pytest.mark.parametrize(("size", "waits"), [(None, True), (LONG + 1, True), (LONG, False)])
def test_only_a_value_that_may_be_long_is_waited_for(size: int | None, waits: bool) -> None:
    node = Node(None if size is None else bytes(size))
    assert node.is_waiting == waits
    assert node.second.complete_frames(5) == 0


def test_the_wait_lasts_only_while_the_answer_arrives() -> None:
    node = Node()
    for _ in range(5):
        node.arrived += LONG + 1
        node.wait(0.8)
    node.wait(0.8)
    assert node.late == []
    node.wait(0.8)
    assert [lack.key for gap in node.late for lack in gap.lacks] == [b"k"]


@pytest.mark.parametrize("is_closed", [False, True])
def test_the_end_of_a_connection_ends_the_wait(is_closed: bool) -> None:
    node = Node()
    if is_closed:
        node.second.close()
    node.first.close()
    node.wait(0)
    assert len(node.late) == len(node.copying.questions) == (not is_closed)
