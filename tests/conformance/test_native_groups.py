"""The scripts of a connection whose replies wait for replicas run in two groups of about the same size."""

from collections.abc import Iterator

import pytest

from tests.conformance.native_subject import NativeSubject, asked, encoded, heard
from trio_dynomite.cluster.replication.batch import Batch
from trio_dynomite.coordinator.replication.sending import Sender
from trio_dynomite.model import Level

PADDING = b"x" * 500
SCRIPT = encoded((b"EVAL", b"return redis.call('INCR', KEYS[1])", b"1", b"jobs", PADDING))


class Worker:
    """A client of a primary whose replica acknowledges a batch only on request."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.subject, self.sent, self.replies = NativeSubject(True, is_queue=True), list[Batch](), b""
        self.wire = self.subject.connect()
        self.wire.sendall(SCRIPT)
        self.subject.turns()
        heard(self.wire)
        assert asked(self.subject, self.wire, "DEL jobs") == b":1\r\n"
        monkeypatch.setattr(Sender, "_replicate", lambda sender, replica_set, batch: self.sent.append(batch))
        (replica_set,) = self.subject.server.coordinator.table.replica_sets
        replica_set.native.set(False, False, False, False, [0] * len(Level), [1] * len(Level))

    def send(self, requests: bytes) -> None:
        self.wire.sendall(requests)
        self.subject.turns()

    def acknowledge(self) -> int:
        """Return how many replies the oldest batch releases."""
        self.subject.hub.turn(self.sent.pop(0).acked)
        self.subject.turns()
        self.replies += (replies := heard(self.wire))
        return replies.count(b"\n")


@pytest.fixture
def worker(monkeypatch: pytest.MonkeyPatch) -> Iterator[Worker]:
    yield (made := Worker(monkeypatch))
    made.subject.close()


def test_worker_that_sends_a_script_for_each_reply_gets_equal_groups(worker: Worker) -> None:
    worker.send(SCRIPT)
    worker.send(SCRIPT * 15)
    groups = []
    for _ in range(7):
        groups.append(worker.acknowledge())
        worker.send(SCRIPT * groups[-1])

    assert groups == [1, 8, 8, 8, 8, 8, 8]
    assert worker.replies == b"".join([b":%d\r\n" % number for number in range(1, 50)])


def test_group_may_end_within_a_script_and_the_rest_needs_no_further_bytes(worker: Worker) -> None:
    worker.send(SCRIPT)
    worker.send(SCRIPT * 14)

    assert [worker.acknowledge() for _ in range(3)] == [1, 7, 7]
    assert worker.replies == b"".join([b":%d\r\n" % number for number in range(1, 16)])


def test_pipeline_that_has_waited_for_its_replies_takes_one_commit(worker: Worker) -> None:
    worker.send(SCRIPT)
    assert worker.acknowledge() == 1
    worker.send(SCRIPT * 15)

    assert worker.acknowledge() == 15


def test_other_writes_are_too_quick_to_be_divided(worker: Worker) -> None:
    write = encoded((b"SET", b"key", PADDING))
    worker.send(write)
    worker.send(write * 15)

    assert [worker.acknowledge() for _ in range(2)] == [1, 15]
