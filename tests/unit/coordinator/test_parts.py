"""Groups of requests that another node sent: served whole, or not at all."""

from types import SimpleNamespace
from typing import Any, cast

import pytest
from attrs import define, field

from trio_dynomite.coordinator.forwarding.parts import Replies
from trio_dynomite.model import Level
from trio_dynomite.testing.layouts import layout
from trio_dynomite.testing.simulation import Simulation

pytestmark = pytest.mark.usefixtures("few_slots")

TERMS = (Level.DC_ONE, Level.DC_ONE, 2)


@define(eq=False)
class Answer:
    replies: list[bytes] = field(factory=list)
    lanes: None = None
    request_id: None = None
    acceptor: Any = field(factory=lambda: SimpleNamespace(writing=set()))
    is_crowded: bool = False

    def made(self, before: int) -> None:
        pass

    def weigh(self, size: int) -> None:
        pass

    def have(self, at: int, replies: Replies) -> None:
        self.replies = list(replies)


@pytest.mark.parametrize("serves", [True, False])
def test_primary_refuses_a_forwarded_group_with_a_read_until_it_may_serve_reads(serves: bool) -> None:
    simulation = Simulation(layout([1, 1, 1], [1]), 1)
    simulation.start()
    node, answer, told = simulation.nodes["d1r1n1"], Answer(), []
    table = node.coordinator.table
    key = next(b"k%d" % number for number in range(1000) if table.locate(b"k%d" % number).is_ready)
    table.locate(key).serves = serves

    node.turn(
        lambda: told.append(
            node.coordinator.serving.run_together(
                cast(Any, answer), TERMS, [[b"SET", key, b"v"], [b"GET", key]]
            )
        )
    )

    assert told == [serves]
    assert answer.replies == ([b"+OK\r\n", b"$1\r\nv\r\n"] if serves else [])
