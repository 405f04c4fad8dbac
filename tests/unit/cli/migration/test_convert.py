"""Every key of a dynomite.yml or redis.conf has its counterpart or a reason, and the result is right."""

import json
import os
import tomllib
from pathlib import Path
from unittest.mock import Mock

import hiredis
import pytest

from tests.servers import KINDS, connected, shared
from tests.unit.cli.migration.samples import RACK, REDIS, REDIS_TLS
from trio_dynomite.access import gate
from trio_dynomite.access.passwords import hashed
from trio_dynomite.access.users import Users
from trio_dynomite.cli import command
from trio_dynomite.cli.launch import command_line
from trio_dynomite.cli.migration.converting import converted, write_secrets
from trio_dynomite.commands.table import lookup
from trio_dynomite.config import Settings, load
from trio_dynomite.errors import MigrationError
from trio_dynomite.model import Level

EVICTS = "maxmemory-policy allkeys-lru"


def convert(tmp_path: Path, name: str, text: str) -> tuple[Settings, str]:
    """The settings that `check` finds in the result, and its text."""
    source, target = tmp_path / name, tmp_path / "cluster.toml"
    source.write_text(text, encoding="utf-8")
    draft = converted(source, "db1.example.com")
    made = draft.text()
    assert not draft.open
    write_secrets(draft, tmp_path)
    target.write_text(made, encoding="utf-8")
    return load(target, {}), made


def test_a_dynomite_yml_keeps_its_ring_its_levels_and_its_ports(tmp_path: Path) -> None:
    settings, text = convert(tmp_path, "dynomite.yml", RACK)
    assert (settings.cluster.partitioner, settings.cluster.hash_tag) == ("murmur", "{}")
    assert (settings.consistency.read, settings.consistency.write) == (Level.DC_QUORUM, Level.DC_SAFE_QUORUM)
    assert settings.timeouts.request == 1.5
    assert [(node.host, node.rack, node.tokens, node.client_port) for node in settings.members] == [
        ("127.0.0.1", "rack1", (1383429731,), 8102),
        ("127.0.0.2", "rack2", (1383429731,), 8102),
        ("127.0.0.3", "rack3", (1383429731,), 8102),
    ]
    assert "trio-dynomite import 127.0.0.2:22122" in text


@pytest.mark.parametrize(
    ("option", "scope"), [("none", "none"), ("rack", "racks"), ("datacenter", "datacenters"), ("all", "all")]
)
def test_encrypted_connections_of_dynomite_stay_encrypted(tmp_path: Path, option: str, scope: str) -> None:
    settings, _ = convert(tmp_path, "dynomite.yml", RACK.replace(": datacenter", f": {option}"))
    assert settings.peers.tls == scope
    assert settings.peers.secret is not None


def test_omitted_settings_keep_the_ring_and_ports_of_dynomite(tmp_path: Path) -> None:
    settings, _ = convert(tmp_path, "dynomite.yml", "dyn_o_mite:\n  listen: 0.0.0.0:8102\n  tokens: 5\n")
    assert (settings.cluster.partitioner, settings.cluster.hash_tag) == ("murmur", "")
    (node,) = settings.members
    assert (node.datacenter, node.rack, node.tokens) == ("localdc", "localrack", (5,))
    assert (node.host, node.client_port, node.peer_port) == ("db1.example.com", 8102, 8101)


def test_omitted_settings_of_dynomite_get_the_safe_defaults(tmp_path: Path) -> None:
    settings, text = convert(tmp_path, "dynomite.yml", "dyn_o_mite:\n  dyn_seeds: [db2:8101:r2:localdc:5]")
    assert (settings.storage.engine, settings.rocksdb.durability) == ("rocksdb", "always")
    assert (settings.consistency.read, settings.consistency.write) == (Level.DC_QUORUM, Level.DC_QUORUM)
    assert (settings.peer_tls, settings.admin.host) == ("all", "127.0.0.1")
    assert not users_of(settings).is_open
    assert "TO DO: Add a third rack" in text
    assert "TO DO: Clients on other machines must use TLS" in text
    assert "tls" not in tomllib.loads(text)


