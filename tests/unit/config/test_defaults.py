"""A file that says nothing keeps every write, and only its own lines make it weaker."""

import pytest
import tomli

from tests.unit.config.files import File, node
from trio_dynomite.config import upgrade
from trio_dynomite.config.load import stated_in

THREE = node("a", 1000, rack="a") + node("b", 2000, rack="b") + node("c", 3000, rack="c")
TWO_DATACENTERS = node("a", 1000, datacenter="west") + node("b", 2000, datacenter="east")


def test_a_bare_file_syncs_a_majority_before_it_replies(file: File) -> None:
    settings = file.load(THREE)

    assert (settings.storage.engine, settings.rocksdb.durability) == ("rocksdb", "always")
    assert settings.consistency.read.name == settings.consistency.write.name == "DC_QUORUM"
    assert settings.redis.append_only == "always"


@pytest.mark.parametrize(
    ("lines", "engine", "level"),
    [
        ("storage.snapshot_every=1m", "memory", "DC_QUORUM"),
        ("storage.snapshot_every=0", "rocksdb", "DC_QUORUM"),
        ("limits.max_memory_policy=allkeys-lru", "memory", "DC_QUORUM"),
        ("limits.max_memory_policy=noeviction limits.max_memory=1gb", "rocksdb", "DC_QUORUM"),
        ("limits.max_memory_policy=allkeys-lru storage.engine=rocksdb", "rocksdb", "DC_QUORUM"),
        ("storage.engine=redis", "redis", "DC_QUORUM"),
        ("storage.engine=redis redis.stamps=false", "redis", "DC_ONE"),
        ("storage.engine=memcached", "memcached", "DC_ONE"),
    ],
)
def test_lines_for_weaker_storage_choose_it(file: File, lines: str, engine: str, level: str) -> None:
    settings = file.load(THREE, {}, *lines.split())

    assert settings.storage.engine == engine
    assert settings.consistency.read.name == settings.consistency.write.name == level


def test_a_stated_level_stays_with_memcached(file: File) -> None:
    levels = file.load(THREE, {}, "storage.engine=memcached", "consistency.write=DC_QUORUM").consistency

    assert (levels.read.name, levels.write.name) == ("DC_ONE", "DC_QUORUM")


def former(file: File, text: str) -> str:
    settings = file.load(text)
    return upgrade.as_toml(upgrade.former_lines(settings, stated_in(file.path, {}, ())))


def test_the_lines_of_an_upgrade_give_the_former_defaults(file: File) -> None:
    lines = former(file, TWO_DATACENTERS)

    assert tomli.loads(lines) == {
        "cluster": {"primaries": "spread"},
        "consistency": {"read": "DC_ONE", "write": "DC_ONE"},
        "homes": {"default": "none"},
        "storage": {"engine": "memory"},
        "rocksdb": {"durability": "everysec"},
    }
    assert former(file, lines + TWO_DATACENTERS) == ""


def test_an_upgrade_needs_no_line_that_makes_no_difference(file: File) -> None:
    assert former(file, '[storage]\nsnapshot_every = "1m"\n' + node("a")) == ""
    assert former(file, '[storage]\nengine = "redis"\n' + node("a")) == '[redis]\nappend_only = "everysec"\n'
