"""The cache of the chaos test finds stale values, and does not blame a node for a lost connection."""

import random
from typing import Any

import pytest
import trio

from tests.chaos.programs import Cache, Calls
from tests.chaos.wire import Argument, Client
from tests.integration.conftest import MakeCluster
from trio_dynomite.testing.local import LocalNode
from trio_dynomite.testing.storms.calls import History

pytestmark = pytest.mark.integration

KEY = b"key"


class ChangedCopy:
    """A node on which the key has changed."""

    async def ask(self, *args: Argument) -> Any:
        return b"new"


@pytest.fixture
def node(make_cluster: MakeCluster) -> LocalNode:
    return make_cluster({"dc1": [1]})["node1"]


@pytest.fixture
async def cache(node: LocalNode):
    """A cache that has read the only key."""
    rng = random.Random(1)
    calls = Calls("dc1", rng, trio.current_time, histories={KEY: History(KEY)})
    cache = Cache(calls, Client([(node.host, node.port)], rng))
    await cache.step(cache.client)
    assert cache.held == {KEY: None}
    yield cache
    await cache.client.close()


async def test_cache_checker_reports_a_changed_value_without_an_invalidation_as_stale(cache: Cache) -> None:
    assert await cache.check(ChangedCopy()) == ["STALE in a cache: None of b'key', which is b'new'"]


async def test_cache_checker_reports_nothing_stale_after_a_lost_connection(
    node: LocalNode, cache: Cache
) -> None:
    node.kill()
    node.start()
    node.wait_ready()
    assert await cache.check(ChangedCopy()) == []


async def test_a_cache_that_has_all_keys_still_receives_invalidations(node: LocalNode, cache: Cache) -> None:
    writer = Client([(node.host, node.port)], random.Random(1))
    await writer.ask("SET", KEY, "new")
    await writer.close()
    await cache.step(cache.client)
    await cache.step(cache.client)
    assert cache.held == {KEY: b"new"}