def test_the_admin_port_of_dynomite_gets_a_token(tmp_path: Path) -> None:
    admin = convert(tmp_path, "dynomite.yml", RACK)[0].admin
    assert (admin.host, admin.is_open) == ("0.0.0.0", False)
    assert admin.token is not None


@pytest.mark.parametrize(("store", "home", "level"), [(0, "east", Level.DC_QUORUM), (1, None, Level.DC_ONE)])
@pytest.mark.parametrize(("own", "other"), [("east", "west"), ("west", "east")])
def test_the_files_of_all_datacenters_give_the_same_home(
    tmp_path: Path, own: str, other: str, store: int, home: str | None, level: Level
) -> None:
    text = f"dyn_o_mite:\n  datacenter: {own}\n  data_store: {store}\n  dyn_seeds: [db2:8101:r:{other}:5]"
    settings, _ = convert(tmp_path, "dynomite.yml", text)
    assert (settings.homes.default, settings.consistency.write) == (home, level)


def test_an_invalid_seed_is_reported(tmp_path: Path) -> None:
    seeds = ["", "10.0.0.1:8101", "10.0.0.1:8101:rack1:dc:13$4", "10.0.0.1:x:rack1:dc:5"]
    lines = ["dyn_o_mite:", "  servers:", "  -", "  dyn_seeds:", *[f"  - {seed}" for seed in seeds]]
    settings, text = convert(tmp_path, "dynomite.yml", "\n".join(lines))
    assert len(settings.members) == 1
    assert text.count("of dyn_seeds\n") == len(seeds)


def test_every_key_of_dynomite_is_known(tmp_path: Path) -> None:
    keys = """
        listen:127.0.0.1:1 hash:hsieh hash_tag:'{}' distribution:vnode timeout:5000 backlog:512
        client_connections:9 preconnect:true auto_eject_hosts:true server_connections:1 dyn_port:1
        data_store:0 server_retry_timeout:1
        server_failure_limit:3 dyn_read_timeout:1 dyn_write_timeout:1 dyn_listen:127.0.0.1:2 dyn_connections:1
        dyn_seed_provider:florida_provider rack:r datacenter:d tokens:'1,2' gos_interval:1 enable_gossip:true
        secure_server_option:none pem_key_file:a recon_key_file:b recon_iv_file:c env:aws conn_msg_rate:5
        read_consistency:DC_ONE write_consistency:DC_ONE stats_listen:127.0.0.1:3 stats_interval:5
        mbuf_size:16384
        max_msgs:200000 datastore_connections:1 local_peer_connections:1 remote_peer_connections:1
        read_repairs_enabled:true redis_requirepass:sesame
    """
    lines = ["  " + word.replace(":", ": ", 1) for word in keys.split()]
    settings, text = convert(tmp_path, "dynomite.yml", "\n".join(["dyn_o_mite:", *lines]))
    assert settings.cluster.partitioner == "hsieh_unsigned"
    assert settings.members[0].tokens == (1, 2)
    assert "perhaps a typo" not in text
    assert "sesame" not in text
    assert [name for word in keys.split() if (name := word.partition(":")[0]) not in text] == []


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("listen: 5", "not a dynomite.yml"),
        ("dyn_o_mite: {", "line 1"),
        ("dyn_o_mite:\n  read_consistency: TWO", "has a value that Dynomite refuses"),
        ("dyn_o_mite:\n  secure_server_option: dc", "has a value that Dynomite refuses"),
        ("dyn_o_mite:\n  tokens: 13$4", "line 2: tokens has a value"),
        ("dyn_o_mite:\n  listen: 0.0.0.0:" + "9" * 5000, "too long"),
        ("dyn_o_mite: " + "[" * 500, "line 1: not a dynomite.yml"),
    ],
)
def test_invalid_dynomite_yml_is_refused(tmp_path: Path, text: str, message: str) -> None:
    with pytest.raises(MigrationError, match=message):
        convert(tmp_path, "dynomite.yml", text)


