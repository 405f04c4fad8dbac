"""`init --for` writes a safe setup, and says what it can lose and what to do next."""

import json
import os
from pathlib import Path

import pytest

from tests.unit.cli.running import Typed
from trio_dynomite.config import load
from trio_dynomite.config.backup import destination_warning
from trio_dynomite.model import Level

THREE = "10.0.0.1,10.0.0.2,10.0.0.3"


@pytest.fixture(autouse=True)
def _elsewhere(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


def init(typed: Typed, *words: str) -> str:
    """The output, without its line breaks."""
    code, output, errors = typed("init", *words)
    assert (code, errors) == (0, "")
    return " ".join(output.split())


@pytest.mark.parametrize("purpose", ["cache", "queue", "database"])
@pytest.mark.parametrize(("nodes", "spreads"), [("3", False), ("6", None)])
def test_racks_of_one_node_are_one_shard(
    typed: Typed, purpose: str, nodes: str, spreads: bool | None
) -> None:
    init(typed, "--for", purpose, "--nodes", nodes)

    assert load("cluster.toml", {}).cluster.spreads == spreads


@pytest.mark.parametrize("purpose", ["queue", "database"])
def test_init_for_queue_and_database_configures_durable_writes(typed: Typed, purpose: str) -> None:
    said = init(typed, "--for", purpose, "--port", "7300")

    settings = load("cluster.toml", {})
    assert (settings.storage.engine, settings.rocksdb.durability) == ("rocksdb", "always")
    assert settings.consistency.read == settings.consistency.write == Level.DC_QUORUM
    assert [(node.rack, node.client_port) for node in settings.nodes] == [
        ("rack1", 7300),
        ("rack2", 7310),
        ("rack3", 7320),
    ]
    assert bool(settings.backup.every) == (purpose == "database")
    assert "if this machine or its disk is lost" in said


def test_init_for_cache_configures_eviction_and_warns_of_data_loss(typed: Typed) -> None:
    said = init(typed, "--for", "cache", "--hosts", THREE)

    settings = load("cluster.toml", {})
    assert (settings.limits.max_memory, settings.limits.max_memory_policy) == (1 << 30, "allkeys-lru")
    assert "Everything, when all nodes stop" in said
    assert "rocksdb" not in said


@pytest.mark.parametrize(
    ("words", "addresses"),
    [
        ("--port 7300", ["127.0.0.1:7300", "127.0.0.1:7310", "127.0.0.1:7320"]),
        ("--hosts db1,fd00::2,db3,db4", ["db1:7100", "[fd00::2]:7100", "db3:7100"]),
        ("--nodes 1", []),
    ],
)
def test_init_prints_the_sentinel_addresses_of_one_node_in_each_rack(
    typed: Typed, words: str, addresses: list[str]
) -> None:
    said = init(typed, "--for", "queue", *words.split())

    assert ('the master "mymaster"' in said) == bool(addresses)
    assert " ".join(addresses) in said
    assert (
        json.loads(init(typed, "--for", "queue", *words.split(), "--json", "b.toml"))["sentinels"]
        == addresses
    )


def test_init_with_hosts_writes_secrets_and_prints_the_next_steps(typed: Typed) -> None:
    said = init(typed, "--for", "database", "--hosts", THREE)

    settings = load("cluster.toml", {})
    files = [Path(f"cluster.{kind}") for kind in ("secret", "token", "password")]
    assert {file.stat().st_mode & 0o777 for file in files} == {0o600}
    assert len({file.read_text() for file in files}) == 3
    assert not any(file.read_text().strip() in said + Path("cluster.toml").read_text() for file in files)
    assert None not in (settings.peers.secret, settings.admin.token, settings.access.requirepass)
    assert {(node.client_port, node.peer_port) for node in settings.nodes} == {(7100, 7101)}
    for part in ("cluster.toml cluster.secret cluster.token cluster.password", "7100 and 17100 (TCP)"):
        assert part in said
    assert "7101 (TCP and UDP)" in said
    assert "pip install . " in said
    assert "Warning: backups have no destination" in said
    assert destination_warning(settings.backup)


def test_init_with_a_destination_makes_daily_backups_of_the_cluster(typed: Typed) -> None:
    said = init(typed, "--for", "database", "--hosts", THREE, "--backup-to", "s3://bucket/folder/")

    settings = load("cluster.toml", {})
    assert (settings.backup.destination, settings.backup.every) == ("s3://bucket/folder", 86400)
    assert ("Warning" in said, '".[s3]"' in said) == (False, True)


@pytest.mark.parametrize(
    ("racks", "caution"),
    [("1", "no replica"), ("12", "needs both"), ("123", ""), ("1231", "differ in size"), ("123123", "")],
)
def test_init_spreads_any_number_of_hosts_over_up_to_three_racks(
    typed: Typed, racks: str, caution: str
) -> None:
    hosts = ",".join([f"db{at}" for at in range(len(racks))])

    cautions = json.loads(init(typed, "--for", "queue", "--hosts", hosts, "--json"))["cautions"]

    settings = load("cluster.toml", {})
    assert "".join([node.rack[-1] for node in settings.nodes]) == racks
    assert [caution in one for one in cautions] == [True] * bool(caution)
    assert settings.cluster.primaries == {1: None, 2: "one rack", 3: "one rack"}.get(len(racks), "auto")
    assert (settings.cluster.seeds is None) == (len(racks) == 1)


def test_init_hosts_accepts_names_and_ipv6_addresses(typed: Typed) -> None:
    said = init(typed, "--for", "cache", "--tls", "--hosts", "DB1.example.com, [fd00::0:1],fd00::2")

    settings = load("cluster.toml", {})
    assert [node.host for node in settings.nodes] == ["db1.example.com", "fd00::1", "fd00::2"]
    assert settings.peers.tls == "all"
    assert "certs node" in said
    assert "127.0.1.1" in said


@pytest.mark.parametrize(
    ("words", "why"),
    [
        ("--full --hosts a,b,c", "does not go with --full"),
        ("--full --backup-to /mnt", "does not go with --full"),
        ("--for database --backup-to s3:/bucket", "must be a directory, or a URL"),
        ("--for database --hosts a,b,c --backup-to here", "give its full path"),
        ("--for cache --full", "not allowed with"),
        ("--for cache --hosts a,b,c --nodes 3", "not allowed with"),
        ("--for cache --hosts a,b,A", "given twice"),
        ("--for cache --hosts a,,b", "neither a host name"),
        ("--for cache --hosts 10.0.0.256", "neither a host name"),
        ('--for cache --hosts a"b', "neither a host name"),
        ("--for cache --hosts a:7000", "with --port"),
        ("--for cache --hosts 0.0.0.0", "cannot connect"),
        ("--for cache --hosts localhost,b,c", "cannot reach localhost"),
    ],
)
def test_init_with_invalid_options_writes_no_file(typed: Typed, tmp_path: Path, words: str, why: str) -> None:
    code, _, errors = typed("init", *words.split())

    assert code == 2
    assert why in errors
    assert not [*tmp_path.iterdir()]


def test_second_init_keeps_the_files_and_data_of_the_first(typed: Typed) -> None:
    init(typed)
    Path("data").mkdir()
    Path("cluster.token").chmod(0o644)
    before = {file: file.read_text() for file in Path().glob("cluster.*")}

    assert "such as queue.toml" in " ".join(typed("init", "--for", "queue")[2].split())
    said = init(typed, "--for", "queue", "queue.toml")

    assert {file: file.read_text() for file in Path().glob("cluster.*")} == before
    assert load("queue.toml", {}).storage.path == "data-queue"
    assert "cluster.token was there before, and stays. Other users have access" in said
    Path("cluster.toml").unlink()
    assert "The directory data was there before" in init(typed, "--for", "queue")


def test_setups_in_one_directory_have_their_own_data_directories(typed: Typed) -> None:
    """A cache saves no keys, but its nodes overwrite the note of the last run in their directories."""
    purposes = {"cluster.toml": "queue", "other.toml": "cache", "third.toml": "database"}
    for file, purpose in purposes.items():
        init(typed, "--for", purpose, file)

    assert [load(file, {}).storage.path for file in purposes] == ["data", "data-other", "data-third"]


@pytest.mark.skipif(bool(os.geteuid()), reason="only root can give files away")
@pytest.mark.parametrize("words", [("--for", "database", "--hosts", THREE), ("--nodes", "1")])
def test_root_gives_the_files_to_the_owner_of_their_directory(typed: Typed, words: tuple[str, ...]) -> None:
    os.chown(".", 12, 34)

    init(typed, *words)

    assert {path.stat().st_uid for path in Path().rglob("*")} == {12}
