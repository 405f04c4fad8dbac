"""Open files: data, peers and storage servers get theirs, clients get the rest."""

import pytest
from attrs import evolve

from trio_dynomite import descriptors
from trio_dynomite.config import Limits, NodeSettings, RocksDB, Settings, Storage
from trio_dynomite.network.hub.handshakes import WAITING_MAX
from trio_dynomite.network.hub.sniffing import SILENT_MAX

NODES = tuple(
    NodeSettings(name=f"node{at}", rack=f"rack{at}", client_port=at, peer_port=at + 10, admin_port=at + 20)
    for at in (1, 2, 3)
)


def settings(engine: str = "memory", clients: int = 10_000) -> Settings:
    return Settings(
        storage=Storage(engine=engine), limits=Limits(clients=clients), rocksdb=RocksDB(), nodes=NODES
    )


@pytest.fixture
def allow(monkeypatch: pytest.MonkeyPatch) -> list[int]:
    """The limits of the system, soft and hard, as a list that a test fills."""
    limits = [0, 0]

    def set_limit(_: int, wanted: tuple[int, int]) -> None:
        limits[:] = wanted

    monkeypatch.setattr(descriptors.resource, "getrlimit", lambda _: tuple(limits))
    monkeypatch.setattr(descriptors.resource, "setrlimit", set_limit)
    return limits


@pytest.mark.parametrize("hard", [100_000, -1])
def test_open_file_limit_is_raised_to_what_the_node_needs(allow: list[int], hard: int) -> None:
    allow[:] = 1024, hard

    assert descriptors.fitted(settings()) == settings()
    assert 10_000 < allow[0] < 10_500


@pytest.mark.parametrize("soft", [100_000, -1])
def test_sufficient_open_file_limit_is_left_unchanged(allow: list[int], soft: int) -> None:
    allow[:] = soft, soft

    assert descriptors.fitted(settings()) == settings()
    assert allow == [soft, soft]


def test_client_limit_is_lowered_to_fit_the_open_file_limit(allow: list[int]) -> None:
    allow[:] = 1024, 4096

    fitted = descriptors.fitted(settings())

    assert allow == [4096, 4096]
    assert 3800 < fitted.limits.clients < 4000
    assert fitted == evolve(settings(), limits=fitted.limits)


def test_low_open_file_limit_is_split_between_rocksdb_and_clients(allow: list[int]) -> None:
    allow[:] = 400, 400

    fitted = descriptors.fitted(settings("rocksdb"))

    assert fitted.rocksdb.open_files == pytest.approx(fitted.limits.clients, abs=1)
    assert 80 < fitted.limits.clients < 120


def test_tiny_open_file_limit_still_allows_one_client_and_20_rocksdb_files(allow: list[int]) -> None:
    allow[:] = 64, 64

    fitted = descriptors.fitted(settings("rocksdb"))

    assert (fitted.limits.clients, fitted.rocksdb.open_files) == (1, 20)


def test_descriptors_are_reserved_for_tls_handshakes(allow: list[int]) -> None:
    allow[:] = 1024, 4096
    plain = descriptors.fitted(settings()).limits.clients
    nodes = tuple(evolve(node, client_tls_port=node.client_port + 1000) for node in NODES)

    assert (
        descriptors.fitted(evolve(settings(), nodes=nodes)).limits.clients
        == plain - 2 * WAITING_MAX - SILENT_MAX
    )


def test_a_proxy_keeps_no_files_for_the_storage_or_the_ports_of_its_nodes(allow: list[int]) -> None:
    allow[:] = 1024, 1024

    assert 850 < descriptors.fitted_for_proxy(settings("rocksdb"), 3).limits.clients < 900
    assert descriptors.fitted_for_proxy(settings("rocksdb"), 200).limits.clients < 500