def test_a_redis_conf_keeps_what_has_a_meaning(tmp_path: Path) -> None:
    settings, text = convert(tmp_path, "redis.conf", REDIS)
    (node,) = settings.nodes
    assert (node.host, node.announce_host, node.client_port) == ("0.0.0.0", "db1.example.com", 7000)
    assert settings.access.requirepass is not None
    assert [user.name for user in settings.access.users] == ["shop"]
    assert (settings.timeouts.idle, settings.cluster.databases) == (30, 4)
    assert (settings.limits.max_memory, settings.limits.max_memory_policy) == (2 << 30, "allkeys-lru")
    assert settings.storage.snapshot_every == 300
    assert "hidden" not in text
    assert text.count("perhaps a typo") == 1


def test_eviction_with_an_append_only_file_asks_for_a_redis_below(tmp_path: Path) -> None:
    settings, _ = convert(tmp_path, "redis.conf", f"appendonly yes\nmaxmemory 100mb\n{EVICTS}")
    assert (settings.storage.engine, settings.redis.append_only) == ("redis", "always")
    assert (settings.redis.memory, settings.limits.max_memory) == (100 << 20, 0)


@pytest.mark.parametrize(
    ("conf", "host", "is_open"),
    [
        ("", "127.0.0.1", False),
        ("bind 10.0.0.1", "127.0.0.1", False),
        ("bind 10.0.0.1\nprotected-mode no", "10.0.0.1", True),
        ("bind 127.0.0.1 10.0.0.1 -fd00::1\nrequirepass x", "10.0.0.1", False),
        ("bind 10.0.0.1 * -::*\nprotected-mode no", "0.0.0.0", True),
        ("port 0\nunixsocket /run/redis\nprotected-mode no", "127.0.0.1", False),
        ("user shop on >x ~* +@all", "127.0.0.1", False),
        ("user default on >x ~* +@all\nrequirepass x\nprotected-mode no", "0.0.0.0", False),
        ("bind 127.0.0.1 -::1\nprotected-mode no", "127.0.0.1", False),
        ("requirepass x", "0.0.0.0", False),
        ("user default off nopass\nuser shop on nopass ~* +@all", "127.0.0.1", False),
    ],
)
def test_conversion_admits_no_new_clients(tmp_path: Path, conf: str, host: str, is_open: bool) -> None:
    settings, _ = convert(tmp_path, "redis.conf", conf)
    assert (settings.nodes[0].host, settings.access.allow_unprotected) == (host, is_open)
    assert (settings.peers.secret is None) == (host == "127.0.0.1" and "user" not in conf)


@pytest.mark.parametrize(
    ("conf", "allows_plain_text"), [("port 7000", False), (REDIS_TLS, False), (f"{REDIS_TLS}port 7000", True)]
)
def test_only_a_plain_port_beside_one_for_tls_allows_plain_text(
    tmp_path: Path, conf: str, allows_plain_text: bool
) -> None:
    _, text = convert(tmp_path, "redis.conf", f"requirepass x\n{conf}")
    assert tomllib.loads(text).get("tls", {}).get("ports") == ([] if allows_plain_text else None)


@pytest.mark.parametrize(
    ("more", "ports", "certificates", "scope"),
    [
        ("", (6379, 6380), "required", "none"),
        ("port 0\ntls-auth-clients no", (6380, 6380), "none", "none"),
        ("tls-auth-clients Optional\ntls-cluster yes\ntls-replication no", (6379, 6380), "optional", "all"),
        ("tls-port 0\ntls-replication yes", (6379, 6379), "none", "all"),
    ],
)
def test_tls_of_redis_is_kept(
    tmp_path: Path, more: str, ports: tuple[int, int], certificates: str, scope: str
) -> None:
    settings, _ = convert(tmp_path, "redis.conf", REDIS_TLS + more)
    (node,), tls = settings.members, settings.tls
    assert (node.client_port, node.client_tls_port) == ports
    assert (tls.client_certificates, settings.peer_tls) == (certificates, scope)
    assert (tls.ca, tls.cert, tls.key) == (
        "/etc/redis/ca.crt",
        "/etc/redis/redis.crt",
        "/etc/redis/redis.key",
    )


