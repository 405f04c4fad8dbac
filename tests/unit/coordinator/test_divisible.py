"""Commands on several shards that cannot take the usual way: too many keys, and older nodes."""

from types import MappingProxyType

import pytest

from tests.several_keys import KEYS, MGET, SIX, mset
from trio_dynomite.coordinator.forwarding import serving
from trio_dynomite.coordinator.locks import job, ledger, spanning, txn_coordinator
from trio_dynomite.coordinator.requests.internal_commands import INTERNAL, WITH_DIGEST
from trio_dynomite.testing.sim_cluster import SimCluster


@pytest.mark.parametrize("nodes", [SIX, "a1 b1 c1 d1"])
def test_commands_with_too_many_keys_run_in_parts(nodes: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(spanning, "KEYS_MAX", len(KEYS) - 1)
    cluster = SimCluster.started(nodes)
    client = cluster.connect("a1")
    assert client.pipeline(mset(1), MGET, ["DEL", *KEYS], ["SUNION", *KEYS]) == ["OK", ["1"] * 8, 8, []]
    assert cluster.total("keys_borrowed") == 0
    assert client.pipeline(mset(2, KEYS[1:]), mset(3), mset(4, KEYS[2:]), MGET)[-1] == [*"33444444"]


def test_read_takes_locks_if_a_node_returns_no_digest(monkeypatch: pytest.MonkeyPatch) -> None:
    older = {name: spec for name, spec in INTERNAL.items() if spec is not WITH_DIGEST}
    monkeypatch.setattr(serving, "INTERNAL", MappingProxyType(older))
    cluster = SimCluster.started(SIX, uses_core=False)
    assert cluster.ask("a1", *[f"SET {key} {key}" for key in KEYS], MGET) == KEYS
    assert cluster.total("keys_borrowed") == len(KEYS)


@pytest.mark.parametrize("node", ["a1", "p1"])
def test_write_may_lock_its_keys_for_longer_than_the_request_timeout(
    node: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (txn_coordinator, job):
        monkeypatch.setattr(module, "WINDOW", 2)
    monkeypatch.setattr(txn_coordinator, "_WINDOWS", 1)
    cluster = SimCluster.started()
    cluster.start_proxies("p1")
    cluster.wait(1)
    client, keys = cluster.connect(node), [f"k{number}" for number in range(70)]
    assert client.ask(["MSET", *[word for key in keys[:8] for word in (key, 1)]]) == "OK"
    cluster.delay("b1", "a1 c1", 0.1)
    began_s, replies = cluster.now_s, client.send(["DEL", *keys])
    cluster.wait_until(lambda: replies, 30, every_s=0.5)
    assert replies == [8]
    assert cluster.now_s - began_s > 8


@pytest.mark.slow
@pytest.mark.parametrize(("words", "reply", "locks"), [(["MSET"], "OK", 18), (["MSETEX", 3000], 1, 3000)])
def test_a_repeat_of_a_slow_write_uses_the_locks_of_the_first_attempt(
    words: list[object], reply: object, locks: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(ledger, "_RENEW_S", 0.0)  # as if it took seconds
    monkeypatch.setattr(ledger, "_WAVE_S", 0.0)
    cluster = SimCluster.started(SIX)
    command = [*words, *[word for at in range(3000) for word in (f"key:{at}", "1")]]
    first = cluster.connect("c1").send(command)
    cluster.wait_until(lambda: cluster.total("keys_borrowed") >= locks // 3, every_s=0.0001)

    assert (first, cluster.connect("c1").ask(command)) == ([reply], reply)
    assert cluster.total("keys_borrowed") <= locks
