"""A node notices the files of another storage engine in its directory."""

from pathlib import Path

import pytest
from attrs import evolve

from trio_dynomite.config.settings import Settings, Storage
from trio_dynomite.errors import ConfigError
from trio_dynomite.node.store_factory import store_maker
from trio_dynomite.testing.layouts import layout
from trio_dynomite.topology.partitioner import make

NODE = "d1r1n1"
SLOTS = make("slots", "{}")


def with_storage(racks: int, storage: Storage) -> Settings:
    return evolve(layout([1] * racks), storage=storage)


def test_single_node_refuses_to_start_beside_a_snapshot(tmp_path: Path) -> None:
    (tmp_path / NODE).mkdir()
    (tmp_path / NODE / "snapshot").touch()

    with pytest.raises(ConfigError, match="holds a snapshot, which the engine 'rocksdb' cannot read"):
        store_maker(with_storage(1, Storage(engine="rocksdb", path=str(tmp_path))), NODE)


@pytest.mark.parametrize(("racks", "accept_loss"), [(3, False), (1, True)])
def test_store_names_a_rocksdb_unless_its_loss_is_accepted(
    tmp_path: Path, racks: int, accept_loss: bool
) -> None:
    before = store_maker(with_storage(racks, Storage(engine="rocksdb", path=str(tmp_path))), NODE)(SLOTS)
    before.close()
    settings = with_storage(racks, Storage(path=str(tmp_path), accept_loss=accept_loss))

    assert not before.other_data
    assert ("holds a RocksDB" in store_maker(settings, NODE)(SLOTS).other_data) is not accept_loss