def test_remaining_steps_for_tls_are_listed(tmp_path: Path) -> None:
    _, text = convert(tmp_path, "redis.conf", "tls-port 6380\ntls-cert-file a.crt\ntls-key-file-pass sesame")
    assert all(step in text for step in ("Set tls.ca", "Check tls.cert", "key without a password"))
    assert "sesame" not in text
    assert not convert(tmp_path, "redis.conf", REDIS_TLS + "tls-port 0")[0].uses_tls("node1")
    with pytest.raises(MigrationError, match="Redis refuses"):
        convert(tmp_path, "redis.conf", REDIS_TLS + "tls-auth-clients maybe")


def users_of(settings: Settings) -> Users:
    users = Users()
    users.configure(settings.access.definitions)
    return users


def test_included_files_and_the_file_of_users_count(tmp_path: Path) -> None:
    (tmp_path / "more").mkdir()
    (tmp_path / "more" / "a.conf").write_text("port 7001\nappendonly yes\naclfile users.acl")
    (tmp_path / "more" / "b.conf").write_text("port 7002\ndatabases 2")
    (tmp_path / "users.acl").write_text("user default off\nuser shop on >secret ~* +@all")
    conf = f"protected-mode no\ninclude {tmp_path}/more/*.conf\ninclude more/*.none\ndatabases 3"
    settings, _ = convert(tmp_path, "redis.conf", conf)
    assert (settings.nodes[0].client_port, settings.cluster.databases) == (7002, 3)
    assert (settings.storage.engine, settings.access.allow_unprotected) == ("rocksdb", False)
    assert not users_of(settings).is_open
    assert users_of(settings).authenticate(b"shop", b"secret")
    with pytest.raises(MigrationError, match="includes itself"):
        convert(tmp_path, "redis.conf", "include redis.conf")


@pytest.mark.parametrize("password", ["it's", '"quoted"', "back\\x41slash"])
def test_quotes_in_the_file_of_users_belong_to_the_password(tmp_path: Path, password: str) -> None:
    (tmp_path / "users.acl").write_text(f"user default on ~* +@all\nuser shop on  >{password} ~* +@all")
    users = users_of(convert(tmp_path, "redis.conf", "aclfile users.acl")[0])
    assert users.authenticate(b"shop", password.encode())
    assert not users.is_open


@pytest.mark.parametrize(
    "line", ["include missing.conf", "include missing/*.conf", "aclfile missing.acl", "aclfile *.acl"]
)
def test_a_file_that_cannot_be_read_leaves_the_node_locked(tmp_path: Path, line: str) -> None:
    settings, text = convert(tmp_path, "redis.conf", f"protected-mode no\n{line}")
    assert not users_of(settings).is_open
    assert not settings.access.allow_unprotected
    assert f"TO DO: `{line}` cannot be read" in text


