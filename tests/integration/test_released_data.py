"""Data of the released version opens whole on every engine, and gets its identifiers then."""

from pathlib import Path

import pytest

from tests.integration.conftest import MakeCluster
from tests.integration.released_data import ENGINES, LATER, PAGED, READS, SEGMENTED, sections, unpack
from trio_dynomite.testing.local import LocalNode

pytestmark = pytest.mark.integration


def identifiers(node: LocalNode) -> tuple[str, str]:
    """Of its data, and of its run."""
    return node.info("dynomite")["data_id"], node.info("server")["run_id"]


@pytest.mark.parametrize("engine", [*ENGINES, *LATER])
def test_data_of_the_released_version_opens_whole_and_is_identified(
    make_cluster: MakeCluster, tmp_path: Path, engine: str
) -> None:
    unpack(engine, tmp_path)
    node = make_cluster({"dc1": [1]}, sections(engine, tmp_path))["node1"]

    if engine in LATER[1:]:
        assert (sorted(node.command("SMEMBERS", "paged")), node.command("DEL", "paged")) == (sorted(PAGED), 1)
    if engine in LATER[2:]:
        assert (node.command("GET", "segmented"), node.command("DEL", "segmented")) == (SEGMENTED, 1)
    for request, expected in READS:
        assert node.command(*request) == expected, request
    data, run = identifiers(node)
    assert run.startswith(data) == (engine not in LATER)

    assert node.stop() == 0
    node.start()
    node.wait_ready()
    kept, next_run = identifiers(node)
    assert kept == data
    assert next_run != run
