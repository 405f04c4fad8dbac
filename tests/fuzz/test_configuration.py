"""Damaged configurations, of this project, Dynomite and Redis, and lists of seeds.

They give settings or a list of errors."""

from functools import partial
from pathlib import Path

import pytest
import tomli

from tests.fuzz.spoiling import fuzz, spoil
from tests.unit.cli.migration.samples import LISTED, RACK, REDIS, REDIS_TLS, REDIS_TUNED, USERS
from trio_dynomite.cli.migration.converting import converted, write_secrets
from trio_dynomite.config.load import load
from trio_dynomite.errors import ConfigError, ConfigProblem, MigrationError
from trio_dynomite.membership.seeds import parse_seeds

SETTINGS = b"""\
[cluster]
partitioner = "murmur"
seeds = ["10.0.0.1:8101", "[::1]:8101", "10.0.0.2:8101:rack1:dc1:7"]
[storage]
engine = "memory"
snapshot_every = "1m"
[limits]
max_memory = "100mb"
[peers]
secret = "sixteen or more letters"
[access]
requirepass = "secret"
users = [{ name = "app", rules = "on >pass ~app:* +@read" }]
[timeouts]
request = 2.5
[[nodes]]
name = "node1"
rack = "rack1"
tokens = [0, 4294967295]
host = "127.0.0.1"
client_port = 8102
peer_port = 8101
admin_port = 22222
"""
FROM_OUTSIDE = [
    b"TRIO_DYNOMITE__NODES__NODE1__CLIENT_PORT=7000",
    b"TRIO_DYNOMITE__CLUSTER__SEEDS=10.0.0.1:8101,b:1",
    b"TRIO_DYNOMITE__TIMEOUTS__REQUEST=2s",
    b"TRIO_DYNOMITE__LIMITS__MAX_MEMORY=100mb",
    b"nodes.node1.tokens=1,2",
    b"access.requirepass=secret",
    b"cluster.hash_tag={}",
]
"""Environment variables and arguments of `--set`."""
SEEDS = b"10.0.0.1:8101|b:8101:r:d:1,2\n# remark\n[::1]:8101\nhost:8101:rack1:dc1:1383429731[name]\n"

TEMPTING = [
    *[b'"', b"'", b'"""', b"[[", b"]]", b"[", b"{", b"}", b"=", b"#", b"\n", b".", b":"],
    *[b"\\u0000", b"\\", b"\0"],
    *[b"1e999", b"nan", b"-inf", b"-1", b"1_0", b"0x", b"9" * 30, b"9" * 5000, b"1979-05-27T07:32:00Z"],
    *[b"true", b"[]", b'""', b"{ a = 1 }", b"[" * 500, b"\n[[nodes]]\n", b"\n[nodes]\n", b"\n[access]\n"],
    *[b"- ", b"  ", b"\t", b"&a ", b"*a", b"!!binary ", b"| ", b"---\n"],
    *[b"\xff\xfe", b"\xef\xbb\xbf", b"\xc2\xa0", b"\xc2\xb2", b"\xe2\x88\x9e"],
]  # fmt: skip
"""Syntax of TOML, YAML and redis.conf, and invalid numbers."""
spoil_text = partial(spoil, tempting=TEMPTING)


def check(path: Path, env: dict[str, str], *overrides: str) -> None:
    """Load a configuration; an error must have a message for each problem."""
    problems: tuple[ConfigProblem, ...] | None = None
    try:
        load(path, env, overrides)
    except ConfigError as mistakes:
        problems = mistakes.problems
    assert problems is None or (problems and all([problem.message for problem in problems]))


def test_a_configuration_gives_settings_or_mistakes(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"

    def read(text: bytes) -> None:
        path.write_bytes(text)
        check(path, {})

    path.write_bytes(SETTINGS)
    load(path, {})
    fuzz(read, [SETTINGS], spoil_text)


def test_a_damaged_override_gives_settings_or_mistakes(tmp_path: Path) -> None:
    path = tmp_path / "cluster.toml"
    path.write_bytes(SETTINGS)

    def read(text: bytes) -> None:
        given = text.decode("utf-8", "surrogateescape").replace("\0", "")
        name, _, value = given.partition("=")
        check(path, {name: value}, given)

    fuzz(read, FROM_OUTSIDE, spoil_text)


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("dynomite.yml", RACK),
        ("redis.conf", REDIS + REDIS_TLS + REDIS_TUNED),
        ("users.acl", USERS),
        ("get.txt", LISTED),
    ],
)
def test_conversion_gives_a_configuration_or_an_error(tmp_path: Path, name: str, text: str) -> None:
    source, target = tmp_path / name, tmp_path / "cluster.toml"

    def read(text: bytes) -> None:
        source.write_bytes(text)
        try:
            draft = converted(source, "host1")
            for name in draft.files:
                (tmp_path / name).unlink(missing_ok=True)
            write_secrets(draft, tmp_path)
        except MigrationError:
            return
        target.write_text(draft.text(), encoding="utf-8")
        if draft.open:
            tomli.loads(draft.text())
        else:
            load(target, {})

    fuzz(read, [text.encode()], spoil_text)


def test_a_list_of_seeds_gives_addresses_and_mistakes() -> None:
    def read(text: bytes) -> None:
        seeds, mistakes = parse_seeds(text.decode("utf-8", "replace"))
        assert all(seed.host and 0 < seed.port < 1 << 16 for seed in seeds)
        assert all(mistakes)

    fuzz(read, [SEEDS], spoil_text)