def test_a_directory_that_cannot_be_listed_leaves_the_node_locked(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(os, "scandir", Mock(side_effect=PermissionError))  # root may list any directory
    assert not users_of(convert(tmp_path, "redis.conf", "protected-mode no\ninclude *.more")[0]).is_open


@pytest.mark.parametrize(("default", "is_allowed"), [("allchannels", True), ("resetchannels", False)])
@pytest.mark.parametrize("rules", ["on >x +@all", "on >x (~k +publish)", "reset on >x +@all"])
def test_users_keep_their_default_channels(
    tmp_path: Path, rules: str, default: str, is_allowed: bool
) -> None:
    users = users_of(convert(tmp_path, "redis.conf", f"user shop {rules}\nacl-pubsub-default {default}")[0])
    user, words = users.authenticate(b"shop", b"x"), [b"PUBLISH", b"news", b"text"]
    assert user is not None
    assert (gate.denial(users, user, lookup(words), words, 0) is None) == is_allowed


def test_renamed_commands_are_forbidden_to_all_users(tmp_path: Path) -> None:
    conf = 'requirepass x\nrename-command FLUSHALL ""\nuser shop on ">a b" +@all (~* +@all)'
    users = users_of(convert(tmp_path, "redis.conf", conf)[0])
    for name, password in ((b"default", b"x"), (b"shop", b"a b")):
        user = users.authenticate(name, password)
        assert user is not None
        for words, is_allowed in (([b"FLUSHALL"], False), ([b"GET", b"k"], True)):
            assert (gate.denial(users, user, lookup(words), words, 0) is None) == is_allowed


@pytest.mark.parametrize(
    ("conf", "engine", "saves"),
    [
        ("", "rocksdb", "always"),
        ("save 900 1\nappendonly no\nappendfsync everysec", "rocksdb", "always"),
        ("maxmemory 1gb\nmaxmemory-policy noeviction", "rocksdb", "always"),
        ('appendonly yes\nsave ""', "rocksdb", "always"),
        ("appendonly yes\nappendfsync everysec", "rocksdb", "everysec"),
        ("appendonly yes\nappendfsync no", "rocksdb", "everysec"),
        ("appendonly YES\nappendfsync Always", "rocksdb", "always"),
        ('save ""', "memory", 0),
        (f'{EVICTS}\nsave ""', "memory", 0),
        (EVICTS, "memory", 60),
        (f'{EVICTS}\nsave 5 1\nsave ""\nsave 900 1\nsave 30 5', "memory", 30),
        (f'{EVICTS}\nsave "900 1 300 10"', "memory", 300),
        (f'{EVICTS}\nsave ""\nshutdown-on-sigterm now save', "memory", 3600),
        (f"{EVICTS}\nappendonly yes\nappendfsync no", "redis", "everysec"),
        ("loadmodule /a.so", "redis", "always"),
        ("loadmodule /opt/redis-stack/lib/rejson.so", "rocksdb", "always"),
        ("loadmodule /usr/lib/valkey/libjson.so", "rocksdb", "always"),
        ("loadmodule /rejson.so\nloadmodule /redisearch.so", "rocksdb", "always"),
        ("loadmodule /usr/lib/valkey/libsearch.so", "rocksdb", "always"),
        ("loadmodule /redisearch.so\nloadmodule /redisbloom.so", "redis", "always"),
        ('loadmodule /a.so\nsave ""', "redis", "no"),
    ],
)
def test_data_is_at_least_as_durable(tmp_path: Path, conf: str, engine: str, saves: str | int) -> None:
    settings, _ = convert(tmp_path, "redis.conf", conf)
    by_engine = {
        "memory": settings.storage.snapshot_every,
        "redis": settings.redis.append_only,
        "rocksdb": settings.rocksdb.durability,
    }
    assert (settings.storage.engine, by_engine[engine]) == (engine, saves)


@pytest.mark.parametrize(
    ("listen", "peers", "is_open"),
    [
        ("127.0.0.1:8102", "10.0.0.1", False),
        ("/run/socket", "0.0.0.0", False),
        ("10.0.0.1:8102", "0.0.0.0", True),
    ],
)
def test_clients_of_dynomite_come_from_no_more_places(
    tmp_path: Path, listen: str, peers: str, is_open: bool
) -> None:
    settings, _ = convert(tmp_path, "d.yml", f"dyn_o_mite:\n  listen: {listen}\n  dyn_listen: {peers}:8101")
    assert users_of(settings).is_open == is_open
    assert not is_open or settings.nodes[0].host == "10.0.0.1"


def test_comments_and_passwords_may_be_in_any_encoding(tmp_path: Path) -> None:
    (tmp_path / "redis.conf").write_bytes(b"# f\xfcr \xc2\x85 port 1\nrequirepass gr\xfcn\n")
    draft = converted(tmp_path / "redis.conf", "db1")
    (tmp_path / "cluster.toml").write_text(draft.text())
    write_secrets(draft, tmp_path)
    settings = load(tmp_path / "cluster.toml", {})
    assert settings.nodes[0].client_port == 6379
    assert users_of(settings).authenticate(b"default", b"gr\xfcn")
    (tmp_path / "d.yml").write_bytes(b"# f\xfcr\n" + RACK.encode())
    assert len(converted(tmp_path / "d.yml", "db1").nodes) == 3


@pytest.mark.parametrize("password", ["\N{KEY}\x7f", "a\r\n", " a ", "\ufeffa", "sha256:a", ""])
def test_a_password_can_have_any_character(tmp_path: Path, password: str) -> None:
    escaped = "".join([f"\\x{byte:02x}" for byte in password.encode()])
    settings, _ = convert(tmp_path, "redis.conf", f'requirepass "{escaped}"\nuser ../a on ">{escaped}"')
    assert users_of(settings).authenticate(b"default", password.encode())
    assert users_of(settings).authenticate(b"../a", password.encode())


@pytest.mark.parametrize(
    ("rules", "valid"),
    [
        (">a >b", "ab"),
        (">a >b <a", "b"),
        (f"#{hashed(b'a').decode()} >b !{hashed(b'b').decode()}", "a"),
        (">a resetpass >b", "b"),
        (">a reset on >b", "b"),
        (">a nopass", "abc"),
        ("nopass >a", "a"),
        ("nopass >a <a", ""),
    ],
)
def test_a_user_has_the_passwords_that_its_rules_leave(tmp_path: Path, rules: str, valid: str) -> None:
    users = users_of(convert(tmp_path, "redis.conf", f"user shop on {rules}")[0])
    assert "".join([one for one in "abc" if users.authenticate(b"shop", one.encode())]) == valid


@pytest.mark.parametrize("kind", KINDS)
def test_every_setting_of_a_real_server_is_known(kind: str, tmp_path: Path) -> None:
    with connected(shared(kind)) as wire:
        wire.sendall(hiredis.pack_command(("CONFIG", "GET", "*")))  # type: ignore[arg-type]
        reader = hiredis.Reader(encoding="utf-8")
        while (reply := reader.gets()) is False:
            reader.feed(wire.recv(1 << 16))
    pairs = zip(reply[::2], reply[1::2], strict=True)
    conf = "\n".join([f'{name} "{value}"' for name, value in pairs if name not in ("maxclients", "save")])
    _, text = convert(tmp_path, "redis.conf", conf)
    assert "perhaps a typo" not in text


def test_the_command_prints_it(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    (tmp_path / "redis.conf").write_text("port 7001\n")
    assert command("convert").SUMMARY
    assert command_line.run(["convert", str(tmp_path / "redis.conf")]) == 0
    assert "client_port = 7001" in capsys.readouterr().out
    assert command_line.run(["convert", str(tmp_path / "missing.conf")]) == 2
    assert "cannot be read" in capsys.readouterr().err


def test_the_command_writes_secrets_for_their_owner_and_replaces_none(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("redis.conf").write_text("requirepass sesame1\nuser shop on >sesame2")
    assert command_line.run(["convert", "redis.conf", "--json"]) == 0
    printed = capsys.readouterr().out
    written = {name: Path(name).read_text() for name in json.loads(printed)["secrets"]}
    assert written.keys() == {"cluster.password", "cluster.shop.password", "cluster.secret"}
    assert written["cluster.password"] == "sesame1\n"
    assert {Path(name).stat().st_mode & 0o777 for name in written} == {0o600}
    assert not any(secret.strip() in printed for secret in written.values())

    assert command_line.run(["convert", "redis.conf"]) == 0
    capsys.readouterr()
    Path("redis.conf").write_text("requirepass sesame3")
    assert command_line.run(["convert", "redis.conf"]) == 2
    assert capsys.readouterr() == (
        "",
        "cluster.password has another password. Move it away, or use another directory.\n",
    )
    assert {name: Path(name).read_text() for name in written} == written
