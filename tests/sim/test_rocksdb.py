"""Commands on large collections that a node must first read from a slow disk."""

from typing import Any

import pytest

from trio_dynomite.testing.sim_cluster import SimCluster

ON_ELEMENTS: dict[str, Any] = {
    "HGET {t}h 1": "1",
    "HMGET {t}h 2 new": ["2", None],
    "HSET {t}h 3 x more y": 1,
    "HSETEX {t}h FIELDS 2 4 x other y": 1,
    "HINCRBY {t}h 5 1": 6,
    "HDEL {t}h 6 7": 2,
    "HTTL {t}h FIELDS 1 8": [-1],
    "SADD {t}s 1 new": 1,
    "SISMEMBER {t}s 2": 1,
    "SMOVE {t}s {t}s2 3": 1,
    "ZADD {t}z CH 9 1 9 new": 2,
    "ZINCRBY {t}z 1 2": "3",
    "ZSCORE {t}z 3": "3",
    "ZREM {t}z 4": 1,
    "LINDEX {t}l -100": "100",
    "LRANGE {t}l 50 52": ["50", "51", "52"],
    "LPOP {t}l": "0",
    "RPOP {t}l 2": ["199", "198"],
    "BLPOP {t}none {t}l 0": ["{t}l", "1"],
    "LMPOP 1 {t}l LEFT COUNT 2": ["{t}l", ["2", "3"]],
    "LMOVE {t}l {t}to RIGHT LEFT": "197",
    "LTRIM {t}l 3 -4": "OK",
}


@pytest.mark.parametrize(
    ("nodes", "form", "uses_core"),
    [("a1", "singly", True), ("a1", "transaction", False), ("a1 b1 c1", "pipeline", True)],
)
def test_commands_on_elements_that_are_only_on_disk_reply_in_order(
    nodes: str, form: str, uses_core: bool
) -> None:
    cluster = SimCluster.started(nodes, storage="rocksdb", uses_core=uses_core)
    singles, pairs = " ".join(map(str, range(200))), " ".join([f"{at} {at}" for at in range(200)])
    sets = [f"SADD {{t}}s {singles}", f"SADD {{t}}s2 {singles}", f"ZADD {{t}}z {pairs}"]
    assert (
        cluster.connect("a1").pipeline(f"HSET {{t}}h {pairs}", f"RPUSH {{t}}l {singles}", *sets) == [200] * 5
    )
    cluster.stop()
    cluster.start()
    cluster.wait_settled()
    client = cluster.connect(cluster.nodes[-1])

    if form == "singly":
        replies = [client.ask(command) for command in ON_ELEMENTS]
    else:
        replies = (
            client.pipeline(*ON_ELEMENTS) if form == "pipeline" else client.ask("MULTI", *ON_ELEMENTS, "EXEC")
        )

    assert replies == [*ON_ELEMENTS.values()]
    cluster.wait(1.0)
    assert cluster.differences() == []
