"""Operators see the build of an index, and a rolling restart waits for it."""

from trio_dynomite.cli._problems import title
from trio_dynomite.cli.drain import builds_beside
from trio_dynomite.search.indexer import Indexer
from trio_dynomite.search.jobs import Pause
from trio_dynomite.testing.sim_cluster import SimCluster


def test_restart_waits_for_the_build_and_status_shows_it(monkeypatch):
    cluster = SimCluster.started(storage="rocksdb")
    assert cluster.ask("a1", "HSET item words some", "FT.CREATE items SCHEMA words TEXT") == "OK"
    cluster.stop("c1")
    build, paused = Indexer._build, []

    def slow_build(indexer):
        indexer.built = 0.25
        paused.append(indexer)
        yield Pause.DISK
        yield from build(indexer)

    monkeypatch.setattr(Indexer, "_build", slow_build)
    cluster.start("c1")
    cluster.wait(5)
    assert cluster.why_not_ready("c1").startswith("building its indexes")
    document = cluster.status("a1")
    (job,) = builds_beside(document, "a1")
    assert (title(job), job["slots_left"] / job["slots"]) == ("c1 builds indexes", 0.75)
    assert not builds_beside(document, "c1")

    paused[0].coordinator.turn.soon(paused[0]._go_on)
    cluster.wait_settled()
    assert not builds_beside(cluster.status("a1"), "a1")
