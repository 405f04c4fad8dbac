"""Ports that nodes have from one base port."""

from pathlib import Path

import pytest

from trio_dynomite.config import Settings, load
from trio_dynomite.errors import ConfigError

CLUSTER_TOML = Path(__file__).parents[3] / "cluster.toml"
Ports = tuple[int, int, int]


def write(folder: Path, base: object, *nodes: str) -> Path:
    path = folder / "cluster.toml"
    tables = [f'[[nodes]]\nname = "n{at}"\nrack = "r{at}"\n{node}\n' for at, node in enumerate(nodes)]
    path.write_text(f"[cluster]\nbase_port = {base}\n" + "".join(tables), encoding="utf-8")
    return path


def ports_of(settings: Settings) -> list[Ports]:
    return [(node.client_port, node.peer_port, node.admin_port) for node in settings.nodes]


def test_default_ports_of_successive_nodes_are_ten_apart(tmp_path: Path) -> None:
    settings = load(write(tmp_path, 7000, "", "", "admin_port = 0"), {})

    assert ports_of(settings) == [(7000, 7001, 7002), (7010, 7011, 7012), (7020, 7021, 0)]
    assert [member.shard_port for member in settings.members] == [17000, 17010, 17020]


def test_given_ports_are_kept_and_taken_ones_skipped(tmp_path: Path) -> None:
    given = ("client_port = 7012", "", "client_port = 5\npeer_port = 17030\nadmin_port = 9", "", "")

    settings = load(write(tmp_path, 7000, *given), {})

    assert ports_of(settings) == [
        (7012, 7001, 7002),
        (7020, 7021, 7022),  # not 7000, whose block has 7001, nor 7010, whose block has 7012
        (5, 17030, 9),
        (7040, 7041, 7042),  # not 7030, whose shard_port would be 17030
        (7050, 7051, 7052),
    ]
    assert all(member.shard_port for member in settings.members)


def test_default_ports_start_at_the_base_port_on_each_host(tmp_path: Path) -> None:
    path = write(tmp_path, 7000, 'host = "10.0.0.1"', 'host = "10.0.0.2"', 'host = "10.0.0.1"')

    settings = load(path, {}, ["access.allow_unprotected=true", "peers.secret=sixteen letters!"])

    assert [node.client_port for node in settings.nodes] == [7000, 7000, 7010]


def test_base_port_moves_file_ports_but_not_overrides() -> None:
    settings = load(
        CLUSTER_TOML,
        {"TRIO_DYNOMITE__NODES__NODE2__ADMIN_PORT": "99"},
        ["nodes.node3.memcached_port=98"],
        base_port=7000,
    )

    assert ports_of(settings) == [(7000, 7001, 7002), (7010, 7011, 99), (7020, 7021, 7022)]
    assert settings.nodes[2].memcached_port == 98


def test_base_port_also_moves_the_memcached_and_shard_ports(tmp_path: Path) -> None:
    path = write(tmp_path, 1, "memcached_port = 11211", "shard_port = 5")

    settings = load(path, {}, base_port=7000)

    assert [node.memcached_port for node in settings.nodes] == [7003, 0]
    assert settings.members[1].shard_port == 17010


def test_shard_ports_do_not_collide_when_the_base_port_is_high(tmp_path: Path) -> None:
    settings = load(write(tmp_path, 55530, "", "", "client_port = 45540\npeer_port = 1"), {})

    found = [port for node in settings.members for port in (node.client_port, node.shard_port)]
    assert len({*found}) == 6
    assert 0 not in found


@pytest.mark.parametrize(
    ("base", "message"),
    [
        (65520, "must be lower than 65520"),
        (70000, "must be a port from 1 to 65535"),
        ('"x"', "must be an int"),
    ],
)
def test_a_base_port_without_room_is_refused(tmp_path: Path, base: object, message: str) -> None:
    with pytest.raises(ConfigError) as caught:
        load(write(tmp_path, base, "", "", ""), {})

    problem = next(problem for problem in caught.value.problems if problem.path == "cluster.base_port")
    assert problem.message.startswith(message)


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        ("", 18102),
        ('host = "10.0.0.1"', 0),
        ('host = "0.0.0.0"\nannounce_host = "127.0.0.1"', 0),
        ('announce_host = "10.0.0.1"', 0),
        ('host = "10.0.0.1"\nshard_port = 9000', 9000),
    ],
)
def test_murmur_node_gets_a_default_shard_port_only_on_loopback(
    tmp_path: Path, lines: str, expected: int
) -> None:
    path = tmp_path / "cluster.toml"
    path.write_text(
        '[cluster]\npartitioner = "murmur"\n[access]\nallow_unprotected = true\n'
        f'[[nodes]]\nname = "a"\nrack = "r"\nclient_port = 8102\npeer_port = 8101\n{lines}\n',
        encoding="utf-8",
    )
    assert load(path, {}).members[0].shard_port == expected
