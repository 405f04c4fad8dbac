"""How long visitors of the admin port get the same reply."""

from unittest.mock import AsyncMock, Mock

import trio
from trio.testing import MockClock

from trio_dynomite.admin.cluster import shared
from trio_dynomite.admin.endpoint import JSON


def test_a_reply_is_shared_only_until_the_ring_changes() -> None:
    site, request = Mock(shared={}), Mock(scope={"path": "/api/cluster"}, headers={})
    make = AsyncMock(side_effect=[b"before", b"after"])

    async def visit() -> None:
        for generation, body in [(0, b"before"), (0, b"before"), (1, b"after"), (1, b"after")]:
            site.coordinator.table.ring.generation = generation
            assert (await shared(site, request, make, JSON)).body == body

    trio.run(visit, clock=MockClock())
