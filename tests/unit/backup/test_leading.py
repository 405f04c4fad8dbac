"""A backup outlasts changes of the ring, and has every slot."""

from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import pytest
import trio
from trio.testing import MockClock

from trio_dynomite.backup import leading
from trio_dynomite.backup.destination import Directory
from trio_dynomite.backup.manifest import Part
from trio_dynomite.backup.sending import MOVED, Survey
from trio_dynomite.errors import BackupError
from trio_dynomite.model import Node
from trio_dynomite.protocol.calls import BackupRun, SendPart, SentPart
from trio_dynomite.topology import partitioner
from trio_dynomite.topology.ring import Ring

LAST = 16383


def ring(*tokens: int) -> Ring:
    """One rack of the nodes `n0`, `n1` and so on."""
    place = {"datacenter": "dc1", "rack": "rack1", "host": "", "client_port": 1, "peer_port": 2}
    nodes = [Node(name=f"n{at}", tokens=(token,), admin_port=3, **place) for at, token in enumerate(tokens)]
    return Ring.of(nodes, partitioner.make(partitioner.SLOTS, "{}"))


class Cluster:
    """A leader's view, and nodes that answer as `Sender` does."""

    def __init__(self, folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        self.table = SimpleNamespace(ring=ring(LAST))
        self.node = SimpleNamespace(name="n0", datacenter="dc1")
        self.ring_of_nodes: Callable[[], Ring] = lambda: self.table.ring
        self.before_answer: Callable[[SendPart], object] = lambda call: None
        self.before_listing: Callable[[], object] = lambda: None
        self.lead = leading.Lead(self, "shop", self._ask, Directory(folder), BackupRun("id", str(folder)))
        monkeypatch.setattr(leading, "serving", lambda _: {*self.table.ring.nodes})
        monkeypatch.setattr(leading, "ids_of", lambda _: ["id"])
        monkeypatch.setattr(leading, "in_thread", self._in_thread)

    def move(self, *tokens: int) -> None:
        self.table.ring = ring(*tokens)

    async def _in_thread(self, work: Callable[..., Any], *arguments: object) -> Any:
        self.before_listing()
        return work(*arguments)

    async def _ask(self, name: str, call: SendPart) -> SentPart:
        self.before_answer(call)
        if (own := self.ring_of_nodes()).digest != call.ring_digest:
            return SentPart(failure=MOVED)
        spans = [(one.first, one.last) for one in own.ranges if name in one.placement.all]
        result = Survey([]) if call.is_survey else Part(node=name, spans=spans, keys=0, files={})
        return SentPart(result=msgspec.json.encode(result))

    async def spans(self) -> list[tuple[int, int]]:
        """Make the backup, and return what it covers."""
        return sorted([span for part in (await self.lead.make()).parts for span in part.spans])


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    return Cluster(tmp_path, monkeypatch)


async def test_a_backup_begins_again_after_each_of_many_moves(
    cluster: Cluster, autojump_clock: MockClock
) -> None:
    tokens = [*range(1, 100)]
    cluster.before_answer = lambda call: tokens and not call.is_survey and cluster.move(LAST, tokens.pop())

    assert await cluster.spans() == [(0, 1), (2, LAST)]


async def test_a_move_after_the_choice_of_a_rack_leaves_no_slot_out(
    cluster: Cluster, autojump_clock: MockClock
) -> None:
    cluster.before_listing = lambda: cluster.move(LAST, 8191)

    assert await cluster.spans() == [(0, 8191), (8192, LAST)]


async def test_a_backup_waits_for_a_node_that_learns_of_a_move_later(
    cluster: Cluster, autojump_clock: MockClock
) -> None:
    former = cluster.table.ring
    cluster.move(LAST, 8191)
    cluster.ring_of_nodes = lambda: former if trio.current_time() < 5 else cluster.table.ring

    assert await cluster.spans() == [(0, 8191), (8192, LAST)]


async def test_a_backup_fails_if_a_node_keeps_another_ring(
    cluster: Cluster, autojump_clock: MockClock
) -> None:
    other = ring(LAST, 8191)
    cluster.ring_of_nodes = lambda: other

    with trio.fail_after(60), pytest.raises(BackupError, match=f"^n0: {MOVED}$"):
        await cluster.spans()
