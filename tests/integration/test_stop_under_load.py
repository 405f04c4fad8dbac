"""A node that gets SIGTERM fails no request of our own client."""

from concurrent.futures import ThreadPoolExecutor
from threading import Event

import pytest

from trio_dynomite.client.sync import Dynomite
from trio_dynomite.testing.local import LocalCluster, wait_until

pytestmark = pytest.mark.integration
KEYS = ["almond", "beet", "cocoa"]
QUORUM = {"consistency": {"read": "DC_QUORUM", "write": "DC_QUORUM"}}


def produce(client, key, stop):
    count = 0
    while not stop.is_set():
        count += 1
        assert client.incr(key) == count
        client.pipeline(transaction=count % 2 == 0).lpush(f"{{{key}}}:jobs", count).execute()
    client.lpush(f"{{{key}}}:jobs", 0)
    return list(range(1, count + 1))


def consume(client, key):
    return list(iter(lambda: int(client.brpop([f"{{{key}}}:jobs"], 20)[1]), 0))


def test_counters_and_queues_stay_exact(tmp_path):
    stop = Event()
    with (
        LocalCluster(sections=QUORUM, directory=tmp_path) as cluster,
        Dynomite.from_url(f"dyno://127.0.0.1:{cluster['node2'].port}", timeout=30) as client,
        ThreadPoolExecutor(6) as pool,
    ):
        produced = [pool.submit(produce, client, key, stop) for key in KEYS]
        consumed = [pool.submit(consume, client, key) for key in KEYS]
        try:
            wait_until(lambda: all(client.mget(KEYS)), "all write")
            assert cluster["node1"].stop() == 0
        finally:
            stop.set()

        assert [one.result() for one in produced] == [one.result() for one in consumed]
