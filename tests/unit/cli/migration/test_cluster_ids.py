"""A cluster that gets its id is the same cluster: it has lost nothing, and keeps its record."""

from contextlib import closing
from pathlib import Path
from types import SimpleNamespace

import pytest
import trio

from trio_dynomite.cli.migration.cluster_ids import ClusterIds
from trio_dynomite.cli.migration.record import Record, path_of


def seen(*moments: str) -> ClusterIds:
    """Each moment is like "a b/x": the data of the nodes that answer, and their cluster."""
    ids = ClusterIds()
    for data, _, cluster in (moment.partition("/") for moment in moments):
        ids.see([{"data_id": one, "cluster_id": cluster} for one in data.split()])
    return ids


def imported(ids: ClusterIds) -> Path | None:
    async def losses() -> set[str]:
        return set()

    with closing(Record.at(path_of(ids))) as record:
        trio.run(record.new_losses, SimpleNamespace(ids=ids, losses=losses))
        return record.path


@pytest.mark.parametrize(
    ("moments", "losses"),
    [
        (["b c d", "b c d/b"], 0),
        (["b c d", "c d", "a c d", "a c d/a"], 0),
        (["b", "", "b", "a b/a"], 0),
        (["b c d/b", "e f g/b"], 0),
        (["b c d", "b c d/b", "e f g", "e f g/e"], 1),
        (["b c d", "e f g", "e f g/e"], 1),
        (["b", "c", "c"], 1),
    ],
)
def test_a_cluster_counts_as_lost_only_if_another_takes_its_place(moments, losses):
    assert len(seen(*moments).successors) == losses


@pytest.mark.parametrize(
    ("first", "later", "is_found"),
    [
        (["b c d"], "b c d/b", True),
        (["b c d"], "a c d", True),
        (["b c d"], "a c d/a", True),
        (["b"], "a b/a", True),
        (["b c d", "a c d/a"], "e f g/a", True),
        (["b c d"], "e f g/e", False),
        (["b c d/b"], "a b c/a", False),
    ],
)
def test_a_record_is_found_again_by_its_own_cluster_only(first, later, is_found, tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    assert (imported(seen(*first)) == imported(seen(later))) == is_found
